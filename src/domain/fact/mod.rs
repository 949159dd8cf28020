//! The facts in the incidents journal. Stored names never change their meaning.

mod notify_filter;

use std::sync::Arc;
use std::time::Duration;

use pd_base::fields::is_default;
use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};
use strum::{EnumDiscriminants, EnumString, VariantNames};
use uuid::Uuid;

use crate::access::actor::Agent;
use crate::access::sign_in::SignIns;
use crate::access::token::Token;
use crate::command::CommandResult;
use crate::command::stored_object::StoredObject;
use crate::event::change_event::ChangeEvent;
use crate::event::options::RequestResult;
use crate::event::orchestration::Orchestration;
use crate::event::rule::{AmendedFields, Rule, RuleCount, RuleEffect, RuleRef, RuleScope};
use crate::event::source_order::Mark;
use crate::event::unapplied::Unapplied;
use crate::event::{DedupKey, EventAddress};
use crate::id::long_ids::IdShift;
use crate::id::{
    CalendarId, ContactMethodId, EscalationRuleId, FeedId, HeartbeatId, IdKey, IncidentNumber, IntegrationId,
    MaintenanceWindowId, NotificationRuleId, ObjectId, OverrideId, PolicyId, PriorityId, ScheduleId,
    ServiceId, TeamId, TokenId, UserId, zero_if_none,
};
use crate::incident::action::{ActionKind, OverrideChange};
use crate::incident::conference_bridge::ConferenceBridge;
use crate::incident::merged_source::MergedSource;
use crate::incident::opening::IncidentOpened;
use crate::incident::outage_page::OutagePage;
use crate::incident::responder::ResponderReply;
use crate::incident::status_update::{LateUpdate, UpdateRecipients};
use crate::incident::unreached::{ReportWait, RetryPace};
use crate::incident::{
    Alert, CancelReason, EscalateReason, Hold, NotifyOutcome, PageId, ReleaseReason, ResolveReason,
    UnacknowledgeReason, UnreachedReason,
};
use crate::notification::forward::queue::{Progress, QueuedEvent};
use crate::notification::page::{PageContact, UserPaged};
use crate::notification::purpose::{Audience, Purpose};
use crate::notification::reply::conversation::{DecidedReply, MessageNote};
use crate::notification::reply::poll::Poll;
use crate::on_call::cover::CoverRequest;
use crate::on_call::handoff::HandoffNote;
use crate::on_call::history::NewVersions;
use crate::on_call::policy::EscalationPolicy;
use crate::on_call::schedule::{Calendar, Feed, LevelOnCall, Override, Schedule};
use crate::on_call::shift_notice::ShiftWatch;
use crate::service::heartbeat::{Heartbeat, LastPing};
use crate::service::maintenance::MaintenanceWindow;
use crate::service::support_hours::UrgencyChange;
use crate::service::{Integration, Service};
use crate::system::activity::{Activity, Disruption};
use crate::system::audit::Change;
use crate::system::clock_step::ClockCorrection;
use crate::user::subscription::WeeklyReport;
use crate::user::team::Team;
use crate::user::{Channel, ContactMethod, NotificationRule, Urgency, User};

/// A recorded change of the configuration or of an incident.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, VariantNames, EnumDiscriminants)]
#[strum_discriminants(name(FactName), derive(EnumString))]
pub enum Fact {
    /// The installation was set up.
    Founded {
        /// Key of the permutation that turns counters into ids.
        id_key: IdKey,
        at: Timestamp,
        /// Paged when an escalation reaches nobody else.
        fallback_user: UserId,
    },
    /// The store was restored from a backup; page numbers restart.
    EpochStarted {
        /// From 1.
        epoch: u32,
        at: Timestamp,
    },
    /// After a restore, new incidents get ids that the lost ones did not have. Since format 8.
    IncidentIdsShifted(IdShift),
    /// Entries and snapshots after this fact may use this format, which older releases cannot read.
    FormatEnabled {
        /// See [`crate::format`].
        format: u16,
        at: Timestamp,
    },
    /// Follows `FormatEnabled` for format 7. It changes nothing, but older releases do not check the format number and
    /// stop only at a name that they do not know.
    RequiresFormat7 {},
    /// The same for format 8.
    RequiresFormat8 {},
    /// All earlier links to incident pages were revoked.
    LinksRevoked {
        /// In whole seconds; each revocation is later than the one before.
        at: Timestamp,
    },
    /// A process opened a door; the stage starts to read it.
    DoorOpened {
        #[serde(rename = "door")]
        intake: Uuid,
        process: Uuid,
        at: Timestamp,
        /// Whether it carries events from an outage buffer. From format 7.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        is_replay: bool,
    },
    /// A door is closed and fully read.
    DoorClosed {
        #[serde(rename = "door")]
        intake: Uuid,
    },
    /// A command was completed or rejected.
    CommandJudged {
        id: Uuid,
        at: Timestamp,
        /// The client's key, prefixed with its token's id.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        idempotency_key: Option<Arc<str>>,
        verdict: CommandResult,
    },
    /// An input could not be processed; it stays in its journal.
    InputQuarantined {
        address: EventAddress,
        /// Whether it is a command rather than an event.
        command: bool,
        reason: Arc<str>,
        at: Timestamp,
    },

    /// A user was created. Contact methods and notification rules follow in their own facts.
    UserCreated(Box<User>),
    /// A user's own fields were changed. Ignore the contact methods and notification rules in here.
    UserUpdated(Box<User>),
    UserDeleted {
        id: UserId,
    },
    /// A contact method was added or changed.
    ContactMethodSet {
        user: UserId,
        method: Box<ContactMethod>,
    },
    /// A contact method was removed, with the rules that use it.
    ContactMethodRemoved {
        user: UserId,
        id: ContactMethodId,
    },
    /// A notification rule was added or changed.
    NotificationRuleSet {
        user: UserId,
        rule: NotificationRule,
    },
    NotificationRuleRemoved {
        user: UserId,
        id: NotificationRuleId,
    },
    /// A service was created. Integrations follow in their own facts.
    ServiceCreated(Box<Service>),
    /// A service's own fields were changed. Ignore the integrations in here.
    ServiceUpdated(Box<Service>),
    ServiceDeleted {
        id: ServiceId,
    },
    /// An integration was added or changed.
    IntegrationSet {
        service: ServiceId,
        integration: Box<Integration>,
    },
    IntegrationRemoved {
        service: ServiceId,
        id: IntegrationId,
    },
    PolicyCreated(Box<EscalationPolicy>),
    PolicyUpdated(Box<EscalationPolicy>),
    PolicyDeleted {
        id: PolicyId,
    },
    /// From format 7. Precedes the facts that change these objects.
    VersionsKept(Box<NewVersions>),
    /// A schedule was created. Overrides follow in their own facts.
    ScheduleCreated(Box<Schedule>),
    /// A schedule's own fields were changed. Ignore the overrides in here.
    ScheduleUpdated(Box<Schedule>),
    /// A schedule was removed, with its overrides.
    ScheduleDeleted {
        id: ScheduleId,
    },
    /// An override was added or changed.
    OverrideSet {
        schedule: ScheduleId,
        entry: Override,
    },
    OverrideRemoved {
        schedule: ScheduleId,
        id: OverrideId,
    },
    /// A deleted override was restored for the time that remains.
    OverrideRestored {
        schedule: ScheduleId,
        entry: Override,
        /// Index among the schedule's overrides: where two overlap, the later one wins.
        place: u32,
        /// Whether it has a new id, because the part that was already served keeps the old one.
        fresh: bool,
    },
    /// A round-robin level moved on to its next target.
    RoundRobinAdvanced {
        rule: EscalationRuleId,
        /// Index of the target to page next.
        next: u32,
    },
    /// A secret iCalendar address was created.
    FeedIssued(Feed),
    FeedRevoked {
        id: FeedId,
    },
    /// A calendar of absences was added or changed.
    CalendarSet(Box<Calendar>),
    CalendarRemoved {
        id: CalendarId,
    },
    TokenIssued(Token),
    TokenRevoked {
        id: TokenId,
    },

    /// An acknowledge or resolve found no open alert. It is remembered for some minutes, in case its trigger is read
    /// later.
    CloseRemembered(RememberedClose),
    /// An event with a sender's id was accepted, so that a retry is ignored.
    EventTaken {
        /// The sender's id of the event, the same for all attempts.
        sent_as: Uuid,
        at: Timestamp,
    },

    /// A sender reported a change.
    ChangeRecorded(Arc<ChangeEvent>),
    /// An incident opened soon after a change of its service.
    ChangeRelated {
        number: IncidentNumber,
        integration: IntegrationId,
        summary: Arc<str>,
        href: Option<Arc<str>>,
        made_at: Timestamp,
        at: Timestamp,
    },
    /// A request was decided whose sender may ask for the result.
    RequestDecided(Arc<RequestResult>),
    /// The event at this address replaces the one that opened an alert.
    AlertEdited {
        number: IncidentNumber,
        alert: u32,
        address: EventAddress,
        at: Timestamp,
    },

    /// An incident was opened. Who is paged follows in `LevelEntered`.
    IncidentOpened(Box<IncidentOpened>),
    /// Further triggers of an open alert arrived.
    AlertRepeated {
        number: IncidentNumber,
        /// The index of the alert.
        alert: u32,
        count: u64,
        /// When the first of them was accepted.
        first_at: Timestamp,
        /// When the alert's latest trigger was accepted. It is not one of these if all of them were read late.
        last_at: Timestamp,
        /// Where that latest trigger is stored.
        latest: EventAddress,
    },
    /// Another door accepted a trigger at `other_at`, too close to the alert's latest one for clocks to order them. From
    /// format 7.
    TriggersOverlapped {
        number: IncidentNumber,
        /// The index of the alert.
        alert: u32,
        other_at: Timestamp,
        at: Timestamp,
    },
    /// A server reported a page that it sent during a database outage. From format 7.
    OutagePageNoted {
        number: IncidentNumber,
        page: Arc<OutagePage>,
        at: Timestamp,
    },
    /// An alert was resolved by its sender or by a user.
    AlertResolved {
        number: IncidentNumber,
        /// The index of the alert.
        alert: u32,
        by: Agent,
        at: Timestamp,
        /// The resolve event, if it is to be remembered like one that found no open alert.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        event: Option<Close>,
    },
    IncidentAcknowledged {
        number: IncidentNumber,
        by: Agent,
        at: Timestamp,
        /// When it returns to triggered by itself.
        unacknowledge_at: Option<Timestamp>,
        /// When those who acknowledged are reminded.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        remind_at: Option<Timestamp>,
        /// When somebody else may be on call for its level.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        hand_over_at: Option<Timestamp>,
    },
    IncidentSnoozed {
        number: IncidentNumber,
        by: Agent,
        /// When it triggers again.
        until: Timestamp,
        at: Timestamp,
    },
    /// A reopened incident is snoozed, acknowledged and assigned as it was before its resolve. From format 8.
    SnoozeResumed {
        number: IncidentNumber,
        /// Who had set the snooze.
        snoozed_by: Agent,
        until: Timestamp,
        at: Timestamp,
    },
    /// Users were reminded of an incident that they acknowledged. The pages follow in `UserPaged`.
    AcknowledgersReminded {
        number: IncidentNumber,
        users: Vec<UserId>,
        at: Timestamp,
        /// When they are reminded again.
        next_at: Option<Timestamp>,
    },
    /// The next hand-over check of an acknowledged incident was scheduled.
    HandOverPostponed {
        number: IncidentNumber,
        at: Timestamp,
        /// When somebody else may be on call.
        next_at: Option<Timestamp>,
    },
    IncidentUnacknowledged {
        number: IncidentNumber,
        by: Agent,
        reason: UnacknowledgeReason,
        at: Timestamp,
    },
    IncidentResolved {
        number: IncidentNumber,
        by: Agent,
        reason: ResolveReason,
        at: Timestamp,
    },
    /// A resolved incident triggered again. Who is paged follows in `LevelEntered`.
    IncidentReopened {
        number: IncidentNumber,
        /// The index of the alert.
        alert: u32,
        by: Agent,
        /// When the trigger was accepted.
        accepted_at: Timestamp,
        /// Where the trigger is stored.
        address: EventAddress,
        at: Timestamp,
        /// When it resolves automatically.
        auto_resolve_at: Option<Timestamp>,
        /// Next change of urgency by the service's support hours.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        urgency_change: Option<UrgencyChange>,
    },
    /// A merge appended an incident's alerts, in order, to another incident. `IncidentResolved` follows.
    AlertsMoved {
        from: IncidentNumber,
        to: IncidentNumber,
        by: Agent,
        at: Timestamp,
    },
    /// An undo returned the alerts that a merge had moved, in their present state. `IncidentRestored` follows.
    AlertsReturned {
        from: IncidentNumber,
        to: IncidentNumber,
        by: Agent,
        at: Timestamp,
    },
    /// A user's action on incidents or on an override starts. The state before it is saved for an undo, and replaces
    /// that of the user's previous action.
    ActionBegun {
        by: UserId,
        what: ActionKind,
        /// The incidents that an undo would restore.
        incidents: Vec<IncidentNumber>,
        at: Timestamp,
        /// The change of an override, if it is one.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        cover: Option<Box<OverrideChange>>,
    },
    /// An undo restored an incident to its state before this user's last action. Messages that were still to be sent
    /// are planned again in `UserPaged`.
    IncidentRestored {
        number: IncidentNumber,
        by: UserId,
        at: Timestamp,
    },
    /// This user's last action was undone and forgotten.
    ActionUndone {
        by: UserId,
        at: Timestamp,
    },
    /// The pages of the current level were cancelled, except for messages that are already being sent.
    PagesRecalled {
        number: IncidentNumber,
        reason: CancelReason,
        at: Timestamp,
    },
    /// Users were asked to help. The pages follow in `UserPaged`.
    RespondersRequested {
        number: IncidentNumber,
        by: Agent,
        users: Vec<UserId>,
        /// May be empty.
        message: Arc<str>,
        at: Timestamp,
    },
    /// A responder request was answered or cancelled.
    ResponderReplied {
        number: IncidentNumber,
        user: UserId,
        reply: ResponderReply,
        /// Who answered or cancelled it.
        by: Agent,
        at: Timestamp,
    },
    SubscribersChanged {
        number: IncidentNumber,
        by: Agent,
        added: Vec<UserId>,
        removed: Vec<UserId>,
        at: Timestamp,
    },
    /// A status update was sent to the subscribers. The messages follow in `UserPaged`.
    StatusUpdated {
        number: IncidentNumber,
        by: Agent,
        /// May be empty.
        subject: Arc<str>,
        message: Arc<str>,
        /// Number of further users who get it by a standing subscription.
        #[serde(default, skip_serializing_if = "is_default")]
        standing: u32,
        /// From format 7.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        recipients: Option<Arc<UpdateRecipients>>,
        at: Timestamp,
    },
    /// From format 7. The messages follow in `UserPaged`.
    LateUpdateSent {
        id: u64,
        update: Arc<LateUpdate>,
    },
    /// From format 7.
    LeadChanged {
        number: IncidentNumber,
        by: Agent,
        lead: Option<UserId>,
        at: Timestamp,
    },
    /// From format 7. Adds the responders; the subscribers, priority, lead and bridge follow in their own facts.
    MergeCarriedOver {
        number: IncidentNumber,
        source: Arc<MergedSource>,
        at: Timestamp,
    },
    /// From format 7. The incident was opened to page someone.
    ManualPageOpened {
        number: IncidentNumber,
        at: Timestamp,
    },
    /// From format 7. The assignees of a manual page are paged, which follows in `UserPaged`.
    ManualPageAttempted {
        number: IncidentNumber,
        /// From 1.
        attempt: u8,
        at: Timestamp,
        /// When it repeats or escalates unless someone acknowledges.
        next_at: Timestamp,
    },
    /// A level of the policy was entered. The pages follow in `UserPaged`.
    LevelEntered {
        number: IncidentNumber,
        /// From 1.
        level: u8,
        /// From 0.
        round: u8,
        reason: EscalateReason,
        by: Agent,
        /// The new assignees.
        users: Vec<UserId>,
        /// The schedules that put them on call.
        #[serde(default, skip_serializing_if = "LevelOnCall::is_empty")]
        on_call: LevelOnCall,
        at: Timestamp,
        /// When the next level is entered unless somebody acknowledges.
        next_at: Option<Timestamp>,
    },
    /// Nobody acknowledged in any round; the policy pages nobody further.
    EscalationExhausted {
        number: IncidentNumber,
        at: Timestamp,
    },
    /// The fallback user was paged, because nobody else could be reached.
    FallbackPaged {
        number: IncidentNumber,
        user: UserId,
        at: Timestamp,
    },
    /// The next retry of a policy's unreached incidents was scheduled. From format 8.
    RetryScheduled {
        policy: PolicyId,
        pace: RetryPace,
    },
    /// All retries are due now, because someone may have become reachable. From format 8.
    RetriesAdvanced {
        at: Timestamp,
    },
    /// A retry began, extended or ended its wait for delivery reports. From format 8.
    ReportWaitSet {
        number: IncidentNumber,
        wait: Option<Box<ReportWait>>,
        at: Timestamp,
    },
    /// The auto-resolve timeout starts over, because the incident has reached nobody or the timer was late. From format 8.
    AutoResolvePostponed {
        number: IncidentNumber,
        until: Timestamp,
        at: Timestamp,
    },
    /// The assignees are paged by a later decision, because this one has spent its budget. From format 8.
    PagingDeferred {
        number: IncidentNumber,
        purpose: Purpose,
        at: Timestamp,
    },
    /// The clock was set back, so the latest start or recovery lay in the future. It counts as this time. From format 8.
    UptimeCorrected {
        since: Timestamp,
    },
    /// What remains to be corrected after the clock was set back. From format 8.
    ClockCorrectionSet(Option<Box<ClockCorrection>>),
    /// The clock was set back, so these timers were brought forward. The notify stage does the same for the incident's
    /// notifications. From format 8.
    TimersCorrected {
        number: IncidentNumber,
        back_by: Duration,
        timers: Vec<(crate::incident::Timer, Timestamp)>,
        at: Timestamp,
    },
    /// A recipient is to be paged, with all that the notify stage needs.
    UserPaged(Box<UserPaged>),
    /// Each of these objects gets a message about each of these events, in this order.
    EventsPublished {
        to: Vec<ObjectId>,
        events: Vec<PublishedEvent>,
        /// Names the first message. The others have the next numbers.
        first: PageId,
        at: Timestamp,
    },
    /// A page was completed.
    PageSettled {
        number: IncidentNumber,
        page: PageId,
        /// Whether a provider accepted at least one message.
        reached: bool,
        at: Timestamp,
    },
    /// A level, or a page by hand, reached nobody.
    NobodyReached {
        number: IncidentNumber,
        /// From 1; 0 for a page outside the levels.
        level: u8,
        reason: UnreachedReason,
        at: Timestamp,
    },
    /// A notification was sent, failed, or has an unknown outcome.
    NotificationNoted {
        number: IncidentNumber,
        user: UserId,
        channel: Channel,
        contact_method: ContactMethodId,
        outcome: NotifyOutcome,
        at: Timestamp,
    },
    /// An attempt to send a notification failed, and it is being retried. From format 8.
    FailedAttemptNoted {
        number: IncidentNumber,
        user: UserId,
        channel: Channel,
        reason: Arc<str>,
        at: Timestamp,
    },
    /// A message did not arrive, although a provider had accepted it, and the user is still to respond. The notify stage
    /// uses the next contact method.
    DeliveryFailed {
        number: IncidentNumber,
        user: UserId,
        /// The provider's id of the message.
        receipt: Arc<str>,
        at: Timestamp,
        /// Where the message was sent. From format 8.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        contact: Option<Box<PageContact>>,
        /// Whether that contact method is used once more, because another provider may get through. From format 8.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        resend: bool,
    },
    /// A user answered a message; the facts before it say what that changed.
    AnswerReceived {
        number: IncidentNumber,
        user: UserId,
        channel: Channel,
        contact_method: ContactMethodId,
        at: Timestamp,
    },
    /// A message that only informs was sent, failed, or has an unknown outcome.
    InformationNoted {
        number: IncidentNumber,
        to: Audience,
        channel: Channel,
        outcome: NotifyOutcome,
        at: Timestamp,
    },
    /// A schedule's handoffs were checked, or a test page was answered.
    ShiftsWatched {
        schedule: ScheduleId,
        /// `None`: nobody is told of them any more.
        watch: Option<Arc<ShiftWatch>>,
    },
    /// Notifications were cancelled.
    CancellationNoted {
        number: IncidentNumber,
        user: UserId,
        count: u32,
        reason: CancelReason,
        at: Timestamp,
    },
    /// An incident was assigned to users by hand; its escalation stops. The pages follow in `UserPaged`.
    IncidentAssigned {
        number: IncidentNumber,
        by: Agent,
        users: Vec<UserId>,
        at: Timestamp,
    },
    NoteAdded {
        number: IncidentNumber,
        by: Agent,
        content: Arc<str>,
        at: Timestamp,
    },
    NoteEdited {
        number: IncidentNumber,
        /// The index of its log entry.
        entry: u32,
        by: Agent,
        content: Arc<str>,
        at: Timestamp,
    },
    NoteDeleted {
        number: IncidentNumber,
        /// The index of its log entry.
        entry: u32,
        by: Agent,
        at: Timestamp,
    },
    LinkAdded {
        number: IncidentNumber,
        by: Agent,
        href: Arc<str>,
        /// May be empty.
        text: Arc<str>,
        at: Timestamp,
    },
    LinkRemoved {
        number: IncidentNumber,
        /// The index of its log entry.
        entry: u32,
        by: Agent,
        at: Timestamp,
    },
    TitleChanged {
        number: IncidentNumber,
        by: Agent,
        title: Arc<str>,
        at: Timestamp,
    },
    UrgencyChanged {
        number: IncidentNumber,
        by: Agent,
        urgency: Urgency,
        at: Timestamp,
    },
    /// The next change of urgency by the service's support hours was scheduled.
    UrgencyScheduled {
        number: IncidentNumber,
        /// `None`: no further change.
        change: Option<UrgencyChange>,
        at: Timestamp,
    },
    PriorityChanged {
        number: IncidentNumber,
        by: Agent,
        priority: Option<PriorityId>,
        at: Timestamp,
    },
    PolicyChanged {
        number: IncidentNumber,
        by: Agent,
        policy: PolicyId,
        at: Timestamp,
    },
    /// A resolved incident was archived and removed from the state.
    IncidentArchived {
        number: IncidentNumber,
        /// The revision that the archive has.
        revision: u32,
    },

    /// A list of event rules was replaced.
    RulesSet {
        scope: RuleScope,
        rules: Vec<Rule>,
    },
    /// A rule dropped events, or could not be evaluated.
    RuleCounted {
        rule: RuleRef,
        /// How often since it was counted last.
        more: RuleCount,
    },
    /// An event rule applied to an event of an incident.
    RuleApplied {
        number: IncidentNumber,
        rule: RuleRef,
        effects: Vec<RuleEffect>,
        at: Timestamp,
    },
    /// Event rules, or a repeat, changed fields of an alert.
    AlertAmended {
        number: IncidentNumber,
        /// The index of the alert.
        alert: u32,
        amended: Box<AmendedFields>,
        at: Timestamp,
    },
    /// Another alert joined an incident.
    AlertAdded {
        number: IncidentNumber,
        alert: Box<Alert>,
        at: Timestamp,
    },
    /// Further alerts may join an incident.
    IncidentGrouped {
        number: IncidentNumber,
        /// Alerts with any of these keys join.
        keys: Vec<Arc<str>>,
        at: Timestamp,
    },
    /// An incident pages nobody for now.
    IncidentHeld {
        number: IncidentNumber,
        hold: Hold,
        at: Timestamp,
    },
    /// A hold ended. The first level follows in `LevelEntered`.
    IncidentReleased {
        number: IncidentNumber,
        reason: ReleaseReason,
        at: Timestamp,
    },
    /// A maintenance window was created, changed, or moved to its next occurrence.
    WindowSet {
        window: Box<MaintenanceWindow>,
        at: Timestamp,
    },
    WindowDeleted {
        id: MaintenanceWindowId,
        at: Timestamp,
    },
    /// A heartbeat was created or changed. Ignore its ping status in here.
    HeartbeatSet(Box<Heartbeat>),
    HeartbeatDeleted {
        id: HeartbeatId,
    },
    HeartbeatPinged {
        id: HeartbeatId,
        ping: Box<LastPing>,
        /// When it is missed unless it pings again.
        due_at: Option<Timestamp>,
    },
    HeartbeatMissed {
        id: HeartbeatId,
        at: Timestamp,
    },
    /// A heartbeat's due time was moved, for example because its period changed.
    HeartbeatPostponed {
        id: HeartbeatId,
        due_at: Timestamp,
    },
    /// A heartbeat's deadline was extended, because its ping may have been lost in an outage.
    HeartbeatExtended {
        id: HeartbeatId,
        due_at: Timestamp,
    },
    /// A team was created or changed.
    TeamSet(Box<Team>),
    TeamDeleted {
        id: TeamId,
    },
    /// An object of a kind that has no facts of its own was created or changed.
    ObjectSaved(Box<StoredObject>),
    /// Such an object was deleted.
    ObjectDeleted {
        kind: Kind,
        id: ObjectId,
    },
    /// A command changed the configuration.
    Audited(Box<Change>),
    /// `pd` noticed that it had not been processing timers until this time.
    OutageNoticed {
        until: Timestamp,
    },
    /// From format 7. `ServiceUpdated` leaves the orchestration alone, so that it need not repeat one.
    OrchestrationSet {
        service: ServiceId,
        /// `None`: it was removed.
        orchestration: Option<Arc<Orchestration>>,
    },
    /// From format 7. All dependencies of a service or a business service.
    DependenciesSet {
        dependent: ObjectId,
        depends_on: Vec<ObjectId>,
    },
    /// From format 7.
    ConferenceBridgeChanged {
        number: IncidentNumber,
        by: Agent,
        /// `None`: it was removed.
        bridge: Option<Arc<ConferenceBridge>>,
        at: Timestamp,
    },
    IncidentRated {
        number: IncidentNumber,
        user: UserId,
        worth_it: bool,
        at: Timestamp,
    },
    ForwardAdvanced {
        progress: Box<Progress>,
        at: Timestamp,
    },
    /// An event waits for these forwards.
    ForwardQueued {
        forwards: Vec<ObjectId>,
        event: Arc<QueuedEvent>,
    },
    MessageNoted(Box<MessageNote>),
    /// A provider reported that a message did not arrive.
    MessageUndelivered {
        user: UserId,
        contact_method: ContactMethodId,
        receipt: Arc<str>,
    },
    /// The facts before it say what the answer changed, if anything.
    AnswerDecided(Arc<DecidedReply>),
    PollChanged {
        provider: Arc<str>,
        poll: Poll,
    },
    /// An event is the latest of its dedup key, by its sender's order.
    OrderMarked(Arc<Mark>),
    EventsUnapplied(Vec<Arc<Unapplied>>),
    LastResortChosen {
        user: UserId,
    },
    ActivityRecorded(Box<Activity>),
    /// The rules detected a lapse that no server reports.
    LapseDetected(Box<Disruption>),
    /// A user who leaves was taken off an incident that others have, too.
    AssigneeRemoved {
        number: IncidentNumber,
        user: UserId,
        at: Timestamp,
    },
    SignInsChanged {
        user: UserId,
        sign_ins: Arc<SignIns>,
    },
    WeekReported {
        user: UserId,
        report: Arc<WeeklyReport>,
    },
    HandoffNoteSet {
        schedule: ScheduleId,
        note: Option<Arc<HandoffNote>>,
    },
    CoverRequestRemoved {
        number: u32,
    },
    CoverRequestSet(Arc<CoverRequest>),
}

/// See [`Fact::CloseRemembered`].
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct RememberedClose {
    pub integration: IntegrationId,
    pub dedup_key: DedupKey,
    /// Whether it resolves rather than acknowledges.
    pub resolves: bool,
    pub accepted_at: Timestamp,
    pub address: EventAddress,
}

/// The event that closed an alert.
#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
pub struct Close {
    pub accepted_at: Timestamp,
    pub address: EventAddress,
}

/// An incident with what happened to it; no incident in a test message.
#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
pub struct PublishedEvent(#[serde(with = "zero_if_none")] pub Option<IncidentNumber>, pub Purpose);

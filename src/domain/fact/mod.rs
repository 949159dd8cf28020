//! The facts stored in the incidents journal. Variant and field names are persisted, so their meaning must never
//! change.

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
    AlertPosition, CalendarId, ContactMethodId, EscalationRuleId, FeedId, HeartbeatId, IdKey, IncidentNumber,
    IntegrationId, MaintenanceWindowId, NotificationRuleId, ObjectId, OverrideId, PolicyId, PriorityId,
    ScheduleId, ServiceId, TeamId, TokenId, UserId, zero_if_none,
};
use crate::incident::action::{ActionKind, OverrideChange};
use crate::incident::conference_bridge::ConferenceBridge;
use crate::incident::merged_source::MergedSource;
use crate::incident::opening::IncidentOpened;
use crate::incident::outage_page::OutagePage;
use crate::incident::patch::IncidentPatch;
use crate::incident::responder::ResponderReply;
use crate::incident::status_update::{LateUpdate, UpdateRecipients};
use crate::incident::unreached::{ReportWait, RetryPace};
use crate::incident::{
    Alert, CancelReason, EscalateReason, Hold, NotifyOutcome, PageId, ReleaseReason, ResolveReason,
    UnacknowledgeReason, UnreachedReason,
};
use crate::notification::forward::queue::{Progress, QueuedEvent};
use crate::notification::incident_channel::IncidentChannel;
use crate::notification::page::{PageContact, UserPaged};
use crate::notification::progress::PageTransfer;
use crate::notification::purpose::{Audience, Purpose};
use crate::notification::reply::conversation::{DecidedReply, MessageNote};
use crate::notification::reply::poll::Poll;
use crate::on_call::cover::CoverRequest;
use crate::on_call::handoff::HandoffNote;
use crate::on_call::history::NewVersions;
use crate::on_call::policy::EscalationPolicy;
use crate::on_call::schedule::{Calendar, Feed, LevelOnCall, Override, Schedule};
use crate::on_call::shift_notice::ShiftWatch;
use crate::service::heartbeat::{Heartbeat, HeartbeatState, LastPing};
use crate::service::maintenance::MaintenanceWindow;
use crate::service::support_hours::UrgencyChange;
use crate::service::{Integration, Service};
use crate::system::activity::{Activity, Disruption};
use crate::system::audit::Change;
use crate::system::clock_step::ClockCorrection;
use crate::system::config_source::{ConfigItem, ConfigSource};
use crate::system::outage::{HandledTriggers, Reservation};
use crate::user::subscription::WeeklyReport;
use crate::user::team::Team;
use crate::user::{Channel, ContactMethod, NotificationRule, Role, Urgency, User};

/// A recorded change to the configuration or to an incident.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, VariantNames, EnumDiscriminants)]
#[strum_discriminants(name(FactName), derive(EnumString))]
pub enum Fact {
    /// The installation was set up.
    Founded {
        /// Key for the permutation that turns counters into IDs.
        id_key: IdKey,
        at: Timestamp,
        /// The user who is paged when an escalation reaches no one else.
        fallback_user: UserId,
    },
    /// The store was restored from a backup. Page numbering starts over.
    EpochStarted {
        /// The new epoch, which is greater than the previous one.
        epoch: u32,
        at: Timestamp,
    },
    /// After a restore, the IDs of new incidents were shifted so that they do not collide with the IDs of lost
    /// incidents. Since format 8.
    IncidentIdsShifted(IdShift),
    /// A newer storage format was enabled. Later entries and snapshots may use it, and older releases cannot read
    /// them.
    FormatEnabled {
        /// See [`crate::format`].
        format: u16,
        at: Timestamp,
    },
    /// A marker that follows `FormatEnabled` for format 7 and changes nothing. Older releases do not check the
    /// format number, so the only way to stop them is a fact whose name they do not recognize.
    RequiresFormat7 {},
    /// Like `RequiresFormat7`, but for format 8.
    RequiresFormat8 {},
    /// All earlier links to incident pages were revoked.
    LinksRevoked {
        /// The time of the revocation, in whole seconds. It is always later than the previous revocation.
        at: Timestamp,
    },
    /// A process opened an intake. The stage reads that intake from now on.
    DoorOpened {
        #[serde(rename = "door")]
        intake: Uuid,
        process: Uuid,
        at: Timestamp,
        /// Whether the intake replays events from an outage buffer. Since format 7.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        is_replay: bool,
    },
    /// An intake was closed and has been read to the end.
    DoorClosed {
        #[serde(rename = "door")]
        intake: Uuid,
    },
    /// A command was completed or rejected.
    CommandJudged {
        id: Uuid,
        at: Timestamp,
        /// The client's idempotency key, prefixed with the ID of its token.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        idempotency_key: Option<Arc<str>>,
        verdict: CommandResult,
    },
    /// An input could not be processed. It stays in its journal.
    InputQuarantined {
        address: EventAddress,
        /// Whether the input is a command rather than an event.
        command: bool,
        reason: Arc<str>,
        at: Timestamp,
    },

    /// A user was created. Contact methods and notification rules follow in separate facts.
    UserCreated(Box<User>),
    /// A user was updated. The contact methods and notification rules in this value are ignored.
    UserUpdated(Box<User>),
    UserDeleted {
        id: UserId,
    },
    /// A contact method was added or changed.
    ContactMethodSet {
        user: UserId,
        method: Box<ContactMethod>,
    },
    /// A contact method was removed, along with the notification rules that use it.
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
    /// A service was created. Integrations follow in separate facts.
    ServiceCreated(Box<Service>),
    /// A service was updated. The integrations in this value are ignored.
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
    /// The current versions of some objects were saved to the history. This fact precedes the facts that change
    /// those objects. Since format 7.
    VersionsKept(Box<NewVersions>),
    /// A schedule was created. Overrides follow in separate facts.
    ScheduleCreated(Box<Schedule>),
    /// A schedule was updated. The overrides in this value are ignored.
    ScheduleUpdated(Box<Schedule>),
    /// A schedule was removed, along with its overrides.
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
    /// A deleted override was restored for its remaining time.
    OverrideRestored {
        schedule: ScheduleId,
        entry: Override,
        /// Index among the schedule's overrides. Where two overrides overlap, the later one wins.
        place: u32,
        /// Whether the restored override was given a new ID. It gets a new ID if the part of the override that has
        /// already elapsed is kept under the old ID.
        fresh: bool,
    },
    /// A round-robin level moved on to its next target.
    RoundRobinAdvanced {
        rule: EscalationRuleId,
        /// Index of the target to page next.
        next: u32,
    },
    /// A secret iCalendar feed URL was created.
    FeedIssued(Feed),
    FeedRevoked {
        id: FeedId,
    },
    /// A time-off calendar was added or changed.
    CalendarSet(Box<Calendar>),
    CalendarRemoved {
        id: CalendarId,
    },
    TokenIssued(Token),
    TokenRevoked {
        id: TokenId,
    },

    /// An acknowledge or resolve event matched no open alert. The event is remembered for a while, in case the
    /// matching trigger is read later.
    CloseRemembered(RememberedClose),
    /// An event with a source-supplied ID was accepted. The ID is remembered so that retries are ignored.
    EventTaken {
        /// The ID that the alert source gave the event. It is the same for every retry.
        sent_as: Uuid,
        at: Timestamp,
    },

    /// An alert source sent a change event.
    ChangeRecorded(Arc<ChangeEvent>),
    /// An incident was opened soon after a change to its service.
    ChangeRelated {
        number: IncidentNumber,
        integration: IntegrationId,
        summary: Arc<str>,
        href: Option<Arc<str>>,
        made_at: Timestamp,
        at: Timestamp,
    },
    /// A request from an alert source was processed. The source may fetch the result later.
    RequestDecided(Arc<RequestResult>),
    /// The event at `address` replaced the event that originally opened the alert.
    AlertEdited {
        number: IncidentNumber,
        alert: u32,
        address: EventAddress,
        at: Timestamp,
    },

    /// An incident was opened. `LevelEntered` follows and records who is paged.
    IncidentOpened(Box<IncidentOpened>),
    /// An open alert received more triggers.
    AlertRepeated {
        number: IncidentNumber,
        /// The index of the alert.
        alert: u32,
        count: u64,
        /// When the first of these triggers was accepted.
        first_at: Timestamp,
        /// When the alert's latest trigger was accepted. If all of the new triggers were read out of order, the
        /// latest trigger is one that an earlier fact recorded.
        last_at: Timestamp,
        /// Where the alert's latest trigger is stored.
        latest: EventAddress,
    },
    /// Another intake accepted a trigger at `other_at`. That time is so close to the alert's latest trigger that
    /// the timestamps do not show which came first. Since format 7.
    TriggersOverlapped {
        number: IncidentNumber,
        /// The index of the alert.
        alert: u32,
        other_at: Timestamp,
        at: Timestamp,
    },
    /// A server reported a page that it sent during a database outage. Since format 7.
    OutagePageNoted {
        number: IncidentNumber,
        page: Arc<OutagePage>,
        at: Timestamp,
    },
    /// A server's incident numbers for database outages were reserved, moved or released. Since format 8.
    NumbersReserved {
        node: Arc<str>,
        reservation: Option<Reservation>,
    },
    /// An incident was added or updated with what happened during a database outage. Since format 8.
    IncidentPatched(Box<IncidentPatch>),
    /// Pages were taken over from a server that ran without the database. Since format 8.
    PagesTransferred(Box<PageTransfer>),
    /// A server processed an alert's triggers during a database outage. Since format 8.
    TriggersHandled(Box<HandledTriggers>),
    /// The rules of these scopes are about to change, and are kept for buffered events. Since format 8.
    RuleVersionsKept {
        scopes: Vec<RuleScope>,
        until: Timestamp,
    },
    /// One of the triggers in `TriggersHandled` has reached the database. Since format 8.
    TriggerReplayed {
        alert: AlertPosition,
        address: EventAddress,
        accepted_at: Timestamp,
    },
    /// A heartbeat was pinged or missed during a database outage. Since format 8.
    HeartbeatMerged {
        id: HeartbeatId,
        beat: Box<HeartbeatState>,
    },
    /// An alert was resolved by its source or by a user.
    AlertResolved {
        number: IncidentNumber,
        /// The index of the alert.
        alert: u32,
        by: Agent,
        at: Timestamp,
        /// The resolve event. It is set only if the event must be remembered in case an earlier trigger is read
        /// later.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        event: Option<Close>,
    },
    IncidentAcknowledged {
        number: IncidentNumber,
        by: Agent,
        at: Timestamp,
        /// When the incident automatically returns to triggered.
        unacknowledge_at: Option<Timestamp>,
        /// When to remind the users who acknowledged.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        remind_at: Option<Timestamp>,
        /// The next time that the on-call user for the incident's level may change.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        hand_over_at: Option<Timestamp>,
    },
    IncidentSnoozed {
        number: IncidentNumber,
        by: Agent,
        /// When the incident triggers again.
        until: Timestamp,
        at: Timestamp,
    },
    /// A reopened incident regained the snooze, acknowledgments and assignments that it had before it was resolved.
    /// Since format 8.
    SnoozeResumed {
        number: IncidentNumber,
        /// Who originally set the snooze.
        snoozed_by: Agent,
        until: Timestamp,
        at: Timestamp,
    },
    /// Users were reminded of an incident that they acknowledged. The pages follow in `UserPaged`.
    AcknowledgersReminded {
        number: IncidentNumber,
        users: Vec<UserId>,
        at: Timestamp,
        /// When the next reminder is due.
        next_at: Option<Timestamp>,
    },
    /// The next handover check for an acknowledged incident was scheduled.
    HandOverPostponed {
        number: IncidentNumber,
        at: Timestamp,
        /// The next time that the on-call user may change.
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
    /// A resolved incident triggered again. `LevelEntered` follows and records who is paged.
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
        /// When the incident auto-resolves.
        auto_resolve_at: Option<Timestamp>,
        /// The next urgency change according to the service's support hours.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        urgency_change: Option<UrgencyChange>,
    },
    /// A merge moved an incident's alerts to the end of another incident's list, preserving their order.
    /// `IncidentResolved` follows.
    AlertsMoved {
        from: IncidentNumber,
        to: IncidentNumber,
        by: Agent,
        at: Timestamp,
    },
    /// A merge was undone, and the alerts moved back to their original incident. The alerts keep their current
    /// state. `IncidentRestored` follows.
    AlertsReturned {
        from: IncidentNumber,
        to: IncidentNumber,
        by: Agent,
        at: Timestamp,
    },
    /// A user is starting an action on incidents or on an override. The current state is saved so that the action
    /// can be undone. This replaces the state saved for the user's previous action.
    ActionBegun {
        by: UserId,
        what: ActionKind,
        /// The incidents that an undo would restore.
        incidents: Vec<IncidentNumber>,
        at: Timestamp,
        /// The override change, if the action is on an override.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        cover: Option<Box<OverrideChange>>,
    },
    /// An undo restored an incident to its state before this user's last action. Messages that were still pending
    /// are planned again in `UserPaged`.
    IncidentRestored {
        number: IncidentNumber,
        by: UserId,
        at: Timestamp,
    },
    /// This user's last action was undone, and its record was discarded.
    ActionUndone {
        by: UserId,
        at: Timestamp,
    },
    /// The pages of the current level were canceled, except for messages that are already being sent.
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
        /// The message to the responders, which may be empty.
        message: Arc<str>,
        at: Timestamp,
    },
    /// A responder replied to a request, or the request was canceled.
    ResponderReplied {
        number: IncidentNumber,
        user: UserId,
        reply: ResponderReply,
        /// Who replied to or canceled the request.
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
        /// The subject line, which may be empty.
        subject: Arc<str>,
        message: Arc<str>,
        /// Number of additional users who receive the update through a standing subscription.
        #[serde(default, skip_serializing_if = "is_default")]
        standing: u32,
        /// The recipients of the update. Since format 7.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        recipients: Option<Arc<UpdateRecipients>>,
        at: Timestamp,
    },
    /// A status update was sent for an archived incident. The messages follow in `UserPaged`. Since format 7.
    LateUpdateSent {
        id: u64,
        update: Arc<LateUpdate>,
    },
    /// The incident's lead was set or removed. Since format 7.
    LeadChanged {
        number: IncidentNumber,
        by: Agent,
        lead: Option<UserId>,
        at: Timestamp,
    },
    /// A merge carried over the source incident's responders. The source's subscribers, priority, lead and
    /// conference bridge follow in separate facts. Since format 7.
    MergeCarriedOver {
        number: IncidentNumber,
        source: Arc<MergedSource>,
        at: Timestamp,
    },
    /// The incident was opened by a manual page. Since format 7.
    ManualPageOpened {
        number: IncidentNumber,
        at: Timestamp,
    },
    /// The assignees of a manual page are being paged. The pages follow in `UserPaged`. Since format 7.
    ManualPageAttempted {
        number: IncidentNumber,
        /// The attempt number, starting at 1.
        attempt: u8,
        at: Timestamp,
        /// When the page repeats or escalates unless someone acknowledges.
        next_at: Timestamp,
    },
    /// The incident entered a level of its escalation policy. The pages follow in `UserPaged`.
    LevelEntered {
        number: IncidentNumber,
        /// The level number, starting at 1.
        level: u8,
        /// The round number, starting at 0.
        round: u8,
        reason: EscalateReason,
        by: Agent,
        /// The new assignees.
        users: Vec<UserId>,
        /// The schedules that put the new assignees on call.
        #[serde(default, skip_serializing_if = "LevelOnCall::is_empty")]
        on_call: LevelOnCall,
        at: Timestamp,
        /// When the incident escalates to the next level unless someone acknowledges.
        next_at: Option<Timestamp>,
    },
    /// No one acknowledged in any round, so the policy stops paging.
    EscalationExhausted {
        number: IncidentNumber,
        at: Timestamp,
    },
    /// The last-resort user was paged because no one else could be reached.
    FallbackPaged {
        number: IncidentNumber,
        user: UserId,
        at: Timestamp,
    },
    /// The next retry of a policy's unreached incidents was scheduled. Since format 8.
    RetryScheduled {
        policy: PolicyId,
        pace: RetryPace,
    },
    /// All retries are due immediately, because someone may have become reachable. Since format 8.
    RetriesAdvanced {
        at: Timestamp,
    },
    /// An unreached incident's wait for delivery reports was started, extended or ended. Since format 8.
    ReportWaitSet {
        number: IncidentNumber,
        wait: Option<Box<ReportWait>>,
        at: Timestamp,
    },
    /// The auto-resolve timeout was restarted, either because the incident has not reached anyone or because the
    /// timer fired late. Since format 8.
    AutoResolvePostponed {
        number: IncidentNumber,
        until: Timestamp,
        at: Timestamp,
    },
    /// Paging the assignees was deferred to a later decision, because the current decision has used up its budget.
    /// Since format 8.
    PagingDeferred {
        number: IncidentNumber,
        purpose: Purpose,
        at: Timestamp,
    },
    /// The clock was set back, which left the recorded start of `pd`'s uptime in the future. The start time was
    /// reset to `since`. Since format 8.
    UptimeCorrected {
        since: Timestamp,
    },
    /// Records the corrections that are still pending after the clock was set back. Since format 8.
    ClockCorrectionSet(Option<Box<ClockCorrection>>),
    /// The clock was set back, so these timers were moved earlier. The notify stage does the same for the
    /// incident's notifications. Since format 8.
    TimersCorrected {
        number: IncidentNumber,
        back_by: Duration,
        timers: Vec<(crate::incident::Timer, Timestamp)>,
        at: Timestamp,
    },
    /// A recipient must be paged. The fact contains all the data that the notify stage needs.
    UserPaged(Box<UserPaged>),
    /// Incident events were published. Each recipient in `to` gets one message per event, in order.
    EventsPublished {
        to: Vec<ObjectId>,
        events: Vec<PublishedEvent>,
        /// The ID of the first message. The remaining messages are numbered consecutively.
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
    /// A level or a manual page reached no one.
    NobodyReached {
        number: IncidentNumber,
        /// The level number, starting at 1, or 0 if the page does not belong to a level.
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
    /// An attempt to send a notification failed and is being retried. Since format 8.
    FailedAttemptNoted {
        number: IncidentNumber,
        user: UserId,
        channel: Channel,
        reason: Arc<str>,
        at: Timestamp,
    },
    /// A provider accepted a message but did not deliver it, and the user has not responded yet. The notify stage
    /// moves on to the next contact method.
    DeliveryFailed {
        number: IncidentNumber,
        user: UserId,
        /// The provider's message ID.
        receipt: Arc<str>,
        at: Timestamp,
        /// Where the message was sent. Since format 8.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        contact: Option<Box<PageContact>>,
        /// Whether to retry the same contact method once. A retry may succeed through a different provider. Since
        /// format 8.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        resend: bool,
    },
    /// A user replied to a message. The preceding facts record what the reply changed.
    AnswerReceived {
        number: IncidentNumber,
        user: UserId,
        channel: Channel,
        contact_method: ContactMethodId,
        at: Timestamp,
    },
    /// An informational message was sent, failed, or has an unknown outcome.
    InformationNoted {
        number: IncidentNumber,
        to: Audience,
        channel: Channel,
        outcome: NotifyOutcome,
        at: Timestamp,
    },
    /// A schedule's handoffs were checked, or a user replied to a test page.
    ShiftsWatched {
        schedule: ScheduleId,
        /// `None` if the schedule's handoffs are no longer announced to anyone.
        watch: Option<Arc<ShiftWatch>>,
    },
    /// Notifications were canceled.
    CancellationNoted {
        number: IncidentNumber,
        user: UserId,
        count: u32,
        reason: CancelReason,
        at: Timestamp,
    },
    /// An incident was manually assigned to users, which stops its escalation. The pages follow in `UserPaged`.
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
        /// The index of the note's log entry.
        entry: u32,
        by: Agent,
        content: Arc<str>,
        at: Timestamp,
    },
    NoteDeleted {
        number: IncidentNumber,
        /// The index of the note's log entry.
        entry: u32,
        by: Agent,
        at: Timestamp,
    },
    LinkAdded {
        number: IncidentNumber,
        by: Agent,
        href: Arc<str>,
        /// The link text, which may be empty.
        text: Arc<str>,
        at: Timestamp,
    },
    LinkRemoved {
        number: IncidentNumber,
        /// The index of the link's log entry.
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
    /// The next urgency change was scheduled according to the service's support hours.
    UrgencyScheduled {
        number: IncidentNumber,
        /// `None` if the urgency will not change again.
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
        /// The revision of the incident that was written to the archive.
        revision: u32,
    },

    /// A list of event rules was replaced.
    RulesSet {
        scope: RuleScope,
        rules: Vec<Rule>,
    },
    /// A rule dropped events or could not be evaluated.
    RuleCounted {
        rule: RuleRef,
        /// The increase since the rule was last counted.
        more: RuleCount,
    },
    /// An event rule was applied to one of an incident's events.
    RuleApplied {
        number: IncidentNumber,
        rule: RuleRef,
        effects: Vec<RuleEffect>,
        at: Timestamp,
    },
    /// Event rules or a repeated trigger changed an alert's fields.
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
    /// An incident was given group keys, so that more alerts can join it.
    IncidentGrouped {
        number: IncidentNumber,
        /// Alerts with any of these keys join the incident.
        keys: Vec<Arc<str>>,
        at: Timestamp,
    },
    /// An incident was put on hold, and does not page anyone until it is released.
    IncidentHeld {
        number: IncidentNumber,
        hold: Hold,
        at: Timestamp,
    },
    /// A hold ended. A `LevelEntered` fact for the first level follows.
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
    /// A heartbeat was created or changed. The ping status in this value is ignored.
    HeartbeatSet(Box<Heartbeat>),
    HeartbeatDeleted {
        id: HeartbeatId,
    },
    HeartbeatPinged {
        id: HeartbeatId,
        ping: Box<LastPing>,
        /// When the heartbeat counts as missed unless another ping arrives.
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
    /// An object of a kind that has no dedicated fact types was created or changed.
    ObjectSaved(Box<StoredObject>),
    /// An object of a kind that has no dedicated fact types was deleted.
    ObjectDeleted {
        kind: Kind,
        id: ObjectId,
    },
    /// A command changed the configuration.
    Audited(Box<Change>),
    /// `pd` detected a period during which it did not process timers. The period ended at `until`.
    OutageNoticed {
        until: Timestamp,
    },
    /// A service's orchestration was set or removed. This is a separate fact so that `ServiceUpdated` does not have
    /// to repeat the orchestration. Since format 7.
    OrchestrationSet {
        service: ServiceId,
        /// `None` if the orchestration was removed.
        orchestration: Option<Arc<Orchestration>>,
    },
    /// All dependencies of a service or business service were replaced. Since format 7.
    DependenciesSet {
        dependent: ObjectId,
        depends_on: Vec<ObjectId>,
    },
    /// An incident's conference bridge was set or removed. Since format 7.
    ConferenceBridgeChanged {
        number: IncidentNumber,
        by: Agent,
        /// `None` if the bridge was removed.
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
    /// An event was added to these forwarding queues.
    ForwardQueued {
        forwards: Vec<ObjectId>,
        event: Arc<QueuedEvent>,
    },
    MessageNoted(Box<MessageNote>),
    /// A provider reported that a message was not delivered.
    MessageUndelivered {
        user: UserId,
        contact_method: ContactMethodId,
        receipt: Arc<str>,
    },
    /// A reply was processed. The preceding facts record what it changed, if anything.
    AnswerDecided(Arc<DecidedReply>),
    PollChanged {
        provider: Arc<str>,
        poll: Poll,
    },
    /// An event was recorded as the latest for its dedup key, according to the alert source's ordering.
    OrderMarked(Arc<Mark>),
    EventsUnapplied(Vec<Arc<Unapplied>>),
    LastResortChosen {
        user: UserId,
    },
    /// Added in format 8.
    DefaultUserRoleSet {
        role: Option<Role>,
    },
    ActivityRecorded(Box<Activity>),
    /// The stage itself detected a disruption, such as a stall, that no server had reported.
    LapseDetected(Box<Disruption>),
    /// A departing user was unassigned from an incident that has other assignees.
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
    /// Added in format 8.
    ConfigSourceSet {
        items: Vec<ConfigItem>,
        source: Option<ConfigSource>,
    },
    /// Added in format 8.
    IncidentChannelSet {
        number: IncidentNumber,
        channel: Option<Arc<IncidentChannel>>,
    },
}

/// An acknowledge or resolve event that is remembered in case its trigger is read later. See
/// [`Fact::CloseRemembered`].
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct RememberedClose {
    pub integration: IntegrationId,
    pub dedup_key: DedupKey,
    /// Whether the event is a resolve rather than an acknowledge.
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

/// An incident and what happened to it. The incident is `None` in a test message.
#[derive(Clone, Copy, PartialEq, Debug, Serialize, Deserialize)]
pub struct PublishedEvent(#[serde(with = "zero_if_none")] pub Option<IncidentNumber>, pub Purpose);

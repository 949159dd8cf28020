//! Every change that a command can request.

use std::sync::Arc;
use std::time::Duration;

use pd_base::fields::is_default;
use pd_base::kind::Kind;
use serde::{Deserialize, Serialize};
use strum::VariantNames;

use super::desired::Desired;
use super::{
    Bootstrap, ContactMethodChange, IncidentChange, NewContactMethod, NewIncident, NewIntegration, NewToken,
    NewUser, NotificationRuleFields, PolicyChange, ResealedKey, ServiceChange, UserChange,
};
use crate::access::sign_in::{CodeKind, NewSession, Proof};
use crate::access::team_sync::MappedTeam;
use crate::command::ProviderSignIn;
use crate::command::stored_object::StoredObject;
use crate::event::routing_key::RoutingKey;
use crate::event::rule::{Rule, RuleScope};
use crate::id::{
    CalendarId, ContactMethodId, FeedId, HeartbeatId, IncidentNumber, IntegrationId, LayerId,
    MaintenanceWindowId, NotificationRuleId, ObjectId, OverrideId, PolicyId, ScheduleId, ServiceId, TeamId,
    TokenId, UserId,
};
use crate::incident::event_type::ScopedEvent;
use crate::incident::status_update::{LateUpdate, UpdateRecipients};
use crate::notification::forward::queue::Progress;
use crate::notification::incident_channel::IncidentChannelChange;
use crate::notification::reply::poll::PollChange;
use crate::notification::reply::{Choice, Reply, ReplyContent};
use crate::object::tag::TagChange;
use crate::on_call::cover::Offer;
use crate::on_call::duty::Duty;
use crate::on_call::schedule::changes::{CalendarChange, NewFeed, NewOverride, ScheduleChange};
use crate::on_call::schedule::rotation::RotationChange;
use crate::service::IntegrationSetup;
use crate::service::dependency::Dependency;
use crate::service::heartbeat::{HeartbeatChange, NewHeartbeat};
use crate::service::maintenance::WindowChange;
use crate::span::Span;
use crate::system::activity::Activity;
use crate::system::config_source::{ConfigItem, ConfigSource};
use crate::user::consent::{Address, ConsentChange};
use crate::user::subscription::WeeklyReport;
use crate::user::team::TeamChange;
use crate::user::{Preferences, Role};

/// A requested operation. IDs for new objects are assigned by the stage when it decides the operation. Secrets and
/// contact data are already sealed.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, VariantNames)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum Operation {
    /// Create the first user, service, policy and token. Accepted only once, while the state is empty.
    #[serde(rename = "found")]
    #[strum(serialize = "found")]
    Bootstrap(Box<Bootstrap>),
    /// Allow entries and snapshots to use this format. The caller has checked that all processes can read it.
    EnableFormat {
        format: u16,
    },
    /// Revoke all links to incident pages.
    RevokeLinks,
    /// Replace users' data keys with copies that are sealed with a different installation key.
    RenewUserKeys(Vec<ResealedKey>),
    CreateIncident(Box<NewIncident>),
    /// Apply all of these changes atomically.
    UpdateIncidents(Vec<IncidentChange>),
    AddNote {
        incident: IncidentNumber,
        /// 1 to 25,000 characters.
        content: Arc<str>,
    },
    /// Atomically acknowledge these incidents for a limited time.
    Snooze {
        incidents: Vec<IncidentNumber>,
        /// Between one second and one week.
        duration: Duration,
        /// Skip resolved incidents instead of rejecting the command.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        if_open: bool,
    },
    /// Move the alerts of the source incidents into another incident, and resolve the sources.
    Merge {
        /// The target incident, which must be open.
        into: IncidentNumber,
        sources: Vec<IncidentNumber>,
    },
    /// Ask users to help with an incident.
    RequestResponders {
        incident: IncidentNumber,
        /// At most 1,000 characters.
        message: Arc<str>,
        users: Vec<UserId>,
        /// Escalation policies whose first-level on-call users are also asked to help.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        policies: Vec<PolicyId>,
    },
    /// Withdraw pending responder requests.
    CancelResponders {
        incident: IncidentNumber,
        /// The users whose requests are withdrawn. If empty, all pending requests are withdrawn.
        users: Vec<UserId>,
    },
    /// Reply to a responder request that is addressed to the acting user.
    ReplyToRequest {
        incident: IncidentNumber,
        /// Whether the user joined, as opposed to declining.
        joined: bool,
    },
    /// Change who gets the status updates of an incident.
    ChangeSubscribers {
        incident: IncidentNumber,
        add: Vec<UserId>,
        remove: Vec<UserId>,
    },
    /// Send a status update to the subscribers of an incident.
    UpdateStatus {
        incident: IncidentNumber,
        /// May be empty.
        subject: Arc<str>,
        /// 1 to 2,000 characters.
        message: Arc<str>,
    },
    EditNote {
        incident: IncidentNumber,
        /// The index of the note's log entry.
        entry: u32,
        /// 1 to 25,000 characters.
        content: Arc<str>,
    },
    DeleteNote {
        incident: IncidentNumber,
        /// The index of the note's log entry.
        entry: u32,
    },
    AddLink {
        incident: IncidentNumber,
        /// An HTTP or HTTPS URL of at most 2,048 characters.
        href: Arc<str>,
        /// May be empty.
        text: Arc<str>,
    },
    RemoveLink {
        incident: IncidentNumber,
        /// The index of the link's log entry.
        entry: u32,
    },
    /// Undo the requester's last action.
    Undo,
    ResolveAlerts {
        incident: IncidentNumber,
        /// The indices of the alerts within the incident.
        alerts: Vec<u32>,
    },
    /// Create a user, with an email contact method named "Default" and rules that notify it immediately.
    CreateUser(Box<NewUser>),
    UpdateUser {
        id: UserId,
        change: Box<UserChange>,
    },
    /// Delete a user. Rejected while a policy or an open incident refers to the user.
    DeleteUser {
        id: UserId,
    },
    /// Add a contact method. Rejected if the user already has this address on this channel.
    CreateContactMethod {
        user: UserId,
        method: Box<NewContactMethod>,
    },
    UpdateContactMethod {
        user: UserId,
        id: ContactMethodId,
        change: Box<ContactMethodChange>,
    },
    /// Delete a contact method, along with the notification rules that use it.
    DeleteContactMethod {
        user: UserId,
        id: ContactMethodId,
    },
    CreateNotificationRule {
        user: UserId,
        rule: NotificationRuleFields,
    },
    UpdateNotificationRule {
        user: UserId,
        id: NotificationRuleId,
        rule: NotificationRuleFields,
    },
    DeleteNotificationRule {
        user: UserId,
        id: NotificationRuleId,
    },
    /// Create a service. `name` and `escalation_policy` are required.
    CreateService(Box<ServiceChange>),
    UpdateService {
        id: ServiceId,
        change: Box<ServiceChange>,
    },
    /// Delete a service, and resolve its open incidents.
    DeleteService {
        id: ServiceId,
    },
    CreateIntegration {
        service: ServiceId,
        integration: Box<NewIntegration>,
    },
    UpdateIntegration {
        service: ServiceId,
        id: IntegrationId,
        name: Option<Arc<str>>,
        #[serde(default, skip_serializing_if = "is_default")]
        setup: IntegrationSetup,
    },
    /// Delete an integration. Its routing key is no longer accepted.
    DeleteIntegration {
        service: ServiceId,
        id: IntegrationId,
    },
    /// Create an escalation policy. `name` and `rules` are required.
    CreatePolicy(Box<PolicyChange>),
    /// Update an escalation policy. If `rules` is given, it replaces all existing rules.
    UpdatePolicy {
        id: PolicyId,
        change: Box<PolicyChange>,
    },
    /// Delete an escalation policy. Rejected while a service or an open incident uses the policy.
    DeletePolicy {
        id: PolicyId,
    },
    /// Create a schedule. `name` and `time_zone` are required.
    CreateSchedule(Box<ScheduleChange>),
    UpdateSchedule {
        id: ScheduleId,
        change: Box<ScheduleChange>,
    },
    /// Delete a schedule and its feeds. Rejected while a policy uses the schedule.
    DeleteSchedule {
        id: ScheduleId,
    },
    CreateOverride {
        schedule: ScheduleId,
        new: NewOverride,
    },
    /// Delete an override. An active override is ended immediately, and an override that has already ended cannot
    /// be deleted.
    DeleteOverride {
        schedule: ScheduleId,
        id: OverrideId,
    },
    /// Create a secret feed URL for calendar apps.
    IssueFeed(Box<NewFeed>),
    RevokeFeed {
        id: FeedId,
    },
    /// Create a calendar. `name`, `users` and `absences` are required.
    CreateCalendar(Box<CalendarChange>),
    UpdateCalendar {
        id: CalendarId,
        change: Box<CalendarChange>,
    },
    /// Delete a calendar, and end the absences that it defines for its users.
    DeleteCalendar {
        id: CalendarId,
    },
    IssueToken(Box<NewToken>),
    RevokeToken {
        id: TokenId,
    },
    /// Replace all event rules in a scope.
    SetRules {
        scope: RuleScope,
        rules: Vec<Rule>,
    },
    CreateWindow(Box<WindowChange>),
    UpdateWindow {
        id: MaintenanceWindowId,
        change: Box<WindowChange>,
    },
    /// End an active maintenance window now. A weekly window still recurs.
    EndWindow {
        id: MaintenanceWindowId,
    },
    /// Delete a maintenance window that has not started, or permanently end an active one.
    DeleteWindow {
        id: MaintenanceWindowId,
    },
    CreateHeartbeat(Box<NewHeartbeat>),
    UpdateHeartbeat {
        id: HeartbeatId,
        change: Box<HeartbeatChange>,
    },
    /// Delete a heartbeat, and resolve its incident.
    DeleteHeartbeat {
        id: HeartbeatId,
    },
    /// Create a team. `name` is required.
    CreateTeam(Box<TeamChange>),
    /// Change a team, its members, or which policies and schedules it owns.
    UpdateTeam {
        id: TeamId,
        change: Box<TeamChange>,
    },
    /// Delete a team. Its policies and schedules are kept.
    DeleteTeam {
        id: TeamId,
    },
    /// Create or replace an object of a kind that has no dedicated operations.
    Save {
        /// The object to replace, or `None` to create a new one.
        id: Option<ObjectId>,
        /// The object. Its ID and creation time are ignored.
        object: Box<StoredObject>,
    },
    /// Delete an object of a kind that has no dedicated operations. Rejected while another object refers to it.
    Delete {
        kind: Kind,
        id: ObjectId,
    },
    /// Atomically execute these operations for a user who replied to a message. The timelines of the affected
    /// incidents record which contact method the reply came from.
    Answer {
        /// The requester's contact method that the reply came from.
        contact_method: ContactMethodId,
        /// The incidents that the message was about.
        incidents: Vec<IncidentNumber>,
        operations: Vec<Operation>,
    },
    /// Record that a message was not delivered, even though a provider had accepted it.
    ReportUndelivered {
        /// The incidents that the message was about.
        incidents: Vec<IncidentNumber>,
        user: UserId,
        contact_method: ContactMethodId,
        /// The provider's ID for the message.
        receipt: Arc<str>,
        reason: Arc<str>,
        /// Whether the provider was at fault. If so, the message can be sent to the same address through another
        /// provider. Older releases ignore this field.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        resend: bool,
    },
    /// Send a test message to each of a user's contact methods.
    TestContactMethods {
        user: UserId,
    },
    /// Record that the user received the verification code that was sent to a new address. The caller has checked
    /// the code.
    VerifyContactMethod {
        user: UserId,
        id: ContactMethodId,
        /// The fingerprint of the verified address.
        address: Arc<str>,
    },
    /// Atomically apply these configuration changes, in order.
    Configure(Vec<Desired>),
    /// Like `Configure`, but rejected if anything that it changes has also been changed by another command since the
    /// audit log had `revision` records. Added in format 8.
    ConfigureIfUnchanged {
        desired: Vec<Desired>,
        revision: u64,
    },
    /// Create both overrides atomically.
    SwapShifts {
        schedule: ScheduleId,
        overrides: [NewOverride; 2],
    },
    /// Record whether an incident was worth paging someone for.
    RateIncident {
        incident: IncidentNumber,
        worth_it: bool,
    },
    AdvanceForward(Box<Progress>),
    /// Reserves the incident numbers that a server uses during a database outage. Since format 8.
    ReserveNumbers {
        node: Arc<str>,
        /// The highest incident number that the server had seen. The default is the current one.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        highest: Option<u64>,
    },
    /// Interpret a user's reply and act on it.
    ReceiveAnswer(Box<Reply>),
    /// Record that someone texted STOP or START.
    ChangeConsent {
        address: Address,
        change: ConsentChange,
    },
    ChangePoll {
        provider: Arc<str>,
        change: PollChange,
    },
    /// Choose who is paged when an escalation reaches no one else.
    ChooseLastResort {
        user: UserId,
    },
    /// Give an integration a new routing key. Earlier keys keep working for at most `overlap`.
    ReplaceRoutingKey {
        service: ServiceId,
        id: IntegrationId,
        /// The newly generated key.
        routing_key: RoutingKey,
        overlap: Duration,
    },
    RecordActivity(Box<Activity>),
    SetPreferences {
        user: UserId,
        preferences: Preferences,
    },
    /// Create all of these overrides atomically.
    SwapTurns {
        schedule: ScheduleId,
        overrides: Vec<NewOverride>,
    },
    /// Record time off for a user, and end their overrides during that period.
    GoAway {
        user: UserId,
        span: Span,
    },
    /// Cancel the part of this time off that is still in the future.
    ComeBack {
        user: UserId,
        span: Span,
    },
    /// Record the result of fetching a calendar's URL: either its contents or the error.
    RecordCalendar {
        id: CalendarId,
        /// The fingerprint of the URL that was fetched.
        address: Arc<str>,
        result: Result<Vec<Span>, Arc<str>>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        details: Option<Box<crate::on_call::schedule::ReadingDetails>>,
    },
    AskForCover(Box<Offer>),
    /// Accept a cover request, assigning its shifts to the acting user.
    AcceptCover {
        number: u32,
    },
    WithdrawCover {
        number: u32,
    },
    /// Leave a note for whoever is on call next.
    LeaveHandoffNote {
        schedule: ScheduleId,
        /// The note's text. An empty string removes the note.
        text: Arc<str>,
    },
    /// Send a user the weekly report, if it is still due.
    ReportWeek {
        user: UserId,
        report: Arc<WeeklyReport>,
    },
    /// Create a sign-in code. Depending on `kind`, the code is also sent to the user.
    IssueCode {
        user: UserId,
        nonce: u64,
        kind: CodeKind,
    },
    /// Record that someone entered an incorrect sign-in code for this user.
    CountWrongCode {
        user: UserId,
    },
    /// Redeem a sign-in code for a session.
    SignInByCode {
        user: UserId,
        nonce: u64,
        proof: Proof,
        session: NewSession,
    },
    SignInByProvider(Box<ProviderSignIn>),
    ChangeRotation {
        schedule: ScheduleId,
        layers: Vec<LayerId>,
        change: RotationChange,
    },
    /// Hand over all of a user's duties, and delete the user. Rejected unless `successors` lists exactly the user's
    /// current duties.
    Offboard {
        user: UserId,
        /// The successor for each duty. `None` leaves the duty to the other users who share it.
        successors: Vec<(Duty, Option<UserId>)>,
    },
    /// Send high-urgency pages to this session's browser through Web Push.
    AddDevice {
        session: TokenId,
        method: Box<NewContactMethod>,
    },
    /// Revoke all of this user's credentials that may be on a lost device. API tokens are kept.
    RevokeDevices {
        user: UserId,
    },
    /// Remove the link between a user and their SSO account.
    UnlinkIdentity {
        user: UserId,
    },
    /// Create an override that was imported from another system. Its user already knows about it and is not
    /// notified.
    ImportOverride {
        schedule: ScheduleId,
        new: NewOverride,
    },
    /// Add dependencies between services. Those that already exist are ignored.
    AddDependencies(Vec<Dependency>),
    /// Remove dependencies between services. Those that do not exist are ignored.
    RemoveDependencies(Vec<Dependency>),
    ChangeTags(Box<TagChange>),
    /// Open an incident to page someone. Unlike `CreateIncident`, this pages the assignees again if they do not
    /// acknowledge. After that, the escalation policy takes over and the requester is notified.
    SendPage(Box<NewIncident>),
    /// Send a status update that has been added to an archived incident.
    SendLateUpdate {
        update: Arc<LateUpdate>,
        recipients: Arc<UpdateRecipients>,
    },
    /// Send webhook subscriptions the event for a note or status update that has been added to an archived incident.
    PublishArchivedEvent(ScopedEvent),
    /// Choose the role of users who are created without one. `None` restores the built-in defaults.
    SetDefaultUserRole {
        role: Option<Role>,
    },
    /// Record where these items are defined. `None` means in `pd` itself. Added in format 8.
    SetConfigSource {
        items: Vec<ConfigItem>,
        source: Option<ConfigSource>,
    },
    /// Make a user's team memberships follow their SSO groups. Only the server submits this.
    SyncTeams {
        user: UserId,
        /// `None` if the identity provider did not report the user's groups.
        teams: Option<Vec<MappedTeam>>,
    },
    /// Ask for an incident's chat channel, or record the progress of the work on it. Added in format 8.
    ChangeIncidentChannel {
        incident: IncidentNumber,
        change: IncidentChannelChange,
    },
}

impl Operation {
    /// Returns the user-written text fields of this operation that are visible to anyone who views the incident.
    pub fn texts_mut(&mut self) -> Vec<&mut Arc<str>> {
        match self {
            Self::AddNote { content, .. } | Self::EditNote { content, .. } => vec![content],
            Self::AddLink { href, text, .. } => vec![href, text],
            Self::UpdateStatus { subject, message, .. } => vec![subject, message],
            Self::RequestResponders { message, .. } => vec![message],
            Self::AskForCover(offer) => vec![&mut offer.note],
            Self::LeaveHandoffNote { text, .. } => vec![text],
            Self::CreateIncident(new) | Self::SendPage(new) => {
                std::iter::once(&mut new.title).chain(&mut new.details).collect()
            }
            Self::UpdateIncidents(changes) => changes
                .iter_mut()
                .flat_map(|change| change.title.iter_mut().chain(&mut change.resolution))
                .collect(),
            Self::Answer { operations, .. } => operations.iter_mut().flat_map(Self::texts_mut).collect(),
            Self::ReceiveAnswer(answer) => match &mut answer.said {
                ReplyContent::Text(text) | ReplyContent::Choice(Choice::Note(text)) => vec![text],
                ReplyContent::Choice(_) => Vec::new(),
            },
            _ => Vec::new(),
        }
    }
}

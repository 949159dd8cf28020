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
use crate::command::ProviderSignIn;
use crate::command::stored_object::StoredObject;
use crate::event::routing_key::RoutingKey;
use crate::event::rule::{Rule, RuleScope};
use crate::id::{
    CalendarId, ContactMethodId, FeedId, HeartbeatId, IncidentNumber, IntegrationId, LayerId,
    MaintenanceWindowId, NotificationRuleId, ObjectId, OverrideId, PolicyId, ScheduleId, ServiceId, TeamId,
    TokenId, UserId,
};
use crate::incident::status_update::{LateUpdate, UpdateRecipients};
use crate::notification::forward::queue::Progress;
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
use crate::user::Preferences;
use crate::user::consent::{Address, ConsentChange};
use crate::user::subscription::WeeklyReport;
use crate::user::team::TeamChange;

/// A requested operation. The stage that decides it creates ids of new objects; secrets and contact data come sealed.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, VariantNames)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum Operation {
    /// Create the first user, service, policy and token. Accepted once, in an empty state.
    #[serde(rename = "found")]
    #[strum(serialize = "found")]
    Bootstrap(Box<Bootstrap>),
    /// Let entries and snapshots use this format. The requester has checked that all processes can read it.
    EnableFormat {
        format: u16,
    },
    /// Revoke all links to incident pages.
    RevokeLinks,
    /// Replace users' own keys by ones sealed with another key of the installation.
    RenewUserKeys(Vec<ResealedKey>),
    CreateIncident(Box<NewIncident>),
    /// All of them, or none.
    UpdateIncidents(Vec<IncidentChange>),
    AddNote {
        incident: IncidentNumber,
        /// 1 to 25,000 characters.
        content: Arc<str>,
    },
    /// Acknowledge incidents for a time: all of them, or none.
    Snooze {
        incidents: Vec<IncidentNumber>,
        /// A second to a week.
        duration: Duration,
        /// Skip resolved incidents instead of rejecting the command.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        if_open: bool,
    },
    /// Move the alerts of incidents into another one, and resolve the sources.
    Merge {
        /// Must be open.
        into: IncidentNumber,
        sources: Vec<IncidentNumber>,
    },
    /// Ask users to help with an incident.
    RequestResponders {
        incident: IncidentNumber,
        /// At most 1,000 characters.
        message: Arc<str>,
        users: Vec<UserId>,
        /// Whoever is on call on the first level of these policies is requested, too.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        policies: Vec<PolicyId>,
    },
    /// Withdraw unanswered requests.
    CancelResponders {
        incident: IncidentNumber,
        /// Empty: all users.
        users: Vec<UserId>,
    },
    /// Answer a request for oneself.
    ReplyToRequest {
        incident: IncidentNumber,
        /// `false`: declined.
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
        /// The index of its log entry.
        entry: u32,
        /// 1 to 25,000 characters.
        content: Arc<str>,
    },
    DeleteNote {
        incident: IncidentNumber,
        /// The index of its log entry.
        entry: u32,
    },
    AddLink {
        incident: IncidentNumber,
        /// http or https, at most 2,048 characters.
        href: Arc<str>,
        /// May be empty.
        text: Arc<str>,
    },
    RemoveLink {
        incident: IncidentNumber,
        /// The index of its log entry.
        entry: u32,
    },
    /// Undo the requester's last action.
    Undo,
    ResolveAlerts {
        incident: IncidentNumber,
        /// Indices.
        alerts: Vec<u32>,
    },
    /// Create a user, with an e-mail contact method called Default and immediate rules for it.
    CreateUser(Box<NewUser>),
    UpdateUser {
        id: UserId,
        change: Box<UserChange>,
    },
    /// Rejected while a policy or an open incident names the user.
    DeleteUser {
        id: UserId,
    },
    /// Rejected if the user has that address on that channel already.
    CreateContactMethod {
        user: UserId,
        method: Box<NewContactMethod>,
    },
    UpdateContactMethod {
        user: UserId,
        id: ContactMethodId,
        change: Box<ContactMethodChange>,
    },
    /// Also deletes the rules that use it.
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
    /// `name` and `escalation_policy` are required.
    CreateService(Box<ServiceChange>),
    UpdateService {
        id: ServiceId,
        change: Box<ServiceChange>,
    },
    /// Also resolves its open incidents.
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
    /// Its routing key becomes unknown.
    DeleteIntegration {
        service: ServiceId,
        id: IntegrationId,
    },
    /// `name` and `rules` are required.
    CreatePolicy(Box<PolicyChange>),
    /// New rules replace all old ones.
    UpdatePolicy {
        id: PolicyId,
        change: Box<PolicyChange>,
    },
    /// Rejected while a service or an open incident uses it.
    DeletePolicy {
        id: PolicyId,
    },
    /// `name` and `time_zone` are required.
    CreateSchedule(Box<ScheduleChange>),
    UpdateSchedule {
        id: ScheduleId,
        change: Box<ScheduleChange>,
    },
    /// Also deletes its feeds. Rejected while a policy uses it.
    DeleteSchedule {
        id: ScheduleId,
    },
    CreateOverride {
        schedule: ScheduleId,
        new: NewOverride,
    },
    /// An active override ends now. One that has ended cannot be deleted.
    DeleteOverride {
        schedule: ScheduleId,
        id: OverrideId,
    },
    /// Create a secret address for calendar programs.
    IssueFeed(Box<NewFeed>),
    RevokeFeed {
        id: FeedId,
    },
    /// `name`, `users` and `absences` are required.
    CreateCalendar(Box<CalendarChange>),
    UpdateCalendar {
        id: CalendarId,
        change: Box<CalendarChange>,
    },
    /// Also ends its users' absences.
    DeleteCalendar {
        id: CalendarId,
    },
    IssueToken(Box<NewToken>),
    RevokeToken {
        id: TokenId,
    },
    /// Replace all rules of a list.
    SetRules {
        scope: RuleScope,
        rules: Vec<Rule>,
    },
    CreateWindow(Box<WindowChange>),
    UpdateWindow {
        id: MaintenanceWindowId,
        change: Box<WindowChange>,
    },
    /// End an active maintenance window now. A weekly one comes again.
    EndWindow {
        id: MaintenanceWindowId,
    },
    /// Delete a maintenance window that has not begun, or end an active one for good.
    DeleteWindow {
        id: MaintenanceWindowId,
    },
    CreateHeartbeat(Box<NewHeartbeat>),
    UpdateHeartbeat {
        id: HeartbeatId,
        change: Box<HeartbeatChange>,
    },
    /// Also resolves its incident.
    DeleteHeartbeat {
        id: HeartbeatId,
    },
    /// `name` is required.
    CreateTeam(Box<TeamChange>),
    /// Change a team, its members, or which policies and schedules it owns.
    UpdateTeam {
        id: TeamId,
        change: Box<TeamChange>,
    },
    /// Its policies and schedules stay.
    DeleteTeam {
        id: TeamId,
    },
    /// Create an object of a kind that has no operations of its own, or replace one.
    Save {
        /// `None`: a new object.
        id: Option<ObjectId>,
        /// Its own id and time of creation are ignored.
        object: Box<StoredObject>,
    },
    /// Delete such an object. Rejected while another one refers to it.
    Delete {
        kind: Kind,
        id: ObjectId,
    },
    /// Execute these operations, or none, for a user who answered a message. The timelines of the incidents that they
    /// change say by which contact method.
    Answer {
        /// One of the requester's.
        contact_method: ContactMethodId,
        /// The incidents that the message was about.
        incidents: Vec<IncidentNumber>,
        operations: Vec<Operation>,
    },
    /// Record that a message did not arrive after all, although a provider had accepted it.
    ReportUndelivered {
        /// The incidents that the message was about.
        incidents: Vec<IncidentNumber>,
        user: UserId,
        contact_method: ContactMethodId,
        /// The provider's id of the message.
        receipt: Arc<str>,
        reason: Arc<str>,
        /// Whether the provider was at fault, and another one can send to the same address. Older releases ignore it.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        resend: bool,
    },
    /// Send a test message by each of a user's contact methods.
    TestContactMethods {
        user: UserId,
    },
    /// Record that its owner got the code that was sent to a new address. The requester has checked the code.
    VerifyContactMethod {
        user: UserId,
        id: ContactMethodId,
        /// The fingerprint of that address.
        address: Arc<str>,
    },
    /// Apply this configuration in this order: all of it, or none.
    Configure(Vec<Desired>),
    /// Creates both overrides, or none.
    SwapShifts {
        schedule: ScheduleId,
        overrides: [NewOverride; 2],
    },
    /// Says whether an incident was worth a page.
    RateIncident {
        incident: IncidentNumber,
        worth_it: bool,
    },
    AdvanceForward(Box<Progress>),
    /// Decide what an answer means, and do that.
    ReceiveAnswer(Box<Reply>),
    /// Somebody has texted STOP or START.
    ChangeConsent {
        address: Address,
        change: ConsentChange,
    },
    ChangePoll {
        provider: Arc<str>,
        change: PollChange,
    },
    /// Choose who is paged when an escalation reaches nobody else.
    ChooseLastResort {
        user: UserId,
    },
    /// Give an integration a new key. No earlier one works for longer than `overlap`.
    ReplaceRoutingKey {
        service: ServiceId,
        id: IntegrationId,
        /// Generated for it.
        routing_key: RoutingKey,
        overlap: Duration,
    },
    RecordActivity(Box<Activity>),
    SetPreferences {
        user: UserId,
        preferences: Preferences,
    },
    /// Create all of these overrides, or none.
    SwapTurns {
        schedule: ScheduleId,
        overrides: Vec<NewOverride>,
    },
    /// Record that a user is away, and end their overrides for that time.
    GoAway {
        user: UserId,
        span: Span,
    },
    /// Take back what is still to come of this time away.
    ComeBack {
        user: UserId,
        span: Span,
    },
    /// Record what a calendar's URL holds, or why it cannot be read.
    RecordCalendar {
        id: CalendarId,
        /// The fingerprint of that URL.
        address: Arc<str>,
        result: Result<Vec<Span>, Arc<str>>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        details: Option<Box<crate::on_call::schedule::ReadingDetails>>,
    },
    AskForCover(Box<Offer>),
    /// Take the shifts of a request, for the requester.
    AcceptCover {
        number: u32,
    },
    WithdrawCover {
        number: u32,
    },
    /// Leave a note for whoever is on call next.
    LeaveHandoffNote {
        schedule: ScheduleId,
        /// Empty removes it.
        text: Arc<str>,
    },
    /// Send a user the report of a week, if it is still due.
    ReportWeek {
        user: UserId,
        report: Arc<WeeklyReport>,
    },
    /// Create a code for signing in, and send it if its kind says so.
    IssueCode {
        user: UserId,
        nonce: u64,
        kind: CodeKind,
    },
    /// Somebody has typed a wrong code for this user.
    CountWrongCode {
        user: UserId,
    },
    /// Use a code up for a session.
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
    /// Hand all duties of a user over, and delete the user. Rejected unless exactly these are their duties.
    Offboard {
        user: UserId,
        /// `None`: the others who have that duty, too.
        successors: Vec<(Duty, Option<UserId>)>,
    },
    /// Let urgent pages go to the browser of this session, by Web Push.
    AddDevice {
        session: TokenId,
        method: Box<NewContactMethod>,
    },
    /// Revoke everything that a lost device of this user may hold. API tokens are kept.
    RevokeDevices {
        user: UserId,
    },
    /// Remove the link between a user and their SSO account.
    UnlinkIdentity {
        user: UserId,
    },
    /// Create an override that its user knows of from another system, and is not told of.
    ImportOverride {
        schedule: ScheduleId,
        new: NewOverride,
    },
    /// Add dependencies between services. Existing ones are no error.
    AddDependencies(Vec<Dependency>),
    /// Remove dependencies between services. Missing ones are no error.
    RemoveDependencies(Vec<Dependency>),
    ChangeTags(Box<TagChange>),
    /// Open an incident to page someone. Unlike with `CreateIncident`, assignees who do not acknowledge are paged again,
    /// then the policy takes over, and the requester is notified.
    SendPage(Box<NewIncident>),
    /// Send a status update that has been added to an archived incident.
    SendLateUpdate {
        update: Arc<LateUpdate>,
        recipients: Arc<UpdateRecipients>,
    },
}

impl Operation {
    /// What users wrote in it for the readers of an incident.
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
            Self::UpdateIncidents(changes) => {
                changes.iter_mut().flat_map(|it| it.title.iter_mut().chain(&mut it.resolution)).collect()
            }
            Self::Answer { operations, .. } => operations.iter_mut().flat_map(Self::texts_mut).collect(),
            Self::ReceiveAnswer(answer) => match &mut answer.said {
                ReplyContent::Text(text) | ReplyContent::Choice(Choice::Note(text)) => vec![text],
                ReplyContent::Choice(_) => Vec::new(),
            },
            _ => Vec::new(),
        }
    }
}

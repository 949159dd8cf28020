//! The configuration and all unarchived incidents, as a single value that is cheap to clone.

mod rule_history;
pub mod subscribers;
pub mod tables;

use std::sync::Arc;

use imbl::{OrdMap, OrdSet, Vector};
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::fact::RememberedClose;
use crate::access::sign_in::SignIns;
use crate::access::token::Token;
use crate::command::CommandResult;
use crate::event::change_event::ChangeEvent;
use crate::event::options::RequestResult;
use crate::event::routing_key::RoutingKey;
use crate::event::rule::{Rule, RuleCount, RuleRef, RuleScope};
use crate::event::source_order::Marks;
use crate::event::unapplied::UnappliedLists;
use crate::event::{DedupKey, EventAddress};
use crate::format;
use crate::id::long_ids::{IdShift, LongIds};
use crate::id::{
    AlertPosition, EscalationRuleId, HeartbeatId, IdKey, IncidentNumber, IntegrationId, MaintenanceWindowId,
    ObjectId, PolicyId, ScheduleId, ServiceId, UserId,
};
use crate::incident::Timer;
use crate::incident::action::LastAction;
use crate::incident::status_update::LateUpdate;
use crate::incident::unreached::{RetryPace, Unreached};
use crate::incident::{Alert, Incident};
use crate::notification::forward::Forward;
use crate::notification::forward::queue::Queue;
use crate::notification::incident_channel::IncidentChannel;
use crate::notification::reply::conversation::Conversations;
use crate::notification::reply::poll::Poll;
use crate::notification::team_channel::TeamChannel;
use crate::notification::webhook::WebhookSubscription;
use crate::object::Table;
use crate::object::tag::Tag;
use crate::on_call::cover::CoverRequest;
use crate::on_call::handoff::HandoffNote;
use crate::on_call::history::History;
use crate::on_call::policy::EscalationPolicy;
use crate::on_call::schedule::absence::Absences;
use crate::on_call::schedule::{Calendar, Feed, Schedule};
use crate::on_call::shift_notice::ShiftWatch;
use crate::service::business_service::BusinessService;
use crate::service::heartbeat::{self, Heartbeat};
use crate::service::maintenance::MaintenanceWindow;
use crate::service::{Integration, Service};
use crate::system::activity::Ledger;
use crate::system::audit::AuditLog;
use crate::system::clock_step::ClockCorrection;
use crate::system::config_source::{ConfigItem, ConfigSource};
use crate::system::outage::Outages;
use crate::user::subscription::WeeklyReport;
use crate::user::team::Team;
use crate::user::{Role, User};

/// Everything that decisions about incidents depend on.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct State {
    /// The enabled storage format. 0 means the first format.
    pub format: u16,
    /// `None` until the installation is set up.
    pub account: Option<Account>,
    /// Links to incident pages are revoked if they were created before this time.
    pub links_revoked_at: Timestamp,
    /// The intakes that the stage reads.
    pub intakes: OrdMap<Uuid, Intake>,
    pub users: Table<User>,
    pub services: Table<Service>,
    pub policies: Table<EscalationPolicy>,
    pub schedules: Table<Schedule>,
    /// For each round-robin level, the index of the next target to page. A missing entry means 0.
    pub round_robin: OrdMap<EscalationRuleId, u32>,
    pub feeds: Table<Feed>,
    pub calendars: Table<Calendar>,
    /// Users' absences, derived from their calendars.
    pub absences: Absences,
    /// Earlier versions of the objects that determine who is on call.
    pub history: History,
    pub tokens: Table<Token>,
    pub routing_keys: OrdMap<RoutingKey, (ServiceId, IntegrationId)>,
    /// The integrations that receive email, by lowercase address.
    pub email_addresses: OrdMap<String, RoutingKey>,
    /// The Opsgenie integrations, which share their dedup keys.
    pub sharing_keys: OrdSet<IntegrationId>,
    /// The latest change events for each service, oldest first.
    pub change_events: OrdMap<ServiceId, Vector<Arc<ChangeEvent>>>,
    /// Results of the most recent requests that had event options, keyed by request ID. The IDs sort
    /// chronologically.
    pub request_results: OrdMap<Uuid, Arc<RequestResult>>,
    /// Open incidents, and resolved ones that are not yet archived.
    pub incidents: OrdMap<IncidentNumber, Arc<Incident>>,
    /// Maps each open alert to its incident.
    pub open_alerts: OrdMap<(IntegrationId, DedupKey), IncidentNumber>,
    /// Resolved incidents that are not yet archived, by alert. A new trigger may reopen the latest one.
    pub closed_alerts: OrdSet<(IntegrationId, DedupKey, IncidentNumber)>,
    /// Each user's last action, so that it can be undone.
    pub last_actions: OrdMap<UserId, Arc<LastAction>>,
    /// Maps each incident key to its open incident.
    pub open_keys: OrdMap<(ServiceId, DedupKey), IncidentNumber>,
    /// Pending incident timers, ordered by due time.
    pub timers: OrdSet<(Timestamp, IncidentNumber, Timer)>,
    /// Resolved incidents to archive, oldest first.
    pub to_archive: OrdSet<(Timestamp, IncidentNumber)>,
    /// Triggered incidents that are not held, by assignee.
    pub waiting: OrdSet<(UserId, IncidentNumber)>,
    /// Incidents that are waiting for a retry because they have reached no one.
    pub unreached: Unreached,
    /// The incidents that are shown to users as having reached no one. Unlike `unreached`, this includes incidents
    /// whose retry is in progress.
    pub reached_nobody: OrdSet<IncidentNumber>,
    pub retry_paces: OrdMap<PolicyId, RetryPace>,
    pub conversations: Conversations,
    /// Reply polling state, by provider.
    pub polls: OrdMap<Arc<str>, Poll>,
    pub open_counts: OrdMap<ServiceId, OpenCount>,
    /// Recent acknowledge and resolve events, by dedup key. A trigger can be accepted before such an event but read
    /// after it. In that case, the remembered event is applied to the trigger.
    pub recent_closes: OrdMap<(IntegrationId, DedupKey), RememberedClose>,
    /// The keys of `recent_closes`, ordered by acceptance time for expiry.
    pub recent_close_order: OrdSet<(Timestamp, IntegrationId, DedupKey)>,
    pub order_marks: Marks,
    pub unapplied: UnappliedLists,
    /// The IDs that alert sources assigned to recent events, used to deduplicate retries.
    pub seen_events: OrdSet<Uuid>,
    /// The entries of `seen_events`, oldest first, for expiry.
    pub seen_event_order: Vector<(Timestamp, Uuid)>,
    /// Results of recent commands, for clients that retry.
    pub command_results: OrdMap<Uuid, CommandResult>,
    /// A record for each entry in `command_results`, oldest first, for expiry.
    pub command_records: Vector<CommandRecord>,
    /// Recent commands by idempotency key.
    pub idempotency_keys: OrdMap<Arc<str>, Uuid>,
    /// The last 1,000 quarantined inputs, oldest first.
    pub quarantine: Vector<Quarantined>,
    pub quarantined_total: u64,
    /// Total number of configuration objects ever created. Object IDs are derived from this counter.
    pub objects_total: u64,
    /// The highest incident number.
    pub incidents_total: u64,
    /// Number of pages requested in this epoch.
    pub pages_total: u64,
    /// Compiled event rules. A scope without rules has no entry.
    pub rules: OrdMap<RuleScope, Arc<Vec<Rule>>>,
    /// How often each event rule has dropped an event or failed. Neither outcome appears on any incident, so the
    /// counts are kept here.
    pub rule_counts: OrdMap<RuleRef, RuleCount>,
    /// Total number of events ever dropped by rules.
    pub dropped_total: u64,
    /// Incidents that have timers, by `updated_at`.
    pub timed: OrdSet<(Timestamp, IncidentNumber)>,
    pub clock_correction: Option<ClockCorrection>,
    /// Open incidents that are not currently paging anyone.
    pub held: OrdSet<IncidentNumber>,
    /// Snoozed incidents that have several alerts. Such an incident stays open while one of its alerts flaps.
    pub snoozed_groups: OrdSet<(ServiceId, IncidentNumber)>,
    /// Maps each grouping key to the open incident that new alerts with that key join.
    pub groups: OrdMap<(ServiceId, Arc<str>), IncidentNumber>,
    pub windows: Table<MaintenanceWindow>,
    /// Maintenance windows, ordered by end time.
    pub window_ends: OrdSet<(Timestamp, MaintenanceWindowId)>,
    /// When each recurring window moves to its next occurrence.
    pub window_timers: OrdSet<(Timestamp, MaintenanceWindowId)>,
    pub heartbeats: Table<Heartbeat>,
    pub heartbeat_keys: OrdMap<RoutingKey, HeartbeatId>,
    /// When each heartbeat is due.
    pub heartbeat_timers: OrdSet<(Timestamp, HeartbeatId)>,
    /// The start of the current period in which `pd` is known to have been able to receive pings. This is the last
    /// process start, or the end of the last detected outage.
    pub up_since: Timestamp,
    pub teams: Table<Team>,
    pub team_channels: Table<TeamChannel>,
    /// The chat channels of incidents. A channel can outlast its incident's time in the state.
    pub incident_channels: OrdMap<IncidentNumber, Arc<IncidentChannel>>,
    /// The schedules whose handoffs are announced to someone.
    pub shift_watches: OrdMap<ScheduleId, Arc<ShiftWatch>>,
    /// When each watched schedule is next checked.
    pub shift_timers: OrdSet<(Timestamp, ScheduleId)>,
    pub webhooks: Table<WebhookSubscription>,
    pub business_services: Table<BusinessService>,
    pub tags: Table<Tag>,
    pub forwards: Table<Forward>,
    pub forward_queues: OrdMap<ObjectId, Queue>,
    /// Configuration changes, oldest first.
    pub audit: AuditLog,
    /// Total number of configuration changes ever recorded.
    pub audit_total: u64,
    /// The configuration that comes from a file or from Terraform.
    pub config_sources: OrdMap<ConfigItem, ConfigSource>,
    pub ledger: Ledger,
    pub outages: Outages,
    /// Requests for shift cover, by number. Contains the latest request, and any request whose shifts are upcoming
    /// or ended recently.
    pub cover_requests: OrdMap<u32, Arc<CoverRequest>>,
    /// The latest handoff note for each schedule.
    pub handoff_notes: OrdMap<ScheduleId, Arc<HandoffNote>>,
    /// The latest weekly report sent to each user.
    pub weekly_reports: OrdMap<UserId, Arc<WeeklyReport>>,
    pub sign_ins: OrdMap<UserId, Arc<SignIns>>,
    /// The latest status updates for archived incidents, numbered from 1.
    pub late_updates: OrdMap<u64, Arc<LateUpdate>>,
}

/// A completed or rejected command.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct CommandRecord {
    pub at: Timestamp,
    pub id: Uuid,
    /// The client's idempotency key, prefixed with the ID of the client's token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub idempotency_key: Option<Arc<str>>,
}

/// Properties of the whole installation.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Account {
    /// The key for the permutation that turns counters into IDs.
    pub id_key: IdKey,
    pub founded_at: Timestamp,
    /// The user who is paged when an escalation reaches no one else.
    pub fallback_user: UserId,
    /// Increases with each restore from a backup, and is 0 until the first.
    pub epoch: u32,
    /// The offsets applied to incident IDs, one for each restore, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub id_shifts: Vec<IdShift>,
    /// The role of users who are created without one, if an admin has chosen it. Added in format 8.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub default_user_role: Option<Role>,
}

impl Account {
    pub fn long_ids(&self) -> LongIds {
        LongIds { key: self.id_key, shifts: self.id_shifts.clone() }
    }
}

/// An intake that the stage reads.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Intake {
    pub process: Uuid,
    pub opened_at: Timestamp,
    /// Whether the intake carries events from an outage buffer. Added in format 7.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_replay: bool,
}

/// The number of open incidents on a service.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct OpenCount {
    /// Neither acknowledged nor held.
    pub triggered: u64,
    pub acknowledged: u64,
    /// Triggered, but not currently paging anyone.
    pub held: u64,
}

/// An input that the rules could not process. The input itself stays in its journal.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Quarantined {
    pub address: EventAddress,
    /// Whether the input is a command rather than an event.
    pub command: bool,
    pub reason: Arc<str>,
    pub at: Timestamp,
}

impl State {
    /// Whether this is an existing installation in a legacy format that the rules do not support.
    pub fn needs_migration(&self) -> bool {
        self.account.is_some() && format::is_legacy(self.format)
    }

    /// Returns the number of times that the installation has been restored from a backup.
    pub fn epoch(&self) -> u32 {
        self.account.as_ref().map_or(0, |account| account.epoch)
    }

    /// Returns the user who is paged when an escalation reaches no one else, or `None` until the installation is
    /// set up.
    pub fn last_resort(&self) -> Option<UserId> {
        self.account.as_ref().map(|account| account.fallback_user)
    }

    /// Returns the default role for new users, if an admin has chosen one.
    pub fn chosen_user_role(&self) -> Option<Role> {
        self.account.as_ref()?.default_user_role
    }

    /// Returns the role of a user who is created without one. As in PagerDuty, the built-in default is manager.
    pub fn default_user_role(&self) -> Role {
        self.chosen_user_role().unwrap_or(Role::User)
    }

    /// Replaces each incident that turned out to be a duplicate after a database outage with the one that was kept.
    pub fn without_duplicates(&self, numbers: &[IncidentNumber]) -> Vec<IncidentNumber> {
        let merged_into = |number: &IncidentNumber| self.incidents.get(number)?.duplicate_of();
        let mut kept = Vec::new();
        for number in numbers {
            // There is at most one duplicate per server, and so per last digit.
            let last = std::iter::successors(Some(*number), merged_into).take(10).last();
            kept.extend(last.filter(|last| !kept.contains(last)));
        }
        kept
    }

    /// Returns the number of incidents ever opened.
    pub fn incidents_opened(&self) -> u64 {
        self.incidents_total.saturating_sub(self.outages.skipped_numbers)
    }

    /// Returns the unacknowledged incidents that are assigned to `user`, ordered by number.
    pub fn waiting_for(&self, user: UserId) -> impl Iterator<Item = IncidentNumber> {
        let all = self.waiting.range((user, IncidentNumber::new(1))..);
        all.take_while(move |(assignee, _)| *assignee == user).map(|(_, number)| *number)
    }

    pub fn integration(&self, id: IntegrationId) -> Option<(&Arc<Service>, &Integration)> {
        self.services.referrers(id.object_id()).find_map(|service| Some((service, service.integration(id)?)))
    }

    pub fn integration_with_key(&self, key: RoutingKey) -> Option<(&Arc<Service>, &Integration)> {
        let (service, id) = self.routing_keys.get(&key)?;
        let service = self.services.get(service)?;
        Some((service, service.integration(*id)?))
    }

    pub fn alert(&self, at: AlertPosition) -> Option<(&Arc<Incident>, &Alert)> {
        let incident = self.incidents.get(&at.number)?;
        Some((incident, incident.alerts.get(at.index as usize)?))
    }

    /// Whether the objects and event rules are the same as in `old`.
    pub fn has_same_configuration(&self, old: &State) -> bool {
        (self.format, &self.account, &self.rules) == (old.format, &old.account, &old.rules)
            && (self.links_revoked_at, &self.outages.reservations)
                == (old.links_revoked_at, &old.outages.reservations)
            && self.changed_objects(old).next().is_none()
    }

    /// Whether this event was replayed from an outage buffer.
    pub fn is_replayed(&self, event: EventAddress) -> bool {
        self.intakes.get(&event.intake).is_some_and(|intake| intake.is_replay)
    }

    /// The resolved incidents that had this alert and are not archived yet, oldest first.
    pub fn closed_incidents(
        &self,
        integration: IntegrationId,
        dedup_key: &DedupKey,
    ) -> impl DoubleEndedIterator<Item = &Arc<Incident>> + use<'_> {
        let bound = |number| (integration, dedup_key.clone(), IncidentNumber::new(number));
        let closed = self.closed_alerts.range(bound(0)..=bound(u64::MAX));
        closed.filter_map(|(.., number)| self.incidents.get(number))
    }

    /// When the next timer is due.
    pub fn next_due(&self) -> Option<Timestamp> {
        let incident = self.timers.get_min().map(|(at, _, _)| *at);
        let window = self.window_timers.get_min().map(|(at, _)| *at);
        let shift = self.shift_timers.get_min().map(|(at, _)| *at);
        [incident, window, self.next_heartbeat_check(), shift, self.next_retry()].into_iter().flatten().min()
    }

    fn next_retry(&self) -> Option<Timestamp> {
        self.unreached.due_times(&self.retry_paces).map(|(at, _)| at).min().filter(|_| self.has_format_8())
    }

    /// Returns the open incident that reports this heartbeat as missing or failed.
    pub(crate) fn heartbeat_incident(&self, heartbeat: &Heartbeat) -> Option<IncidentNumber> {
        self.open_keys.get(&(heartbeat.service, DedupKey::for_heartbeat(heartbeat.id))).copied()
    }

    pub(crate) fn next_heartbeat_check(&self) -> Option<Timestamp> {
        let &(due_at, _) = self.heartbeat_timers.get_min()?;
        Some(if self.has_format_7() { heartbeat::check_time(due_at, self.up_since) } else { due_at })
    }

    /// Whether storage format 7 is enabled. If so, every server runs 0.4.0 or later, and facts introduced in 0.4.0
    /// may be written.
    pub fn has_format_7(&self) -> bool {
        self.has_format(format::FORMAT_7)
    }

    /// Whether storage format 8 is enabled. If so, every server runs 0.5.0 or later, and facts introduced in 0.5.0
    /// may be written.
    pub fn has_format_8(&self) -> bool {
        self.has_format(format::FORMAT_8)
    }

    fn has_format(&self, required: u16) -> bool {
        self.format >= required
    }

    /// Returns when the user's latest unconfirmed test page was sent.
    pub fn unanswered_test(&self, user: UserId) -> Option<Timestamp> {
        let tests = self.shift_watches.values().flat_map(|watch| &watch.unanswered);
        tests.filter(|test| test.user == user).map(|test| test.sent_at).max()
    }
}

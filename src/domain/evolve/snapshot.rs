//! Represents the state as a stream of records, so that snapshots can be written and read incrementally.
//!
//! Indexes are not stored. They are rebuilt on restore.

use std::sync::Arc;

use pd_base::fields::is_default;
use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::access::sign_in::SignIns;
use crate::access::token::Token;
use crate::command::CommandResult;
use crate::command::stored_object::StoredObject;
use crate::event::change_event::ChangeEvent;
use crate::event::options::RequestResult;
use crate::event::rule::{Rule, RuleCount, RuleRef, RuleScope};
use crate::event::source_order::Mark;
use crate::event::unapplied::Unapplied;
use crate::evolve;
use crate::fact::RememberedClose;
use crate::id::{EscalationRuleId, IncidentNumber, ObjectId, PolicyId, ScheduleId, TokenId, UserId};
use crate::incident::Incident;
use crate::incident::action::LastAction;
use crate::incident::status_update::LateUpdate;
use crate::incident::unreached::RetryPace;
use crate::notification::forward::queue::{QueueStatus, QueuedEvent};
use crate::notification::incident_channel::IncidentChannel;
use crate::notification::reply::conversation::{DecidedReply, SentMessage};
use crate::notification::reply::poll::Poll;
use crate::on_call::cover::CoverRequest;
use crate::on_call::handoff::HandoffNote;
use crate::on_call::history::HistoryRecord;
use crate::on_call::policy::EscalationPolicy;
use crate::on_call::schedule::{Calendar, Feed, Schedule};
use crate::on_call::shift_notice::ShiftWatch;
use crate::service::Service;
use crate::service::heartbeat::Heartbeat;
use crate::service::maintenance::MaintenanceWindow;
use crate::span::Span;
use crate::state::{Account, CommandRecord, Intake, Quarantined, State};
use crate::system::activity::Disruption;
use crate::system::audit::Change;
use crate::system::clock_step::ClockCorrection;
use crate::system::config_source::{ConfigItem, ConfigSource};
use crate::system::outage::{HandledTriggers, Reservation, RuleVersion};
use crate::user::User;
use crate::user::subscription::WeeklyReport;
use crate::user::team::Team;

/// One element of the state. Variant and field names are persisted, so their meaning must never change.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub enum Record {
    /// The enabled storage format. Omitted while the state is still in the first format.
    Format(u16),
    /// Prevents older releases from loading the snapshot, like the fact of the same name.
    RequiresFormat7 {},
    RequiresFormat8 {},
    /// When links to incident pages were last revoked. Omitted if they never were.
    LinksRevoked(Timestamp),
    Account(Account),
    Counters(Counters),
    #[serde(rename = "Door")]
    Intake {
        id: Uuid,
        #[serde(rename = "door")]
        intake: Intake,
    },
    User(Arc<User>),
    Service(Arc<Service>),
    Policy(Arc<EscalationPolicy>),
    /// A schedule, with its overrides.
    Schedule(Arc<Schedule>),
    /// The next target of a round-robin level.
    RoundRobin {
        rule: EscalationRuleId,
        /// The index of the target.
        next: u32,
    },
    /// A secret iCalendar feed URL.
    Feed(Arc<Feed>),
    /// A time-off calendar.
    Calendar(Arc<Calendar>),
    Token(Arc<Token>),
    /// An incident that is not archived.
    Incident(Arc<Incident>),
    /// A user's last action. It is kept so that the user can undo it.
    Action(Arc<LastAction>),
    /// A recent acknowledge or resolve.
    Close(RememberedClose),
    /// An accepted event that has a source-supplied ID. These records are written oldest first.
    Taken {
        /// The ID that the alert source gave the event. It is the same for every retry.
        sent_as: Uuid,
        at: Timestamp,
    },
    /// The result of a command. These records are written oldest first.
    Judged {
        judged: CommandRecord,
        verdict: CommandResult,
    },
    /// A quarantined input. These records are written oldest first.
    Quarantined(Quarantined),
    /// A list of event rules.
    Rules {
        scope: RuleScope,
        rules: Arc<Vec<Rule>>,
    },
    /// How often an event rule has dropped events or failed to evaluate.
    RuleCount {
        rule: RuleRef,
        count: RuleCount,
    },
    Window(Arc<MaintenanceWindow>),
    Heartbeat(Arc<Heartbeat>),
    Team(Arc<Team>),
    /// An object of a kind that has no dedicated record type.
    Object(Box<StoredObject>),
    ShiftWatch(ScheduleId, Arc<ShiftWatch>),
    /// A configuration change in the audit log. These records are written oldest first.
    Audited(Arc<Change>),
    ChangeEvent(Arc<ChangeEvent>),
    RequestResult(Arc<RequestResult>),
    ForwardQueue(ObjectId, QueueStatus),
    /// An event in a forwarding queue, with its sequence number.
    ForwardEvent(ObjectId, u64, Arc<QueuedEvent>),
    /// A message that was sent to a user. These records are written oldest first.
    Message(UserId, Arc<SentMessage>),
    /// A reply that has been decided. These records are written oldest first.
    Answer(Arc<DecidedReply>),
    /// The sequence number of the latest message note.
    MessageNotes(u64),
    /// A provider's name and its polling state.
    Poll(Arc<str>, Poll),
    OrderMark(Arc<Mark>),
    /// An event that was not applied. These records are written oldest first.
    Unapplied(Arc<Unapplied>),
    /// The time span that the ledger covers.
    Ledger(Span),
    /// The number of events accepted in one hour.
    Accepted(Timestamp, u64),
    /// A disruption. These records are written oldest first.
    #[serde(rename = "Lapse")]
    Disruption(Disruption),
    TokenUsed(TokenId, Timestamp),
    SignIns(UserId, Arc<SignIns>),
    WeeklyReport(UserId, Arc<WeeklyReport>),
    HandoffNote(ScheduleId, Arc<HandoffNote>),
    CoverRequest(Arc<CoverRequest>),
    /// A status update for an archived incident. Since format 7.
    LateUpdate(u64, Arc<LateUpdate>),
    /// An entry in the history of past object versions. Since format 7.
    History(HistoryRecord),
    /// The retry pacing for a policy's unreached incidents. Since format 8.
    RetryPace(PolicyId, RetryPace),
    /// The timer corrections that are still pending after the clock was set back. Since format 8.
    ClockCorrection(ClockCorrection),
    /// A server's incident numbers for database outages. Since format 8.
    Reservation(Arc<str>, Reservation),
    /// Since format 8.
    HandledTriggers(HandledTriggers),
    /// These records are written oldest first. Since format 8.
    RuleVersion(RuleVersion),
    /// Since format 8.
    ConfigSource(ConfigItem, ConfigSource),
    /// Since format 8.
    IncidentChannel(IncidentNumber, Arc<IncidentChannel>),
}

impl Record {
    /// Whether the record is something that people set up, and that paging or authentication depends on.
    pub(crate) fn is_configuration(&self) -> bool {
        matches!(
            self,
            Self::LinksRevoked(_)
                | Self::User(_)
                | Self::Service(_)
                | Self::Policy(_)
                | Self::Schedule(_)
                | Self::Calendar(_)
                | Self::Token(_)
                | Self::Rules { .. }
                | Self::Window(_)
                | Self::Heartbeat(_)
                | Self::Team(_)
                | Self::Object(_)
        )
    }
}

/// Totals since the installation was set up.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Counters {
    /// Number of configuration objects created.
    pub objects: u64,
    /// The highest incident number.
    pub opened: u64,
    /// How many lower numbers belong to no incident. Since format 8.
    #[serde(default, skip_serializing_if = "is_default")]
    pub skipped: u64,
    /// Number of pages in the current epoch.
    pub pages: u64,
    /// Number of inputs quarantined.
    pub quarantined: u64,
    /// Number of events dropped.
    #[serde(default, skip_serializing_if = "is_default")]
    pub dropped: u64,
    /// When `pd` last became able to receive heartbeat pings. This is the last process start or the end of the last
    /// detected outage.
    #[serde(default, skip_serializing_if = "is_epoch")]
    pub up_since: Timestamp,
}

fn is_epoch(at: &Timestamp) -> bool {
    *at == Timestamp::EPOCH
}

/// Returns the records of the state, in an order that is the same on every replica.
pub fn records(state: &State) -> impl Iterator<Item = Record> + Send + '_ {
    let counters = Counters {
        objects: state.objects_total,
        opened: state.incidents_total,
        skipped: state.outages.skipped_numbers,
        pages: state.pages_total,
        quarantined: state.quarantined_total,
        dropped: state.dropped_total,
        up_since: state.up_since,
    };
    let judged = |judged: &CommandRecord| {
        let verdict = state.command_results.get(&judged.id)?.clone();
        Some(Record::Judged { judged: judged.clone(), verdict })
    };
    let format = Some(state.format).filter(|format| *format > 0).map(Record::Format);
    let links = Some(state.links_revoked_at).filter(|at| !is_epoch(at)).map(Record::LinksRevoked);
    format
        .into_iter()
        .chain(state.has_format_7().then_some(Record::RequiresFormat7 {}))
        .chain(state.has_format_8().then_some(Record::RequiresFormat8 {}))
        .chain(links)
        .chain(state.account.iter().map(|account| Record::Account(account.clone())))
        .chain(std::iter::once(Record::Counters(counters)))
        .chain(state.intakes.iter().map(|(id, intake)| Record::Intake { id: *id, intake: intake.clone() }))
        .chain(state.users.values().cloned().map(Record::User))
        .chain(state.services.values().cloned().map(Record::Service))
        .chain(state.policies.values().cloned().map(Record::Policy))
        .chain(state.schedules.values().cloned().map(Record::Schedule))
        .chain(state.round_robin.iter().map(|(rule, next)| Record::RoundRobin { rule: *rule, next: *next }))
        .chain(state.feeds.values().cloned().map(Record::Feed))
        .chain(state.calendars.values().cloned().map(Record::Calendar))
        .chain(state.tokens.values().cloned().map(Record::Token))
        .chain(state.incidents.values().cloned().map(Record::Incident))
        .chain(state.last_actions.values().cloned().map(Record::Action))
        .chain(state.recent_closes.values().cloned().map(Record::Close))
        .chain(
            state.seen_event_order.iter().map(|(at, sent_as)| Record::Taken { sent_as: *sent_as, at: *at }),
        )
        .chain(state.command_records.iter().filter_map(judged))
        .chain(state.quarantine.iter().cloned().map(Record::Quarantined))
        .chain(remaining_records(state))
        .chain(conversation_records(state))
        .chain(state.order_marks.iter().cloned().map(Record::OrderMark))
        .chain(state.unapplied.iter().cloned().map(Record::Unapplied))
        .chain(state.ledger.covered.map(Record::Ledger))
        .chain(state.ledger.accepted.iter().map(|(hour, count)| Record::Accepted(*hour, *count)))
        .chain(state.ledger.disruptions.iter().cloned().map(Record::Disruption))
        .chain(state.retry_paces.iter().map(|(policy, pace)| Record::RetryPace(*policy, *pace)))
        .chain(state.clock_correction.map(Record::ClockCorrection))
        .chain(state.ledger.token_uses.iter().map(|(token, at)| Record::TokenUsed(*token, *at)))
        .chain(state.sign_ins.iter().map(|(user, sign_ins)| Record::SignIns(*user, Arc::clone(sign_ins))))
        .chain(
            state.weekly_reports.iter().map(|(user, report)| Record::WeeklyReport(*user, Arc::clone(report))),
        )
        .chain(state.handoff_notes.iter().map(|(id, note)| Record::HandoffNote(*id, Arc::clone(note))))
        .chain(state.config_sources.iter().map(|(item, source)| Record::ConfigSource(*item, *source)))
        .chain(state.cover_requests.values().cloned().map(Record::CoverRequest))
        .chain(state.late_updates.iter().map(|(id, update)| Record::LateUpdate(*id, Arc::clone(update))))
        .chain(state.history.records().map(Record::History))
        .chain(
            state.outages.reservations.iter().map(|(node, own)| Record::Reservation(Arc::clone(node), *own)),
        )
        .chain(state.outages.triggers.values().cloned().map(Record::HandledTriggers))
        .chain(state.outages.rule_versions.iter().cloned().map(Record::RuleVersion))
        .chain(
            state
                .incident_channels
                .clone()
                .into_iter()
                .map(|(number, channel)| Record::IncidentChannel(number, channel)),
        )
}

/// Returns only the records needed to accept an event, decide whom it pages, and check an API token.
pub fn configuration_records(state: &State) -> impl Iterator<Item = Record> + Send + '_ {
    records(state).filter(|record| {
        // The latest change tells which of two copies is newer.
        record.is_configuration()
            || matches!(record, Record::Audited(change) if change.number == state.audit_total)
            || matches!(
                record,
                Record::Format(_)
                    | Record::Account(_)
                    | Record::Counters(_)
                    | Record::Reservation(..)
                    | Record::Poll(..)
                    | Record::RoundRobin { .. }
            )
    })
}

fn conversation_records(state: &State) -> impl Iterator<Item = Record> + Send + '_ {
    let all = &state.conversations;
    let messages = all
        .messages
        .iter()
        .flat_map(|(user, sent)| sent.iter().map(|message| Record::Message(*user, Arc::clone(message))));
    messages
        .chain(all.replies.values().flatten().cloned().map(Record::Answer))
        .chain(Some(all.notes).filter(|notes| *notes > 0).map(Record::MessageNotes))
        .chain(state.polls.iter().map(|(provider, poll)| Record::Poll(Arc::clone(provider), poll.clone())))
}

fn remaining_records(state: &State) -> impl Iterator<Item = Record> + Send + '_ {
    let rules =
        |(scope, rules): (&RuleScope, &Arc<Vec<Rule>>)| Record::Rules { scope: *scope, rules: rules.clone() };
    let count = |(rule, count): (&RuleRef, &RuleCount)| Record::RuleCount {
        rule: rule.clone(),
        count: count.clone(),
    };
    let counts = state.rule_counts.iter().map(count);
    let windows = state.windows.values().cloned().map(Record::Window);
    let heartbeats = state.heartbeats.values().cloned().map(Record::Heartbeat);
    let teams = state.teams.values().cloned().map(Record::Team);
    let objects = Kind::ALL.iter().flat_map(|kind| state.stored(*kind)).map(Record::Object);
    let audit = state.audit.iter().cloned().map(Record::Audited);
    state
        .rules
        .iter()
        .map(rules)
        .chain(counts)
        .chain(windows)
        .chain(heartbeats)
        .chain(teams)
        .chain(objects)
        .chain(state.shift_watches.iter().map(|(id, watch)| Record::ShiftWatch(*id, Arc::clone(watch))))
        .chain(audit)
        .chain(state.change_events.values().flatten().cloned().map(Record::ChangeEvent))
        .chain(state.request_results.values().cloned().map(Record::RequestResult))
        .chain(state.forward_queues.iter().flat_map(|(id, queue)| {
            let events = queue
                .events
                .iter()
                .map(|(number, event)| Record::ForwardEvent(*id, *number, Arc::clone(event)));
            std::iter::once(Record::ForwardQueue(*id, queue.status.clone())).chain(events)
        }))
}

/// Rebuilds the state, including all of its indexes, from records.
pub fn restore(records: impl Iterator<Item = Record>) -> State {
    let mut state = State::default();
    for record in records {
        insert_record(&mut state, record);
    }
    state
}

fn insert_record(state: &mut State, record: Record) {
    match record {
        Record::Format(format) => state.format = format,
        Record::RequiresFormat7 {} | Record::RequiresFormat8 {} => {}
        Record::ClockCorrection(correction) => state.clock_correction = Some(correction),
        Record::Reservation(node, reservation) => _ = state.outages.reservations.insert(node, reservation),
        Record::HandledTriggers(handled) => state.outages.insert_triggers(handled),
        Record::RuleVersion(version) => state.outages.rule_versions.push_back(version),
        Record::RetryPace(policy, pace) => _ = state.retry_paces.insert(policy, pace),
        Record::LinksRevoked(at) => state.links_revoked_at = at,
        Record::Account(account) => state.account = Some(account),
        Record::Counters(counters) => {
            state.objects_total = counters.objects;
            state.incidents_total = counters.opened;
            state.outages.skipped_numbers = counters.skipped;
            state.pages_total = counters.pages;
            state.quarantined_total = counters.quarantined;
            state.dropped_total = counters.dropped;
            state.up_since = counters.up_since;
        }
        Record::Intake { id, intake } => {
            state.intakes.insert(id, intake);
        }
        Record::User(user) => {
            state.users.insert(user);
        }
        Record::Service(service) => {
            for integration in &service.integrations {
                evolve::index_integration(state, service.id, integration);
            }
            state.services.insert(service);
        }
        Record::Policy(policy) => {
            state.policies.insert(policy);
        }
        Record::Schedule(schedule) => {
            state.schedules.insert(schedule);
        }
        Record::RoundRobin { rule, next } => {
            state.round_robin.insert(rule, next);
        }
        Record::Feed(feed) => {
            state.feeds.insert(feed);
        }
        Record::Calendar(calendar) => evolve::set_calendar(state, calendar),
        Record::Token(token) => {
            state.tokens.insert(token);
        }
        Record::Incident(mut incident) => {
            if let Some(parsed) = Arc::get_mut(&mut incident) {
                parsed.shrink();
            }
            evolve::insert_incident(state, incident);
        }
        Record::Action(action) => {
            state.last_actions.insert(action.by, action);
        }
        Record::Close(close) => {
            let integration = close.integration;
            let key = close.dedup_key.clone();
            state.recent_close_order.insert((close.accepted_at, integration, key.clone()));
            state.recent_closes.insert((integration, key), close);
        }
        Record::Taken { sent_as, at } => {
            state.seen_events.insert(sent_as);
            state.seen_event_order.push_back((at, sent_as));
        }
        Record::Judged { judged, verdict } => {
            if let Some(key) = &judged.idempotency_key {
                state.idempotency_keys.insert(key.clone(), judged.id);
            }
            state.command_results.insert(judged.id, verdict);
            state.command_records.push_back(judged);
        }
        Record::Quarantined(entry) => state.quarantine.push_back(entry),
        Record::Rules { scope, rules } => {
            state.rules.insert(scope, rules);
        }
        Record::RuleCount { rule, count } => {
            state.rule_counts.insert(rule, count);
        }
        Record::Window(window) => evolve::insert_window(state, window),
        Record::Heartbeat(heartbeat) => evolve::insert_heartbeat(state, heartbeat),
        Record::Team(team) => {
            state.teams.insert(team);
        }
        Record::Object(object) => {
            object.insert_into(state);
        }
        Record::ShiftWatch(id, watch) => evolve::set_shift_watch(state, id, Some(watch)),
        Record::ChangeEvent(change) => evolve::record_change_event(state, change),
        Record::RequestResult(result) => evolve::record_request(state, result),
        Record::ForwardQueue(id, status) => state.forward_queues.entry(id).or_default().status = status,
        Record::ForwardEvent(id, number, event) => {
            state.forward_queues.entry(id).or_default().events.insert(number, event);
        }
        Record::Message(user, message) => {
            state.conversations.messages.entry(user).or_default().push_back(message)
        }
        Record::Answer(answer) => {
            state.conversations.replies.entry(answer.result.user).or_default().push_back(answer)
        }
        Record::MessageNotes(notes) => state.conversations.notes = notes,
        Record::Poll(provider, poll) => _ = state.polls.insert(provider, poll),
        Record::OrderMark(mark) => state.order_marks.insert(mark),
        Record::Unapplied(event) => state.unapplied.push(event),
        Record::Ledger(covered) => state.ledger.covered = Some(covered),
        Record::Accepted(hour, count) => _ = state.ledger.accepted.insert(hour, count),
        Record::Disruption(disruption) => state.ledger.disruptions.push_back(disruption),
        Record::TokenUsed(token, at) => _ = state.ledger.token_uses.insert(token, at),
        Record::CoverRequest(request) => _ = state.cover_requests.insert(request.number, request),
        Record::LateUpdate(id, update) => _ = state.late_updates.insert(id, update),
        Record::History(record) => evolve::restore_history(state, record),
        Record::ConfigSource(item, source) => _ = state.config_sources.insert(item, source),
        Record::IncidentChannel(number, channel) => _ = state.incident_channels.insert(number, channel),
        Record::HandoffNote(id, note) => _ = state.handoff_notes.insert(id, note),
        Record::WeeklyReport(user, report) => _ = state.weekly_reports.insert(user, report),
        Record::SignIns(user, sign_ins) => _ = state.sign_ins.insert(user, sign_ins),
        Record::Audited(change) => {
            state.audit_total = change.number;
            state.audit.restore(change);
        }
    }
}

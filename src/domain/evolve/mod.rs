//! Applies facts to the state. Applying a fact cannot fail; a fact about a deleted object is simply ignored.

mod account;
mod acknowledgement;
mod action;
mod alerts;
mod config;
mod escalation;
mod fields;
mod forward;
mod history;
mod holds;
mod incident;
mod index_keys;
pub(crate) mod legacy;
mod merge;
mod monitoring;
mod notes;
mod outage;
mod pages;
mod recent;
mod response;
mod schedules;
pub mod snapshot;
mod timeline;
mod users;

use std::sync::Arc;

use super::fact::Fact;
use super::state::{CommandRecord, Quarantined, State};
use crate::incident::LogEntryKind;
use crate::service::Service;
use config::insert;
use index_keys::change;
use timeline::write;

pub(super) use config::{index_integration, restore_history, set_calendar, set_shift_watch};
pub(crate) use forward::enqueue_forward;
pub(super) use index_keys::{change as change_incident, insert_incident};
pub use monitoring::PAST_WINDOWS_KEPT;
pub(super) use monitoring::{insert_heartbeat, insert_window};
pub use recent::{
    CLOSES_KEPT_FOR, CLOSES_MAX, CLOSES_RECENT_FOR, COMMAND_RESULTS_KEPT_FOR, COMMAND_RESULTS_MAX,
    QUARANTINE_MAX, SEEN_EVENTS_KEPT_FOR, SEEN_EVENTS_MAX,
};
pub(super) use recent::{record_change_event, record_request};
pub use timeline::TIMELINE_MAX;

/// Applies one fact and updates every index. This must be deterministic, so all times, users and IDs are taken from
/// the fact.
pub fn evolve(state: &mut State, fact: &Fact) {
    legacy::before_incidents_fact(state, fact);
    response::track_handlers(state, fact);
    match *fact {
        Fact::Founded { id_key, at, fallback_user } => account::create(state, id_key, at, fallback_user),
        Fact::LastResortChosen { user } => {
            state.account.iter_mut().for_each(|account| account.fallback_user = user)
        }
        Fact::DefaultUserRoleSet { role } => {
            state.account.iter_mut().for_each(|account| account.default_user_role = role);
        }
        Fact::IncidentIdsShifted(shift) => {
            state.account.iter_mut().for_each(|account| account.id_shifts.push(shift));
        }
        Fact::EpochStarted { epoch, at: _ } => account::start_epoch(state, epoch),
        Fact::FormatEnabled { format, at: _ } => state.format = format,
        Fact::RequiresFormat7 {} | Fact::RequiresFormat8 {} => {}
        Fact::MessageNoted(ref note) => state.conversations.note(note),
        Fact::MessageUndelivered { user, contact_method, ref receipt } => {
            state.conversations.mark_undelivered(user, contact_method, receipt);
        }
        Fact::AnswerDecided(ref answer) => state.conversations.add_reply(Arc::clone(answer)),
        Fact::PollChanged { ref provider, ref poll } => {
            _ = state.polls.insert(Arc::clone(provider), poll.clone())
        }
        Fact::ForwardQueued { ref forwards, ref event } => enqueue_forward(state, forwards, event),
        Fact::ActivityRecorded(ref activity) => state.ledger.add(activity),
        Fact::CoverRequestSet(ref request) => {
            _ = state.cover_requests.insert(request.number, Arc::clone(request))
        }
        Fact::CoverRequestRemoved { number } => _ = state.cover_requests.remove(&number),
        Fact::HandoffNoteSet { schedule, ref note } => {
            config::set_handoff_note(state, schedule, note.clone())
        }
        Fact::WeekReported { user, ref report } => _ = state.weekly_reports.insert(user, Arc::clone(report)),
        Fact::SignInsChanged { user, ref sign_ins } => _ = state.sign_ins.insert(user, Arc::clone(sign_ins)),
        Fact::AssigneeRemoved { number, user, at } => fields::remove_assignee(state, number, user, at),
        Fact::LinksRevoked { at } => account::revoke_links(state, at),
        Fact::DoorOpened { intake, process, at, is_replay } => {
            recent::open_intake(state, intake, process, at, is_replay)
        }
        Fact::DoorClosed { intake } => _ = state.intakes.remove(&intake),
        Fact::CommandJudged { id, at, ref idempotency_key, ref verdict } => {
            let record = CommandRecord { at, id, idempotency_key: idempotency_key.clone() };
            recent::record_result(state, record, verdict.clone());
        }
        Fact::InputQuarantined { address, command, ref reason, at } => {
            recent::quarantine(state, Quarantined { address, command, reason: reason.clone(), at });
        }
        Fact::CloseRemembered(ref close) => recent::remember_close(state, close),
        Fact::EventTaken { sent_as, at } => recent::remember_event(state, sent_as, at),
        Fact::OrderMarked(ref mark) => state.order_marks.insert(Arc::clone(mark)),
        Fact::EventsUnapplied(ref events) => {
            events.iter().for_each(|event| state.unapplied.push(Arc::clone(event)))
        }
        Fact::ChangeRecorded(ref new) => record_change_event(state, Arc::clone(new)),
        Fact::RequestDecided(ref result) => record_request(state, Arc::clone(result)),
        Fact::ConfigSourceSet { ref items, source } => config::set_source(state, items, source),
        Fact::Audited(ref new) => recent::record_change(state, new),

        Fact::UserCreated(ref user) => users::create(state, user),
        Fact::UserUpdated(ref new) => users::update(state, new),
        Fact::UserDeleted { id } => users::delete(state, id),
        Fact::ContactMethodSet { user, ref method } => users::set_contact_method(state, user, method),
        Fact::ContactMethodRemoved { user, id } => users::remove_contact_method(state, user, id),
        Fact::NotificationRuleSet { user, ref rule } => users::set_notification_rule(state, user, rule),
        Fact::NotificationRuleRemoved { user, id } => users::remove_notification_rule(state, user, id),
        Fact::TokenIssued(ref token) => insert(state, token.clone()),
        Fact::TokenRevoked { id } => _ = (state.tokens.remove(&id), state.ledger.token_uses.remove(&id)),
        Fact::TeamSet(ref team) => insert(state, (**team).clone()),
        Fact::TeamDeleted { id } => config::remove_team(state, id),

        Fact::ObjectSaved(ref object) => {
            state.objects_total += u64::from(object.insert_into(state));
        }
        Fact::ObjectDeleted { kind, id } => config::remove_object(state, kind, id),

        Fact::ServiceCreated(ref service) => {
            insert(state, Service { integrations: Vec::new(), ..(**service).clone() });
        }
        Fact::ServiceUpdated(ref new) => config::update_service(state, new),
        Fact::OrchestrationSet { service, ref orchestration } => {
            state.services.change(&service, |service| service.orchestration.clone_from(orchestration));
        }
        Fact::DependenciesSet { dependent, ref depends_on } => {
            config::set_dependencies(state, dependent, depends_on)
        }
        Fact::ServiceDeleted { id } => config::remove_service(state, id),
        Fact::IntegrationSet { service, ref integration } => {
            config::set_integration(state, service, integration);
        }
        Fact::IntegrationRemoved { service, id } => config::remove_integration(state, service, id),
        Fact::PolicyCreated(ref policy) | Fact::PolicyUpdated(ref policy) => {
            config::set_policy(state, policy)
        }
        Fact::PolicyDeleted { id } => config::remove_policy(state, id),
        Fact::RoundRobinAdvanced { rule, next } => _ = state.round_robin.insert(rule, next),

        Fact::VersionsKept(ref versions) => config::keep_versions(state, versions),
        Fact::ScheduleCreated(ref new) | Fact::ScheduleUpdated(ref new) => config::set_schedule(state, new),
        Fact::ScheduleDeleted { id } => schedules::delete(state, id),
        Fact::OverrideSet { schedule, ref entry } => schedules::set_override(state, schedule, entry),
        Fact::OverrideRemoved { schedule, id } => schedules::remove_override(state, schedule, id),
        Fact::OverrideRestored { schedule, ref entry, place, fresh } => {
            schedules::restore_override(state, schedule, entry, place, fresh)
        }
        Fact::FeedIssued(ref feed) => insert(state, feed.clone()),
        Fact::FeedRevoked { id } => _ = state.feeds.remove(&id),
        Fact::CalendarSet(ref calendar) => schedules::save_calendar(state, calendar),
        Fact::CalendarRemoved { id } => config::remove_calendar(state, id),

        Fact::RulesSet { scope, ref rules } => monitoring::set_rules(state, scope, rules),
        Fact::RuleCounted { ref rule, ref more } => monitoring::count_rule(state, rule, more),
        Fact::WindowSet { ref window, at } => monitoring::set_window(state, window, at),
        Fact::WindowDeleted { id, at } => monitoring::delete_window(state, id, at),
        Fact::HeartbeatSet(ref new) => monitoring::set_heartbeat(state, new),
        Fact::HeartbeatDeleted { id } => monitoring::remove_heartbeat(state, id),
        Fact::HeartbeatPinged { id, ref ping, due_at } => {
            monitoring::change_beat(state, id, |beat| monitoring::record_ping(beat, ping, due_at));
        }
        Fact::HeartbeatMissed { id, at: _ } => monitoring::mark_missed(state, id),
        Fact::HeartbeatPostponed { id, due_at } => {
            monitoring::change_beat(state, id, |beat| beat.due_at = Some(due_at));
        }
        Fact::HeartbeatExtended { id, due_at } => monitoring::extend_heartbeat(state, id, due_at),
        Fact::LapseDetected(ref disruption) => state.ledger.add_disruption(disruption),
        Fact::UptimeCorrected { since } => state.up_since = since,
        Fact::OutageNoticed { until } => state.up_since = state.up_since.max(until),

        Fact::IncidentOpened(ref opened) => incident::open(state, opened),
        Fact::IncidentChannelSet { number, ref channel } => {
            state.incident_channels = state.incident_channels.alter(|_| channel.clone(), number);
        }
        Fact::IncidentArchived { number, revision } => index_keys::remove_archived(state, number, revision),
        Fact::AlertAdded { number, ref alert, at } => holds::add_alert(state, number, alert, at),
        Fact::AlertRepeated { number, alert, count, first_at, last_at, latest } => {
            alerts::repeat(state, number, alert, count, (first_at, last_at), latest);
        }
        Fact::TriggersOverlapped { number, alert, other_at, at } => {
            alerts::record_overlap(state, number, alert, other_at, at);
        }
        Fact::OutagePageNoted { number, ref page, at } => pages::record_outage_page(state, number, page, at),
        Fact::NumbersReserved { ref node, reservation } => {
            state.outages.reservations = state.outages.reservations.alter(|_| reservation, Arc::clone(node));
        }
        Fact::IncidentPatched(ref patch) => outage::patch_incident(state, patch),
        Fact::PagesTransferred(ref transfer) => outage::count_pages(state, transfer),
        Fact::TriggersHandled(ref handled) => outage::remember_triggers(state, handled),
        Fact::RuleVersionsKept { ref scopes, until } => state.keep_rule_versions(scopes, until),
        Fact::TriggerReplayed { alert, address, accepted_at } => {
            outage::replay_trigger(state, alert, address, accepted_at)
        }
        Fact::HeartbeatMerged { id, ref beat } => {
            monitoring::change_beat(state, id, |old| old.clone_from(beat))
        }
        Fact::AlertAmended { number, alert, ref amended, at } => {
            alerts::amend(state, number, alert, amended, at)
        }
        Fact::AlertResolved { number, alert, by, at, event } => {
            incident::resolve_alert(state, number, alert, by, at, event);
        }
        Fact::AlertEdited { number, alert, address, at } => alerts::edit(state, number, alert, address, at),
        Fact::ChangeRelated { number, integration, ref summary, ref href, made_at, at } => {
            alerts::relate_change(state, number, integration, summary, href, made_at, at)
        }
        Fact::IncidentRated { number, user, worth_it, at } => notes::rate(state, number, user, worth_it, at),
        Fact::ForwardAdvanced { ref progress, at } => {
            state.forward_queues.entry(progress.forward).or_default().advance(progress, at)
        }
        Fact::AlertsMoved { from, to, by, at } => merge::move_alerts(state, from, to, by, at),
        Fact::AlertsReturned { from, to, by, at } => merge::return_alerts(state, from, to, by, at),
        Fact::IncidentGrouped { number, ref keys, at } => holds::set_group(state, number, keys, at),
        Fact::RuleApplied { number, ref rule, ref effects, at } => {
            alerts::record_rule(state, number, rule, effects, at)
        }
        Fact::IncidentHeld { number, ref hold, at } => holds::hold(state, number, hold, at),
        Fact::IncidentReleased { number, reason, at } => holds::release(state, number, reason, at),

        Fact::IncidentAcknowledged { number, by, at, unacknowledge_at, remind_at, hand_over_at } => {
            acknowledgement::acknowledge(state, number, by, at, unacknowledge_at, remind_at, hand_over_at)
        }
        Fact::IncidentSnoozed { number, by, until, at } => {
            acknowledgement::snooze(state, number, by, until, at)
        }
        Fact::SnoozeResumed { number, snoozed_by, until, at } => {
            change(state, number, at, |incident| incident::resume_snooze(incident, snoozed_by, until, at));
        }
        Fact::AcknowledgersReminded { number, ref users, at, next_at } => {
            acknowledgement::remind(state, number, users, at, next_at)
        }
        Fact::HandOverPostponed { number, at, next_at } => {
            change(state, number, at, |incident| incident.hand_over_at = next_at);
        }
        Fact::IncidentUnacknowledged { number, by, reason, at } => {
            acknowledgement::unacknowledge(state, number, by, reason, at)
        }
        Fact::IncidentResolved { number, by, reason, at } => incident::resolve(state, number, by, reason, at),
        Fact::IncidentReopened {
            number,
            alert,
            by,
            accepted_at,
            address,
            at,
            auto_resolve_at,
            urgency_change,
        } => {
            if !index_keys::reopen(state, number, alert) {
                return;
            }
            change(state, number, at, |incident| {
                incident.auto_resolve_at = auto_resolve_at;
                incident.urgency_change = urgency_change;
                incident::reopen(incident, alert, by, (address, accepted_at), at);
            });
        }

        Fact::LevelEntered { number, level, round, reason, by, ref users, ref on_call, at, next_at } => {
            let entered = escalation::EnteredLevel { level, round, reason, by, users, on_call, at, next_at };
            escalation::enter_level(state, number, &entered);
        }
        Fact::EscalationExhausted { number, at } => escalation::exhaust(state, number, at),
        Fact::FallbackPaged { number, user, at } => escalation::assign_last_resort(state, number, user, at),
        Fact::NobodyReached { number, level, reason, at } => {
            escalation::record_nobody_reached(state, number, level, reason, at);
        }
        Fact::RetryScheduled { policy, pace } => _ = state.retry_paces.insert(policy, pace),
        Fact::RetriesAdvanced { at } => escalation::advance_retries(state, at),
        Fact::ReportWaitSet { number, ref wait, at } => {
            change(state, number, at, |incident| incident.escalation.report_wait.clone_from(wait));
        }
        Fact::AutoResolvePostponed { number, until, at } => {
            change(state, number, at, |incident| incident.auto_resolve_at = Some(until));
        }
        Fact::ClockCorrectionSet(ref rest) => state.clock_correction = rest.as_deref().copied(),
        Fact::TimersCorrected { number, ref timers, at, .. } => {
            incident::move_timers(state, number, timers, at)
        }
        Fact::PagingDeferred { number, purpose, at } => escalation::defer_paging(state, number, purpose, at),
        Fact::IncidentAssigned { number, by, ref users, at } => change(state, number, at, |incident| {
            incident::assign_manually(incident, by, users, at);
        }),

        Fact::UserPaged(ref paged) => incident::record_page(state, paged),
        Fact::EventsPublished { ref to, ref events, first, at: _ } => {
            pages::count_published(state, to, events, first)
        }
        Fact::PagesRecalled { number, reason: _, at } => {
            change(state, number, at, |incident| incident.escalation.pages.clear());
        }
        Fact::PageSettled { number, page, reached, at } => pages::settle(state, number, page, reached, at),
        Fact::NotificationNoted { number, user, channel, contact_method, ref outcome, at } => {
            pages::record_notification(state, number, user, channel, contact_method, outcome, at)
        }
        Fact::FailedAttemptNoted { number, user, channel, ref reason, at } => {
            pages::record_failed_attempt(state, number, user, channel, reason, at)
        }
        Fact::InformationNoted { number, ref to, channel, ref outcome, at } => {
            pages::record_information(state, number, to, channel, outcome, at)
        }
        Fact::ShiftsWatched { schedule, ref watch } => set_shift_watch(state, schedule, watch.clone()),
        // Only the notify stage acts on this fact.
        Fact::DeliveryFailed { .. } => {}
        Fact::AnswerReceived { number, user, channel, contact_method, at } => {
            pages::record_reply(state, number, user, channel, contact_method, at)
        }
        Fact::CancellationNoted { number, user, count, reason, at } => {
            pages::record_cancellation(state, number, user, count, reason, at)
        }

        Fact::NoteAdded { number, by, ref content, at } => notes::add(state, number, by, content, at),
        Fact::NoteEdited { number, entry, by, ref content, at } => {
            notes::edit(state, number, entry, by, content, at)
        }
        Fact::NoteDeleted { number, entry, by, at } => notes::delete(state, number, entry, by, at),
        Fact::LinkAdded { number, by, ref href, ref text, at } => {
            notes::add_link(state, number, by, href, text, at)
        }
        Fact::LinkRemoved { number, entry, by, at } => notes::remove_link(state, number, entry, by, at),
        Fact::StatusUpdated { number, by, ref subject, ref message, standing, ref recipients, at } => {
            change(state, number, at, |incident| {
                let subscribers =
                    u32::try_from(incident.subscribers.len()).unwrap_or(u32::MAX).saturating_add(standing);
                let subject = subject.clone();
                let message = message.clone();
                let recipients = recipients.clone();
                write(
                    incident,
                    at,
                    by,
                    LogEntryKind::StatusUpdated { subject, message, subscribers, recipients },
                );
            });
        }
        Fact::LateUpdateSent { id, ref update } => response::keep_late_update(state, id, update),
        Fact::SubscribersChanged { number, by, ref added, ref removed, at } => {
            change(state, number, at, |incident| {
                response::change_subscribers(incident, by, added, removed, at)
            });
        }
        Fact::RespondersRequested { number, by, ref users, ref message, at } => {
            change(state, number, at, |incident| response::request(incident, by, users, message, at));
        }
        Fact::ResponderReplied { number, user, reply, by, at } => {
            change(state, number, at, |incident| response::reply(incident, by, user, reply, at));
        }
        Fact::LeadChanged { number, by, lead, at } => response::set_lead(state, number, by, lead, at),
        Fact::MergeCarriedOver { number, ref source, at } => merge::carry_over(state, number, source, at),
        Fact::ManualPageOpened { number, at } => response::mark_manual_page(state, number, at),
        Fact::ManualPageAttempted { number, attempt, at, next_at } => {
            change(state, number, at, |incident| response::attempt_page(incident, attempt, at, next_at));
        }

        Fact::TitleChanged { number, by, ref title, at } => fields::set_title(state, number, by, title, at),
        Fact::ConferenceBridgeChanged { number, by, ref bridge, at } => {
            change(state, number, at, |incident| response::set_bridge(incident, by, bridge.clone(), at));
        }
        Fact::UrgencyChanged { number, by, urgency, at } => {
            fields::set_urgency(state, number, by, urgency, at)
        }
        Fact::UrgencyScheduled { number, change: next, at } => {
            change(state, number, at, |incident| incident.urgency_change = next);
        }
        Fact::PriorityChanged { number, by, priority, at } => {
            fields::set_priority(state, number, by, priority, at)
        }
        Fact::PolicyChanged { number, by, policy, at } => fields::set_policy(state, number, by, policy, at),

        Fact::ActionBegun { by, what, ref incidents, at, ref cover } => {
            action::begin(state, by, what, incidents, at, cover.clone());
        }
        Fact::IncidentRestored { number, by, at } => action::restore(state, number, by, at),
        Fact::ActionUndone { by, at: _ } => _ = state.last_actions.remove(&by),
    }
}

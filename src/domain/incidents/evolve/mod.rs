//! Applies facts to the state. This cannot fail: a fact about a deleted object is ignored.

mod action;
mod alerts;
mod config;
mod escalation;
mod forward;
mod holds;
mod incident;
mod index_keys;
mod intake;
mod merge;
mod monitoring;
mod response;
mod timeline;

use std::sync::Arc;

use super::fact::Fact;
use super::state::{Account, CommandRecord, Door, Quarantined, State};
use crate::action::LastActor;
use crate::answer::conversation::Conversations;
use crate::format::legacy;
use crate::heartbeat::Health;
use crate::incident::{Agent, LogEntryKind, PageState, Status};
use crate::schedule::Schedule;
use crate::service::Service;
use crate::user::User;
use config::{insert, upsert};
use incident::{end_acknowledgement, record_actor, set_status};
use index_keys::change;
use timeline::{replace, write, write_own};

pub(super) use config::{index_integration, restore_history, set_calendar, set_shift_watch};
pub(crate) use forward::enqueue_forward;
pub(super) use index_keys::insert_incident;
pub use intake::{
    CLOSES_KEPT_FOR, CLOSES_MAX, CLOSES_RECENT_FOR, COMMAND_RESULTS_KEPT_FOR, COMMAND_RESULTS_MAX,
    QUARANTINE_MAX, SEEN_EVENTS_KEPT_FOR, SEEN_EVENTS_MAX,
};
pub(super) use intake::{record_change_event, record_request};
pub use monitoring::PAST_WINDOWS_KEPT;
pub(super) use monitoring::{insert_heartbeat, insert_window};
pub use timeline::TIMELINE_MAX;

/// Applies one fact and updates every index. Must be deterministic: times, users and ids come from the fact.
pub fn evolve(state: &mut State, fact: &Fact) {
    legacy::before_incidents_fact(state, fact);
    match *fact {
        Fact::Founded { id_key, at, fallback_user } => {
            let account = Account { id_key, founded_at: at, fallback_user, epoch: 0, id_shifts: Vec::new() };
            state.account.get_or_insert(account);
        }
        Fact::LastResortChosen { user } => state.account.iter_mut().for_each(|it| it.fallback_user = user),
        Fact::IncidentIdsShifted(shift) => {
            state.account.iter_mut().for_each(|account| account.id_shifts.push(shift));
        }
        Fact::EpochStarted { epoch, at: _ } => {
            if let Some(account) = &mut state.account {
                (account.epoch, state.pages_total) = (epoch, 0);
            }
            // The backup does not know which were used since.
            config::end_codes(state);
            state.conversations =
                Conversations { answers: state.conversations.answers.clone(), ..Conversations::default() };
        }
        Fact::FormatEnabled { format, at: _ } => state.format = format,
        Fact::RequiresFormat7 {} | Fact::RequiresFormat8 {} => {}
        Fact::MessageNoted(ref note) => state.conversations.note(note),
        Fact::MessageUndelivered { user, contact_method, ref receipt } => {
            state.conversations.mark_undelivered(user, contact_method, receipt);
        }
        Fact::AnswerDecided(ref answer) => state.conversations.add_answer(Arc::clone(answer)),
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
        Fact::AssigneeRemoved { number, user, at } => {
            change(state, number, at, |incident| incident.assignments.retain(|it| it.user != user));
        }
        Fact::LinksRevoked { at } => {
            state.links_revoked_at = at;
            config::end_codes(state);
        }
        Fact::DoorOpened { door, process, at, is_replay } => {
            state.doors.insert(door, Door { process, opened_at: at, is_replay });
            state.up_since = state.up_since.max(at);
        }
        Fact::DoorClosed { door } => _ = state.doors.remove(&door),
        Fact::CommandJudged { id, at, ref idempotency_key, ref verdict } => {
            let record = CommandRecord { at, id, idempotency_key: idempotency_key.clone() };
            intake::record_result(state, record, verdict.clone());
        }
        Fact::InputQuarantined { address, command, ref reason, at } => {
            intake::quarantine(state, Quarantined { address, command, reason: reason.clone(), at });
        }
        Fact::CloseRemembered(ref close) => intake::remember_close(state, close),
        Fact::EventTaken { sent_as, at } => intake::remember_event(state, sent_as, at),
        Fact::OrderMarked(ref mark) => state.order_marks.insert(Arc::clone(mark)),
        Fact::EventsUnapplied(ref events) => {
            events.iter().for_each(|it| state.unapplied.push(Arc::clone(it)))
        }
        Fact::ChangeRecorded(ref new) => record_change_event(state, Arc::clone(new)),
        Fact::RequestDecided(ref result) => record_request(state, Arc::clone(result)),
        Fact::Audited(ref new) => intake::record_change(state, new),

        Fact::UserCreated(ref user) => {
            let (contact_methods, notification_rules) = (Vec::new(), Vec::new());
            insert(state, User { contact_methods, notification_rules, ..(**user).clone() });
        }
        Fact::UserUpdated(ref new) => {
            state.users.change(&new.id, |user| {
                let contact_methods = std::mem::take(&mut user.contact_methods);
                let notification_rules = std::mem::take(&mut user.notification_rules);
                *user = User { contact_methods, notification_rules, ..(**new).clone() };
            });
        }
        Fact::UserDeleted { id } => {
            state.users.remove(&id);
            state.last_actions.remove(&id);
            state.conversations.remove_user(id);
            state.weekly_reports.remove(&id);
            state.sign_ins.remove(&id);
            config::remove_from_teams(state, id.object_id());
            config::remove_from_tags(state, id.object_id());
        }
        Fact::ContactMethodSet { user, ref method } => {
            let set = |user: &mut User| upsert(&mut user.contact_methods, &**method, |it| it.id);
            state.objects_total += state.users.change(&user, set).unwrap_or_default();
        }
        Fact::ContactMethodRemoved { user, id } => {
            state.users.change(&user, |user| {
                user.contact_methods.retain(|method| method.id != id);
                user.notification_rules.retain(|rule| rule.contact_method != id);
            });
        }
        Fact::NotificationRuleSet { user, ref rule } => {
            let set = |user: &mut User| upsert(&mut user.notification_rules, rule, |it| it.id);
            state.objects_total += state.users.change(&user, set).unwrap_or_default();
        }
        Fact::NotificationRuleRemoved { user, id } => {
            state.users.change(&user, |user| user.notification_rules.retain(|rule| rule.id != id));
        }
        Fact::TokenIssued(ref token) => insert(state, token.clone()),
        Fact::TokenRevoked { id } => _ = (state.tokens.remove(&id), state.ledger.token_uses.remove(&id)),
        Fact::TeamSet(ref team) => insert(state, (**team).clone()),
        Fact::TeamDeleted { id } => config::remove_team(state, id),

        Fact::ObjectSaved(ref object) => {
            state.objects_total += u64::from(object.get().insert_into(state));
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
        Fact::ScheduleDeleted { id } => {
            state.schedules.remove(&id);
            state.handoff_notes.remove(&id);
            config::remove_from_teams(state, id.object_id());
        }
        Fact::OverrideSet { schedule, ref entry } => {
            let set = |schedule: &mut Schedule| upsert(&mut schedule.overrides, entry, |it| it.id);
            state.objects_total += state.schedules.change(&schedule, set).unwrap_or_default();
        }
        Fact::OverrideRemoved { schedule, id } => {
            state.schedules.change(&schedule, |schedule| schedule.overrides.retain(|entry| entry.id != id));
        }
        Fact::OverrideRestored { schedule, ref entry, place, fresh } => {
            let restored = state.schedules.change(&schedule, |schedule| {
                let place = (place as usize).min(schedule.overrides.len());
                schedule.overrides.insert(place, entry.clone());
            });
            state.objects_total += u64::from(restored.is_some() && fresh);
        }
        Fact::FeedIssued(ref feed) => insert(state, feed.clone()),
        Fact::FeedRevoked { id } => _ = state.feeds.remove(&id),
        Fact::CalendarSet(ref calendar) => {
            state.objects_total += u64::from(!state.calendars.contains_key(&calendar.id));
            set_calendar(state, Arc::new((**calendar).clone()));
        }
        Fact::CalendarRemoved { id } => config::remove_calendar(state, id),

        Fact::RulesSet { scope, ref rules } => monitoring::set_rules(state, scope, rules),
        Fact::RuleCounted { ref rule, ref more } => {
            state.dropped_total = state.dropped_total.saturating_add(more.dropped);
            state.rule_counts.entry(rule.clone()).or_default().add(more.clone());
        }
        Fact::WindowSet { ref window, at } => monitoring::set_window(state, window, at),
        Fact::WindowDeleted { id, at } => {
            monitoring::remove_window(state, id);
            holds::update_window_holds(state, id, None, None, at);
        }
        Fact::HeartbeatSet(ref new) => monitoring::set_heartbeat(state, new),
        Fact::HeartbeatDeleted { id } => monitoring::remove_heartbeat(state, id),
        Fact::HeartbeatPinged { id, ref ping, due_at } => {
            monitoring::change_beat(state, id, |beat| monitoring::record_ping(beat, ping, due_at));
        }
        Fact::HeartbeatMissed { id, at: _ } => {
            monitoring::change_beat(state, id, |beat| (beat.health, beat.due_at) = (Health::Missed, None));
        }
        Fact::HeartbeatPostponed { id, due_at } => {
            monitoring::change_beat(state, id, |beat| beat.due_at = Some(due_at));
        }
        Fact::HeartbeatExtended { id, due_at } => {
            monitoring::change_beat(state, id, |beat| (beat.due_at, beat.is_extended) = (Some(due_at), true));
        }
        Fact::LapseDetected(ref lapse) => state.ledger.add_lapse(lapse),
        Fact::UptimeCorrected { since } => state.up_since = since,
        Fact::OutageNoticed { until } => state.up_since = state.up_since.max(until),

        Fact::IncidentOpened(ref opened) => incident::open(state, opened),
        Fact::IncidentArchived { number, revision } => index_keys::remove_archived(state, number, revision),
        Fact::AlertAdded { number, ref alert, at } => holds::add_alert(state, number, alert, at),
        Fact::AlertRepeated { number, alert, count, first_at, last_at, latest } => {
            alerts::repeat(state, number, alert, count, (first_at, last_at), latest);
        }
        Fact::TriggersOverlapped { number, alert, other_at, at } => {
            alerts::record_overlap(state, number, alert, other_at, at);
        }
        Fact::OutagePageNoted { number, ref page, at } => change(state, number, at, |incident| {
            write_own(incident, at, LogEntryKind::OutagePaged(Arc::clone(page)));
        }),
        Fact::AlertAmended { number, alert, ref amended, at } => {
            alerts::amend(state, number, alert, amended, at)
        }
        Fact::AlertResolved { number, alert, by, at, event } => {
            incident::resolve_alert(state, number, alert, by, at, event);
        }
        Fact::AlertEdited { number, alert, address, at } => change(state, number, at, |incident| {
            let Some(alert) = incident.alerts.get_mut(alert as usize) else { return };
            if alert.latest == alert.first {
                alert.latest = address;
            }
            alert.first = address;
        }),
        Fact::ChangeRelated { number, integration, ref summary, ref href, made_at, at } => {
            let what =
                LogEntryKind::PrecededByChange { summary: summary.clone(), href: href.clone(), made_at };
            change(state, number, at, |incident| write(incident, at, Agent::Integration(integration), what));
        }
        Fact::IncidentRated { number, user, worth_it, at } => change(state, number, at, |incident| {
            write(incident, at, Agent::User(user), LogEntryKind::Rated { worth_it });
        }),
        Fact::ForwardAdvanced { ref progress, at } => {
            state.forward_queues.entry(progress.forward).or_default().advance(progress, at)
        }
        Fact::AlertsMoved { from, to, by, at } => merge::move_alerts(state, from, to, by, at),
        Fact::AlertsReturned { from, to, by, at } => merge::return_alerts(state, from, to, by, at),
        Fact::IncidentGrouped { number, ref keys, at } => holds::set_group(state, number, keys, at),
        Fact::RuleApplied { number, ref rule, ref effects, at } => change(state, number, at, |incident| {
            write_own(
                incident,
                at,
                LogEntryKind::RuleApplied { rule: rule.clone(), effects: effects.clone() },
            );
        }),
        Fact::IncidentHeld { number, ref hold, at } => change(state, number, at, |incident| {
            incident.hold = Some(hold.clone());
            write_own(incident, at, LogEntryKind::Held { hold: hold.clone() });
        }),
        Fact::IncidentReleased { number, reason, at } => change(state, number, at, |incident| {
            incident.hold = None;
            write_own(incident, at, LogEntryKind::Released { reason });
        }),

        Fact::IncidentAcknowledged { number, by, at, unacknowledge_at, remind_at, hand_over_at } => {
            change(state, number, at, |incident| {
                incident::acknowledge(incident, by, at);
                incident.unacknowledge_at = unacknowledge_at;
                incident.remind_at = remind_at;
                incident.hand_over_at = hand_over_at;
            });
        }
        Fact::IncidentSnoozed { number, by, until, at } => change(state, number, at, |incident| {
            incident.unacknowledge_at = Some(until);
            incident.snoozed = true;
            incident.remind_at = None;
            record_actor(incident, by, at);
            write(incident, at, by, LogEntryKind::Snoozed { until, resumed_for: None });
        }),
        Fact::SnoozeResumed { number, snoozed_by, until, at } => {
            change(state, number, at, |incident| incident::resume_snooze(incident, snoozed_by, until, at));
        }
        Fact::AcknowledgersReminded { number, ref users, at, next_at } => {
            change(state, number, at, |incident| {
                incident.remind_at = next_at;
                write_own(incident, at, LogEntryKind::Reminded { users: users.clone() });
            });
        }
        Fact::HandOverPostponed { number, at, next_at } => {
            change(state, number, at, |incident| incident.hand_over_at = next_at);
        }
        Fact::IncidentUnacknowledged { number, by, reason, at } => change(state, number, at, |incident| {
            set_status(incident, Status::Triggered, by, at);
            end_acknowledgement(incident);
            record_actor(incident, by, at);
            incident.escalation.pages.clear();
            write(incident, at, by, LogEntryKind::Unacknowledged { reason });
        }),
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
            incident::assign_by_hand(incident, by, users, at);
        }),

        Fact::UserPaged(ref paged) => incident::record_page(state, paged),
        Fact::EventsPublished { ref to, ref events, first, at: _ } => {
            let messages = (to.len() * events.len()) as u64;
            state.pages_total = state.pages_total.max((first.n() + messages).saturating_sub(1));
        }
        Fact::PagesRecalled { number, reason: _, at } => {
            change(state, number, at, |incident| incident.escalation.pages.clear());
        }
        Fact::PageSettled { number, page, reached, at } => change(state, number, at, |incident| {
            incident.escalation.reached |= reached;
            if let Some(known) = incident.escalation.pages.iter_mut().find(|known| known.id == page) {
                known.state = if reached { PageState::Reached } else { PageState::Unreached };
            }
        }),
        Fact::NotificationNoted { number, user, channel, contact_method, ref outcome, at } => {
            change(state, number, at, |incident| {
                incident::record_outcome(incident, user, outcome);
                let outcome = outcome.clone();
                write_own(incident, at, LogEntryKind::Notified { user, channel, contact_method, outcome });
            });
        }
        Fact::FailedAttemptNoted { number, user, channel, ref reason, at } => {
            let what = LogEntryKind::AttemptFailed { user, channel, reason: Arc::clone(reason) };
            change(state, number, at, |incident| write_own(incident, at, what));
        }
        Fact::InformationNoted { number, ref to, channel, ref outcome, at } => {
            let what = LogEntryKind::Informed { to: to.clone(), channel, outcome: outcome.clone().into() };
            change(state, number, at, |incident| write_own(incident, at, what));
        }
        Fact::ShiftsWatched { schedule, ref watch } => set_shift_watch(state, schedule, watch.clone()),
        // Only for the notify stage.
        Fact::DeliveryFailed { .. } => {}
        Fact::AnswerReceived { number, user, channel, contact_method, at } => {
            change(state, number, at, |incident| {
                write(incident, at, Agent::User(user), LogEntryKind::Answered { channel, contact_method });
            });
        }
        Fact::CancellationNoted { number, user, count, reason, at } => {
            change(state, number, at, |incident| {
                write_own(incident, at, LogEntryKind::NotificationsCancelled { user, count, reason });
            })
        }

        Fact::NoteAdded { number, by, ref content, at } => change(state, number, at, |incident| {
            write(incident, at, by, LogEntryKind::Annotated { content: content.clone(), edited: None });
        }),
        Fact::NoteEdited { number, entry, by, ref content, at } => change(state, number, at, |incident| {
            let edited = Some(LastActor { by, at });
            replace(incident, entry, LogEntryKind::Annotated { content: content.clone(), edited });
        }),
        Fact::NoteDeleted { number, entry, by, at } => change(state, number, at, |incident| {
            replace(incident, entry, LogEntryKind::NoteDeleted { deleted: LastActor { by, at } });
        }),
        Fact::LinkAdded { number, by, ref href, ref text, at } => change(state, number, at, |incident| {
            write(incident, at, by, LogEntryKind::Linked { href: href.clone(), text: text.clone() });
        }),
        Fact::LinkRemoved { number, entry, by, at } => change(state, number, at, |incident| {
            replace(incident, entry, LogEntryKind::LinkRemoved { removed: LastActor { by, at } });
        }),
        Fact::StatusUpdated { number, by, ref subject, ref message, standing, ref recipients, at } => {
            change(state, number, at, |incident| {
                let subscribers =
                    u32::try_from(incident.subscribers.len()).unwrap_or(u32::MAX).saturating_add(standing);
                let (subject, message, recipients) = (subject.clone(), message.clone(), recipients.clone());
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

        Fact::TitleChanged { number, by, ref title, at } => change(state, number, at, |incident| {
            incident.title = title.clone();
            write(incident, at, by, LogEntryKind::TitleChanged { title: title.clone() });
        }),
        Fact::ConferenceBridgeChanged { number, by, ref bridge, at } => {
            change(state, number, at, |incident| response::set_bridge(incident, by, bridge.clone(), at));
        }
        Fact::UrgencyChanged { number, by, urgency, at } => change(state, number, at, |incident| {
            incident.urgency = urgency;
            write(incident, at, by, LogEntryKind::UrgencyChanged { urgency });
        }),
        Fact::UrgencyScheduled { number, change: next, at } => {
            change(state, number, at, |incident| incident.urgency_change = next);
        }
        Fact::PriorityChanged { number, by, priority, at } => change(state, number, at, |incident| {
            incident.priority = priority;
            write(incident, at, by, LogEntryKind::PriorityChanged { priority });
        }),
        Fact::PolicyChanged { number, by, policy, at } => change(state, number, at, |incident| {
            incident.policy = policy;
            record_actor(incident, by, at);
            write(incident, at, by, LogEntryKind::PolicyChanged { policy });
        }),

        Fact::ActionBegun { by, what, ref incidents, at, ref cover } => {
            action::begin(state, by, what, incidents, at, cover.clone());
        }
        Fact::IncidentRestored { number, by, at } => action::restore(state, number, by, at),
        Fact::ActionUndone { by, at: _ } => _ = state.last_actions.remove(&by),
    }
}

//! Decisions about intakes, archiving, restores and quarantined inputs.

use std::sync::Arc;
use std::time::Duration;

use pd_base::time::Timestamp;
use uuid::Uuid;

use crate::access::actor::Agent;
use crate::command::{CommandResult, Rejection};
use crate::decide::draft::Draft;
use crate::decide::events;
use crate::decide::input::Poison;
use crate::decide::paging::escalation;
use crate::event::{DedupKey, SUMMARY_CHARS_MAX, ellipsis};
use crate::fact::Fact;
use crate::id::{IncidentNumber, UserId};
use crate::incident::EscalateReason;
use crate::incident::opening::Cause;
use crate::notification::purpose::Purpose;
use crate::service::Service;
use crate::span::Span;
use crate::state::State;
use crate::system::activity::{Disruption, DisruptionKind};

/// The key of incidents about quarantined inputs. A service has one open incident for each quarantined alert, plus
/// one that all of its other quarantined inputs share.
const POISON_KEY: &str = "pd/quarantine";
const KEY_CHARS_MAX: usize = 255;
const REASON_CHARS_MAX: usize = 1024;

pub(crate) fn register(draft: &mut Draft, intake: Uuid, process: Uuid, at: Timestamp, is_replay: bool) {
    if !draft.state.intakes.contains_key(&intake) {
        draft.emit(Fact::DoorOpened { intake, process, at, is_replay });
    }
}

pub(crate) fn close(draft: &mut Draft, intake: Uuid) {
    if draft.state.intakes.contains_key(&intake) {
        draft.emit(Fact::DoorClosed { intake });
    }
}

/// Removes an archived incident from the state. If the incident has changed since it was archived, it stays until
/// its latest revision is archived.
pub(crate) fn remove_archived(draft: &mut Draft, number: IncidentNumber, revision: u32) {
    let is_current = draft.incident(number).is_some_and(|i| !i.is_open() && i.revision == revision);
    if is_current {
        draft.emit(Fact::IncidentArchived { number, revision });
    }
}

pub(crate) fn start_epoch(draft: &mut Draft) {
    if let Some(account) = &draft.state.account {
        let epoch = next_epoch(account.epoch, draft.now);
        draft.emit(Fact::EpochStarted { epoch, at: draft.now });
        draft.shift_incident_ids();
        // Links identify incidents by number, and numbers are reused after a restore, so all links are revoked. The
        // new revocation time must be later than the previous one, even if the clock is behind.
        let at = draft.now.max(draft.state.links_revoked_at.plus(Duration::from_secs(1)));
        draft.emit(Fact::LinksRevoked { at });
        if draft.state.has_format_7() {
            let span = Span { start: last_known_activity(&draft.state).min(draft.now), end: draft.now };
            draft.emit(Fact::LapseDetected(Box::new(Disruption {
                span,
                node: "".into(),
                kind: DisruptionKind::DataLoss,
            })));
        }
    }
}

/// Returns the number of the epoch that starts now.
///
/// It follows the clock, because a backup does not know about earlier restores of the same backup. With a counter, they
/// would share an epoch and its notification IDs, and a receiver that deduplicates would drop pages.
fn next_epoch(previous: u32, now: Timestamp) -> u32 {
    /// The start of 2026. A recent origin keeps IDs and reply tokens short.
    const ORIGIN: Timestamp = Timestamp::from_millis(1_767_225_600_000);
    // Ignore a clock that is decades ahead, which would leave no numbers for later restores.
    let seconds = i32::try_from(now.since(ORIGIN).as_secs()).map_or(0, i32::cast_unsigned);
    seconds.max(previous + 1)
}

/// Returns a time up to which the restored data is known to be complete.
fn last_known_activity(state: &State) -> Timestamp {
    let founded = state.account.as_ref().map(|account| account.founded_at);
    let recorded = state.ledger.covered.map(|covered| covered.end);
    let opened = state.incidents.get_max().map(|(_, incident)| incident.created_at);
    founded.max(recorded).max(opened).unwrap_or_default()
}

/// Quarantines an input and opens an incident about it.
///
/// If the input's routing key belongs to a service, the incident opens there and follows that service's escalation
/// policy. Otherwise it opens on the oldest service and is assigned to the fallback user. If there are no services,
/// the input only appears in the quarantine.
pub(crate) fn quarantine(draft: &mut Draft, poison: &Poison) {
    draft.flush();
    let at = draft.now;
    let reason = ellipsis(&poison.reason, REASON_CHARS_MAX);
    let address = poison.address;
    let command = poison.command_id.is_some();
    draft.emit(Fact::InputQuarantined { address, command, reason: reason.clone(), at });
    if let Some(id) = poison.command_id
        && !draft.state.command_results.contains_key(&id)
    {
        let verdict = CommandResult::Rejected(Rejection::Quarantined { reason: reason.clone() });
        draft.emit(Fact::CommandJudged { id, at, idempotency_key: None, verdict });
    }
    let (is_routed, service) = match routed_service(draft, poison) {
        Some(service) => (true, Some(service)),
        None => (false, oldest_service(draft)),
    };
    if let Some(service) = service {
        let fallback = if is_routed && !poison.needs_last_resort { None } else { fallback_user(draft) };
        open_incident(draft, &service, poison, &quarantine_details(poison, &reason), fallback);
    }
}

fn quarantine_details(poison: &Poison, reason: &str) -> Arc<str> {
    let kind = if poison.command_id.is_some() { "command" } else { "event" };
    ellipsis(&format!("the {kind} at {} was quarantined: {reason}", poison.address), REASON_CHARS_MAX)
}

fn routed_service(draft: &Draft, poison: &Poison) -> Option<Arc<Service>> {
    let (service, _) = draft.state.routing_keys.get(poison.routing_key.as_ref()?)?;
    draft.state.services.get(service).cloned()
}

fn oldest_service(draft: &Draft) -> Option<Arc<Service>> {
    draft.state.services.values().min_by_key(|s| (s.disabled, s.created_at, s.id)).cloned()
}

fn fallback_user(draft: &Draft) -> Option<UserId> {
    let user = draft.state.last_resort()?;
    draft.state.users.contains_key(&user).then_some(user)
}

/// Returns the title and key of the incident for a quarantined input. Each trigger gets a separate incident, titled
/// with the trigger's summary, so that the page shows what is broken.
pub(crate) fn title_and_key(poison: &Poison) -> (Arc<str>, DedupKey) {
    let Some(trigger) = &poison.trigger else {
        return ("pd quarantined an input that it could not process".into(), DedupKey::new(POISON_KEY));
    };
    let title = events::one_line(&ellipsis(&trigger.summary, SUMMARY_CHARS_MAX));
    let alert = trigger.dedup_key.as_ref().map_or(&*title, DedupKey::as_str);
    let key = DedupKey::new(format!("{POISON_KEY}/{}", ellipsis(alert, KEY_CHARS_MAX)));
    (title, key)
}

fn open_incident(
    draft: &mut Draft,
    service: &Service,
    poison: &Poison,
    details: &Arc<str>,
    fallback: Option<UserId>,
) {
    let (title, key) = title_and_key(poison);
    if draft.state.open_keys.contains_key(&(service.id, key.clone())) {
        return;
    }
    let number = draft.next_incident_number();
    let at = draft.now;
    let cause = Cause::Request {
        by: Agent::Service(service.id),
        title,
        details: Some(details.clone()),
        incident_key: Some(key),
        priority: None,
    };
    let opened = events::new_incident(draft, service, service.urgency(None, at), cause);
    draft.emit(Fact::IncidentOpened(Box::new(opened)));
    let by = Agent::Service(service.id);
    match fallback {
        Some(user) => {
            draft.emit(Fact::IncidentAssigned { number, by, users: vec![user], at });
            draft.page_later(number, Purpose::Triggered);
        }
        None => escalation::enter_level(draft, number, 1, 0, EscalateReason::Opened, by),
    }
}

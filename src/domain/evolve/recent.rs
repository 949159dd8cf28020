//! Lists of recent results, events and changes. Each list is bounded by length and by age.

use std::sync::Arc;
use std::time::Duration;

use imbl::Vector;
use pd_base::time::Timestamp;
use uuid::Uuid;

use crate::access::Access;
use crate::command::CommandResult;
use crate::event::change_event::{CHANGE_EVENTS_MAX, ChangeEvent};
use crate::event::options::RequestResult;
use crate::fact::RememberedClose;
use crate::id::UserId;
use crate::state::{CommandRecord, Intake, Quarantined, State};
use crate::system::audit::{CHANGES_MAX, Change, Quota, RESPONDER_CHANGES_MAX};

/// How long a command's result is kept, so that a retry does not execute the command again.
pub const COMMAND_RESULTS_KEPT_FOR: Duration = Duration::from_secs(24 * 60 * 60);
/// Maximum number of command results that are kept.
pub const COMMAND_RESULTS_MAX: usize = 20_000;
/// How long a close (an acknowledge or resolve event) is kept, relative to the most recently accepted close. The
/// period is long because a server may replay a trigger from its outage buffer hours after another server stored
/// the resolve.
pub const CLOSES_KEPT_FOR: Duration = Duration::from_secs(24 * 60 * 60);
/// How long a close applies to any trigger. An older close applies only to triggers that are replayed from an
/// outage buffer. This limits how many triggers can be closed by mistake when a server's clock is behind. Format 6
/// does not keep closes beyond this age.
pub const CLOSES_RECENT_FOR: Duration = Duration::from_secs(5 * 60);
/// Maximum number of closes that are kept.
pub const CLOSES_MAX: usize = 10_000;
/// Maximum length of the list of quarantined inputs. The inputs themselves remain in their journals.
pub const QUARANTINE_MAX: usize = 1_000;

/// How long a source-supplied event ID is kept for deduplication. Sources retry for up to a day, and the extra time
/// allows for clock skew.
pub const SEEN_EVENTS_KEPT_FOR: Duration = Duration::from_secs(26 * 60 * 60);
/// Maximum number of source-supplied event IDs that are kept.
pub const SEEN_EVENTS_MAX: usize = 100_000;

/// Maximum number of request results that are kept. Alert sources fetch a result right after sending the request,
/// so results are not needed for long.
const REQUEST_RESULTS_MAX: usize = 20_000;

/// Removes and returns the entries that are older than `since`. If the list is still longer than `max`, also
/// removes and returns its oldest entries.
fn expire<T: Clone>(list: &mut Vector<T>, max: usize, since: Timestamp, at: fn(&T) -> Timestamp) -> Vec<T> {
    let mut expired = Vec::new();
    while list.len() > max || list.front().is_some_and(|oldest| at(oldest) < since) {
        expired.extend(list.pop_front());
    }
    expired
}

pub(super) fn record_result(state: &mut State, record: CommandRecord, result: CommandResult) {
    let since = record.at.minus(COMMAND_RESULTS_KEPT_FOR);
    state.command_results.insert(record.id, result);
    if let Some(key) = &record.idempotency_key {
        state.idempotency_keys.insert(key.clone(), record.id);
    }
    state.command_records.push_back(record);
    for oldest in expire(&mut state.command_records, COMMAND_RESULTS_MAX, since, |record| record.at) {
        state.command_results.remove(&oldest.id);
        if let Some(key) = &oldest.idempotency_key
            && state.idempotency_keys.get(key) == Some(&oldest.id)
        {
            state.idempotency_keys.remove(key);
        }
    }
}

pub(super) fn quarantine(state: &mut State, input: Quarantined) {
    state.quarantined_total += 1;
    state.quarantine.push_back(input);
    expire(&mut state.quarantine, QUARANTINE_MAX, Timestamp::MIN, |input| input.at);
}

pub(super) fn remember_event(state: &mut State, sent_as: Uuid, at: Timestamp) {
    state.seen_events.insert(sent_as);
    state.seen_event_order.push_back((at, sent_as));
    let since = at.minus(SEEN_EVENTS_KEPT_FOR);
    for (_, old) in expire(&mut state.seen_event_order, SEEN_EVENTS_MAX, since, |(at, _)| *at) {
        state.seen_events.remove(&old);
    }
}

pub(super) fn record_change(state: &mut State, change: &Change) {
    state.audit_total = change.number;
    let author = change.author().and_then(|id| state.users.get(&UserId::from(id)));
    let quota = if !state.has_format_8() {
        Quota::Shared(CHANGES_MAX)
    } else if author.is_some_and(|user| user.role.access() < Access::Configure) {
        Quota::PerAuthor(RESPONDER_CHANGES_MAX)
    } else {
        Quota::PerAuthor(CHANGES_MAX)
    };
    state.audit.record(Arc::new(change.clone()), quota);
}

/// Records a close. Only the most recently accepted close is kept for each key, except that an acknowledge never
/// replaces a resolve.
pub(super) fn remember_close(state: &mut State, close: &RememberedClose) {
    let key = (close.integration, close.dedup_key.clone());
    if let Some(old) = state.recent_closes.get(&key) {
        if (old.resolves && !close.resolves) || old.accepted_at > close.accepted_at {
            return;
        }
        state.recent_close_order.remove(&(old.accepted_at, key.0, key.1.clone()));
    }
    state.recent_close_order.insert((close.accepted_at, key.0, key.1.clone()));
    state.recent_closes.insert(key, close.clone());
    expire_closes(state);
}

fn expire_closes(state: &mut State) {
    let Some(newest) = state.recent_close_order.get_max().map(|(at, ..)| *at) else { return };
    let kept_for = if state.has_format_7() { CLOSES_KEPT_FOR } else { CLOSES_RECENT_FOR };
    while let Some(oldest) = state.recent_close_order.get_min()
        && (oldest.0 < newest.minus(kept_for) || state.recent_close_order.len() > CLOSES_MAX)
    {
        let oldest = oldest.clone();
        state.recent_close_order.remove(&oldest);
        state.recent_closes.remove(&(oldest.1, oldest.2));
    }
}

pub(crate) fn record_change_event(state: &mut State, change: Arc<ChangeEvent>) {
    let all = state.change_events.entry(change.service).or_default();
    all.insert(all.iter().take_while(|existing| existing.at <= change.at).count(), change);
    expire(all, CHANGE_EVENTS_MAX, Timestamp::MIN, |event| event.at);
}

pub(crate) fn record_request(state: &mut State, result: Arc<RequestResult>) {
    state.request_results.insert(result.id, result);
    if state.request_results.len() > REQUEST_RESULTS_MAX
        && let Some(oldest) = state.request_results.get_min().map(|(id, _)| *id)
    {
        state.request_results.remove(&oldest);
    }
}

pub(super) fn open_intake(state: &mut State, intake: Uuid, process: Uuid, at: Timestamp, is_replay: bool) {
    state.intakes.insert(intake, Intake { process, opened_at: at, is_replay });
    state.up_since = state.up_since.max(at);
}

//! Applies what servers did during a database outage.

use std::sync::Arc;

use pd_base::time::Timestamp;

use super::index_keys::{change, insert_incident, remove_incident};
use super::timeline;
use crate::event::EventAddress;
use crate::id::{AlertPosition, IncidentNumber};
use crate::incident::patch::IncidentPatch;
use crate::notification::progress::PageTransfer;
use crate::state::State;
use crate::system::outage::HandledTriggers;

/// Records that a new incident has this number.
pub(super) fn use_number(state: &mut State, number: IncidentNumber) {
    let highest = state.incidents_total.max(number.get());
    if state.has_format_8() {
        let skipped = state.outages.skipped_numbers + highest - state.incidents_total;
        state.outages.skipped_numbers = skipped.saturating_sub(1);
    }
    state.incidents_total = highest;
}

pub(super) fn patch_incident(state: &mut State, patch: &IncidentPatch) {
    let old = remove_incident(state, patch.fields.number);
    if old.is_none() && !patch.was_archived {
        use_number(state, patch.fields.number);
    }
    insert_incident(state, Arc::new(patch.apply(old.as_deref())));
}

pub(super) fn count_pages(state: &mut State, transfer: &PageTransfer) {
    state.pages_total = state.pages_total.max(transfer.pages_total);
}

pub(super) fn remember_triggers(state: &mut State, handled: &HandledTriggers) {
    state.outages.expire_triggers(handled.merged_at);
    state.outages.insert_triggers(handled.clone());
}

/// Points the alert at the stored copy of a trigger, and counts the trigger unless that has been done.
pub(super) fn replay_trigger(
    state: &mut State,
    position: AlertPosition,
    address: EventAddress,
    at: Timestamp,
) {
    let Some((_, alert)) = state.alert(position) else { return };
    let key = (alert.integration, alert.dedup_key.clone(), position.number, position.index);
    let Some(handled) = state.outages.triggers.get_mut(&key) else { return };
    let is_counted = handled.pending > 0;
    handled.pending = handled.pending.saturating_sub(1);
    change(state, position.number, at, |incident| {
        let alert = &mut incident.alerts[position.index as usize];
        // Absorbing a duplicate advances `latest_at`, but leaves `latest` at this alert's own trigger.
        if alert.latest_at == at || (alert.created_at == at && alert.latest == alert.first) {
            alert.latest = address;
        }
        if alert.created_at == at {
            alert.first = address;
        }
        if !is_counted {
            alert.events = alert.events.saturating_add(1);
            timeline::record_repeats(incident, position.index, 1, at, at);
        }
    });
}

//! Reserves incident numbers, so that an incident opened during an outage keeps its number.

use std::sync::Arc;
use std::time::Duration;

use pd_base::mutants::{self, Mutant};

use crate::command::CommandOutput;
use crate::decide::draft::Draft;
use crate::fact::Fact;
use crate::state::State;
use crate::system::outage::Reservation;

/// A server that has not moved an overtaken reservation for this long is assumed to be gone.
const ABANDONED_AFTER: Duration = Duration::from_hours(30 * 24);
const RESERVATIONS_MAX: usize = 100;

/// Before format 8, local incidents are discarded after the outage. Their links must not match later incidents.
const DISCARDED_OFFSET: u64 = 1_000_000;

pub(crate) fn reserve(draft: &mut Draft, node: &Arc<str>, highest_seen: Option<u64>) -> CommandOutput {
    let highest = draft.state.incidents_total;
    let mut others = Vec::from_iter(draft.state.outages.reservations.without(node));
    others.sort_by_key(|(_, reserved)| std::cmp::Reverse(reserved.at));
    for (rank, (other, reserved)) in others.into_iter().enumerate() {
        let is_abandoned = reserved.from <= highest && draft.now.since(reserved.at) > ABANDONED_AFTER;
        if is_abandoned || rank >= RESERVATIONS_MAX {
            draft.emit(Fact::NumbersReserved { node: other, reservation: None });
        }
    }
    let reservations = &draft.state.outages.reservations;
    let last_used = |digit: &u8| {
        reservations.values().filter(|reserved| reserved.digit == *digit).map(|reserved| reserved.at).max()
    };
    // The digit 0 is never reserved, so that normal numbering always finds a number.
    let digit = reservations.get(node).map(|own| own.digit).or((1..=9).min_by_key(last_used)).unwrap_or(1);
    // An outage may have delayed the command. The numbers that the server has used since must stay reserved.
    let from = Reservation::start_after(highest_seen.unwrap_or(highest));
    let from = reservations.get(node).map_or(from, |own| own.from.max(from));
    let reservation = Reservation { from, digit, at: draft.now };
    draft.emit(Fact::NumbersReserved { node: Arc::clone(node), reservation: Some(reservation) });
    CommandOutput::Changed
}

/// Returns the numbers that a server uses during an outage.
pub(super) fn for_outage(state: &State, node: &str) -> Reservation {
    let own = state.outages.reservations.get(node).filter(|_| !mutants::is(Mutant::NumbersNotReserved));
    let own = own.copied().unwrap_or(Reservation { from: 0, digit: 0, at: state.up_since });
    let offset = if state.has_format_8() { 0 } else { DISCARDED_OFFSET };
    // The database may have stored a move of the reservation that this server has not seen.
    Reservation { from: own.from.max(Reservation::start_after(state.incidents_total + offset)), ..own }
}

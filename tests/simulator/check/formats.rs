//! Checks that no facts are decided while the state is in a legacy storage format, that the stages migrate in
//! order, and that an upgrade reaches both stages.

use pd_domain::fact::Fact;
use pd_domain::format::{NEWEST, is_legacy};
use pd_domain::notify;
use pd_domain::state::State;

pub(super) fn check_incidents_fact(state: &State, fact: &Fact) -> Option<String> {
    let is_migration = matches!(fact, Fact::FormatEnabled { .. });
    (is_legacy(state.format) && !is_migration).then(|| format!("decided before the migration: {fact:?}"))
}

pub(super) fn check_notify_fact(
    incidents: &State,
    state: &notify::state::State,
    fact: &notify::Fact,
) -> Option<String> {
    if let notify::Fact::FormatEnabled { format, .. } = fact {
        return (*format > incidents.format)
            .then(|| format!("enabled format {format} before the incidents stage"));
    }
    is_legacy(state.format).then(|| format!("decided before the migration: {fact:?}"))
}

pub(super) fn check_upgraded(incidents: &State, notify: &notify::state::State) -> Option<String> {
    let formats = [incidents.format, notify.format];
    (formats != [NEWEST; 2]).then(|| format!("the stages ended in formats {formats:?}"))
}

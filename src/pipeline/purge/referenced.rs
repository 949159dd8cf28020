//! Finds the events that the state still refers to.

use std::collections::{BTreeMap, BTreeSet};

use pd_domain::event::EventAddress;
use pd_domain::state::State;
use pd_store::journal::Seq;
use uuid::Uuid;

use crate::pacer::{Error, Pace};

/// Number of incidents checked per step. A step takes about a millisecond.
const SLICE: usize = 2_000;

/// Referenced events, keyed by intake, then by the entry's slot, then by index within the entry.
pub(super) type Referenced = BTreeMap<Uuid, BTreeMap<u64, BTreeSet<u32>>>;

/// Finds the events in `ranges` that the state refers to, namely quarantined events and the first and latest event
/// of each alert.
pub(super) async fn find(
    state: &State,
    ranges: &BTreeMap<Uuid, (Seq, Seq)>,
    pace: &mut Pace,
) -> Result<Referenced, Error> {
    let mut found = Referenced::new();
    for quarantined in state.quarantine.iter().filter(|quarantined| !quarantined.command) {
        insert_if_in_range(&mut found, ranges, quarantined.address);
    }
    let mut incidents = state.incidents.values();
    let mut more = true;
    while more {
        more = pace
            .step(async {
                for _ in 0..SLICE {
                    let Some(incident) = incidents.next() else { return Ok(false) };
                    incident.events().for_each(|address| insert_if_in_range(&mut found, ranges, address));
                }
                Ok(true)
            })
            .await?;
    }
    Ok(found)
}

fn insert_if_in_range(found: &mut Referenced, ranges: &BTreeMap<Uuid, (Seq, Seq)>, address: EventAddress) {
    let in_range =
        ranges.get(&address.intake).is_some_and(|(from, to)| (from.0..to.0).contains(&address.seq));
    if in_range {
        found.entry(address.intake).or_default().entry(address.seq).or_default().insert(address.index);
    }
}

//! Recognizes incidents that the database has archived while a server was cut off.
//!
//! That server still has them as open, and no peer has the resolved versions to merge them with. They would page
//! again, or absorb the next incident for the same alert.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use pd_base::mutants::{self, Mutant};
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::LocalState;
use crate::access::actor::Agent;
use crate::decide::draft::Draft;
use crate::decide::notifications::{information, publish};
use crate::decide::paging::{hold, page};
use crate::decide::{Decision, events};
use crate::event::EventExcerpt;
use crate::event::source_order::CLOCK_SKEW_MAX;
use crate::fact::Fact;
use crate::id::IncidentNumber;
use crate::incident::opening::Cause;
use crate::incident::{Alert, EscalateReason, Incident, ResolveReason};
use crate::notification::progress::{PageTransfer, ReplacedPages};
use crate::state::State;
use crate::system::outage::Reservation;

/// The incidents that were in the archive when a server lost the database: all old ones, with a few exceptions.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct ArchivedIncidents {
    /// The highest number in the database.
    highest: u64,
    /// Each of them was resolved by this time.
    cutoff: Timestamp,
    /// Old incidents that were still in the state.
    live: BTreeSet<IncidentNumber>,
    /// An incident with a reserved number may never have reached the database, unless it is in `merged`.
    reservations: Vec<Reservation>,
    /// The incidents from recent outages, with the latest trigger that was merged.
    merged: BTreeMap<IncidentNumber, Timestamp>,
}

impl ArchivedIncidents {
    /// `state` must come from the database. `cutoff` is the time of that state, less the retention period.
    pub fn of(state: &State, cutoff: Timestamp) -> Self {
        let old = state.incidents.values().filter(|incident| incident.created_at <= cutoff);
        let mut merged = BTreeMap::new();
        for handled in state.outages.triggers.values().filter(|handled| handled.first_at <= cutoff) {
            let latest_at = merged.entry(handled.alert.number).or_default();
            *latest_at = handled.latest_at.max(*latest_at);
        }
        Self {
            highest: state.incidents_total,
            cutoff,
            live: old.map(|incident| incident.number).collect(),
            reservations: state.outages.reservations.values().copied().collect(),
            merged,
        }
    }

    pub fn contains(&self, incident: &Incident) -> bool {
        let number = incident.number;
        let is_reserved = self.reservations.iter().any(|reserved| reserved.contains(number.get()));
        let was_stored = number.get() <= self.highest && (!is_reserved || self.merged.contains_key(&number));
        was_stored
            && incident.created_at <= self.cutoff
            && !self.live.contains(&number)
            && !mutants::is(Mutant::ArchivedIncidentsKept)
    }

    pub(super) fn is_newer_than(&self, other: &Self) -> bool {
        (self.highest, self.cutoff) > (other.highest, other.cutoff)
    }

    /// Removes these incidents from a local state. A trigger that the database has not seen may have come after the
    /// resolve, so it gets a new incident.
    pub(super) fn remove_from(&self, local: &LocalState, now: Timestamp) -> Decision {
        let state = &local.incidents;
        let outdated: Vec<_> = state.incidents.values().filter(|incident| self.contains(incident)).collect();
        let mut draft = Draft::new(state, now);
        for incident in &outdated {
            remove(&mut draft, incident);
        }
        // Everyone was told of the resolves long ago.
        let announced = draft.state.clone();
        for incident in outdated {
            let merged_until = self.merged.get(&incident.number).copied().unwrap_or_default();
            let seen_until = merged_until.max(local.synced.at.plus(CLOCK_SKEW_MAX));
            for alert in
                incident.alerts.iter().filter(|alert| alert.is_open() && alert.latest_at > seen_until)
            {
                open_successor(&mut draft, incident, alert);
            }
        }
        page::decide(&mut draft);
        information::decide(&mut draft, &announced);
        publish::decide(&mut draft, &announced);
        draft.finish()
    }
}

/// Removes an incident from a local state, with its pages.
pub(super) fn remove(draft: &mut Draft, incident: &Incident) {
    let number = incident.number;
    draft.emit(Fact::PagesTransferred(Box::new(PageTransfer {
        number,
        replaces: ReplacedPages::All,
        continued: Vec::new(),
        pages: Vec::new(),
        pages_total: draft.state.pages_total,
    })));
    events::resolve(draft, number, Agent::Service(incident.service), ResolveReason::ResolvedEarlier);
    if let Some(revision) = draft.incident(number).map(|resolved| resolved.revision) {
        draft.emit(Fact::IncidentArchived { number, revision });
    }
}

/// Opens an incident for the alert's latest trigger, which the archived incident has counted as a repeat.
fn open_successor(draft: &mut Draft, archived: &Incident, alert: &Alert) {
    let Some(service) = draft.state.services.get(&archived.service).map(Arc::clone) else { return };
    let severity = alert.severity();
    let cause = Cause::Event {
        integration: alert.integration,
        dedup_key: alert.dedup_key.clone(),
        digest: EventExcerpt { severity, ..alert.digest.clone() },
        accepted_at: alert.latest_at,
        address: alert.latest,
    };
    let mut opened = events::new_incident(draft, &service, service.urgency(Some(severity), draft.now), cause);
    opened.at = draft.event_time(alert.latest_at);
    let number = opened.number;
    draft.emit(Fact::IncidentOpened(Box::new(opened)));
    hold::enter_or_hold(
        draft,
        number,
        archived.hold.clone(),
        EscalateReason::Opened,
        Agent::Service(service.id),
    );
}

//! Derives what happened to an incident by comparing its current state with the last known one. Performs no I/O.

use std::collections::{BTreeMap, BTreeSet};

use pd_base::time::Timestamp;
use pd_wire::rest::incident::{Incident, IncidentStatus};

#[derive(Clone, Copy, PartialEq, Eq, Debug, strum::IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub(super) enum IncidentChange {
    Opened,
    Acknowledged,
    /// Triggered again after being acknowledged or resolved.
    Triggered,
    Resolved,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Status {
    /// The incident is on hold and does not page anyone.
    Held,
    Triggered,
    Acknowledged,
}

/// The last known state of the open incidents.
#[derive(Debug, Default)]
pub(super) struct Tracker {
    known: BTreeMap<String, Status>,
    /// When tracking started. An incident that is already resolved when first seen is reported only if it was
    /// opened after this time.
    started_at: Option<Timestamp>,
    /// Known incidents that the current sync has not yet confirmed as open, or `None` if no sync is in progress.
    unconfirmed: Option<BTreeSet<String>>,
    /// Whether the first sync is complete.
    synced: bool,
}

impl Tracker {
    /// Starts a sync. The caller then passes every open incident to `observe`.
    pub(super) fn start_sync(&mut self, started_at: Timestamp) {
        self.started_at.get_or_insert(started_at);
        self.unconfirmed = Some(self.known.keys().cloned().collect());
    }

    /// Whether the first sync has yet to complete.
    pub(super) fn is_first_sync(&self) -> bool {
        !self.synced
    }

    /// Number of open incidents that are not held.
    pub(super) fn open_count(&self) -> usize {
        self.known.values().filter(|status| **status != Status::Held).count()
    }

    /// Finishes a sync and returns the IDs of the incidents that it did not confirm as open.
    pub(super) fn finish_sync(&mut self) -> BTreeSet<String> {
        self.synced = true;
        self.unconfirmed.take().unwrap_or_default()
    }

    /// Records the current state of an incident and returns the changes since it was last seen.
    pub(super) fn observe(&mut self, incident: &Incident) -> Vec<IncidentChange> {
        let id = &incident.head.id;
        if let Some(unconfirmed) = &mut self.unconfirmed {
            unconfirmed.remove(id);
        }
        let known = self.known.get(id).copied();
        let status = match incident.status.known() {
            Some(IncidentStatus::Triggered) if incident.hold.is_some() => Some(Status::Held),
            Some(IncidentStatus::Triggered) => Some(Status::Triggered),
            Some(IncidentStatus::Acknowledged) => Some(Status::Acknowledged),
            Some(IncidentStatus::Resolved) | None => None,
        };
        match status {
            Some(status) => _ = self.known.insert(id.to_owned(), status),
            None => _ = self.known.remove(id),
        }
        if !self.synced {
            return Vec::new();
        }
        use IncidentChange::{Acknowledged, Opened, Resolved, Triggered};
        match (known, status) {
            (None | Some(Status::Held), Some(Status::Triggered)) => vec![Opened],
            (None | Some(Status::Held), Some(Status::Acknowledged)) => vec![Opened, Acknowledged],
            // The incident was opened and resolved between two updates.
            (None, None) if self.is_new(incident) => vec![Opened, Resolved],
            (None | Some(Status::Held), Some(Status::Held) | None) => Vec::new(),
            (Some(Status::Acknowledged), Some(Status::Triggered)) => vec![Triggered],
            (Some(Status::Triggered), Some(Status::Acknowledged)) => vec![Acknowledged],
            (Some(Status::Triggered | Status::Acknowledged), None) => vec![Resolved],
            (Some(Status::Triggered | Status::Acknowledged), Some(_)) => Vec::new(),
        }
    }

    fn is_new(&self, incident: &Incident) -> bool {
        let created = Timestamp::parse(&incident.created_at);
        // Incident timestamps have a resolution of one second.
        let second = std::time::Duration::from_secs(1);
        created.is_some_and(|at| self.started_at.is_some_and(|started_at| started_at <= at.plus(second)))
            && incident.hold.is_none()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use pd_wire::tolerant;
    use serde_json::{Value, json};

    use super::*;

    fn incident(id: &str, status: &str, created_at: &str) -> Incident {
        let hold = if status == "held" { json!({"type": "paused"}) } else { Value::Null };
        let status = if status == "held" { "triggered" } else { status };
        tolerant::read(&json!({"id": id, "status": status, "created_at": created_at, "hold": hold})).unwrap()
    }

    const BEFORE: &str = "2026-01-05T06:00:00Z";
    const AFTER: &str = "2026-01-05T08:00:00Z";

    fn tracker() -> Tracker {
        let mut tracker = Tracker::default();
        tracker.start_sync(Timestamp::parse("2026-01-05T07:00:00Z").unwrap_or(Timestamp::EPOCH));
        for (id, status) in [("t", "triggered"), ("a", "acknowledged"), ("h", "held")] {
            assert!(tracker.is_first_sync());
            assert_eq!(tracker.observe(&incident(id, status, BEFORE)), []);
        }
        assert_eq!(
            (tracker.open_count(), tracker.finish_sync().len(), tracker.is_first_sync()),
            (2, 0, false)
        );
        tracker
    }

    #[test]
    fn reports_status_transitions() {
        for (id, statuses, created_at, expected) in [
            (
                "n",
                vec!["triggered", "acknowledged", "triggered", "resolved"],
                AFTER,
                vec!["opened", "acknowledged", "triggered", "resolved"],
            ),
            ("n", vec!["triggered", "triggered"], AFTER, vec!["opened"]),
            ("n", vec!["acknowledged"], AFTER, vec!["opened", "acknowledged"]),
            ("n", vec!["resolved"], AFTER, vec!["opened", "resolved"]),
            ("n", vec!["held", "held", "resolved"], AFTER, vec![]),
            ("n", vec!["held", "triggered"], AFTER, vec!["opened"]),
            // A note was added to an incident that was resolved long ago.
            ("n", vec!["resolved"], BEFORE, vec![]),
            // The incident was reopened.
            ("n", vec!["triggered"], BEFORE, vec!["opened"]),
            ("t", vec!["triggered", "resolved", "triggered"], BEFORE, vec!["resolved", "opened"]),
            ("a", vec!["acknowledged", "resolved"], BEFORE, vec!["resolved"]),
            ("h", vec!["triggered", "held"], BEFORE, vec!["opened"]),
        ] {
            let mut tracker = tracker();
            let reported: Vec<_> = statuses
                .iter()
                .flat_map(|status| tracker.observe(&incident(id, status, created_at)))
                .map(<&str>::from)
                .collect();
            assert_eq!(reported, expected, "{id} {statuses:?}");
        }
    }

    #[test]
    fn resync_reports_missed_changes() {
        let mut tracker = tracker();
        tracker.start_sync(Timestamp::EPOCH);
        assert_eq!(tracker.observe(&incident("t", "acknowledged", BEFORE)), [IncidentChange::Acknowledged]);
        assert_eq!(tracker.observe(&incident("n", "triggered", AFTER)), [IncidentChange::Opened]);
        assert_eq!(tracker.observe(&incident("h", "held", BEFORE)), []);
        let unconfirmed: Vec<_> = tracker.finish_sync().into_iter().collect();
        assert_eq!(unconfirmed, ["a"]);
        assert_eq!(tracker.observe(&incident("a", "resolved", BEFORE)), [IncidentChange::Resolved]);
    }
}

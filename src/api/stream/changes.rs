//! Computes the differences between two states, so that the stream can send them to clients. Performs no I/O.

use std::collections::BTreeSet;

use imbl::ordmap::DiffItem;
use pd_base::time::Timestamp;
use pd_domain::id::IncidentNumber;
use pd_domain::incident::{Incident, LogEntryKind};
use pd_domain::state::State;

/// The set of changed objects. Only their IDs are kept, because the stream always sends the latest content.
#[derive(Clone, PartialEq, Debug, Default)]
pub(super) struct Changes {
    /// New or changed incidents.
    pub(super) incidents: BTreeSet<IncidentNumber>,
    /// Incidents that moved to the archive.
    pub(super) archived: BTreeSet<IncidentNumber>,
    /// New or changed log entries, in chronological order.
    pub(super) entries: BTreeSet<(Timestamp, IncidentNumber, u32)>,
    /// Whether any service, or its number of open incidents, has changed.
    pub(super) services: bool,
    /// Whether anything that determines who is on call has changed.
    pub(super) oncalls: bool,
    /// Number of new events.
    pub(super) events: u64,
}

impl Changes {
    pub(super) fn between(old: &State, new: &State) -> Self {
        let mut changes = Self {
            services: !old.services.ptr_eq(&new.services)
                || !old.open_counts.ptr_eq(&new.open_counts)
                || !old.windows.ptr_eq(&new.windows),
            oncalls: !old.policies.ptr_eq(&new.policies)
                || !old.schedules.ptr_eq(&new.schedules)
                || !old.users.ptr_eq(&new.users)
                || !old.calendars.ptr_eq(&new.calendars),
            ..Self::default()
        };
        // A merge moves alerts from one incident to another, so the number of new events can only be derived from
        // the total across all incidents.
        let mut counts = EventCounts::default();
        for item in old.incidents.diff(&new.incidents) {
            match item {
                DiffItem::Add(_, new) => {
                    counts.add(None, new);
                    changes.add_incident(None, new);
                }
                DiffItem::Update { old: (_, old), new: (_, new) } => {
                    counts.add(Some(old), new);
                    changes.add_incident(Some(old), new);
                }
                DiffItem::Remove(number, _) => {
                    changes.archived.insert(*number);
                }
            }
        }
        // There is nothing to compare with until the installation has been set up and its state loaded.
        if old.account.is_some() {
            let dropped = new.dropped_total.saturating_sub(old.dropped_total);
            changes.events = counts.total().saturating_add(dropped);
        }
        changes
    }

    fn add_incident(&mut self, old: Option<&Incident>, new: &Incident) {
        self.incidents.insert(new.number);
        let mut before = old.into_iter().flat_map(Incident::log_entries).peekable();
        for (index, entry) in new.log_entries() {
            while before.next_if(|(earlier, _)| *earlier < index).is_some() {}
            let is_unchanged =
                before.next_if(|(old_index, old_entry)| *old_index == index && *old_entry == entry).is_some();
            // The marker for omitted old entries is not new activity, so it is not sent.
            if !is_unchanged && !matches!(entry.what, LogEntryKind::Omitted { .. }) {
                self.entries.insert((entry.at, new.number, index));
            }
        }
    }

    /// Merges a later set of changes into this one.
    pub(super) fn extend(&mut self, later: &Self) {
        self.incidents.extend(&later.incidents);
        self.archived.extend(&later.archived);
        self.incidents.retain(|number| !later.archived.contains(number));
        self.archived.retain(|number| !later.incidents.contains(number));
        self.entries.extend(&later.entries);
        self.services |= later.services;
        self.oncalls |= later.oncalls;
        self.events = self.events.saturating_add(later.events);
    }

    /// Returns the number of changed incidents and log entries.
    pub(super) fn len(&self) -> usize {
        self.incidents.len() + self.archived.len() + self.entries.len()
    }
}

/// The total event count of all alerts, before and after a change.
#[derive(Default)]
struct EventCounts {
    before: u64,
    after: u64,
}

impl EventCounts {
    fn add(&mut self, old: Option<&Incident>, new: &Incident) {
        let events = |incident: &Incident| -> u64 {
            let unmoved = incident.alerts.iter().filter(|alert| alert.moved.is_none());
            unmoved.map(|alert| alert.events).fold(0, u64::saturating_add)
        };
        self.before = self.before.saturating_add(old.map_or(0, events));
        self.after = self.after.saturating_add(events(new));
    }

    fn total(&self) -> u64 {
        self.after.saturating_sub(self.before)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::sync::Arc;

    use serde_json::json;

    use super::*;
    use pd_domain::access::actor::Agent;
    use pd_domain::id::AlertPosition;
    use pd_domain::id::{IdKey, UserId};
    use pd_domain::incident::{Alert, LogEntry};
    use pd_domain::state::Account;

    fn at(seconds: i64) -> Timestamp {
        Timestamp::from_millis(1_767_225_600_000 + seconds * 1_000)
    }

    fn alert(events: u64) -> Alert {
        let address = json!({"door": uuid::Uuid::nil(), "seq": 1, "index": 0});
        serde_json::from_value(json!({
            "integration": "PINTEGR", "dedup_key": "k", "created_at": at(0), "latest_at": at(0), "events": events,
            "digest": {"summary": "s", "source": "s", "severity": "critical"}, "first": address, "latest": address,
        }))
        .unwrap()
    }

    fn incident(number: u64, alerts: Vec<Alert>, timeline: &[(i64, LogEntryKind)]) -> Arc<Incident> {
        let timeline: Vec<LogEntry> = timeline
            .iter()
            .map(|(second, what)| LogEntry { at: at(*second), agent: Agent::Account, what: what.clone() })
            .collect();
        let incident = serde_json::from_value(json!({
            "number": number, "title": "t", "service": "PSERVIC", "urgency": "high", "policy": "PPOLICY",
            "status": "triggered", "created_at": at(0), "updated_at": at(0), "status_changed_at": at(0),
            "status_changed_by": "account", "assignments": [], "acknowledgements": [],
            "escalation": {"level": 1, "round": 0}, "alerts": alerts, "timeline": timeline, "revision": 1,
        }));
        Arc::new(incident.unwrap())
    }

    fn state(incidents: &[Arc<Incident>], dropped: u64) -> State {
        State {
            account: Some(Account {
                id_key: IdKey::new([1, 2]),
                id_shifts: Vec::new(),
                default_user_role: None,
                founded_at: at(0),
                fallback_user: "PUSER12".parse::<UserId>().unwrap(),
                epoch: 0,
            }),
            incidents: incidents.iter().map(|incident| (incident.number, Arc::clone(incident))).collect(),
            dropped_total: dropped,
            ..State::default()
        }
    }

    /// Formats changes compactly, such as `1,2 gone 3; 1/0 1/1; 4 events`.
    fn describe(changes: &Changes) -> String {
        let numbers = |set: &BTreeSet<IncidentNumber>| {
            set.iter().map(|number| number.get().to_string()).collect::<Vec<_>>().join(",")
        };
        let entries = changes.entries.iter().map(|(_, number, index)| format!("{}/{index}", number.get()));
        format!(
            "{} gone {}; {}; {} events",
            numbers(&changes.incidents),
            numbers(&changes.archived),
            entries.collect::<Vec<_>>().join(" "),
            changes.events
        )
    }

    #[test]
    fn diff_contains_only_changed_incidents_and_entries() {
        let opened = (0, LogEntryKind::Triggered { alert: Some(0) });
        let acked = (5, LogEntryKind::Acknowledged);
        let repeats = |count| (3, LogEntryKind::Repeated { alert: 0, count, last_at: at(4) });
        let omitted = |count| (1, LogEntryKind::Omitted { count });
        let moved =
            Alert { moved: Some(AlertPosition { number: IncidentNumber::new(2), index: 1 }), ..alert(3) };
        let one = incident(1, vec![alert(3)], std::slice::from_ref(&opened));
        let two = incident(2, vec![alert(1)], std::slice::from_ref(&opened));
        let both = || vec![one.clone(), two.clone()];
        let with = |first: Arc<Incident>| vec![first, two.clone()];
        for (case, old, new, expected) in [
            ("nothing", both(), both(), " gone ; ; 0 events"),
            ("opened", vec![], both(), "1,2 gone ; 1/0 2/0; 4 events"),
            ("archived", both(), vec![two.clone()], " gone 1; ; 0 events"),
            (
                "acknowledged",
                both(),
                with(incident(1, vec![alert(3)], &[opened.clone(), acked.clone()])),
                "1 gone ; 1/1; 0 events",
            ),
            (
                "repeated",
                with(incident(1, vec![alert(4)], &[opened.clone(), repeats(3), acked.clone()])),
                with(incident(1, vec![alert(9)], &[opened.clone(), repeats(8), acked.clone()])),
                "1 gone ; 1/1; 5 events",
            ),
            (
                "cut",
                with(incident(1, vec![], &[opened.clone(), repeats(1), acked.clone(), acked.clone()])),
                with(incident(1, vec![], &[opened.clone(), omitted(2), acked.clone(), acked.clone()])),
                "1 gone ; 1/4; 0 events",
            ),
            (
                "merged",
                both(),
                vec![
                    incident(1, vec![moved], std::slice::from_ref(&opened)),
                    incident(2, vec![alert(1), alert(3)], std::slice::from_ref(&opened)),
                ],
                "1,2 gone ; ; 0 events",
            ),
        ] {
            assert_eq!(describe(&Changes::between(&state(&old, 0), &state(&new, 0))), expected, "{case}");
        }
        let dropped = Changes::between(&state(&both(), 2), &state(&both(), 5));
        assert_eq!((dropped.events, dropped.len()), (3, 0));
        // Loading the state for the first time must not count its existing events as new.
        assert_eq!(Changes::between(&State::default(), &state(&both(), 5)).events, 0);
    }

    #[test]
    fn diff_detects_service_and_on_call_changes() {
        let old = state(&[], 0);
        let mut new = old.clone();
        let flags = |new: &State| {
            let changes = Changes::between(&old, new);
            (changes.services, changes.oncalls)
        };
        assert_eq!(flags(&new), (false, false));
        new.open_counts.insert("PSERVIC".parse().unwrap(), pd_domain::state::OpenCount::default());
        assert_eq!(flags(&new), (true, false));
        let mut new = old.clone();
        let schedule =
            json!({"id": "PSCHEDU", "name": "s", "time_zone": "UTC", "layers": [], "created_at": 0});
        new.schedules.insert(Arc::new(serde_json::from_value(schedule).unwrap()));
        assert_eq!(flags(&new), (false, true));
    }
}

//! The in-memory archive index, built by applying the entries of its journal in order.

use imbl::OrdMap;
use pd_domain::id::IncidentNumber;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::archive::facets::Facets;
use crate::archive::index::Index;
use crate::journal::{Error, Seq};

/// One entry in the index's journal. Empty fields are not serialized.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub(super) struct Change {
    /// Incidents whose documents are stored under this entry's ID.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) kept: Vec<Facets>,
    /// Incidents that have expired.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) dropped: Vec<IncidentNumber>,
    /// Days that have received their first events. Each day is numbered from the Unix epoch.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) days: Vec<i32>,
    /// Days that no longer have any events.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) past_days: Vec<i32>,
    /// All events up to and including this one have expired.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) mark: Option<EventPosition>,
}

/// The position of an event in expiry order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub(crate) struct EventPosition {
    /// When the event was accepted, in milliseconds since the Unix epoch.
    pub(crate) accepted_at: i64,
    #[serde(rename = "door")]
    pub(crate) intake: Uuid,
    pub(crate) seq: i64,
    pub(crate) item: i32,
}

impl EventPosition {
    /// Returns a position just before every event that was accepted at `accepted_at`.
    pub(super) fn before(accepted_at: i64) -> Self {
        Self {
            accepted_at: accepted_at.saturating_sub(1),
            intake: Uuid::max(),
            seq: i64::MAX,
            item: i32::MAX,
        }
    }

    pub(super) const START: EventPosition =
        EventPosition { accepted_at: i64::MIN, intake: Uuid::nil(), seq: 0, item: 0 };
}

/// Identifies the current stored document of an incident.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct DocumentVersion {
    pub(super) revision: u32,
    /// The index entry that refers to the document.
    seq: Seq,
}

/// An index entry that is still needed, because it refers to the current document of at least one incident.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Put {
    id: Uuid,
    incidents: u32,
}

/// The index as of one position in its journal. Cloning is O(1).
#[derive(Clone, Debug, Default)]
pub(super) struct Catalog {
    pub(super) index: Index,
    documents: OrdMap<IncidentNumber, DocumentVersion>,
    puts: OrdMap<Seq, Put>,
    /// The days that have events, each with the entry that added it.
    days: OrdMap<i32, Seq>,
    mark: Option<(EventPosition, Seq)>,
    /// The position of the next entry to read.
    pub(super) next: Seq,
}

impl Catalog {
    /// Creates an empty index that starts reading its journal at position `next`.
    pub(super) fn from(next: Seq) -> Self {
        Self { next, ..Self::default() }
    }

    /// Whether `facets` has a higher revision than the archived version of its incident. Also returns `true` if the
    /// incident is not archived yet.
    pub(super) fn is_newer(&self, facets: &Facets) -> bool {
        self.documents.get(&facets.number).is_none_or(|version| version.revision < facets.revision)
    }

    /// Returns the revision of an archived incident, and the ID under which its document is stored.
    pub(super) fn document(&self, number: IncidentNumber) -> Option<(u32, Uuid)> {
        let version = self.documents.get(&number)?;
        Some((version.revision, self.puts.get(&version.seq)?.id))
    }

    pub(super) fn has_day(&self, day: i32) -> bool {
        self.days.contains_key(&day)
    }

    /// The days that have events, in order.
    pub(super) fn days(&self) -> impl Iterator<Item = i32> {
        self.days.keys().copied()
    }

    /// Returns the position up to which events have expired.
    pub(super) fn mark(&self) -> EventPosition {
        self.mark.map_or(EventPosition::START, |(mark, _)| mark)
    }

    /// Returns the position of the oldest entry that the index still depends on.
    pub(super) fn oldest(&self) -> Seq {
        let put = self.puts.get_min().map(|(seq, _)| *seq);
        let day = self.days.values().min().copied();
        let mark = self.mark.map(|(_, seq)| seq);
        [put, day, mark].into_iter().flatten().min().unwrap_or(self.next)
    }

    /// Applies the next entry.
    pub(super) fn apply(&mut self, id: Uuid, body: &[u8]) -> Result<(), Error> {
        let seq = self.next;
        let change: Change = serde_json::from_slice(body)
            .map_err(|error| Error::Damaged(format!("archive index entry {seq}: {error}")))?;
        for facets in change.kept {
            if self.is_newer(&facets) {
                self.remove(facets.number);
                self.puts.entry(seq).or_insert(Put { id, incidents: 0 }).incidents += 1;
                self.documents.insert(facets.number, DocumentVersion { revision: facets.revision, seq });
                self.index.insert(facets);
            }
        }
        for number in change.dropped {
            self.remove(number);
            self.index.remove(number);
        }
        for day in change.days {
            self.days.entry(day).or_insert(seq);
        }
        for day in change.past_days {
            self.days.remove(&day);
        }
        self.mark = change.mark.map(|mark| (mark, seq)).or(self.mark);
        self.next = seq.next();
        Ok(())
    }

    fn remove(&mut self, number: IncidentNumber) {
        let Some(version) = self.documents.remove(&number) else { return };
        if let Some(put) = self.puts.get_mut(&version.seq) {
            put.incidents -= 1;
            if put.incidents == 0 {
                self.puts.remove(&version.seq);
            }
        }
    }
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "tests")]
mod tests {
    use pd_base::time::Timestamp;
    use pd_domain::user::Urgency;

    use super::*;

    fn facets(number: u64, revision: u32) -> Facets {
        Facets {
            number: IncidentNumber::new(number),
            revision,
            service: "PSV0001".parse().unwrap(),
            urgency: Urgency::High,
            created_at: Timestamp::EPOCH,
            resolved_at: Timestamp::EPOCH,
            users: vec!["PUS0001".parse().unwrap()],
            keys: Vec::new(),
        }
    }

    fn fold(changes: &[Change]) -> Catalog {
        let mut catalog = Catalog::default();
        for (n, change) in (0..).zip(changes) {
            catalog.apply(Uuid::from_u128(n), &serde_json::to_vec(change).unwrap()).unwrap();
        }
        catalog
    }

    #[test]
    fn highest_revision_supersedes_earlier_index_entries() {
        let kept = |revisions: &[(u64, u32)]| Change {
            kept: revisions.iter().map(|(number, revision)| facets(*number, *revision)).collect(),
            ..Change::default()
        };
        let dropped = |number| Change { dropped: vec![IncidentNumber::new(number)], ..Change::default() };
        let changes =
            [kept(&[(1, 1), (2, 1)]), kept(&[(1, 2)]), kept(&[(1, 2), (1, 1)]), dropped(2), dropped(9)];
        let found = |upto: usize| {
            let catalog = fold(&changes[..upto]);
            let put_id = |number| catalog.document(IncidentNumber::new(number)).map(|(_, id)| id.as_u128());
            ([put_id(1), put_id(2)], catalog.oldest().0, catalog.index.len())
        };
        assert_eq!(found(1), ([Some(0), Some(0)], 0, 2));
        assert_eq!(found(2), ([Some(1), Some(0)], 0, 2));
        assert_eq!(found(3), ([Some(1), Some(0)], 0, 2));
        assert_eq!(found(4), ([Some(1), None], 1, 1));
        assert_eq!(found(5), ([Some(1), None], 1, 1));
    }

    #[test]
    fn entries_needed_for_event_expiry_are_not_truncated() {
        let days = |days: &[i32], past: &[i32]| Change {
            days: days.to_vec(),
            past_days: past.to_vec(),
            ..Change::default()
        };
        let mark = Change { mark: Some(EventPosition::before(7)), ..Change::default() };
        let changes = [days(&[3], &[]), days(&[3, 4], &[]), mark, days(&[], &[3]), days(&[], &[4])];
        let oldest: Vec<u64> = (1..=5).map(|upto| fold(&changes[..upto]).oldest().0).collect();
        assert_eq!(oldest, [0, 0, 0, 1, 2]);
        assert_eq!(fold(&changes[..2]).mark(), EventPosition::START);
        assert_eq!(fold(&changes).mark().accepted_at, 6);
        assert!(fold(&[]).apply(Uuid::nil(), b"{").is_err());
    }
}

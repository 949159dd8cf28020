//! Encodes an installation's `Q` IDs so that they are never reused, even after a restore.
//!
//! A backup has no record of the incidents that were opened after it was taken, so their numbers are assigned again
//! after a restore. Skipping a large range of numbers is not an option, because people type them and they must stay
//! small. Instead, each restore adds an offset to the numbers of later incidents before they are encoded as IDs.
//! The offset is derived from the clock, which is the only thing that differs when the same backup is restored
//! twice.

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use crate::id::{IdKey, IncidentNumber, LongId, NUMBER_BITS};

/// The time from which ticks are counted (2020-01-01), in milliseconds since the Unix epoch.
const ORIGIN_MILLIS: i64 = 1_577_836_800_000;

/// The length of a tick. Each tick reserves one incident number, so IDs stay unique as long as fewer than 100
/// incidents per second are opened on average between restores.
const TICK_MILLIS: u64 = 10;

/// The highest tick. It is not reached before 2105 unless the clock is wrong. The numbers above it are reserved for
/// incidents that are opened after a restore at that tick.
const LAST_TICK: u64 = (1 << NUMBER_BITS) - (1 << 32);

/// Minimum number of IDs that a restore skips, in case the clock is behind.
const SKIP_MIN: u64 = 1_000_000;

/// The highest offset for configuration objects, reached in 2083. It leaves over 100 million IDs for later objects.
const OBJECT_OFFSET_MAX: u64 = 2_000_000_000;

/// Starting with incident `first`, IDs encode the incident's number plus `offset`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct IdShift {
    pub first: IncidentNumber,
    pub offset: u64,
}

impl IdShift {
    /// Returns the offset for the IDs of configuration objects that are created after this shift. There are fewer such
    /// IDs, so only one is reserved per second.
    pub(crate) fn object_offset(self) -> u64 {
        (self.offset / (1000 / TICK_MILLIS)).min(OBJECT_OFFSET_MAX)
    }
}

/// Encodes and decodes the IDs of incidents, alerts and log entries.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct LongIds {
    pub(crate) key: IdKey,
    /// The shifts that restores have added, oldest first.
    pub(crate) shifts: Vec<IdShift>,
}

impl LongIds {
    pub fn encode(&self, id: LongId) -> String {
        self.key.encode(renumbered(id, |number| self.shifted(number)))
    }

    /// Decodes an ID. Returns `None` if the ID does not belong to this installation, or if its incident was lost in
    /// a restore.
    pub fn decode(&self, text: &str) -> Option<LongId> {
        let encoded = self.key.decode(text)?;
        let id = renumbered(encoded, |shifted| {
            let shift = self.shifts.iter().rfind(|shift| shift.first.get() + shift.offset <= shifted);
            shifted - shift.map_or(0, |shift| shift.offset)
        });
        (renumbered(id, |number| self.shifted(number)) == encoded).then_some(id)
    }

    /// Returns a shift that gives previously unused IDs to incident `first` and all later incidents.
    pub(crate) fn next_shift(&self, first: IncidentNumber, now: Timestamp) -> IdShift {
        let ticks = u64::try_from(now.as_millis() - ORIGIN_MILLIS).unwrap_or(0) / TICK_MILLIS;
        // Stay ahead of the clock by what earlier restores skipped. Otherwise, soon after one of them, the minimum would
        // decide, and it is the same each time that a backup is restored.
        let skipped = SKIP_MIN * self.shifts.len() as u64;
        let start = (ticks + skipped).min(LAST_TICK).max(self.shifted(first.get()) + SKIP_MIN);
        IdShift { first, offset: start - first.get() }
    }

    fn shifted(&self, number: u64) -> u64 {
        let shift = self.shifts.iter().rfind(|shift| shift.first.get() <= number);
        number.saturating_add(shift.map_or(0, |shift| shift.offset))
    }
}

fn renumbered(id: LongId, change: impl Fn(u64) -> u64) -> LongId {
    let changed = |number: IncidentNumber| IncidentNumber::new(change(number.get()));
    match id {
        LongId::Incident(number) => LongId::Incident(changed(number)),
        LongId::Alert(number, index) => LongId::Alert(changed(number), index),
        LongId::LogEntry(number, index) => LongId::LogEntry(changed(number), index),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: i64 = 1_800_000_000_000;

    fn restored(backup: &LongIds, incidents: u64, at: i64) -> LongIds {
        let mut ids = backup.clone();
        ids.shifts.push(backup.next_shift(IncidentNumber::new(incidents + 1), Timestamp::from_millis(at)));
        ids
    }

    #[test]
    fn ids_are_never_reused_after_a_restore() {
        let original = LongIds { key: IdKey::new([1, 2]), shifts: Vec::new() };
        let first = restored(&original, 3, NOW);
        let same_backup_again = restored(&original, 3, NOW + 60_000);
        let with_wrong_clock = restored(&first, 5, 0);
        let later_backup = restored(&first, 5, NOW + 60_000);
        let later_backup_again = restored(&first, 5, NOW + 120_000);
        for (before, after, kept) in [
            (&original, &first, 3),
            (&first, &same_backup_again, 3),
            (&first, &with_wrong_clock, 5),
            (&original, &with_wrong_clock, 3),
            (&first, &later_backup, 5),
            (&later_backup, &later_backup_again, 5),
        ] {
            for number in (1..=20).map(IncidentNumber::new) {
                for id in [LongId::Incident(number), LongId::Alert(number, 1), LongId::LogEntry(number, 2)] {
                    assert_eq!(after.decode(&after.encode(id)), Some(id));
                    let old = before.encode(id);
                    if number.get() <= kept {
                        assert_eq!(after.encode(id), old);
                    } else {
                        assert_eq!(after.decode(&old), None, "{id:?}");
                    }
                }
            }
        }
    }
}

//! Time zones and local time. The time zone database is bundled, so that all replicas compute the same local times.

use jiff::civil::DateTime;
use jiff::tz::{AmbiguousOffset, Offset, TimeZone, TimeZoneDatabase};

use crate::time::Timestamp;

/// A time zone.
#[derive(Clone, Debug)]
pub struct Zone(TimeZone);

/// A local time that does not exist because a clock change skips it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("does not exist: the clocks go forward from {from} to {to} on that day")]
pub struct SkippedTime {
    /// The local time at which the clocks change.
    pub from: DateTime,
    /// The local time that the clocks jump to.
    pub to: DateTime,
}

impl From<TimeZone> for Zone {
    fn from(zone: TimeZone) -> Self {
        Self(zone)
    }
}

impl Zone {
    pub fn utc() -> Self {
        Self(TimeZone::UTC)
    }

    /// Looks up a zone by its IANA name, ignoring case.
    pub fn named(name: &str) -> Option<Self> {
        TimeZoneDatabase::bundled().get(name).ok().map(Self)
    }

    /// Looks up a stored zone name. Falls back to UTC if this release no longer recognizes the name.
    pub fn named_or_utc(name: &str) -> Self {
        Self::named(name).unwrap_or_else(Self::utc)
    }

    /// Creates a zone with a fixed UTC offset in seconds. Returns `None` if the offset is out of range.
    pub fn fixed(seconds: i32) -> Option<Self> {
        Offset::from_seconds(seconds).ok().map(|offset| Self(TimeZone::fixed(offset)))
    }

    /// Creates a zone whose UTC offset is initially `before`. Each item in `changes` gives an instant and the
    /// offset that takes effect at that instant. Offsets are in seconds. Returns `None` if a value is out of range.
    pub fn with_transitions(before: i32, changes: &[(Timestamp, i32)]) -> Option<Self> {
        let mut offsets = vec![before];
        let mut kinds = Vec::with_capacity(changes.len());
        for (_, offset) in changes {
            let known = offsets.iter().position(|known| known == offset);
            let kind = known.unwrap_or(offsets.len());
            if known.is_none() {
                offsets.push(*offset);
            }
            kinds.push(u8::try_from(kind).ok()?);
        }
        let times: Vec<_> = changes.iter().map(|(at, _)| at.as_millis().div_euclid(1000)).collect();
        TimeZone::tzif("", &tzif(&offsets, &times, &kinds)).ok().map(Self)
    }

    pub fn time_zone(&self) -> &TimeZone {
        &self.0
    }

    /// Returns the first instant of the local day that contains `at`.
    pub fn start_of_day(&self, at: Timestamp) -> Timestamp {
        self.instant(self.civil(at).date().into())
    }

    /// Whether this zone is UTC, under any of its names.
    pub fn is_utc(&self) -> bool {
        matches!(self.0.iana_name(), Some("UTC" | "Etc/UTC"))
    }

    /// Returns the UTC offset in effect at `at`, in seconds ahead of UTC.
    pub fn offset(&self, at: Timestamp) -> i32 {
        self.0.to_offset(jiff(at)).seconds()
    }

    /// Returns the IANA name, or `UTC` if the zone has none.
    pub fn name(&self) -> &str {
        self.0.iana_name().unwrap_or("UTC")
    }

    /// Returns a display name: the IANA name if there is one, or else the UTC offset in effect at `at`.
    pub fn label(&self, at: Timestamp) -> String {
        let offset = self.0.to_offset(jiff(at));
        match self.0.iana_name() {
            Some("Etc/UTC") => "UTC".to_owned(),
            Some(name) => name.to_owned(),
            None if offset.is_zero() => "UTC".to_owned(),
            None => offset.to_string(),
        }
    }

    /// Returns the local time at the instant `at`.
    pub fn civil(&self, at: Timestamp) -> DateTime {
        self.0.to_datetime(jiff(at))
    }

    /// Returns the first instant at which the local time is `civil` or later.
    pub fn instant(&self, civil: DateTime) -> Timestamp {
        let found = match self.0.to_ambiguous_timestamp(civil).offset() {
            AmbiguousOffset::Unambiguous { offset } | AmbiguousOffset::Fold { before: offset, .. } => {
                offset.to_timestamp(civil)
            }
            AmbiguousOffset::Gap { after, .. } => {
                // Applying the offset from after the gap yields an instant before the gap, so search forward from
                // there.
                after.to_timestamp(civil).map(|before| self.change_after(before, civil))
            }
        };
        found.map_or(Timestamp::MAX, |at| Timestamp::from_millis(at.as_millisecond()))
    }

    /// Converts a local time to an instant. A skipped time is moved forward by the length of the gap, and a
    /// repeated time resolves to its first occurrence. Returns `None` if the result is out of range.
    pub fn instant_after_gap(&self, civil: DateTime) -> Option<Timestamp> {
        let zoned = self.0.to_zoned_datetime(civil).ok()?;
        Some(Timestamp::from_millis(zoned.timestamp().as_millisecond()))
    }

    /// Returns the time of the next clock change, or `None` if there are no more.
    pub fn next_change(&self, after: Timestamp) -> Option<Timestamp> {
        let change = self.0.following(jiff(after)).next()?;
        Some(Timestamp::from_millis(change.timestamp().as_millisecond()))
    }

    /// Returns the first clock change after `before` that moves the local time to `civil` or later.
    fn change_after(&self, before: jiff::Timestamp, civil: DateTime) -> jiff::Timestamp {
        let changes = self.0.following(before).take(4).map(|change| change.timestamp());
        changes.into_iter().find(|at| self.0.to_datetime(*at) >= civil).unwrap_or(before)
    }

    /// Converts a local time that a user entered to an instant. A repeated time resolves to its first occurrence.
    ///
    /// # Errors
    /// Returns an error if a clock change skips this time.
    pub fn exact(&self, civil: DateTime) -> Result<Timestamp, SkippedTime> {
        let at = self.instant(civil);
        let to = self.civil(at);
        if to == civil {
            return Ok(at);
        }
        let AmbiguousOffset::Gap { before, .. } = self.0.to_ambiguous_timestamp(civil).offset() else {
            return Ok(at);
        };
        Err(SkippedTime { from: before.to_datetime(jiff(at)), to })
    }

    /// Formats `at` as ISO 8601 with this zone's offset, to the second: `2026-01-05T08:00:00+01:00`. A zero offset
    /// is written as `Z`.
    pub fn to_iso(&self, at: Timestamp) -> String {
        let at = jiff(at);
        let offset = self.0.to_offset(at);
        let civil = offset.to_datetime(at).strftime("%Y-%m-%dT%H:%M:%S");
        if offset.is_zero() {
            return format!("{civil}Z");
        }
        let minutes = offset.seconds() / 60;
        let sign = if minutes < 0 { '-' } else { '+' };
        format!("{civil}{sign}{:02}:{:02}", minutes.abs() / 60, minutes.abs() % 60)
    }
}

/// Builds a TZif file (RFC 8536). It has a version 1 header and data block, then a version 2 header and data block,
/// and no rule for times after the last transition.
fn tzif(offsets: &[i32], times: &[i64], kinds: &[u8]) -> Vec<u8> {
    const NAME: &[u8] = b"-00\0";
    let mut file = Vec::new();
    for (times, kinds, offsets) in [(&[][..], &[][..], &offsets[..1]), (times, kinds, offsets)] {
        file.extend(b"TZif2");
        file.extend([0; 15]);
        let counts = [0, 0, 0, times.len(), offsets.len(), NAME.len()];
        file.extend(counts.iter().flat_map(|count| u32::try_from(*count).unwrap_or(u32::MAX).to_be_bytes()));
        file.extend(times.iter().flat_map(|at| at.to_be_bytes()));
        file.extend(kinds);
        // Each local time type record holds the offset, a daylight saving flag and the index of its name.
        file.extend(offsets.iter().flat_map(|offset| offset.to_be_bytes().into_iter().chain([0, 0])));
        file.extend(NAME);
    }
    file.extend(b"\n\n");
    file
}

fn jiff(at: Timestamp) -> jiff::Timestamp {
    let min = jiff::Timestamp::MIN.as_millisecond() + 1;
    let max = jiff::Timestamp::MAX.as_millisecond();
    jiff::Timestamp::from_millisecond(at.as_millis().clamp(min, max)).expect("clamped to the valid range")
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may fail")]

    use super::*;

    #[test]
    fn skipped_or_repeated_local_time_resolves_to_earliest_valid_instant() {
        for (zone, civil, iso) in [
            ("Europe/Berlin", "2026-01-05T09:00", "2026-01-05T09:00:00+01:00"),
            // The clocks go from 02:00 to 03:00.
            ("Europe/Berlin", "2026-03-29T01:59", "2026-03-29T01:59:00+01:00"),
            ("Europe/Berlin", "2026-03-29T02:00", "2026-03-29T03:00:00+02:00"),
            ("Europe/Berlin", "2026-03-29T02:30", "2026-03-29T03:00:00+02:00"),
            ("Europe/Berlin", "2026-03-29T03:15", "2026-03-29T03:15:00+02:00"),
            // The clocks go back from 03:00 to 02:00.
            ("Europe/Berlin", "2026-10-25T02:30", "2026-10-25T02:30:00+02:00"),
            ("Europe/Berlin", "2026-10-25T03:00", "2026-10-25T03:00:00+01:00"),
            // Lord Howe changes its clocks by half an hour, and Santiago changes them at midnight.
            ("Australia/Lord_Howe", "2026-10-04T02:10", "2026-10-04T02:30:00+11:00"),
            ("America/Santiago", "2026-09-06T00:30", "2026-09-06T01:00:00-03:00"),
            // Samoa skipped this entire day.
            ("Pacific/Apia", "2011-12-30T12:00", "2011-12-31T00:00:00+14:00"),
            ("Etc/UTC", "2026-03-29T02:30", "2026-03-29T02:30:00Z"),
            ("Asia/Kolkata", "2026-03-29T02:30", "2026-03-29T02:30:00+05:30"),
        ] {
            let zone = Zone::named(zone).unwrap();
            assert_eq!(zone.to_iso(zone.instant(civil.parse().unwrap())), iso, "{civil}");
        }
    }

    #[test]
    fn custom_zone_changes_offset_at_each_transition() {
        let at = |iso: &str| Timestamp::parse(iso).unwrap();
        let changes = [(at("2027-03-28T01:00Z"), 7200), (at("2027-10-31T01:00Z"), 3600)];
        let zone = Zone::with_transitions(3600, &changes).unwrap();
        for (civil, iso) in [
            ("2026-07-06T08:00", "2026-07-06T08:00:00+01:00"),
            ("2027-03-28T02:30", "2027-03-28T03:00:00+02:00"),
            ("2027-07-06T08:00", "2027-07-06T08:00:00+02:00"),
            ("2027-10-31T02:30", "2027-10-31T02:30:00+02:00"),
            ("2040-07-06T08:00", "2040-07-06T08:00:00+01:00"),
        ] {
            assert_eq!(zone.to_iso(zone.instant(civil.parse().unwrap())), iso);
        }
        assert_eq!(Zone::with_transitions(19_800, &[]).unwrap().offset(Timestamp::EPOCH), 19_800);
        assert!(Zone::fixed(1_000_000).is_none() && Zone::with_transitions(1_000_000, &[]).is_none());
    }

    #[test]
    fn formatted_timestamp_includes_date_time_and_zone() {
        let at = Timestamp::parse("2026-01-05T07:00:00Z").unwrap();
        let formatted = |zone: TimeZone| Zone(zone).format_with_zone(at);
        assert_eq!(formatted(TimeZone::get("Europe/Berlin").unwrap()), "Mon 5 Jan 2026 08:00 Europe/Berlin");
        assert_eq!(formatted(TimeZone::UTC), "Mon 5 Jan 2026 07:00 UTC");
        assert_eq!(formatted(TimeZone::unknown()), "Mon 5 Jan 2026 07:00 UTC");
        assert_eq!(formatted(TimeZone::posix("CET-1").unwrap()), "Mon 5 Jan 2026 08:00 +01");
    }

    #[test]
    fn exact_conversion_rejects_local_time_skipped_by_dst() {
        let berlin = Zone::named("europe/berlin").unwrap();
        assert_eq!(
            berlin.exact("2026-03-29T02:30".parse().unwrap()).unwrap_err().to_string(),
            "does not exist: the clocks go forward from 2026-03-29T02:00:00 to 2026-03-29T03:00:00 on that day"
        );
        for civil in ["2026-03-29T01:59:59", "2026-03-29T03:00", "2026-10-25T02:30"] {
            let at = berlin.exact(civil.parse().unwrap()).unwrap();
            assert_eq!(berlin.civil(at), civil.parse().unwrap());
        }
        assert!(Zone::named("Europe/Nowhere").is_none());
    }
}

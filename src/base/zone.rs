//! Local time, from the bundled time zones, so that all replicas agree.

use jiff::civil::DateTime;
use jiff::tz::{AmbiguousOffset, Offset, TimeZone, TimeZoneDatabase};

use crate::time::Timestamp;

/// A time zone.
#[derive(Clone, Debug)]
pub struct Zone(TimeZone);

/// A local time that does not exist: the clocks skip it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("does not exist: the clocks go forward from {from} to {to} on that day")]
pub struct SkippedTime {
    /// What the clock would show at the change.
    pub from: DateTime,
    /// What it shows instead.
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

    /// Finds a zone by its IANA name, in any case.
    pub fn named(name: &str) -> Option<Self> {
        TimeZoneDatabase::bundled().get(name).ok().map(Self)
    }

    /// Finds a zone by a name that was valid when it was stored. UTC if a newer release does not know it.
    pub fn named_or_utc(name: &str) -> Self {
        Self::named(name).unwrap_or_else(Self::utc)
    }

    /// A constant offset from UTC, in seconds; `None`: out of range.
    pub fn fixed(seconds: i32) -> Option<Self> {
        Offset::from_seconds(seconds).ok().map(|offset| Self(TimeZone::fixed(offset)))
    }

    /// A zone with the offset `before`, in seconds, and from each of these instants on with the offset beside it.
    /// `None`: out of range.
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

    /// The first instant of the day that `at` is in.
    pub fn start_of_day(&self, at: Timestamp) -> Timestamp {
        self.instant(self.civil(at).date().into())
    }

    /// Whether it is UTC itself, by any of its names.
    pub fn is_utc(&self) -> bool {
        matches!(self.0.iana_name(), Some("UTC" | "Etc/UTC"))
    }

    /// Seconds ahead of UTC.
    pub fn offset(&self, at: Timestamp) -> i32 {
        self.0.to_offset(jiff(at)).seconds()
    }

    /// The IANA name; `UTC` if it has none.
    pub fn name(&self) -> &str {
        self.0.iana_name().unwrap_or("UTC")
    }

    /// For people: the IANA name, or else the offset from UTC at this time.
    pub fn label(&self, at: Timestamp) -> String {
        let offset = self.0.to_offset(jiff(at));
        match self.0.iana_name() {
            Some("Etc/UTC") => "UTC".to_owned(),
            Some(name) => name.to_owned(),
            None if offset.is_zero() => "UTC".to_owned(),
            None => offset.to_string(),
        }
    }

    /// The local time at this instant.
    pub fn civil(&self, at: Timestamp) -> DateTime {
        self.0.to_datetime(jiff(at))
    }

    /// The first moment at which the clock shows this time or a later one.
    pub fn instant(&self, civil: DateTime) -> Timestamp {
        let found = match self.0.to_ambiguous_timestamp(civil).offset() {
            AmbiguousOffset::Unambiguous { offset } | AmbiguousOffset::Fold { before: offset, .. } => {
                offset.to_timestamp(civil)
            }
            AmbiguousOffset::Gap { after, .. } => {
                // With the offset after the change it lies before the change.
                after.to_timestamp(civil).map(|before| self.change_after(before, civil))
            }
        };
        found.map_or(Timestamp::MAX, |at| Timestamp::from_millis(at.as_millisecond()))
    }

    /// The instant of a local time. One that the clocks skip moves forward by the skipped time; of one that occurs
    /// twice, the first counts. `None`: out of range.
    pub fn instant_after_gap(&self, civil: DateTime) -> Option<Timestamp> {
        let zoned = self.0.to_zoned(civil).ok()?;
        Some(Timestamp::from_millis(zoned.timestamp().as_millisecond()))
    }

    /// When the clocks change next; `None`: never again.
    pub fn next_change(&self, after: Timestamp) -> Option<Timestamp> {
        let change = self.0.following(jiff(after)).next()?;
        Some(Timestamp::from_millis(change.timestamp().as_millisecond()))
    }

    /// The first clock change after `before` by which the clock shows `civil` or a later time.
    fn change_after(&self, before: jiff::Timestamp, civil: DateTime) -> jiff::Timestamp {
        let changes = self.0.following(before).take(4).map(|change| change.timestamp());
        changes.into_iter().find(|at| self.0.to_datetime(*at) >= civil).unwrap_or(before)
    }

    /// The instant of a local time that a user entered; if it occurs twice, the first.
    ///
    /// # Errors
    /// The clock never shows it.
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

    /// ISO 8601 with this zone's offset, to the second: `2026-01-05T08:00:00+01:00`; in UTC it ends in `Z`.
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

/// A time zone file by RFC 8536: a header and data in the old format, both again in the new one, and no rule for the
/// time after the last change.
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
        // Each type of local time: the offset, whether it is summer time, where its name begins.
        file.extend(offsets.iter().flat_map(|offset| offset.to_be_bytes().into_iter().chain([0, 0])));
        file.extend(NAME);
    }
    file.extend(b"\n\n");
    file
}

fn jiff(at: Timestamp) -> jiff::Timestamp {
    let (min, max) = (jiff::Timestamp::MIN.as_millisecond() + 1, jiff::Timestamp::MAX.as_millisecond());
    jiff::Timestamp::from_millisecond(at.as_millis().clamp(min, max)).expect("clamped to the valid range")
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may fail")]

    use super::*;

    #[test]
    fn a_local_time_is_the_first_moment_at_which_the_clock_shows_it_or_a_later_one() {
        for (zone, civil, iso) in [
            ("Europe/Berlin", "2026-01-05T09:00", "2026-01-05T09:00:00+01:00"),
            // The clocks go from 02:00 to 03:00.
            ("Europe/Berlin", "2026-03-29T01:59", "2026-03-29T01:59:00+01:00"),
            ("Europe/Berlin", "2026-03-29T02:00", "2026-03-29T03:00:00+02:00"),
            ("Europe/Berlin", "2026-03-29T02:30", "2026-03-29T03:00:00+02:00"),
            ("Europe/Berlin", "2026-03-29T03:15", "2026-03-29T03:15:00+02:00"),
            // They go from 03:00 back to 02:00.
            ("Europe/Berlin", "2026-10-25T02:30", "2026-10-25T02:30:00+02:00"),
            ("Europe/Berlin", "2026-10-25T03:00", "2026-10-25T03:00:00+01:00"),
            // Half an hour, and a zone with a change at midnight.
            ("Australia/Lord_Howe", "2026-10-04T02:10", "2026-10-04T02:30:00+11:00"),
            ("America/Santiago", "2026-09-06T00:30", "2026-09-06T01:00:00-03:00"),
            // A whole day that was skipped.
            ("Pacific/Apia", "2011-12-30T12:00", "2011-12-31T00:00:00+14:00"),
            ("Etc/UTC", "2026-03-29T02:30", "2026-03-29T02:30:00Z"),
            ("Asia/Kolkata", "2026-03-29T02:30", "2026-03-29T02:30:00+05:30"),
        ] {
            let zone = Zone::named(zone).unwrap();
            assert_eq!(zone.to_iso(zone.instant(civil.parse().unwrap())), iso, "{civil}");
        }
    }

    #[test]
    fn a_clock_can_be_described() {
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
    fn people_are_told_the_day_the_time_and_the_zone() {
        let at = Timestamp::parse("2026-01-05T07:00:00Z").unwrap();
        let told = |zone: TimeZone| Zone(zone).format_with_zone(at);
        assert_eq!(told(TimeZone::get("Europe/Berlin").unwrap()), "Mon 5 Jan 2026 08:00 Europe/Berlin");
        assert_eq!(told(TimeZone::UTC), "Mon 5 Jan 2026 07:00 UTC");
        assert_eq!(told(TimeZone::unknown()), "Mon 5 Jan 2026 07:00 UTC");
        assert_eq!(told(TimeZone::posix("CET-1").unwrap()), "Mon 5 Jan 2026 08:00 +01");
    }

    #[test]
    fn a_time_that_does_not_exist_is_refused_when_somebody_writes_it_down() {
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

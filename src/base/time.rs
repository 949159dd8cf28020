//! UTC timestamps with millisecond precision. The `parse` and `format` modules convert them to and from
//! human-readable text.

pub mod agenda;
mod format;
pub mod parse;

use std::fmt;
use std::time::Duration;

use jiff::civil::{DateTime, Time};
use serde::{Deserialize, Serialize};

/// Milliseconds since the Unix epoch, in UTC. Facts store timestamps in this form.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Timestamp(i64);

impl Timestamp {
    /// The Unix epoch. In a field that records when something last happened, it means "never".
    pub const EPOCH: Timestamp = Timestamp(0);
    /// The earliest timestamp, used as the start of spans that have no start.
    pub const MIN: Timestamp = Timestamp(i64::MIN);
    /// The latest timestamp, used as the end of spans that have no end.
    pub const MAX: Timestamp = Timestamp(i64::MAX);

    pub const fn from_millis(millis: i64) -> Self {
        Self(millis)
    }

    pub const fn as_millis(self) -> i64 {
        self.0
    }

    /// Adds a duration, saturating on overflow.
    pub fn plus(self, duration: Duration) -> Self {
        Self(self.0.saturating_add(i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)))
    }

    /// Subtracts a duration, saturating on overflow.
    pub fn minus(self, duration: Duration) -> Self {
        Self(self.0.saturating_sub(i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)))
    }

    /// Rounds down to the second, which is the precision of API responses.
    #[must_use]
    pub const fn whole_second(self) -> Self {
        Self(self.0.div_euclid(1000) * 1000)
    }

    /// Returns the time elapsed since `earlier`, or zero if `earlier` is actually later.
    pub fn since(self, earlier: Timestamp) -> Duration {
        Duration::from_millis(u64::try_from(self.0.saturating_sub(earlier.0)).unwrap_or(0))
    }

    /// Formats the time as ISO 8601 with second precision, as PagerDuty does: `2026-01-05T07:00:00Z`.
    pub fn to_iso(self) -> String {
        self.jiff().strftime("%Y-%m-%dT%H:%M:%SZ").to_string()
    }

    /// Formats the time as ISO 8601 with milliseconds, for logs and journals.
    pub fn to_iso_millis(self) -> String {
        self.jiff().strftime("%Y-%m-%dT%H:%M:%S.%3fZ").to_string()
    }

    /// Parses an ISO 8601 timestamp. Accepts a date alone, a time without seconds, fractional seconds, and the
    /// offsets `Z`, `±hh:mm` and `±hhmm`. Also accepts Go's default format (`2026-01-05 07:00:00 +0000 UTC`). A
    /// time without an offset is taken to be UTC.
    pub fn parse(text: &str) -> Option<Self> {
        let text = text.trim();
        let text = text.strip_suffix(" UTC").unwrap_or(text);
        if let Ok(at) = text.parse::<jiff::Timestamp>() {
            return Some(Self(at.as_millisecond()));
        }
        for form in
            ["%Y-%m-%dT%H:%M:%S%.f%z", "%Y-%m-%d %H:%M:%S%.f %z", "%Y-%m-%dT%H:%M%:z", "%Y-%m-%dT%H:%M%z"]
        {
            if let Ok(at) = jiff::Timestamp::strptime(form, text) {
                return Some(Self(at.as_millisecond()));
            }
        }
        let bare = text.strip_suffix('Z').unwrap_or(text);
        let civil = bare.parse::<DateTime>().or_else(|_| DateTime::strptime("%Y-%m-%dT%H:%M", bare)).ok()?;
        let at = civil.to_zoned_datetime(jiff::tz::TimeZone::UTC).ok()?;
        Some(Self(at.timestamp().as_millisecond()))
    }

    /// Parses the date format used by email and HTTP: `Mon, 05 Jan 2026 07:00:00 +0000`.
    pub fn parse_rfc2822(text: &str) -> Option<Self> {
        let at = jiff::fmt::rfc2822::DateTimeParser::new().parse_timestamp(text.trim()).ok()?;
        Some(Self(at.as_millisecond()))
    }

    fn jiff(self) -> jiff::Timestamp {
        jiff::Timestamp::from_millisecond(self.0).unwrap_or(jiff::Timestamp::MAX)
    }
}

/// Parses a local date, or a local date and time. Returns `None` if the text is invalid or has a UTC offset.
pub fn parse_local(text: &str) -> Option<DateTime> {
    let time = text.split_once(['T', ' ']).map_or("", |(_, time)| time);
    if time.contains(['Z', 'z', '+', '-']) {
        return None;
    }
    text.parse().or_else(|_| DateTime::strptime("%Y-%m-%dT%H:%M", text)).ok()
}

/// Parses a time of day, such as `09:00` or `09:00:00`, into seconds after midnight. `24:00` means the next
/// midnight and yields 0.
pub fn parse_time_of_day(text: &str) -> Option<u32> {
    if matches!(text, "24:00" | "24:00:00") {
        return Some(0);
    }
    let time: Time = text.parse().ok()?;
    let part = |number: i8| u32::from(number.unsigned_abs());
    Some(part(time.hour()) * 3600 + part(time.minute()) * 60 + part(time.second()))
}

impl fmt::Debug for Timestamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.to_iso_millis())
    }
}

impl fmt::Display for Timestamp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.to_iso())
    }
}

#[cfg(test)]
mod tests {
    use super::Timestamp;

    #[test]
    fn parses_common_timestamp_formats() {
        for (text, iso) in [
            ("2026-01-05T07:00:00Z", "2026-01-05T07:00:00.000Z"),
            ("2026-01-05T07:00:00.250Z", "2026-01-05T07:00:00.250Z"),
            ("2026-01-05T08:00:00+01:00", "2026-01-05T07:00:00.000Z"),
            ("2026-01-05T08:00:00.5+0100", "2026-01-05T07:00:00.500Z"),
            ("2026-01-05T07:00:00+0000", "2026-01-05T07:00:00.000Z"),
            ("2026-01-05 07:00:00 +0000 UTC", "2026-01-05T07:00:00.000Z"),
            ("2026-01-05T07:00", "2026-01-05T07:00:00.000Z"),
            ("2026-01-05T07:00Z", "2026-01-05T07:00:00.000Z"),
            ("2026-01-05T07:00:01", "2026-01-05T07:00:01.000Z"),
            ("2026-01-05", "2026-01-05T00:00:00.000Z"),
        ] {
            assert_eq!(Timestamp::parse(text).map(Timestamp::to_iso_millis).as_deref(), Some(iso), "{text}");
        }
        for text in ["", "yesterday", "2026-13-01", "12:00"] {
            assert_eq!(Timestamp::parse(text), None, "{text}");
        }
    }
}

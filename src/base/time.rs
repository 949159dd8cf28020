//! Instants in UTC, to the millisecond. `parse` and `format` convert them from and to what people type and read.

pub mod agenda;
mod format;
pub mod parse;

use std::fmt;
use std::time::Duration;

use jiff::civil::{DateTime, Time};
use serde::{Deserialize, Serialize};

/// Milliseconds since the Unix epoch, UTC. Facts carry instants in this form.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Timestamp(i64);

impl Timestamp {
    /// Also means "never" in comparisons with the past.
    pub const EPOCH: Timestamp = Timestamp(0);
    /// Before everything: the start of spans that have none.
    pub const MIN: Timestamp = Timestamp(i64::MIN);
    /// After everything: the end of spans that have none.
    pub const MAX: Timestamp = Timestamp(i64::MAX);

    pub const fn from_millis(millis: i64) -> Self {
        Self(millis)
    }

    pub const fn as_millis(self) -> i64 {
        self.0
    }

    /// Saturates.
    pub fn plus(self, by: Duration) -> Self {
        Self(self.0.saturating_add(i64::try_from(by.as_millis()).unwrap_or(i64::MAX)))
    }

    /// Saturates.
    pub fn minus(self, by: Duration) -> Self {
        Self(self.0.saturating_sub(i64::try_from(by.as_millis()).unwrap_or(i64::MAX)))
    }

    /// Rounded down to the second, as answers show it.
    #[must_use]
    pub const fn whole_second(self) -> Self {
        Self(self.0.div_euclid(1000) * 1000)
    }

    /// Time since `earlier`; zero if `earlier` is later.
    pub fn since(self, earlier: Timestamp) -> Duration {
        Duration::from_millis(u64::try_from(self.0.saturating_sub(earlier.0)).unwrap_or(0))
    }

    /// ISO 8601 to the second, as PagerDuty prints it: `2026-01-05T07:00:00Z`.
    pub fn to_iso(self) -> String {
        self.jiff().strftime("%Y-%m-%dT%H:%M:%SZ").to_string()
    }

    /// ISO 8601 with milliseconds, for logs and journals.
    pub fn to_iso_millis(self) -> String {
        self.jiff().strftime("%Y-%m-%dT%H:%M:%S.%3fZ").to_string()
    }

    /// Parses ISO 8601: date only, minutes only, fractions, `Z`, `±hh:mm` and `±hhmm`; also the text that Go programs
    /// send (`2026-01-05 07:00:00 +0000 UTC`). Without a zone it is UTC.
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
        let at = civil.to_zoned(jiff::tz::TimeZone::UTC).ok()?;
        Some(Self(at.timestamp().as_millisecond()))
    }

    /// Parses the time format of e-mail and HTTP: `Mon, 05 Jan 2026 07:00:00 +0000`.
    pub fn parse_rfc2822(text: &str) -> Option<Self> {
        let at = jiff::fmt::rfc2822::DateTimeParser::new().parse_timestamp(text.trim()).ok()?;
        Some(Self(at.as_millisecond()))
    }

    fn jiff(self) -> jiff::Timestamp {
        jiff::Timestamp::from_millisecond(self.0).unwrap_or(jiff::Timestamp::MAX)
    }
}

/// Parses a date, or a date and a time, without a zone. `None` also if it has one.
pub fn parse_local(text: &str) -> Option<DateTime> {
    let time = text.split_once(['T', ' ']).map_or("", |(_, time)| time);
    if time.contains(['Z', 'z', '+', '-']) {
        return None;
    }
    text.parse().or_else(|_| DateTime::strptime("%Y-%m-%dT%H:%M", text)).ok()
}

/// Parses a time of the day, `09:00` or `09:00:00`, into seconds after midnight. `24:00` is 0, the next midnight.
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
    fn parses_what_clients_send() {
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

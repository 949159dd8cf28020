//! Human-readable time formats, with the weekday, day and month, and a 24-hour clock.

use std::time::Duration;

use jiff::civil::Date;

use super::Timestamp;
use crate::zone::Zone;

/// How close to the current time a date must be for its year to be omitted.
const YEAR_IMPLIED_WITHIN: Duration = Duration::from_hours(180 * 24);

impl Zone {
    /// Formats as `Mon 5 Jan 2026 08:00`.
    pub fn format(&self, at: Timestamp) -> String {
        self.strftime(at, "%a %-d %b %Y %H:%M")
    }

    /// Formats as `Mon 5 Jan 2026 08:00 Europe/Berlin`.
    pub fn format_with_zone(&self, at: Timestamp) -> String {
        format!("{} {}", self.format(at), self.label(at))
    }

    /// Formats as `Mon 5 Jan 08:00`.
    pub fn format_short(&self, at: Timestamp) -> String {
        self.strftime(at, "%a %-d %b %H:%M")
    }

    /// Formats as `Mon 5 Jan 08:00`, and adds the year if `at` is far from `now`.
    pub fn format_dated(&self, at: Timestamp, now: Timestamp) -> String {
        if is_year_implied(at, now) { self.format_short(at) } else { self.format(at) }
    }

    /// Formats as `08:00` if `at` is today, and otherwise like [`Self::format_dated`].
    pub fn format_near(&self, at: Timestamp, now: Timestamp) -> String {
        if self.days_until(at, now) == 0 { self.format_time(at) } else { self.format_dated(at, now) }
    }

    /// Like [`Self::format_near`], but with seconds.
    pub fn format_near_exact(&self, at: Timestamp, now: Timestamp) -> String {
        self.format_near(at, now) + &self.strftime(at, ":%S")
    }

    /// Formats for a narrow column: `08:00` if `at` is today, and otherwise `Mon 08:00`.
    pub fn format_narrow(&self, at: Timestamp, now: Timestamp) -> String {
        if self.days_until(at, now) == 0 { self.format_time(at) } else { self.strftime(at, "%a %H:%M") }
    }

    /// Formats as `today 08:00` if `at` is today, as `Mon 08:00` if it is within the next six days, and otherwise
    /// like [`Self::format_dated`].
    pub fn format_upcoming(&self, at: Timestamp, now: Timestamp) -> String {
        match self.days_until(at, now) {
            0 => format!("today {}", self.format_time(at)),
            1..=6 => self.format_narrow(at, now),
            _ => self.format_dated(at, now),
        }
    }

    /// Formats without abbreviations, for messages that may be read aloud: `tomorrow 09:00` or
    /// `Monday 12 January 09:00`.
    pub fn format_spoken(&self, at: Timestamp, now: Timestamp) -> String {
        match self.days_until(at, now) {
            0 => self.strftime(at, "today %H:%M"),
            1 => self.strftime(at, "tomorrow %H:%M"),
            _ => self.strftime(at, "%A %-d %B %H:%M"),
        }
    }

    /// Formats as `08:00`.
    pub fn format_time(&self, at: Timestamp) -> String {
        self.strftime(at, "%H:%M")
    }

    /// Formats as `08:00:30`.
    pub fn format_time_exact(&self, at: Timestamp) -> String {
        self.strftime(at, "%H:%M:%S")
    }

    /// Formats as `Mon 5 Jan`, and adds the year if `at` is far from `now`.
    pub fn format_day(&self, at: Timestamp, now: Timestamp) -> String {
        self.strftime(at, if is_year_implied(at, now) { "%a %-d %b" } else { "%a %-d %b %Y" })
    }

    /// Formats a span in full, for confirmations:
    /// `from Sat 19 Dec 2026 22:00 to Sun 20 Dec 2026 02:00 Europe/Berlin`.
    pub fn format_span(&self, start: Timestamp, end: Timestamp) -> String {
        format!("from {} to {}", self.format(start), self.format_with_zone(end))
    }

    /// Formats a range compactly, as `Mon 5 Jan, 09:00–17:00` or `Mon 5 Jan 09:00 – Mon 12 Jan 09:00`. A range of
    /// whole days is shown with an inclusive end: `Mon 5 Jan – Fri 9 Jan`.
    pub fn format_range(&self, start: Timestamp, end: Timestamp, now: Timestamp) -> String {
        let last = end.minus(Duration::from_millis(1));
        let first_day = self.format_day(start, now);
        match (self.is_whole_days(start, end), self.days_until(last, start) == 0) {
            (true, true) => first_day,
            (true, false) => format!("{first_day} – {}", self.format_day(last, now)),
            (false, true) => {
                format!("{first_day}, {}–{}", self.format_time(start), self.format_end_time(end))
            }
            (false, false) => format!("{} – {}", self.format_dated(start, now), self.format_dated(end, now)),
        }
    }

    /// Whether both `start` and `end` fall at the start of a day.
    pub fn is_whole_days(&self, start: Timestamp, end: Timestamp) -> bool {
        self.start_of_day(start) == start && self.start_of_day(end) == end
    }

    /// Formats an end time. Midnight is shown as `24:00`, because it ends the previous day.
    pub(super) fn format_end_time(&self, end: Timestamp) -> String {
        if self.start_of_day(end) == end { "24:00".to_owned() } else { self.format_time(end) }
    }

    fn days_until(&self, at: Timestamp, now: Timestamp) -> i64 {
        let date = |at| -> Date { self.civil(at).date() };
        date(now).duration_until(date(at)).as_hours() / 24
    }

    fn strftime(&self, at: Timestamp, format: &str) -> String {
        self.civil(at).strftime(format).to_string()
    }
}

fn is_year_implied(at: Timestamp, now: Timestamp) -> bool {
    at.since(now).max(now.since(at)) < YEAR_IMPLIED_WITHIN
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use crate::time::parse::TimeParser;

    /// Returns California's time zone, and an instant at which it is Tuesday evening there but already Wednesday in
    /// UTC.
    fn california() -> (Zone, Timestamp) {
        (Zone::named("America/Los_Angeles").unwrap(), Timestamp::parse("2026-12-30T03:00:00Z").unwrap())
    }

    #[test]
    fn distant_times_are_formatted_with_more_detail() {
        let (zone, now) = california();
        for (typed, near, upcoming) in [
            ("today 22:00", "22:00", "today 22:00"),
            ("monday 9am", "Mon 4 Jan 09:00", "Mon 09:00"),
            ("tuesday 9am", "Tue 5 Jan 09:00", "Tue 5 Jan 09:00"),
            ("1 dec 9am", "Wed 1 Dec 2027 09:00", "Wed 1 Dec 2027 09:00"),
        ] {
            let at = TimeParser::new(zone.clone(), now).start(typed).unwrap();
            assert_eq!([zone.format_near(at, now), zone.format_upcoming(at, now)], [near, upcoming]);
        }
    }

    #[test]
    fn whole_day_range_is_formatted_with_inclusive_end() {
        let (zone, now) = california();
        let parser = TimeParser::new(zone.clone(), now);
        for (typed, expected) in [
            ("jan 4..jan 8", "Mon 4 Jan – Fri 8 Jan"),
            ("jan 4", "Mon 4 Jan"),
            ("jan 4 9am..5pm", "Mon 4 Jan, 09:00–17:00"),
            ("jan 4 6pm..24:00", "Mon 4 Jan, 18:00–24:00"),
            ("jan 4 9pm..9am", "Mon 4 Jan 21:00 – Tue 5 Jan 09:00"),
        ] {
            let (start, end) = parser.range(typed).unwrap();
            assert_eq!(zone.format_range(start, end, now), expected);
        }
    }
}

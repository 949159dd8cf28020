//! Cron expressions, which describe when a job runs in a given time zone.
//!
//! Expressions are interpreted as in Vixie cron, which gives special treatment to fields that begin with `*`.

mod legacy;

use std::sync::Arc;

use croner::parser::CronParser;
use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use serde::{Deserialize, Serialize};

const EXPRESSION_BYTES_MAX: usize = 255;
/// The maximum number of occurrences to step over when the clocks go back. It allows for one per minute over three
/// repeated hours.
const REPEATED_RUNS_MAX: usize = 181;
/// The maximum number of DST transitions to step through when searching for the next run. The limit is high because
/// the next February 29 that falls on a given weekday may be 40 years away.
const CHANGES_MAX: usize = 100;

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Cron {
    /// Five fields as in a crontab, or a shortcut such as `@daily`.
    pub expression: Arc<str>,
    /// An IANA time zone.
    pub time_zone: Arc<str>,
}

impl Cron {
    /// # Errors
    /// Returns an error if the expression is invalid or never matches a date.
    pub fn check(&self, now: Timestamp) -> Result<(), String> {
        let invalid = |reason: &str| {
            format!("cron: {reason}: expected minute, hour, day, month and weekday, such as `0 6-23 * * *`")
        };
        let fields = if self.expression.starts_with('@') { 1 } else { 5 };
        if self.expression.len() > EXPRESSION_BYTES_MAX
            || !self.expression.is_ascii()
            || self.expression.split_whitespace().count() != fields
        {
            return Err(invalid("wrong number of fields"));
        }
        self.parsed().map_err(|error| {
            let text = error.to_string();
            let reason = text.trim_start_matches("Component error: ").trim_end_matches('.');
            invalid(if reason == "Number out of bounds" { "a value is out of range" } else { reason })
        })?;
        self.next_after(now).map(drop).ok_or_else(|| invalid("the expression never matches a date"))
    }

    pub fn next_after(&self, at: Timestamp) -> Option<Timestamp> {
        let cron = self.parsed().ok()?;
        let zone = Zone::named_or_utc(&self.time_zone);
        let [minute, hour, ..] = self.stars();
        if minute || hour || self.expression.eq_ignore_ascii_case("@hourly") {
            next_wall_clock_match(&cron, &zone, at.whole_second())
        } else {
            next_fixed_time(&cron, &zone, at)
        }
    }

    /// Parses the expression. If the day or weekday field begins with `*`, as `*/2` does, a date must match both
    /// fields. Otherwise, it need only match one of them.
    fn parsed(&self) -> Result<croner::Cron, croner::errors::CronError> {
        let [_, _, day, _, weekday] = self.stars();
        let parser = CronParser::builder().dom_and_dow(day || weekday).build();
        parser
            .parse(&self.expression)
            .or_else(|error| parser.parse(&legacy::normalize(&self.expression)).map_err(|_| error))
    }

    /// Returns whether each field begins with `*`.
    fn stars(&self) -> [bool; 5] {
        let mut fields = self.expression.split_whitespace();
        std::array::from_fn(|_| fields.next().is_some_and(|field| field.starts_with('*')))
    }
}

/// Returns the next run of a job that is scheduled at a fixed time. If a DST change skips that time, the job runs
/// at the moment of the change. If the time occurs twice, the job runs only once.
fn next_fixed_time(cron: &croner::Cron, zone: &Zone, at: Timestamp) -> Option<Timestamp> {
    let mut local = zone.civil(at.whole_second());
    for _ in 0..REPEATED_RUNS_MAX {
        local = cron.find_next_occurrence(&local, false).ok()?;
        if zone.instant(local) > at {
            break;
        }
    }
    Some(zone.instant(local))
}

/// Returns the next instant at which the wall clock matches the expression. A time that DST skips never matches,
/// and a time that occurs twice matches twice.
fn next_wall_clock_match(cron: &croner::Cron, zone: &Zone, mut from: Timestamp) -> Option<Timestamp> {
    for changes in 0..CHANGES_MAX {
        // A run may fall exactly on a DST transition.
        let local = zone.civil(from);
        let includes_start = changes > 0;
        let next = cron.find_next_occurrence(&local, includes_start).ok()?;
        let run = from.plus(next.duration_since(local).unsigned_abs());
        match zone.next_change(from).filter(|change| *change <= run) {
            Some(change) => from = change,
            None => return Some(run),
        }
    }
    None
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "tests")]
mod tests {
    use super::*;

    fn cron(expression: &str) -> Cron {
        Cron { expression: expression.into(), time_zone: "Europe/Berlin".into() }
    }

    #[test]
    fn next_run_is_computed_in_local_time() {
        for (expression, at, next) in [
            ("0 6-23 * * *", "2026-01-05T12:00:00+01:00", "2026-01-05T13:00:00+01:00"),
            ("0 6-23 * * *", "2026-01-05T23:00:05+01:00", "2026-01-06T06:00:00+01:00"),
            ("0 9 * * mon-fri", "2026-01-09T09:00:00+01:00", "2026-01-12T09:00:00+01:00"),
            ("@daily", "2026-07-01T12:00:00+02:00", "2026-07-02T00:00:00+02:00"),
            ("30 2 * * *", "2026-03-28T02:31:00+01:00", "2026-03-29T03:00:00+02:00"),
            ("30 2 * * *", "2026-10-25T02:31:00+02:00", "2026-10-26T02:30:00+01:00"),
            ("0,30 1-3 * * *", "2026-10-25T02:30:00+02:00", "2026-10-25T03:00:00+01:00"),
            // With `*` in the minute or hour field, the job does not run at times that DST skips, and runs twice at
            // times that repeat.
            ("*/20 2 * * *", "2026-03-28T02:40:00+01:00", "2026-03-30T02:00:00+02:00"),
            ("15 */2 * * *", "2026-03-29T00:15:00+01:00", "2026-03-29T04:15:00+02:00"),
            ("15 * * * *", "2026-03-29T01:15:00+01:00", "2026-03-29T03:15:00+02:00"),
            ("0 * * * *", "2026-03-29T01:00:00+01:00", "2026-03-29T03:00:00+02:00"),
            ("15 * * * *", "2026-10-25T02:15:00+02:00", "2026-10-25T02:15:00+01:00"),
            ("@hourly", "2026-10-25T02:00:00+02:00", "2026-10-25T02:00:00+01:00"),
            ("* * * * *", "2026-10-25T02:01:00+01:00", "2026-10-25T02:02:00+01:00"),
            ("*/30 6 1 7 *", "2026-07-01T06:30:00+02:00", "2027-07-01T06:00:00+02:00"),
            // The first case matches Mondays that fall on an odd date. The second matches the 13th if it is a
            // Sunday, Tuesday, Thursday or Saturday.
            ("0 0 */2 * 1", "2026-01-05T00:00:00+01:00", "2026-01-19T00:00:00+01:00"),
            ("0 0 13 * */2", "2026-01-13T00:00:00+01:00", "2026-06-13T00:00:00+02:00"),
            // Without `*`, a match on either the day or the weekday is enough.
            ("0 0 1-31/2 * 1", "2026-01-05T00:00:00+01:00", "2026-01-07T00:00:00+01:00"),
            ("0 0 1-31/2 * 1", "2026-01-11T00:00:00+01:00", "2026-01-12T00:00:00+01:00"),
        ] {
            assert_eq!(
                cron(expression).next_after(Timestamp::parse(at).unwrap()),
                Timestamp::parse(next),
                "{expression} {at}"
            );
        }
    }

    #[test]
    fn irregular_expressions_that_earlier_releases_accepted_keep_their_meaning() {
        let at = Timestamp::parse("2026-01-05T12:10:00+01:00").unwrap();
        for (irregular, regular) in [
            ("0,30, 6,,18 * * ,mon", "0,30 6,18 * * 1"),
            ("0 0 * * */FRI", "0 0 * * */5"),
            ("0 0 * * SUN6", "0 0 * * 6"),
            ("0 0 * MON fri-sun,", "0 0 * 1 5-7"),
            ("0 0 15W5 * *", "0 0 15W * *"),
            ("0 0 * * 5#2L", "0 0 * * 5L"),
            ("0 0 * * 5LL", "0 0 * * 5L"),
            ("0 0 13 * L", "0 0 13 * *"),
            ("0 0 , * wed", "0 0 * * 3"),
            ("0 0 13 * +,5,L", "0 0 13 * +5"),
        ] {
            assert_eq!(cron(irregular).check(at), Ok(()), "{irregular}");
            assert_eq!(cron(irregular).next_after(at), cron(regular).next_after(at), "{irregular}");
        }
    }

    #[test]
    fn invalid_or_impossible_expression_is_rejected() {
        for expression in [
            "",
            "* * * *",
            "0 0 6 * * *",
            "61 * * * *",
            "*/0 * * * *",
            "0 0 30 2 *",
            "@reboot",
            "0 , * * *",
            "0 0 * * L",
            "ä * * * *",
        ] {
            assert!(
                cron(expression).check(Timestamp::EPOCH).unwrap_err().contains("such as"),
                "{expression}"
            );
        }
    }
}

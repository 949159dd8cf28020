//! Cron expressions: when a job runs, by the clock of a time zone.

use std::sync::Arc;

use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use serde::{Deserialize, Serialize};

const EXPRESSION_BYTES_MAX: usize = 255;
/// Runs that are passed over where the clocks go back: one a minute, for up to three hours.
const REPEATED_RUNS_MAX: usize = 181;

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Cron {
    /// Five fields as in a crontab, or a word such as `@daily`.
    pub expression: Arc<str>,
    /// An IANA time zone.
    pub time_zone: Arc<str>,
}

impl Cron {
    /// # Errors
    /// Why no run would ever be expected.
    pub fn check(&self, now: Timestamp) -> Result<(), String> {
        let invalid = |why: &str| {
            format!("cron: {why}: expected minute, hour, day, month and weekday, such as `0 6-23 * * *`")
        };
        let fields = if self.expression.starts_with('@') { 1 } else { 5 };
        if self.expression.len() > EXPRESSION_BYTES_MAX
            || !self.expression.is_ascii()
            || self.expression.split_whitespace().count() != fields
        {
            return Err(invalid("it does not have five fields"));
        }
        self.expression
            .parse::<croner::Cron>()
            .map_err(|error| invalid(error.to_string().trim_end_matches('.')))?;
        self.next_after(now).map(drop).ok_or_else(|| invalid("there is no such day"))
    }

    /// A local time that the clocks skip stands for the moment of the change; one that occurs twice counts once.
    pub fn next_after(&self, at: Timestamp) -> Option<Timestamp> {
        let (cron, zone) =
            (self.expression.parse::<croner::Cron>().ok()?, Zone::named_or_utc(&self.time_zone));
        let mut local = zone.civil(at.whole_second());
        for _ in 0..REPEATED_RUNS_MAX {
            local = cron.find_next_occurrence(&local, false).ok()?;
            if zone.instant(local) > at {
                break;
            }
        }
        Some(zone.instant(local))
    }
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "tests")]
mod tests {
    use super::*;

    fn cron(expression: &str) -> Cron {
        Cron { expression: expression.into(), time_zone: "Europe/Berlin".into() }
    }

    #[test]
    fn runs_follow_the_local_clock() {
        for (expression, at, next) in [
            ("0 6-23 * * *", "2026-01-05T12:00:00+01:00", "2026-01-05T13:00:00+01:00"),
            ("0 6-23 * * *", "2026-01-05T23:00:05+01:00", "2026-01-06T06:00:00+01:00"),
            ("0 9 * * mon-fri", "2026-01-09T09:00:00+01:00", "2026-01-12T09:00:00+01:00"),
            ("@daily", "2026-07-01T12:00:00+02:00", "2026-07-02T00:00:00+02:00"),
            ("30 2 * * *", "2026-03-28T02:31:00+01:00", "2026-03-29T03:00:00+02:00"),
            ("30 2 * * *", "2026-10-25T02:31:00+02:00", "2026-10-26T02:30:00+01:00"),
            ("* * * * *", "2026-10-25T02:01:00+01:00", "2026-10-25T03:00:00+01:00"),
        ] {
            assert_eq!(
                cron(expression).next_after(Timestamp::parse(at).unwrap()),
                Timestamp::parse(next),
                "{expression} {at}"
            );
        }
    }

    #[test]
    fn what_never_runs_is_refused() {
        for expression in
            ["", "* * * *", "0 0 6 * * *", "61 * * * *", "*/0 * * * *", "0 0 30 2 *", "@reboot", "ä * * * *"]
        {
            assert!(
                cron(expression).check(Timestamp::EPOCH).unwrap_err().contains("such as"),
                "{expression}"
            );
        }
    }
}

//! Formats times, as relative times for human readers and as exact timestamps for scripts.

use jiff::tz::TimeZone;
use pd_base::time::Timestamp;
use pd_base::zone::Zone;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TimeFormat {
    pub(crate) now: Timestamp,
    /// Whether to show `3m ago` rather than `2026-01-05T07:00:00Z`.
    pub(crate) relative: bool,
    /// Whether exact times are shown in the user's time zone, with its offset, instead of UTC.
    pub(crate) local: bool,
}

impl TimeFormat {
    /// Formats a timestamp from the API. Text that is not a valid timestamp is escaped and otherwise left
    /// unchanged.
    pub(crate) fn show(&self, iso: &str) -> String {
        match Timestamp::parse(iso) {
            Some(at) if self.relative => self.ago(at),
            Some(at) if self.local => {
                exact(at, &Zone::from(TimeZone::system())).unwrap_or_else(|| super::escape(iso))
            }
            _ => super::escape(iso),
        }
    }

    /// Formats a time for use in a sentence, such as `3m ago` or `at 2026-01-05T07:00:00Z`.
    pub(crate) fn phrase(&self, iso: &str) -> String {
        match self.show(iso) {
            shown if !self.relative => format!("at {shown}"),
            shown if shown == "now" => "just now".to_owned(),
            shown => shown,
        }
    }

    /// Formats an end time for use in a sentence, such as `for another 3m` or `until 2026-01-05T07:00:00Z`.
    pub(crate) fn until(&self, iso: &str) -> String {
        match Timestamp::parse(iso) {
            Some(at) if self.relative && at > self.now => {
                format!("for another {}", span(at.since(self.now).as_secs()))
            }
            _ => format!("until {}", self.show(iso)),
        }
    }

    /// Formats the start or end of a period. On a terminal, shows the local date and time, because a relative time
    /// such as `in 3d` would be too vague.
    pub(crate) fn date(&self, iso: &str) -> String {
        self.on_terminal(iso, Zone::format_dated)
    }

    /// Formats a time for a timeline. On a terminal, shows the time of day, plus the date if it is not today.
    pub(crate) fn clock(&self, iso: &str) -> String {
        self.on_terminal(iso, Zone::format_near_exact)
    }

    /// Like `clock`, but shorter, for a narrow column.
    pub(crate) fn short_clock(&self, iso: &str) -> String {
        self.on_terminal(iso, Zone::format_narrow)
    }

    fn on_terminal(&self, iso: &str, format: fn(&Zone, Timestamp, Timestamp) -> String) -> String {
        let Some(at) = Timestamp::parse(iso).filter(|_| self.relative) else { return self.show(iso) };
        format(&Zone::from(TimeZone::system()), at, self.now)
    }

    fn ago(&self, at: Timestamp) -> String {
        if at > self.now {
            format!("in {}", span(at.since(self.now).as_secs()))
        } else {
            match self.now.since(at).as_secs() {
                0..5 => "now".to_owned(),
                seconds => format!("{} ago", span(seconds)),
            }
        }
    }
}

/// Formats a time like `2026-01-05T08:00:00+01:00`. Returns `None` if the offset is zero, since the API's times are
/// already in UTC.
fn exact(at: Timestamp, zone: &Zone) -> Option<String> {
    Some(zone.to_iso(at)).filter(|iso| !iso.ends_with('Z'))
}

/// Formats a duration in a single unit, such as `90s`, `5m` or `3d`.
pub(crate) fn span(seconds: u64) -> String {
    match seconds {
        0..120 => format!("{seconds}s"),
        120..7200 => format!("{}m", seconds / 60),
        7200..172_800 => format!("{}h", seconds / 3600),
        _ => format!("{}d", seconds / 86_400),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_relative_and_exact_times() {
        let now = Timestamp::from_millis(1_800_000_000_000);
        let check = |seconds_ago: i64, expected: &str| {
            let iso = Timestamp::from_millis(now.as_millis() - seconds_ago * 1000).to_iso();
            assert_eq!(TimeFormat { now, relative: true, local: true }.show(&iso), expected);
            assert_eq!(TimeFormat { now, relative: false, local: false }.show(&iso), iso);
        };
        let terminal = TimeFormat { now, relative: true, local: true };
        assert_eq!(terminal.phrase(&now.to_iso()), "just now");
        assert_eq!(
            terminal.until(&Timestamp::from_millis(now.as_millis() + 18_000).to_iso()),
            "for another 18s"
        );
        check(0, "now");
        check(30, "30s ago");
        check(180, "3m ago");
        check(3 * 3600, "3h ago");
        check(10 * 86_400, "10d ago");
        check(-600, "in 10m");
        assert_eq!(TimeFormat { now, relative: true, local: true }.show("soon\x1b"), "soon\\x1b");
        let exact = |zone: &str| exact(now, &Zone::named(zone).unwrap_or_else(Zone::utc));
        assert_eq!(exact("Europe/Berlin").as_deref(), Some("2027-01-15T09:00:00+01:00"));
        assert_eq!(exact("Europe/London"), None);
    }
}

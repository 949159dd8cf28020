//! What happens on which day. Everything but restarts repeats every ten days, so the thirds of a month are comparable.

use std::ops::Range;
use std::time::Duration;

use crate::providers::Provider;

/// Simulated time passes in steps of this length.
pub(crate) const TICK: Duration = Duration::from_mins(10);
pub(crate) const TICKS_PER_HOUR: u32 = 6;
pub(crate) const TICKS_PER_DAY: u32 = 24 * TICKS_PER_HOUR;

/// Number of days on which startup time is measured, in each of the two thirds that are compared.
const STARTUP_DAYS: u32 = 3;
/// The shortest run in which both of those thirds also have days without a restart.
pub(crate) const DAYS_MIN: u32 = 3 * (STARTUP_DAYS + 1);

#[derive(Clone, Copy)]
pub(crate) struct Calendar {
    pub(crate) days: u32,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Restart {
    Graceful,
    Kill,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Change {
    Override,
    PolicyEdit,
    Join,
    Leave,
}

impl Calendar {
    pub(crate) fn middle_third(self) -> Range<u32> {
        self.days / 3..self.days - self.days / 3
    }

    pub(crate) fn last_third(self) -> Range<u32> {
        self.middle_third().end..self.days
    }

    /// The days whose memory samples come from a single process. A restart among them would hide a leak.
    pub(crate) fn uninterrupted(self) -> Range<u32> {
        self.middle_third().start + STARTUP_DAYS..self.days - STARTUP_DAYS + 1
    }

    /// Returns how the server is restarted at the end of the day, if it is.
    pub(crate) fn restart(self, day: u32) -> Option<Restart> {
        let middle = self.middle_third().start;
        if day < middle {
            return Some(if day.is_multiple_of(2) { Restart::Graceful } else { Restart::Kill });
        }
        // A graceful stop takes a snapshot, which halves the next startup. The days that are compared must be alike.
        let is_compared = day < middle + STARTUP_DAYS || day >= self.days - STARTUP_DAYS;
        is_compared.then_some(Restart::Kill)
    }
}

pub(crate) fn has_storm(day: u32) -> bool {
    day % 5 == 2
}

/// Returns the providers that fail in the evening. The outage lasts past midnight, so it includes any restart.
pub(crate) fn outage(day: u32) -> &'static [Provider] {
    match day % 10 {
        1 => &[Provider::Push],
        3 => &[Provider::Email],
        5 => &Provider::ALL,
        7 => &[Provider::Push, Provider::Sms],
        _ => &[],
    }
}

pub(crate) fn change(day: u32) -> Change {
    match day % 10 {
        2 => Change::Join,
        6 => Change::Leave,
        0 | 4 | 8 => Change::PolicyEdit,
        _ => Change::Override,
    }
}

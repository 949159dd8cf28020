//! Builds durations and restrictions from numbers of seconds.

use pd_base::config::exact_duration;

use super::{DAYS, DurationValue, Restriction};

pub const HOUR: u64 = 3_600;
pub const DAY: u64 = 24 * HOUR;
pub const WEEK: u64 = 7 * DAY;

/// Builds a restriction from a start time and a duration, both in seconds. `day` is the weekday, where 0 is Monday,
/// or `None` for every day.
pub fn restriction(day: Option<u64>, start: u64, seconds: u64) -> Restriction {
    let start = format!("{:02}:{:02}:{:02}", start / HOUR % 24, start / 60 % 60, start % 60);
    Restriction { day: day.map(|day| DAYS[(day % 7) as usize].to_owned()), start, duration: length(seconds) }
}

/// Formats a duration in the largest unit that represents it exactly, such as `7d`.
pub fn length(seconds: u64) -> DurationValue {
    DurationValue::Text(exact_duration(std::time::Duration::from_secs(seconds)))
}

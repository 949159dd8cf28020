//! Parses times of day, UTC offsets and daily hours in the formats that people use.

use super::problems::quote;

pub(super) const DAY_SECONDS: u32 = 86_400;
const HALF_DAY_SECONDS: u32 = DAY_SECONDS / 2;
/// The earliest plausible morning time, in seconds after midnight. An earlier time without a leading zero, such as
/// `5:00`, is more likely to mean p.m.
const MORNING_SECONDS: u32 = 7 * 3600;

/// How a time was written. Some notations do not distinguish a.m. from p.m.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Notation {
    /// `18:00`, `06:00`, `0600` or `6h`.
    Hours24,
    /// `6pm`.
    AmPm,
    /// `noon` or `midnight`.
    Word,
    /// `6:00`.
    Unmarked,
    /// `6`.
    Bare,
    /// `00:00:00`, which spreadsheets append to a date that has no time.
    Filler,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct TimeOfDay {
    /// Seconds after midnight, up to 24:00.
    pub(super) seconds: u32,
    pub(super) notation: Notation,
}

/// Parses `9`, `09:00`, `9.30`, `0930`, `9h30`, `5 pm`, `24:00` or a fraction of a day into seconds after midnight.
pub fn parse_time_of_day(text: &str) -> Option<u32> {
    TimeOfDay::parse(&text.to_lowercase()).map(|time| time.seconds)
}

impl TimeOfDay {
    /// Parses a time of day from lowercase text.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let text = text.trim().replace(".m.", "m");
        match text.as_str() {
            "noon" | "midday" => return Some(Self { seconds: HALF_DAY_SECONDS, notation: Notation::Word }),
            "midnight" => return Some(Self { seconds: 0, notation: Notation::Word }),
            _ => {}
        }
        // Read `0.25` as a fraction of a day. It could also mean 00:25, but that is an unlikely handoff time.
        if (text.starts_with("0.") || text.starts_with("0,")) && !text.ends_with('0') {
            let fraction = text.replace(',', ".").parse::<f64>().ok().filter(|fraction| *fraction < 1.0)?;
            return Some(Self {
                seconds: (fraction * 1440.0).round() as u32 * 60,
                notation: Notation::Hours24,
            });
        }
        for (suffix, half_day) in [("am", 0), ("pm", HALF_DAY_SECONDS)] {
            if let Some(clock) = text.strip_suffix(suffix) {
                let seconds = clock_seconds(clock.trim()).filter(|seconds| is_12_hour_time(*seconds))?;
                return Some(Self {
                    seconds: seconds % HALF_DAY_SECONDS + half_day,
                    notation: Notation::AmPm,
                });
            }
        }
        let clock =
            ["uhr", "hrs", "h"].iter().find_map(|unit| text.strip_suffix(unit)).unwrap_or(&text).trim();
        let seconds = clock_seconds(clock)?;
        let has_seconds = clock.matches(':').count() == 2;
        let is_number = digits(clock).is_some();
        let is_military = is_number && clock.len() == 4;
        let notation = if seconds == 0 && has_seconds {
            Notation::Filler
        } else if !is_12_hour_time(seconds)
            || text.starts_with('0')
            || text.contains('h')
            || has_seconds
            || is_military
        {
            Notation::Hours24
        } else if is_number {
            Notation::Bare
        } else {
            Notation::Unmarked
        };
        Some(Self { seconds, notation })
    }

    /// Whether the time could be either a.m. or p.m.
    pub(super) fn lacks_am_pm(self) -> bool {
        matches!(self.notation, Notation::Unmarked | Notation::Bare)
    }

    /// Resolves the start of a range in which only the end is marked a.m. or p.m. Chooses the latest matching time
    /// before the end, so `6-10pm` starts at 18:00 and `9-5pm` starts at 09:00.
    pub(super) fn before(self, end: Self) -> Self {
        if !self.lacks_am_pm() || end.notation != Notation::AmPm {
            return self;
        }
        let morning = self.seconds % HALF_DAY_SECONDS;
        let length = (end.seconds + DAY_SECONDS - morning) % DAY_SECONDS;
        let is_morning = (1..=HALF_DAY_SECONDS).contains(&length);
        Self {
            seconds: if is_morning { morning } else { morning + HALF_DAY_SECONDS },
            notation: Notation::AmPm,
        }
    }
}

/// Whether the hour is from 1 to 12.
fn is_12_hour_time(seconds: u32) -> bool {
    (1..=12).contains(&(seconds / 3600))
}

fn clock_seconds(clock: &str) -> Option<u32> {
    let mut parts: Vec<&str> = clock.split([':', '.', 'h']).collect();
    if let [number] = parts[..]
        && number.len() == 4
    {
        let (hour, minute) = number.split_at_checked(2)?;
        parts = vec![hour, minute];
    }
    let has_seconds = clock.matches(':').count() == 2;
    let (hour, minute, second) = match parts[..] {
        [hour] => (hour, "00", "00"),
        [hour, minute] => (hour, minute, "00"),
        [hour, minute, second] if has_seconds => (hour, minute, second),
        [hour, minute, second, fraction] if has_seconds && digits(fraction).is_some() => {
            (hour, minute, second)
        }
        _ => return None,
    };
    let sixtieths = |text: &str| digits(text).filter(|number| text.len() == 2 && *number < 60);
    let hour = digits(hour).filter(|number| hour.len() <= 2 && *number <= 24)?;
    Some(hour * 3600 + sixtieths(minute)? * 60 + sixtieths(second)?).filter(|seconds| *seconds <= DAY_SECONDS)
}

fn digits(text: &str) -> Option<u32> {
    text.parse().ok().filter(|_| text.bytes().all(|byte| byte.is_ascii_digit()))
}

/// Splits `z`, `utc` or `+01:00` off a time. The offset is in seconds ahead of UTC.
pub(super) fn split_offset(text: &str) -> Option<(&str, Option<i32>)> {
    fn without_utc(text: &str) -> Option<&str> {
        ["z", "utc", "gmt"].iter().find_map(|name| text.trim_end().strip_suffix(name))
    }
    let Some((time, offset)) = text.split_once(['+', '-']) else {
        return Some(without_utc(text).map_or((text, None), |time| (time, Some(0))));
    };
    let (sign, hours_max) = if text.contains('-') { (-1, 12) } else { (1, 14) };
    let seconds =
        clock_seconds(offset).filter(|seconds| *seconds <= hours_max * 3600 && seconds % 900 == 0)?;
    let is_padded = offset.get(..2).and_then(digits).is_some();
    let time = without_utc(time).or((is_padded || sign > 0).then_some(time))?;
    Some((time, Some(sign * i32::try_from(seconds).ok()?)))
}

/// The clock formats (12-hour or 24-hour) that a file uses in its unambiguous times.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Clocks {
    has_24_hours: bool,
    has_am_pm: bool,
}

impl Clocks {
    pub(super) fn detect(times: impl IntoIterator<Item = TimeOfDay>) -> Self {
        let mut clocks = Self::default();
        for time in times {
            clocks.has_24_hours |= time.notation == Notation::Hours24;
            clocks.has_am_pm |= time.notation == Notation::AmPm;
        }
        clocks
    }

    /// Whether a time could be either a.m. or p.m., given the clock formats that the file uses. `other` is the end
    /// of the range, if the end was written without a date.
    pub(super) fn is_ambiguous(self, time: TimeOfDay, other: Option<TimeOfDay>) -> bool {
        if self.has_am_pm {
            return time.lacks_am_pm() || other.is_some_and(TimeOfDay::lacks_am_pm);
        }
        let Some(end) = other else { return false };
        // Even if other rows use a 24-hour clock, `9:00-5:30` is rarely a twenty-hour shift.
        if self.has_24_hours {
            return time.lacks_am_pm() && end.lacks_am_pm() && end.seconds < time.seconds;
        }
        let is_bare = time.notation == Notation::Bare || end.notation == Notation::Bare;
        let is_early = time.lacks_am_pm() && time.seconds < MORNING_SECONDS && end.seconds != time.seconds;
        is_bare || is_early || (end.lacks_am_pm() && end.seconds < time.seconds)
    }
}

pub(super) fn explain_ambiguous(text: &str) -> String {
    format!("{} could be before or after noon; add am or pm, or write times as 06:00 and 18:00", quote(text))
}

/// A shift's daily hours, in seconds after midnight. If the end is not after the start, it falls on the next day.
/// Either value can exceed 24 hours.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Hours {
    pub(super) start: u32,
    pub(super) end: u32,
}

//! Parses a user-entered point in time. The parser is pure, so table-driven tests can document what each input
//! means.
//!
//! Each word supplies one part, such as a day, a time of day or a zone. If parts are missing, the input resolves to
//! the next matching time, or to the most recent one for searches. Ambiguous input is rejected with an error that
//! names both interpretations.

use jiff::ToSpan as _;
use jiff::civil::{Date, DateTime, Time, Weekday};
use jiff::tz::{AmbiguousOffset, TimeZone};

use super::length::{length, span};
use super::words::{self, Day, TimeOfDay};
use crate::time::Timestamp;
use crate::zone::Zone;

/// Which occurrence to choose when the input matches more than one point in time.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Direction {
    /// The first occurrence after this instant. Used for start and end times. A duration such as `3h` counts
    /// forward from now.
    Ahead(Timestamp),
    /// The most recent occurrence. Used for searches. A duration such as `3h` counts backward.
    Back,
    /// Like `Back`, but a date without a year resolves to the nearest occurrence. Used for searches that may
    /// include the future.
    Near,
}

/// Explains why the input is not a valid time, with a hint about what to enter instead.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TimeError {
    pub message: String,
    pub hint: String,
}

const EXAMPLES: &str =
    "use a time such as 20:00, tomorrow 9:00, monday 9:00, 3h, 2027-01-05 22:00 or 2027-01-05T21:00:00Z";
/// The hour that `tonight` means when no time is given.
const EVENING: i8 = 20;
/// Number of days to search for a match. The next February 29 can be eight years away.
const DAYS_SEARCHED: i32 = 3_000;
/// Time zone abbreviations that mean different zones in different places, or that apply for only half of the year.
const ABBREVIATIONS: [&str; 20] = [
    "cet", "cest", "met", "mest", "eet", "eest", "wet", "west", "bst", "ist", "est", "edt", "cst", "cdt",
    "mst", "mdt", "pst", "pdt", "jst", "aest",
];

pub(super) fn time_error(message: impl Into<String>, hint: impl Into<String>) -> TimeError {
    TimeError { message: message.into(), hint: hint.into() }
}

pub(super) fn invalid_date(typed: &str) -> TimeError {
    time_error(format!("invalid date `{typed}`"), "use a date such as 2027-01-05")
}

fn invalid_time(typed: &str) -> TimeError {
    time_error(format!("invalid time `{typed}`"), EXAMPLES)
}

/// Parses `typed` for a user whose time zone is `own`.
pub(super) fn read(
    typed: &str,
    now: Timestamp,
    own: &TimeZone,
    toward: Direction,
) -> Result<Timestamp, TimeError> {
    let typed = typed.trim();
    let text = typed.to_lowercase();
    if let Some(at) = absolute(&text).or_else(|| unix_timestamp(&text)) {
        return Ok(at);
    }
    if let Some(at) = relative(&text, now, toward)? {
        return Ok(at);
    }
    let words = words::split(&text);
    let has_month = words.iter().any(|word| words::month(word).is_some());
    let mut parts = TimeParts::default();
    for word in &words {
        if !parts.add_word(word, has_month)? {
            return Err(unknown_word(typed, word));
        }
    }
    if parts.is_now {
        return if words.len() == 1 { Ok(now) } else { Err(invalid_time(typed)) };
    }
    if words.len() == 1 && text.len() <= 2 && parts.clock.is_some() {
        let hint = format!("use {typed}:00 for a time of day, or {typed}h for hours");
        return Err(time_error(format!("`{typed}` could be a time or a duration"), hint));
    }
    parts.resolve(typed, now, own, toward)
}

/// Parses a time of day without a date, such as `22:00` or `10pm`.
///
/// # Errors
/// Returns an error if the text is not a plain time of day.
pub fn time_of_day(typed: &str) -> Result<Time, TimeError> {
    let words = words::split(&typed.trim().to_lowercase());
    let clock = match words.as_slice() {
        [word] => words::hour(word).or_else(|| words::clock(word)),
        _ => None,
    };
    let clock = clock.filter(|clock| clock.offset.is_none() && !clock.is_next_day);
    let invalid = || time_error(format!("invalid time of day `{typed}`"), "use a time such as 22:00");
    clock.map(|clock| clock.time).ok_or_else(invalid)
}

/// Parses ISO 8601 with a UTC offset, in any of the variants that programs emit.
fn absolute(text: &str) -> Option<Timestamp> {
    let (date, rest) = text.split_once(['t', ' '])?;
    let time = rest.split('[').next().unwrap_or(rest);
    let is_date = date.len() >= 8 && date.starts_with(|first: char| first.is_ascii_digit());
    (is_date && time.contains(['z', '+', '-'])).then(|| Timestamp::parse(&text.to_uppercase())).flatten()
}

/// Parses a Unix timestamp in seconds (as from `date +%s`) or milliseconds, with an optional leading `@`.
fn unix_timestamp(text: &str) -> Option<Timestamp> {
    let digits = text.strip_prefix('@').unwrap_or(text);
    let is_number = digits.bytes().all(|byte| byte.is_ascii_digit());
    let number: i64 = digits.parse().ok().filter(|_| is_number)?;
    match (digits.len(), digits == text) {
        (13, _) => Some(Timestamp::from_millis(number)),
        (10, _) | (1..=10, false) => Some(Timestamp::from_millis(number * 1000)),
        _ => None,
    }
}

/// Parses a relative time, such as `3h`, `in 3h` or `3h ago`.
fn relative(text: &str, now: Timestamp, toward: Direction) -> Result<Option<Timestamp>, TimeError> {
    let ahead = text.strip_prefix("in ").or_else(|| text.strip_prefix('+'));
    let back = text.strip_suffix(" ago").or_else(|| text.strip_prefix('-'));
    let is_back = ahead.is_none() && (back.is_some() || !matches!(toward, Direction::Ahead(_)));
    let text = ahead.or(back).unwrap_or(text);
    match length(text) {
        Ok(duration) if is_back => Ok(Some(now.minus(duration))),
        Ok(duration) => Ok(Some(now.plus(duration))),
        // The text is a valid span, but it uses months or years.
        Err(error) if span(text).is_some() => Err(time_error(format!("`{text}`: {error}"), EXAMPLES)),
        Err(_) => Ok(None),
    }
}

/// Builds the error for input that contains the unrecognized `word`.
fn unknown_word(typed: &str, word: &str) -> TimeError {
    if ABBREVIATIONS.contains(&word) {
        let message = format!("`{typed}`: the time zone abbreviation {} is ambiguous", word.to_uppercase());
        return time_error(message, "use a zone such as Europe/Berlin, or an offset such as +01:00");
    }
    if word.contains('/') && word.starts_with(|first: char| first.is_ascii_alphabetic()) {
        return time_error(
            format!("`{typed}`: unknown time zone `{word}`"),
            "use a zone such as Europe/Berlin",
        );
    }
    invalid_time(typed)
}

/// The parts of a time that have been parsed so far. The input may specify each part only once.
#[derive(Clone, Debug, Default)]
struct TimeParts {
    day: Option<Day>,
    weekday: Option<Weekday>,
    month: Option<i8>,
    day_of_month: Option<i8>,
    year: Option<i16>,
    clock: Option<TimeOfDay>,
    zone: Option<TimeZone>,
    weekday_choice: Option<WeekdayChoice>,
    is_now: bool,
    is_midnight: bool,
}

/// Whether a weekday was preceded by `next` or `last`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum WeekdayChoice {
    Next,
    Last,
}

/// Stores `value`, and returns whether `place` was previously unset.
fn set_once<T>(place: &mut Option<T>, value: T) -> bool {
    place.replace(value).is_none()
}

impl TimeParts {
    /// Parses one word. Returns `false` if it is not recognized or repeats a part.
    fn add_word(&mut self, word: &str, has_month: bool) -> Result<bool, TimeError> {
        let is_new = match word {
            "at" | "on" | "the" | "this" | "coming" | "o'clock" => true,
            "now" => !std::mem::replace(&mut self.is_now, true),
            "today" => set_once(&mut self.day, Day::FromToday(0)),
            "tomorrow" => set_once(&mut self.day, Day::FromToday(1)),
            "yesterday" => set_once(&mut self.day, Day::FromToday(-1)),
            "tonight" => set_once(&mut self.day, Day::Tonight),
            "next" => set_once(&mut self.weekday_choice, WeekdayChoice::Next),
            "last" => set_once(&mut self.weekday_choice, WeekdayChoice::Last),
            "noon" => set_once(&mut self.clock, TimeOfDay::full_hour(12)),
            "midnight" => {
                self.is_midnight = true;
                set_once(&mut self.clock, TimeOfDay::full_hour(0))
            }
            _ => return self.take_value(word, has_month),
        };
        Ok(is_new)
    }

    fn take_value(&mut self, word: &str, has_month: bool) -> Result<bool, TimeError> {
        if let Some(day) = words::weekday(word) {
            return Ok(set_once(&mut self.weekday, day));
        }
        if let Some(month) = words::month(word) {
            return Ok(set_once(&mut self.month, month));
        }
        if let Some(clock) = words::clock(word) {
            let zone = clock.offset.map(TimeZone::fixed);
            return Ok(
                zone.is_none_or(|zone| set_once(&mut self.zone, zone)) && set_once(&mut self.clock, clock)
            );
        }
        if let Some(zone) = words::zone(word) {
            // In `22:00+01:00[Europe/Berlin]`, the offset is authoritative and the zone name is ignored.
            let is_annotation = word.starts_with('[') && self.zone.is_some();
            return Ok(is_annotation || set_once(&mut self.zone, zone));
        }
        match words::date(word)? {
            Some(day) => Ok(set_once(&mut self.day, day)),
            None => Ok(self.take_number(word, has_month)),
        }
    }

    /// Parses a bare number. If the input names a month, the number is a day or a year. Otherwise, it is an hour.
    fn take_number(&mut self, word: &str, has_month: bool) -> bool {
        let bare =
            ["st", "nd", "rd", "th", "."].iter().find_map(|end| word.strip_suffix(end)).unwrap_or(word);
        if !bare.bytes().all(|byte| byte.is_ascii_digit()) {
            return false;
        }
        match (bare.len(), has_month) {
            (1 | 2, true) => bare.parse().is_ok_and(|day| set_once(&mut self.day_of_month, day)),
            (4, true) => bare.parse().is_ok_and(|year| set_once(&mut self.year, year)),
            (1 | 2, false) if bare == word => {
                words::hour(word).is_some_and(|hour| set_once(&mut self.clock, hour))
            }
            _ => false,
        }
    }

    fn resolve(
        mut self,
        typed: &str,
        now: Timestamp,
        own: &TimeZone,
        toward: Direction,
    ) -> Result<Timestamp, TimeError> {
        if let Some(month) = self.month {
            let day_of_month = self.day_of_month.ok_or_else(|| invalid_time(typed))?;
            let day = match self.year {
                Some(year) => {
                    Day::Date(Date::new(year, month, day_of_month).map_err(|_| invalid_date(typed))?)
                }
                None => Day::Yearly(month, day_of_month),
            };
            if !set_once(&mut self.day, day) {
                return Err(invalid_time(typed));
            }
        }
        if self.day == Some(Day::Tonight) && self.weekday.is_some() {
            return Err(invalid_time(typed));
        }
        let has_day = self.day.is_some() || self.weekday.is_some();
        let has_stray_choice =
            self.weekday_choice.is_some() && (self.day.is_some() || self.weekday.is_none());
        if !has_day && self.clock.is_none() || has_stray_choice {
            return Err(invalid_time(typed));
        }
        if self.is_midnight && has_day && self.day != Some(Day::Tonight) {
            let hint = "use 0:00 for the start of the day, or 24:00 for the end";
            return Err(time_error(format!("`{typed}` could mean the start or the end of that day"), hint));
        }
        // In `tomorrow 9:00 Asia/Tokyo`, `tomorrow` is relative to the date in the user's time zone, not in Tokyo.
        let today = Zone::from(own.clone()).civil(now).date();
        let wall = LocalClock { zone: self.zone.take().unwrap_or_else(|| own.clone()), now, typed };
        match self.day {
            Some(Day::FromToday(days)) => self.on(&wall, today.saturating_add(days.days())),
            Some(Day::Date(date)) => self.on(&wall, date),
            Some(Day::Tonight) => self.tonight(&wall, toward),
            Some(Day::Yearly(..)) | None => self.search(&wall, toward),
        }
    }

    /// Returns the instant of the parsed time of day on `date`, after checking that the weekday matches.
    fn on(&self, wall: &LocalClock<'_>, date: Date) -> Result<Timestamp, TimeError> {
        if let Some(weekday) = self.weekday.filter(|weekday| *weekday != date.weekday()) {
            let actual = date.strftime("%A");
            let typed_day = words::name(weekday);
            let message = format!("`{}`: {date} is a {actual}, not a {typed_day}", wall.typed);
            return Err(time_error(message, "specify only the weekday or only the date"));
        }
        let civil = self.civil(date);
        if self.clock.is_none() { Ok(wall.beginning(civil)) } else { wall.exact(civil) }
    }

    fn civil(&self, date: Date) -> DateTime {
        match &self.clock {
            Some(clock) if clock.is_next_day => date.saturating_add(1.days()).to_datetime(clock.time),
            Some(clock) => date.to_datetime(clock.time),
            None => date.to_datetime(Time::midnight()),
        }
    }

    fn tonight(&self, wall: &LocalClock<'_>, toward: Direction) -> Result<Timestamp, TimeError> {
        let today = wall.date(wall.now);
        let Some(clock) = &self.clock else {
            let at = wall.exact(today.at(EVENING, 0, 0, 0))?;
            // If the evening has already begun, `tonight` means from now on.
            return Ok(if matches!(toward, Direction::Ahead(_)) { at.max(wall.now) } else { at });
        };
        match clock.time.hour() {
            0..6 => Self { day: None, ..self.clone() }.search(wall, Direction::Ahead(wall.now)),
            // `tonight 9:00` means 21:00.
            6..12 if !clock.has_am_pm => {
                let time =
                    Time::constant(clock.time.hour() + 12, clock.time.minute(), clock.time.second(), 0);
                wall.exact(today.to_datetime(time))
            }
            18.. => wall.exact(self.civil(today)),
            _ => {
                let hint = "use today or tomorrow instead, such as tomorrow 9:00";
                Err(time_error(format!("`{}` is not in the evening or at night", wall.typed), hint))
            }
        }
    }

    /// Finds the next or most recent matching time, depending on `toward`.
    fn search(&self, wall: &LocalClock<'_>, toward: Direction) -> Result<Timestamp, TimeError> {
        let now = wall.now;
        let today = wall.date(wall.now);
        if toward == Direction::Near && matches!(self.day, Some(Day::Yearly(..))) {
            let last = self.search(wall, Direction::Back)?;
            let next = self.search(wall, Direction::Ahead(now))?;
            return Ok(if now.since(last) < next.since(now) { last } else { next });
        }
        let (first, step) = match toward {
            _ if self.weekday_choice == Some(WeekdayChoice::Last) => (today.saturating_sub(1.days()), -1),
            // Start a day early, because 24:00 of the previous day may still lie ahead.
            Direction::Ahead(after) => (wall.date(after).saturating_sub(1.days()), 1),
            Direction::Back | Direction::Near => (today, -1),
        };
        let fits = |date: &Date| match (self.day, self.weekday) {
            (Some(Day::Yearly(month, day)), _) => (date.month(), date.day()) == (month, day),
            (_, Some(day)) => date.weekday() == day,
            _ => true,
        };
        let is_toward = |at: &Timestamp| match toward {
            Direction::Ahead(after) if step > 0 => *at > after,
            _ => *at <= now,
        };
        let days = (0..DAYS_SEARCHED).map(|n| first.saturating_add((n * step).days()));
        for date in days.filter(fits) {
            let civil = self.civil(date);
            let moments = wall.moments(civil).into_iter().filter(is_toward);
            let Some(at) = (if step > 0 { moments.min() } else { moments.max() }) else { continue };
            // If the weekday falls in the current week, `next` is ambiguous: some people mean this week's
            // occurrence, and others mean next week's.
            if self.weekday_choice == Some(WeekdayChoice::Next)
                && date.iso_week_date().week() == today.iso_week_date().week()
            {
                let hint = format!("use {date} or {}", date.saturating_add(7.days()));
                return Err(time_error(format!("`{}` is an ambiguous date", wall.typed), hint));
            }
            // This call is only a check. It fails if the local time is skipped, or if the date falls on the wrong
            // weekday.
            self.on(wall, date)?;
            return Ok(at);
        }
        Err(invalid_date(wall.typed))
    }
}

/// The time zone and current time against which the input is resolved.
struct LocalClock<'a> {
    zone: TimeZone,
    now: Timestamp,
    typed: &'a str,
}

impl LocalClock<'_> {
    fn rules(&self) -> Zone {
        Zone::from(self.zone.clone())
    }

    fn date(&self, at: Timestamp) -> Date {
        self.rules().civil(at).date()
    }

    /// Returns the first instant at which the local time is `civil` or later.
    fn beginning(&self, civil: DateTime) -> Timestamp {
        self.rules().instant(civil)
    }

    /// Returns the instant at which the local time is `civil`. A repeated time resolves to its first occurrence.
    fn exact(&self, civil: DateTime) -> Result<Timestamp, TimeError> {
        self.rules().exact(civil).map_err(|skipped| {
            let clock = |at: DateTime| at.strftime("%H:%M").to_string();
            let day = civil.date();
            let from = clock(skipped.from);
            let to = clock(skipped.to);
            let message =
                format!("`{}` does not exist: on {day} the clocks jump from {from} to {to}", self.typed);
            time_error(message, "choose an earlier or later time")
        })
    }

    /// Returns every instant at which the local time is `civil`. If a clock change skips that time, returns the end
    /// of the gap.
    fn moments(&self, civil: DateTime) -> Vec<Timestamp> {
        let first = self.beginning(civil);
        let ambiguous = self.zone.to_ambiguous_timestamp(civil);
        let second = match ambiguous.offset() {
            AmbiguousOffset::Fold { .. } => ambiguous.later().ok(),
            _ => None,
        };
        let second = second.map(|at| Timestamp::from_millis(at.as_millisecond()));
        std::iter::once(first).chain(second).collect()
    }
}

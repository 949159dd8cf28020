//! Expands recurrence rules (RFC 5545, section 3.3.10) into start times, in local time.
//!
//! A short rule can describe an event that recurs every second forever, so the work is bounded in three ways. The
//! number of occurrences per day is checked before any day is examined. Each examined day is charged to a
//! [`WorkBudget`]. Unless the rule has a `COUNT`, only days near the requested range are examined.

use std::collections::BTreeSet;

use jiff::ToSpan as _;
use jiff::civil::{Date, DateTime, Time, Weekday};

/// Maximum number of occurrences per day.
const TIMES_MAX: usize = 24;

/// The number of days that may still be examined.
#[derive(Clone, Copy, Debug)]
pub struct WorkBudget(pub(super) u32);

impl WorkBudget {
    fn spend(&mut self) -> Result<(), String> {
        self.0 = self.0.checked_sub(1).ok_or("recurs too often to import")?;
        Ok(())
    }
}

/// A recurrence rule, such as `FREQ=WEEKLY;BYDAY=MO,FR`.
#[derive(Clone, Debug)]
pub(super) struct Rule {
    frequency: Frequency,
    interval: i32,
    count: Option<u32>,
    /// The `UNTIL` value. It is left unparsed, because its meaning depends on the event's time zone.
    pub(super) until: Option<String>,
    week_start: Weekday,
    months: BTreeSet<i8>,
    month_days: BTreeSet<i16>,
    year_days: BTreeSet<i16>,
    weeks: BTreeSet<i16>,
    /// The `BYDAY` entries, as `(ordinal, weekday)` pairs. The ordinal selects an occurrence of the weekday within
    /// the month or year. A negative ordinal counts from the end, and 0 matches every occurrence.
    weekdays: BTreeSet<(i16, i8)>,
    hours: BTreeSet<i8>,
    minutes: BTreeSet<i8>,
    seconds: BTreeSet<i8>,
    positions: BTreeSet<i32>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Frequency {
    Year,
    Month,
    Week,
    Day,
}

impl Rule {
    /// # Errors
    /// Returns an error if the rule is invalid or unsupported. The message completes a sentence that starts with
    /// the event's name.
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let invalid = || format!("has an invalid recurrence rule: {text}");
        let mut frequency = None;
        let mut rule = Self {
            frequency: Frequency::Day,
            interval: 1,
            count: None,
            until: None,
            week_start: Weekday::Monday,
            months: BTreeSet::new(),
            month_days: BTreeSet::new(),
            year_days: BTreeSet::new(),
            weeks: BTreeSet::new(),
            weekdays: BTreeSet::new(),
            hours: BTreeSet::new(),
            minutes: BTreeSet::new(),
            seconds: BTreeSet::new(),
            positions: BTreeSet::new(),
        };
        for part in text.split(';').map(str::trim).filter(|part| !part.is_empty()) {
            let (name, value) = part.split_once('=').ok_or_else(invalid)?;
            let name = name.trim().to_ascii_uppercase();
            let value = value.trim().to_ascii_uppercase();
            match name.as_str() {
                "FREQ" => {
                    frequency = Some(match value.as_str() {
                        "YEARLY" => Frequency::Year,
                        "MONTHLY" => Frequency::Month,
                        "WEEKLY" => Frequency::Week,
                        "DAILY" => Frequency::Day,
                        "HOURLY" | "MINUTELY" | "SECONDLY" => {
                            return Err(format!("recurs too often: {}", value.to_lowercase()));
                        }
                        _ => return Err(invalid()),
                    });
                }
                "INTERVAL" => rule.interval = value.parse().ok().filter(|n| *n > 0).ok_or_else(invalid)?,
                "COUNT" => rule.count = Some(value.parse().map_err(|_| invalid())?),
                "UNTIL" => rule.until = Some(value),
                "WKST" => rule.week_start = weekday(&value).ok_or_else(invalid)?,
                "BYMONTH" => rule.months = numbers(&value, 1, 12).ok_or_else(invalid)?,
                "BYMONTHDAY" => rule.month_days = signed(&value, 31).ok_or_else(invalid)?,
                "BYYEARDAY" => rule.year_days = signed(&value, 366).ok_or_else(invalid)?,
                "BYWEEKNO" => rule.weeks = signed(&value, 53).ok_or_else(invalid)?,
                "BYDAY" => rule.weekdays = weekdays(&value).ok_or_else(invalid)?,
                "BYHOUR" => rule.hours = numbers(&value, 0, 23).ok_or_else(invalid)?,
                "BYMINUTE" => rule.minutes = numbers(&value, 0, 59).ok_or_else(invalid)?,
                "BYSECOND" => rule.seconds = numbers(&value, 0, 59).ok_or_else(invalid)?,
                "BYSETPOS" => rule.positions = signed(&value, 9_999).ok_or_else(invalid)?,
                "RSCALE" if value != "GREGORIAN" => {
                    return Err(format!("recurs on the unsupported {value} calendar"));
                }
                // Ignore vendor extensions.
                _ => {}
            }
        }
        rule.frequency = frequency.ok_or_else(invalid)?;
        let counts = [&rule.hours, &rule.minutes, &rule.seconds].map(|all| all.len().max(1));
        let per_day: usize = counts.iter().product();
        if per_day > TIMES_MAX {
            return Err(format!("recurs too often: {per_day} times a day"));
        }
        Ok(rule)
    }

    pub(super) fn is_endless(&self) -> bool {
        self.count.is_none() && self.until.is_none()
    }

    /// Returns an event's start times from `from` to `until`, in order. `first` is the event's own start time. It
    /// counts as an occurrence even if the rule does not match it.
    ///
    /// # Errors
    /// Returns an error if the work budget runs out.
    pub(super) fn occurrences(
        &self,
        first: DateTime,
        (from, until): (DateTime, DateTime),
        work: &mut WorkBudget,
    ) -> Result<Vec<DateTime>, String> {
        let by_day = self.with_defaults(first);
        let times = self.times(first.time());
        let mut found = Vec::new();
        let mut remaining = self.count.unwrap_or(u32::MAX);
        let mut take = |at: DateTime| {
            if at > until || remaining == 0 {
                return false;
            }
            remaining -= 1;
            if at >= from {
                found.push(at);
            }
            true
        };
        if !take(first) {
            return Ok(found);
        }
        let mut number =
            if self.count.is_some() { 0 } else { self.periods_before(first.date(), from.date()) };
        while let Some((begin, end)) =
            self.period(first.date(), number).filter(|period| period.0 <= until.date())
        {
            let mut set = Vec::new();
            let mut day = begin;
            while day < end {
                work.spend()?;
                if !by_day.months.is_empty() && !by_day.months.contains(&day.month()) {
                    let Ok(next) = day.last_of_month().tomorrow() else { break };
                    day = next;
                    continue;
                }
                if by_day.matches_day(day) {
                    set.extend(times.iter().map(|time| day.to_datetime(*time)));
                }
                let Ok(next) = day.tomorrow() else { break };
                day = next;
            }
            for at in self.select_positions(set) {
                if at > first && !take(at) {
                    return Ok(found);
                }
            }
            number += 1;
        }
        Ok(found)
    }

    /// Fills in the parts that the rule omits, using the event's first start time.
    fn with_defaults(&self, first: DateTime) -> Self {
        let mut rule = self.clone();
        if !(rule.month_days.is_empty() && rule.year_days.is_empty() && rule.weekdays.is_empty()) {
            return rule;
        }
        let month_day = i16::from(first.day());
        match rule.frequency {
            Frequency::Year if rule.weeks.is_empty() => {
                if rule.months.is_empty() {
                    rule.months.insert(first.month());
                }
                rule.month_days.insert(month_day);
            }
            Frequency::Month => _ = rule.month_days.insert(month_day),
            Frequency::Year | Frequency::Week => {
                rule.weekdays.insert((0, first.weekday().to_monday_one_offset()));
            }
            Frequency::Day => {}
        }
        rule
    }

    fn times(&self, first: Time) -> Vec<Time> {
        let or_default = |values: &BTreeSet<i8>, default: i8| {
            if values.is_empty() { BTreeSet::from([default]) } else { values.clone() }
        };
        let minutes = or_default(&self.minutes, first.minute());
        let seconds = or_default(&self.seconds, first.second());
        let mut times = Vec::new();
        for hour in or_default(&self.hours, first.hour()) {
            for minute in &minutes {
                times.extend(seconds.iter().filter_map(|second| Time::new(hour, *minute, *second, 0).ok()));
            }
        }
        times
    }

    /// Returns a lower bound on the number of periods that end before `from`.
    fn periods_before(&self, first: Date, from: Date) -> i32 {
        let months = |date: Date| i32::from(date.year()) * 12 + i32::from(date.month());
        let days = i32::try_from(first.duration_until(from).as_hours() / 24).unwrap_or_default();
        let elapsed = match self.frequency {
            Frequency::Year => i32::from(from.year()) - i32::from(first.year()),
            Frequency::Month => months(from) - months(first),
            Frequency::Week => days / 7,
            Frequency::Day => days,
        };
        (elapsed / self.interval - 1).max(0)
    }

    /// Returns the half-open date range of the period with this number, or `None` if it is out of range.
    fn period(&self, first: Date, number: i32) -> Option<(Date, Date)> {
        let ahead = i64::from(self.interval).checked_mul(i64::from(number))?;
        let (begin, step, length) = match self.frequency {
            Frequency::Year => (first.first_of_year(), jiff::Span::new().try_years(ahead), 1.year()),
            Frequency::Month => (first.first_of_month(), jiff::Span::new().try_months(ahead), 1.month()),
            Frequency::Week => {
                let back = first.weekday().since(self.week_start);
                (first.checked_sub(back.days()).ok()?, jiff::Span::new().try_weeks(ahead), 1.week())
            }
            Frequency::Day => (first, jiff::Span::new().try_days(ahead), 1.day()),
        };
        let begin = begin.checked_add(step.ok()?).ok()?;
        Some((begin, begin.checked_add(length).ok()?))
    }

    /// Whether the rule matches this day. The caller checks the month.
    fn matches_day(&self, day: Date) -> bool {
        let signed = |all: &BTreeSet<i16>, position: i16, total: i16| {
            all.is_empty() || all.contains(&position) || all.contains(&(position - total - 1))
        };
        signed(&self.month_days, day.day().into(), day.days_in_month().into())
            && signed(&self.year_days, day.day_of_year(), day.days_in_year())
            && (self.weekdays.is_empty() || self.has_weekday(day))
            && (self.weeks.is_empty() || self.has_week(day))
    }

    fn has_weekday(&self, day: Date) -> bool {
        let weekday = day.weekday().to_monday_one_offset();
        let (position, total) = match self.frequency {
            Frequency::Week | Frequency::Day => {
                return self.weekdays.iter().any(|(_, candidate)| *candidate == weekday);
            }
            Frequency::Year if self.months.is_empty() => (day.day_of_year(), day.days_in_year()),
            Frequency::Year | Frequency::Month => (day.day().into(), day.days_in_month().into()),
        };
        let ordinals = [0, (position - 1) / 7 + 1, -((total - position) / 7 + 1)];
        ordinals.iter().any(|number| self.weekdays.contains(&(*number, weekday)))
    }

    /// Whether `BYWEEKNO` matches the week of `day`. Week 1 is the first week with at least four days in the year.
    fn has_week(&self, day: Date) -> bool {
        let back = |day: Date| i16::from(day.weekday().since(self.week_start));
        // The zero-based day of the year on which week 1 starts. It is negative if that week starts in the previous
        // year.
        let first_week = |year: i16| {
            let back = Date::new(year, 1, 1).map_or(0, back);
            if back <= 3 { -back } else { 7 - back }
        };
        let length = |year: i16| Date::new(year, 1, 1).map_or(365, |day| day.days_in_year());
        let mut year = day.year();
        let mut at = day.day_of_year() - 1;
        if at < first_week(year) {
            year -= 1;
            at += length(year);
        } else if at >= length(year) + first_week(year + 1) {
            at -= length(year);
            year += 1;
        }
        let week = (at - first_week(year)) / 7 + 1;
        let weeks = (length(year) + first_week(year + 1) - first_week(year)) / 7;
        self.weeks.contains(&week) || self.weeks.contains(&(week - weeks - 1))
    }

    /// Keeps only the occurrences whose position within the period is listed in `BYSETPOS`.
    fn select_positions(&self, set: Vec<DateTime>) -> Vec<DateTime> {
        if self.positions.is_empty() {
            return set;
        }
        let total = i32::try_from(set.len()).unwrap_or(i32::MAX);
        let is_selected = |position: &i32| {
            self.positions.contains(position) || self.positions.contains(&(position - total - 1))
        };
        (1..).zip(set).filter(|(position, _)| is_selected(position)).map(|(_, at)| at).collect()
    }
}

fn weekday(text: &str) -> Option<Weekday> {
    let all = ["MO", "TU", "WE", "TH", "FR", "SA", "SU"];
    let index = all.iter().position(|name| *name == text)?;
    Weekday::from_monday_zero_offset(i8::try_from(index).ok()?).ok()
}

/// Parses a `BYDAY` list, such as `MO,-1FR`.
fn weekdays(text: &str) -> Option<BTreeSet<(i16, i8)>> {
    let parse_one = |text: &str| {
        let text = text.trim();
        let (number, name) = text.split_at_checked(text.len().checked_sub(2)?)?;
        let number =
            if number.is_empty() { 0 } else { number.parse().ok().filter(|n| (-53..=53).contains(n))? };
        Some((number, weekday(name)?.to_monday_one_offset()))
    };
    text.split(',').map(parse_one).collect()
}

fn numbers(text: &str, min: i8, max: i8) -> Option<BTreeSet<i8>> {
    text.split(',').map(|n| n.trim().parse().ok().filter(|n| (min..=max).contains(n))).collect()
}

/// Parses a list of positions. Positive ones count from the start and negative ones from the end. Zero is invalid.
fn signed<T: Ord + std::str::FromStr + Into<i32> + Copy>(text: &str, max: i32) -> Option<BTreeSet<T>> {
    let in_range = |n: &T| (1..=max).contains(&(*n).into().abs());
    text.split(',').map(|n| n.trim().parse().ok().filter(in_range)).collect()
}

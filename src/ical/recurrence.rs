//! When recurring events begin: the rules of RFC 5545, 3.3.10, in local time.
//!
//! A short rule can describe an event of every second for ever. So the times on one day are counted before any day is
//! examined, every examined day costs [`WorkBudget`], and without a `COUNT` only days near the requested range are
//! examined.

use std::collections::BTreeSet;

use jiff::ToSpan as _;
use jiff::civil::{Date, DateTime, Time, Weekday};

/// How often an event may recur on one day.
const TIMES_MAX: usize = 24;

/// How many days may still be examined.
#[derive(Clone, Copy, Debug)]
pub struct WorkBudget(pub(super) u32);

impl WorkBudget {
    fn spend(&mut self) -> Result<(), String> {
        self.0 = self.0.checked_sub(1).ok_or("recurs too often to import")?;
        Ok(())
    }
}

/// `FREQ=WEEKLY;BYDAY=MO,FR`
#[derive(Clone, Debug)]
pub(super) struct Rule {
    frequency: Frequency,
    interval: i32,
    count: Option<u32>,
    /// Not parsed, because the meaning depends on the event's zone.
    pub(super) until: Option<String>,
    week_start: Weekday,
    months: BTreeSet<i8>,
    month_days: BTreeSet<i16>,
    year_days: BTreeSet<i16>,
    weeks: BTreeSet<i16>,
    /// The weekday, and which one of the month or year: from the end if negative, every one if 0.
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
    /// What is wrong with it, as text that follows the event's name.
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let wrong = || format!("has an invalid recurrence rule: {text}");
        let mut every = None;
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
            let (name, value) = part.split_once('=').ok_or_else(wrong)?;
            let (name, value) = (name.trim().to_ascii_uppercase(), value.trim().to_ascii_uppercase());
            match name.as_str() {
                "FREQ" => {
                    every = Some(match value.as_str() {
                        "YEARLY" => Frequency::Year,
                        "MONTHLY" => Frequency::Month,
                        "WEEKLY" => Frequency::Week,
                        "DAILY" => Frequency::Day,
                        "HOURLY" | "MINUTELY" | "SECONDLY" => {
                            return Err(format!("recurs too often: {}", value.to_lowercase()));
                        }
                        _ => return Err(wrong()),
                    });
                }
                "INTERVAL" => rule.interval = value.parse().ok().filter(|n| *n > 0).ok_or_else(wrong)?,
                "COUNT" => rule.count = Some(value.parse().map_err(|_| wrong())?),
                "UNTIL" => rule.until = Some(value),
                "WKST" => rule.week_start = weekday(&value).ok_or_else(wrong)?,
                "BYMONTH" => rule.months = numbers(&value, 1, 12).ok_or_else(wrong)?,
                "BYMONTHDAY" => rule.month_days = signed(&value, 31).ok_or_else(wrong)?,
                "BYYEARDAY" => rule.year_days = signed(&value, 366).ok_or_else(wrong)?,
                "BYWEEKNO" => rule.weeks = signed(&value, 53).ok_or_else(wrong)?,
                "BYDAY" => rule.weekdays = weekdays(&value).ok_or_else(wrong)?,
                "BYHOUR" => rule.hours = numbers(&value, 0, 23).ok_or_else(wrong)?,
                "BYMINUTE" => rule.minutes = numbers(&value, 0, 59).ok_or_else(wrong)?,
                "BYSECOND" => rule.seconds = numbers(&value, 0, 59).ok_or_else(wrong)?,
                "BYSETPOS" => rule.positions = signed(&value, 9_999).ok_or_else(wrong)?,
                "RSCALE" if value != "GREGORIAN" => {
                    return Err(format!("recurs on the unsupported {value} calendar"));
                }
                // Extensions of a program.
                _ => {}
            }
        }
        rule.frequency = every.ok_or_else(wrong)?;
        let a_day = [&rule.hours, &rule.minutes, &rule.seconds].map(|all| all.len().max(1));
        let a_day: usize = a_day.iter().product();
        if a_day > TIMES_MAX {
            return Err(format!("recurs too often: {a_day} times a day"));
        }
        Ok(rule)
    }

    pub(super) fn is_endless(&self) -> bool {
        self.count.is_none() && self.until.is_none()
    }

    /// The starts of an event from `from` to `until`, in order. `first` is its own start, which counts even if the rule
    /// does not match it.
    ///
    /// # Errors
    /// It needs too much work.
    pub(super) fn occurrences(
        &self,
        first: DateTime,
        (from, until): (DateTime, DateTime),
        work: &mut WorkBudget,
    ) -> Result<Vec<DateTime>, String> {
        let by_day = self.with_defaults(first);
        let times = self.times(first.time());
        let mut found = Vec::new();
        let mut left = self.count.unwrap_or(u32::MAX);
        let mut take = |at: DateTime| {
            if at > until || left == 0 {
                return false;
            }
            left -= 1;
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
        while let Some((begin, end)) = self.period(first.date(), number).filter(|it| it.0 <= until.date()) {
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

    /// Fills in what the rule takes from the first start.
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
        let or =
            |all: &BTreeSet<i8>, one: i8| if all.is_empty() { BTreeSet::from([one]) } else { all.clone() };
        let (minutes, seconds) = (or(&self.minutes, first.minute()), or(&self.seconds, first.second()));
        let mut times = Vec::new();
        for hour in or(&self.hours, first.hour()) {
            for minute in &minutes {
                times.extend(seconds.iter().filter_map(|second| Time::new(hour, *minute, *second, 0).ok()));
            }
        }
        times
    }

    /// How many periods certainly end before `from`.
    fn periods_before(&self, first: Date, from: Date) -> i32 {
        let months = |date: Date| i32::from(date.year()) * 12 + i32::from(date.month());
        let days = i32::try_from(first.duration_until(from).as_hours() / 24).unwrap_or_default();
        let passed = match self.frequency {
            Frequency::Year => i32::from(from.year()) - i32::from(first.year()),
            Frequency::Month => months(from) - months(first),
            Frequency::Week => days / 7,
            Frequency::Day => days,
        };
        (passed / self.interval - 1).max(0)
    }

    /// The days of the period with this number: from the first, until before the second. `None` if it is out of range.
    fn period(&self, first: Date, number: i32) -> Option<(Date, Date)> {
        let ahead = i64::from(self.interval).checked_mul(i64::from(number))?;
        let (begin, step, long) = match self.frequency {
            Frequency::Year => (first.first_of_year(), jiff::Span::new().try_years(ahead), 1.year()),
            Frequency::Month => (first.first_of_month(), jiff::Span::new().try_months(ahead), 1.month()),
            Frequency::Week => {
                let back = first.weekday().since(self.week_start);
                (first.checked_sub(back.days()).ok()?, jiff::Span::new().try_weeks(ahead), 1.week())
            }
            Frequency::Day => (first, jiff::Span::new().try_days(ahead), 1.day()),
        };
        let begin = begin.checked_add(step.ok()?).ok()?;
        Some((begin, begin.checked_add(long).ok()?))
    }

    /// Whether the rule has this day; its month is checked before.
    fn matches_day(&self, day: Date) -> bool {
        let signed = |all: &BTreeSet<i16>, place: i16, of: i16| {
            all.is_empty() || all.contains(&place) || all.contains(&(place - of - 1))
        };
        signed(&self.month_days, day.day().into(), day.days_in_month().into())
            && signed(&self.year_days, day.day_of_year(), day.days_in_year())
            && (self.weekdays.is_empty() || self.has_weekday(day))
            && (self.weeks.is_empty() || self.has_week(day))
    }

    fn has_weekday(&self, day: Date) -> bool {
        let weekday = day.weekday().to_monday_one_offset();
        let (place, of) = match self.frequency {
            Frequency::Week | Frequency::Day => return self.weekdays.iter().any(|(_, its)| *its == weekday),
            Frequency::Year if self.months.is_empty() => (day.day_of_year(), day.days_in_year()),
            Frequency::Year | Frequency::Month => (day.day().into(), day.days_in_month().into()),
        };
        let ordinals = [0, (place - 1) / 7 + 1, -((of - place) / 7 + 1)];
        ordinals.iter().any(|number| self.weekdays.contains(&(*number, weekday)))
    }

    /// A year's first week is the first that has four of its days.
    fn has_week(&self, day: Date) -> bool {
        let back = |day: Date| i16::from(day.weekday().since(self.week_start));
        // The day of the year, from 0, on which its week 1 begins; it may be one of the year before.
        let first_week = |year: i16| {
            let back = Date::new(year, 1, 1).map_or(0, back);
            if back <= 3 { -back } else { 7 - back }
        };
        let length = |year: i16| Date::new(year, 1, 1).map_or(365, |day| day.days_in_year());
        let (mut year, mut at) = (day.year(), day.day_of_year() - 1);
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

    /// The starts of a period at the positions of `BYSETPOS`.
    fn select_positions(&self, set: Vec<DateTime>) -> Vec<DateTime> {
        if self.positions.is_empty() {
            return set;
        }
        let of = i32::try_from(set.len()).unwrap_or(i32::MAX);
        let is_selected =
            |place: &i32| self.positions.contains(place) || self.positions.contains(&(place - of - 1));
        (1..).zip(set).filter(|(place, _)| is_selected(place)).map(|(_, at)| at).collect()
    }
}

fn weekday(text: &str) -> Option<Weekday> {
    let all = ["MO", "TU", "WE", "TH", "FR", "SA", "SU"];
    let place = all.iter().position(|name| *name == text)?;
    Weekday::from_monday_zero_offset(i8::try_from(place).ok()?).ok()
}

/// `MO,-1FR`
fn weekdays(text: &str) -> Option<BTreeSet<(i16, i8)>> {
    let one = |text: &str| {
        let text = text.trim();
        let (number, name) = text.split_at_checked(text.len().checked_sub(2)?)?;
        let number =
            if number.is_empty() { 0 } else { number.parse().ok().filter(|n| (-53..=53).contains(n))? };
        Some((number, weekday(name)?.to_monday_one_offset()))
    };
    text.split(',').map(one).collect()
}

fn numbers(text: &str, least: i8, most: i8) -> Option<BTreeSet<i8>> {
    text.split(',').map(|n| n.trim().parse().ok().filter(|n| (least..=most).contains(n))).collect()
}

/// Numbers from 1 or -1 on, counted from the beginning or from the end.
fn signed<T: Ord + std::str::FromStr + Into<i32> + Copy>(text: &str, most: i32) -> Option<BTreeSet<T>> {
    let sound = |n: &T| (1..=most).contains(&(*n).into().abs());
    text.split(',').map(|n| n.trim().parse().ok().filter(sound)).collect()
}

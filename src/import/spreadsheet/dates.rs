//! Dates and times as people and spreadsheets write them. The whole file decides the order of day and month.

use jiff::ToSpan as _;
use jiff::civil::{Date, ISOWeekDate, Weekday};

use super::problems::quote;

/// Excel's serial numbers for the years 2000 to 2099. Other numbers are unlikely to be dates.
const SERIALS: std::ops::Range<f64> = 36_526.0..73_051.0;
pub(super) const DAY_SECONDS: u32 = 86_400;

/// In English, German, French and Spanish. Three or more letters of a name are enough if they fit only one month.
const MONTHS: [&str; 12] = [
    "january januar janvier enero",
    "february februar février febrero",
    "march märz mrz mars marzo",
    "april avril abril",
    "may mai mayo",
    "june juni juin junio",
    "july juli juillet julio",
    "august août agosto",
    "september septembre septiembre",
    "october oktober octobre octubre",
    "november novembre noviembre",
    "december dezember décembre diciembre",
];
const WEEKDAYS: [&str; 7] = [
    "monday montag lundi lunes",
    "tuesday dienstag mardi martes",
    "wednesday mittwoch mercredi miércoles",
    "thursday donnerstag jeudi jueves",
    "friday freitag vendredi viernes",
    "saturday samstag samedi sábado",
    "sunday sonntag dimanche domingo",
];

/// The order of the numbers in a date such as 03/04/27.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DateOrder {
    DayFirst,
    MonthFirst,
    YearFirst,
}

/// A date before the order of its numbers is known.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) enum WrittenDate {
    Exact(Date),
    /// A date cell, which does not show whether it means the day or its midnight.
    Serial(Date),
    Numbers {
        parts: [i16; 3],
        is_dotted: bool,
    },
    WithoutYear {
        month: i8,
        day: i8,
    },
}

/// What a cell says about a point in time.
#[derive(Clone, Copy, PartialEq, Debug, Default)]
pub(super) struct WrittenTime {
    pub(super) date: Option<WrittenDate>,
    pub(super) weekday: Option<Weekday>,
    /// Seconds after midnight, up to 24:00.
    pub(super) time: Option<u32>,
    /// Seconds ahead of UTC.
    pub(super) offset: Option<i32>,
}

impl WrittenTime {
    /// `None`: the text is neither a date nor a time.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let text = text.trim().to_lowercase();
        if let Some(serial) = Self::from_serial(&text) {
            return Some(serial);
        }
        if let Some(time) = parse_time_of_day(&text) {
            return Some(Self { time: Some(time), ..Self::default() });
        }
        let (date, time) = text.split_at(time_start(&text).unwrap_or(text.len()));
        let mut written = Self::default();
        if !time.is_empty() {
            let (time, offset) = split_offset(time)?;
            written.time = Some(parse_time_of_day(time)?);
            written.offset = offset;
        }
        // The `T` of ISO 8601.
        let date = date
            .strip_suffix('t')
            .filter(|date| date.ends_with(|c: char| c.is_ascii_digit()))
            .unwrap_or(date);
        (written.date, written.weekday) = parse_date(date)?;
        Some(written)
    }

    fn from_serial(text: &str) -> Option<Self> {
        let serial = text.replace(',', ".").parse::<f64>().ok().filter(|serial| SERIALS.contains(serial))?;
        // To the minute, because a CSV file has only a few decimals.
        let minutes = (serial * 1440.0).round() as i64;
        let date = jiff::civil::date(1899, 12, 30).checked_add((minutes / 1440).days()).ok()?;
        let time = u32::try_from(minutes % 1440 * 60).ok().filter(|seconds| *seconds > 0);
        Some(Self { date: Some(WrittenDate::Serial(date)), time, ..Self::default() })
    }

    /// The date if the numbers are in this order, provided that it exists and falls on the weekday.
    pub(super) fn date_in(&self, order: DateOrder, this_year: i16) -> Option<Date> {
        let fits = |date: &Date| self.weekday.is_none_or(|weekday| date.weekday() == weekday);
        let date = match self.date? {
            WrittenDate::Exact(date) | WrittenDate::Serial(date) => Some(date),
            WrittenDate::Numbers { parts: [first, second, third], .. } => match order {
                DateOrder::DayFirst => date_of(third, second, first),
                DateOrder::MonthFirst => date_of(third, first, second),
                DateOrder::YearFirst => date_of(first, second, third),
            },
            // A date falls on a different weekday in each of three consecutive years.
            WrittenDate::WithoutYear { month, day } => {
                self.weekday?;
                (this_year - 1..=this_year + 1).filter_map(|year| Date::new(year, month, day).ok()).find(fits)
            }
        };
        date.filter(fits)
    }

    /// Why [`Self::date_in`] has no result.
    pub(super) fn explain_invalid(&self, text: &str, order: DateOrder, this_year: i16) -> String {
        let text = quote(text);
        if matches!(self.date, Some(WrittenDate::WithoutYear { .. })) {
            return format!("{text} has no year; add it, as in 2027-01-04");
        }
        if let Some(date) = (Self { weekday: None, ..*self }).date_in(order, this_year) {
            return format!(
                "{text} is a {}, not the weekday given; correct one of them",
                date.strftime("%A")
            );
        }
        let order = match order {
            DateOrder::DayFirst => "day/month/year",
            DateOrder::MonthFirst => "month/day/year",
            DateOrder::YearFirst => "year/month/day",
        };
        format!("{text} is not a valid date as {order}, the order used for this file; write it as YYYY-MM-DD")
    }
}

/// The orders that fit the most dates, the likeliest first.
pub(super) fn fitting_orders(dates: &[WrittenTime], this_year: i16) -> Vec<DateOrder> {
    let count = |order: DateOrder| {
        let fits = |written: &&WrittenTime| {
            // 04/01/27 is not a shift in 2004.
            let is_recent =
                |date: Date| order != DateOrder::YearFirst || (date.year() - this_year).abs() <= 2;
            written.date_in(order, this_year).is_some_and(is_recent)
        };
        (order, dates.iter().filter(fits).count())
    };
    let counts = [DateOrder::DayFirst, DateOrder::MonthFirst, DateOrder::YearFirst].map(count);
    let most = counts.iter().map(|(_, count)| *count).max().unwrap_or_default();
    let mut orders: Vec<_> =
        counts.iter().filter(|(_, count)| *count == most).map(|(order, _)| *order).collect();
    // Where dates are written with dots, the day comes before the month.
    let is_dotted =
        |written: &WrittenTime| matches!(written.date, Some(WrittenDate::Numbers { is_dotted: true, .. }));
    if orders.contains(&DateOrder::DayFirst) && dates.iter().all(is_dotted) {
        orders.retain(|order| *order != DateOrder::MonthFirst);
    }
    orders
}

/// Parses `9`, `09:00`, `9.30`, `0930`, `9h30`, `5 pm`, `24:00` or a fraction of a day into seconds after midnight.
pub fn parse_time_of_day(text: &str) -> Option<u32> {
    let text = text.trim().to_lowercase().replace(".m.", "m");
    match text.as_str() {
        "noon" => return Some(DAY_SECONDS / 2),
        "midnight" => return Some(0),
        _ => {}
    }
    // `0.25` could also be 25 minutes past midnight, but nobody hands off then.
    if (text.starts_with("0.") || text.starts_with("0,")) && !text.ends_with('0') {
        let fraction = text.replace(',', ".").parse::<f64>().ok().filter(|fraction| *fraction < 1.0)?;
        return Some((fraction * 1440.0).round() as u32 * 60);
    }
    let (clock, half_day) = match (text.strip_suffix("am"), text.strip_suffix("pm")) {
        (Some(clock), _) => (clock, Some(0)),
        (_, Some(clock)) => (clock, Some(12)),
        _ => (text.trim_end_matches("uhr").trim_end_matches('h'), None),
    };
    let clock = clock.trim();
    let mut parts: Vec<&str> = clock.split([':', '.', 'h']).collect();
    if let [digits] = parts[..]
        && digits.len() == 4
    {
        let (hour, minute) = digits.split_at_checked(2)?;
        parts = vec![hour, minute];
    }
    let (hour, minute, second) = match parts[..] {
        [hour] => (hour, "00", "00"),
        [hour, minute] => (hour, minute, "00"),
        [hour, minute, second] if clock.contains(':') => (hour, minute, second),
        [hour, minute, second, fraction] if clock.contains(':') && digits(fraction).is_some() => {
            (hour, minute, second)
        }
        _ => return None,
    };
    let sixtieths = |text: &str| digits(text).filter(|number| text.len() == 2 && *number < 60);
    let hour = match (digits(hour)?, half_day) {
        (hour @ 1..=12, Some(half_day)) => hour % 12 + half_day,
        (hour @ 0..=24, None) => hour,
        _ => return None,
    };
    Some(hour * 3600 + sixtieths(minute)? * 60 + sixtieths(second)?).filter(|seconds| *seconds <= DAY_SECONDS)
}

fn digits(text: &str) -> Option<u32> {
    text.parse().ok().filter(|_| text.bytes().all(|byte| byte.is_ascii_digit()))
}

/// Where the time begins: at the number before a colon, `am` or `pm`, or at a last word such as `9.30`.
fn time_start(text: &str) -> Option<usize> {
    let half_day = ["am", "pm", "a.m.", "p.m."].iter().find_map(|suffix| text.strip_suffix(suffix));
    if let Some(before) = text.split_once(':').map(|(before, _)| before).or(half_day.map(str::trim_end)) {
        let is_part = |c: char| c.is_ascii_digit() || (c == '.' && !text.contains(':'));
        return Some(before.trim_end_matches(is_part).len());
    }
    let (date, last) = text.rsplit_once(' ')?;
    (last.contains(['.', 'h']) && parse_time_of_day(last).is_some()).then_some(date.len())
}

/// Splits `Z`, `UTC` or `+01:00` off a time.
fn split_offset(text: &str) -> Option<(&str, Option<i32>)> {
    fn without_utc(text: &str) -> Option<&str> {
        ["z", "utc", "gmt"].iter().find_map(|name| text.trim_end().strip_suffix(name))
    }
    let Some((time, offset)) = text.split_once(['+', '-']) else {
        return Some(without_utc(text).map_or((text, None), |time| (time, Some(0))));
    };
    // No zone is further than 14 hours from UTC, so `09:00-17:00` is not an offset.
    let seconds =
        parse_time_of_day(offset).filter(|seconds| *seconds <= 14 * 3600 && !offset.contains(' '))?;
    let sign = if text.contains('-') { -1 } else { 1 };
    Some((without_utc(time).unwrap_or(time), Some(sign * i32::try_from(seconds).ok()?)))
}

/// Both are `None` for an empty text.
fn parse_date(text: &str) -> Option<(Option<WrittenDate>, Option<Weekday>)> {
    if let Some((year, week)) = text.trim().split_once("-w")
        && let (Ok(year), Ok(week)) = (year.parse(), week.parse())
    {
        let monday = ISOWeekDate::new(year, week, Weekday::Monday).ok()?.date();
        return Some((Some(WrittenDate::Exact(monday)), None));
    }
    let (mut month, mut weekday) = (None, None);
    let mut numbers: Vec<&str> = Vec::new();
    for word in text.split([' ', ',', '.', '/', '-', '(', ')']).filter(|word| !word.is_empty()) {
        let number =
            ["st", "nd", "rd", "th"].iter().find_map(|suffix| word.strip_suffix(suffix)).unwrap_or(word);
        if digits(number).is_some() {
            numbers.push(number);
        } else if let Some(found) = find_name(&MONTHS, word, 3).filter(|_| month.is_none()) {
            month = Some(found);
        } else if let Some(found) = find_name(&WEEKDAYS, word, 2).filter(|_| weekday.is_none()) {
            weekday = Weekday::from_monday_one_offset(found).ok();
        } else if !matches!(word, "of" | "at" | "de") {
            return None;
        }
    }
    let number = |text: &str| text.parse::<i16>().ok();
    let exact = |year: &str, month: i16, day: &str| {
        date_of(number(year)?, month, number(day)?).map(WrittenDate::Exact)
    };
    let date = match (month, &numbers[..]) {
        (None, []) => return Some((None, weekday)),
        (None, [compact]) if compact.len() == 8 => {
            exact(&compact[..4], number(&compact[4..6])?, &compact[6..])?
        }
        (None, [year, month, day]) if year.len() == 4 => exact(year, number(month)?, day)?,
        (None, [first, second, third]) => WrittenDate::Numbers {
            parts: [number(first)?, number(second)?, number(third)?],
            is_dotted: !text.contains(['/', '-']) && text.contains('.'),
        },
        (Some(month), [year, day]) if year.len() == 4 => exact(year, month.into(), day)?,
        (Some(month), [day, year]) if year.len() > 1 => exact(year, month.into(), day)?,
        (Some(month), [day]) => WrittenDate::WithoutYear { month, day: day.parse().ok()? },
        _ => return None,
    };
    Some((Some(date), weekday))
}

/// The number, from 1, of the only entry with a name that starts with `word`.
fn find_name(entries: &[&str], word: &str, letters_min: usize) -> Option<i8> {
    let mut found =
        (1..).zip(entries).filter(|(_, names)| names.split(' ').any(|name| name.starts_with(word)));
    let (number, _) = found.next()?;
    (word.len() >= letters_min && found.next().is_none()).then_some(number)
}

fn date_of(year: i16, month: i16, day: i16) -> Option<Date> {
    let year = if year < 100 { 2000 + year } else { year };
    Date::new(year, month.try_into().ok()?, day.try_into().ok()?)
        .ok()
        .filter(|_| (1970..2200).contains(&year))
}

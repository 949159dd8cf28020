//! Parses the individual words of a time expression, such as a time of day, a date or a zone.

use jiff::civil::{Date, Time, Weekday};
use jiff::tz::{Offset, TimeZone};

use super::instant::{TimeError, invalid_date, time_error};
use crate::address;
use crate::zone::Zone;

const DAYS: [(&str, Weekday); 7] = [
    ("monday", Weekday::Monday),
    ("tuesday", Weekday::Tuesday),
    ("wednesday", Weekday::Wednesday),
    ("thursday", Weekday::Thursday),
    ("friday", Weekday::Friday),
    ("saturday", Weekday::Saturday),
    ("sunday", Weekday::Sunday),
];
const MONTHS: [&str; 12] = [
    "january",
    "february",
    "march",
    "april",
    "may",
    "june",
    "july",
    "august",
    "september",
    "october",
    "november",
    "december",
];

#[derive(Clone, Debug)]
pub(super) struct TimeOfDay {
    pub(super) time: Time,
    /// Whether the time was `24:00`, which is midnight of the next day.
    pub(super) is_next_day: bool,
    /// Whether `am` or `pm` was given.
    pub(super) has_am_pm: bool,
    pub(super) offset: Option<Offset>,
}

impl TimeOfDay {
    /// Creates a time on the hour, for words such as `noon`.
    pub(super) fn full_hour(hour: i8) -> Self {
        Self { time: Time::constant(hour, 0, 0, 0), is_next_day: false, has_am_pm: true, offset: None }
    }
}

/// The day that a word names.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Day {
    /// This many days after today.
    FromToday(i32),
    /// This evening or the night that follows it.
    Tonight,
    Date(Date),
    /// A month and a day, in any year.
    Yearly(i8, i8),
}

/// Splits text into words. `9 pm` becomes a single word, and the `T` in an ISO 8601 timestamp starts a new word.
pub(super) fn split(text: &str) -> Vec<String> {
    let text = text.replace('[', " [").replace(',', " ");
    let mut words: Vec<String> = Vec::new();
    for word in text.split_whitespace() {
        let am_pm = word.replace('.', "");
        if matches!(am_pm.as_str(), "am" | "pm")
            && let Some(hour) = words.last_mut().filter(|last| last.starts_with(is_digit))
        {
            hour.push_str(&am_pm);
            continue;
        }
        let joined = word.split_once('t');
        match joined.filter(|(date, time)| date.ends_with(is_digit) && time.starts_with(is_digit)) {
            Some((date, time)) => words.extend([date.to_owned(), format!("t{time}")]),
            None => words.push(word.to_owned()),
        }
    }
    words
}

fn is_digit(letter: char) -> bool {
    letter.is_ascii_digit()
}

fn number(text: &str) -> Option<i8> {
    (matches!(text.len(), 1 | 2) && text.chars().all(is_digit)).then(|| text.parse().ok()).flatten()
}

/// Parses a time of day such as `9:00`, `21:00:30.5`, `9:30pm` or `22:00+01:00`. After a `T`, `2200` is also
/// accepted.
pub(super) fn clock(word: &str) -> Option<TimeOfDay> {
    let (word, is_iso) = word.strip_prefix('t').map_or((word, false), |word| (word, true));
    let (word, offset) = match word.find(['z', '+', '-']) {
        Some(at) if at > 0 => (&word[..at], Some(offset(&word[at..])?)),
        _ => (word, None),
    };
    let am_pm = [("am", 0), ("pm", 12)].into_iter().find(|(suffix, _)| word.ends_with(suffix));
    let word = am_pm.and_then(|(suffix, _)| word.strip_suffix(suffix)).unwrap_or(word);
    let mut parts: Vec<&str> = word.split(':').collect();
    if is_iso && parts.len() == 1 && word.is_ascii() && matches!(word.len(), 4 | 6) {
        parts = (0..word.len()).step_by(2).map(|at| &word[at..at + 2]).collect();
    }
    let (hour, minute, second) = match parts.as_slice() {
        [hour] if am_pm.is_some() => (*hour, "00", "00"),
        [hour, minute] => (*hour, *minute, "00"),
        // Fractions of a second are ignored.
        [hour, minute, second] => (*hour, *minute, second.split('.').next().unwrap_or(second)),
        _ => return None,
    };
    let hour = number(hour)?;
    let second = number(second)?;
    let minute = number(minute).filter(|_| minute.len() == 2)?;
    let hour = match am_pm {
        None => hour,
        Some((_, noon)) if (1..=12).contains(&hour) => hour % 12 + noon,
        Some(_) => return None,
    };
    let is_next_day = (hour, minute, second) == (24, 0, 0);
    let time = Time::new(if is_next_day { 0 } else { hour }, minute, second, 0).ok()?;
    Some(TimeOfDay { time, is_next_day, has_am_pm: am_pm.is_some(), offset })
}

/// Parses a bare number as an hour. Use this only when the context shows that the number is an hour.
pub(super) fn hour(word: &str) -> Option<TimeOfDay> {
    number(word).and_then(|_| clock(&format!("{word}:00")))
}

/// Parses a UTC offset such as `z`, `+1`, `+01:00` or `+0100`.
fn offset(text: &str) -> Option<Offset> {
    if text == "z" {
        return Some(Offset::UTC);
    }
    let sign = if text.starts_with('-') { -1 } else { 1 };
    let digits = text.strip_prefix(['+', '-'])?;
    let (hours, minutes) = match digits.split_once(':') {
        Some(parts) => parts,
        None if digits.len() == 4 && digits.is_ascii() => digits.split_at(2),
        None => (digits, "0"),
    };
    let hours = i32::from(number(hours)?);
    let minutes = i32::from(number(minutes)?);
    let fits = hours <= 14 && minutes < 60;
    fits.then(|| Offset::from_seconds(sign * (hours * 3600 + minutes * 60)).ok()).flatten()
}

/// Parses a zone such as `utc`, `gmt+1`, `+01:00`, `europe/berlin` or `[europe/berlin]`.
pub(super) fn zone(word: &str) -> Option<TimeZone> {
    let name = word.trim_matches(['[', ']', '(', ')']);
    if let Some(rest) = name.strip_prefix("utc").or_else(|| name.strip_prefix("gmt")) {
        return if rest.is_empty() { Some(TimeZone::UTC) } else { offset(rest).map(TimeZone::fixed) };
    }
    if name == "z" || name.starts_with(['+', '-']) {
        return offset(name).map(TimeZone::fixed);
    }
    if !name.contains('/') {
        return None;
    }
    Some(Zone::named(&address::time_zone(name).ok()?)?.time_zone().clone())
}

/// Parses a weekday such as `mon` or `monday`.
pub(super) fn weekday(word: &str) -> Option<Weekday> {
    let word = if word == "weds" { "wed" } else { word.trim_end_matches('.') };
    let word = word.strip_suffix('s').filter(|singular| singular.ends_with("day")).unwrap_or(word);
    DAYS.iter().find(|(name, _)| word.len() >= 3 && name.starts_with(word)).map(|(_, day)| *day)
}

/// Returns the capitalized name of a weekday, such as `Monday`.
pub(super) fn name(day: Weekday) -> String {
    let name = DAYS.iter().find(|(_, known)| *known == day).map_or("", |(name, _)| *name);
    name.chars().take(1).flat_map(char::to_uppercase).chain(name.chars().skip(1)).collect()
}

/// Parses a month such as `dec` or `december` into its number.
pub(super) fn month(word: &str) -> Option<i8> {
    let word = word.trim_end_matches('.');
    let found = MONTHS.iter().position(|name| word.len() >= 3 && name.starts_with(word))?;
    i8::try_from(found + 1).ok()
}

/// Parses a date such as `2026-12-19`, `20261219`, `19.12.2026`, `19.12.` or `12/19/2026`. `2026-12` means the
/// first day of that month.
///
/// # Errors
/// Returns an error if the date is ambiguous or does not exist.
pub(super) fn date(word: &str) -> Result<Option<Day>, TimeError> {
    if word.len() == 8 && word.chars().all(is_digit) {
        return day(word, &word[..4], number(&word[4..6]), number(&word[6..]));
    }
    let bare = word.trim_end_matches('.');
    let Some(separator) = bare.chars().find(|letter| !letter.is_ascii_digit()) else { return Ok(None) };
    let parts: Vec<&str> = bare.split(separator).collect();
    let is_number = |part: &&str| !part.is_empty() && part.chars().all(is_digit);
    if !matches!(separator, '-' | '/' | '.') || !parts.iter().all(is_number) {
        return Ok(None);
    }
    match parts.as_slice() {
        [year, month, day_of_month] if year.len() == 4 => {
            day(word, year, number(month), number(day_of_month))
        }
        [year, month] if year.len() == 4 => day(word, year, number(month), Some(1)),
        [first, second, year] if year.len() == 4 => {
            let (month, day_of_month) = month_and_day(word, separator, first, second, &format!("{year}-"))?;
            day(word, year, month, day_of_month)
        }
        [_, _, _] => Err(time_error(
            format!("the year in `{word}` is ambiguous"),
            "use a four-digit year, such as 2027-01-05",
        )),
        [first, second] if separator == '/' || separator == '.' && word != bare => {
            match month_and_day(word, separator, first, second, "")? {
                (Some(month), Some(day_of_month)) => Ok(Some(Day::Yearly(month, day_of_month))),
                _ => Err(invalid_date(word)),
            }
        }
        _ => Ok(None),
    }
}

fn day(
    word: &str,
    year: &str,
    month: Option<i8>,
    day_of_month: Option<i8>,
) -> Result<Option<Day>, TimeError> {
    let date = || Date::new(year.parse().ok()?, month?, day_of_month?).ok();
    date().map(|date| Some(Day::Date(date))).ok_or_else(|| invalid_date(word))
}

/// Determines which of two numbers is the month and which is the day. With dots, the day always comes first. With
/// slashes, the order depends on the country, so the date may be ambiguous.
fn month_and_day(
    word: &str,
    separator: char,
    first: &str,
    second: &str,
    year: &str,
) -> Result<(Option<i8>, Option<i8>), TimeError> {
    let a = number(first);
    let b = number(second);
    match (a, b) {
        _ if separator == '.' || a == b || a > Some(12) => Ok((b, a)),
        _ if b > Some(12) => Ok((a, b)),
        (Some(a), Some(b)) => {
            let format_date = |month: i8, day: i8| {
                let name = MONTHS[usize::try_from(month - 1).unwrap_or_default()];
                if year.is_empty() { format!("{day} {name}") } else { format!("{year}{month:02}-{day:02}") }
            };
            let hint = format!("use {} or {}", format_date(b, a), format_date(a, b));
            Err(time_error(format!("`{word}` is an ambiguous date"), hint))
        }
        _ => Err(invalid_date(word)),
    }
}

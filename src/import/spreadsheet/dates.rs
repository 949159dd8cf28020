//! Parses dates in the formats that people and spreadsheets use. The whole text must match one of the known
//! patterns.

use jiff::ToSpan as _;
use jiff::civil::{Date, ISOWeekDate, Weekday};

/// Month names in English, German, French and Spanish. A prefix of three or more letters is accepted if it matches
/// only one month.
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
    "wednesday weds mittwoch mercredi miércoles",
    "thursday donnerstag jeudi jueves",
    "friday freitag vendredi viernes",
    "saturday samstag samedi sábado",
    "sunday sonntag dimanche domingo",
];
/// Excel's serial numbers for the years 2000 to 2099. Other numbers are unlikely to be dates.
const SERIALS: std::ops::Range<f64> = 36_526.0..73_051.0;

/// The order of the numbers in a date such as 03/04/27.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DateOrder {
    DayFirst,
    MonthFirst,
    YearFirst,
}

impl DateOrder {
    pub(super) const ALL: [Self; 3] = [Self::DayFirst, Self::MonthFirst, Self::YearFirst];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::DayFirst => "day/month/year",
            Self::MonthFirst => "month/day/year",
            Self::YearFirst => "year/month/day",
        }
    }
}

/// A date whose year may be missing. In a range such as `Feb 4-10`, its month may be missing too.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct PartialDate {
    pub(super) year: Option<i16>,
    pub(super) month: Option<i8>,
    pub(super) day: i8,
}

impl PartialDate {
    /// Returns `None` if no such date exists.
    fn new(year: Option<i16>, month: Option<i16>, day: i16) -> Option<Self> {
        let year = year.map(|year| if year < 100 { 2000 + year } else { year });
        let month = month.map(i8::try_from).transpose().ok()?;
        let day = i8::try_from(day).ok()?;
        // Missing parts default to January and a leap year, so that any possible day is accepted.
        let date = Date::new(year.unwrap_or(2000), month.unwrap_or(1), day).ok()?;
        (1970..2200).contains(&date.year()).then_some(Self { year, month, day })
    }

    pub(super) fn in_year(self, year: i16) -> Option<Date> {
        Date::new(year, self.month?, self.day).ok()
    }

    /// Whether the two dates match in every part that both of them have.
    pub(super) fn agrees_with(self, other: Self) -> bool {
        self.day == other.day
            && self.month.zip(other.month).is_none_or(|(this, other)| this == other)
            && self.year.zip(other.year).is_none_or(|(this, other)| this == other)
    }
}

impl From<Date> for PartialDate {
    fn from(date: Date) -> Self {
        Self { year: Some(date.year()), month: Some(date.month()), day: date.day() }
    }
}

/// A date as it was written, before the order of its numbers is known.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) enum WrittenDate {
    /// A date whose format shows which number is the day.
    Ordered(PartialDate),
    /// A date cell that was saved as a serial number. The number can mean either the whole day or midnight on that
    /// day.
    Serial(Date),
    Numbers {
        first: i16,
        second: i16,
        third: Option<i16>,
        is_dotted: bool,
    },
}

impl WrittenDate {
    pub(super) fn in_order(self, order: DateOrder) -> Option<PartialDate> {
        match self {
            Self::Ordered(date) => Some(date),
            Self::Serial(date) => Some(date.into()),
            Self::Numbers { first, second, third, .. } => match order {
                DateOrder::DayFirst => PartialDate::new(third, Some(second), first),
                DateOrder::MonthFirst => PartialDate::new(third, Some(first), second),
                DateOrder::YearFirst => PartialDate::new(Some(first), Some(second), third?),
            },
        }
    }

    pub(super) fn has_month(self) -> bool {
        !matches!(self, Self::Ordered(PartialDate { month: None, .. }))
    }

    pub(super) fn has_year(self) -> bool {
        !matches!(self, Self::Ordered(PartialDate { year: None, .. }) | Self::Numbers { third: None, .. })
    }
}

/// Converts an Excel serial number to a date and the number of seconds after midnight.
pub(super) fn from_serial(serial: f64) -> Option<(Date, u32)> {
    // Round to the minute, because a CSV file keeps only a few decimal places.
    let minutes = SERIALS.contains(&serial).then(|| (serial * 1440.0).round() as i64)?;
    let date = jiff::civil::date(1899, 12, 30).checked_add((minutes / 1440).days()).ok()?;
    Some((date, u32::try_from(minutes % 1440 * 60).ok()?))
}

/// A word or a number, and the punctuation before it.
#[derive(Clone, Copy, Debug)]
struct Token<'a> {
    text: &'a str,
    /// `-`, `/` or `.`, or a space if the token follows none of these.
    separator: char,
}

impl Token<'_> {
    /// Parses the token as a number, if its digit count is one of `lengths`.
    fn number(self, lengths: &[usize]) -> Option<i16> {
        self.text.parse().ok().filter(|_| lengths.contains(&self.text.len()))
    }

    fn day(self) -> Option<i16> {
        self.number(&[1, 2])
    }

    fn month(self) -> Option<i16> {
        find_name(&MONTHS, self.text, 3).map(i16::from)
    }
}

/// Parses a date, a weekday, or both, from lowercase text.
pub(super) fn parse_date(text: &str) -> Option<(Option<WrittenDate>, Option<Weekday>)> {
    if let Some((year, week)) = text.trim().split_once("-w")
        && let (Ok(year), Ok(week)) = (year.parse(), week.parse())
    {
        let monday = ISOWeekDate::new(year, week, Weekday::Monday).ok()?.date();
        return Some((Some(WrittenDate::Ordered(monday.into())), None));
    }
    let tokens = tokenize(text)?;
    // `mar` can mean March or, in French and Spanish, Tuesday. Read it as Tuesday only if another token is a month.
    let months = tokens.iter().filter(|token| token.month().is_some()).count();
    let weekday_of =
        |token: &Token<'_>| weekday(token.text, 2).filter(|_| token.month().is_none() || months > 1);
    let (weekday, date) = match &tokens[..] {
        [first, rest @ ..] if weekday_of(first).is_some() => (weekday_of(first), rest),
        [rest @ .., last] if weekday_of(last).is_some() => (weekday_of(last), rest),
        all => (None, all),
    };
    if date.is_empty() {
        return Some((None, Some(weekday?)));
    }
    Some((Some(match_pattern(date, text.trim_end().ends_with('.'))?), weekday))
}

fn match_pattern(tokens: &[Token<'_>], ends_with_dot: bool) -> Option<WrittenDate> {
    let ordered = |year, month, day| PartialDate::new(year, month, day).map(WrittenDate::Ordered);
    match *tokens {
        [compact] if compact.text.len() == 8 => {
            let part = |range| compact.text.get(range).and_then(|part: &str| part.parse().ok());
            ordered(Some(part(0..4)?), Some(part(4..6)?), part(6..8)?)
        }
        [day] => ordered(None, None, day.day()?),
        [day, month] | [month, day] if month.month().is_some() => ordered(None, month.month(), day.day()?),
        [day, year] if year.text.len() == 4 && year.separator == ' ' => {
            ordered(Some(year.number(&[4])?), None, day.day()?)
        }
        // Do not read `4-10` or `4.10` as a date: the first is a range, and the second is a time.
        [first, second] if second.separator == '/' || (second.separator == '.' && ends_with_dot) => {
            let is_dotted = second.separator == '.';
            Some(WrittenDate::Numbers { first: first.day()?, second: second.day()?, third: None, is_dotted })
        }
        [year, month, day] if year.number(&[4]).is_some() => {
            let number = month.day().filter(|_| month.separator == day.separator);
            ordered(year.number(&[4]), Some(month.month().or(number)?), day.day()?)
        }
        [day, month, year] if month.month().is_some() => {
            let is_joined = |token: Token<'_>| matches!(token.separator, '-' | '/');
            let lengths: &[usize] = if is_joined(month) == is_joined(year) { &[2, 4] } else { &[4] };
            ordered(Some(year.number(lengths)?), month.month(), day.day()?)
        }
        // In `Feb 4-10` and `Feb 4, 11`, the last number is a day.
        [month, day, year] if month.month().is_some() => {
            let is_joined = day.separator == year.separator && matches!(year.separator, '-' | '/');
            ordered(Some(year.number(if is_joined { &[2, 4] } else { &[4] })?), month.month(), day.day()?)
        }
        [first, second, third] if second.separator == third.separator => Some(WrittenDate::Numbers {
            first: first.day()?,
            second: second.day()?,
            third: Some(third.number(&[2, 4])?),
            is_dotted: third.separator == '.',
        }),
        _ => None,
    }
}

/// Splits text into tokens. Returns `None` if the text has a character that cannot appear in a date, or a leading
/// or trailing dash or slash.
fn tokenize(text: &str) -> Option<Vec<Token<'_>>> {
    let mut tokens: Vec<Token<'_>> = Vec::new();
    let mut separator = ' ';
    let mut rest = text;
    while let Some(first) = rest.chars().next() {
        if !first.is_alphabetic() && !first.is_ascii_digit() {
            match first {
                '-' | '/' if !tokens.is_empty() => separator = first,
                '.' if separator == ' ' => separator = first,
                ' ' | ',' | '(' | ')' => {}
                _ => return None,
            }
            rest = &rest[first.len_utf8()..];
            continue;
        }
        let is_same_kind =
            |c: char| if first.is_ascii_digit() { c.is_ascii_digit() } else { c.is_alphabetic() };
        let (word, after) = rest.split_at(rest.find(|c| !is_same_kind(c)).unwrap_or(rest.len()));
        let follows_digit = text[..text.len() - rest.len()].ends_with(|c: char| c.is_ascii_digit());
        let is_ordinal = follows_digit && matches!(word, "st" | "nd" | "rd" | "th" | "er");
        if !is_ordinal && !matches!(word, "of" | "de" | "the") {
            tokens.push(Token { text: word, separator });
            separator = ' ';
        }
        rest = after;
    }
    (!matches!(separator, '-' | '/')).then_some(tokens)
}

/// Returns the weekday whose name starts with this lowercase word, if there is exactly one.
pub(super) fn weekday(word: &str, letters_min: usize) -> Option<Weekday> {
    Weekday::from_monday_one_offset(find_name(&WEEKDAYS, word, letters_min)?).ok()
}

/// Whether one of the weekday's names starts with this lowercase word. For example, `t` abbreviates both Tuesday
/// and Thursday.
pub(super) fn abbreviates(word: &str, weekday: Weekday) -> bool {
    let names = WEEKDAYS[usize::from(weekday.to_monday_zero_offset().unsigned_abs())];
    !word.is_empty() && names.split(' ').any(|name| name.starts_with(word))
}

/// Returns the 1-based index of the entry with a name that starts with `word`, if there is exactly one.
fn find_name(entries: &[&str], word: &str, letters_min: usize) -> Option<i8> {
    if word.len() < letters_min || !word.starts_with(char::is_alphabetic) {
        return None;
    }
    let mut found =
        (1..).zip(entries).filter(|(_, names)| names.split(' ').any(|name| name.starts_with(word)));
    let (number, _) = found.next()?;
    found.next().is_none().then_some(number)
}

/// Returns the first date on or after `date` that falls on `weekday`.
pub(super) fn on_or_after(date: Date, weekday: Weekday) -> Date {
    date.saturating_add(weekday.since(date.weekday()).days())
}

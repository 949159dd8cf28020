//! Finds every possible interpretation (reading) of a cell as a point in time or a range. Each reading must account
//! for all of the cell's text.

use jiff::civil::Weekday;

use super::dates::{WrittenDate, from_serial, parse_date};
use super::times::{Clocks, Hours, Notation, TimeOfDay, split_offset};

/// Maximum length of a cell to parse, in bytes. Parsing time is quadratic in the length, and no real date range is
/// this long.
const TEXT_BYTES_MAX: usize = 120;
const RANGE_SEPARATORS: [&str; 12] =
    ["-", "–", "—", "~", "→", "->", " to ", " until ", " till ", " through ", " thru ", " bis "];
/// Prefixes, such as `week of`, that may precede a date and are ignored.
const WEEK_PREFIXES: [&str; 5] = ["w/c ", "wc ", "week of ", "week commencing ", "week starting "];

/// The parts of a point in time that appear in a cell's text.
#[derive(Clone, Copy, PartialEq, Debug, Default)]
pub(super) struct WrittenTime {
    pub(super) date: Option<WrittenDate>,
    pub(super) weekday: Option<Weekday>,
    pub(super) time: Option<TimeOfDay>,
    /// Seconds ahead of UTC.
    pub(super) offset: Option<i32>,
}

impl WrittenTime {
    pub(super) fn has_day(&self) -> bool {
        self.date.is_some() || self.weekday.is_some()
    }

    /// Whether the date has no month, like the `10` in `Feb 4-10`. Such a date is meaningful only with the other
    /// half of the range.
    fn lacks_month(&self) -> bool {
        self.date.is_some_and(|date| !date.has_month())
    }
}

#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) struct Reading {
    pub(super) start: WrittenTime,
    /// `None` if the cell is not a range.
    pub(super) end: Option<WrittenTime>,
}

impl Reading {
    pub(super) fn is_hours(&self) -> bool {
        !self.start.has_day() && self.end.is_some_and(|end| !end.has_day())
    }
}

impl Hours {
    /// Parses a range such as `09:00-17:00` or `6-10pm`. Returns `None` for invalid text, and for `9-5`, which
    /// could be either half of the day.
    pub fn parse(text: &str) -> Option<Self> {
        let reading = readings(text).into_iter().find(Reading::is_hours)?;
        let end = reading.end.filter(|end| end.offset.or(reading.start.offset).is_none())?.time?;
        let start = reading.start.time?;
        let is_ambiguous = Clocks::detect([start, end]).is_ambiguous(start, Some(end));
        (!is_ambiguous).then_some(Self { start: start.seconds, end: end.seconds })
    }
}

/// Returns every reading of the text, or an empty list if it cannot be parsed.
pub(super) fn readings(text: &str) -> Vec<Reading> {
    if text.len() > TEXT_BYTES_MAX {
        return Vec::new();
    }
    let text = super::fold(text);
    let text = WEEK_PREFIXES.iter().find_map(|prefix| text.strip_prefix(prefix)).unwrap_or(&text);
    let singles = halves(text).into_iter().filter(|half| !half.time.lacks_month() && !half.needs_end);
    let mut found: Vec<Reading> = singles.map(|half| Reading { start: half.time, end: None }).collect();
    if !found.is_empty() && is_timestamp(text) {
        return found;
    }
    for separator in RANGE_SEPARATORS {
        for (index, _) in text.match_indices(separator) {
            let left = &text[..index];
            let right = &text[index + separator.len()..];
            // If the text has several hyphens, treat an unspaced hyphen as part of a date, unless it separates two
            // times.
            let is_spaced = left.ends_with(' ') || right.starts_with(' ');
            let only_hours = separator == "-" && !is_spaced && text.matches('-').count() > 1;
            if only_hours && left.rsplit_once(' ').is_none_or(|(_, time)| time.contains('-')) {
                continue;
            }
            for start in halves(left.trim()) {
                let ends = halves(right.trim()).into_iter().filter(|end| !only_hours || !end.time.has_day());
                for reading in ends.filter_map(|end| range(start, end)) {
                    if !found.contains(&reading) {
                        found.push(reading);
                    }
                }
            }
        }
    }
    found
}

/// Whether the text is a timestamp with a negative UTC offset, so that its last hyphen is not a range separator.
/// Only formats that are clearly machine-generated are recognized.
fn is_timestamp(text: &str) -> bool {
    let Some((time, offset)) = text.rsplit_once('-') else { return false };
    let has_iso_separator =
        time.as_bytes().windows(2).any(|pair| pair[0].is_ascii_digit() && pair[1] == b't');
    let has_seconds = time.matches(':').count() == 2 && offset.matches(':').count() < 2;
    (has_iso_separator && !time.contains(' '))
        || has_seconds
        || (time.ends_with(' ') && !offset.starts_with(' '))
}

/// A reading of a whole cell, or of one side of a range.
#[derive(Clone, Copy, Debug)]
struct Half {
    time: WrittenTime,
    /// Whether this reading is valid only as the start of a range. A bare number after a date is an hour only in a
    /// range of hours, as in `4 Jan 2027 6-10pm`.
    needs_end: bool,
}

fn halves(text: &str) -> Vec<Half> {
    let whole = |time| Half { time, needs_end: false };
    if let Some((date, seconds)) = text.replace(',', ".").parse().ok().and_then(from_serial) {
        let time = (seconds > 0).then_some(TimeOfDay { seconds, notation: Notation::Hours24 });
        return vec![whole(WrittenTime {
            date: Some(WrittenDate::Serial(date)),
            time,
            ..WrittenTime::default()
        })];
    }
    let mut found = Vec::new();
    if let Some((date, weekday)) = parse_date(text) {
        found.push(whole(WrittenTime { date, weekday, ..WrittenTime::default() }));
    }
    // Without a date, `18:00-08:00` is a night shift and not a time at UTC−8.
    let is_range_of_hours =
        text.contains('-') && !["utc-", "gmt-", " -"].iter().any(|sign| text.contains(sign));
    if let Some(time) = time_with_offset(text).filter(|_| !is_range_of_hours) {
        found.push(whole(time));
    }
    for (index, _) in text.match_indices([' ', 't']) {
        let day = &text[..index];
        let clock = &text[index + 1..];
        // The `T` of ISO 8601 follows a digit.
        let is_boundary = text[index..].starts_with(' ') || day.ends_with(|c: char| c.is_ascii_digit());
        let Some(time) = time_with_offset(clock).filter(|_| is_boundary) else { continue };
        let day = day.trim_end_matches(" at").trim_end_matches(" @");
        let Some((date, weekday)) = parse_date(day) else { continue };
        let is_number = clock.bytes().all(|byte| byte.is_ascii_digit());
        // Do not read the year in `4 Jan 2027` as the time 20:27.
        if is_number && clock.len() == 4 && date.is_some_and(|date| !date.has_year()) {
            continue;
        }
        found.push(Half {
            time: WrittenTime { date, weekday, ..time },
            needs_end: is_number && clock.len() <= 2,
        });
    }
    found
}

fn time_with_offset(text: &str) -> Option<WrittenTime> {
    let (time, offset) = split_offset(text)?;
    Some(WrittenTime { time: Some(TimeOfDay::parse(time)?), offset, ..WrittenTime::default() })
}

/// Combines two halves into a range, or returns `None` if they are incompatible.
fn range(start: Half, end: Half) -> Option<Reading> {
    let mut first = start.time;
    let last = end.time;
    if end.needs_end || (start.needs_end && last.has_day()) {
        return None;
    }
    let is_compatible = match (first.date, last.date) {
        _ if !last.has_day() => first.time.is_some() && !first.lacks_month(),
        (Some(from), Some(to)) if first.lacks_month() => !from.has_year() && to.has_month(),
        (Some(from), Some(_)) if last.lacks_month() => {
            !from.has_year() && first.time.is_some() == last.time.is_some()
        }
        (Some(_), _) => true,
        (None, to) => first.weekday.is_some() && to.is_none(),
    };
    if let (Some(from), Some(to), false) = (first.time, last.time, last.has_day()) {
        first.time = Some(from.before(to));
    }
    // In `09:00-17:00 UTC`, the zone applies to both times.
    first.offset = first.offset.or(last.offset);
    is_compatible.then_some(Reading { start: first, end: Some(last) })
}

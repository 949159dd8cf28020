//! Parses a range of days or hours, such as `dec 28..jan 3`, `Jan 4-8`, `wed 2pm-6pm` or `next week`.

use std::time::Duration;

use jiff::ToSpan as _;

use super::instant::time_error;
use super::{Direction, TimeError, TimeParser, words};
use crate::time::Timestamp;

const SEPARATORS: [&str; 7] = ["...", "..", "…", "–", " - ", " to ", " until "];
const DAY: Duration = Duration::from_hours(24);
/// How far in the future a start date without a year may fall. If its next occurrence is further away than this,
/// the user probably means the occurrence a few weeks ago, so that one is used.
const AHEAD_MAX: Duration = Duration::from_hours(330 * 24);
/// Maximum length of a range whose end has no year. In a longer range, the start and end were most likely swapped.
const LENGTH_MAX: Duration = Duration::from_hours(300 * 24);

type Range = (Timestamp, Timestamp);

impl TimeParser {
    /// Parses a range or a single day. If the end has no time of day, the whole last day is included.
    ///
    /// # Errors
    /// Returns an error if either time is invalid, or if the end is not after the start.
    pub fn range(&self, typed: &str) -> Result<Range, TimeError> {
        if let Some(week) = self.week(typed) {
            return Ok(week);
        }
        let (start, end) = match split(typed) {
            Some((first, last)) => self.between(typed, first, Some(last))?,
            // Dates and UTC offsets also contain hyphens, so treat a hyphen as the separator only as a fallback.
            None => self.between(typed, typed, None).or_else(|error| self.hyphenated(typed).ok_or(error))?,
        };
        let end_year = self.zone.civil(end.minus(DAY)).year();
        if end.since(start) > LENGTH_MAX && !typed.contains(&end_year.to_string()) && names_month(typed) {
            let days = end.since(start).as_secs() / DAY.as_secs();
            let message =
                format!("`{typed}` would last {days} days, until {}", self.zone.format_with_zone(end));
            return Err(time_error(message, "put the earlier date first, or add the year to the end"));
        }
        Ok((start, end))
    }

    /// Parses a range with its start and end swapped. When [`Self::range`] rejects the input, the result can be
    /// offered as a suggestion.
    pub fn reversed_range(&self, typed: &str) -> Option<Range> {
        let (first, last) = split(typed).or_else(|| split_at_hyphen(typed))?;
        self.range(&format!("{last}..{first}")).ok()
    }

    /// Parses `last week`, `this week` or `next week`. Weeks run from Monday through Sunday.
    fn week(&self, typed: &str) -> Option<Range> {
        let weeks_ahead = match words::split(&typed.to_lowercase()).join(" ").as_str() {
            "last week" => -1,
            "this week" => 0,
            "next week" => 1,
            _ => return None,
        };
        let zone = &self.zone;
        let today = zone.civil(self.now).date();
        let monday = today.saturating_sub(today.weekday().to_monday_zero_offset().days());
        let start_of_week = |weeks: i32| zone.instant(monday.saturating_add(weeks.weeks()).into());
        Some((start_of_week(weeks_ahead), start_of_week(weeks_ahead + 1)))
    }

    fn hyphenated(&self, typed: &str) -> Option<Range> {
        let (first, last) = split_at_hyphen(typed)?;
        self.between(typed, first, Some(last)).ok()
    }

    fn between(&self, typed: &str, first: &str, last: Option<&str>) -> Result<Range, TimeError> {
        let is_one_day = last.is_none();
        let (first, last) = (first.trim(), last.unwrap_or(first).trim());
        let (first, last) = (&with_month_of(first, last), &with_month_of(last, first));
        let zone = &self.zone;
        let midnight = |at: Timestamp| zone.instant(zone.civil(at).date().into());
        let just_before = |at: Timestamp| Direction::Ahead(at.minus(Duration::from_millis(1)));
        let mut start =
            self.parse(if first.is_empty() { "now" } else { first }, just_before(midnight(self.now)))?;
        if start.since(self.now) > AHEAD_MAX {
            start = self.parse(first, Direction::Near)?;
        }
        let end = self.parse(last, just_before(midnight(start)))?;
        let has_time = end != midnight(end) || last.contains(':') || last.to_lowercase().contains("midnight");
        let end = match zone.civil(end).date().tomorrow() {
            Ok(next) if !has_time => zone.instant(next.into()),
            _ if end <= start && !is_one_day => self.end(last, start)?,
            _ => end,
        };
        if end <= start {
            let cause =
                if is_one_day { "it has a start time but no end" } else { "the end must be after the start" };
            let message = format!("invalid range `{typed}`: {cause}");
            let hint = "specify a day or a range, such as 'dec 28..jan 3' or 'friday 14:00..18:00'";
            return Err(time_error(message, hint));
        }
        Ok((start, end))
    }
}

fn split(typed: &str) -> Option<(&str, &str)> {
    SEPARATORS.iter().find_map(|separator| typed.split_once(separator))
}

fn split_at_hyphen(typed: &str) -> Option<(&str, &str)> {
    let (first, last) = typed.split_once('-')?;
    // Reject ranges like `2-6pm`, whose start would be misread as 02:00.
    let lacks_am_pm = last.to_lowercase().ends_with("pm") && !first.to_lowercase().ends_with('m');
    (!first.is_empty() && !last.contains('-') && !lacks_am_pm).then_some((first, last))
}

fn names_month(text: &str) -> bool {
    text.to_lowercase().split(|letter: char| !letter.is_alphabetic()).any(|word| words::month(word).is_some())
}

/// Expands a bare day number with the month from the other end of the range, as in `jan 4-8` and `4-8 jan`.
fn with_month_of(part: &str, other: &str) -> String {
    let is_bare_number = matches!(part.len(), 1 | 2) && part.bytes().all(|byte| byte.is_ascii_digit());
    match words::split(&other.to_lowercase()).as_slice() {
        [month, _] | [_, month] if is_bare_number && words::month(month).is_some() => {
            format!("{month} {part}")
        }
        _ => part.to_owned(),
    }
}

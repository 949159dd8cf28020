//! Parses the days and hours that a header or shift name denotes, such as `Mon`, `Weekend` or
//! `Night (20:00-08:00)`.

use jiff::ToSpan as _;
use jiff::civil::Weekday;
use pd_base::address;

use super::cell::{Reading, readings};
use super::dates::{abbreviates, weekday};
use super::fold;
use super::periods::{LocalTime, Period, Times, at};
use super::problems::quote;
use super::remarks::is_zone_name;
use super::times::{DAY_SECONDS, Hours, parse_time_of_day};
use super::unused::has_word;

/// Names for parts of the day. Their hours vary from team to team, so they cannot be assumed.
const PARTS_OF_DAY: [&str; 26] = [
    "weeknight",
    "weeknights",
    "day",
    "days",
    "daytime",
    "night",
    "nights",
    "nighttime",
    "overnight",
    "morning",
    "mornings",
    "afternoon",
    "afternoons",
    "evening",
    "evenings",
    "early",
    "late",
    "am",
    "pm",
    "swing",
    "ooh",
    "tag",
    "nacht",
    "früh",
    "spät",
    "nuit",
];
const OFFICE_HOURS: [(&str, Office); 6] = [
    ("business hours", Office::Open),
    ("office hours", Office::Open),
    ("working hours", Office::Open),
    ("after hours", Office::Closed),
    ("out of hours", Office::Closed),
    ("ooh", Office::Closed),
];
const WHOLE_DAY: [&str; 7] = ["all day", "full day", "whole day", "24h", "24 hours", "24 hrs", "24/7"];
/// Words that are not part of a schedule name.
const FILLERS: [&str; 9] = ["shift", "on", "call", "on-call", "oncall", "duty", "cover", "only", "-"];
/// Words that invert the meaning of a header's days or hours.
const NEGATIONS: [&str; 11] =
    ["no", "not", "non", "except", "excl", "excluding", "outside", "without", "but", "before", "after"];
/// Minimum number of consecutive weekday headers that are needed before abbreviations as short as `M`, `T` and `W`
/// are read as days.
const WEEKDAY_RUN_MIN: usize = 5;
/// The time at which the night ends, in seconds after midnight. A shift that starts earlier belongs to the previous
/// night.
const NIGHT_END: u32 = 4 * 3600;
/// Maximum number of days in one row, which bounds the work per row.
const DAYS_MAX: usize = 800;

#[derive(Clone, PartialEq, Debug, Default)]
pub(super) struct Slot {
    /// The days that the slot covers. Empty if it covers every day.
    pub(super) days: Vec<Weekday>,
    pub(super) hours: SlotHours,
    pub(super) office: Option<Office>,
    /// The time zone of the hours, if the text names one.
    pub(super) zone: Option<String>,
    /// The rest of the text, which may name a schedule.
    pub(super) label: String,
}

/// Whether a slot covers business hours or after hours. In a row that spans several days, the whole weekend counts
/// as after hours.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Office {
    Open,
    Closed,
}

#[derive(Clone, PartialEq, Debug, Default)]
pub(super) enum SlotHours {
    #[default]
    Unrestricted,
    Known(Hours),
    /// The name of a shift whose hours the file does not specify.
    Unknown(String),
}

/// The values of `--hours`, as pairs of a shift name and its hours. An entry without a name applies to all rows.
pub(super) type NamedHours = [(Option<String>, Hours)];

impl Slot {
    /// Parses a header or a schedule name.
    ///
    /// # Errors
    /// Returns an error if the text mentions a time that cannot be parsed, or qualifies its days or hours with an
    /// unrecognized word.
    pub(super) fn parse(text: &str, named: &NamedHours) -> Result<Self, String> {
        let mut slot = Self::default();
        let mut rest = text.replace(['(', ')', '[', ']'], " ");
        if let Some((before, found)) = split_hours(&rest) {
            slot = found;
            rest = before.to_owned();
        } else if mentions_time(text) && find_hours(named, text).is_none() {
            return Err(format!(
                "the hours in {} are not understood; write them as 09:00-17:00, Fri 18:00 - Mon 08:00 or 09:00-17:00 America/New_York",
                quote(text)
            ));
        }
        let mut part_of_day = None;
        let folded = fold(&rest).replace('-', " ");
        let name = folded.trim_end_matches(" shift");
        if let Some((phrase, office)) = OFFICE_HOURS.iter().find(|(phrase, _)| name == *phrase) {
            part_of_day = Some((*phrase).to_owned());
            rest = String::new();
            slot.office = Some(*office);
        } else if WHOLE_DAY.contains(&folded.as_str()) {
            rest = String::new();
        }
        let Words { days, part_of_day: named_part, others: words } =
            Words::classify(&rest, !slot.days.is_empty());
        slot.days.extend(days);
        let part_of_day = part_of_day.or(named_part);
        let configured = find_hours(named, text).or_else(|| find_hours(named, part_of_day.as_deref()?));
        if let Some(hours) = configured {
            slot.hours = SlotHours::Known(hours);
        } else if let (SlotHours::Unrestricted, Some(name)) = (&slot.hours, part_of_day) {
            slot.hours = SlotHours::Unknown(name);
        }
        if !slot.is_restricted() {
            return Ok(Self { label: text.to_owned(), ..slot });
        }
        // Only the words before a parenthesis can name a schedule.
        let name = text.split(['(', '[']).next().unwrap_or_default();
        let is_unexplained = |word: &&&str| {
            !name.split_whitespace().any(|known| known == **word) || has_word(word, &NEGATIONS)
        };
        if let Some(word) = words.iter().find(is_unexplained) {
            return Err(format!(
                "{} in {} is not understood; name only the days and hours that are covered, as in `Primary (Mon-Fri 09:00-17:00)`",
                quote(word),
                quote(text)
            ));
        }
        Ok(Self { label: words.join(" "), ..slot })
    }

    /// Parses a cell in a `Shift` column, where an unrecognized name is treated as a shift with unknown hours.
    pub(super) fn parse_shift(text: &str, named: &NamedHours) -> Result<Self, String> {
        let mut slot = Self::parse(text, named)?;
        let is_whole_day = WHOLE_DAY.contains(&fold(text).replace('-', " ").as_str());
        let is_filler = fold(text).split(' ').all(|word| word.is_empty() || FILLERS.contains(&word));
        if !slot.is_restricted() && !is_whole_day && !is_filler {
            slot.hours = SlotHours::Unknown(text.to_owned());
        }
        Ok(slot)
    }

    /// If this slot continues the previous slot past midnight, moves its hours to the next date. Returns whether
    /// they were moved. For example, when `Night (00:00-08:00)` follows `Evening (16:00-00:00)`, it falls on the
    /// next date.
    pub(super) fn continue_after_midnight(&mut self, previous: &Self) -> bool {
        let (SlotHours::Known(hours), SlotHours::Known(before)) = (&mut self.hours, &previous.hours) else {
            return false;
        };
        let continues = hours.start < before.start
            && hours.start == before.end % DAY_SECONDS
            && hours.start < NIGHT_END
            && hours.start < hours.end;
        if continues {
            *hours = Hours { start: hours.start + DAY_SECONDS, end: hours.end + DAY_SECONDS };
        }
        continues
    }

    /// Excludes the days that another column covers. For example, alongside a weekend column, `Day` and `Night`
    /// apply only to the other days.
    pub(super) fn exclude_days(&mut self, taken: &[Weekday]) {
        if self.days.is_empty() && self.hours != SlotHours::Unrestricted && !taken.is_empty() {
            self.days = Weekday::Monday.cycle_forward().take(7).filter(|day| !taken.contains(day)).collect();
        }
    }

    pub(super) fn is_restricted(&self) -> bool {
        !self.days.is_empty() || self.hours != SlotHours::Unrestricted
    }

    /// Combines this slot with the restrictions from another description of the same shift.
    pub(super) fn and(&self, other: &Self) -> Self {
        let hours = if matches!(self.hours, SlotHours::Known(_)) || other.hours == SlotHours::Unrestricted {
            &self.hours
        } else {
            &other.hours
        };
        let days = if self.days.is_empty() { &other.days } else { &self.days };
        Self {
            days: days.clone(),
            hours: hours.clone(),
            office: self.office.or(other.office),
            zone: self.zone.clone().or(other.zone.clone()),
            label: self.label.clone(),
        }
    }

    /// Splits a row's period into the shifts that this slot covers. The result is empty if the row has none of the
    /// slot's days.
    ///
    /// # Errors
    /// Returns an error if the slot's hours are unknown or contradict the row's times.
    pub(super) fn shifts_in(&self, period: &Period<'_>) -> Result<Vec<(LocalTime, LocalTime)>, String> {
        let hours = match (&self.hours, period.times) {
            (SlotHours::Known(slot_hours), Times::Daily(other)) if *slot_hours != other => {
                return Err(contradiction());
            }
            (SlotHours::Known(slot_hours), Times::Exact)
                if at(period.start.civil.date(), slot_hours.start) != period.start.civil =>
            {
                return Err(contradiction());
            }
            (_, Times::Daily(hours)) => Some(hours),
            (_, Times::Exact) | (SlotHours::Unrestricted, _) => None,
            (SlotHours::Known(hours), Times::Unstated) => Some(*hours),
            (SlotHours::Unknown(name), Times::Unstated) => {
                return Err(format!(
                    "the hours of the shift {} are not known; add them with --hours {}",
                    quote(name),
                    pd_base::encoding::shell_quote(&format!("{name}=HH:MM-HH:MM"))
                ));
            }
        };
        // If the row has exact times such as `Fri 18:00` and `Mon 08:00`, `Weekend` is only a name and restricts
        // nothing.
        if (self.days.is_empty() || (period.times == Times::Exact && self.days.len() > 1)) && hours.is_none()
        {
            return Ok(vec![(period.start, period.end)]);
        }
        let mut shifts: Vec<(LocalTime, LocalTime)> = Vec::new();
        let days = period.start.civil.series(1.day()).take_while(|day| *day < period.end.civil);
        for (count, day) in days.enumerate() {
            if count == DAYS_MAX {
                return Err(format!("the row covers more than {DAYS_MAX} days; correct its dates"));
            }
            if !self.days.is_empty() && !self.days.contains(&day.weekday()) {
                continue;
            }
            let is_long_row = period.end.civil > period.start.civil.saturating_add(1.day());
            let is_weekend = matches!(day.weekday(), Weekday::Saturday | Weekday::Sunday);
            let hours = match self.office.filter(|_| is_long_row && is_weekend && self.days.is_empty()) {
                Some(Office::Open) => continue,
                Some(Office::Closed) => hours.map(|night| Hours { start: night.end, end: night.end }),
                None => hours,
            };
            let (start, end) = match hours {
                Some(Hours { start, end }) if end > start => (at(day.date(), start), at(day.date(), end)),
                Some(Hours { start, end }) => {
                    (at(day.date(), start), at(day.date(), end).saturating_add(1.day()))
                }
                None => (day, day.saturating_add(1.day()).min(period.end.civil)),
            };
            match shifts.last_mut().filter(|(_, last_end)| last_end.civil == start) {
                Some((_, last_end)) => last_end.civil = end,
                None => shifts.push((
                    LocalTime { civil: start, ..period.start },
                    LocalTime { civil: end, ..period.end },
                )),
            }
        }
        Ok(shifts)
    }
}

/// The words in a header, grouped by what they denote.
#[derive(Default)]
struct Words<'a> {
    days: Vec<Weekday>,
    part_of_day: Option<String>,
    others: Vec<&'a str>,
}

impl<'a> Words<'a> {
    /// Classifies the words in `text`. `has_days` is true if the days were already parsed along with the hours.
    fn classify(text: &'a str, has_days: bool) -> Self {
        let mut classified = Self::default();
        // In `Weekend (Fri-Sat)`, the explicit days override the usual meaning of `Weekend`.
        let mut usual_days = Vec::new();
        let all: Vec<&str> = text.split([' ', ',']).filter(|word| !word.is_empty()).collect();
        let mut rest = &all[..];
        while let [word, after @ ..] = rest {
            let folded = fold(word);
            if let Some(range) =
                rest.get(..3).filter(|_| !has_days).and_then(|range| parse_days(&range.join(" ")))
            {
                classified.days.extend(range);
                rest = &rest[3..];
                continue;
            }
            if let Some(days) = part_of_week(&folded) {
                usual_days.extend(days);
            } else if let Some(days) = parse_days(word).filter(|_| !has_days) {
                classified.days.extend(days);
            } else if !FILLERS.contains(&folded.as_str()) && !PARTS_OF_DAY.contains(&folded.as_str()) {
                classified.others.push(word);
            }
            if PARTS_OF_DAY.contains(&folded.as_str()) {
                classified.part_of_day = Some((*word).to_owned());
            }
            rest = after;
        }
        if classified.days.is_empty() && !has_days {
            classified.days = usual_days;
        }
        classified
    }
}

fn contradiction() -> String {
    "the row's times contradict the hours of its shift; correct or remove one of them".to_owned()
}

fn find_hours(named: &NamedHours, name: &str) -> Option<Hours> {
    let found =
        named.iter().find(|(known, _)| known.as_deref().is_some_and(|known| fold(known) == fold(name)));
    found.map(|(_, hours)| *hours)
}

/// Splits trailing hours off the text. Returns the text before them, and a slot with the hours and their time zone.
fn split_hours(text: &str) -> Option<(&str, Slot)> {
    let text = text.trim_end();
    let with_zone = text.rsplit_once(' ').filter(|(_, last)| is_zone_name(last));
    let zone = with_zone.map(|(_, name)| address::regional_time_zone(name)).transpose().ok()?;
    let text = with_zone.map_or(text, |(before, _)| before);
    let starts = [0].into_iter().chain(text.match_indices(' ').map(|(index, _)| index));
    starts.take(20).find_map(|index| {
        let times = text[index..].trim();
        let (days, hours) =
            Hours::parse(times).map(|hours| (Vec::new(), hours)).or_else(|| over_several_days(times))?;
        Some((
            &text[..index],
            Slot { days, hours: SlotHours::Known(hours), zone: zone.clone(), ..Slot::default() },
        ))
    })
}

/// Reads `Fri 18:00 - Mon 08:00` as hours that start on Friday.
fn over_several_days(text: &str) -> Option<(Vec<Weekday>, Hours)> {
    let [Reading { start, end: Some(end) }] = readings(text)[..] else { return None };
    let (from, to) =
        start.time.zip(end.time).filter(|(from, to)| !from.lacks_am_pm() && !to.lacks_am_pm())?;
    let (first, last) = start.weekday.zip(end.weekday).filter(|_| start.date.or(end.date).is_none())?;
    let days = match u32::from(last.since(first).unsigned_abs()) {
        0 if to.seconds <= from.seconds => 7,
        days => days,
    };
    Some((vec![first], Hours { start: from.seconds, end: days * DAY_SECONDS + to.seconds }))
}

fn from_to(first: Weekday, last: Weekday) -> Vec<Weekday> {
    first.cycle_forward().take(usize::from(last.since(first).unsigned_abs()) + 1).collect()
}

fn part_of_week(word: &str) -> Option<Vec<Weekday>> {
    match word {
        "weekday" | "weekdays" | "weeknight" | "weeknights" => {
            Some(from_to(Weekday::Monday, Weekday::Friday))
        }
        "weekend" | "weekends" | "wochenende" => Some(from_to(Weekday::Saturday, Weekday::Sunday)),
        _ => None,
    }
}

/// Parses `Mon`, `Mon-Fri` or `Sat/Sun`.
fn parse_days(text: &str) -> Option<Vec<Weekday>> {
    let text = fold(text);
    let range = readings(&text).into_iter().find_map(|Reading { start, end }| {
        let is_plain = [start, end?].iter().all(|half| half.date.is_none() && half.time.is_none());
        start.weekday.zip(end?.weekday).filter(|_| is_plain)
    });
    if let Some((first, last)) = range {
        return Some(from_to(first, last));
    }
    // Require at least three letters, because a two-letter word is just as likely to be a country code or a team
    // name.
    text.split(['/', '&', '+']).map(|word| weekday(word.trim().trim_end_matches('.'), 3)).collect()
}

/// Returns the weekday of each header that is part of a run of consecutive weekday abbreviations.
pub(super) fn weekday_run(headers: &[&str]) -> Vec<Option<Weekday>> {
    let mut found = vec![None; headers.len()];
    for start in 0..headers.len() {
        for first in Weekday::Monday.cycle_forward().take(7) {
            let pairs = headers[start..].iter().zip(first.cycle_forward().take(7));
            let run: Vec<Weekday> = pairs
                .take_while(|(header, day)| abbreviates(fold(header).trim_end_matches('.'), *day))
                .map(|(_, day)| day)
                .collect();
            if run.len() >= WEEKDAY_RUN_MIN {
                for (slot, day) in found[start..].iter_mut().zip(run) {
                    *slot = Some(day);
                }
            }
        }
    }
    found
}

/// Whether free text contains a time of day, such as `9am` or `18:00`, or hours in parentheses, such as `(9-5)`.
pub(super) fn mentions_time(text: &str) -> bool {
    let text = fold(text).replace(" am", "am").replace(" pm", "pm");
    let mut words = text.split(|c: char| !c.is_alphanumeric() && c != ':');
    let is_time = |word: &str| {
        let word = word.trim_matches(':');
        let is_marked = word.contains(':') || word.ends_with("am") || word.ends_with("pm");
        (is_marked || word == "noon" || word == "midnight") && parse_time_of_day(word).is_some()
    };
    let mut remarks = text.split(['(', ')']).skip(1).step_by(2);
    words.any(is_time) || remarks.any(|remark| readings(remark).iter().any(Reading::is_hours))
}

//! Parses remarks in the header of a date or time column, such as `(Tokyo)`, `(dd/mm/yyyy)` or `(inclusive)`.

use pd_base::address;
use pd_base::zone::Zone;

use super::cell::{Reading, readings};
use super::dates::DateOrder;
use super::fold;
use super::periods::EndDate;
use super::problems::quote;
use super::times::Clocks;

/// Remarks that are safe to ignore, because they do not affect how the cells are read.
const HARMLESS: [&str; 20] = [
    "local",
    "local time",
    "24h",
    "24 h",
    "24hr",
    "24 hour",
    "24-hour",
    "12h",
    "am/pm",
    "hh:mm",
    "h:mm",
    "hh:mm:ss",
    "iso",
    "iso 8601",
    "date",
    "time",
    "date/time",
    "required",
    "optional",
    "*",
];
const ZONE_ABBREVIATIONS: [&str; 34] = [
    "UTC", "GMT", "BST", "CET", "CEST", "MEZ", "MESZ", "EET", "EEST", "WET", "MSK", "IST", "SGT", "HKT",
    "JST", "KST", "AEST", "AEDT", "AWST", "NZST", "NZDT", "BRT", "ET", "EST", "EDT", "CT", "CST", "CDT",
    "MT", "MST", "MDT", "PT", "PST", "PDT",
];

#[derive(Clone, Debug, Default)]
pub(super) struct Remarks {
    pub(super) zone: Option<Zone>,
    /// The error for a remark that looks like a time zone but is not a valid one.
    pub(super) zone_error: Option<String>,
    pub(super) order: Option<DateOrder>,
    pub(super) year: Option<i16>,
    pub(super) end_date: Option<EndDate>,
    /// Weekdays or times that apply to every row.
    pub(super) reading: Option<Reading>,
    pub(super) unrecognized: Vec<String>,
}

impl Remarks {
    pub(super) fn parse(text: &str) -> Self {
        let mut remarks = Self::default();
        for part in text.split(['(', ')', '[', ']', ',', ';']).map(str::trim).filter(|part| !part.is_empty())
        {
            if remarks.add(part) {
                continue;
            }
            // Try splitting at a space, because a remark such as `9am Europe/Berlin` or `dd/mm/yyyy hh:mm` has two
            // parts.
            let both = part.match_indices(' ').take(10).find_map(|(index, _)| {
                let mut both = remarks.clone();
                (both.add(&part[..index]) && both.add(&part[index + 1..])).then_some(both)
            });
            match both {
                Some(both) => remarks = both,
                None => remarks.unrecognized.push(part.to_owned()),
            }
        }
        remarks
    }

    /// Applies one remark, and returns whether it was recognized.
    fn add(&mut self, text: &str) -> bool {
        let folded = fold(text);
        if HARMLESS.contains(&folded.as_str()) {
            return true;
        }
        if let Some(order) = date_format(&folded) {
            self.order = Some(order);
        } else if let Some(year) = folded.parse().ok().filter(|year| (2000..2100).contains(year)) {
            self.year = Some(year);
        } else if ["inclusive", "incl", "incl.", "included"].contains(&folded.as_str()) {
            self.end_date = Some(EndDate::Included);
        } else if ["exclusive", "excl", "excl.", "excluded"].contains(&folded.as_str()) {
            self.end_date = Some(EndDate::Excluded);
        } else if let Some(reading) = weekdays_or_times(&folded).filter(|_| self.reading.is_none()) {
            self.reading = Some(reading);
        } else {
            return self.add_zone(text);
        }
        true
    }

    fn add_zone(&mut self, text: &str) -> bool {
        let place =
            ["time", "Time", "TIME"].iter().find_map(|suffix| text.strip_suffix(suffix)).map(str::trim);
        let found = address::regional_time_zone(text)
            .or_else(|error| address::regional_time_zone(place.ok_or(error)?));
        match found {
            Ok(name) => self.zone = Zone::named(&name),
            Err(error) if is_zone_name(text) || (place.is_some() && !text.contains(char::is_numeric)) => {
                self.zone_error = Some(format!(
                    "{} is not a unique time zone; name it with --zone ({})",
                    quote(text),
                    error.hint
                ));
            }
            Err(_) => return false,
        }
        true
    }
}

/// Returns the date order of a format such as `dd/mm/yyyy`, `M/D/YY` or `TT.MM.JJJJ`.
fn date_format(text: &str) -> Option<DateOrder> {
    let mut letters: Vec<char> = text.chars().filter(|c| !"/-. ".contains(*c)).collect();
    letters.dedup();
    match letters[..] {
        ['d' | 't', 'm'] | ['d' | 't', 'm', 'y' | 'j'] => Some(DateOrder::DayFirst),
        ['m', 'd'] | ['m', 'd', 'y'] => Some(DateOrder::MonthFirst),
        ['y', 'm', 'd'] => Some(DateOrder::YearFirst),
        _ => None,
    }
}

fn weekdays_or_times(text: &str) -> Option<Reading> {
    let text = ["from ", "at "].iter().find_map(|prefix| text.strip_prefix(prefix)).unwrap_or(text);
    let [reading] = readings(text)[..] else { return None };
    let halves = || [reading.start].into_iter().chain(reading.end);
    let times = || halves().filter_map(|half| half.time);
    let end_time = reading.end.filter(|end| !end.has_day()).and_then(|end| end.time);
    let is_ambiguous =
        reading.start.time.is_some_and(|start| Clocks::detect(times()).is_ambiguous(start, end_time));
    let is_number = text.bytes().all(|byte| byte.is_ascii_digit());
    (halves().all(|half| half.date.is_none()) && !is_ambiguous && !is_number).then_some(reading)
}

/// Whether the word is a time zone name, such as `UTC`, `PST`, `UTC+2` or `Europe/Berlin`.
pub(super) fn is_zone_name(word: &str) -> bool {
    let letters = word.split(['+', '-']).next().unwrap_or_default();
    let is_abbreviation = ZONE_ABBREVIATIONS.contains(&letters) || letters.eq_ignore_ascii_case("utc");
    is_abbreviation || (word.contains('/') && Zone::named(word).is_some())
}

/// Returns the time zone mentioned in free text, as in `All times are Pacific Time`.
pub(super) fn mentioned_zone(text: &str) -> Option<String> {
    let words: Vec<&str> =
        text.split(|c: char| c.is_whitespace() || "()[],;:.".contains(c)).take(200).collect();
    if let Some(word) = words.iter().find(|word| is_zone_name(word)) {
        return Some((*word).to_owned());
    }
    if let Some(city) = ["New York", "Los Angeles", "Hong Kong"]
        .into_iter()
        .find(|city| text.contains(city) && fold(text).contains("time"))
    {
        return Some(city.to_owned());
    }
    // Match phrases such as `Tokyo time`, `times in Tokyo` and `time zone: Tokyo`.
    let is_about_time =
        words.iter().any(|word| ["time", "times", "timezone", "tz"].contains(&fold(word).as_str()));
    let is_place = |word: &&&str| {
        let is_region = ["pacific", "eastern", "central", "mountain", "uk"].contains(&fold(word).as_str());
        is_region || (word.starts_with(char::is_uppercase) && address::time_zone(word).is_ok())
    };
    words.iter().filter(|_| is_about_time).find(is_place).map(|word| (*word).to_owned())
}

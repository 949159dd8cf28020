//! Formats and parses the durations, times, weekdays and enum values in configuration files.

use std::time::Duration;

use pd_base::config;
use pd_base::time::{Timestamp, parse_local, parse_time_of_day};
use pd_base::zone::Zone;
use pd_wire::configuration::{DAYS, DurationValue};
use serde::Serialize;
use strum::VariantArray;

pub(super) fn format_duration(duration: Duration) -> DurationValue {
    DurationValue::Text(config::exact_duration(duration))
}

pub(super) fn duration(value: &DurationValue) -> Result<Duration, String> {
    match value {
        DurationValue::Seconds(seconds) => Ok(Duration::from_secs(*seconds)),
        DurationValue::Text(text) => {
            config::duration(text).map_err(|expected| format!("`{text}`: {expected}"))
        }
    }
}

/// Formats seconds after midnight as `09:00`, or as `09:00:30` if the seconds are not zero.
pub(super) fn time_of_day(seconds: u32) -> String {
    let hour = seconds / 3600;
    let minute = seconds / 60 % 60;
    let second = seconds % 60;
    if second == 0 { format!("{hour:02}:{minute:02}") } else { format!("{hour:02}:{minute:02}:{second:02}") }
}

/// Parses a time of day into seconds after midnight.
pub(super) fn seconds_of_day(text: &str) -> Result<u32, String> {
    parse_time_of_day(text)
        .ok_or_else(|| format!("`{text}` is not a valid time of day; expected a value like 09:00"))
}

/// Returns the name of a weekday, where 1 is Monday.
pub(super) fn day(number: u8) -> String {
    let index = usize::from(number).saturating_sub(1).min(DAYS.len() - 1);
    DAYS[index].to_owned()
}

/// Parses a weekday's name, or its first three letters, into its number.
pub(super) fn day_number(text: &str) -> Result<u8, String> {
    let text = text.to_lowercase();
    let known = (1u8..).zip(DAYS).find(|(_, name)| *name == text || name[..3] == text);
    known
        .map(|(number, _)| number)
        .ok_or_else(|| format!("invalid weekday `{text}`; expected a name like monday"))
}

pub(super) fn days(names: &[String]) -> Result<Vec<u8>, String> {
    let mut days = names.iter().map(|name| day_number(name)).collect::<Result<Vec<_>, _>>()?;
    days.sort_unstable();
    days.dedup();
    if days.is_empty() { Err("expected at least one day of the week".to_owned()) } else { Ok(days) }
}

/// Returns the name that an enum variant has in JSON.
pub fn enum_name<T: Serialize>(value: T) -> String {
    serde_json::to_value(value).ok().and_then(|json| json.as_str().map(str::to_owned)).unwrap_or_default()
}

/// Returns the names of all variants of an enum, such as `high, low`.
pub(crate) fn enum_names<T: Serialize + VariantArray>() -> String {
    T::VARIANTS.iter().map(enum_name).collect::<Vec<_>>().join(", ")
}

/// Parses an enum variant from its JSON name.
///
/// # Errors
/// Returns an error that lists the valid names if no variant has this name.
pub(crate) fn parse_enum<T: Serialize + VariantArray + Copy>(name: &str) -> Result<T, String> {
    let found = T::VARIANTS.iter().copied().find(|value| enum_name(value).eq_ignore_ascii_case(name.trim()));
    found.ok_or_else(|| format!("`{name}` is not one of {}", enum_names::<T>()))
}

/// Parses a timestamp, truncated to whole seconds. A time without an offset is interpreted as local time in `zone`,
/// and must exist in that zone.
pub(super) fn timestamp(zone: &Zone, text: &str) -> Result<Timestamp, String> {
    // A date without a time means midnight UTC.
    let at = match parse_local(text).filter(|_| text.contains(['T', ' '])) {
        Some(local) => zone.exact(local).map_err(|skipped| format!("{text} in {} {skipped}", zone.name()))?,
        None => Timestamp::parse(text)
            .ok_or_else(|| format!("`{text}` is not a valid time; expected a value like 2026-01-05T09:00"))?,
    };
    Ok(at.whole_second())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_formatted_in_the_largest_exact_unit() {
        for (millis, text) in [
            (0, "0s"),
            (1, "1ms"),
            (90_000, "90s"),
            (5_400_000, "90m"),
            (604_800_000, "7d"),
            (7_200_000, "2h"),
        ] {
            let duration = Duration::from_millis(millis);
            assert_eq!(format_duration(duration), DurationValue::Text(text.to_owned()));
            assert_eq!(super::duration(&DurationValue::Text(text.to_owned())), Ok(duration));
        }
        assert_eq!(super::duration(&DurationValue::Seconds(90)), Ok(Duration::from_secs(90)));
        assert!(super::duration(&DurationValue::Text("soon".to_owned())).is_err());
    }

    #[test]
    fn timestamps_without_an_offset_are_local_time() {
        let zone = Zone::named_or_utc("Europe/Berlin");
        for (text, expected) in [
            ("2026-01-05T09:00", Ok("2026-01-05T08:00:00Z")),
            ("2026-07-05 09:00:00", Ok("2026-07-05T07:00:00Z")),
            ("2026-01-05T09:00:00Z", Ok("2026-01-05T09:00:00Z")),
            ("2026-01-05T09:00:00+05:00", Ok("2026-01-05T04:00:00Z")),
            ("2026-03-29T02:30", Err("the clocks go forward")),
            ("monday", Err("is not a valid time")),
        ] {
            match (timestamp(&zone, text).map(Timestamp::to_iso), expected) {
                (Ok(found), Ok(expected)) => assert_eq!(found, expected, "{text}"),
                (Err(found), Err(part)) => assert!(found.contains(part), "{text}: {found}"),
                (found, _) => panic!("{text}: {found:?}"),
            }
        }
    }

    #[test]
    fn weekdays_and_times_of_day_round_trip() {
        for number in 1..=7 {
            assert_eq!(day_number(&day(number)), Ok(number));
        }
        assert_eq!(day_number("Sat"), Ok(6));
        assert!(day_number("someday").is_err());
        for (text, seconds) in [("09:00", 32_400), ("23:59:59", 86_399), ("00:00", 0)] {
            assert_eq!(seconds_of_day(text), Ok(seconds));
            assert_eq!(time_of_day(seconds), text);
        }
        assert_eq!(seconds_of_day("24:00"), Ok(0));
        assert!(seconds_of_day("noon").is_err());
    }
}

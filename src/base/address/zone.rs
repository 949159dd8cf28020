//! Time zone lookup by IANA name, city or Windows name.

use jiff::tz::TimeZoneDatabase;
use windows_timezones::WindowsTimezone;

use super::{AddressError, strip, to_half_width};

const KIND: &str = "a valid time zone";
const HINT: &str = "use a name such as Europe/Berlin";
/// Minimum length of the prefix that a city must share with the input to be suggested.
const COMMON_PREFIX_MIN: usize = 3;
/// Words that end some legacy zone names, but cannot identify a zone because several countries use them.
const REGIONS: &[&str] = &[
    "north",
    "south",
    "east",
    "west",
    "eastern",
    "western",
    "central",
    "mountain",
    "pacific",
    "atlantic",
    "general",
    "continental",
];

/// Zones, each with the abbreviations and large cities that most likely refer to it. The cities have no zone of
/// their own. This table is used only for suggestions.
const LIKELY_ZONES: &[(&str, &[&str])] = &[
    (
        "America/Los_Angeles",
        &["pt", "pst", "pdt", "pacific", "sanfrancisco", "seattle", "portland", "sandiego"],
    ),
    ("America/Denver", &["mt", "mdt", "mountain"]),
    ("America/Chicago", &["ct", "cst", "cdt", "central", "austin", "dallas", "houston"]),
    ("America/New_York", &["et", "edt", "eastern", "boston", "atlanta", "miami"]),
    ("Europe/London", &["bst", "uk", "manchester", "edinburgh"]),
    ("Europe/Berlin", &["cest", "munich", "frankfurt", "hamburg"]),
    ("Asia/Kolkata", &["ist", "india", "bangalore", "bengaluru", "mumbai", "delhi", "newdelhi"]),
    ("Asia/Shanghai", &["beijing", "shenzhen"]),
    ("Asia/Tokyo", &["jst", "osaka"]),
    ("Australia/Sydney", &["aest", "aedt"]),
];

/// Resolves `text` to an IANA zone name. For example, `europe/berlin`, `Berlin` and `W. Europe Standard Time` all
/// yield `Europe/Berlin`.
///
/// # Errors
/// Returns an error if the zone is unknown or ambiguous.
pub fn time_zone(text: &str) -> Result<String, AddressError> {
    let zones = TimeZoneDatabase::bundled();
    let typed = to_half_width(&strip(text));
    let known = |name: &str| {
        let zone = zones.get(name).ok().filter(|zone| !zone.is_unknown())?;
        Some(zone.iana_name().unwrap_or(name).to_owned())
    };
    if let Some(name) = known(&typed).or_else(|| known(typed.parse::<WindowsTimezone>().ok()?.tzdb_id())) {
        return Ok(name);
    }
    let query = normalized(&typed);
    let names: Vec<String> = zones.available().map(|name| name.as_str().to_owned()).collect();
    let is_place = !query.is_empty() && !REGIONS.contains(&&*query);
    let candidates = names.iter().filter(|name| name.contains('/') && !name.starts_with("Etc/"));
    let candidates = candidates.filter(|name| normalized(name) == query || is_place && city(name) == query);
    // A zone may be listed under both an old and a new name, so several names can match.
    if let Some(name) = candidates.max_by_key(|name| name.len()) {
        return Ok(name.clone());
    }
    Err(unknown_zone(text, &typed, &query, &names))
}

/// Like [`time_zone`], but rejects abbreviations that IANA defines as fixed offsets. People who write `EST` usually
/// mean New York time, which in summer is an hour ahead of IANA's `EST`.
///
/// # Errors
/// Returns an error if the zone is unknown or ambiguous.
pub fn regional_time_zone(text: &str) -> Result<String, AddressError> {
    let name = time_zone(text)?;
    let hint = match name.as_str() {
        "EST" => "did you mean America/New_York?",
        "MST" => "did you mean America/Denver, or America/Phoenix?",
        "GMT" => "did you mean Europe/London, or UTC?",
        _ => return Ok(name),
    };
    Err(AddressError::new(text, KIND, "it has no daylight saving time", hint))
}

/// Lowercases a name and keeps only letters, digits and the slash between region and city, so that `new york`
/// matches `New_York`.
fn normalized(name: &str) -> String {
    let folded = name.to_lowercase().replace('\\', "/");
    folded.chars().filter(|c| c.is_alphanumeric() || *c == '/').collect()
}

/// Returns the normalized city part of a zone name.
fn city(name: &str) -> String {
    normalized(name.rsplit('/').next().unwrap_or(name))
}

fn unknown_zone(text: &str, typed: &str, query: &str, names: &[String]) -> AddressError {
    let upper = typed.to_uppercase();
    let offset = upper.trim_start_matches("UTC").trim_start_matches("GMT").trim();
    if offset.starts_with(['+', '-']) {
        let cause = "a UTC offset does not account for daylight saving time";
        return AddressError::new(text, KIND, cause, "use a name such as Europe/Berlin");
    }
    let likely = LIKELY_ZONES.iter().find(|(_, names)| names.contains(&query)).map(|(zone, _)| *zone);
    let suggestion =
        |zone: Option<&str>| zone.map_or_else(|| HINT.to_owned(), |zone| format!("did you mean {zone}?"));
    if (2..=4).contains(&typed.len()) && typed.chars().all(|c| c.is_ascii_uppercase()) {
        let cause = "abbreviations are ambiguous";
        return AddressError::new(text, KIND, cause, suggestion(likely));
    }
    let last = query.rsplit('/').next().unwrap_or(query);
    let common_prefix =
        |name: &String| city(name).chars().zip(last.chars()).take_while(|(a, b)| a == b).count();
    let nearest = names.iter().filter(|name| name.contains('/')).max_by_key(|name| common_prefix(name));
    let hint = suggestion(
        likely.or(nearest.filter(|name| common_prefix(name) >= COMMON_PREFIX_MIN).map(String::as_str)),
    );
    AddressError::new(
        text,
        KIND,
        if typed.is_empty() { "it is empty" } else { "the name is not recognized" },
        hint,
    )
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn accepts_iana_city_and_windows_names() {
        for (text, expected) in [
            ("Europe/Berlin", "Europe/Berlin"),
            ("europe/berlin", "Europe/Berlin"),
            (" Europe/Berlin\u{a0}", "Europe/Berlin"),
            ("[Europe/Berlin]", "Europe/Berlin"),
            ("Berlin", "Europe/Berlin"),
            ("new york", "America/New_York"),
            ("America/New York", "America/New_York"),
            ("W. Europe Standard Time", "Europe/Berlin"),
            ("utc", "UTC"),
            ("Asia/Calcutta", "Asia/Calcutta"),
            ("Etc/GMT-2", "Etc/GMT-2"),
        ] {
            assert_eq!(time_zone(text).as_deref(), Ok(expected), "{text:?}");
        }
    }

    #[test]
    fn invalid_zone_is_rejected_with_cause() {
        for (text, expected) in [
            ("", "it is empty; use a name such as Europe/Berlin"),
            ("Mars/Base", "the name is not recognized; "),
            ("Europe/Berln", "the name is not recognized; did you mean Europe/Berlin?"),
            ("UTC+2", "a UTC offset does not account for daylight saving time; use a name"),
            ("XYZT", "abbreviations are ambiguous; use a name"),
            ("PST", "abbreviations are ambiguous; did you mean America/Los_Angeles?"),
            ("San Francisco", "the name is not recognized; did you mean America/Los_Angeles?"),
            ("Pacific", "the name is not recognized; "),
        ] {
            let error = time_zone(text).unwrap_err().to_string();
            assert!(error.starts_with(&format!("`{text}` is not a valid time zone: {expected}")), "{error}");
        }
    }

    /// Every IANA name resolves to itself, and zones that share a city name have the same offsets.
    #[test]
    fn city_names_are_unambiguous() {
        let zones = TimeZoneDatabase::bundled();
        let mut cities: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for name in zones.available() {
            let name = name.as_str();
            assert_eq!(time_zone(name).as_deref(), Ok(name));
            let city = city(name);
            if name.contains('/') && !name.starts_with("Etc/") && !REGIONS.contains(&&*city) {
                cities.entry(city).or_default().push(name.to_owned());
            }
        }
        let offset = |name: &str, day: i64| {
            let at = jiff::Timestamp::from_second(1_767_225_600 + day * 86_400).unwrap();
            zones.get(name).unwrap().to_offset(at)
        };
        for names in cities.values().filter(|names| names.len() > 1) {
            let clocks: Vec<Vec<_>> =
                names.iter().map(|name| (0..365).map(|day| offset(name, day)).collect()).collect();
            assert!(clocks.windows(2).all(|pair| pair[0] == pair[1]), "{names:?}");
        }
    }
}

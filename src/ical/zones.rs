//! Resolves the time zones in a calendar file, from the file's own definitions and from IANA and Windows names.

use std::collections::BTreeMap;

use jiff::civil::DateTime;
use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use windows_timezones::WindowsTimezone;

use super::lines::{Component, unquoted};
use super::recurrence::{Rule, WorkBudget};
use super::times;

/// For a zone that is defined only in the file, offset transitions are computed from `YEARS_BEFORE` years ago until
/// `YEARS_AHEAD` years from now.
const YEARS_BEFORE: i64 = 2;
const YEARS_AHEAD: i64 = 12;
/// Maximum number of different zones that a file may define.
const ZONES_MAX: usize = 1_000;
const REGIONS: [&str; 7] = ["Europe", "Asia", "America", "Australia", "Africa", "Pacific", "Atlantic"];

/// The zones that a file defines.
#[derive(Debug, Default)]
pub(super) struct Zones {
    /// The zones, keyed by zone name and then by calendar number.
    named: BTreeMap<String, BTreeMap<usize, Zone>>,
    /// A cache of resolved zones, keyed by the text of the definition. A file with many calendars repeats the same
    /// definition in each of them.
    by_definition: BTreeMap<String, Option<Zone>>,
}

impl Zones {
    /// Adds a `VTIMEZONE`. An invalid definition is skipped, and the events that refer to it are reported later.
    pub(super) fn add(&mut self, definition: &Component<'_>, now: Timestamp, work: &mut WorkBudget) {
        let mut text = String::new();
        for property in definition.parts.iter().chain([definition]).flat_map(|part| &part.properties) {
            text.extend([property.name, ":", property.value, "\n"]);
        }
        let zone = match self.by_definition.get(&text) {
            Some(known) => known.clone(),
            None if self.by_definition.len() < ZONES_MAX => {
                let zone = resolve_definition(definition, now, work);
                self.by_definition.insert(text, zone.clone());
                zone
            }
            None => None,
        };
        if let Some(zone) = zone {
            let name = key(definition.value("TZID"));
            self.named.entry(name).or_default().insert(definition.calendar.number, zone);
        }
    }

    /// Resolves a zone name that is used in the calendar with this number.
    pub(super) fn find(&self, calendar: usize, name: &str) -> Option<Zone> {
        let name = unquoted(name);
        if name.is_empty() {
            return None;
        }
        let defined = self.named.get(&key(name));
        let own = defined.and_then(|all| all.get(&calendar)).cloned();
        let elsewhere = || defined.and_then(|all| all.values().next()).cloned();
        own.or_else(|| iana(name))
            .or_else(|| windows(name))
            .or_else(elsewhere)
            .or_else(|| windows_display_name(name))
    }
}

/// Normalizes a zone name. Commas are escaped in a zone's definition, but not always where an event refers to it.
fn key(name: &str) -> String {
    unquoted(name).replace('\\', "").to_lowercase()
}

/// Resolves a `VTIMEZONE` to a zone. A file's definition of an IANA zone is often incomplete or outdated, so the
/// real IANA zone is preferred. The file's definition is used if there is no such IANA zone, or if the two have no
/// offset in common.
fn resolve_definition(definition: &Component<'_>, now: Timestamp, work: &mut WorkBudget) -> Option<Zone> {
    let official = iana(unquoted(definition.value("TZID")))
        .or_else(|| iana(unquoted(definition.value("X-LIC-LOCATION"))));
    let half_a_year = std::time::Duration::from_secs(182 * 86_400);
    let fits = |official: &Zone| {
        let known = [now, now.plus(half_a_year)].map(|at| Some(official.offset(at)));
        definition.parts.iter().any(|part| known.contains(&offset(part.value("TZOFFSETTO"))))
    };
    let matching = official.clone().filter(fits);
    matching.or_else(|| from_transitions(definition, now, work)).or(official)
}

/// Looks up an IANA name such as `Europe/Berlin`, ignoring a vendor prefix as in
/// `/mozilla.org/20050126_1/Europe/Berlin`.
fn iana(name: &str) -> Option<Zone> {
    let suffixes = name.match_indices('/').map(|(at, _)| &name[at + 1..]);
    std::iter::once(name).chain(suffixes).filter(|name| !name.is_empty()).find_map(Zone::named)
}

/// Looks up a Windows zone name, such as `W. Europe Standard Time`.
fn windows(name: &str) -> Option<Zone> {
    let known: WindowsTimezone = name.parse().ok()?;
    Zone::named(known.tzdb_id())
}

/// Looks up a Windows display name, such as `(UTC+07:00) Bangkok, Hanoi, Jakarta`. Returns the zone of the first
/// listed city whose standard offset matches the offset in the name.
fn windows_display_name(name: &str) -> Option<Zone> {
    let (prefix, cities) = name.split_once(')')?;
    let offset_text = prefix.strip_prefix("(UTC").or(prefix.strip_prefix("(GMT"))?;
    let standard = if offset_text.is_empty() { 0 } else { offset(offset_text)? };
    // One instant in January 2025 and one in July 2025. Every zone is on standard time at one of them.
    let seasons = [1_735_732_800_000, 1_751_371_200_000].map(Timestamp::from_millis);
    // This code runs for every event, so look up the city directly instead of searching all zones.
    let in_region = |city: &str| {
        let city = city.trim().replace(' ', "_");
        REGIONS.iter().find_map(|region| Zone::named(&format!("{region}/{city}")))
    };
    let mut zones = cities.split([',', '\\']).take(10).filter_map(in_region);
    zones.find(|zone| seasons.iter().map(|at| zone.offset(*at)).min() == Some(standard))
}

/// Builds a zone from only the transitions that the file defines.
fn from_transitions(definition: &Component<'_>, now: Timestamp, work: &mut WorkBudget) -> Option<Zone> {
    let year = |ahead: i64| times::plus_days(Zone::utc().civil(now), 366 * ahead);
    // The time of each transition, with the offsets before and after it.
    let mut changes: Vec<(Timestamp, i32, i32)> = Vec::new();
    for part in &definition.parts {
        let to = offset(part.value("TZOFFSETTO"))?;
        let from = offset(part.value("TZOFFSETFROM")).unwrap_or(to);
        let local = Zone::fixed(from)?;
        let first = times::parse_local(part.value("DTSTART"))?.at;
        let mut onsets = vec![first];
        for rule in part.all("RRULE").filter(|rule| !rule.value.is_empty()) {
            let rule = Rule::parse(rule.value).ok()?;
            let end = rule.until.as_deref().and_then(|text| times::parse_until(text, &local));
            let until = end.unwrap_or(DateTime::MAX).min(year(YEARS_AHEAD));
            // The last transition of an expired rule stays in effect, so look back from the rule's end instead of
            // from the present.
            let since = times::plus_days(until.min(year(0)), -366 * YEARS_BEFORE);
            onsets.extend(rule.occurrences(first, (since, until), work).ok()?);
        }
        let more = part.all("RDATE").flat_map(|dates| dates.value.split(','));
        onsets.extend(more.filter_map(times::parse_local).map(|parsed| parsed.at));
        changes.extend(onsets.into_iter().map(|at| (local.instant(at), from, to)));
    }
    changes.sort_unstable();
    changes.dedup_by_key(|(at, _, _)| *at);
    let (_, before, _) = *changes.first()?;
    let changes: Vec<_> = changes.into_iter().map(|(at, _, to)| (at, to)).collect();
    Zone::with_transitions(before, &changes)
}

/// Parses an offset such as `+0200`, `-05:30` or `+013015` into seconds ahead of UTC.
fn offset(text: &str) -> Option<i32> {
    let (sign, digits) = match text.split_at_checked(1)? {
        ("-", digits) => (-1, digits),
        ("+", digits) => (1, digits),
        _ => (1, text),
    };
    let digits: String = digits.chars().filter(|c| *c != ':').collect();
    let part = |at: usize| digits.get(at..at + 2).map_or(Some(0), |part| part.parse::<i32>().ok());
    let seconds = part(0)? * 3600 + part(2)? * 60 + part(4)?;
    (digits.len() >= 2 && seconds < 86_400).then_some(sign * seconds)
}

//! Time zones in a calendar file: the file's own definitions, IANA's names and those of Windows.

use std::collections::BTreeMap;

use jiff::civil::DateTime;
use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use windows_timezones::WindowsTimezone;

use super::lines::{Component, unquoted};
use super::recurrence::{Rule, WorkBudget};
use super::times;

/// The years before and after now for which the changes of a clock are computed, if only the file defines the zone.
const YEARS_BEFORE: i64 = 2;
const YEARS_AHEAD: i64 = 12;
/// Maximum number of different zones that a file may define.
const ZONES_MAX: usize = 1_000;
const REGIONS: [&str; 7] = ["Europe", "Asia", "America", "Australia", "Africa", "Pacific", "Atlantic"];

/// The zones that a file defines.
#[derive(Debug, Default)]
pub(super) struct Zones {
    /// By name and calendar.
    named: BTreeMap<String, BTreeMap<usize, Zone>>,
    /// By definition: files made of many calendars repeat the same one in each.
    by_definition: BTreeMap<String, Option<Zone>>,
}

impl Zones {
    /// Adds a `VTIMEZONE`. One that cannot be understood is skipped, and events that name it are reported.
    pub(super) fn add(&mut self, described: &Component<'_>, now: Timestamp, work: &mut WorkBudget) {
        let mut said = String::new();
        for property in described.parts.iter().chain([described]).flat_map(|part| &part.properties) {
            said.extend([property.name, ":", property.value, "\n"]);
        }
        let zone = match self.by_definition.get(&said) {
            Some(known) => known.clone(),
            None if self.by_definition.len() < ZONES_MAX => {
                let zone = resolve_definition(described, now, work);
                self.by_definition.insert(said, zone.clone());
                zone
            }
            None => None,
        };
        if let Some(zone) = zone {
            let name = key(described.value("TZID"));
            self.named.entry(name).or_default().insert(described.calendar.number, zone);
        }
    }

    /// The zone of this name in this calendar of the file.
    pub(super) fn find(&self, calendar: usize, name: &str) -> Option<Zone> {
        let name = unquoted(name);
        if name.is_empty() {
            return None;
        }
        let described = self.named.get(&key(name));
        let own = described.and_then(|all| all.get(&calendar)).cloned();
        let elsewhere = || described.and_then(|all| all.values().next()).cloned();
        own.or_else(|| iana(name))
            .or_else(|| windows(name))
            .or_else(elsewhere)
            .or_else(|| windows_display_name(name))
    }
}

/// Commas are escaped in a zone's definition, but not always where an event names it.
fn key(name: &str) -> String {
    unquoted(name).replace('\\', "").to_lowercase()
}

/// The file's own definition counts. For zones that IANA knows it is often incomplete or out of date, so there IANA's
/// counts, unless the two are altogether different.
fn resolve_definition(described: &Component<'_>, now: Timestamp, work: &mut WorkBudget) -> Option<Zone> {
    let official =
        iana(unquoted(described.value("TZID"))).or_else(|| iana(unquoted(described.value("X-LIC-LOCATION"))));
    let half_a_year = std::time::Duration::from_secs(182 * 86_400);
    let fits = |official: &Zone| {
        let known = [now, now.plus(half_a_year)].map(|at| Some(official.offset(at)));
        described.parts.iter().any(|part| known.contains(&offset(part.value("TZOFFSETTO"))))
    };
    let same = official.clone().filter(fits);
    same.or_else(|| from_transitions(described, now, work)).or(official)
}

/// `Europe/Berlin`, also behind what programs put before it, as in `/mozilla.org/20050126_1/Europe/Berlin`.
fn iana(name: &str) -> Option<Zone> {
    let behind = name.match_indices('/').map(|(at, _)| &name[at + 1..]);
    std::iter::once(name).chain(behind).filter(|name| !name.is_empty()).find_map(Zone::named)
}

/// `W. Europe Standard Time`
fn windows(name: &str) -> Option<Zone> {
    let known: WindowsTimezone = name.parse().ok()?;
    Zone::named(known.tzdb_id())
}

/// `(UTC+07:00) Bangkok, Hanoi, Jakarta`: the first of its cities that has a zone with this standard offset.
fn windows_display_name(name: &str) -> Option<Zone> {
    let (prefix, cities) = name.split_once(')')?;
    let typed = prefix.strip_prefix("(UTC").or(prefix.strip_prefix("(GMT"))?;
    let standard = if typed.is_empty() { 0 } else { offset(typed)? };
    // January and July 2025, one of which is in standard time.
    let seasons = [1_735_732_800_000, 1_751_371_200_000].map(Timestamp::from_millis);
    // This runs for each event, so the city is looked up directly instead of among all zones.
    let in_region = |city: &str| {
        let city = city.trim().replace(' ', "_");
        REGIONS.iter().find_map(|region| Zone::named(&format!("{region}/{city}")))
    };
    let mut zones = cities.split([',', '\\']).take(10).filter_map(in_region);
    zones.find(|zone| seasons.iter().map(|at| zone.offset(*at)).min() == Some(standard))
}

/// The zone as the file alone defines it.
fn from_transitions(described: &Component<'_>, now: Timestamp, work: &mut WorkBudget) -> Option<Zone> {
    let year = |ahead: i64| times::plus_days(Zone::utc().civil(now), 366 * ahead);
    // When the clock changes, from what and to what.
    let mut changes: Vec<(Timestamp, i32, i32)> = Vec::new();
    for part in &described.parts {
        let to = offset(part.value("TZOFFSETTO"))?;
        let from = offset(part.value("TZOFFSETFROM")).unwrap_or(to);
        let local = Zone::fixed(from)?;
        let first = times::parse_local(part.value("DTSTART"))?.at;
        let mut onsets = vec![first];
        for rule in part.all("RRULE").filter(|rule| !rule.value.is_empty()) {
            let rule = Rule::parse(rule.value).ok()?;
            let end = rule.until.as_deref().and_then(|text| times::parse_until(text, &local));
            let until = end.unwrap_or(DateTime::MAX).min(year(YEARS_AHEAD));
            // After a rule has ended, its last change stays in force.
            let since = times::plus_days(until.min(year(0)), -366 * YEARS_BEFORE);
            onsets.extend(rule.occurrences(first, (since, until), work).ok()?);
        }
        let more = part.all("RDATE").flat_map(|dates| dates.value.split(','));
        onsets.extend(more.filter_map(times::parse_local).map(|read| read.at));
        changes.extend(onsets.into_iter().map(|at| (local.instant(at), from, to)));
    }
    changes.sort_unstable();
    changes.dedup_by_key(|(at, _, _)| *at);
    let (_, before, _) = *changes.first()?;
    let changes: Vec<_> = changes.into_iter().map(|(at, _, to)| (at, to)).collect();
    Zone::with_transitions(before, &changes)
}

/// `+0200`, `-05:30`, `+013015`: seconds ahead of UTC.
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

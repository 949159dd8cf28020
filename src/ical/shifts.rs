//! Reads the events of a calendar as shifts, for `pd import rota`.

use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use pd_domain::span::Span;

use super::event::{self, SkipReason, TimeOff};
use super::lines::{self, Component, Components, LINES_MAX, Property};
use super::times::ZoneNames;
use super::zones::Zones;
use super::{OCCURRENCES_MAX, WORK, ZONES_MAX, file_context};

/// Free/busy properties, which are stripped before parsing because they matter for time off but not for shifts.
const AVAILABILITY: [&str; 3] = ["TRANSP", "X-MICROSOFT-CDO-BUSYSTATUS", "X-MICROSOFT-CDO-INTENDEDSTATUS"];

#[derive(Debug)]
pub struct ShiftEvent {
    pub title: String,
    /// The email addresses of the attendees who have not declined.
    pub attendees: Vec<String>,
    pub is_all_day: bool,
    pub is_tentative: bool,
    /// Why the event is skipped, such as "is canceled". The text completes a sentence that starts with the event's
    /// title.
    pub skip_reason: Option<String>,
    /// Why the event could not be parsed. The text completes a sentence that starts with the event's title.
    pub error: Option<String>,
    occurrences: Vec<TimeOff>,
    is_in_utc: bool,
}

impl ShiftEvent {
    /// Returns the current and future occurrences, in order. `zone` applies to dates and to times without a zone.
    pub fn spans(&self, zone: &Zone) -> Vec<Span> {
        // For time off, an event from midnight to midnight UTC is read as whole local days. A shift may really
        // start at midnight UTC, so keep its times in UTC.
        let zone = if self.is_in_utc { &Zone::utc() } else { zone };
        let mut spans: Vec<Span> = self.occurrences.iter().map(|occurrence| occurrence.span(zone)).collect();
        spans.sort();
        spans
    }
}

/// # Errors
/// Returns an error if the file is truncated or has too many events.
pub fn read_shift_events(text: &str, home_zone: &Zone, now: Timestamp) -> Result<Vec<ShiftEvent>, String> {
    let is_availability = |line: &&str| {
        let name = line.split([':', ';']).next().unwrap_or_default();
        AVAILABILITY.iter().any(|known| known.eq_ignore_ascii_case(name))
    };
    let text =
        lines::unfolded(text).lines().filter(|line| !is_availability(line)).collect::<Vec<_>>().join("\n");
    let mut work = WORK;
    let mut zones = Zones::default();
    for zone in Components::new(&text).filter(|component| component.is("VTIMEZONE")).take(ZONES_MAX) {
        zones.add(&zone, now, &mut work);
    }
    let context = file_context(&text, &zones, home_zone, now);
    let mut events = Vec::new();
    let mut total = 0;
    let mut components = Components::new(&text);
    for component in components.by_ref().filter(|component| component.is("VEVENT")) {
        let default = zones.find(component.calendar.number, component.calendar.zone);
        let names =
            ZoneNames { zones: &zones, calendar: component.calendar.number, default: default.as_ref() };
        let parsed = if component.lines > LINES_MAX {
            Err(SkipReason::Unreadable(format!("has more than {LINES_MAX} lines")))
        } else {
            event::read(&component, names, &context, &mut work)
        };
        let event = match parsed {
            Ok(occurrences) => shift_event(&component, occurrences, None),
            Err(SkipReason::Past) => shift_event(&component, Vec::new(), None),
            Err(SkipReason::Unreadable(error)) => shift_event(&component, Vec::new(), Some(error)),
            Err(SkipReason::Irrelevant(reason)) => {
                ShiftEvent { skip_reason: Some(reason), ..shift_event(&component, Vec::new(), None) }
            }
        };
        total += event.occurrences.len();
        if total > OCCURRENCES_MAX {
            return Err(format!(
                "the calendar has more than {OCCURRENCES_MAX} upcoming events; export a shorter period"
            ));
        }
        events.push(event);
    }
    if components.truncated {
        return Err("the calendar is truncated; download it again".to_owned());
    }
    Ok(events)
}

fn shift_event(component: &Component<'_>, occurrences: Vec<TimeOff>, error: Option<String>) -> ShiftEvent {
    let start = component.value("DTSTART");
    let is_all_day = !start.contains(['T', 't'])
        || component.value("X-MICROSOFT-CDO-ALLDAYEVENT").eq_ignore_ascii_case("TRUE");
    let has_declined = |attendee: &&Property<'_>| {
        attendee.parameter("PARTSTAT").is_some_and(|reply| reply.eq_ignore_ascii_case("DECLINED"))
    };
    let attendees = component
        .all("ATTENDEE")
        .filter(|attendee| !has_declined(attendee))
        .map(|attendee| attendee.value.to_lowercase());
    ShiftEvent {
        title: component.value("SUMMARY").replace("\\n", " ").replace('\\', ""),
        attendees: attendees.map(|address| address.trim_start_matches("mailto:").to_owned()).collect(),
        is_all_day,
        is_tentative: component.value("STATUS").eq_ignore_ascii_case("TENTATIVE"),
        skip_reason: None,
        error,
        occurrences,
        is_in_utc: !is_all_day && start.ends_with(['Z', 'z']),
    }
}

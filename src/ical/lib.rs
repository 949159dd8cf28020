//! Reads absences from iCalendar files (RFC 5545) produced by Outlook, Exchange, Google, Apple, Thunderbird and
//! public holiday sites.
//!
//! The parser extracts each event's start and end times, and the properties that calendar filters need. Recurring
//! events are expanded as far ahead as schedules are checked. Unusable events are skipped and reported.

pub mod content;
mod event;
mod lines;
mod recurrence;
pub mod shifts;
#[cfg(test)]
mod tests;
mod times;
mod zones;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use pd_domain::span::Span;

use self::event::{BusyStatus, FileContext, SkipReason, TimeOff};
use self::lines::{Component, Components, LINES_MAX};
pub use self::recurrence::WorkBudget;
use self::times::ZoneNames;
use self::zones::Zones;

pub use self::content::content;

const DAY: Duration = Duration::from_secs(86_400);
/// How far ahead recurring events are expanded. Calendars are reimported long before this horizon is reached.
const AHEAD: Duration = Duration::from_secs(2 * 365 * 86_400);
/// The maximum number of days to examine while expanding recurrence rules. All files in a request share this
/// budget, which is enough for a few thousand weekly events.
pub const WORK: WorkBudget = WorkBudget(2_000_000);
/// Maximum number of absences read from all events. A separate limit applies to how many are stored.
const OCCURRENCES_MAX: usize = 50_000;
/// Maximum number of skipped events that are reported by name.
pub const SKIPPED_MAX: usize = 100;
/// Maximum number of time zone definitions. It is high because concatenated exports repeat their time zones for
/// every event.
const ZONES_MAX: usize = 20_000;
const NAME_MAX: usize = 80;
const REASON_MAX: usize = 200;

/// The result of reading a calendar file.
#[derive(Debug, Default)]
pub struct FileAbsences {
    times_off: Vec<TimeOff>,
    /// Number of events that have already ended.
    pub past: usize,
    /// The name of each skipped event, and why it was skipped. The reason completes a sentence that starts with the
    /// name, such as "is canceled".
    pub skipped: Vec<(String, String)>,
    /// Number of skipped events that are not listed in `skipped`.
    pub more_skipped: usize,
    /// Whether the file ends in the middle of a calendar.
    pub is_truncated: bool,
    /// The events that have not ended. Only [`read_selected`] populates this.
    pub events: Vec<FileEvent>,
}

#[derive(Debug)]
pub struct FileEvent {
    /// The event's position among all events in the file, as in [`content()`].
    pub index: usize,
    pub title: String,
    /// Why the event has no usable times. The text completes a sentence that starts with the title.
    pub problem: Option<String>,
    /// The upcoming occurrences. If the event is not selected, at most two are kept.
    occurrences: Vec<TimeOff>,
}

impl FileEvent {
    /// The occurrences for a user in this zone.
    pub fn spans(&self, zone: &Zone) -> impl Iterator<Item = Span> {
        self.occurrences.iter().map(|occurrence| occurrence.span(zone)).filter(|span| !span.is_empty())
    }
}

impl FileAbsences {
    /// Returns the absences for a user in this time zone, in order.
    pub fn spans(&self, user_zone: &Zone) -> Vec<Span> {
        let spans: BTreeSet<_> = self.times_off.iter().map(|time_off| time_off.span(user_zone)).collect();
        spans.into_iter().filter(|span| !span.is_empty()).collect()
    }

    fn skip(&mut self, name: String, reason: String) {
        if self.skipped.len() < SKIPPED_MAX {
            self.skipped.push((name, reason));
        } else {
            self.more_skipped += 1;
        }
    }
}

/// Reads the absences in a file. `home` is the time zone of the absent user, or of the first user if there are
/// several.
///
/// # Errors
/// Returns an error if the text is not an iCalendar file, or if none of its events can be read.
pub fn read(text: &str, home: &Zone, now: Timestamp) -> Result<FileAbsences, String> {
    let mut work = WORK;
    read_within(text, home, now, &mut work)
}

/// Like `read`, but for one of several files that share a work budget.
pub fn read_within(
    text: &str,
    home: &Zone,
    now: Timestamp,
    work: &mut WorkBudget,
) -> Result<FileAbsences, String> {
    read_events(text, home, now, work, None)
}

/// Like [`read`], but the caller decides which events of [`content()`] are absences.
pub fn read_selected(
    text: &str,
    home: &Zone,
    now: Timestamp,
    selected: &[bool],
) -> Result<FileAbsences, String> {
    let mut work = WORK;
    read_events(text, home, now, &mut work, Some(selected))
}

fn read_events(
    text: &str,
    home: &Zone,
    now: Timestamp,
    work: &mut WorkBudget,
    selected: Option<&[bool]>,
) -> Result<FileAbsences, String> {
    let text = lines::unfolded(text);
    let zones = defined_zones(&text, now, work);
    // Unselected events get a separate work budget, so that recurring meetings cannot use up the budget needed for
    // time off.
    let mut unselected_work = WORK;
    let mut indexes = 0..;
    let context = file_context(&text, &zones, home, now);
    let mut found = FileAbsences::default();
    let mut has_readable_event = false;
    let mut first_error: Option<String> = None;
    let mut components = Components::new(&text);
    let mut calendars = 0;
    for event in components.by_ref() {
        calendars = event.calendar.number.max(calendars);
        if !event.is("VEVENT") {
            continue;
        }
        calendars = calendars.max(1);
        let default = zones.find(event.calendar.number, event.calendar.zone);
        let names = ZoneNames { zones: &zones, calendar: event.calendar.number, default: default.as_ref() };
        let index = indexes.next().unwrap_or(usize::MAX);
        let is_selected = selected.map_or(Some(true), |selected| selected.get(index).copied());
        let read = match is_selected {
            _ if event.lines > LINES_MAX => {
                Err(SkipReason::Unreadable(format!("has more than {LINES_MAX} lines")))
            }
            Some(false) => event::upcoming_times(&event, names, &context, &mut unselected_work)
                .map(|periods| periods.iter().take(2).copied().collect()),
            Some(true) if found.times_off.len() >= OCCURRENCES_MAX => {
                Err(SkipReason::Unreadable(format!("exceeds the limit of {OCCURRENCES_MAX} events")))
            }
            Some(true) if selected.is_some() => event::upcoming_times(&event, names, &context, work),
            Some(true) => event::read(&event, names, &context, work),
            None => return Err(format!("the file has more than {} events", content::EVENTS_MAX)),
        };
        if selected.is_some() && read != Err(SkipReason::Past) {
            let (occurrences, problem) = match &read {
                Ok(periods) => (periods.clone(), None),
                Err(SkipReason::Irrelevant(reason) | SkipReason::Unreadable(reason)) => {
                    (Vec::new(), Some(reason.chars().take(REASON_MAX).collect()))
                }
                Err(SkipReason::Past) => (Vec::new(), None),
            };
            found.events.push(FileEvent { index, title: name(&event), problem, occurrences });
        }
        has_readable_event |= !matches!(read, Err(SkipReason::Unreadable(_)));
        match read {
            Ok(periods) if is_selected == Some(true) => found.times_off.extend(periods),
            Ok(_) => {}
            Err(SkipReason::Past) => found.past += 1,
            Err(SkipReason::Irrelevant(reason)) => found.skip(name(&event), reason),
            Err(SkipReason::Unreadable(reason)) => {
                // Truncate the reason, because it may quote an arbitrarily long recurrence rule.
                let reason: String = reason.chars().take(REASON_MAX).collect();
                first_error.get_or_insert_with(|| reason.clone());
                found.skip(name(&event), reason);
            }
        }
    }
    if calendars == 0 && !text.lines().any(|line| line.eq_ignore_ascii_case("BEGIN:VCALENDAR")) {
        return Err(not_a_calendar_error(&text));
    }
    if let Some(reason) = first_error.filter(|_| !has_readable_event) {
        // Every user can see refresh errors, so omit the event's title, which may be private.
        return Err(format!("no readable events: the first event {reason}"));
    }
    found.is_truncated = components.truncated;
    if found.is_truncated {
        found.skip(
            "the end of the file".to_owned(),
            "is missing: events may be incomplete, so download the file again".to_owned(),
        );
    }
    Ok(found)
}

fn defined_zones(text: &str, now: Timestamp, work: &mut WorkBudget) -> Zones {
    let mut zones = Zones::default();
    for zone in Components::new(text).filter(|component| component.is("VTIMEZONE")).take(ZONES_MAX) {
        zones.add(&zone, now, work);
    }
    zones
}

/// Collects the file-wide information that is needed before any event can be read.
fn file_context<'a>(text: &'a str, zones: &Zones, home: &'a Zone, now: Timestamp) -> FileContext<'a> {
    let mut context = FileContext {
        home,
        from: now.minus(DAY),
        until: now.plus(AHEAD),
        replaced: BTreeMap::new(),
        cancelled: BTreeSet::new(),
        free_is_chosen: false,
    };
    for event in Components::new(text).filter(|component| component.is("VEVENT")) {
        let default = zones.find(event.calendar.number, event.calendar.zone);
        let names = ZoneNames { zones, calendar: event.calendar.number, default: default.as_ref() };
        let whole_day = !event.value("DTSTART").contains(['T', 't'])
            || event.value("X-MICROSOFT-CDO-ALLDAYEVENT").eq_ignore_ascii_case("TRUE");
        context.free_is_chosen |= whole_day && BusyStatus::of(&event) == BusyStatus::Busy;
        let uid = event.value("UID");
        match event.property("RECURRENCE-ID") {
            Some(recurrence_id) if !uid.is_empty() && !event::is_range(recurrence_id) => {
                if let Ok(moment) = names.moment(recurrence_id) {
                    context.replaced.entry(uid).or_default().add(&moment, home);
                }
            }
            None if !uid.is_empty() && event::is_cancelled(&event) => {
                context.cancelled.insert((uid, event.value("DTSTART")));
            }
            _ => {}
        }
    }
    context
}

/// Returns the event's name for use in messages.
fn name(event: &Component<'_>) -> String {
    let summary = event.value("SUMMARY").replace("\\n", " ").replace("\\N", " ").replace('\\', "");
    let named = if summary.trim().is_empty() { event.value("DTSTART") } else { summary.trim() };
    let named: String = named.chars().filter(|c| !c.is_control()).take(NAME_MAX).collect();
    if named.is_empty() { "(untitled)".to_owned() } else { named }
}

fn not_a_calendar_error(text: &str) -> String {
    let head = text.trim_start().get(..200).unwrap_or(text).to_ascii_lowercase();
    let hint = if text.is_empty() {
        ": the file is empty"
    } else if head.contains("<!doctype html") || head.contains("<html") {
        ": this is a web page; download the calendar it links to, which usually ends in .ics"
    } else {
        ""
    };
    format!("not an iCalendar file{hint}")
}

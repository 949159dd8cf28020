//! Reads absences from iCalendar files (RFC 5545) of Outlook, Exchange, Google, Apple, Thunderbird and sites of public
//! holidays: when each event begins and ends, and what filters need to know about it. Recurring events are read as far ahead as
//! schedules are checked. Events that cannot be used are skipped and reported.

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
use self::recurrence::WorkBudget;
use self::times::ZoneNames;
use self::zones::Zones;

pub use self::content::content;

const DAY: Duration = Duration::from_secs(86_400);
/// How far ahead recurring events are read. Calendars are imported again long before that.
const AHEAD: Duration = Duration::from_secs(2 * 365 * 86_400);
/// How many days may be examined for all rules in the files of a request: some thousand weekly events.
pub const WORK: WorkBudget = WorkBudget(2_000_000);
/// Absences of all events; the number that is stored has its own limit.
const OCCURRENCES_MAX: usize = 50_000;
/// Maximum number of skipped events that are named.
pub const SKIPPED_MAX: usize = 100;
/// Concatenated exports repeat their time zones for every event.
const ZONES_MAX: usize = 20_000;
const NAME_MAX: usize = 80;
const REASON_MAX: usize = 200;

/// The result of reading a calendar file.
#[derive(Debug, Default)]
pub struct FileAbsences {
    times_off: Vec<TimeOff>,
    /// Number of events that are over.
    pub past: usize,
    /// Skipped events: the name, and a reason that follows the name in a sentence.
    pub skipped: Vec<(String, String)>,
    /// Number of further skipped events.
    pub more_skipped: usize,
    /// Whether the file ends in the middle of a calendar.
    pub is_truncated: bool,
    /// The events that are not over. Only [`read_selected`] fills this.
    pub events: Vec<FileEvent>,
}

#[derive(Debug)]
pub struct FileEvent {
    /// Its position among all events of the file, as in [`content()`].
    pub index: usize,
    pub title: String,
    /// Why it has no usable times, worded to follow the title.
    pub problem: Option<String>,
    /// At most two, for an event that is not selected.
    occurrences: Vec<TimeOff>,
}

impl FileEvent {
    /// The occurrences for a user in this zone.
    pub fn spans(&self, zone: &Zone) -> impl Iterator<Item = Span> {
        self.occurrences.iter().map(|off| off.span(zone)).filter(|span| !span.is_empty())
    }
}

impl FileAbsences {
    /// The absences of a user in this zone, in order.
    pub fn spans(&self, theirs: &Zone) -> Vec<Span> {
        let spans: BTreeSet<_> = self.times_off.iter().map(|off| off.span(theirs)).collect();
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

/// Reads a file; `home` is the zone of the absent users, or of the first of them.
///
/// # Errors
/// Why nothing in it can be understood, as text.
pub fn read(text: &str, home: &Zone, now: Timestamp) -> Result<FileAbsences, String> {
    let mut work = WORK;
    read_within(text, home, now, &mut work)
}

/// The same for one of several files, which share a budget.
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
    // Recurring meetings must not use up the budget for time off.
    let mut unselected_work = WORK;
    let mut indexes = 0..;
    let around = file_context(&text, &zones, home, now);
    let mut found = FileAbsences::default();
    let mut understood = false;
    let mut unread: Option<String> = None;
    let mut all = Components::new(&text);
    let mut calendars = 0;
    for event in all.by_ref() {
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
            Some(false) => event::upcoming_times(&event, names, &around, &mut unselected_work)
                .map(|offs| offs.iter().take(2).copied().collect()),
            Some(true) if found.times_off.len() >= OCCURRENCES_MAX => {
                Err(SkipReason::Unreadable(format!("exceeds the limit of {OCCURRENCES_MAX} events")))
            }
            Some(true) if selected.is_some() => event::upcoming_times(&event, names, &around, work),
            Some(true) => event::read(&event, names, &around, work),
            None => return Err(format!("the file has more than {} events", content::EVENTS_MAX)),
        };
        if selected.is_some() && read != Err(SkipReason::Past) {
            let (occurrences, problem) = match &read {
                Ok(offs) => (offs.clone(), None),
                Err(SkipReason::Irrelevant(why) | SkipReason::Unreadable(why)) => {
                    (Vec::new(), Some(why.chars().take(REASON_MAX).collect()))
                }
                Err(SkipReason::Past) => (Vec::new(), None),
            };
            found.events.push(FileEvent { index, title: name(&event), problem, occurrences });
        }
        understood |= !matches!(read, Err(SkipReason::Unreadable(_)));
        match read {
            Ok(offs) if is_selected == Some(true) => found.times_off.extend(offs),
            Ok(_) => {}
            Err(SkipReason::Past) => found.past += 1,
            Err(SkipReason::Irrelevant(why)) => found.skip(name(&event), why),
            Err(SkipReason::Unreadable(why)) => {
                // The reason may quote a rule of any length.
                let why: String = why.chars().take(REASON_MAX).collect();
                unread.get_or_insert_with(|| why.clone());
                found.skip(name(&event), why);
            }
        }
    }
    if calendars == 0 && !text.lines().any(|line| line.eq_ignore_ascii_case("BEGIN:VCALENDAR")) {
        return Err(not_a_calendar_error(&text));
    }
    if let Some(why) = unread.filter(|_| !understood) {
        // Without its title, because every user can see why a refresh fails.
        return Err(format!("no readable events: the first event {why}"));
    }
    found.is_truncated = all.truncated;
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

/// Collects what must be known of all events before one is read.
fn file_context<'a>(text: &'a str, zones: &Zones, home: &'a Zone, now: Timestamp) -> FileContext<'a> {
    let mut around = FileContext {
        home,
        from: now.minus(DAY),
        until: now.plus(AHEAD),
        replaced: BTreeMap::new(),
        cancelled: BTreeSet::new(),
        free_is_chosen: false,
    };
    for event in Components::new(text).filter(|it| it.is("VEVENT")) {
        let default = zones.find(event.calendar.number, event.calendar.zone);
        let names = ZoneNames { zones, calendar: event.calendar.number, default: default.as_ref() };
        let whole_day = !event.value("DTSTART").contains(['T', 't'])
            || event.value("X-MICROSOFT-CDO-ALLDAYEVENT").eq_ignore_ascii_case("TRUE");
        around.free_is_chosen |= whole_day && BusyStatus::of(&event) == BusyStatus::Busy;
        let uid = event.value("UID");
        match event.property("RECURRENCE-ID") {
            Some(which) if !uid.is_empty() && !event::is_range(which) => {
                if let Ok(moment) = names.moment(which) {
                    around.replaced.entry(uid).or_default().add(&moment, home);
                }
            }
            None if !uid.is_empty() && event::is_cancelled(&event) => {
                around.cancelled.insert((uid, event.value("DTSTART")));
            }
            _ => {}
        }
    }
    around
}

/// The name of the event in messages.
fn name(event: &Component<'_>) -> String {
    let summary = event.value("SUMMARY").replace("\\n", " ").replace("\\N", " ").replace('\\', "");
    let named = if summary.trim().is_empty() { event.value("DTSTART") } else { summary.trim() };
    let named: String = named.chars().filter(|c| !c.is_control()).take(NAME_MAX).collect();
    if named.is_empty() { "(untitled)".to_owned() } else { named }
}

fn not_a_calendar_error(text: &str) -> String {
    let head = text.trim_start().get(..200).unwrap_or(text).to_ascii_lowercase();
    let what = if text.is_empty() {
        ": the file is empty"
    } else if head.contains("<!doctype html") || head.contains("<html") {
        ": this is a web page; download the calendar it links to, which usually ends in .ics"
    } else {
        ""
    };
    format!("not an iCalendar file{what}")
}

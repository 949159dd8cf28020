//! Reads absences from iCalendar files (RFC 5545) of Outlook, Exchange, Google, Apple, Thunderbird and sites of public
//! holidays: when each event begins and ends, and nothing else of it. Recurring events are read as far ahead as
//! schedules are checked. Events that cannot be used are skipped and reported.

mod event;
mod lines;
mod rule;
#[cfg(test)]
mod tests;
mod times;
mod zones;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use pd_domain::schedule::Span;

use self::event::{BusyStatus, FileContext, SkipReason, TimeOff};
use self::lines::{Component, Components};
use self::rule::WorkBudget;
use self::times::ZoneNames;
use self::zones::Zones;

const DAY: Duration = Duration::from_secs(86_400);
/// How far ahead recurring events are read. Calendars are imported again long before that.
const AHEAD: Duration = Duration::from_secs(2 * 365 * 86_400);
/// How many days may be examined for all rules in the files of a request: some thousand weekly events.
pub(crate) const WORK: WorkBudget = WorkBudget(2_000_000);
/// Absences of all events; the number that is stored has its own limit.
const OFFS_MAX: usize = 50_000;
/// Maximum number of skipped events that are named.
const SKIPPED_MAX: usize = 100;
const NAME_MAX: usize = 80;
const REASON_MAX: usize = 200;

/// The result of reading a calendar file.
#[derive(Debug, Default)]
pub(crate) struct FileAbsences {
    times_off: Vec<TimeOff>,
    /// Number of events that are over.
    pub(crate) past: usize,
    /// Skipped events: the name, and a reason that follows the name in a sentence.
    pub(crate) skipped: Vec<(String, String)>,
    /// Number of further skipped events.
    pub(crate) more_skipped: usize,
}

impl FileAbsences {
    /// The absences of a user in this zone, in order.
    pub(crate) fn spans(&self, theirs: &Zone) -> Vec<Span> {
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
pub(crate) fn read(text: &str, home: &Zone, now: Timestamp) -> Result<FileAbsences, String> {
    let mut work = WORK;
    read_within(text, home, now, &mut work)
}

/// The same for one of several files, which share a budget.
pub(crate) fn read_within(
    text: &str,
    home: &Zone,
    now: Timestamp,
    work: &mut WorkBudget,
) -> Result<FileAbsences, String> {
    let text = lines::unfolded(text);
    let mut zones = Zones::default();
    for zone in Components::of(&text).filter(|it| it.is("VTIMEZONE")) {
        zones.add(&zone, now, work);
    }
    let around = file_context(&text, &zones, home, now);
    let mut found = FileAbsences::default();
    let mut understood = false;
    let mut unread: Option<(String, String)> = None;
    let mut all = Components::of(&text);
    let mut calendars = 0;
    for event in all.by_ref() {
        calendars = event.calendar.number.max(calendars);
        if !event.is("VEVENT") {
            continue;
        }
        calendars = calendars.max(1);
        let default = zones.find(event.calendar.number, event.calendar.zone);
        let names = ZoneNames { zones: &zones, calendar: event.calendar.number, default: default.as_ref() };
        let read = if found.times_off.len() < OFFS_MAX {
            event::read(&event, names, &around, work)
        } else {
            Err(SkipReason::Unreadable(format!("comes after {OFFS_MAX} others, and no more are read")))
        };
        understood |= !matches!(read, Err(SkipReason::Unreadable(_)));
        match read {
            Ok(offs) => found.times_off.extend(offs),
            Err(SkipReason::Past) => found.past += 1,
            Err(SkipReason::Irrelevant(why)) => found.skip(name(&event), why),
            Err(SkipReason::Unreadable(why)) => {
                // The reason may quote a rule of any length.
                let why: String = why.chars().take(REASON_MAX).collect();
                unread.get_or_insert_with(|| (name(&event), why.clone()));
                found.skip(name(&event), why);
            }
        }
    }
    if calendars == 0 && !text.lines().any(|line| line.eq_ignore_ascii_case("BEGIN:VCALENDAR")) {
        return Err(no_calendar(&text));
    }
    if let Some((name, why)) = unread.filter(|_| !understood) {
        return Err(format!("no event in it can be read: the event `{name}` {why}"));
    }
    if all.cut_off {
        found.skip(
            "the end of the file".to_owned(),
            "is missing: events may be lost, so fetch it again".to_owned(),
        );
    }
    Ok(found)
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
    for event in Components::of(text).filter(|it| it.is("VEVENT")) {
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
    if named.is_empty() { "without a name".to_owned() } else { named }
}

fn no_calendar(text: &str) -> String {
    let head = text.trim_start().get(..200).unwrap_or(text).to_ascii_lowercase();
    let what = if text.is_empty() {
        ": it is empty"
    } else if head.contains("<!doctype html") || head.contains("<html") {
        ": it is a web page. Save what its link to the calendar leads to; that often ends in .ics"
    } else {
        ""
    };
    format!("it is not an iCalendar file{what}")
}

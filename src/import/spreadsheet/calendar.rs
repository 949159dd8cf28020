//! Reads a rota from calendar events with titles such as `On call: Ann (primary)`.

use std::time::Duration;

use pd_base::encoding;
use pd_base::zone::Zone;
use pd_domain::on_call::calendar_filter::is_leave_title;
use pd_ical::shifts::{ShiftEvent, read_shift_events};

use super::fold;
use super::problems::{Place, Problems, quote};
use super::rota::{Builder, Entry};
use super::slot::Slot;
use super::unused::has_word;

/// Filler phrases in a title, which name neither a person nor a schedule. Longer phrases come first.
const FILLERS: [&str; 9] =
    ["is on call", "on call for", "on call", "on-call", "oncall", "on duty", "shift", "duty", "pager"];

pub(super) fn is_calendar(bytes: &[u8]) -> bool {
    let head = encoding::decode(&bytes[..bytes.len().min(256)], None).text;
    head.trim_start().to_ascii_uppercase().starts_with("BEGIN:VCALENDAR")
}

pub(super) fn read(bytes: &[u8], builder: &mut Builder<'_>) -> Result<(), Problems> {
    let options = builder.options;
    let is_selected =
        |title: &str| options.title_filter.as_ref().is_none_or(|text| fold(title).contains(&fold(text)));
    let chosen = builder
        .account
        .schedules
        .iter()
        .find(|(name, _)| options.schedule.as_deref().map(fold) == Some(fold(name)));
    let default_zone = options
        .zone
        .as_ref()
        .or(chosen.map(|(_, zone)| zone))
        .unwrap_or(&builder.account.default_zone)
        .clone();
    let text = encoding::decode(bytes, None).text;
    if options.row_length.is_some() || options.end_date.is_some() || !options.hours.is_empty() {
        return Err(Problems::of_file("--per, --end-date and --hours apply only to tables; remove them"));
    }
    let all = read_shift_events(&text, &default_zone, builder.now).map_err(Problems::of_file)?;
    let (events, unselected): (Vec<_>, Vec<_>) = all.into_iter().partition(|event| is_selected(&event.title));
    if !unselected.is_empty() {
        builder.skipped.insert(format!("ignored events that --match does not select: {}", unselected.len()));
    }
    let (skipped, events): (Vec<_>, Vec<_>) =
        events.into_iter().partition(|event| event.skip_reason.is_some());
    if let Some((first, reason)) =
        skipped.first().and_then(|first| Some((first, first.skip_reason.as_ref()?)))
    {
        builder.skipped.insert(format!(
            "ignored events: {}, such as {}, which {reason}",
            skipped.len(),
            quote(&first.title)
        ));
    }
    let tentative = events.iter().filter(|event| event.is_tentative).count();
    if tentative > 0 {
        builder.notes.insert(format!("tentative events that count as shifts: {tentative}"));
    }
    // Confluence uses the name of the duty as the title of every shift, and lists the person only as an attendee.
    let has_one_title = events.iter().all(|event| fold(&event.title) == fold(&events[0].title));
    let is_duty_calendar = has_one_title || options.title_filter.is_some();
    for event in events {
        if let Some(error) = &event.error {
            builder.problems.add(Place::File, format!("event {} {error}", quote(&event.title)));
            continue;
        }
        let Some(last) = event
            .spans(&default_zone)
            .pop()
            .filter(|last| last.end.plus(handoff(&event, builder)) > builder.now)
        else {
            builder.count_ended(1);
            continue;
        };
        let (person, label) = match interpret_title(&event, is_duty_calendar, builder) {
            Ok(found) => found,
            Err(message) => {
                builder.problems.add(Place::Event(default_zone.civil(last.start).date()), message);
                continue;
            }
        };
        let Some(schedule) = builder.schedule(label.as_deref().map(|label| options.table.renamed(label)))
        else {
            continue;
        };
        let zone: Zone = builder.zone(schedule).clone();
        let handoff = handoff(&event, builder);
        let at_handoff =
            |at| if handoff.is_zero() { at } else { zone.instant(zone.civil(at).saturating_add(handoff)) };
        for span in event.spans(&zone) {
            let place = Place::Event(zone.civil(span.start).date());
            let start = at_handoff(span.start);
            let end = at_handoff(span.end);
            builder
                .add(schedule, Entry { start, end, person: &person, place, source: &|| event.title.clone() });
        }
    }
    Ok(())
}

/// Returns the handoff time of an all-day event, as an offset from midnight. Returns zero for other events.
fn handoff(event: &ShiftEvent, builder: &Builder<'_>) -> Duration {
    Duration::from_secs(builder.options.handoff.filter(|_| event.is_all_day).unwrap_or(0).into())
}

/// Returns the person on call for an event, and the schedule if the title names one.
fn interpret_title(
    event: &ShiftEvent,
    is_duty_calendar: bool,
    builder: &Builder<'_>,
) -> Result<(String, Option<String>), String> {
    // Titles in `pd`'s own feeds end with the schedule name, which may itself contain punctuation or a filler word.
    let mut schedules = builder.account.schedules.iter().map(|(name, _)| name);
    let suffixed = schedules.find_map(|name| Some((event.title.strip_suffix(&format!("({name})"))?, name)));
    let mut label = suffixed.map(|(_, name)| name.clone());
    let mut title = fold(suffixed.map_or(&event.title, |(rest, _)| rest));
    for separator in FILLERS.iter().map(|filler| format!(" {filler} ")).chain([" - ".to_owned()]) {
        title = format!(" {} ", title.replace([':', '(', ')', '[', ']', '–', '—'], " | "))
            .replace(&separator, " | ");
    }
    let mut people = Vec::new();
    let mut others = Vec::new();
    for part in title.split('|').map(str::trim).filter(|part| !part.is_empty()) {
        if label.is_none() && builder.is_schedule_name(part) {
            label = Some(part.to_owned());
        } else if builder.directory.knows(part) {
            people.push(part);
        } else {
            others.push(part);
        }
    }
    // Handle titles such as `Ann primary`, which have no punctuation to split on.
    if let ([], [part], None) = (&people[..], &others[..], &label) {
        let splits =
            [part.split_once(' '), part.rsplit_once(' ').map(|(person, schedule)| (schedule, person))];
        let is_valid_split = |(schedule, person): &(&str, &str)| {
            builder.is_schedule_name(schedule) && builder.directory.knows(person)
        };
        if let Some((schedule, person)) = splits.into_iter().flatten().find(is_valid_split) {
            return Ok((person.to_owned(), Some(schedule.to_owned())));
        }
    }
    let guests: Vec<_> = event.attendees.iter().filter(|address| builder.directory.knows(address)).collect();
    let title = quote(&event.title);
    match (&people[..], &others[..], &guests[..]) {
        ([_], _, _) if others.iter().any(|part| changes_shift(part, builder)) => Err(format!(
            "{title} may not be a whole shift; correct or remove the event, or leave it out with --match TEXT"
        )),
        // A title with extra text, such as `Ann: dentist`, may not be a shift.
        ([_], [other, ..], _) if builder.options.title_filter.is_none() => Err(format!(
            "{title} may not be a shift because it says {}; select the events to import with --match TEXT",
            quote(other)
        )),
        ([person], _, _) => Ok(((*person).to_owned(), label)),
        ([], [], [guest]) => Ok(((*guest).clone(), label)),
        ([], _, _) if is_leave_title(&event.title) => Err(format!(
            "{title} looks like time off; select the shifts with --match TEXT, or use `pd calendar import`"
        )),
        ([], _, _) if is_duty_calendar && event.attendees.len() == 1 => {
            Ok((event.attendees[0].clone(), label))
        }
        ([], [name], _) if FILLERS.iter().any(|filler| fold(&event.title).contains(filler)) => {
            Ok(((*name).to_owned(), label))
        }
        ([], _, _) => Err(format!(
            "{title} names no user, and has no single attendee who accepted; use a title such as `On call: Ann`, or select the events to import with --match TEXT"
        )),
        _ => Err(format!("{title} names several users; use one event for each")),
    }
}

/// Whether part of a title, such as `Canceled`, `not` or `nights`, indicates that the person is not on call for the
/// whole event.
fn changes_shift(part: &str, builder: &Builder<'_>) -> bool {
    has_word(part, &["canceled", "cancelled", "declined", "not", "no"])
        || is_leave_title(part)
        || Slot::parse(part, &builder.options.hours).is_ok_and(|slot| slot.is_restricted())
}

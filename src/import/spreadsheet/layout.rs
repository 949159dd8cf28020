//! Converts the rows of a rota to shifts. A table has either one row per shift, or one row per day or week with a
//! column for each schedule or day.

use std::collections::BTreeSet;

use pd_base::address;
use pd_base::time::Timestamp;
use pd_base::zone::Zone;

use super::columns::{Columns, PersonColumn};
use super::header::Field;
use super::periods::{self, Conventions, LocalTime, Period, RowLength, Times};
use super::problems::quote;
use super::rota::{Builder, Entry};
use super::row_period::{Boundary, WrittenPeriod};
use super::slot::{Slot, SlotHours};
use super::table::{Row, Table};
use super::times::Notation;
use super::unused::{self, Stated};
use super::years::DateResolver;
use super::{Problems, date_order, fold};

/// The rows that share a value in the schedule column, or all rows if the table has no such column.
struct Group<'t> {
    label: Option<&'t str>,
    periods: Vec<WrittenPeriod<'t>>,
}

/// Adds the shifts of a table to the builder.
pub(super) fn read(table: &Table, builder: &mut Builder<'_>) -> Result<(), Problems> {
    let columns = Columns::detect(table, builder)?;
    let (periods, captions) = written_periods(table, &columns, builder);
    let stated = stated(&periods, &columns, builder);
    unused::check_columns(table, &columns.unused, stated, builder);
    unused::check_headings(table, &captions, builder);
    unused::check_rows(table.titles.iter().chain(captions), stated, builder);
    builder.skipped.extend(unused::column_note(&columns.unused).into_iter().chain(table.sheet_note()));
    periods::check_clocks(&periods, &mut builder.problems);
    date_order::check_half_converted(&periods, table.is_workbook, &mut builder.problems);

    let options = builder.options;
    let today = Zone::utc().civil(builder.now).date();
    let order = options.date_order.or(columns.in_headers.order);
    let Some(order) = order.or_else(|| date_order::detect(&periods, today.year(), &mut builder.problems))
    else {
        check_people(&periods, &columns, builder);
        return Ok(());
    };
    let mut dates = DateResolver {
        order,
        today,
        is_week_ending: columns.is_week_ending,
        year: options.year.or(columns.in_headers.year),
        first: None,
    };
    // If there is a column for each weekday, each row is a week, regardless of the date column's name.
    let has_weekdays = columns.people.iter().filter(|people| people.slot.days.len() == 1).count() > 2;
    let conventions = Conventions {
        handoff: options.handoff,
        row_length: options.row_length.or(has_weekdays.then_some(RowLength::Week)),
        end_date: options.end_date.or(columns.in_headers.end_date),
    };
    for group in group_by_schedule(periods, &columns, builder) {
        let rows = dates.resolve(&group.periods, &mut builder.problems);
        for period in periods::resolve(&rows, conventions, &mut builder.problems, &mut builder.notes) {
            check_weekday_order(&period, &columns, builder);
            for people in &columns.people {
                if let Err((column, message)) = add_shifts(&period, people, group.label, &columns, builder) {
                    builder.problems.add_once(period.row.place(column), message);
                }
            }
        }
    }
    Ok(())
}

/// Parses the period in each row. Rows that are headings or footnotes are returned separately.
fn written_periods<'t>(
    table: &'t Table,
    columns: &Columns<'t>,
    builder: &mut Builder<'_>,
) -> (Vec<WrittenPeriod<'t>>, Vec<&'t Row>) {
    let mut periods = Vec::new();
    let mut captions = Vec::new();
    for row in &table.rows {
        match WrittenPeriod::read(row, &columns.times) {
            Ok(period) => periods.push(period),
            Err(_) if is_caption(row, columns) => captions.push(row),
            Err((place, message)) => builder.problems.add(place, message),
        }
    }
    (periods, captions)
}

/// Whether a row is a heading or a footnote, which may be merged across the columns.
fn is_caption(row: &Row, columns: &Columns<'_>) -> bool {
    let values: Vec<_> = row.cells.iter().filter(|cell| !cell.is_empty()).collect();
    let is_merged = values.len() > 1 && columns.times.iter().any(|column| !row.cell(column.index).is_empty());
    let has_one_value = values.iter().collect::<BTreeSet<_>>().len() == 1;
    (is_merged && has_one_value) || columns.people.iter().all(|people| people.read(row).0.is_empty())
}

fn stated(periods: &[WrittenPeriod<'_>], columns: &Columns<'_>, builder: &Builder<'_>) -> Stated {
    let has_time =
        |boundary: &Boundary<'_>| boundary.written.time.is_some_and(|time| time.notation != Notation::Filler);
    let has_hours = columns.shift.is_some()
        || columns.people.iter().all(|people| people.slot.hours != SlotHours::Unrestricted);
    let headers = &columns.in_headers;
    let has_zone = builder.options.zone.is_some()
        || columns.zone.is_some()
        || headers.start_zone.is_some()
        || headers.end_zone.is_some();
    Stated {
        has_schedule_columns: columns.people.iter().any(|people| people.schedule.is_some()),
        has_days: columns.people.iter().any(|people| people.slot.is_restricted()),
        start_time: has_hours || periods.iter().all(|period| has_time(&period.start)),
        end: periods.iter().all(|period| period.end.is_some()),
        end_time: has_hours || periods.iter().all(|period| period.end.as_ref().is_some_and(has_time)),
        zone: has_zone || periods.iter().all(|period| period.start.written.offset.is_some()),
    }
}

/// Checks that the names in the rows match users. This is called instead of building shifts when the dates cannot
/// be read.
fn check_people(periods: &[WrittenPeriod<'_>], columns: &Columns<'_>, builder: &mut Builder<'_>) {
    for period in periods {
        for people in &columns.people {
            let (person, column) = people.read(period.row);
            builder.find_user(&person, period.row.place(column));
        }
    }
}

/// Groups periods by schedule, in the order in which the schedules first appear.
fn group_by_schedule<'t>(
    periods: Vec<WrittenPeriod<'t>>,
    columns: &Columns<'_>,
    builder: &mut Builder<'_>,
) -> Vec<Group<'t>> {
    let Some(column) = columns.schedule else { return vec![Group { label: None, periods }] };
    let mut groups: Vec<Group<'t>> = Vec::new();
    let mut indexes = std::collections::BTreeMap::new();
    for period in periods {
        let label = period.row.cell(column);
        if label.is_empty() {
            builder.problems.add(period.row.place(column), "the row names no schedule; add one");
            continue;
        }
        let index = *indexes.entry(fold(label)).or_insert(groups.len());
        if index == groups.len() {
            groups.push(Group { label: Some(label), periods: Vec::new() });
        }
        groups[index].periods.push(period);
    }
    groups
}

/// Reports a problem if the order of the weekday columns is ambiguous. In a week that starts on Monday, a leading
/// `Sun` column could be either the day before the week or the last day of the week.
fn check_weekday_order(period: &Period<'_>, columns: &Columns<'_>, builder: &mut Builder<'_>) {
    let first_day = period.start.civil.weekday();
    let mut offsets = columns.people.iter().filter_map(|people| match people.slot.days[..] {
        [day] => Some(day.since(first_day)),
        _ => None,
    });
    if offsets.next().zip(offsets.next_back()).is_some_and(|(first, last)| first > last) {
        let message =
            "the date is later in the week than the first weekday column; use the date of that column's day";
        builder.problems.add_once(period.place, message.to_owned());
    }
}

/// Adds the shifts that one cell assigns to a person. An error includes the index of the offending column.
fn add_shifts(
    period: &Period<'_>,
    people: &PersonColumn,
    label: Option<&str>,
    columns: &Columns<'_>,
    builder: &mut Builder<'_>,
) -> Result<(), (usize, String)> {
    let row = period.row;
    let options = builder.options;
    let (person, column) = people.read(row);
    let mut slot = people.slot.clone();
    let mut slot_column = column;
    let mut schedule = people.schedule.clone();
    if let Some((label, column)) = label.zip(columns.schedule) {
        schedule = Some(options.table.renamed(label).to_owned());
        // If rows have no times, a schedule name such as `Night` restricts the hours.
        if period.times == Times::Unstated && schedule.as_deref() != Some("") {
            slot = slot.and(&Slot::parse(label, &options.hours).map_err(|message| (column, message))?);
            slot_column = column;
        }
    }
    if let Some(column) = columns.shift {
        slot = slot
            .and(&Slot::parse_shift(row.cell(column), &options.hours).map_err(|message| (column, message))?);
        slot_column = column;
    }
    if let Some((_, hours)) = options.hours.iter().find(|(name, _)| name.is_none())
        && slot.hours == SlotHours::Unrestricted
        && period.times == Times::Unstated
    {
        slot.hours = SlotHours::Known(*hours);
    }
    let Some(schedule) = builder.schedule(schedule.as_deref()) else { return Ok(()) };
    let shifts = slot.shifts_in(period).map_err(|message| (slot_column, message))?;
    if shifts.is_empty() && !builder.directory.is_nobody(&person) {
        let message = format!(
            "{} is on call on none of the row's days; if a row is a week, add --per week",
            quote(&person)
        );
        return Err((column, message));
    }
    let has_times = period.times != Times::Unstated || slot.hours != SlotHours::Unrestricted;
    if !has_times && options.handoff.is_none() && period.start.civil.time() == jiff::civil::Time::midnight() {
        builder.notes.insert("days start at 00:00; set another handoff time with --at".to_owned());
    }
    let (start_zone, end_zone) = match slot.zone.as_deref().map(Zone::named_or_utc) {
        Some(zone) => (zone.clone(), zone),
        None => zones(row, columns, builder.zone(schedule))?,
    };
    for (start, end) in shifts {
        let start = instant(start, &start_zone);
        let end = instant(end, &end_zone);
        if end <= start {
            let column =
                columns.times.iter().find(|column| column.field == Field::End).or(columns.times.first());
            let message = "the shift does not end after it starts; correct its start or end";
            return Err((column.map_or(0, |column| column.index), message.to_owned()));
        }
        if end > builder.now {
            check_agreement(people, row, builder)?;
        }
        builder.add(
            schedule,
            Entry { start, end, person: &person, place: row.place(column), source: &|| row.text() },
        );
    }
    Ok(())
}

/// Returns the time zones for a row's start and end.
fn zones(row: &Row, columns: &Columns<'_>, schedule_zone: &Zone) -> Result<(Zone, Zone), (usize, String)> {
    let in_row = match columns.zone.filter(|column| !row.cell(*column).is_empty()) {
        Some(column) => {
            let name =
                address::regional_time_zone(row.cell(column)).map_err(|error| (column, error.into()))?;
            Some(Zone::named_or_utc(&name))
        }
        None => None,
    };
    // A time zone in a header, as in `Start (UTC)`, takes precedence over the time zone column. If both are
    // present, the column describes where the person is, not the times in the row.
    let start = columns.in_headers.start_zone.as_ref();
    let end = columns.in_headers.end_zone.as_ref();
    let default = in_row.as_ref().unwrap_or(schedule_zone);
    Ok((start.or(end).unwrap_or(default).clone(), end.or(start).unwrap_or(default).clone()))
}

fn instant(time: LocalTime, zone: &Zone) -> Timestamp {
    time.offset.and_then(Zone::fixed).as_ref().unwrap_or(zone).instant(time.civil)
}

/// Rejects a row whose name and email address belong to different users. Without this check, the address would
/// silently take precedence over the name.
fn check_agreement(people: &PersonColumn, row: &Row, builder: &Builder<'_>) -> Result<(), (usize, String)> {
    let (person, person_column) = people.read(row);
    let display_name = person.split_once('<').map(|(name, _)| (name.trim().to_owned(), person_column));
    let Some((name, column)) = display_name.or_else(|| people.name(row)) else { return Ok(()) };
    match builder.directory.find(&person).zip(builder.directory.find(&name)) {
        Some((by_email, by_name)) if by_email != by_name => Err((
            column,
            format!(
                "{} does not match the email address {}; correct one of them",
                quote(&name),
                by_email.email
            ),
        )),
        _ => Ok(()),
    }
}

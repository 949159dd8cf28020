//! Interprets the columns of a rota: a row per shift, or a row per day or week with a column per schedule.

use std::collections::{BTreeMap, BTreeSet};

use pd_base::address;
use pd_base::time::Timestamp;
use pd_base::zone::Zone;

use super::fold;
use super::header::{Column, Field};
use super::periods::{Conventions, LocalTime, Period, WrittenPeriod, check_half_converted, date_order};
use super::problems::{Problems, quote};
use super::rota::{Builder, Entry};
use super::table::{Row, Table};

/// The columns with dates and times, the most specific first.
const TIME_FIELDS: [Field; 8] = [
    Field::Start,
    Field::StartTime,
    Field::Date,
    Field::Weekday,
    Field::Week,
    Field::Hours,
    Field::End,
    Field::EndTime,
];

/// A place in each row that names a person.
enum PersonColumn {
    /// The first of these columns that has a value; the schedule is named elsewhere.
    Named { email: Option<usize>, name: Option<usize>, parts: Vec<usize> },
    /// The header names the schedule.
    Schedule(Column),
}

impl PersonColumn {
    /// The person's name or address, and the column that it is in.
    fn read(&self, row: &Row) -> (String, usize) {
        match self {
            Self::Schedule(column) => (row.cell(column.index).to_owned(), column.index),
            Self::Named { email, name, parts } => {
                let mut whole = email.iter().chain(name).copied();
                if let Some(column) = whole.find(|column| !row.cell(*column).is_empty()) {
                    return (row.cell(column).to_owned(), column);
                }
                let name_parts: Vec<_> = parts.iter().map(|column| row.cell(*column)).collect();
                (
                    name_parts.join(" ").trim().to_owned(),
                    parts.first().copied().or(*name).or(*email).unwrap_or(0),
                )
            }
        }
    }

    /// The email address decides who is on call, so a row whose name was changed but not its address must not pass.
    fn check_agreement(&self, row: &Row, builder: &mut Builder<'_>) {
        let Self::Named { email: Some(email), name, parts } = self else { return };
        let (name, column) = Self::Named { email: None, name: *name, parts: parts.clone() }.read(row);
        let by_email = builder.directory.find(row.cell(*email));
        if let Some((by_email, by_name)) = by_email.zip(builder.directory.find(&name))
            && by_email != by_name
        {
            let message = format!(
                "{} does not match the email address {}; correct one of them",
                quote(&name),
                by_email.email
            );
            builder.problems.add(row.place(column), message);
        }
    }
}

struct Layout {
    times: Vec<(Field, usize)>,
    people: Vec<PersonColumn>,
    schedule: Option<usize>,
    zone: Option<usize>,
    /// From a header such as `Start (UTC)`.
    header_zone: Option<Zone>,
}

/// Adds the shifts of a table to the builder.
pub(super) fn read(table: &Table, builder: &mut Builder<'_>) -> Result<(), Problems> {
    let layout = Layout::of(table, builder)?;
    let periods = layout.written_periods(table, builder);
    let options = builder.options;
    let this_year = Zone::utc().civil(builder.now).year();
    check_half_converted(&periods, &mut builder.problems);
    let Some(order) = options.date_order.or_else(|| date_order(&periods, this_year, &mut builder.problems))
    else {
        // Without dates there are no shifts, but the names can still be checked.
        for period in &periods {
            for people in &layout.people {
                let (person, column) = people.read(period.row);
                builder.find_user(&person, period.row.place(column));
            }
        }
        return Ok(());
    };
    let conventions =
        Conventions { order, this_year, handoff: options.handoff, row_length: options.row_length };
    for (label, written) in layout.group_by_schedule(periods, builder) {
        let periods = conventions.resolve(&written, &mut builder.problems, &mut builder.notes);
        for people in &layout.people {
            let label = match people {
                PersonColumn::Schedule(column) => Some(column.name.as_str()),
                PersonColumn::Named { .. } => label.map(|label| options.table.renamed(label)),
            };
            let Some(schedule) = builder.schedule(label) else { continue };
            for period in &periods {
                let Some((start, end)) = layout.instants(period, schedule, builder) else { continue };
                if end > builder.now {
                    people.check_agreement(period.row, builder);
                }
                let (person, column) = people.read(period.row);
                builder.add(schedule, Entry { start, end, person: &person, place: period.row.place(column) });
            }
        }
    }
    Ok(())
}

impl Layout {
    fn of(table: &Table, builder: &mut Builder<'_>) -> Result<Self, Problems> {
        let mut header = table.header.clone();
        // Next to `Night`, a column called `Day` holds people instead of weekdays.
        for column in header.columns.iter_mut().filter(|column| column.field == Some(Field::Weekday)) {
            let people = table.rows.iter().filter(|row| builder.directory.knows(row.cell(column.index)));
            if people.count() * 2 > table.rows.len() {
                column.field = None;
            }
        }
        let mut problems = Problems::default();
        let mut column = |field| header.column(field, &mut problems);
        let times: Vec<_> =
            TIME_FIELDS.into_iter().filter_map(|field| Some((field, column(field)?))).collect();
        let (schedule, zone) = (column(Field::Schedule), column(Field::TimeZone));
        let (email, name) = (column(Field::Email), column(Field::Name));
        let parts: Vec<usize> =
            [Field::FirstName, Field::LastName].into_iter().filter_map(&mut column).collect();

        let holds_people = |column: &Column| {
            let is_schedule = || {
                builder.is_schedule_name(&column.name)
                    || table.rows.iter().any(|row| builder.directory.knows(row.cell(column.index)))
            };
            column.field.is_none() && schedule.is_none() && is_schedule()
        };
        let schedules: Vec<Column> =
            header.columns.iter().filter(|column| holds_people(column)).cloned().collect();
        let notes = table.ignored_notes(|column| {
            column.field.is_some_and(|field| field != Field::Phone)
                || schedules.iter().any(|schedule| schedule.index == column.index)
        });
        builder.notes.extend(notes);

        let mut people = Vec::new();
        // Next to columns of schedules, `Email` alone is contact information.
        if name.is_some() || !parts.is_empty() || (email.is_some() && schedules.is_empty()) {
            people.push(PersonColumn::Named { email, name, parts });
        }
        let has_default_schedule = !people.is_empty() && !schedules.is_empty();
        people.extend(schedules.into_iter().map(PersonColumn::Schedule));
        if people.is_empty() {
            let message = "no column names a user; add the users with `pd import people`, or map a column with \
                           --column HEADER=name";
            problems.add(header.row.place(0), message);
        }
        builder.keeps_labels = has_default_schedule;

        let mut header_zone = None;
        for (_, index) in times.iter().filter(|_| builder.options.zone.is_none()) {
            let zone = problems.check(header.row.place(*index), zone_in_header(header.row.cell(*index)));
            header_zone = header_zone.or(zone.flatten());
        }
        problems.into_result(Self { times, people, schedule, zone, header_zone })
    }

    fn written_periods<'t>(&self, table: &'t Table, builder: &mut Builder<'_>) -> Vec<WrittenPeriod<'t>> {
        let mut periods = Vec::new();
        let mut captions = Vec::new();
        for row in &table.rows {
            match WrittenPeriod::read(row, &self.times) {
                Ok(period) => periods.push(period),
                Err(_) if self.is_caption(row) => captions.push(row.number),
                Err((place, message)) => builder.problems.add(place, message),
            }
        }
        if let [first, rest @ ..] = &captions[..] {
            let others = if rest.is_empty() { String::new() } else { format!(" and {} more", rest.len()) };
            builder.notes.insert(format!("ignored row {first}{others} without a date or a person"));
        }
        periods
    }

    /// Whether a row is a heading or a footnote, which may be merged across the columns.
    fn is_caption(&self, row: &Row) -> bool {
        let values: Vec<_> = row.cells.iter().filter(|cell| !cell.is_empty()).collect();
        let is_merged =
            values.len() > 1 && self.times.iter().any(|(_, column)| !row.cell(*column).is_empty());
        let has_one_value = values.iter().collect::<BTreeSet<_>>().len() == 1;
        (is_merged && has_one_value) || self.people.iter().all(|people| people.read(row).0.is_empty())
    }

    /// The rows for each value of the schedule column, or all rows if there is none.
    fn group_by_schedule<'t>(
        &self,
        periods: Vec<WrittenPeriod<'t>>,
        builder: &mut Builder<'_>,
    ) -> Vec<(Option<&'t str>, Vec<WrittenPeriod<'t>>)> {
        let Some(column) = self.schedule else { return vec![(None, periods)] };
        let mut groups: BTreeMap<String, (Option<&str>, Vec<_>)> = BTreeMap::new();
        for period in periods {
            let label = period.row.cell(column);
            if label.is_empty() {
                builder.problems.add(period.row.place(column), "the row names no schedule; add one");
            } else {
                groups.entry(fold(label)).or_insert((Some(label), Vec::new())).1.push(period);
            }
        }
        groups.into_values().collect()
    }

    fn instants(
        &self,
        period: &Period<'_>,
        schedule: usize,
        builder: &mut Builder<'_>,
    ) -> Option<(Timestamp, Timestamp)> {
        let zone = match self.zone.filter(|column| !period.row.cell(*column).is_empty()) {
            Some(column) => {
                let name = address::time_zone(period.row.cell(column));
                Zone::named_or_utc(&builder.problems.check(period.row.place(column), name)?)
            }
            None => self.header_zone.as_ref().unwrap_or(builder.zone(schedule)).clone(),
        };
        let instant =
            |time: LocalTime| time.offset.and_then(Zone::fixed).as_ref().unwrap_or(&zone).instant(time.civil);
        let (start, end) = (instant(period.start), instant(period.end));
        if end <= start {
            builder
                .problems
                .add(period.place, "the shift does not end after it starts; correct its start or end");
            return None;
        }
        Some((start, end))
    }
}

/// The zone in `Start (UTC)`. Other remarks, such as `(dd/mm/yyyy)`, are ignored.
fn zone_in_header(header: &str) -> Result<Option<Zone>, String> {
    let Some((_, remark)) = header.split_once(['(', '[']) else { return Ok(None) };
    let remark = remark.trim_end_matches([')', ']']).trim();
    if remark.eq_ignore_ascii_case("utc") || remark.contains('/') {
        return Ok(Zone::named(remark));
    }
    let letters = remark.split(['+', '-']).next().unwrap_or_default();
    if (2..=4).contains(&letters.len())
        && letters.bytes().all(|byte| byte.is_ascii_uppercase())
        && letters != "YYYY"
    {
        return Err(format!(
            "{} is not a unique time zone; name it with --zone, such as --zone Europe/Berlin",
            quote(remark)
        ));
    }
    Ok(None)
}

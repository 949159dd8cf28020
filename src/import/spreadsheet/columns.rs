//! Determines whether each column of a rota holds times, people or the schedule name, or is unused.

use jiff::civil::Weekday;
use pd_base::zone::Zone;

use super::cell::{Reading, readings};
use super::dates::DateOrder;
use super::fold;
use super::header::{Column, Field, Header};
use super::periods::EndDate;
use super::problems::{Problems, quote};
use super::remarks::Remarks;
use super::rota::Builder;
use super::row_period::{TimeColumn, has_ranges};
use super::slot::{Slot, weekday_run};
use super::table::{Row, Table};
use super::unused::{self, has_word};

/// The fields that hold dates and times, ordered from most to least specific.
const TIME_FIELDS: [Field; 9] = [
    Field::Start,
    Field::StartTime,
    Field::Date,
    Field::Weekday,
    Field::Week,
    Field::Time,
    Field::Hours,
    Field::End,
    Field::EndTime,
];

/// A column, or group of columns, that holds one person per row.
pub(super) struct PersonColumn {
    cells: PersonCells,
    /// The days and hours that the column's shifts are restricted to, according to its header.
    pub(super) slot: Slot,
    /// The schedule that the header names, or `None` if the schedule is named elsewhere.
    pub(super) schedule: Option<String>,
}

enum PersonCells {
    /// Separate columns for the email address, the full name and the parts of the name. The email address is
    /// preferred if the row has one.
    Named {
        email: Option<usize>,
        name: Option<usize>,
        parts: Vec<usize>,
    },
    Single(usize),
}

impl PersonColumn {
    /// Returns the person's name or email address, and the index of its column.
    pub(super) fn read(&self, row: &Row) -> (String, usize) {
        match &self.cells {
            PersonCells::Single(column) => (row.cell(*column).to_owned(), *column),
            PersonCells::Named { email: Some(email), .. } if !row.cell(*email).is_empty() => {
                (row.cell(*email).to_owned(), *email)
            }
            PersonCells::Named { email, .. } => self.name(row).unwrap_or((String::new(), email.unwrap_or(0))),
        }
    }

    /// Returns the name in the row and the index of its column, whether or not the row also has an email address.
    pub(super) fn name(&self, row: &Row) -> Option<(String, usize)> {
        let PersonCells::Named { name, parts, .. } = &self.cells else { return None };
        // With the headers `Vorname;Name`, the `Name` column holds the last name.
        let mut columns: Vec<usize> = parts.clone();
        if let Some(name) = *name {
            columns.retain(|part| !row.cell(name).contains(row.cell(*part)));
            columns.push(name);
            columns.sort_unstable();
        }
        let words: Vec<&str> = columns.iter().map(|column| row.cell(*column)).collect();
        Some((words.join(" ").trim().to_owned(), *columns.first()?))
    }
}

pub(super) struct Columns<'t> {
    pub(super) times: Vec<TimeColumn<'t>>,
    pub(super) people: Vec<PersonColumn>,
    pub(super) schedule: Option<usize>,
    pub(super) shift: Option<usize>,
    pub(super) zone: Option<usize>,
    pub(super) in_headers: HeaderOptions,
    /// Whether the week column holds the last day of each week instead of the first.
    pub(super) is_week_ending: bool,
    /// The columns that have values but are not read.
    pub(super) unused: Vec<Column>,
}

/// Settings that apply to the whole file, read from the headers of the time columns.
#[derive(Default)]
pub(super) struct HeaderOptions {
    pub(super) start_zone: Option<Zone>,
    pub(super) end_zone: Option<Zone>,
    pub(super) order: Option<DateOrder>,
    pub(super) year: Option<i16>,
    pub(super) end_date: Option<EndDate>,
}

impl<'t> Columns<'t> {
    pub(super) fn detect(table: &'t Table, builder: &mut Builder<'_>) -> Result<Self, Problems> {
        let header = with_fields_from_values(table, builder);
        let mut problems = Problems::default();
        let mut in_headers = HeaderOptions::default();
        let mut times = Vec::new();
        let has_end = header.has(Field::End) || header.has(Field::EndTime);
        for field in TIME_FIELDS {
            let Some(column) = header.column(field, &mut problems) else { continue };
            let mut remarks = read_remarks(table, column, builder, &mut problems);
            if !has_end && remarks.reading.is_none() && holds_weekends(table, column) {
                remarks.reading = readings("sat-sun").pop();
            }
            times.push(TimeColumn {
                field,
                index: column.index,
                header: table.header.row.cell(column.index),
                in_header: remarks.reading,
                has_ranges: if has_end { Some(false) } else { has_ranges(&table.rows, column.index) },
            });
            problems.check(table.header.row.place(column.index), in_headers.add(field, remarks));
        }
        let mut index = |field| header.column(field, &mut problems).map(|column| column.index);
        let schedule = index(Field::Schedule);
        let shift = index(Field::Shift);
        let zone = index(Field::TimeZone);
        let people = people_columns(table, &header, builder, &mut problems);
        let is_read = |column: &Column| match column.field {
            Some(Field::Notes | Field::Phone) => false,
            Some(Field::Week) => !header.has(Field::Date) && !header.has(Field::Start),
            Some(Field::Email) => {
                people.iter().any(|people| matches!(people.cells, PersonCells::Named { .. }))
            }
            Some(_) => true,
            None => people
                .iter()
                .any(|people| matches!(people.cells, PersonCells::Single(index) if index == column.index)),
        };
        let mut unused = table.unused_columns(&header, is_read);
        // If there is a column for each schedule, an email column does not identify who is on call, so treat it as
        // notes.
        for column in unused.iter_mut().filter(|column| column.field == Some(Field::Email)) {
            column.field = Some(Field::Notes);
        }
        let is_week_ending = header.columns.iter().any(|column| {
            column.field == Some(Field::Week)
                && (has_word(&column.header, &["ending"]) || fold(&column.header) == "w/e")
        });
        problems.into_result(Self {
            is_week_ending,
            times,
            people,
            schedule,
            shift,
            zone,
            in_headers,
            unused,
        })
    }
}

impl HeaderOptions {
    fn add(&mut self, field: Field, remarks: Remarks) -> Result<(), &'static str> {
        let is_end = matches!(field, Field::End | Field::EndTime);
        let zone = if is_end { &mut self.end_zone } else { &mut self.start_zone };
        let is_other_zone =
            zone.as_ref().zip(remarks.zone.as_ref()).is_some_and(|(old, new)| old.name() != new.name());
        if is_other_zone || self.order.zip(remarks.order).is_some_and(|(old, new)| old != new) {
            return Err("the header contradicts that of another column; correct one of them");
        }
        *zone = zone.take().or(remarks.zone);
        self.order = self.order.or(remarks.order);
        self.year = self.year.or(remarks.year);
        if is_end {
            self.end_date = self.end_date.or(remarks.end_date);
        }
        Ok(())
    }
}

/// Resolves ambiguous headers based on the values in their columns.
fn with_fields_from_values(table: &Table, builder: &Builder<'_>) -> Header {
    let mut header = table.header.clone();
    let has_schedule = header.has(Field::Schedule);
    let has_end = header.has(Field::End) || header.has(Field::EndTime);
    let has_date =
        [Field::Date, Field::Week, Field::WeekEnding, Field::Start].iter().any(|field| header.has(*field));
    let has_weekday = header.has(Field::Weekday);
    // If the table also has a `Week ending` column, `Week` may hold week numbers instead of start dates.
    let has_start = header.columns.iter().any(|column| {
        matches!(column.field, Some(Field::Week | Field::Start))
            && table.values(column.index).any(|value| value.len() > 3)
    });
    let is_weekdays = |value: &str| {
        !builder.directory.knows(value)
            && value.len() > 2
            && matches!(readings(value)[..], [Reading { start, .. }] if start.weekday.is_some() && start.date.is_none())
    };
    let is_date = |value: &str| readings(value).iter().any(|reading| reading.start.date.is_some());
    let name_columns = header.columns.iter().filter(|column| column.field == Some(Field::Name)).count();
    for column in &mut header.columns {
        let most = |predicate: &dyn Fn(&str) -> bool| {
            table.values(column.index).filter(|value| predicate(value)).count() * 2
                > table.values(column.index).count()
        };
        column.field = match column.field {
            // In a table with `Day` and `Night` columns, `Day` holds people instead of weekdays.
            Some(Field::Weekday | Field::Shift) if most(&|value| builder.directory.knows(value)) => None,
            Some(Field::Date) if has_word(&column.name, &["weekend"]) && !most(&is_date) => None,
            // The column holds week numbers, such as `Week #` in a table that also has `Week commencing`.
            Some(Field::Week) if has_start && most(&|value| value.len() <= 2) => Some(Field::Notes),
            Some(Field::WeekEnding) if has_start => Some(Field::End),
            Some(Field::WeekEnding) if table.header.has(Field::Date) => Some(Field::Notes),
            Some(Field::Week) if !has_start && table.header.has(Field::WeekEnding) => Some(Field::Notes),
            Some(Field::WeekEnding) => Some(Field::Week),
            // A column of day numbers, not weekdays.
            Some(Field::Weekday)
                if has_date && most(&|value| value.len() <= 3 && value.parse::<u16>().is_ok()) =>
            {
                Some(Field::Notes)
            }
            None if !has_weekday && most(&is_weekdays) => Some(Field::Weekday),
            Some(Field::Shift) if !has_date && most(&is_date) => Some(Field::Date),
            Some(Field::Shift) if !has_schedule && most(&|value| builder.is_role(value)) => {
                Some(Field::Schedule)
            }
            // If there is an end column, `Hours` is the length of the shift.
            Some(Field::Hours) if has_end && !most(&|value| value.contains(['-', '–'])) => {
                Some(Field::Notes)
            }
            // Each name column covers a different shift, such as `On call (day)` and `On call (night)`.
            Some(Field::Name) if name_columns > 1 && !column.remark.is_empty() => None,
            field => field,
        };
    }
    header
}

/// Whether each cell in the column is the start date of a weekend.
fn holds_weekends(table: &Table, column: &Column) -> bool {
    let is_single_date =
        |value| readings(value).iter().all(|reading| reading.end.is_none() && reading.start.time.is_none());
    has_word(&column.header, &["weekend", "weekends"]) && table.values(column.index).all(is_single_date)
}

fn read_remarks(
    table: &Table,
    column: &Column,
    builder: &mut Builder<'_>,
    problems: &mut Problems,
) -> Remarks {
    let mut remarks = Remarks::parse(&column.remark);
    let place = table.header.row.place(column.index);
    if let Some(zone) = &builder.options.zone {
        if remarks.zone.take().is_some_and(|header_zone| header_zone.name() != zone.name()) {
            builder
                .notes
                .insert(format!("--zone replaces the time zone in the header {}", quote(&column.header)));
        }
    } else if let Some(error) = remarks.zone_error.take() {
        problems.add(place, error);
    }
    // If the user mapped the column explicitly, unrecognized remarks in its header do not matter.
    if let Some(text) = remarks.unrecognized.first().filter(|_| column.name == column.header) {
        if builder.options.zone.is_some() && !text.contains(char::is_numeric) {
            builder
                .skipped
                .insert(format!("ignored {} in the header, because --zone names the time zone", quote(text)));
        } else {
            let message = unused::explain_remark(column, text);
            problems.add(place, format!("{message}, and if it is a time zone, name it with --zone"));
        }
    }
    remarks
}

fn people_columns(
    table: &Table,
    header: &Header,
    builder: &mut Builder<'_>,
    problems: &mut Problems,
) -> Vec<PersonColumn> {
    let mut people = schedule_columns(table, header, builder, problems);
    let email = header.column(Field::Email, problems);
    let name = header.column(Field::Name, problems);
    let parts: Vec<usize> = [Field::FirstName, Field::LastName]
        .into_iter()
        .filter_map(|field| Some(header.column(field, problems)?.index))
        .collect();
    if name.is_some() || !parts.is_empty() || (email.is_some() && people.is_empty()) {
        let mut slot = Slot::default();
        if let Some(column) = name.or(email).filter(|column| !column.remark.is_empty()) {
            let parsed = Slot::parse(&column.remark, &builder.options.hours);
            slot = problems.check(header.row.place(column.index), parsed).unwrap_or_default();
            if !slot.is_restricted() {
                builder
                    .notes
                    .insert(format!("the header {} does not select a schedule", quote(&column.header)));
            }
        }
        let index = |column: &Column| column.index;
        let cells = PersonCells::Named { email: email.map(index), name: name.map(index), parts };
        people.insert(0, PersonColumn { cells, slot, schedule: None });
    }
    if people.is_empty() && problems.is_empty() {
        let message = if header.has(Field::Schedule) {
            "a file with a schedule column needs one column of people; map it with --column HEADER=name"
        } else {
            "no column names a user; add the users with `pd import people`, or map a column with --column HEADER=name"
        };
        problems.add(header.row.place(0), message);
    }
    if people.iter().any(|people| people.schedule.is_none()) {
        builder.keeps_labels = people.iter().any(|people| people.schedule.is_some());
    }
    people
}

/// Returns the columns whose header names a schedule, a day or a shift.
fn schedule_columns(
    table: &Table,
    header: &Header,
    builder: &mut Builder<'_>,
    problems: &mut Problems,
) -> Vec<PersonColumn> {
    let headers: Vec<&str> = header.columns.iter().map(|column| column.header.as_str()).collect();
    let mut found: Vec<PersonColumn> = Vec::new();
    for (column, weekday) in header.columns.iter().zip(weekday_run(&headers)) {
        // A month column can appear to hold users, because a user may be named April or Jan.
        let has_users = || {
            !has_word(&column.name, &["month", "monat"])
                && table.values(column.index).any(|value| builder.directory.knows(value))
        };
        // If the table has a schedule column, a header cannot be a schedule name, but it can still be a weekday.
        let holds_people = if header.has(Field::Schedule) {
            weekday.is_some() && !header.has(Field::Name)
        } else {
            weekday.is_some() || builder.is_schedule_name(&column.name) || has_users()
        };
        if column.field.is_some() || !holds_people {
            continue;
        }
        let place = header.row.place(column.index);
        if let Some(doubt) =
            unused::explain_not_on_call(column).filter(|_| !builder.is_schedule_name(&column.name))
        {
            problems.add(place, doubt);
            continue;
        }
        if weekday.is_none() && headers.iter().filter(|header| **header == column.header).count() > 1 {
            let message = format!(
                "several columns have the header {}; give each a name of its own, in one header row",
                quote(&column.header)
            );
            problems.add_once(place, message);
            continue;
        }
        let Some(mut slot) = problems.check(place, column_slot(column, weekday, builder)) else { continue };
        if found.last().is_some_and(|previous| slot.continue_after_midnight(&previous.slot)) {
            builder.notes.insert(format!(
                "{} follows the column before it, so it is on the next date",
                quote(&column.header)
            ));
        }
        let schedule = if column.name == column.header {
            builder.schedule_of(&slot, &column.header)
        } else {
            Some(column.name.clone())
        };
        found.push(PersonColumn { cells: PersonCells::Single(column.index), slot, schedule });
    }
    let weekends: Vec<(Option<String>, Vec<Weekday>)> = found
        .iter()
        .filter(|people| people.slot.days.contains(&Weekday::Saturday) && people.slot.days.len() <= 3)
        .map(|people| (people.schedule.clone(), people.slot.days.clone()))
        .collect();
    for people in &mut found {
        if let Some((_, days)) = weekends.iter().find(|(schedule, _)| *schedule == people.schedule) {
            people.slot.exclude_days(days);
        }
    }
    found
}

fn column_slot(column: &Column, weekday: Option<Weekday>, builder: &Builder<'_>) -> Result<Slot, String> {
    match weekday {
        Some(weekday) => Ok(Slot { days: vec![weekday], ..Slot::default() }),
        None => Slot::parse(&column.header, &builder.options.hours),
    }
}

//! Assembles a row's start and end from its cells, without considering the other rows.

use super::cell::{Reading, WrittenTime, readings};
use super::dates::{DateOrder, WrittenDate};
use super::header::Field;
use super::problems::{Place, quote};
use super::table::Row;
use super::times::Notation;
use super::unused::ignore_option;

/// A column with dates or times.
#[derive(Clone, Debug)]
pub(super) struct TimeColumn<'a> {
    pub(super) field: Field,
    pub(super) index: usize,
    pub(super) header: &'a str,
    /// The days or times in the header, which apply to every row, as in `Week (Mon-Fri)`.
    pub(super) in_header: Option<Reading>,
    /// Whether an ambiguous cell such as `2027-01-04 18:00-08:00` is a range rather than a time with a UTC offset.
    /// `None` if this cannot be inferred from the rest of the table.
    pub(super) has_ranges: Option<bool>,
}

/// The start or end of a period.
#[derive(Clone, Copy, Debug)]
pub(super) struct Boundary<'a> {
    pub(super) written: WrittenTime,
    /// The location of the cell that has the date, or of the first cell if none has a date.
    pub(super) place: Place,
    pub(super) text: &'a str,
    /// The location and text of the cell that has the time.
    pub(super) time_cell: (Place, &'a str),
}

#[derive(Clone, Copy, Debug)]
pub(super) struct WrittenPeriod<'a> {
    pub(super) row: &'a Row,
    /// The kind of column that the date came from: a week, a date or a start.
    pub(super) source: Field,
    pub(super) start: Boundary<'a>,
    pub(super) end: Option<Boundary<'a>>,
    /// Whether the times are written as a range of hours, separately from the dates.
    pub(super) has_hours: bool,
    /// Whether the start date identifies a week, and the weekday selects a day within that week.
    pub(super) is_day_of_week: bool,
}

type Error = (Place, String);

impl<'a> WrittenPeriod<'a> {
    /// Reads a row's period. `columns` must be ordered from most to least specific.
    pub(super) fn read(row: &'a Row, columns: &[TimeColumn<'a>]) -> Result<Self, Error> {
        let mut start: Option<Boundary<'a>> = None;
        let mut end = None;
        let mut source = None;
        let mut has_hours = false;
        let mut is_day_of_week = false;
        for column in columns {
            let place = row.place(column.index);
            // If the row already has a date, the week is only a number or a label.
            if row.cell(column.index).is_empty() || (column.field == Field::Week && source.is_some()) {
                continue;
            }
            let in_cell = column.read(row, source.is_some())?;
            let in_header = column.in_header.map(|reading| (reading, column.header));
            if column.field == Field::Week {
                is_day_of_week = start.is_some_and(|start| start.written.weekday.is_some());
            }
            for (reading, text) in [(in_cell, row.cell(column.index))].into_iter().chain(in_header) {
                let boundary = |written| Boundary { written, place, text, time_cell: (place, text) };
                if matches!(column.field, Field::End | Field::EndTime) {
                    combine(&mut end, boundary(reading.start))?;
                    continue;
                }
                let mut first = reading.start;
                if is_day_of_week && column.field == Field::Week {
                    first.weekday = None;
                }
                combine(&mut start, boundary(first))?;
                if let Some(last) = reading.end.filter(|_| !(is_day_of_week && column.field == Field::Week)) {
                    combine(&mut end, boundary(last))?;
                }
                has_hours |= reading.is_hours();
                if first.date.is_some() {
                    source.get_or_insert(if is_day_of_week { Field::Date } else { column.field });
                }
            }
        }
        let (Some(start), Some(source)) = (start, source) else {
            let first_column = row.place(columns.first().map_or(0, |column| column.index));
            let place = start.map_or(first_column, |start| start.place);
            return Err((place, "the row has no start date; add one, such as 2027-01-04".to_owned()));
        };
        let end_column = columns.iter().find(|column| matches!(column.field, Field::End | Field::EndTime));
        if let Some(column) = end_column.filter(|_| end.is_none())
            && (column.field == Field::End || start.written.time.is_some())
        {
            return Err((row.place(column.index), "the row has no end; add a date or time".to_owned()));
        }
        Ok(Self { row, source, start, end, has_hours, is_day_of_week })
    }

    pub(super) fn has_year(&self) -> bool {
        self.boundaries().any(|boundary| boundary.written.date.is_some_and(WrittenDate::has_year))
    }

    pub(super) fn boundaries(&self) -> impl Iterator<Item = &Boundary<'a>> {
        std::iter::once(&self.start).chain(&self.end)
    }
}

impl TimeColumn<'_> {
    /// Parses this column's cell in the row. Returns an error unless there is exactly one plausible reading.
    fn read(&self, row: &Row, has_date: bool) -> Result<Reading, Error> {
        let text = row.cell(self.index);
        let is_number = text.len() <= 3 && text.bytes().all(|byte| byte.is_ascii_digit());

        let mut found = readings(text);
        found.retain(|reading| match self.field {
            Field::End | Field::EndTime => reading.end.is_none(),
            // Require a range, because a single value could be either a start time or a duration.
            Field::Hours => reading.end.is_some(),
            Field::Start | Field::StartTime => true,
            _ => !is_number,
        });
        if let Some(has_ranges) = self.has_ranges.filter(|_| found.len() > 1) {
            found.retain(|reading| reading.end.is_some() == has_ranges);
        }
        let text = quote(text);
        let ignore = || format!("ignore the column with {}", ignore_option(self.header));
        let message = match (&found[..], self.field) {
            ([reading], _) => return Ok(*reading),
            ([], Field::Hours | Field::Time) => {
                format!("{text} is not a range of hours; write it as 09:00-17:00, or {}", ignore())
            }
            ([], Field::Weekday) if has_date => {
                format!("{text} is not a weekday; correct it, or {}", ignore())
            }
            ([], _) => format!("{text} is not a date or time; write it as 2027-01-04 or 2027-01-04 09:00"),
            _ => format!(
                "{text} could be a range or a time with a UTC offset; put spaces around the dash of a range, or write \
                 the time as 2027-01-04T18:00-08:00"
            ),
        };
        Err((row.place(self.index), message))
    }
}

/// Returns `Some(true)` if a column's unambiguous cells are all ranges, `Some(false)` if they are all times with a
/// UTC offset, and `None` otherwise.
pub(super) fn has_ranges(rows: &[Row], column: usize) -> Option<bool> {
    // A cell can be ambiguous only if it has a date followed by a time and a dash.
    let cells = || rows.iter().map(|row| row.cell(column));
    if !cells().any(|text| text.contains(' ') && text.contains('-')) {
        return None;
    }
    let mut kinds = cells().filter_map(|text| match readings(text)[..] {
        [reading] if reading.end.is_some() || reading.start.offset.is_some() => Some(reading.end.is_some()),
        _ => None,
    });
    let first = kinds.next()?;
    kinds.all(|kind| kind == first).then_some(first)
}

/// Merges `other`, which was read from another cell, into `boundary`.
fn combine<'a>(boundary: &mut Option<Boundary<'a>>, other: Boundary<'a>) -> Result<(), Error> {
    let Some(known) = boundary else {
        *boundary = Some(other);
        return Ok(());
    };
    let old = known.written;
    let new = other.written;
    // Spreadsheets save a date cell with the time 00:00, so a time in another cell takes precedence.
    let is_implied =
        |written: WrittenTime| written.date.is_some() && written.time.is_some_and(|time| time.seconds == 0);
    let old_time = old.time.filter(|_| !is_implied(old) || new.time.is_none());
    let new_time = new.time.filter(|_| !is_implied(new) || old_time.is_none());
    let is_same_date = old.date.zip(new.date).is_none_or(|(old, new)| {
        let mut pairs =
            DateOrder::ALL.iter().filter_map(|order| old.in_order(*order).zip(new.in_order(*order)));
        pairs.any(|(old, new)| old.agrees_with(new))
    });
    let agrees = is_same_date
        && old_time.zip(new_time).is_none_or(|(old, new)| old.seconds == new.seconds)
        && old.weekday.zip(new.weekday).is_none_or(|(old, new)| old == new)
        && old.offset.zip(new.offset).is_none_or(|(old, new)| old == new);
    if !agrees {
        return Err((
            other.place,
            format!("{} contradicts {}; correct or remove one", quote(other.text), quote(known.text)),
        ));
    }
    if old.date.is_none() && new.date.is_some() {
        known.place = other.place;
        known.text = other.text;
    }
    if old_time.is_none() {
        known.time_cell = other.time_cell;
    }
    let mut time = old_time.or(new_time);
    // In a cell without a date, `00:00:00` is a real time rather than a filler.
    let source = if old_time.is_some() { old } else { new };
    if let Some(time) =
        time.as_mut().filter(|time| time.notation == Notation::Filler && source.date.is_none())
    {
        time.notation = Notation::Hours24;
    }
    known.written = WrittenTime {
        date: old.date.or(new.date),
        weekday: old.weekday.or(new.weekday),
        time,
        offset: old.offset.or(new.offset),
    };
    Ok(())
}

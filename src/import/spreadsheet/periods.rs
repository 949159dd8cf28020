//! Works out the time that each row of a rota covers.

use std::collections::{BTreeMap, BTreeSet};

use jiff::ToSpan as _;
use jiff::civil::{Date, DateTime, Time};

use super::dates::{DAY_SECONDS, DateOrder, WrittenDate, WrittenTime, fitting_orders};
use super::header::Field;
use super::problems::{Place, Problems, quote};
use super::table::Row;

/// How long a row without an end lasts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RowLength {
    Day,
    Week,
}

/// A start or an end, put together from the cells of a row.
#[derive(Clone, Copy, Debug)]
struct Boundary<'a> {
    written: WrittenTime,
    /// The cell with the date, or else the first one.
    place: Place,
    text: &'a str,
}

/// The start and end of a row, before the rest of the file is considered.
#[derive(Clone, Copy, Debug)]
pub(super) struct WrittenPeriod<'a> {
    pub(super) row: &'a Row,
    /// Whether the date is in a column for weeks, days or starts.
    source: Field,
    start: Boundary<'a>,
    end: Option<Boundary<'a>>,
}

/// A local time, with the UTC offset in seconds if the file states one.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) struct LocalTime {
    pub(super) civil: DateTime,
    pub(super) offset: Option<i32>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Period<'a> {
    pub(super) row: &'a Row,
    pub(super) place: Place,
    pub(super) start: LocalTime,
    pub(super) end: LocalTime,
}

impl<'a> WrittenPeriod<'a> {
    /// `columns` are those with dates and times, the most specific first.
    pub(super) fn read(row: &'a Row, columns: &[(Field, usize)]) -> Result<Self, (Place, String)> {
        let (mut start, mut end, mut source) = (None, None, None);
        for &(field, column) in columns {
            let (text, place) = (row.cell(column), row.place(column));
            // Next to a date, these columns often hold a week number or a label.
            let is_label = matches!(field, Field::Week | Field::Weekday) && source.is_some();
            if text.is_empty() || (is_label && field == Field::Week) {
                continue;
            }
            let (first, second) = match parse_range(field, text) {
                Some((first, _)) if is_label => {
                    (WrittenTime { weekday: first.weekday, ..WrittenTime::default() }, None)
                }
                Some(range) => range,
                None if is_label => continue,
                None => {
                    let example =
                        if field == Field::Hours { "09:00-17:00" } else { "2027-01-04 or 2027-01-04 09:00" };
                    return Err((
                        place,
                        format!("{} is not a date or time; write it as {example}", quote(text)),
                    ));
                }
            };
            if matches!(field, Field::End | Field::EndTime) {
                combine(&mut end, Boundary { written: first, place, text })?;
                continue;
            }
            combine(&mut start, Boundary { written: first, place, text })?;
            if let Some(written) = second {
                combine(&mut end, Boundary { written, place, text })?;
            }
            if first.date.is_some() {
                source.get_or_insert(field);
            }
        }
        let (Some(start), Some(source)) = (start, source) else {
            let place = start.map_or_else(
                || row.place(columns.first().map_or(0, |(_, column)| *column)),
                |start| start.place,
            );
            return Err((place, "the row has no start date; add one, such as 2027-01-04".to_owned()));
        };
        if end.is_none()
            && let Some((_, column)) = columns.iter().find(|(field, _)| *field == Field::End)
        {
            return Err((row.place(*column), "the row has no end; add a date or time".to_owned()));
        }
        Ok(Self { row, source, start, end })
    }

    fn boundaries(&self) -> impl Iterator<Item = &Boundary<'a>> {
        std::iter::once(&self.start).chain(&self.end)
    }
}

/// One value, or two as in `4 Jan 2027 – 10 Jan 2027` and `09:00-17:00`.
fn parse_range(field: Field, text: &str) -> Option<(WrittenTime, Option<WrittenTime>)> {
    let split = |separator: &str| {
        let (first, second) = text.split_once(separator)?;
        Some((WrittenTime::parse(first)?, Some(WrittenTime::parse(second)?)))
    };
    let is_bare_number = text.bytes().all(|byte| byte.is_ascii_digit()) && text.len() <= 2;
    let single = || WrittenTime::parse(text).map(|written| (written, None));
    let range = || [" - ", "–", " to "].into_iter().find_map(split);
    match field {
        // A bare number could be a start or a number of hours.
        Field::Hours => range().or_else(|| split("-")).or_else(|| single().filter(|_| !is_bare_number)),
        Field::Date | Field::Week | Field::Weekday => range().or_else(single).filter(|_| !is_bare_number),
        _ => single(),
    }
}

/// Adds what another cell says about the same boundary.
fn combine<'a>(boundary: &mut Option<Boundary<'a>>, more: Boundary<'a>) -> Result<(), (Place, String)> {
    let Some(known) = boundary else {
        *boundary = Some(more);
        return Ok(());
    };
    let (old, new) = (known.written, more.written);
    // Spreadsheets save a date cell as `2027-01-04 00:00:00`.
    let old_time = old.time.filter(|time| *time > 0 || old.date.is_none() || new.time.is_none());
    let new_time = new.time.filter(|time| *time > 0 || new.date.is_none() || old_time.is_none());
    if old_time.zip(new_time).is_some_and(|(old, new)| old != new) {
        return Err((
            more.place,
            format!("{} contradicts {}; remove one", quote(more.text), quote(known.text)),
        ));
    }
    if old.date.is_none() && new.date.is_some() {
        *known = more;
    }
    known.written = WrittenTime {
        date: old.date.or(new.date),
        weekday: old.weekday.or(new.weekday),
        time: old_time.or(new_time),
        offset: old.offset.or(new.offset),
    };
    Ok(())
}

/// The order of the numbers in the file's dates. `None` after reporting that it cannot be determined.
pub(super) fn date_order(
    periods: &[WrittenPeriod<'_>],
    this_year: i16,
    problems: &mut Problems,
) -> Option<DateOrder> {
    let boundaries = || periods.iter().flat_map(WrittenPeriod::boundaries);
    let numeric =
        || boundaries().filter(|boundary| matches!(boundary.written.date, Some(WrittenDate::Numbers { .. })));
    let orders = fitting_orders(&numeric().map(|boundary| boundary.written).collect::<Vec<_>>(), this_year);
    for boundary in numeric() {
        let dates: BTreeSet<Date> =
            orders.iter().filter_map(|order| boundary.written.date_in(*order, this_year)).collect();
        if dates.len() > 1 {
            let dates: Vec<_> = dates.iter().map(|date| date.strftime("%-d %B %Y").to_string()).collect();
            let message = format!(
                "{} could be {}; add --date-order dmy, mdy or ymd, or write dates as YYYY-MM-DD",
                quote(boundary.text),
                dates.join(" or ")
            );
            problems.add(boundary.place, message);
            return None;
        }
    }
    orders.first().copied()
}

/// A spreadsheet that expects the other order converts 04/01 to the wrong date, and leaves 13/01 as text.
pub(super) fn check_half_converted(periods: &[WrittenPeriod<'_>], problems: &mut Problems) {
    let mut first_text = None;
    let mut has_swappable_serial = false;
    for boundary in periods.iter().flat_map(WrittenPeriod::boundaries) {
        match boundary.written.date {
            Some(WrittenDate::Serial(date)) if date.day() > 12 => return,
            Some(WrittenDate::Serial(date)) => has_swappable_serial |= date.day() != date.month(),
            Some(WrittenDate::Numbers { .. }) => first_text = first_text.or(Some(boundary)),
            _ => {}
        }
    }
    if let Some(boundary) = first_text.filter(|_| has_swappable_serial) {
        let message = format!(
            "{} is text while other dates are date cells, whose day and month the spreadsheet may have swapped; \
             enter all dates as YYYY-MM-DD",
            quote(boundary.text)
        );
        problems.add(boundary.place, message);
    }
}

/// How the dates of a file are interpreted.
pub(super) struct Conventions {
    pub(super) order: DateOrder,
    pub(super) this_year: i16,
    /// Seconds after midnight, for dates without a time.
    pub(super) handoff: Option<u32>,
    pub(super) row_length: Option<RowLength>,
}

impl Conventions {
    /// The periods of rows that belong to the same schedules. Adds what was assumed to `notes`.
    pub(super) fn resolve<'a>(
        &self,
        written: &[WrittenPeriod<'a>],
        problems: &mut Problems,
        notes: &mut BTreeSet<String>,
    ) -> Vec<Period<'a>> {
        let dated: Vec<_> = written.iter().filter_map(|period| self.dates(period, problems)).collect();
        let has_times = written.iter().flat_map(WrittenPeriod::boundaries).any(|boundary| {
            boundary.written.time.is_some_and(|time| time > 0) && boundary.written.date.is_some()
        });
        let time_of = |boundary: &Boundary<'_>| match boundary.written {
            WrittenTime { time: None, date: Some(WrittenDate::Serial(_)), .. } if has_times => Some(0),
            written => written.time,
        };
        let handoff = self.handoff.unwrap_or(0);
        let start_of = |period: &WrittenPeriod<'_>, date| at(date, time_of(&period.start).unwrap_or(handoff));
        let starts: BTreeMap<DateTime, Option<i32>> = dated
            .iter()
            .map(|(period, date, _)| (start_of(period, *date), period.start.written.offset))
            .collect();
        let start_dates: BTreeSet<Date> = dated.iter().map(|(_, date, _)| *date).collect();
        let includes_end_date = includes_end_date(&dated, &start_dates);
        let is_weekly = is_weekly(&start_dates);

        let mut periods = Vec::new();
        for &(period, start_date, end_date) in &dated {
            let start =
                LocalTime { civil: start_of(period, start_date), offset: period.start.written.offset };
            if time_of(&period.start).is_none() && self.handoff.is_none() {
                note(notes, "days start at 00:00; set another handoff time with --at");
            }
            let is_week =
                self.row_length.map_or(period.source == Field::Week, |length| length == RowLength::Week);
            let end_time = period.end.as_ref().and_then(time_of);
            let mut offset = period.end.and_then(|end| end.written.offset).or(start.offset);
            let civil = match (end_date, end_time) {
                // People write 23:59 for the end of the day.
                (_, Some(time))
                    if offset.is_none() && (DAY_SECONDS - 60..DAY_SECONDS).contains(&time) && !is_week =>
                {
                    at(end_date.unwrap_or(start_date), DAY_SECONDS)
                }
                (Some(date), Some(time)) => at(date, time),
                (Some(date), None) if includes_end_date => {
                    note(notes, "shifts include their end date");
                    at(date, handoff).saturating_add(1.day())
                }
                (Some(date), None) => at(date, time_of(&period.start).unwrap_or(handoff)),
                (None, Some(time))
                    if !is_week && period.end.is_some_and(|end| end.written.weekday.is_none()) =>
                {
                    let end = at(start_date, time);
                    if end > start.civil { end } else { end.saturating_add(1.day()) }
                }
                (None, _) if period.end.is_some() => {
                    problems.add(
                        period.end.map_or(period.start.place, |end| end.place),
                        "the end has no date; add one",
                    );
                    continue;
                }
                (None, _) if is_week => start.civil.saturating_add(1.week()),
                (None, _) if self.row_length.is_some() => start.civil.saturating_add(1.day()),
                (None, _)
                    if matches!(period.source, Field::Start | Field::StartTime)
                        || starts.len() > start_dates.len() =>
                {
                    note(
                        notes,
                        "each shift lasts until the next one, and the last as long as the one before it",
                    );
                    let Some(next) = next_start(&starts, start) else {
                        problems.add(
                            period.start.place,
                            "the shift has no end; add an End column, or --per day or week",
                        );
                        continue;
                    };
                    offset = next.offset;
                    next.civil
                }
                (None, _) if is_weekly => {
                    note(notes, "the dates are a week apart, so each row is a week; if not, add --per day");
                    start.civil.saturating_add(1.week())
                }
                (None, _) => {
                    note(notes, "each row is one day; if not, add --per week");
                    start.civil.saturating_add(1.day())
                }
            };
            periods.push(Period {
                row: period.row,
                place: period.start.place,
                start,
                end: LocalTime { civil, offset },
            });
        }
        periods
    }

    fn dates<'p, 'a>(&self, period: &'p WrittenPeriod<'a>, problems: &mut Problems) -> Option<Dated<'p, 'a>> {
        let mut date_of = |boundary: &Boundary<'_>| {
            let date = boundary.written.date_in(self.order, self.this_year);
            let date = date
                .ok_or_else(|| boundary.written.explain_invalid(boundary.text, self.order, self.this_year));
            problems.check(boundary.place, date)
        };
        let start = date_of(&period.start);
        let end = match period.end.filter(|end| end.written.date.is_some()) {
            Some(end) => Some(date_of(&end)?),
            None => None,
        };
        Some((period, start?, end))
    }
}

/// A period with its start date, and its end date if it has one.
type Dated<'p, 'a> = (&'p WrittenPeriod<'a>, Date, Option<Date>);

/// Monday to Sunday includes the end date. Monday to Monday does not, which shows in the next row starting that day.
fn includes_end_date(periods: &[Dated<'_, '_>], starts: &BTreeSet<Date>) -> bool {
    let ranges = || periods.iter().filter_map(|(_, start, end)| Some((*start, (*end)?)));
    let continues_next_day =
        |end: Date| !starts.contains(&end) && starts.contains(&end.saturating_add(1.day()));
    ranges().any(|(start, end)| start == end || continues_next_day(end))
        || !ranges().any(|(_, end)| starts.contains(&end))
}

/// Whether the dates are a week apart, except where rows are missing.
fn is_weekly(dates: &BTreeSet<Date>) -> bool {
    let gaps: Vec<i64> = dates
        .iter()
        .zip(dates.iter().skip(1))
        .map(|(date, next)| date.duration_until(*next).as_hours() / 24)
        .collect();
    gaps.contains(&7) && gaps.iter().all(|days| days % 7 == 0)
}

fn next_start(starts: &BTreeMap<DateTime, Option<i32>>, start: LocalTime) -> Option<LocalTime> {
    if let Some((civil, offset)) = starts.range(start.civil..).nth(1) {
        return Some(LocalTime { civil: *civil, offset: *offset });
    }
    let (previous, _) = starts.range(..start.civil).next_back()?;
    Some(LocalTime { civil: start.civil.saturating_add(previous.duration_until(start.civil)), ..start })
}

fn at(date: Date, seconds: u32) -> DateTime {
    date.to_datetime(Time::midnight()).saturating_add(jiff::SignedDuration::from_secs(seconds.into()))
}

fn note(notes: &mut BTreeSet<String>, text: &str) {
    if !notes.contains(text) {
        notes.insert(text.to_owned());
    }
}

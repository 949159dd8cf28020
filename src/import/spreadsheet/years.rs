//! Completes the dates in each row. A missing month or year is inferred from the other end of the range, the
//! weekday, or the previous row.

use jiff::ToSpan as _;
use jiff::civil::Date;

use super::dates::{DateOrder, PartialDate, on_or_after};
use super::problems::{Place, Problems, quote};
use super::row_period::{Boundary, WrittenPeriod};

/// Maximum number of days after the previous row for which a date's missing year is inferred from that row.
const STEP_DAYS_MAX: i32 = 92;
/// Maximum number of days that a sequence of dates without a year may span. If the limit were much more than a
/// year, the rows of a file sorted by name would be wrongly spread over several years.
const SPAN_DAYS_MAX: i32 = 390;

/// A row with its resolved dates.
#[derive(Clone, Copy, Debug)]
pub(super) struct Dated<'a> {
    pub(super) period: WrittenPeriod<'a>,
    pub(super) start: Date,
    pub(super) end: Option<Date>,
}

type Error = (Place, String);

pub(super) struct DateResolver {
    pub(super) order: DateOrder,
    pub(super) today: Date,
    /// Whether a date is the last day of its week.
    pub(super) is_week_ending: bool,
    /// The year of the file's first date, if the user specified it.
    pub(super) year: Option<i16>,
    /// The file's first date, once it is known.
    pub(super) first: Option<Date>,
}

impl DateResolver {
    /// Resolves the dates of one schedule's periods, which must be in file order.
    pub(super) fn resolve<'a>(
        &mut self,
        periods: &[WrittenPeriod<'a>],
        problems: &mut Problems,
    ) -> Vec<Dated<'a>> {
        let mut rows: Vec<Dated<'a>> = Vec::new();
        let mut previous = None;
        for period in periods {
            match self.dates(period, previous) {
                Ok((start, end)) => {
                    previous = Some(start);
                    self.first.get_or_insert(start);
                    let is_last_day =
                        self.is_week_ending && period.end.is_none_or(|end| end.written.date.is_none());
                    rows.push(with_weekdays(
                        *period,
                        if is_last_day { start.saturating_sub(6.days()) } else { start },
                        end,
                    ));
                }
                // If the year of the first date is unknown, stop here, because every later row would report the
                // same problem.
                Err((place, message)) if self.first.is_none() && !period.has_year() => {
                    problems.add(place, message);
                    break;
                }
                Err((place, message)) => problems.add(place, message),
            }
        }
        rows
    }

    fn dates(
        &self,
        period: &WrittenPeriod<'_>,
        previous: Option<Date>,
    ) -> Result<(Date, Option<Date>), Error> {
        let mut start = period.start;
        start.written.weekday.take_if(|_| period.is_day_of_week);
        let mut from = self.partial(&start)?;
        let end = period.end.filter(|end| end.written.date.is_some());
        let mut to = end.as_ref().map(|end| self.partial(end)).transpose()?;
        if let Some(to) = &mut to {
            share_month(&mut from, to);
            from.year = from.year.or(to.year.map(|year| year - years_between(from, *to)));
        }
        let year = match from.year {
            Some(year) => year,
            None => self.missing_year(&start, from, previous)?,
        };
        let start_date = on_weekday(&start, from, year)?;
        let end_date = end
            .zip(to)
            .map(|(end, to)| on_weekday(&end, to, to.year.unwrap_or(year + years_between(from, to))));
        Ok((start_date, end_date.transpose()?))
    }

    fn partial(&self, boundary: &Boundary<'_>) -> Result<PartialDate, Error> {
        boundary.written.date.and_then(|date| date.in_order(self.order)).ok_or_else(|| {
            let message = format!(
                "{} is not a valid date as {}, the order used for this file; write it as YYYY-MM-DD",
                quote(boundary.text),
                self.order.name()
            );
            (boundary.place, message)
        })
    }

    fn missing_year(
        &self,
        boundary: &Boundary<'_>,
        date: PartialDate,
        previous: Option<Date>,
    ) -> Result<i16, Error> {
        let around = |year: i16| (year - 1..=year + 1).filter_map(move |year| date.in_year(year));
        let error = |fix: &str| (boundary.place, format!("{} has no year{fix}", quote(boundary.text)));
        let days = |from: Date, to: Date| (to - from).get_days();
        let following = self.first.and_then(|first| {
            let follows = |date: &Date| match previous {
                Some(previous) => (0..=STEP_DAYS_MAX).contains(&days(previous, *date)),
                // This is the first row of another schedule.
                None => days(first, *date).abs() <= STEP_DAYS_MAX,
            };
            around(previous.unwrap_or(first).year())
                .find(follows)
                .filter(|date| days(first, *date) <= SPAN_DAYS_MAX)
        });
        if let Some(year) = following.map(Date::year).or(self.year.filter(|_| self.first.is_none())) {
            return Ok(year);
        }
        // A date falls on a different weekday in each of three consecutive years, so the weekday identifies the
        // year.
        if let Some(weekday) = boundary.written.weekday {
            let found = around(self.today.year()).find(|date| date.weekday() == weekday);
            return found
                .map(Date::year)
                .ok_or_else(|| error(", and its weekday fits no recent one; add --year"));
        }
        if self.first.is_some() {
            return Err(error(" and does not follow the row before; add years, or sort by date"));
        }
        let nearest =
            around(self.today.year()).min_by_key(|date| days(self.today, *date).abs()).unwrap_or(self.today);
        Err(error(&format!(
            "; give the year of the first date with --year, such as --year {}",
            nearest.year()
        )))
    }
}

/// Fills in the missing month in ranges such as `4-10 Feb`, `Feb 4-10` and `Jan 28-3`.
fn share_month(from: &mut PartialDate, to: &mut PartialDate) {
    let step = i8::from(to.day < from.day);
    from.month = from.month.or(to.month.map(|month| (month + 11 - step) % 12 + 1));
    to.month = to.month.or(from.month.map(|month| (month - 1 + step) % 12 + 1));
}

/// Returns 1 if the range crosses into the next year, as `28 Dec - 3 Jan` does, and 0 otherwise. A range that would
/// last most of a year is probably a mistake, so this returns 0 and the range is rejected later.
fn years_between(from: PartialDate, to: PartialDate) -> i16 {
    i16::from(from.month.zip(to.month).is_some_and(|(from, to)| from - to >= 6))
}

/// Returns the date in `year`, or an error if it does not exist or does not fall on the weekday written next to it.
fn on_weekday(boundary: &Boundary<'_>, date: PartialDate, year: i16) -> Result<Date, Error> {
    let text = quote(boundary.text);
    let date = date
        .in_year(year)
        .ok_or_else(|| (boundary.place, format!("{text} is not a date in {year}; correct it")))?;
    if boundary.written.weekday.is_some_and(|weekday| weekday != date.weekday()) {
        let message =
            format!("{text} is a {}, not the weekday given; correct one of them", date.strftime("%A"));
        return Err((boundary.place, message));
    }
    Ok(date)
}

/// Resolves a start or end that is written only as a weekday.
fn with_weekdays(period: WrittenPeriod<'_>, start: Date, end: Option<Date>) -> Dated<'_> {
    let start = period
        .start
        .written
        .weekday
        .filter(|_| period.is_day_of_week)
        .map_or(start, |weekday| on_or_after(start, weekday));
    let end_weekday = period.end.and_then(|end| end.written.weekday);
    // `Mon-Mon` is a week, but `Mon 09:00 - Mon 17:00` is not.
    let time = |boundary: &Boundary<'_>| boundary.written.time.map(|time| time.seconds);
    let is_later_that_day =
        period.end.is_some_and(|end| time(&period.start).is_some() && time(&end) > time(&period.start));
    let earliest = if is_later_that_day { start } else { start.saturating_add(1.day()) };
    Dated { period, start, end: end.or(end_weekday.map(|weekday| on_or_after(earliest, weekday))) }
}

//! Infers a file's date order (day, month or year first) by examining all of its dates.

use std::collections::BTreeSet;

use jiff::civil::Date;

use super::cell::WrittenTime;
use super::dates::{DateOrder, PartialDate, WrittenDate};
use super::problems::{Problems, quote};
use super::row_period::{Boundary, WrittenPeriod};

/// Returns the date order that is valid for the most dates. If several orders are tied and they read some date
/// differently, reports a problem and returns `None`.
pub(super) fn detect(
    periods: &[WrittenPeriod<'_>],
    this_year: i16,
    problems: &mut Problems,
) -> Option<DateOrder> {
    let mut numeric: Vec<Boundary<'_>> = Vec::new();
    for period in periods {
        let mut start = period.start;
        start.written.weekday.take_if(|_| period.is_day_of_week);
        let boundaries = [start].into_iter().chain(period.end);
        numeric.extend(
            boundaries.filter(|boundary| matches!(boundary.written.date, Some(WrittenDate::Numbers { .. }))),
        );
    }
    let orders = best_orders(&numeric, this_year);
    for boundary in &numeric {
        let dates = orders.iter().filter_map(|order| read(boundary.written, *order, this_year));
        let dates: BTreeSet<(Date, bool)> = dates.collect();
        if dates.len() > 1 {
            let describe = |(date, has_year): &(Date, bool)| {
                date.strftime(if *has_year { "%-d %B %Y" } else { "%-d %B" }).to_string()
            };
            let dates: Vec<String> = dates.iter().map(describe).collect();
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

/// Reads a date in the given order. Also returns whether the text included a year. Returns `None` if the date does
/// not exist or does not fall on the weekday given in the text.
fn read(written: WrittenTime, order: DateOrder, this_year: i16) -> Option<(Date, bool)> {
    let date = written.date?.in_order(order)?;
    // A four-year range always includes a leap year.
    let mut years = date.year.map_or(this_year - 1..=this_year + 2, |year| year..=year);
    let matches_weekday = |date: &Date| written.weekday.is_none_or(|weekday| date.weekday() == weekday);
    let found = years.find_map(|year| date.in_year(year).filter(matches_weekday))?;
    // Accept the year-first order only for years near the current one, so that 04/01/27 is not read as a date in
    // 2004.
    let is_plausible = order != DateOrder::YearFirst || (found.year() - this_year).abs() <= 2;
    is_plausible.then_some((found, date.year.is_some()))
}

/// Returns the orders that are valid for the most dates, most likely first.
fn best_orders(dates: &[Boundary<'_>], this_year: i16) -> Vec<DateOrder> {
    let counts = DateOrder::ALL.map(|order| {
        (order, dates.iter().filter(|boundary| read(boundary.written, order, this_year).is_some()).count())
    });
    let most = counts.iter().map(|(_, count)| *count).max().unwrap_or_default();
    let mut orders: Vec<_> =
        counts.iter().filter(|(_, count)| *count == most).map(|(order, _)| *order).collect();
    // Locales that write dates with dots put the day before the month.
    let is_dotted = |boundary: &Boundary<'_>| {
        matches!(boundary.written.date, Some(WrittenDate::Numbers { is_dotted: true, .. }))
    };
    if orders.contains(&DateOrder::DayFirst) && dates.iter().all(is_dotted) {
        orders.retain(|order| *order != DateOrder::MonthFirst);
    }
    orders
}

/// Reports a problem if only some of the file's dates were converted to date cells. This happens when the
/// spreadsheet application expects the opposite date order: it converts 04/01 to the wrong date, and leaves 13/01
/// as text.
pub(super) fn check_half_converted(
    periods: &[WrittenPeriod<'_>],
    is_workbook: bool,
    problems: &mut Problems,
) {
    let mut first_text = None;
    let mut has_swappable_cell = false;
    for boundary in periods.iter().flat_map(WrittenPeriod::boundaries) {
        let date_cell: PartialDate = match boundary.written.date {
            Some(WrittenDate::Serial(date)) => date.into(),
            Some(WrittenDate::Ordered(date)) if is_workbook && date.year.is_some() => date,
            Some(WrittenDate::Numbers { .. }) => {
                first_text = first_text.or(Some(boundary));
                continue;
            }
            Some(WrittenDate::Ordered(_)) | None => continue,
        };
        if date_cell.day > 12 {
            return;
        }
        has_swappable_cell |= Some(date_cell.day) != date_cell.month;
    }
    if let Some(boundary) = first_text.filter(|_| has_swappable_cell) {
        let message = format!(
            "{} is text while other dates are date cells, whose day and month the spreadsheet may have swapped; \
             enter all dates as YYYY-MM-DD",
            quote(boundary.text)
        );
        problems.add(boundary.place, message);
    }
}

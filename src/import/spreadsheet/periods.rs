//! Determines the period that each row covers, using the other rows in its schedule as context.

use std::collections::{BTreeMap, BTreeSet};

use jiff::ToSpan as _;
use jiff::civil::{Date, DateTime, Time, Weekday};

use super::dates::WrittenDate;
use super::header::Field;
use super::problems::{Place, Problems, quote};
use super::row_period::{Boundary, WrittenPeriod};
use super::table::Row;
use super::times::{Clocks, DAY_SECONDS, Hours, Notation, explain_ambiguous};
use super::years::Dated;

/// The length of the period that a row covers if the row does not specify an end.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RowLength {
    Day,
    Week,
}

/// Whether a shift includes its end date when that date has no time.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum EndDate {
    Included,
    Excluded,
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
    pub(super) times: Times,
}

/// How a row specifies the times of its shifts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Times {
    /// The row specifies at most a handoff time.
    Unstated,
    /// The row is a single shift with an explicit start and end.
    Exact,
    /// The row has a shift with these hours on each of its days.
    Daily(Hours),
}

/// Settings from the options and headers that apply to all rows.
#[derive(Clone, Copy, Debug)]
pub(super) struct Conventions {
    /// The handoff time for dates without a time, in seconds after midnight.
    pub(super) handoff: Option<u32>,
    pub(super) row_length: Option<RowLength>,
    pub(super) end_date: Option<EndDate>,
}

type Error = (Place, String);

/// Reports times that could be either a.m. or p.m.
pub(super) fn check_clocks(periods: &[WrittenPeriod<'_>], problems: &mut Problems) {
    let clocks = Clocks::detect(
        periods.iter().flat_map(WrittenPeriod::boundaries).filter_map(|boundary| boundary.written.time),
    );
    for period in periods {
        let same_day_end = period.end.filter(|end| period.has_hours || !end.written.has_day());
        let is_ambiguous = |boundary: &&Boundary<'_>| {
            boundary.written.time.is_some_and(|time| clocks.is_ambiguous(time, None))
        };
        let hours = period.start.written.time.zip(same_day_end.and_then(|end| end.written.time));
        let has_ambiguous_hours = hours.is_some_and(|(start, end)| clocks.is_ambiguous(start, Some(end)));
        if let Some(boundary) =
            period.boundaries().find(is_ambiguous).or(period.end.as_ref().filter(|_| has_ambiguous_hours))
        {
            let (place, text) = boundary.time_cell;
            problems.add(place, explain_ambiguous(text));
        }
    }
}

/// Resolves the period of each row. All the rows must belong to the same schedule or set of schedules. Any
/// assumptions are added to `notes`.
pub(super) fn resolve<'a>(
    rows: &[Dated<'a>],
    conventions: Conventions,
    problems: &mut Problems,
    notes: &mut BTreeSet<String>,
) -> Vec<Period<'a>> {
    let mut resolver = Resolver::new(rows, conventions);
    let mut periods = Vec::new();
    let mut reported = BTreeSet::new();
    for row in rows {
        match resolver.period(row) {
            Ok(period) => periods.push(period),
            // Report a problem that affects many rows only once.
            Err((place, message)) => {
                if reported.insert(message.clone()) {
                    problems.add(place, message);
                }
            }
        }
    }
    if conventions.handoff.is_some() && rows.iter().all(|row| resolver.time_of(&row.period.start).is_some()) {
        resolver.notes.insert("--at has no effect on rows that have a time");
    }
    notes.extend(resolver.notes.into_iter().map(str::to_owned));
    periods
}

struct Resolver {
    conventions: Conventions,
    /// Whether any row has a time other than midnight. If none does, midnight may just be a filler that the
    /// spreadsheet added.
    has_times: bool,
    starts: BTreeMap<DateTime, Option<i32>>,
    start_dates: BTreeSet<Date>,
    /// Whether end dates are included, as inferred from the rows.
    end_date: Option<EndDate>,
    spacing: Spacing,
    notes: BTreeSet<&'static str>,
}

/// The spacing between the rows' dates.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Spacing {
    /// The rows fall on consecutive or scattered days.
    Daily,
    Weekly,
    /// The rows follow a pattern such as every Saturday, every other week or every month. Each row could cover
    /// either one day or the whole time until the next row.
    Unclear,
}

impl Resolver {
    fn new(rows: &[Dated<'_>], conventions: Conventions) -> Self {
        let mut boundaries = rows.iter().flat_map(|row| row.period.boundaries());
        let start_dates: BTreeSet<Date> = rows.iter().map(|row| row.start).collect();
        let mut resolver = Self {
            conventions,
            has_times: boundaries.any(|boundary| boundary.written.time.is_some_and(|time| time.seconds > 0)),
            starts: BTreeMap::new(),
            end_date: infer_end_date(rows, &start_dates),
            spacing: spacing(&start_dates),
            start_dates,
            notes: BTreeSet::new(),
        };
        resolver.starts =
            rows.iter().map(|row| resolver.start(row)).map(|start| (start.civil, start.offset)).collect();
        resolver
    }

    fn handoff(&self) -> u32 {
        self.conventions.handoff.unwrap_or(0)
    }

    /// Returns the boundary's time in seconds after midnight, or `None` if the cell means a whole day rather than a
    /// point in time.
    fn time_of(&self, boundary: &Boundary<'_>) -> Option<u32> {
        let written = boundary.written;
        let Some(time) = written.time else {
            return (self.has_times && matches!(written.date, Some(WrittenDate::Serial(_)))).then_some(0);
        };
        let may_be_filler = !self.has_times && written.date.is_some() && written.offset.is_none();
        let is_filler =
            may_be_filler && (time.notation == Notation::Filler || self.conventions.handoff.is_some());
        (!is_filler).then_some(time.seconds)
    }

    fn start(&self, row: &Dated<'_>) -> LocalTime {
        let start = &row.period.start;
        LocalTime {
            civil: at(row.start, self.time_of(start).unwrap_or(self.handoff())),
            offset: start.written.offset,
        }
    }

    fn period<'a>(&mut self, row: &Dated<'a>) -> Result<Period<'a>, Error> {
        let written = &row.period;
        let start = self.start(row);
        let start_time = self.time_of(&written.start);
        let end_time = written.end.as_ref().and_then(|end| self.time_of(end));
        let offset = written.end.and_then(|end| end.written.offset).or(start.offset);
        // People write 23:59 for the end of the day.
        let is_end_of_day = |time: &u32| offset.is_none() && *time >= DAY_SECONDS - 60;
        let end_time = end_time.map(|time| if is_end_of_day(&time) { DAY_SECONDS } else { time });
        let (end, times) = match (row.end, end_time) {
            (_, Some(end)) if self.repeats_daily(row, start_time, end)? => {
                self.notes.insert("the hours of a row apply on each of its days");
                let end_date = match row.end {
                    Some(date) => self.day_after_last(row, date)?,
                    None => row.start.saturating_add(1.week()),
                };
                let hours = Hours { start: start_time.unwrap_or(self.handoff()), end };
                (LocalTime { civil: at(end_date, hours.start), offset }, Times::Daily(hours))
            }
            (Some(date), Some(time)) if date != row.start || !written.has_hours => {
                (LocalTime { civil: at(date, time), offset }, Times::Exact)
            }
            (_, Some(time)) => {
                let same_day = at(row.start, time);
                let civil = if same_day > start.civil { same_day } else { same_day.saturating_add(1.day()) };
                (LocalTime { civil, offset }, Times::Exact)
            }
            (Some(date), None) => (LocalTime { civil: self.end_on(row, date)?, offset }, Times::Unstated),
            (None, None) => (self.implied_end(row, start)?, Times::Unstated),
        };
        Ok(Period { row: written.row, place: written.start.place, start, end, times })
    }

    fn is_week(&self, row: &Dated<'_>) -> bool {
        let is_in_week_column = row.period.source == Field::Week;
        self.conventions.row_length.map_or(is_in_week_column, |length| length == RowLength::Week)
    }

    /// Whether the row's times are daily hours that repeat over several days.
    fn repeats_daily(&self, row: &Dated<'_>, start_time: Option<u32>, end_time: u32) -> Result<bool, Error> {
        let Some(end_date) = row.end else { return Ok(self.is_week(row)) };
        let is_one_night = end_date == row.start.saturating_add(1.day())
            && start_time.is_some_and(|start| end_time <= start);
        if end_date <= row.start || is_one_night {
            return Ok(false);
        }
        if self.conventions.row_length == Some(RowLength::Day) {
            return Ok(row.period.has_hours);
        }
        if !row.period.has_hours || start_time == Some(end_time) {
            return Ok(false);
        }
        let (place, text) = row.period.start.time_cell;
        let message = format!(
            "{} could be the hours of each day, or of one long shift; add --per day, or use the columns Start time and \
             End time for one shift",
            quote(text)
        );
        Err((place, message))
    }

    /// Returns the end of a row whose end date has no time.
    fn end_on(&mut self, row: &Dated<'_>, date: Date) -> Result<DateTime, Error> {
        let handoff_date = self.day_after_last(row, date)?;
        let at_start_time = at(handoff_date, self.time_of(&row.period.start).unwrap_or(self.handoff()));
        // The range `Fri 18:00` to `Sun` lasts through the end of Sunday. If the next shift starts on Monday at
        // 18:00, the range is extended to that time.
        let is_handoff = handoff_date == date || self.starts.contains_key(&at_start_time);
        Ok(if is_handoff { at_start_time } else { at(handoff_date, self.handoff()) })
    }

    fn day_after_last(&mut self, row: &Dated<'_>, end: Date) -> Result<Date, Error> {
        let boundary = row.period.end.unwrap_or(row.period.start);
        // A range that starts and ends on the same weekday, or that ends at an explicit midnight, may mean that the
        // shift ends at the start of the end date.
        let is_ambiguous = end.weekday() == row.start.weekday()
            || boundary.written.time.is_some_and(|time| time.seconds == 0);
        match self.conventions.end_date.or(self.end_date) {
            Some(EndDate::Excluded) => {
                if self.conventions.end_date.is_none() {
                    self.notes.insert(
                        "shifts end at the handoff on their end date; if not, add --end-date included",
                    );
                }
                Ok(end)
            }
            None if is_ambiguous && end > row.start => {
                let message = "the shift could end at the start or at the end of this day; add --end-date excluded or \
                               --end-date included";
                Err((boundary.place, message.to_owned()))
            }
            Some(EndDate::Included) | None => {
                if self.conventions.end_date.is_none() {
                    self.notes.insert("shifts include their end date; if not, add --end-date excluded");
                }
                Ok(end.saturating_add(1.day()))
            }
        }
    }

    /// Infers the end of a row that does not specify one.
    fn implied_end(&mut self, row: &Dated<'_>, start: LocalTime) -> Result<LocalTime, Error> {
        let after = |length: jiff::Span| LocalTime { civil: start.civil.saturating_add(length), ..start };
        let place = row.period.start.place;
        if self.is_week(row) {
            return Ok(after(1.week()));
        }
        if self.conventions.row_length.is_some() {
            return Ok(after(1.day()));
        }
        if matches!(row.period.source, Field::Start | Field::StartTime)
            || self.starts.len() > self.start_dates.len()
        {
            self.notes
                .insert("each shift lasts until the next one, and the last as long as the one before it");
            let message = "the shift has no end; add an End column, or --per day or week";
            return self.next_start(start).ok_or_else(|| (place, message.to_owned()));
        }
        match self.spacing {
            Spacing::Daily => {
                self.notes.insert("each row is one day; if not, add --per week");
                Ok(after(1.day()))
            }
            Spacing::Weekly => {
                self.notes.insert("the dates are a week apart, so each row is a week; if not, add --per day");
                Ok(after(1.week()))
            }
            Spacing::Unclear => {
                let message = "a row could be one day, or last until the next row; check for a mistyped date, add --per day or --per week, or \
                               map the column of dates with --column HEADER=start";
                Err((place, message.to_owned()))
            }
        }
    }

    fn next_start(&self, start: LocalTime) -> Option<LocalTime> {
        if let Some((civil, offset)) = self.starts.range(start.civil..).nth(1) {
            return Some(LocalTime { civil: *civil, offset: *offset });
        }
        let (previous, _) = self.starts.range(..start.civil).next_back()?;
        let is_monthly = previous.saturating_add(1.month()) == start.civil;
        let civil = if is_monthly {
            start.civil.saturating_add(1.month())
        } else {
            start.civil.saturating_add(previous.duration_until(start.civil))
        };
        Some(LocalTime { civil, ..start })
    }
}

/// Infers whether shifts include their end dates. If the next row starts the day after a row ends (Monday to
/// Sunday), the end date is included. If the next row starts on the same day (Monday to Monday), the end date is
/// excluded.
fn infer_end_date(rows: &[Dated<'_>], starts: &BTreeSet<Date>) -> Option<EndDate> {
    let ranges = || rows.iter().filter_map(|row| Some((row.start, row.end?)));
    let continues_that_day = ranges().filter(|(_, end)| starts.contains(end)).count();
    let continues_next_day = ranges()
        .filter(|(_, end)| !starts.contains(end) && starts.contains(&end.saturating_add(1.day())))
        .count();
    if ranges().any(|(start, end)| start == end) || continues_next_day > 0 {
        return Some(EndDate::Included);
    }
    (continues_that_day > 0).then_some(EndDate::Excluded)
}

fn spacing(dates: &BTreeSet<Date>) -> Spacing {
    let gaps: Vec<i32> =
        dates.iter().zip(dates.iter().skip(1)).map(|(date, next)| (*next - *date).get_days()).collect();
    let Some((first, shortest)) = dates.first().zip(gaps.iter().min()) else { return Spacing::Daily };
    // Accept any multiple of seven days, because some weeks may be missing.
    let is_same_weekday = gaps.iter().all(|days| days % 7 == 0);
    let is_regular = gaps.len() > 1 && *shortest > 1 && gaps.iter().all(|days| days == shortest);
    // A single mistyped date must not make weekly rows look daily.
    let is_nearly_weekly = gaps.len() > 1
        && usize::try_from(gaps.iter().sum::<i32>()).is_ok_and(|days| days / gaps.len() >= 6)
        && (gaps.contains(&7) || gaps.iter().all(|days| (5..=9).contains(days)));
    let is_twice_a_week =
        gaps.len() > 1 && *shortest > 1 && gaps.windows(2).all(|pair| pair[0] + pair[1] == 7);
    let is_monthly = dates.iter().all(|date| date.day() == first.day());
    if is_same_weekday && *shortest == 7 && first.weekday() != Weekday::Saturday {
        Spacing::Weekly
    } else if is_same_weekday || is_regular || is_monthly || is_nearly_weekly || is_twice_a_week {
        Spacing::Unclear
    } else {
        Spacing::Daily
    }
}

pub(super) fn at(date: Date, seconds: u32) -> DateTime {
    date.to_datetime(Time::midnight()).saturating_add(jiff::SignedDuration::from_secs(seconds.into()))
}

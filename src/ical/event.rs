//! Converts a calendar event into absences.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use jiff::civil::{Date, DateTime, Time};
use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use pd_domain::on_call::calendar_filter::{EventLength, ShowAs};
use pd_domain::on_call::schedule::{TIME_MAX, TIME_MIN};
use pd_domain::span::Span;

use super::lines::{Component, Property};
use super::recurrence::{Rule, WorkBudget};
use super::times::{self, Moment, MomentZone, ZoneNames};

#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) enum TimeOff {
    /// Local times in the absent user's time zone.
    Local(DateTime, DateTime),
    /// The same instants for every user.
    Fixed(Span),
}

impl TimeOff {
    /// The span for a user in this zone.
    pub(super) fn span(self, user_zone: &Zone) -> Span {
        let span = match self {
            Self::Local(start, end) => Span { start: user_zone.instant(start), end: user_zone.instant(end) },
            Self::Fixed(span) => span,
        };
        Span { start: span.start.max(TIME_MIN), end: span.end.min(TIME_MAX) }
    }
}

/// Why an event is not an absence.
#[derive(Clone, PartialEq, Debug)]
pub(super) enum SkipReason {
    Past,
    /// The event is valid, but does not count as an absence. The text completes a sentence that starts with the
    /// event's name.
    Irrelevant(String),
    /// The event cannot be read. The text completes a sentence that starts with the event's name.
    Unreadable(String),
}

impl From<String> for SkipReason {
    fn from(error: String) -> Self {
        Self::Unreadable(error)
    }
}

/// An event's free/busy status, which calendar programs mark in different ways.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum BusyStatus {
    /// Marked as out of office, busy or tentative in Outlook.
    Busy,
    /// Marked as working elsewhere in Outlook.
    Elsewhere,
    /// Marked as free in Outlook, which is the default for all-day events.
    Free,
    /// Marked as free by a program other than Outlook. Those programs mark every all-day event as free, even
    /// vacations.
    Transparent,
    None,
}

impl BusyStatus {
    pub(super) fn of(event: &Component<'_>) -> Self {
        match outlook_status(event).to_ascii_uppercase().as_str() {
            "BUSY" | "OOF" | "TENTATIVE" => Self::Busy,
            "WORKINGELSEWHERE" => Self::Elsewhere,
            "FREE" => Self::Free,
            _ if event.value("TRANSP").eq_ignore_ascii_case("TRANSPARENT") => Self::Transparent,
            _ => Self::None,
        }
    }
}

/// File-wide information that is needed to read an event, and the time range to read.
#[derive(Debug)]
pub(super) struct FileContext<'a> {
    /// The time zone that is assumed when a time without a zone is compared to a time with one.
    pub(super) home: &'a Zone,
    /// Events that ended before this time count as past.
    pub(super) from: Timestamp,
    /// End of the range in which recurring events are read.
    pub(super) until: Timestamp,
    /// Occurrences that have been replaced by separate events, keyed by the `UID` of the recurring event.
    pub(super) replaced: BTreeMap<&'a str, ExcludedTimes>,
    /// The `UID` and `DTSTART` of events that were canceled by a later message.
    pub(super) cancelled: BTreeSet<(&'a str, &'a str)>,
    /// Whether any all-day event in the file is marked as out of office or busy in Outlook. If so, marking an
    /// all-day event as free is treated as a deliberate choice. Otherwise, it is treated as Outlook's default.
    pub(super) free_is_chosen: bool,
}

/// Times at which a recurring event does not take place.
#[derive(Clone, Debug, Default)]
pub(super) struct ExcludedTimes {
    instants: BTreeSet<Timestamp>,
    /// Days on which no occurrence begins.
    days: BTreeSet<Date>,
    /// Days on which no all-day occurrence begins.
    days_of_instants: BTreeSet<Date>,
}

impl ExcludedTimes {
    pub(super) fn add(&mut self, moment: &Moment, home: &Zone) {
        if let MomentZone::Day = moment.zone {
            self.days.insert(moment.at.date());
            return;
        }
        let at = moment.instant(home);
        self.instants.insert(at);
        let midnight = moment.at.time() == Time::midnight();
        self.days_of_instants.insert(if midnight { moment.at.date() } else { home.civil(at).date() });
    }

    fn contains(&self, moment: &Moment, home: &Zone) -> bool {
        let day = moment.at.date();
        let is_excluded = match moment.zone {
            MomentZone::Day => self.days_of_instants.contains(&day),
            MomentZone::Local | MomentZone::Named(_) => self.instants.contains(&moment.instant(home)),
        };
        is_excluded || self.days.contains(&day)
    }
}

/// An event's duration, as calendar days plus any remaining elapsed time.
#[derive(Clone, Copy, PartialEq, Debug)]
struct Length {
    days: i64,
    rest: Duration,
}

impl Length {
    fn time_off_from(self, start: &Moment) -> TimeOff {
        let end = times::plus_days(start.at, self.days);
        match &start.zone {
            MomentZone::Named(zone) => {
                TimeOff::Fixed(Span { start: zone.instant(start.at), end: zone.instant(end).plus(self.rest) })
            }
            MomentZone::Day | MomentZone::Local => TimeOff::Local(start.at, end.saturating_add(self.rest)),
        }
    }
}

/// Returns the absences that result from this event.
///
/// # Errors
/// Returns an error with the reason if the event is not an absence.
pub(super) fn read(
    event: &Component<'_>,
    names: ZoneNames<'_>,
    context: &FileContext<'_>,
    work: &mut WorkBudget,
) -> Result<Vec<TimeOff>, SkipReason> {
    let periods = upcoming_times(event, names, context, work)?;
    let whole_day = event_length(event, names, context.home).1;
    free_reason(event, whole_day, context)
        .map_or(Ok(periods), |reason| Err(SkipReason::Irrelevant(reason.to_owned())))
}

/// Returns the event's approximate length, and whether it is an all-day event.
pub(super) fn event_length(event: &Component<'_>, names: ZoneNames<'_>, home: &Zone) -> (EventLength, bool) {
    let Some(Ok(mut start)) = event.property("DTSTART").map(|start| names.moment(start)) else {
        return (EventLength::Unknown, false);
    };
    let length = match length(event, names, &mut start, home) {
        // Google publishes an out-of-office day as a time range. On the day that DST starts, that range is only 23
        // hours long.
        Ok(length) if length.days > 0 || length.rest >= Duration::from_hours(23) => EventLength::Days,
        Ok(_) => EventLength::Hours,
        Err(_) => EventLength::Unknown,
    };
    (length, matches!(start.zone, MomentZone::Day))
}

/// Returns the event's occurrences that have not ended, regardless of its status. On success, the list is never
/// empty.
pub(super) fn upcoming_times(
    event: &Component<'_>,
    names: ZoneNames<'_>,
    context: &FileContext<'_>,
    work: &mut WorkBudget,
) -> Result<Vec<TimeOff>, SkipReason> {
    let start = event.property("DTSTART").ok_or_else(|| "has no DTSTART".to_owned())?;
    let mut start = names.moment(start)?;
    let length = match length(event, names, &mut start, context.home) {
        // If the event is already over, count it as past instead of reporting it as skipped.
        Err(SkipReason::Irrelevant(_))
            if event.property("RRULE").is_none() && start.instant(context.home) < context.from =>
        {
            return Err(SkipReason::Past);
        }
        length => length?,
    };
    let periods = if let Some(recurrence_id) = event.property("RECURRENCE-ID") {
        if is_range(recurrence_id) {
            let reason = "modifies this and all future occurrences (RANGE), which is not supported; they \
             are imported unchanged";
            return Err(SkipReason::Unreadable(reason.to_owned()));
        }
        vec![length.time_off_from(&start)]
    } else {
        occurrences(event, names, context, (&start, length), work)?
    };
    let is_upcoming = |period: &TimeOff| period.span(context.home).end > context.from;
    let periods: Vec<_> = periods.into_iter().filter(is_upcoming).collect();
    if periods.is_empty() {
        return Err(SkipReason::Past);
    }
    if periods.iter().any(|period| period.span(context.home).is_empty()) {
        return Err(SkipReason::Unreadable("is not between the years 1970 and 2200".to_owned()));
    }
    Ok(periods)
}

/// Whether a change to one occurrence also applies to all later occurrences.
pub(super) fn is_range(recurrence_id: &Property<'_>) -> bool {
    recurrence_id.parameter("RANGE").is_some()
}

/// Returns the reason why an event with valid times is not an absence, or `None` if it is an absence.
fn free_reason(event: &Component<'_>, whole_day: bool, context: &FileContext<'_>) -> Option<&'static str> {
    if is_called_off(event, context) {
        return Some("is canceled");
    }
    match show_as(event, whole_day, context) {
        ShowAs::WorkingElsewhere => Some("is marked as working elsewhere"),
        ShowAs::Free => Some("is marked as free"),
        ShowAs::Unspecified | ShowAs::Busy | ShowAs::OutOfOffice => None,
    }
}

/// Returns the availability that the author chose. Calendar programs mark all-day events as free by default, so
/// that default is ignored.
pub(super) fn show_as(event: &Component<'_>, whole_day: bool, context: &FileContext<'_>) -> ShowAs {
    match BusyStatus::of(event) {
        BusyStatus::Elsewhere => ShowAs::WorkingElsewhere,
        BusyStatus::Free if !whole_day || context.free_is_chosen => ShowAs::Free,
        BusyStatus::Transparent if !whole_day => ShowAs::Free,
        BusyStatus::Busy if outlook_status(event).eq_ignore_ascii_case("OOF") => ShowAs::OutOfOffice,
        BusyStatus::Busy => ShowAs::Busy,
        BusyStatus::Free | BusyStatus::Transparent | BusyStatus::None => ShowAs::Unspecified,
    }
}

pub(super) fn outlook_status<'a>(event: &Component<'a>) -> &'a str {
    let own = event.value("X-MICROSOFT-CDO-BUSYSTATUS");
    if own.is_empty() { event.value("X-MICROSOFT-CDO-INTENDEDSTATUS") } else { own }
}

/// Whether the event is canceled, by its own status or by a later message.
pub(super) fn is_called_off(event: &Component<'_>, context: &FileContext<'_>) -> bool {
    is_cancelled(event) || context.cancelled.contains(&(event.value("UID"), event.value("DTSTART")))
}

pub(super) fn is_cancelled(event: &Component<'_>) -> bool {
    event.value("STATUS").eq_ignore_ascii_case("CANCELLED")
        || event.calendar.method.eq_ignore_ascii_case("CANCEL")
}

/// Returns the event's duration. If the event uses one of the nonstandard forms of an all-day event, `start` is
/// normalized to a date.
fn length(
    event: &Component<'_>,
    names: ZoneNames<'_>,
    start: &mut Moment,
    home: &Zone,
) -> Result<Length, SkipReason> {
    let end = event.property("DTEND").map(|end| names.moment(end)).transpose()?;
    let duration = event.property("DURATION").map(|text| {
        let invalid = || format!("has an invalid DURATION: {}", text.value);
        times::duration(text.value).map(|(days, rest)| Length { days, rest }).ok_or_else(invalid)
    });
    if let Some(day) = whole_day(event, start, end.as_ref(), home) {
        *start = Moment { at: day.to_datetime(Time::midnight()), zone: MomentZone::Day };
        let days = match (&end, duration.transpose()?) {
            (Some(end), _) => {
                let end = if matches!(end.zone, MomentZone::Day) || is_midnight(end) {
                    end.at
                } else {
                    local_time(end, home)
                };
                // If the event ends partway through a day, that day is included.
                let has_partial_day = end.time() != Time::midnight();
                day.duration_until(end.date()).as_hours() / 24 + i64::from(has_partial_day)
            }
            (None, Some(length)) => {
                length.days + length.rest.as_secs().div_ceil(86_400).try_into().unwrap_or(0)
            }
            (None, None) => 1,
        };
        return Ok(Length { days: days.max(1), rest: Duration::ZERO });
    }
    let length = match (end, duration.transpose()?) {
        (Some(end), _) => {
            let elapsed = match (&start.zone, &end.zone) {
                (MomentZone::Named(_), MomentZone::Named(_)) => end.instant(home).since(start.instant(home)),
                (MomentZone::Named(zone), _) => zone.instant(end.at).since(start.instant(home)),
                _ => start.at.duration_until(local_time(&end, home)).try_into().unwrap_or_default(),
            };
            if elapsed.is_zero() && end.instant(home) < start.instant(home) {
                return Err(SkipReason::Unreadable("ends before it begins".to_owned()));
            }
            Length { days: 0, rest: elapsed }
        }
        (None, Some(length)) => length,
        (None, None) => Length { days: 0, rest: Duration::ZERO },
    };
    if length.days == 0 && length.rest.is_zero() {
        return Err(SkipReason::Irrelevant("has no duration, so it does not count as time off".to_owned()));
    }
    Ok(length)
}

fn is_midnight(moment: &Moment) -> bool {
    moment.at.time() == Time::midnight()
}

/// Converts a moment to local time in the `home` zone. A time without a zone is returned unchanged.
fn local_time(moment: &Moment, home: &Zone) -> DateTime {
    match moment.zone {
        MomentZone::Named(_) => home.civil(moment.instant(home)),
        MomentZone::Day | MomentZone::Local => moment.at,
    }
}

/// Returns the first day of an all-day event, whether it is given as a date or in a nonstandard form that some
/// programs use.
fn whole_day(event: &Component<'_>, start: &Moment, end: Option<&Moment>, home: &Zone) -> Option<Date> {
    if matches!(start.zone, MomentZone::Day) {
        return Some(start.at.date());
    }
    if event.value("X-MICROSOFT-CDO-ALLDAYEVENT").eq_ignore_ascii_case("TRUE") {
        // The start is midnight in the event's zone, possibly converted to UTC.
        let wall = if is_midnight(start) { start.at } else { local_time(start, home) };
        return (wall.time() == Time::midnight()).then(|| wall.date());
    }
    let end = end.filter(|end| is_midnight(start) && is_midnight(end))?;
    let in_utc = |moment: &Moment| matches!(&moment.zone, MomentZone::Named(zone) if zone.is_utc());
    (end.at == start.at || in_utc(start) && in_utc(end) && end.at > start.at).then(|| start.at.date())
}

/// Returns all occurrences within the range being read.
fn occurrences(
    event: &Component<'_>,
    names: ZoneNames<'_>,
    context: &FileContext<'_>,
    (start, length): (&Moment, Length),
    work: &mut WorkBudget,
) -> Result<Vec<TimeOff>, SkipReason> {
    let home = context.home;
    let local = if let MomentZone::Named(zone) = &start.zone { zone } else { home };
    let at = |at: DateTime| Moment { at, zone: start.zone.clone() };
    let replaced = context.replaced.get(event.value("UID"));
    let mut excluded = ExcludedTimes::default();
    for dates in event.all("EXDATE") {
        names.moments(dates)?.iter().for_each(|moment| excluded.add(moment, home));
    }
    let recurs = event.property("RRULE").is_some();
    let begin = local.civil(context.from);
    // Move the start of the search back by the event's length, because an occurrence that began earlier may still
    // be in progress.
    let begin = times::plus_days(begin, -length.days).saturating_sub(length.rest);
    let within = (begin, local.civil(context.until));
    let mut starts = BTreeSet::new();
    let mut ended = false;
    let mut endless = false;
    for (property, is_exclusion) in [("EXRULE", true), ("RRULE", false)] {
        for rule in event.all(property).filter(|rule| !rule.value.is_empty()) {
            let rule = Rule::parse(rule.value)?;
            let end = rule.until.as_deref().map(|text| {
                times::parse_until(text, local).ok_or_else(|| format!("has an invalid UNTIL: {text}"))
            });
            let end = end.transpose()?.unwrap_or(DateTime::MAX);
            ended |= end < start.at;
            endless |= rule.is_endless();
            let found = rule.occurrences(start.at, (within.0, within.1.min(end)), work)?;
            if is_exclusion {
                found.into_iter().for_each(|first| excluded.add(&at(first), home));
            } else {
                starts.extend(found);
            }
        }
    }
    if !recurs {
        starts.insert(start.at);
    }
    let is_included = |moment: &Moment| {
        !excluded.contains(moment, home) && !replaced.is_some_and(|replaced| replaced.contains(moment, home))
    };
    let mut periods: Vec<TimeOff> =
        starts.into_iter().map(at).filter(is_included).map(|first| length.time_off_from(&first)).collect();
    for dates in event.all("RDATE") {
        for (moment, own_length) in additional_dates(names, dates)? {
            let moment =
                if matches!(start.zone, MomentZone::Day) { at(day_of(&moment, home)) } else { moment };
            if is_included(&moment) && moment.instant(home) < context.until {
                periods.push(own_length.unwrap_or(length).time_off_from(&moment));
            }
        }
    }
    if periods.is_empty() && recurs {
        if ended {
            return Err(SkipReason::Irrelevant("stops recurring before its start date".to_owned()));
        }
        if start.instant(home) >= context.until {
            let day = start.at.date();
            return Err(SkipReason::Irrelevant(format!(
                "does not start recurring until {day}; import the calendar again within two years of that date"
            )));
        }
        if endless {
            return Err(SkipReason::Irrelevant("does not recur in the next two years".to_owned()));
        }
    }
    Ok(periods)
}

fn day_of(moment: &Moment, home: &Zone) -> DateTime {
    let wall = if is_midnight(moment) { moment.at } else { local_time(moment, home) };
    wall.date().to_datetime(Time::midnight())
}

/// Parses additional start times (`RDATE`). A period value has its own duration.
fn additional_dates(
    names: ZoneNames<'_>,
    dates: &Property<'_>,
) -> Result<Vec<(Moment, Option<Length>)>, String> {
    let mut found = Vec::new();
    let texts = dates.value.split(',').filter(|text| !text.trim().is_empty());
    for (moment, text) in names.moments(dates)?.into_iter().zip(texts) {
        let length = text.split_once('/').map(|(_, end)| {
            if let Some((days, rest)) = times::duration(end) {
                return Ok(Length { days, rest });
            }
            let end = names.moment(&dates.with_value(end))?;
            let passed = end.at.duration_since(moment.at).try_into().unwrap_or_default();
            Ok::<_, String>(Length { days: 0, rest: passed })
        });
        found.push((moment, length.transpose()?));
    }
    Ok(found)
}

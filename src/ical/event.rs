//! Turns one event of a calendar into an absence.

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
    /// Local times in the zone of the absent user.
    Local(DateTime, DateTime),
    /// The same instants for every user.
    Fixed(Span),
}

impl TimeOff {
    /// The span for a user in this zone.
    pub(super) fn span(self, theirs: &Zone) -> Span {
        let span = match self {
            Self::Local(start, end) => Span { start: theirs.instant(start), end: theirs.instant(end) },
            Self::Fixed(span) => span,
        };
        Span { start: span.start.max(TIME_MIN), end: span.end.min(TIME_MAX) }
    }
}

/// Why an event is no absence.
#[derive(Clone, PartialEq, Debug)]
pub(super) enum SkipReason {
    Past,
    /// The event is valid, but no absence that matters; the text follows the event's name.
    Irrelevant(String),
    /// The event cannot be read; the text follows its name.
    Unreadable(String),
}

impl From<String> for SkipReason {
    fn from(error: String) -> Self {
        Self::Unreadable(error)
    }
}

/// Whether an event is marked as busy, in the ways of different programs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum BusyStatus {
    /// Outlook: away or busy.
    Busy,
    /// Outlook: working elsewhere.
    Elsewhere,
    /// Outlook: free, the default for whole days.
    Free,
    /// Others: free, which they set for every whole day, even for holidays.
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

/// What the whole file determines, and the range to read.
#[derive(Debug)]
pub(super) struct FileContext<'a> {
    /// The zone by which times without a zone are compared with others.
    pub(super) home: &'a Zone,
    /// Events that ended before are past.
    pub(super) from: Timestamp,
    /// End of the range in which recurring events are read.
    pub(super) until: Timestamp,
    /// Occurrences that are separate events, by the `UID` of the recurring event.
    pub(super) replaced: BTreeMap<&'a str, ExcludedTimes>,
    /// Events cancelled by a later message: their `UID` and `DTSTART`.
    pub(super) cancelled: BTreeSet<(&'a str, &'a str)>,
    /// Whether Outlook marks any whole day as away or busy: only then was `free` chosen.
    pub(super) free_is_chosen: bool,
}

/// Times at which a recurring event does not take place.
#[derive(Clone, Debug, Default)]
pub(super) struct ExcludedTimes {
    instants: BTreeSet<Timestamp>,
    /// Days on which no occurrence begins.
    days: BTreeSet<Date>,
    /// Days on which no whole day begins.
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
        let at_the_moment = match moment.zone {
            MomentZone::Day => self.days_of_instants.contains(&day),
            MomentZone::Local | MomentZone::Named(_) => self.instants.contains(&moment.instant(home)),
        };
        at_the_moment || self.days.contains(&day)
    }
}

/// The duration of an event: calendar days, and elapsed time beyond them.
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

/// The absences that this event leads to.
///
/// # Errors
/// Why it is no absence.
pub(super) fn read(
    event: &Component<'_>,
    names: ZoneNames<'_>,
    around: &FileContext<'_>,
    work: &mut WorkBudget,
) -> Result<Vec<TimeOff>, SkipReason> {
    let offs = upcoming_times(event, names, around, work)?;
    let whole_day = event_length(event, names, around.home).1;
    free_reason(event, whole_day, around).map_or(Ok(offs), |why| Err(SkipReason::Irrelevant(why.to_owned())))
}

/// Roughly how long the event is, and whether it is an all-day event.
pub(super) fn event_length(event: &Component<'_>, names: ZoneNames<'_>, home: &Zone) -> (EventLength, bool) {
    let Some(Ok(mut start)) = event.property("DTSTART").map(|start| names.moment(start)) else {
        return (EventLength::Unknown, false);
    };
    let length = match length(event, names, &mut start, home) {
        // Google publishes a day out of office as a time range, which is an hour short when the clocks change.
        Ok(length) if length.days > 0 || length.rest >= Duration::from_hours(23) => EventLength::Days,
        Ok(_) => EventLength::Hours,
        Err(_) => EventLength::Unknown,
    };
    (length, matches!(start.zone, MomentZone::Day))
}

/// The event's occurrences that are not over, whatever its status. There is at least one.
pub(super) fn upcoming_times(
    event: &Component<'_>,
    names: ZoneNames<'_>,
    around: &FileContext<'_>,
    work: &mut WorkBudget,
) -> Result<Vec<TimeOff>, SkipReason> {
    let start = event.property("DTSTART").ok_or_else(|| "has no DTSTART".to_owned())?;
    let mut start = names.moment(start)?;
    let length = match length(event, names, &mut start, around.home) {
        // Not worth reporting for an event that is over.
        Err(SkipReason::Irrelevant(_))
            if event.property("RRULE").is_none() && start.instant(around.home) < around.from =>
        {
            return Err(SkipReason::Past);
        }
        length => length?,
    };
    let offs = if let Some(which) = event.property("RECURRENCE-ID") {
        if is_range(which) {
            let words = "modifies this and all future occurrences (RANGE), which is not supported; they \
             are imported unchanged";
            return Err(SkipReason::Unreadable(words.to_owned()));
        }
        vec![length.time_off_from(&start)]
    } else {
        occurrences(event, names, around, (&start, length), work)?
    };
    let ahead = |off: &TimeOff| off.span(around.home).end > around.from;
    let offs: Vec<_> = offs.into_iter().filter(ahead).collect();
    if offs.is_empty() {
        return Err(SkipReason::Past);
    }
    if offs.iter().any(|off| off.span(around.home).is_empty()) {
        return Err(SkipReason::Unreadable("is not between the years 1970 and 2200".to_owned()));
    }
    Ok(offs)
}

/// Whether a changed occurrence also stands for all later ones.
pub(super) fn is_range(which: &Property<'_>) -> bool {
    which.parameter("RANGE").is_some()
}

/// Why this event is no absence although it has a time.
fn free_reason(event: &Component<'_>, whole_day: bool, around: &FileContext<'_>) -> Option<&'static str> {
    if is_called_off(event, around) {
        return Some("is canceled");
    }
    match show_as(event, whole_day, around) {
        ShowAs::WorkingElsewhere => Some("is marked as working elsewhere"),
        ShowAs::Free => Some("is marked as free"),
        ShowAs::Unspecified | ShowAs::Busy | ShowAs::OutOfOffice => None,
    }
}

/// The availability that the author chose. Programs mark all-day events as free by default, which means nothing.
pub(super) fn show_as(event: &Component<'_>, whole_day: bool, around: &FileContext<'_>) -> ShowAs {
    match BusyStatus::of(event) {
        BusyStatus::Elsewhere => ShowAs::WorkingElsewhere,
        BusyStatus::Free if !whole_day || around.free_is_chosen => ShowAs::Free,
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
pub(super) fn is_called_off(event: &Component<'_>, around: &FileContext<'_>) -> bool {
    is_cancelled(event) || around.cancelled.contains(&(event.value("UID"), event.value("DTSTART")))
}

pub(super) fn is_cancelled(event: &Component<'_>) -> bool {
    event.value("STATUS").eq_ignore_ascii_case("CANCELLED")
        || event.calendar.method.eq_ignore_ascii_case("CANCEL")
}

/// The event's duration. What some programs write for a whole day becomes one.
fn length(
    event: &Component<'_>,
    names: ZoneNames<'_>,
    start: &mut Moment,
    home: &Zone,
) -> Result<Length, SkipReason> {
    let end = event.property("DTEND").map(|end| names.moment(end)).transpose()?;
    let duration = event.property("DURATION").map(|text| {
        let wrong = || format!("has an invalid DURATION: {}", text.value);
        times::duration(text.value).map(|(days, rest)| Length { days, rest }).ok_or_else(wrong)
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
                // An end within a day includes that day.
                let part = end.time() != Time::midnight();
                day.duration_until(end.date()).as_hours() / 24 + i64::from(part)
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
            let passed = match (&start.zone, &end.zone) {
                (MomentZone::Named(_), MomentZone::Named(_)) => end.instant(home).since(start.instant(home)),
                (MomentZone::Named(zone), _) => zone.instant(end.at).since(start.instant(home)),
                _ => start.at.duration_until(local_time(&end, home)).try_into().unwrap_or_default(),
            };
            if passed.is_zero() && end.instant(home) < start.instant(home) {
                return Err(SkipReason::Unreadable("ends before it begins".to_owned()));
            }
            Length { days: 0, rest: passed }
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

/// The local time at home; a time without a zone stays as it is.
fn local_time(moment: &Moment, home: &Zone) -> DateTime {
    match moment.zone {
        MomentZone::Named(_) => home.civil(moment.instant(home)),
        MomentZone::Day | MomentZone::Local => moment.at,
    }
}

/// The first day of a whole-day event: a date, or what some programs write instead.
fn whole_day(event: &Component<'_>, start: &Moment, end: Option<&Moment>, home: &Zone) -> Option<Date> {
    if matches!(start.zone, MomentZone::Day) {
        return Some(start.at.date());
    }
    if event.value("X-MICROSOFT-CDO-ALLDAYEVENT").eq_ignore_ascii_case("TRUE") {
        // Midnight in its zone, or converted to UTC.
        let wall = if is_midnight(start) { start.at } else { local_time(start, home) };
        return (wall.time() == Time::midnight()).then(|| wall.date());
    }
    let end = end.filter(|end| is_midnight(start) && is_midnight(end))?;
    let in_utc = |moment: &Moment| matches!(&moment.zone, MomentZone::Named(zone) if zone.is_utc());
    (end.at == start.at || in_utc(start) && in_utc(end) && end.at > start.at).then(|| start.at.date())
}

/// All occurrences within the range.
fn occurrences(
    event: &Component<'_>,
    names: ZoneNames<'_>,
    around: &FileContext<'_>,
    (start, length): (&Moment, Length),
    work: &mut WorkBudget,
) -> Result<Vec<TimeOff>, SkipReason> {
    let home = around.home;
    let local = if let MomentZone::Named(zone) = &start.zone { zone } else { home };
    let at = |at: DateTime| Moment { at, zone: start.zone.clone() };
    let replaced = around.replaced.get(event.value("UID"));
    let mut left_out = ExcludedTimes::default();
    for dates in event.all("EXDATE") {
        names.moments(dates)?.iter().for_each(|moment| left_out.add(moment, home));
    }
    let recurs = event.property("RRULE").is_some();
    let begin = local.civil(around.from);
    // An occurrence that began this long before may still last.
    let begin = times::plus_days(begin, -length.days).saturating_sub(length.rest);
    let within = (begin, local.civil(around.until));
    let mut firsts = BTreeSet::new();
    let (mut ended, mut endless) = (false, false);
    for (property, without) in [("EXRULE", true), ("RRULE", false)] {
        for rule in event.all(property).filter(|rule| !rule.value.is_empty()) {
            let rule = Rule::parse(rule.value)?;
            let end = rule.until.as_deref().map(|text| {
                times::parse_until(text, local).ok_or_else(|| format!("has an invalid UNTIL: {text}"))
            });
            let end = end.transpose()?.unwrap_or(DateTime::MAX);
            ended |= end < start.at;
            endless |= rule.is_endless();
            let found = rule.occurrences(start.at, (within.0, within.1.min(end)), work)?;
            if without {
                found.into_iter().for_each(|first| left_out.add(&at(first), home));
            } else {
                firsts.extend(found);
            }
        }
    }
    if !recurs {
        firsts.insert(start.at);
    }
    let stands = |moment: &Moment| {
        !left_out.contains(moment, home) && !replaced.is_some_and(|replaced| replaced.contains(moment, home))
    };
    let mut offs: Vec<TimeOff> =
        firsts.into_iter().map(at).filter(stands).map(|first| length.time_off_from(&first)).collect();
    for dates in event.all("RDATE") {
        for (moment, own) in additional_dates(names, dates)? {
            let moment =
                if matches!(start.zone, MomentZone::Day) { at(day_of(&moment, home)) } else { moment };
            if stands(&moment) && moment.instant(home) < around.until {
                offs.push(own.unwrap_or(length).time_off_from(&moment));
            }
        }
    }
    if offs.is_empty() && recurs {
        if ended {
            return Err(SkipReason::Irrelevant("stops recurring before its start date".to_owned()));
        }
        if start.instant(home) >= around.until {
            let day = start.at.date();
            return Err(SkipReason::Irrelevant(format!(
                "does not start recurring until {day}; import the calendar again within two years of that date"
            )));
        }
        if endless {
            return Err(SkipReason::Irrelevant("does not recur in the next two years".to_owned()));
        }
    }
    Ok(offs)
}

fn day_of(moment: &Moment, home: &Zone) -> DateTime {
    let wall = if is_midnight(moment) { moment.at } else { local_time(moment, home) };
    wall.date().to_datetime(Time::midnight())
}

/// Additional start times (`RDATE`); a period has its own duration.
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

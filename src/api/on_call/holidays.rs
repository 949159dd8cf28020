//! Determines which days are holidays for each user in the report on on-call load.

use std::collections::BTreeSet;
use std::time::Duration;

use jiff::civil::Date;
use pd_base::zone::Zone;
use pd_domain::id::{CalendarId, UserId};
use pd_domain::on_call::schedule::Calendar;
use pd_domain::span::{Span, clip, merge_spans};
use pd_domain::state::State;
use pd_domain::user::team::Team;
use pd_wire::rest::report::{LocalHolidays, WorkingTimes};

use crate::rest::context::RequestContext;
use crate::rest::error::Error;
use crate::rest::fields::{id_of, time_zone};

const DAY: Duration = Duration::from_hours(24);
/// Maximum number of `local_holidays`, and of `holiday_calendars`.
const SOURCES_MAX: usize = 200;
/// How long a subscribed calendar keeps an event that has ended.
const CALENDAR_HISTORY: Duration = Duration::from_hours(400 * 24);

pub(super) struct Holidays<'a> {
    state: &'a State,
    range: Span,
    everyone: BTreeSet<Date>,
    groups: Vec<Group>,
    calendars: BTreeSet<CalendarId>,
}

/// Users who share holidays.
struct Group {
    label: String,
    members: Members,
    days: BTreeSet<Date>,
    is_used: bool,
}

enum Members {
    Users(BTreeSet<UserId>),
    InZone(Zone),
}

impl<'a> Holidays<'a> {
    pub(super) async fn read(
        cx: &'a RequestContext,
        times: &WorkingTimes,
        range: Span,
        notes: &mut Vec<String>,
    ) -> Result<Self, Error> {
        if times.local_holidays.len().max(times.holiday_calendars.len()) > SOURCES_MAX {
            return Err(Error::invalid(format!(
                "holidays: at most {SOURCES_MAX} groups and {SOURCES_MAX} calendars are allowed; group users by team or time zone"
            )));
        }
        let mut calendars = BTreeSet::new();
        for reference in &times.holiday_calendars {
            let calendar = cx.object::<Calendar>(&reference.id)?;
            calendars.insert(calendar.id);
            if let Some(note) = missing_history(cx, &calendar, range)?.filter(|note| !notes.contains(note)) {
                notes.push(note);
            }
        }
        // Widen the range, because a user's local day may start before or after the UTC day.
        let range = Span { start: range.start.minus(2 * DAY), end: range.end.plus(2 * DAY) };
        let mut work = pd_ical::WORK;
        let everyone = read_days(&times.holidays, range, &mut work, notes).await?;
        let mut groups = Vec::new();
        for local in &times.local_holidays {
            let (label, members) = members(cx, local)?;
            let days = read_days(&local.holidays, range, &mut work, notes).await?;
            groups.push(Group { label, members, days, is_used: false });
        }
        Ok(Self { state: &cx.state, range, everyone, groups, calendars })
    }

    /// Returns the holidays of a user who is in `zone`, and records which groups applied.
    pub(super) fn of(&mut self, user: UserId, zone: &Zone) -> BTreeSet<Date> {
        let mut days = self.everyone.clone();
        for group in &mut self.groups {
            let is_member = match &group.members {
                Members::Users(users) => users.contains(&user),
                Members::InZone(site) => site.name() == zone.name(),
            };
            if is_member {
                group.is_used = true;
                days.extend(&group.days);
            }
        }
        let calendars =
            self.state.calendars.referrers(user).filter(|calendar| self.calendars.contains(&calendar.id));
        let absences = calendars.flat_map(|calendar| calendar.absences_of(user));
        for span in merge_spans(absences.collect()) {
            days.extend(days_in(span, self.range, zone));
        }
        days
    }

    /// Reports the holidays that applied to nobody, which usually means that a user's time zone is not set.
    pub(super) fn notes(&self) -> impl Iterator<Item = String> {
        let unused = self.groups.iter().filter(|group| !group.is_used);
        unused.map(|group| format!("the holidays for {} apply to nobody in this report", group.label))
    }
}

fn members(cx: &RequestContext, local: &LocalHolidays) -> Result<(String, Members), Error> {
    match (&local.user, &local.team, &local.time_zone) {
        // The user need not exist anymore, because offboarded users keep their past hours.
        (Some(user), None, None) => {
            let id: UserId = id_of("local_holidays.user", user)?;
            Ok((cx.view()?.name(id).into_owned(), Members::Users([id].into())))
        }
        (None, Some(team), None) => {
            let team = cx.object::<Team>(&team.id)?;
            let users = team.members.iter().map(|member| member.user).collect();
            Ok((format!("team {}", team.name), Members::Users(users)))
        }
        (None, None, Some(zone)) => {
            let name = time_zone("holidays", zone)?;
            Ok((format!("time zone {name}"), Members::InZone(Zone::named_or_utc(&name))))
        }
        _ => Err(Error::invalid("local_holidays: set exactly one of `user`, `team` and `time_zone`")),
    }
}

/// Returns a note if the calendar may lack holidays in `range`. An import skips the events that have already ended.
fn missing_history(cx: &RequestContext, calendar: &Calendar, range: Span) -> Result<Option<String>, Error> {
    let view = cx.view()?;
    let complete_since = match calendar.url() {
        Some(_) => calendar.created_at.max(view.now.minus(CALENDAR_HISTORY)),
        None => calendar.read_at,
    };
    Ok((range.start < complete_since).then(|| {
        format!(
            "calendar `{}` may lack holidays before {}; to count them, pass its file with --holidays-for",
            calendar.name,
            view.time(complete_since)
        )
    }))
}

/// Parses dates and iCalendar files. `work` is the recurrence budget, which all files in a request share.
async fn read_days(
    inputs: &[String],
    range: Span,
    work: &mut pd_ical::WorkBudget,
    notes: &mut Vec<String>,
) -> Result<BTreeSet<Date>, Error> {
    let utc = Zone::utc();
    let dates = utc.civil(range.start).date()..=utc.civil(range.end).date();
    let mut days = BTreeSet::new();
    for text in inputs {
        if let Ok(date) = text.trim().parse::<Date>() {
            if dates.contains(&date) {
                days.insert(date);
            }
            continue;
        }
        tokio::task::yield_now().await;
        let file = pd_ical::read_within(text, &utc, range.start, work)
            .map_err(|error| Error::invalid(format!("holidays: {error}")))?;
        for span in file.spans(&utc) {
            tokio::task::yield_now().await;
            days.extend(days_in(span, range, &utc));
        }
        notes.extend(file.skipped.iter().map(|(event, reason)| format!("holidays: {event} {reason}")));
    }
    Ok(days)
}

/// Returns the days of an event that are in `range`. Each day is sampled 12 hours after it starts, so an event that
/// starts at midnight in another time zone still maps to the intended dates.
fn days_in(event: Span, range: Span, zone: &Zone) -> Vec<Date> {
    let Some(span) = clip(event, range) else { return Vec::new() };
    let skipped_days = span.start.since(event.start).as_secs() / DAY.as_secs();
    let first_noon = event.start.plus(Duration::from_hours(24 * skipped_days + 12));
    let noons = std::iter::successors(Some(first_noon), |at| Some(at.plus(DAY)));
    noons.take_while(|at| *at < span.end).map(|at| zone.civil(at).date()).collect()
}

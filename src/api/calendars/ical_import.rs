//! Converts a calendar file into absences for the calendar's users, using each user's own time zone.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use pd_base::zone::Zone;
use pd_domain::id::{ScheduleId, UserId};
use pd_domain::on_call::calendar_filter::CalendarFilter;
use pd_domain::on_call::schedule::changes::{ABSENCES_MAX, CalendarChange};
use pd_domain::on_call::schedule::{Calendar, CalendarUrl, Schedule};
use pd_domain::span::Span;
use pd_wire::rest::feed::{self as wire, CalendarUpdate};
use pd_wire::rest::schedule::AbsentLayer;

use super::selection::{Audience, SelectedAbsences, Selection, keep_earliest};
use super::{by_url, options, report};
use crate::rest::context::RequestContext;
use crate::rest::error::Error;
use crate::rest::ranges::COST_MAX;

/// How far ahead to look for layers whose users are all absent.
const LOOKAHEAD: Duration = Duration::from_secs(366 * 86_400);
/// The maximum number of fully absent layer periods in a response. These are periods in which all of a layer's
/// users are absent.
const ABSENT_LAYERS_MAX: usize = 100;

/// A calendar file, and where it came from.
pub(super) struct Source {
    text: String,
    url: Option<String>,
    user_agent: Option<Arc<str>>,
    added_by: Option<UserId>,
    /// The only filter that the caller may use, if they are not allowed to see event titles. Without this
    /// restriction, they could discover the titles word by word by trying different filters.
    only_filter: Option<CalendarFilter>,
}

impl Source {
    /// Loads the file or URL in the request, falling back to the calendar's stored URL.
    pub(super) async fn fetch(
        cx: &RequestContext,
        old: Option<&Calendar>,
        update: &mut CalendarUpdate,
    ) -> Result<Self, Error> {
        let user_agent = options::user_agent(old, update)?;
        let mut added_by = cx.token.user.filter(|_| cx.state.has_format_8());
        let mut only_filter = None;
        let url = match (update.ical.take(), &update.url, old.and_then(Calendar::url)) {
            (Some(_), Some(_), _) => {
                return Err(Error::invalid("calendar: `url` cannot be combined with `absences` or `ical`"));
            }
            (Some(_), None, _) if update.user_agent.as_ref().is_some_and(|text| !text.is_empty()) => {
                return Err(Error::invalid("calendar.user_agent: applies only to a URL, not to a file"));
            }
            (Some(text), None, _) => {
                return Ok(Self { text, url: None, user_agent: None, added_by, only_filter });
            }
            (None, Some(url), _) => by_url::parse(url)?,
            (None, None, Some(stored)) => {
                added_by = stored.added_by;
                let viewer = cx.view()?.viewer;
                only_filter = old
                    .filter(|old| !viewer.sees_calendar_details(old))
                    .map(|old| old.filter.clone().unwrap_or_else(CalendarFilter::unfiltered));
                by_url::open(cx.deps(), stored).map_err(Error::internal)?
            }
            (None, None, None) if old.is_some() => {
                return Err(Error::invalid(
                    "this calendar has no URL, and the titles of its events are not stored; provide its file again",
                ));
            }
            (None, None, None) => return Err(Error::invalid("calendar: provide `ical` or `url`")),
        };
        let _download = cx.large_bodies().downloads.acquire().await.ok();
        let text = by_url::download(cx.deps(), &url, user_agent.as_deref()).await;
        let text =
            text.map_err(|reason| Error::invalid(format!("calendar.url: download failed: {reason}")))?;
        Ok(Self { text, url: Some(url), user_agent, added_by, only_filter })
    }

    pub(super) fn hides_details(&self) -> bool {
        self.only_filter.is_some()
    }

    pub(super) fn select(&self, cx: &RequestContext, audience: &Audience) -> Result<Selection, Error> {
        if let Some((stored, requested)) = self.only_filter.as_ref().zip(audience.filter.as_ref())
            && !requested.reveals_no_more_than(stored)
        {
            return Err(Error::denied(
                "only admins and the user who added this calendar can filter it by the text of its events; ask one of \
                 them, or provide its URL",
            ));
        }
        Selection::read(&self.text, audience, &cx.state, &cx.deps().keyring, cx.deps().clock.now())
            .map_err(|error| Error::invalid(format!("calendar.ical: {error}")))
    }
}

/// Users who share a calendar, and their absences.
struct Group {
    users: Vec<UserId>,
    absences: SelectedAbsences,
    /// The first user's time zone.
    zone: Zone,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Grouping {
    /// If all events apply to all users, each time zone gets its own calendar.
    ByZone,
    OneCalendar,
}

/// Returns the calendars to create from a file, along with an import report. There is always at least one calendar.
/// The calendars' names are left unset.
pub(super) async fn calendars(
    cx: &RequestContext,
    source: &Source,
    audience: &Audience,
    grouping: Grouping,
) -> Result<(Vec<CalendarChange>, wire::Import), Error> {
    let selection = source.select(cx, audience)?;
    if source.url.is_some() {
        by_url::require_complete(&selection.file)
            .map_err(|reason| Error::invalid(format!("calendar.url: {reason}")))?;
    }
    let has_all_users = audience.filter.as_ref().is_some_and(|filter| filter.all_users);
    let is_one_calendar = grouping == Grouping::OneCalendar || selection.names_people || has_all_users;
    let groups = if is_one_calendar {
        let absences = selection.absences(audience, &cx.state);
        vec![Group { users: audience.users.clone(), absences, zone: audience.first_zone(&cx.state) }]
    } else {
        groups_by_zone(cx, &selection, audience, source.url.is_some()).await
    };
    let mut import = report::import(&cx.view()?, &selection);
    if let Some(start) = groups.iter().filter_map(|group| group.absences.dropped_from).min() {
        let reason = format!(
            "were skipped: calendars are limited to {ABSENCES_MAX} events; import again before that date"
        );
        import
            .skipped
            .insert(0, wire::Skipped { event: format!("events from {} onward", start.to_iso()), reason });
    }
    let mut changes = Vec::new();
    for group in groups {
        let url = source.url.as_ref().map(|url| by_url::seal(cx.deps(), url, &group.zone)).transpose()?;
        let url = url.map(|url| CalendarUrl {
            uses_user_zones: is_one_calendar && audience.zone.is_none(),
            user_agent: source.user_agent.clone(),
            doubtful_events: selection.doubtful_events.filter(|_| cx.state.has_format_7()),
            added_by: source.added_by,
            ..url
        });
        changes.push(CalendarChange {
            name: None,
            users: Some(group.users),
            absences: Some(group.absences.shared),
            url,
            filter: audience.filter.clone(),
            user_absences: group.absences.individual,
        });
    }
    Ok((changes, import))
}

/// Groups users whose time zones produce the same absences. If `is_refreshed` is set, different zones are never
/// merged, because the feed may gain all-day events later.
async fn groups_by_zone(
    cx: &RequestContext,
    selection: &Selection,
    audience: &Audience,
    is_refreshed: bool,
) -> Vec<Group> {
    let group = |zone: Zone| {
        let mut shared = selection.file.spans(&zone);
        let dropped_from = keep_earliest(&mut shared);
        Group {
            users: Vec::new(),
            absences: SelectedAbsences { shared, individual: Vec::new(), dropped_from },
            zone,
        }
    };
    let mut groups = vec![group(audience.first_zone(&cx.state))];
    // Maps each zone's name to its group's index, so that each zone is computed only once.
    let mut indexes = BTreeMap::from([(groups[0].zone.name().to_owned(), 0)]);
    for user in &audience.users {
        if !cx.state.users.contains_key(user) {
            // Add an unknown user to the first group, so that the first command fails before anything has changed.
            groups[0].users.push(*user);
            continue;
        }
        let zone = audience.zone_of(&cx.state, *user);
        let name = zone.name().to_owned();
        if !indexes.contains_key(&name) {
            tokio::task::yield_now().await;
            let new = group(zone);
            let same = groups.iter().position(|known| known.absences.shared == new.absences.shared);
            let index = same.filter(|_| !is_refreshed).unwrap_or(groups.len());
            if index == groups.len() {
                groups.push(new);
            }
            indexes.insert(name.clone(), index);
        }
        groups[indexes[&name]].users.push(*user);
    }
    groups
}

/// For each schedule that includes any of `users`, returns the periods in which everyone in a layer is absent.
pub(crate) fn absent_layers(
    cx: &RequestContext,
    users: &BTreeSet<UserId>,
) -> Result<Vec<AbsentLayer>, Error> {
    let now = cx.deps().clock.now();
    let range = Span { start: now, end: now.plus(LOOKAHEAD) };
    let view = cx.view()?;
    let schedules = users.iter().flat_map(|user| {
        cx.state.schedules.referrers(*user).filter(|schedule| schedule.includes_user(*user, now))
    });
    let schedules: BTreeMap<ScheduleId, &Arc<Schedule>> =
        schedules.map(|schedule| (schedule.id, schedule)).collect();
    let mut cost = 0_u64;
    let mut found = Vec::new();
    for schedule in schedules.into_values() {
        // Stop at the limits; `pd check` covers the remaining schedules.
        cost = cost.saturating_add(schedule.cost(range));
        if cost > COST_MAX || found.len() >= ABSENT_LAYERS_MAX {
            break;
        }
        let all = view.absent_layers(schedule, range, &Zone::named_or_utc(&schedule.time_zone));
        let schedule = Some(view.reference(schedule.id));
        found.extend(all.into_iter().map(|layer| AbsentLayer { schedule: schedule.clone(), ..layer }));
    }
    found.truncate(ABSENT_LAYERS_MAX);
    Ok(found)
}

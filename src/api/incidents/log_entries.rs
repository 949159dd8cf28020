//! Serves log entries: those of one incident, those of all incidents, or a single entry by ID. Entries that record
//! sent messages are also listed as notifications.

use std::collections::BTreeMap;

use pd_base::time::Timestamp;
use pd_domain::id::{IncidentNumber, LongId, UserId};
use pd_domain::incident::{ClosedIncident, Incident, LogEntry, LogEntryKind};
use pd_domain::user::User;
use pd_domain::user::channel::Channel;
use pd_store::archive::{Filter, Sort, SortBy};
use pd_wire::rest::envelope::{Named, One, Paged};
use pd_wire::rest::log_entry as wire;
use serde::Serialize;
use strum::VariantArray as _;

use super::LoadedIncident;
use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::view::{View, is_overview, notification_type};

/// Maximum number of entries that pagination can reach. It also caps `total` and the number of incidents that are
/// searched.
const ENTRIES_MAX: usize = 10_000;

struct EntryFilter {
    user: Option<UserId>,
    /// If set, only messages sent through one of these channels match.
    channels: Option<Vec<Channel>>,
    overview: bool,
    since: Option<Timestamp>,
    until: Option<Timestamp>,
}

impl EntryFilter {
    fn parse(cx: &RequestContext) -> Result<Self, Error> {
        Ok(Self {
            user: None,
            channels: None,
            overview: cx.query.flag("is_overview")?,
            since: cx.query.time("since")?,
            until: cx.query.time("until")?,
        })
    }

    fn matches(&self, entry: &LogEntry) -> bool {
        (!self.overview || is_overview(&entry.what))
            && self.user.is_none_or(|user| entry.users().any(|(mentioned, _)| mentioned == user))
            && self.channels.as_ref().is_none_or(|channels| {
                matches!(&entry.what, LogEntryKind::Notified { channel, .. } if channels.contains(channel))
            })
            && self.since.is_none_or(|since| since <= entry.at)
            && self.until.is_none_or(|until| entry.at < until)
    }
}

/// Lists an incident's log entries, newest first.
pub(super) async fn list_for_incident(cx: RequestContext, id: String) -> ApiResult<Paged<wire::LogEntry>> {
    let found = cx.find(&id).await?;
    let entry_filter = EntryFilter::parse(&cx)?;
    let entries = found.incident().log_entries().rev().filter(|(_, entry)| entry_filter.matches(entry));
    let (entries, page) = cx.query.page()?.take_page(entries);
    let view = cx.view_of(found.closed())?;
    let entries = entries.iter().map(|(index, entry)| view.log_entry(found.incident(), *index, entry));
    Ok(Paged::new(entries.collect(), page))
}

pub(super) async fn get(cx: RequestContext, id: String) -> ApiResult<One<wire::LogEntry>> {
    let unknown = || Error::unknown_id("log entry", &id);
    let Some(LongId::LogEntry(number, index)) = cx.long_ids()?.decode(&id) else { return Err(unknown()) };
    let found = cx.find_number(number).await?.ok_or_else(unknown)?;
    let entry = found.incident().log_entries().find(|(i, _)| *i == index);
    let (index, entry) = entry.ok_or_else(unknown)?;
    Ok(One(cx.view_of(found.closed())?.log_entry(found.incident(), index, entry)))
}

/// Lists the log entries of all incidents, newest first.
pub(super) async fn list(cx: RequestContext) -> ApiResult<Paged<wire::LogEntry>> {
    log_entries(&cx, EntryFilter::parse(&cx)?).await
}

/// Lists the log entries by or about a user, newest first.
pub(super) async fn list_for_user(cx: RequestContext, id: String) -> ApiResult<Paged<wire::LogEntry>> {
    log_entries(&cx, EntryFilter { user: Some(cx.object::<User>(&id)?.id), ..EntryFilter::parse(&cx)? }).await
}

/// Lists the notifications that were sent to page users, newest first.
pub(super) async fn notifications(cx: RequestContext) -> ApiResult<Paged<wire::ListedNotification>> {
    let kind = cx.query.get("filter");
    let is_requested = |channel: &Channel| kind.is_none_or(|kind| notification_type(*channel) == kind);
    let channels: Vec<_> = Channel::VARIANTS.iter().copied().filter(is_requested).collect();
    if channels.is_empty() {
        return Err(Error::invalid("filter: expected a notification type, such as `sms_notification`"));
    }
    let entry_filter = EntryFilter { channels: Some(channels), ..EntryFilter::parse(&cx)? };
    newest_page(&cx, entry_filter, |view, incident, index, entry| {
        view.listed_notification(incident, index, entry)
    })
    .await
}

async fn log_entries(cx: &RequestContext, entry_filter: EntryFilter) -> ApiResult<Paged<wire::LogEntry>> {
    newest_page(cx, entry_filter, |view, incident, index, entry| Some(view.log_entry(incident, index, entry)))
        .await
}

async fn newest_page<T: Named + Serialize>(
    cx: &RequestContext,
    entry_filter: EntryFilter,
    show: fn(&View<'_>, &Incident, u32, &LogEntry) -> Option<T>,
) -> ApiResult<Paged<T>> {
    let paging = cx.query.page()?;
    let mut newest = NewestEntries::new(if paging.count_total { ENTRIES_MAX } else { paging.end() + 1 });
    let mut archived = BTreeMap::new();
    // Start with the newest incidents, so that most older ones can be skipped immediately.
    for incident in cx.state.incidents.values().rev() {
        newest.add(incident, &entry_filter);
    }
    add_archived(cx, &entry_filter, &mut newest, &mut archived).await?;
    let (positions, page) = paging.take_page(newest.positions());
    let mut entries = Vec::with_capacity(positions.len());
    for (number, index) in positions {
        let found = match cx.state.incidents.get(&number) {
            Some(incident) => LoadedIncident::Live(incident.clone()),
            None => match archived.remove(&number) {
                Some(found) => found,
                None => continue,
            },
        };
        if let Some((index, entry)) = found.incident().log_entries().find(|(i, _)| *i == index) {
            entries.extend(show(&cx.view_of(found.closed())?, found.incident(), index, entry));
        }
        if found.closed().is_some() {
            archived.insert(number, found);
        }
    }
    Ok(Paged::new(entries, page))
}

/// Adds entries from archived incidents, most recently resolved first. Stops once the remaining incidents are too
/// old to contribute an entry to `newest`.
async fn add_archived(
    cx: &RequestContext,
    entry_filter: &EntryFilter,
    newest: &mut NewestEntries,
    archived: &mut BTreeMap<IncidentNumber, LoadedIncident>,
) -> Result<(), Error> {
    let filter = Filter { until: entry_filter.until, ..Filter::default() };
    let sort = Sort { by: SortBy::ResolvedAt, descending: true, then: None };
    // Every incident has at least one log entry, so reading N incidents yields at least N entries. A user or
    // channel filter can exclude entries, so read more incidents in that case.
    let max =
        if entry_filter.user.is_some() || entry_filter.channels.is_some() { ENTRIES_MAX } else { newest.max };
    let rows = cx.deps().archive.rows(&filter, sort, max).await?;
    for row in rows {
        let too_old = entry_filter.since.is_some_and(|since| row.resolved_at < since);
        if too_old || newest.is_full_after(row.resolved_at) {
            break;
        }
        if cx.state.incidents.contains_key(&row.number) {
            continue;
        }
        if let Some(closed) = cx.deps().archive.get(row.number).await?
            && closed.incident.timeline.iter().any(|entry| entry_filter.matches(entry))
        {
            newest.add(&closed.incident, entry_filter);
            let closed = ClosedIncident { events: Vec::new(), ..closed };
            archived.insert(row.number, LoadedIncident::Archived(Box::new(closed)));
        }
    }
    Ok(())
}

/// Collects the newest entries seen so far, up to `max`.
struct NewestEntries {
    max: usize,
    entries: BTreeMap<(Timestamp, IncidentNumber, u32), ()>,
}

impl NewestEntries {
    fn new(max: usize) -> Self {
        Self { max, entries: BTreeMap::new() }
    }

    fn add(&mut self, incident: &Incident, entry_filter: &EntryFilter) {
        if self.is_full_after(incident.updated_at) {
            return;
        }
        for (index, entry) in incident.log_entries().rev().filter(|(_, entry)| entry_filter.matches(entry)) {
            self.entries.insert((entry.at, incident.number, index), ());
            if self.entries.len() > self.max {
                self.entries.pop_first();
            }
        }
    }

    /// Whether `max` entries have been collected and all of them are newer than `at`.
    fn is_full_after(&self, at: Timestamp) -> bool {
        self.entries.len() >= self.max
            && self.entries.first_key_value().is_some_and(|((oldest, _, _), ())| at < *oldest)
    }

    /// Returns the incident number and index of each entry, newest first.
    fn positions(self) -> Vec<(IncidentNumber, u32)> {
        self.entries.into_keys().rev().map(|(_, number, index)| (number, index)).collect()
    }
}

//! Serves log entries: those of one incident, those of all incidents, or a single entry by ID. Entries that record
//! sent messages are also listed as notifications.

use std::cmp::Reverse;

use pd_base::time::Timestamp;
use pd_domain::id::{LongId, UserId};
use pd_domain::incident::{Incident, LogEntry, LogEntryKind};
use pd_domain::user::User;
use pd_domain::user::channel::Channel;
use pd_wire::rest::envelope::{Continuation, Named, One, Paged};
use pd_wire::rest::log_entry as wire;
use serde::Serialize;
use strum::VariantArray as _;

use super::log_search::{Position, Search};
use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::rest::listing::TeamFilter;
use crate::view::{View, is_overview, notification_type};

/// Maximum number of entries that `total` counts.
const TOTAL_MAX: usize = 10_000;

pub(super) struct EntryFilter {
    pub(super) user: Option<UserId>,
    pub(super) teams: TeamFilter,
    /// If set, only messages sent through one of these channels match.
    channels: Option<Vec<Channel>>,
    overview: bool,
    pub(super) since: Option<Timestamp>,
    pub(super) until: Option<Timestamp>,
}

impl EntryFilter {
    fn parse(cx: &RequestContext) -> Result<Self, Error> {
        Ok(Self {
            user: None,
            teams: TeamFilter::default(),
            channels: None,
            overview: cx.query.flag("is_overview")?,
            since: cx.query.time("since")?,
            until: cx.query.time("until")?,
        })
    }

    pub(super) fn matches(&self, entry: &LogEntry) -> bool {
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
    let teams = TeamFilter::parse(&cx.query, &cx.state)?;
    log_entries(&cx, EntryFilter { teams, ..EntryFilter::parse(&cx)? }).await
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
    let cursor = cx.query.get("cursor").map(Position::parse).transpose()?;
    let max = if paging.count_total { TOTAL_MAX } else { paging.end() + 1 };
    let mut search = Search::new(&cx.state, &*cx.deps().archive, &entry_filter, cursor, max);
    search.add_live();
    let stopped_at = if cx.deps().has_archive() { search.add_archived().await? } else { None };
    if let Some(stopped_at) = stopped_at {
        if cursor.is_some() {
            // The next page resumes the search and returns these entries in their proper order.
            search.discard_from(stopped_at);
        } else {
            // A client that pages by offset cannot resume the search, so return as much as the index can find.
            search.add_participations(stopped_at).await?;
        }
    }
    let (found, mut page) = paging.take_page(search.into_newest_first());

    let page_end = found.last().map(|(position, _)| *position).filter(|_| page.more);
    // Entries may be missing after the point where the search stopped, so the cursor must not pass that point.
    let next = page_end.max(stopped_at);
    let is_cut_short = stopped_at.is_some() && next == stopped_at;
    page.more |= is_cut_short && cursor.is_some();
    let continuation = Continuation {
        next_cursor: next.map(|position| position.to_string()),
        incomplete: (is_cut_short && cursor.is_none()) || (stopped_at.is_some() && paging.count_total),
    };

    let mut entries = Vec::with_capacity(found.len());
    for (position, loaded) in &found {
        let incident = loaded.incident();
        let Some(entry) = incident.log_entry(position.index) else { continue };
        if let Some(shown) = show(&cx.view_of(loaded.closed())?, incident, position.index, entry) {
            entries.push(((entry.at, incident.number, position.index), shown));
        }
    }
    // A position's time can differ from its entry's time. Within a page, use the time that the client sees.
    entries.sort_by_key(|(order, _)| Reverse(*order));
    Ok(Paged { items: entries.into_iter().map(|(_, shown)| shown).collect(), page, continuation })
}

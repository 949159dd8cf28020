//! `GET /incidents/{id}/summary`: the summary that the CLI, the TUI and the app show at the top of an incident.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::try_join_all;
use pd_domain::analysis::summary;
use pd_domain::decide::{audience_channels, audience_users};
use pd_domain::id::{IncidentNumber, LongId};
use pd_domain::incident::responder::ResponderReply;
use pd_domain::incident::{Incident, LogEntryKind, ResolveReason, Status};
use pd_store::archive::{Filter, Sort};
use pd_wire::rest::envelope::One;
use pd_wire::rest::summary::{
    AlertGroup, EarlierIncident, GroupedAlert, IncidentSummary, Participant, RecentChange,
};

use super::LoadedIncident;
use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::view::View;

const EARLIER_MAX: usize = 5;
/// Maximum number of a service's archived incidents whose titles are compared when looking for earlier occurrences.
/// The limit is needed because titles are not indexed.
const COMPARED_MAX: usize = 20;
/// How long to wait for the archive before sending the summary without archived occurrences.
const ARCHIVE_TIMEOUT: Duration = Duration::from_secs(3);

pub(super) async fn get(cx: RequestContext, id: String) -> ApiResult<One<IncidentSummary>> {
    let found = cx.find(&id).await?;
    Ok(One(summarize(&cx, &found).await?))
}

pub async fn summarize(cx: &RequestContext, found: &LoadedIncident) -> Result<IncidentSummary, Error> {
    let incident = found.incident();
    // If the archive is slow or unavailable, return the rest of the summary without archived occurrences.
    let archived = match tokio::time::timeout(ARCHIVE_TIMEOUT, archived_candidates(cx, incident)).await {
        Ok(Ok(archived)) => archived,
        Ok(Err(_)) | Err(_) => Vec::new(),
    };
    let view = cx.view_of(found.closed())?;
    let participant = |(user, contributions): (_, Vec<summary::Contribution>)| Participant {
        user: view.reference(user),
        contributions: contributions
            .into_iter()
            .map(|contribution| <&str>::from(contribution).to_owned())
            .collect(),
    };
    let mut users = audience_users(&cx.state, incident);
    // Users who are subscribed through a service or team are not sent the updates that they post themselves.
    users.retain(|user| Some(*user) != cx.token.user || incident.subscribers.contains(user));
    let mut audience = view.paged_recipients(users, incident.urgency);
    let channels = audience_channels(&cx.state, incident);
    audience.team_channels =
        channels.iter().filter_map(|id| Some(cx.state.team_channels.get(id)?.name.to_string())).collect();
    let pending = incident.responders.iter().filter(|responder| responder.reply == ResponderReply::Pending);
    let assignees = incident.assignments.iter().map(|assignment| assignment.user);
    let paged: BTreeSet<_> = assignees.chain(pending.map(|responder| responder.user)).collect();
    Ok(IncidentSummary {
        first_acknowledged_at: summary::first_acknowledgement(incident).map(|entry| entry.at.to_iso()),
        resolution: incident.resolution_note().map(ToString::to_string),
        people: summary::contributions(incident).into_iter().map(participant).collect(),
        audience,
        page_recipients: view.paged_recipients(paged, incident.urgency),
        alert_groups: summary::alert_groups(incident)
            .iter()
            .map(|group| alert_group(&view, incident, group))
            .collect(),
        changes: changes(incident),
        earlier: earlier(cx, incident, archived)?,
    })
}

fn alert_group(view: &View<'_>, incident: &Incident, group: &summary::AlertGroup<'_>) -> AlertGroup {
    let (_, first) = group.alerts[0];
    let alerts = group.alerts.iter().map(|(index, alert)| GroupedAlert {
        id: view.long_ids.encode(LongId::Alert(incident.number, *index)),
        summary: alert.summary().to_owned(),
        source: alert.digest.source.to_string(),
        is_open: alert.is_open(),
    });
    AlertGroup {
        summary: first.summary().to_owned(),
        severity: group.severity().as_str().to_owned(),
        open_count: group.open_count(),
        first_at: first.created_at.to_iso(),
        alerts: alerts.collect(),
    }
}

fn changes(incident: &Incident) -> Vec<RecentChange> {
    let changes = incident.timeline.iter().filter_map(|entry| match &entry.what {
        LogEntryKind::PrecededByChange { summary, href, made_at } => Some(RecentChange {
            summary: summary.to_string(),
            href: href.as_deref().map(str::to_owned),
            made_at: made_at.to_iso(),
        }),
        _ => None,
    });
    changes.collect()
}

/// Returns the archived incidents that may be earlier occurrences: the latest ones with the same key, and the
/// latest ones on the same service.
async fn archived_candidates(cx: &RequestContext, incident: &Incident) -> Result<Vec<LoadedIncident>, Error> {
    if !cx.deps().has_archive() {
        return Ok(Vec::new());
    }
    let archive = &cx.deps().archive;
    let newest_first = Sort { descending: true, ..Sort::default() };
    let mut filter =
        Filter { services: vec![incident.service], until: Some(incident.created_at), ..Filter::default() };
    let mut rows = archive.rows(&filter, newest_first, COMPARED_MAX).await?;
    filter.key = incident.key().cloned();
    if filter.key.is_some() && rows.len() == COMPARED_MAX {
        rows.extend(archive.rows(&filter, newest_first, EARLIER_MAX).await?);
    }
    let numbers: BTreeSet<IncidentNumber> = rows.iter().map(|row| row.number).collect();
    let numbers: Vec<_> =
        numbers.into_iter().filter(|number| !cx.state.incidents.contains_key(number)).collect();
    let mut found = Vec::new();
    for batch in numbers.chunks(EARLIER_MAX) {
        let closed = try_join_all(batch.iter().map(|number| archive.get(*number))).await?;
        for mut closed in
            closed.into_iter().flatten().filter(|closed| is_earlier_occurrence(&closed.incident, incident))
        {
            closed.events = Vec::new();
            found.push(LoadedIncident::Archived(Box::new(closed)));
        }
    }
    Ok(found)
}

fn is_earlier_occurrence(other: &Incident, incident: &Incident) -> bool {
    let has_same_key = incident.key().is_some() && other.key() == incident.key();
    let was_merged_into_it = matches!(
        other.status,
        Status::Resolved { reason: ResolveReason::Merged { into }, .. } if into == incident.number
    );
    other.number < incident.number
        && !other.is_open()
        && other.service == incident.service
        && (has_same_key || other.title == incident.title)
        && !was_merged_into_it
}

fn earlier(
    cx: &RequestContext,
    incident: &Incident,
    mut found: Vec<LoadedIncident>,
) -> Result<Vec<EarlierIncident>, Error> {
    let live = cx.state.incidents.range(..incident.number).rev().map(|(_, other)| other);
    let live = live.filter(|other| is_earlier_occurrence(other, incident)).take(EARLIER_MAX);
    found.extend(live.cloned().map(LoadedIncident::Live));
    found.sort_by_key(|other| Reverse(other.incident().number));
    found.truncate(EARLIER_MAX);
    found.iter().map(|other| Ok(earlier_incident(&cx.view_of(other.closed())?, other.incident()))).collect()
}

fn earlier_incident(view: &View<'_>, incident: &Incident) -> EarlierIncident {
    let resolution =
        incident.timeline.iter().rfind(|entry| matches!(entry.what, LogEntryKind::Resolved { .. }));
    let last_note = incident.timeline.iter().rev().find_map(|entry| match &entry.what {
        LogEntryKind::Annotated { content, .. } => Some(content),
        _ => None,
    });
    EarlierIncident {
        incident_number: incident.number.get(),
        title: incident.title.to_string(),
        created_at: incident.created_at.to_iso(),
        resolved_at: incident.status_changed_at.to_iso(),
        outcome: resolution.map_or_else(|| "Resolved".to_owned(), |entry| view.entry_text(incident, entry)),
        note: incident.resolution_note().or(last_note).map(ToString::to_string),
    }
}

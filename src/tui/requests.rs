//! API requests made on behalf of the model. Each one returns its result as a message.

mod actions;
mod oncall_data;

use std::time::Duration;

pub(super) use actions::send_action;
pub(super) use oncall_data::load_oncall_data;

use pd_base::backoff::Backoff;
use pd_client::{Client, Error, Listed};
use pd_wire::endpoint::Call;
use pd_wire::rest::alert;
use pd_wire::rest::log_entry::LogEntry;
use pd_wire::{endpoints, param};

use super::message::{Hint, Message};
use super::model::Incident;
use super::model::data::{LogLine, RESOLVED_MAX};
use super::model::detail::{Alert, TIMELINE_LINES_MAX};
use super::model::form::{Choice, ChoiceKind, TextPurpose};
use super::model::overview::{CoverRequest, Overview, read_note};
use super::model::read::Reference;
use super::model::summary::Summary;
use super::text::{clean, clean_lines};

/// Maximum number of alerts loaded for an incident.
const ALERTS_MAX: usize = 100;
/// Maximum number of objects of one kind that a chooser lists.
const CHOICES_MAX: usize = 500;
/// Backoff for retrying an action and for reconnecting to the change stream.
pub(super) const BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(30));

/// Loads the latest entries of an incident's timeline, in chronological order.
pub(super) async fn timeline(client: Client, number: u64, id: String) -> Message {
    let request = endpoints::LIST_INCIDENT_LOG_ENTRIES.call_at(&id);
    let result = client.list(&request, TIMELINE_LINES_MAX).await;
    let read = |listed: Listed<LogEntry>| {
        let mut lines: Vec<_> = listed.items.iter().filter_map(|entry| LogLine::read(entry)).collect();
        // The server returns the newest first. Reverse before the stable sort, so that entries from the same second
        // stay in order.
        lines.reverse();
        lines.sort_by_key(|line| line.at);
        for line in &mut lines {
            line.number = Some(number);
        }
        lines
    };
    Message::Timeline { number, result: result.map(read).map_err(|error| error_text(&error)) }
}

pub(super) async fn alerts(client: Client, number: u64, id: String) -> Message {
    let request = endpoints::LIST_ALERTS.call_at(&id);
    let result = client.list(&request, ALERTS_MAX).await;
    let read = |listed: Listed<alert::Alert>| listed.items.iter().map(|alert| Alert::read(alert)).collect();
    Message::Alerts { number, result: result.map(read).map_err(|error| error_text(&error)) }
}

pub(super) async fn summary(client: Client, number: u64, id: String) -> Message {
    let result = client.one(&endpoints::GET_INCIDENT_SUMMARY.call_at(&id)).await;
    Message::Summary {
        number,
        result: result.map(|response| Summary::read(&response)).map_err(|error| error_text(&error)),
    }
}

pub(super) async fn overview(client: Client) -> Message {
    let result = client.one(&endpoints::GET_OVERVIEW.call()).await;
    Message::Overview(result.map(|response| Overview::read(&response)).map_err(|error| error_text(&error)))
}

pub(super) async fn postmortem(client: Client, number: u64, id: String, zone: String) -> Message {
    let result = client.one(&endpoints::GET_POSTMORTEM.call_at(&id).with(param::TIME_ZONE, zone)).await;
    let result = result.map(|draft| clean_lines(&draft.markdown)).map_err(|error| error_text(&error));
    Message::Postmortem { number, result }
}

/// Loads recently resolved incidents. They must be fetched separately, because the change stream reports only those
/// incidents that are resolved while the client is connected.
pub(super) async fn recently_resolved(client: Client, team: Option<Reference>) -> Message {
    let request = endpoints::LIST_INCIDENTS
        .call()
        .with(param::STATUSES, "resolved")
        .with(param::DATE_RANGE, "all")
        .with(param::SORT_INCIDENTS, "resolved_at:desc");
    let result = client
        .list(&for_team(request, team.as_ref()), RESOLVED_MAX)
        .await
        .map_err(|error| error_text(&error));
    let result = result
        .map(|listed| listed.items.iter().filter_map(|incident| Incident::read(incident, None)).collect());
    Message::RecentlyResolved(result)
}

/// Loads the hint to show in a text prompt. A failure is not reported, because the prompt works without its hint.
pub(super) async fn hint(client: Client, purpose: TextPurpose) -> Message {
    let hint = match &purpose {
        TextPurpose::StatusUpdate(target) => {
            let summary = client.one(&endpoints::GET_INCIDENT_SUMMARY.call_at(&target.id)).await;
            summary.map_or(Hint::Unknown, |summary| Hint::Audience(summary.into_inner().audience))
        }
        TextPurpose::HandoffNote(schedule) => {
            let handoff = client.one(&endpoints::GET_HANDOFF.call_at(&schedule.id)).await;
            handoff.map_or(Hint::Unknown, |handoff| Hint::HandoffNote(handoff.note.as_ref().map(read_note)))
        }
        _ => Hint::Unknown,
    };
    Message::Hint { purpose, hint }
}

/// Loads the objects of the given kinds for a chooser. `me` is the ID of the current user.
pub(super) async fn choices(client: Client, kinds: &'static [ChoiceKind], me: Option<String>) -> Message {
    let mut choices = Vec::new();
    for kind in kinds {
        match list_choices(&client, *kind, me.as_deref()).await {
            Ok(listed) => choices.extend(listed),
            Err(error) => return Message::Choices { kinds, result: Err(error_text(&error)) },
        }
    }
    Message::Choices { kinds, result: Ok(choices) }
}

async fn list_choices(client: &Client, kind: ChoiceKind, me: Option<&str>) -> Result<Vec<Choice>, Error> {
    let choice = |head: &pd_wire::rest::reference::Reference, name: &str| {
        Choice::new(kind, Reference::named(head, name))
    };
    Ok(match kind {
        ChoiceKind::User => {
            let users = client.list(&endpoints::LIST_USERS.call(), CHOICES_MAX).await?.items;
            users.iter().map(|user| choice(&user.head, &user.name)).collect()
        }
        ChoiceKind::Team => {
            // The team switcher must offer every team.
            let teams = client.all(&endpoints::LIST_TEAMS.call()).await?;
            teams.iter().map(|team| choice(&team.head, &team.name)).collect()
        }
        ChoiceKind::Service => {
            let services = client.list(&endpoints::LIST_SERVICES.call(), CHOICES_MAX).await?.items;
            services.iter().map(|service| choice(&service.head, &service.name)).collect()
        }
        ChoiceKind::Policy => {
            let policies = client.list(&endpoints::LIST_POLICIES.call(), CHOICES_MAX).await?.items;
            policies.iter().map(|policy| choice(&policy.head, &policy.name)).collect()
        }
        ChoiceKind::Schedule => {
            let schedules = client.list(&endpoints::LIST_SCHEDULES.call(), CHOICES_MAX).await?.items;
            schedules.iter().map(|schedule| choice(&schedule.head, &schedule.name)).collect()
        }
        ChoiceKind::Priority => {
            let priorities = client.list(&endpoints::LIST_PRIORITIES.call(), CHOICES_MAX).await?.items;
            priorities.iter().map(|priority| choice(&priority.head, &priority.name)).collect()
        }
        ChoiceKind::CoverRequest => {
            let requests = client.list(&endpoints::LIST_COVER_REQUESTS.call(), CHOICES_MAX).await?.items;
            let open =
                requests.iter().filter(|cover| cover.status == "open" && Some(cover.user.id.as_str()) != me);
            let open = open.map(|cover| CoverRequest::read(cover));
            open.map(|request| Choice { kind, reference: request.reference(), period: Some(request.period) })
                .collect()
        }
    })
}

fn for_team<R>(request: Call<R>, team: Option<&Reference>) -> Call<R> {
    match team {
        Some(team) => request.with(param::TEAM_IDS, &team.id),
        None => request,
    }
}

/// Formats an error for display.
fn error_text(error: &Error) -> String {
    match error {
        Error::NotFound { is_unknown_path: true, .. } => {
            "this requires a server with pd 0.4.0 or later".to_owned()
        }
        other => clean(&other.to_string()),
    }
}

//! Reports who is notified after a change to an incident.
//!
//! These lookups run after the change has succeeded, so a failed lookup only makes the report shorter. The reports
//! rely on incident summaries, which PagerDuty does not provide.

use pd_client::Client;
use pd_client::names::shorten;
use pd_wire::endpoints;
use pd_wire::rest::incident::{Incident, IncidentStatus};
use pd_wire::rest::reference::Reference;
use pd_wire::rest::status_update::{Recipients, Subscriber};
use pd_wire::rest::summary::IncidentSummary;

use super::view;
use crate::output::escape;
use crate::session::Session;

/// Maximum number of names in a message.
pub(super) const NAMES_MAX: usize = 10;
/// Maximum number of incidents for which a command reports notifications. Each report costs a request, so reports
/// are skipped entirely for larger batches.
pub(super) const REPORTS_MAX: usize = 20;

pub(super) async fn summary(client: &Client, incident: &Incident) -> Option<IncidentSummary> {
    let summary = client.one(&endpoints::GET_INCIDENT_SUMMARY.call_at(&incident.head.id)).await.ok()?;
    Some(summary.into_inner())
}

pub(super) async fn subscribers(client: &Client, incident: &Incident) -> Option<Vec<Subscriber>> {
    let subscribers = client.all(&endpoints::LIST_SUBSCRIBERS.call_at(&incident.head.id)).await.ok()?;
    Some(subscribers.into_iter().map(pd_client::Typed::into_inner).collect())
}

/// Returns an indented line that says which of the incident's assignees are being paged, or an empty string if
/// there is nothing to report.
pub(super) async fn pages(session: &mut Session, client: &Client, incident: &Incident) -> String {
    if incident.hold.is_some() {
        return "  nobody is paged while the incident is held\n".to_owned();
    }
    if incident.status != IncidentStatus::Triggered {
        return format!("  nobody is paged while the incident is {}\n", escape(incident.status.as_str()));
    }
    let Some(summary) = summary(client, incident).await else { return String::new() };
    let is_assignee = |id: &str| incident.assignments.iter().any(|assignment| assignment.assignee.id == id);
    let recipients = summary.page_recipients.only(is_assignee);
    view::warn_unreachable(session, &recipients);
    if recipients.is_empty() {
        return String::new();
    }
    format!("  paging {}\n", escape(&recipients.describe(NAMES_MAX)))
}

/// Like [`pages`], for a dry run.
pub(crate) fn planned_pages(session: &mut Session, recipients: &Recipients) -> String {
    view::warn_unreachable(session, recipients);
    if recipients.is_empty() {
        return String::new();
    }
    format!("  would page {}\n", escape(&recipients.describe(NAMES_MAX)))
}

/// Returns an indented line that lists the subscribers and channels that are notified of the resolution. Returns an
/// empty string if nobody is notified.
pub(super) async fn resolution(session: &mut Session, client: &Client, incident: &Incident) -> String {
    let Some(IncidentSummary { mut audience, .. }) = summary(client, incident).await else {
        return String::new();
    };
    // Subscribers of a service or team are notified of the resolution only if they received a status update
    // earlier.
    if incident.latest_status_update.is_none() && !audience.users.is_empty() {
        let direct_subscribers = subscribers(client, incident).await.unwrap_or_default();
        audience =
            audience.only(|id| direct_subscribers.iter().any(|subscriber| subscriber.subscriber_id == id));
    }
    let resolver = incident.last_status_change_by.as_ref().map(|user| user.id.as_str());
    let audience = audience.only(|id| Some(id) != resolver);
    view::warn_unreachable(session, &audience);
    if audience.is_empty() {
        return String::new();
    }
    let channels = audience.team_channels.iter().map(|name| format!("channel {name}"));
    let users = audience.users.iter().map(|recipient| recipient.user.name().to_owned());
    format!("  notifying {}\n", list(channels.chain(users)))
}

/// Formats names as an escaped, shortened list, such as `ann, bob, and 3 more`.
pub(super) fn list(names: impl IntoIterator<Item = String>) -> String {
    escape(&shorten(names, NAMES_MAX, "more").join(", "))
}

pub(super) fn names<'a>(users: impl IntoIterator<Item = &'a Reference>) -> String {
    list(users.into_iter().map(|user| user.name().to_owned()))
}

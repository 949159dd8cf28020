//! Describes an incident's current status for a user who has replied to a message. For example:
//! `acknowledged by you at 02:15`.

use std::sync::Arc;
use std::time::Duration;

use http::{HeaderMap, Uri};
use pd_base::clock::within;
use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use pd_domain::access::actor::Agent;
use pd_domain::event::ellipsis;
use pd_domain::id::IncidentNumber;
use pd_domain::incident::{ClosedIncident, Incident, ResolveReason, Status};
use pd_domain::notification::reply::Listed;
use pd_domain::query::privacy::{Viewer, without_keys};
use pd_domain::state::State;
use pd_domain::user::User;

use crate::deps::Deps;
use crate::incidents::LoadedIncident;
use crate::rest::links::Links;
use crate::rest::query::Query;
use crate::view::View;
use crate::view::timeline_text::agent_name;

const TITLE_CHARS_MAX: usize = 60;
const ARCHIVE_TIMEOUT: Duration = Duration::from_secs(2);

/// The user who will read the status text.
pub struct Reader {
    user: Arc<User>,
    pub zone: Zone,
    links: Links,
    query: Query,
}

impl Reader {
    pub fn new(user: &Arc<User>, links: Links) -> Self {
        let zone = Zone::named_or_utc(&user.time_zone);
        let query = Query::parse(&format!("time_zone={}", zone.name().replace('+', "%2B")));
        Self { user: Arc::clone(user), zone, links, query }
    }

    /// Returns a view, or `None` if the installation is not set up. The view omits private data, because the
    /// recipient may forward the message.
    pub fn view<'a>(
        &'a self,
        deps: &'a Deps,
        state: &'a State,
        closed: Option<&'a ClosedIncident>,
    ) -> Option<View<'a>> {
        let view = View::new(deps, state, &self.links, &self.query, Viewer::anonymous())?;
        Some(View { closed, ..view })
    }

    /// Returns a copy of `view` that formats times in the reader's time zone.
    pub fn localize<'a>(&'a self, view: View<'a>) -> View<'a> {
        View { query: &self.query, ..view }
    }

    pub fn status(&self, view: &View<'_>, incident: &Incident) -> String {
        let reader_agent = Agent::User(self.user.id);
        let name = |agent: Agent| {
            if agent == reader_agent { "you".to_owned() } else { agent_name(view, incident, agent) }
        };
        let time = |at| self.time(at, view.now);
        match incident.status {
            Status::Triggered if incident.hold.is_some() => "on hold (nobody is paged)".to_owned(),
            Status::Triggered if incident.assignments.is_empty() => "not acknowledged".to_owned(),
            Status::Triggered => {
                let assigned: Vec<_> = incident
                    .assignments
                    .iter()
                    .map(|assignment| name(Agent::User(assignment.user)))
                    .collect();
                format!("not acknowledged, assigned to {}", assigned.join(", "))
            }
            Status::Acknowledged => {
                let by: Vec<_> = incident
                    .acknowledgements
                    .iter()
                    .map(|acknowledgement| name(acknowledgement.by))
                    .collect();
                let by = by.join(", ");
                if let (true, Some(until)) = (incident.snoozed, incident.unacknowledge_at) {
                    return format!("snoozed by {by} until {}", time(until));
                }
                let own = incident
                    .acknowledgements
                    .iter()
                    .find(|acknowledgement| acknowledgement.by == reader_agent);
                format!(
                    "acknowledged by {by} at {}",
                    time(own.map_or(incident.status_changed_at, |acknowledgement| acknowledgement.at))
                )
            }
            Status::Resolved { at, reason } => {
                let by = name(incident.status_changed_by);
                let at = time(at);
                match reason {
                    ResolveReason::Merged { into } => format!("merged into incident #{into} by {by} at {at}"),
                    ResolveReason::AutoResolveTimeout | ResolveReason::HeartbeatReturned => {
                        format!("resolved automatically at {at}")
                    }
                    ResolveReason::Requested
                    | ResolveReason::AlertsResolved
                    | ResolveReason::ResolvedEarlier => format!("resolved by {by} at {at}"),
                }
            }
        }
    }

    /// Formats a time as `02:15`, adding the day unless it is today.
    pub fn time(&self, at: Timestamp, now: Timestamp) -> String {
        self.zone.format_near(at, now)
    }
}

/// Why an incident cannot be shown. The text follows the incident's number in a sentence.
#[derive(Clone, Copy, Debug, thiserror::Error)]
pub(super) enum LoadError {
    #[error("is not known to this server during the database outage, and may still be paging; try again")]
    Unknown,
    #[error("was resolved and is no longer stored")]
    Expired,
    #[error("was resolved; the archive is currently unavailable")]
    ArchiveUnavailable,
}

impl LoadError {
    pub(super) fn heading(self) -> &'static str {
        match self {
            Self::Unknown => "This incident may still be paging",
            Self::Expired | Self::ArchiveUnavailable => "This incident is resolved",
        }
    }
}

/// Loads an incident from the state or from the archive.
pub(super) async fn load(
    deps: &Deps,
    state: &State,
    number: IncidentNumber,
) -> Result<LoadedIncident, LoadError> {
    if let Some(incident) = state.incidents.get(&number) {
        return Ok(LoadedIncident::Live(Arc::clone(incident)));
    }
    if !deps.has_archive() {
        return Err(LoadError::Unknown);
    }
    match within(&*deps.clock, ARCHIVE_TIMEOUT, deps.archive.get(number)).await {
        Some(Ok(Some(closed))) => Ok(LoadedIncident::Archived(Box::new(closed))),
        Some(Ok(None)) | Some(Err(_)) | None if state.outages.is_reserved(number) => Err(LoadError::Unknown),
        Some(Ok(None)) => Err(LoadError::Expired),
        Some(Err(_)) | None => Err(LoadError::ArchiveUnavailable),
    }
}

/// Returns a status line for each incident, limited to what fits in a text message.
pub(super) async fn lines(deps: &Deps, user: &Arc<User>, incidents: &Listed) -> Vec<String> {
    let state = Arc::clone(&deps.incidents.borrow());
    let links = Links::of(&deps.settings, &Uri::default(), &HeaderMap::new());
    let reader = Reader::new(user, links);
    let mut lines = Vec::new();
    for number in &incidents.first {
        lines.push(match load(deps, &state, *number).await {
            Ok(found) => {
                let incident = found.incident();
                let view = reader.view(deps, &state, found.closed());
                let status = view.map(|view| reader.status(&view, incident)).unwrap_or_default();
                format!(
                    "#{number} {}: {status}",
                    ellipsis(&without_keys(&state, &incident.title), TITLE_CHARS_MAX)
                )
            }
            Err(reason) => format!("#{number} {reason}"),
        });
    }
    if incidents.more > 0 {
        lines.push(format!("and {} more", incidents.more));
    }
    lines
}

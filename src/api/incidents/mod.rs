//! The incident endpoints, and the lookup of an incident in the state or the archive.

mod alerts;
mod amend;
pub mod briefing;
pub mod change;
mod channel;
mod create;
pub(crate) mod explanation;
pub(crate) mod explanation_text;
mod filter;
pub mod history;
mod incident_links;
pub mod incident_page;
mod list;
mod log_entries;
mod log_search;
mod merge;
pub(crate) mod merged_list;
pub(crate) mod message_preview;
mod notes;
pub mod page;
mod postmortem;
mod read;
mod responders;
mod snooze;
pub mod summary;
pub(crate) mod undo;
mod updates;

use std::sync::Arc;

use pd_domain::id::{IncidentNumber, LongId};
use pd_domain::incident::{ClosedIncident, Incident};
use pd_domain::query::access::authorization::is_involved;
use pd_domain::state::State;
use pd_store::archive::Archive;
use pd_wire::endpoints;
use pd_wire::rest::envelope::Page;
use pd_wire::rest::incident as wire;

use crate::rest::context::RequestContext;
use crate::rest::error::Error;
use crate::routes::Routes;

pub(super) fn routes() -> Routes {
    Routes::default()
        .add(endpoints::LIST_INCIDENTS, list::list)
        .add(endpoints::CREATE_INCIDENT, create::create)
        .add(endpoints::UPDATE_INCIDENTS, change::many)
        .add(endpoints::GET_INCIDENT, read::get)
        .add(endpoints::UPDATE_INCIDENT, change::one)
        .add(endpoints::SEND_PAGE, page::send)
        .add(endpoints::GET_INCIDENT_SUMMARY, summary::get)
        .add(endpoints::GET_POSTMORTEM, postmortem::get)
        .add(endpoints::LIST_INCIDENT_EVENTS, read::events)
        .add(endpoints::LIST_NOTES, notes::list)
        .add(endpoints::CREATE_NOTE, notes::create)
        .add(endpoints::UPDATE_NOTE, notes::update)
        .add(endpoints::DELETE_NOTE, notes::delete)
        .add(endpoints::SNOOZE_INCIDENTS, snooze::many)
        .add(endpoints::SNOOZE_INCIDENT, snooze::one)
        .add(endpoints::REQUEST_INCIDENT_CHANNEL, channel::request)
        .add(endpoints::MERGE_INCIDENTS, merge::merge)
        .add(endpoints::REQUEST_RESPONDERS, responders::create)
        .add(endpoints::CANCEL_RESPONDER_REQUEST, responders::cancel)
        .add(endpoints::REPLY_TO_RESPONDER_REQUEST, responders::reply_to_request)
        .add(endpoints::LIST_STATUS_UPDATES, updates::list)
        .add(endpoints::CREATE_STATUS_UPDATE, updates::create)
        .add(endpoints::LIST_SUBSCRIBERS, updates::subscribers)
        .add(endpoints::ADD_SUBSCRIBERS, updates::subscribe)
        .add(endpoints::REMOVE_SUBSCRIBERS, updates::unsubscribe)
        .add(endpoints::LIST_LINKS, incident_links::list)
        .add(endpoints::CREATE_LINK, incident_links::create)
        .add(endpoints::DELETE_LINK, incident_links::delete)
        .add(endpoints::LIST_ALERTS, alerts::list)
        .add(endpoints::UPDATE_ALERTS, alerts::put_many)
        .add(endpoints::GET_ALERT, alerts::get)
        .add(endpoints::UPDATE_ALERT, alerts::put_one)
        .add(endpoints::LIST_INCIDENT_LOG_ENTRIES, log_entries::list_for_incident)
        .add(endpoints::LIST_LOG_ENTRIES, log_entries::list)
        .add(endpoints::GET_LOG_ENTRY, log_entries::get)
        .add(endpoints::LIST_NOTIFICATIONS, log_entries::notifications)
        .add(endpoints::LIST_USER_LOG_ENTRIES, log_entries::list_for_user)
}

impl RequestContext {
    /// Finds an incident that the caller may acknowledge, resolve or snooze.
    pub(crate) async fn find_for_responder(&self, id: &str) -> Result<Arc<Incident>, Error> {
        self.require_involvement(id).await?;
        self.find_changeable(id).await
    }

    /// Fails unless the caller is a responder, or is involved in this incident. For a responder, the incident's teams
    /// are checked when the command is decided.
    pub(crate) async fn require_involvement(&self, id: &str) -> Result<(), Error> {
        if self.may_respond() {
            return Ok(());
        }
        let mut name = id.to_owned();
        if let Ok(found) = self.find(id).await {
            let incident = found.incident();
            if self.token.user.is_some_and(|user| is_involved(&self.state, user, incident)) {
                return Ok(());
            }
            if !self.state.protected(self.state.policy_teams(incident.policy)).is_empty() {
                return self.authorize_incident(incident);
            }
            name = format!("#{}", incident.number);
        }
        Err(Error::denied(format!(
            "you are not assigned to incident {name}, and your role cannot respond to other incidents"
        )))
    }
}

/// Maximum number of incidents or alerts in one request.
pub const MANY_MAX: usize = 250;

/// The pagination fields for a response to a bulk update. Such a response always has a single page.
const BULK_UPDATE_PAGE: Page = Page { limit: MANY_MAX as u32, offset: 0, more: false, total: None };

fn check_incidents<T>(incidents: &[T]) -> Result<(), Error> {
    if incidents.is_empty() {
        return Err(Error::invalid("incidents: expected at least one"));
    }
    check_count("incidents", incidents)
}

/// Rejects a list that is too long. `name` is the field that contains it.
fn check_count<T>(name: &str, list: &[T]) -> Result<(), Error> {
    if list.len() > MANY_MAX {
        return Err(Error::too_large(format!("{name}: at most {MANY_MAX} are allowed per request")));
    }
    Ok(())
}

/// An incident from the state or from the archive.
pub enum LoadedIncident {
    Live(Arc<Incident>),
    Archived(Box<ClosedIncident>),
}

impl LoadedIncident {
    async fn find(
        state: &State,
        archive: &dyn Archive,
        number: IncidentNumber,
    ) -> Result<Option<Self>, Error> {
        if let Some(incident) = state.incidents.get(&number) {
            return Ok(Some(Self::Live(incident.clone())));
        }
        Ok(archive.get(number).await?.map(|closed| Self::Archived(Box::new(closed))))
    }

    pub fn incident(&self) -> &Incident {
        match self {
            Self::Live(incident) => incident,
            Self::Archived(closed) => &closed.incident,
        }
    }

    /// Returns the archive record, or `None` if the incident is still live.
    pub fn closed(&self) -> Option<&ClosedIncident> {
        match self {
            Self::Live(_) => None,
            Self::Archived(closed) => Some(closed),
        }
    }
}

/// Returns the index of the log entry with this ID, if it belongs to this incident.
fn entry_index(cx: &RequestContext, kind: &str, incident: IncidentNumber, id: &str) -> Result<u32, Error> {
    match cx.long_ids()?.decode(id) {
        Some(LongId::LogEntry(number, entry)) if number == incident => Ok(entry),
        _ => Err(Error::unknown_id(kind, id)),
    }
}

impl RequestContext {
    fn show(&self, found: &LoadedIncident) -> Result<wire::Incident, Error> {
        Ok(self.view_of(found.closed())?.incident(found.incident()))
    }

    /// Parses an incident ID or a plain incident number.
    pub(crate) fn number(&self, id: &str) -> Result<IncidentNumber, Error> {
        let unknown = || Error::unknown_id("incident", id);
        if id.bytes().all(|b| b.is_ascii_digit()) {
            return id.parse().map(IncidentNumber::new).map_err(|_| unknown());
        }
        match self.long_ids()?.decode(id) {
            Some(LongId::Incident(number)) => Ok(number),
            Some(LongId::Alert(..) | LongId::LogEntry(..)) | None => Err(unknown()),
        }
    }

    pub async fn find(&self, id: &str) -> Result<LoadedIncident, Error> {
        let number = self.number(id)?;
        self.find_number(number).await?.ok_or_else(|| Error::unknown_id("incident", id))
    }

    pub async fn find_number(&self, number: IncidentNumber) -> Result<Option<LoadedIncident>, Error> {
        if let Some(incident) = self.state.incidents.get(&number) {
            return Ok(Some(LoadedIncident::Live(incident.clone())));
        }
        if !self.deps().has_archive() {
            let reason = format!(
                "this server does not have incident #{number}, and cannot look it up without its database"
            );
            return Err(Error::unavailable(reason, std::time::Duration::from_secs(1)));
        }
        // Read the latest version from the archive, because another server may have just added a note.
        let closed = self.deps().archive.get_latest(number).await?;
        Ok(closed.map(|closed| LoadedIncident::Archived(Box::new(closed))))
    }

    /// Finds an incident that can still be changed. Fails if the incident is archived.
    pub(crate) async fn find_changeable(&self, id: &str) -> Result<Arc<Incident>, Error> {
        match self.find(id).await? {
            LoadedIncident::Live(incident) => Ok(incident),
            LoadedIncident::Archived(closed) => Err(Error::already_resolved(format!(
                "incident #{} is resolved and archived; only notes, links and status updates can be added",
                closed.incident.number
            ))),
        }
    }
}

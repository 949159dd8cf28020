//! The resources of incidents, and how an incident is found in the state or in the archive.

mod alerts;
mod change;
mod create;
pub(crate) mod explanation;
pub(crate) mod explanation_text;
mod filter;
pub(crate) mod history;
mod incident_links;
pub(crate) mod incident_page;
mod list;
mod log_entries;
pub(crate) mod merge;
mod merging;
pub(crate) mod message_preview;
mod notes;
mod read;
mod responders;
mod snooze;
pub(crate) mod timeline_text;
pub(crate) mod undo;
mod updates;

use std::sync::Arc;

use pd_domain::access::Access::{Observe, Respond};
use pd_domain::id::{IncidentNumber, LongId};
use pd_domain::incident::{ClosedIncident, Incident};
use pd_domain::incidents::state::State;
use pd_store::archive::Archive;
use pd_wire::rest::envelope::Page;
use pd_wire::rest::incident as wire;

use super::routes::{Routes, SelfService};
use crate::rest::context::RequestContext;
use crate::rest::error::Error;

pub(super) fn routes() -> Routes {
    let oneself = SelfService::CheckedByHandler("oneself");
    Routes::default()
        .get("/incidents", Observe, list::list)
        .post("/incidents", Respond, create::create)
        .put("/incidents", Respond, change::many)
        .get("/incidents/{id}", Observe, read::get)
        .put("/incidents/{id}", Respond, change::one)
        .get("/incidents/{id}/events", Observe, read::events)
        .get("/incidents/{id}/notes", Observe, notes::list)
        .post("/incidents/{id}/notes", Respond, notes::create)
        .put("/incidents/{id}/notes/{note_id}", Respond, notes::update)
        .delete("/incidents/{id}/notes/{note_id}", Respond, notes::delete)
        .post("/incidents/snooze", Respond, snooze::many)
        .post("/incidents/{id}/snooze", Respond, snooze::one)
        .put("/incidents/{id}/merge", Respond, merging::merge)
        .post("/incidents/{id}/responder_requests", Respond, responders::create)
        .put("/incidents/{id}/responder_requests/cancel", Respond, responders::cancel)
        .put("/incidents/{id}/responder_requests/reply", Respond, responders::answer)
        .or_self(SelfService::CheckedByHandler("when one was asked"))
        .get("/incidents/{id}/status_updates", Observe, updates::list)
        .post("/incidents/{id}/status_updates", Respond, updates::create)
        .get("/incidents/{id}/status_updates/subscribers", Observe, updates::subscribers)
        .post("/incidents/{id}/status_updates/subscribers", Respond, updates::subscribe)
        .or_self(oneself)
        .post("/incidents/{id}/status_updates/unsubscribe", Respond, updates::unsubscribe)
        .or_self(oneself)
        .get("/incidents/{id}/links", Observe, incident_links::list)
        .post("/incidents/{id}/links", Respond, incident_links::create)
        .delete("/incidents/{id}/links/{link_id}", Respond, incident_links::delete)
        .get("/incidents/{id}/alerts", Observe, alerts::list)
        .put("/incidents/{id}/alerts", Respond, alerts::put_many)
        .get("/incidents/{id}/alerts/{alert_id}", Observe, alerts::get)
        .put("/incidents/{id}/alerts/{alert_id}", Respond, alerts::put_one)
        .get("/incidents/{id}/log_entries", Observe, log_entries::of_incident)
        .get("/log_entries", Observe, log_entries::list)
        .computes()
        .get("/log_entries/{id}", Observe, log_entries::get)
        .get("/notifications", Observe, log_entries::notifications)
        .computes()
        .get("/users/{id}/log_entries", Observe, log_entries::of_user)
        .computes()
}

/// Maximum number of incidents or alerts in one request.
pub(crate) const MANY_MAX: usize = 250;

/// The answer to a request that changed several has one page.
const PAGE_OF_CHANGED: Page = Page { limit: MANY_MAX as u32, offset: 0, more: false, total: None };

fn check_incidents<T>(incidents: &[T]) -> Result<(), Error> {
    if incidents.is_empty() {
        return Err(Error::invalid("incidents: expected at least one"));
    }
    check_count("incidents", incidents)
}

/// Refuses a list that is too long; `name` is its field.
fn check_count<T>(name: &str, list: &[T]) -> Result<(), Error> {
    if list.len() > MANY_MAX {
        return Err(Error::too_large(format!("{name}: more than {MANY_MAX} at once")));
    }
    Ok(())
}

/// An incident from the state or from the archive.
pub(crate) enum LoadedIncident {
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

    pub(crate) fn incident(&self) -> &Incident {
        match self {
            Self::Live(incident) => incident,
            Self::Archived(closed) => &closed.incident,
        }
    }

    /// The archived form, if it is archived.
    pub(crate) fn closed(&self) -> Option<&ClosedIncident> {
        match self {
            Self::Live(_) => None,
            Self::Archived(closed) => Some(closed),
        }
    }
}

/// The index of the log entry with this id, if it belongs to this incident.
fn entry_of(cx: &RequestContext, what: &str, incident: IncidentNumber, id: &str) -> Result<u32, Error> {
    match cx.id_key()?.decode(id) {
        Some(LongId::LogEntry(number, entry)) if number == incident => Ok(entry),
        _ => Err(Error::unknown_id(what, id)),
    }
}

impl RequestContext {
    fn show(&self, found: &LoadedIncident) -> Result<wire::Incident, Error> {
        Ok(self.view_of(found.closed())?.incident(found.incident()))
    }

    /// Parses an incident's id, or its number as people write it.
    pub(crate) fn number(&self, id: &str) -> Result<IncidentNumber, Error> {
        let unknown = || Error::unknown_id("incident", id);
        if id.bytes().all(|b| b.is_ascii_digit()) {
            return id.parse().map(IncidentNumber::new).map_err(|_| unknown());
        }
        match self.id_key()?.decode(id) {
            Some(LongId::Incident(number)) => Ok(number),
            Some(LongId::Alert(..) | LongId::LogEntry(..)) | None => Err(unknown()),
        }
    }

    pub(crate) async fn find(&self, id: &str) -> Result<LoadedIncident, Error> {
        let number = self.number(id)?;
        self.find_number(number).await?.ok_or_else(|| Error::unknown_id("incident", id))
    }

    pub(crate) async fn find_number(&self, number: IncidentNumber) -> Result<Option<LoadedIncident>, Error> {
        LoadedIncident::find(&self.state, &*self.deps().archive, number).await
    }

    /// An incident that can still be changed.
    pub(crate) async fn find_changeable(&self, id: &str) -> Result<Arc<Incident>, Error> {
        match self.find(id).await? {
            LoadedIncident::Live(incident) => Ok(incident),
            LoadedIncident::Archived(closed) => Err(Error::already_resolved(format!(
                "incident #{} is resolved and archived; it cannot be changed any more",
                closed.incident.number
            ))),
        }
    }
}

//! Changes the status of several incidents, leaving out those that the user may not change.

use std::collections::BTreeMap;

use pd_client::names::shorten;
use pd_client::{Client, Error, Typed};
use pd_wire::rest::dry_run::DryRunOutcome;
use pd_wire::rest::incident::Incident;

use super::change_status::{BulkResult, TargetStatus};
use super::view;
use crate::session::Session;

/// Maximum number of denial messages, and of incident numbers in each.
const REPORTED_MAX: usize = 10;

pub(super) struct Batch<'a> {
    client: &'a Client,
    target: TargetStatus,
    /// Whether the server skips resolved incidents instead of rejecting the request.
    if_open: bool,
    note: Option<String>,
    is_dry_run: bool,
    outcomes: Vec<DryRunOutcome>,
    /// The denied incidents, by the server's message.
    denied: BTreeMap<String, Vec<Typed<Incident>>>,
}

impl<'a> Batch<'a> {
    pub(super) fn new(client: &'a Client, target: TargetStatus, if_open: bool, result: &BulkResult) -> Self {
        Self {
            client,
            target,
            if_open,
            note: result.note.clone(),
            is_dry_run: result.dry_run,
            outcomes: Vec::new(),
            denied: BTreeMap::new(),
        }
    }

    /// Changes the permitted incidents, and adds them to `result`.
    ///
    /// # Errors
    /// Fails in the same way as [`BulkResult::change`].
    pub(super) async fn change(
        &mut self,
        session: &mut Session,
        incidents: &[Typed<Incident>],
        result: &mut BulkResult,
    ) -> Result<(), Error> {
        let submit = async |incidents: &[Typed<Incident>]| self.submit_permitted(incidents).await;
        result.change(session, incidents, |incident| &incident.head.id, submit).await
    }

    /// Reports the denied incidents, and records them and the outcome of a dry run in `result`.
    pub(super) fn finish(self, session: &mut Session, result: &mut BulkResult) {
        result.outcome = DryRunOutcome::combine(self.outcomes);
        let mut groups = Vec::from_iter(self.denied);
        if groups.len() > REPORTED_MAX {
            let rest = groups.drain(REPORTED_MAX..).flat_map(|(_, incidents)| incidents).collect();
            groups.push(("also denied; pass an incident's number to see why".to_owned(), rest));
        }
        for (message, incidents) in groups {
            let numbers =
                shorten(incidents.iter().map(|incident| view::number(incident)), REPORTED_MAX, "more");
            let error = anyhow::Error::from(Error::Auth { message, is_denied: true });
            result.record_failures(session, &ids(&incidents), &error.context(numbers.join(", ")));
        }
    }

    async fn submit_permitted(
        &mut self,
        incidents: &[Typed<Incident>],
    ) -> Result<Vec<Typed<Incident>>, Error> {
        match self.submit(incidents).await {
            Err(error) if error.is_denied() && incidents.len() > 1 => {}
            result => return result,
        }
        // Find the permitted incidents with dry runs and change them in one request, so that `pd undo` reverts all
        // of them.
        let mut permitted = Vec::new();
        let mut denied = Vec::new();
        for incident in incidents {
            match self
                .target
                .dry_run(self.client, &[&incident.head.id], self.if_open, self.note.as_deref())
                .await
            {
                Err(error) if error.is_denied() => denied.push((error.to_string(), incident.clone())),
                Err(error) if error.is_unavailable() => return Err(error),
                _ => permitted.push(incident.clone()),
            }
        }
        // If this fails, the caller retries each incident and reports the denials itself.
        let changed = if permitted.is_empty() { Vec::new() } else { self.submit(&permitted).await? };
        for (message, incident) in denied {
            self.denied.entry(message).or_default().push(incident);
        }
        Ok(changed)
    }

    async fn submit(&mut self, incidents: &[Typed<Incident>]) -> Result<Vec<Typed<Incident>>, Error> {
        let note = self.note.as_deref();
        if !self.is_dry_run {
            return self.target.submit_with_note(self.client, &ids(incidents), self.if_open, note).await;
        }
        self.outcomes.push(self.target.dry_run(self.client, &ids(incidents), self.if_open, note).await?);
        Ok(incidents.to_vec())
    }
}

pub(super) fn ids(incidents: &[Typed<Incident>]) -> Vec<&str> {
    incidents.iter().map(|incident| incident.head.id.as_str()).collect()
}

//! Moves incidents from the state to the archive some time after they were closed.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{BoxFuture, try_join_all};
use pd_base::time::Timestamp;
use pd_domain::access::actor::Agent;
use pd_domain::decide::input::Input;
use pd_domain::id::{IncidentNumber, UserId};
use pd_domain::incident::{ClosedIncident, Incident, LogEntry};
use pd_domain::state::State;
use pd_sources::events_v2::EventSizeLimit;
use tokio::sync::mpsc::error::TrySendError;

use super::Deps;
use crate::intake_journal::RawEvents;
use crate::pacer::{Error, Job, Pace};
use crate::stage::Stage;

/// Number of incidents archived per step.
const BATCH: usize = 16;

/// Maximum total size of the event bodies in an archived incident. Bodies beyond this limit are truncated to a few
/// lines. Without a limit, an incident with a thousand half-megabyte alerts would not fit in memory.
const EVENTS_BYTES_MAX: usize = 8 << 20;

/// Bytes of event bodies held in memory before they are written to the archive.
const BUFFER_BYTES: usize = 8 << 20;

/// How long to wait for the incidents stage to remove archived incidents from the state before archiving them
/// again.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(60);

pub(super) struct Archiving<I: Stage, N: Stage> {
    deps: Deps<I, N>,
    raw_events: RawEvents,
    /// The last incident reported to the stage as archived, and when.
    last_reported: Option<(IncidentNumber, u32, Timestamp)>,
}

impl<I: Stage<State = State, Input = Input>, N: Stage> Archiving<I, N> {
    pub(super) fn new(deps: Deps<I, N>) -> Self {
        let raw_events = RawEvents::new(Arc::clone(&deps.env.intakes), Arc::clone(&deps.archive));
        Self { deps, raw_events, last_reported: None }
    }

    /// Whether the stage has yet to remove the incident that was last reported as archived.
    fn stage_is_behind(&self, state: &State) -> bool {
        self.last_reported.is_some_and(|(number, revision, at)| {
            at.plus(REMOVAL_TIMEOUT) > self.deps.env.clock.now()
                && state.incidents.get(&number).is_some_and(|incident| incident.revision == revision)
        })
    }

    /// Bundles the incident with everything needed to read it without the state.
    async fn closed(&self, state: &State, incident: &Incident) -> Result<ClosedIncident, Error> {
        let addresses: BTreeSet<_> = incident.events().collect();
        let mut events = Vec::new();
        let mut size_limit = EventSizeLimit::new(EVENTS_BYTES_MAX);
        for address in addresses {
            match self.raw_events.event(address).await? {
                Some(event) => events.push(size_limit.fit(event)),
                None => {
                    tracing::warn!(%address, number = %incident.number, "cannot archive an event: event not found")
                }
            }
        }
        let service = state.services.get(&incident.service);
        let service_name =
            service.map_or_else(|| Arc::from(incident.service.to_string()), |service| service.name.clone());
        let users = referenced_users(incident);
        let users = users.into_iter().filter_map(|id| Some((id, state.user_name(id)?.clone()))).collect();
        Ok(ClosedIncident { incident: incident.clone(), service_name, users, events })
    }

    /// Archives these incidents in groups of about [`BUFFER_BYTES`]. For each group, one step reads the events and
    /// the next step writes the group to the archive.
    async fn put(&self, state: &State, batch: &[&Arc<Incident>], mut pace: Pace) -> Result<(), Error> {
        let mut remaining = batch.iter();
        while remaining.len() > 0 {
            let gathered = pace.step(async {
                let mut closed = Vec::new();
                let mut buffered_bytes = 0;
                while buffered_bytes < BUFFER_BYTES
                    && let Some(incident) = remaining.next()
                {
                    let incident = self.closed(state, incident).await?;
                    buffered_bytes += incident.events.iter().map(|event| event.body.len()).sum::<usize>();
                    closed.push(Arc::new(incident));
                }
                Ok(closed)
            });
            let closed = gathered.await?;
            pace.step(async { Ok(self.deps.archive.put(closed).await?) }).await?;
        }
        Ok(())
    }

    /// Reports an archived incident to the stage. Returns `false` if the stage's queue is full.
    fn report_archived(&mut self, incident: &Incident) -> Result<bool, Error> {
        let number = incident.number;
        let revision = incident.revision;
        match self.deps.incidents.local.try_send(Input::Archived { number, revision }) {
            Ok(()) => {
                self.last_reported = Some((number, revision, self.deps.env.clock.now()));
                Ok(true)
            }
            Err(TrySendError::Full(_)) => Ok(false),
            Err(TrySendError::Closed(_)) => Err(Error::Failed("the incidents stage has stopped".to_owned())),
        }
    }
}

impl<I: Stage<State = State, Input = Input>, N: Stage> Job for Archiving<I, N> {
    fn name(&self) -> &'static str {
        "archiving"
    }

    fn every(&self) -> Duration {
        self.deps.settings.every
    }

    fn round<'a>(&'a mut self, pace: &'a mut Pace) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            let state = Arc::clone(&self.deps.incidents.replica.borrow().state);
            if self.stage_is_behind(&state) {
                pace.waits_for("the incidents stage to remove archived incidents");
                return Ok(());
            }
            let cutoff = self.deps.env.clock.now().minus(self.deps.settings.incidents);
            let mut due = state
                .to_archive
                .iter()
                .take_while(|(at, _)| *at <= cutoff)
                .filter_map(|(_, n)| state.incidents.get(n));
            loop {
                let batches: Vec<Vec<_>> = (0..pace.concurrency())
                    .map(|_| due.by_ref().take(BATCH).collect())
                    .take_while(|batch: &Vec<_>| !batch.is_empty())
                    .collect();
                if batches.is_empty() {
                    return Ok(());
                }
                try_join_all(batches.iter().map(|batch| self.put(&state, batch, pace.clone()))).await?;
                for incident in batches.into_iter().flatten() {
                    if !self.report_archived(incident)? {
                        pace.waits_for("the incidents stage to catch up");
                        return Ok(());
                    }
                }
            }
        })
    }
}

/// Returns all users that an incident refers to.
fn referenced_users(incident: &Incident) -> BTreeSet<UserId> {
    let acknowledged = incident.acknowledgements.iter().map(|acknowledgement| acknowledgement.by);
    let requested = incident.responders.iter().map(|responder| responder.requested_by);
    let agents = std::iter::once(incident.status_changed_by).chain(acknowledged).chain(requested);
    let mut users: BTreeSet<UserId> = agents.filter_map(Agent::user).collect();
    users.extend(incident.assignments.iter().map(|assignment| assignment.user));
    users.extend(incident.escalation.pages.iter().map(|page| page.user));
    users.extend(incident.responders.iter().map(|responder| responder.user));
    users.extend(incident.subscribers.iter().copied());
    users.extend(incident.timeline.iter().flat_map(LogEntry::users).map(|(user, _)| user));
    users
}

//! Gets updates from a server that has no event stream. It polls at a fixed interval and compares each result with
//! the previous one.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use pd_base::time::Timestamp;
use pd_client::{Client, Error, Typed};
use pd_wire::rest::incident::{Incident, IncidentStatus};
use pd_wire::rest::log_entry::LogEntry;
use pd_wire::{endpoints, param};

use super::{ConnectionChange, POLL_INTERVAL, SeenIds, Update, UpdateFilter};

/// Maximum numbers of open incidents and new timeline entries to fetch per poll.
const INCIDENTS_MAX: usize = 1_000;
const ENTRIES_MAX: usize = 500;
/// Maximum number of closed incidents fetched per poll.
const CLOSED_MAX: usize = 50;

#[derive(Debug)]
pub(super) struct Poller {
    filter: UpdateFilter,
    /// The open incidents, keyed by ID. If the filter selects a single incident, only that incident is tracked.
    known: BTreeMap<String, Typed<Incident>>,
    seen: SeenIds,
    /// Time of the newest entry seen.
    since: Option<String>,
    is_started: bool,
    offline_since: Option<Timestamp>,
    next_at: Option<Duration>,
    ready: VecDeque<Update>,
}

impl Poller {
    pub(super) fn new(filter: UpdateFilter) -> Self {
        Self {
            filter,
            known: BTreeMap::new(),
            seen: SeenIds::default(),
            since: None,
            is_started: false,
            offline_since: None,
            next_at: None,
            ready: VecDeque::new(),
        }
    }

    pub(super) async fn next(&mut self, client: &Client) -> Result<Update, Error> {
        let clock = client.clock().clone();
        loop {
            if let Some(update) = self.ready.pop_front() {
                return Ok(update);
            }
            if let Some(at) = self.next_at {
                clock.sleep(at.saturating_sub(clock.monotonic())).await;
            }
            self.next_at = Some(clock.monotonic() + POLL_INTERVAL);
            match self.poll_once(client).await {
                Ok(()) => {
                    if let Some(since) = self.offline_since.take() {
                        self.ready.push_front(ConnectionChange::Online { since }.into());
                    }
                }
                Err(error) if !error.is_unavailable() || !self.is_started => return Err(error),
                Err(error) if self.offline_since.is_none() => {
                    let since = clock.now();
                    self.offline_since = Some(since);
                    let reason = error.to_string();
                    self.ready.push_back(ConnectionChange::Offline { since, reason }.into());
                }
                Err(_) => {}
            }
        }
    }

    async fn poll_once(&mut self, client: &Client) -> Result<(), Error> {
        if !self.is_started {
            self.ready.push_back(Update::Reset);
        }
        if self.filter.incidents {
            self.incidents(client).await?;
        }
        if self.filter.entries {
            self.entries(client).await?;
        }
        if !std::mem::replace(&mut self.is_started, true) {
            self.ready.push_back(Update::Synced);
        }
        Ok(())
    }

    async fn incidents(&mut self, client: &Client) -> Result<(), Error> {
        if let Some(id) = self.filter.incident_id.clone() {
            let incident = client.incident(&id).await?;
            self.observe(id, incident);
            return Ok(());
        }
        let request = endpoints::LIST_INCIDENTS
            .call()
            .with(param::STATUSES, "triggered")
            .with(param::STATUSES, "acknowledged")
            .with(param::DATE_RANGE, "all")
            .with(param::SORT_INCIDENTS, "incident_number:desc");
        let listed = client.list::<Incident>(&request, INCIDENTS_MAX).await?.items;
        let mut gone: BTreeMap<String, ()> = self.known.keys().map(|id| (id.clone(), ())).collect();
        for incident in listed {
            let id = incident.head.id.clone();
            gone.remove(&id);
            self.observe(id, incident);
        }
        for id in gone.into_keys().take(CLOSED_MAX) {
            match client.incident(&id).await {
                Ok(incident) if incident.status == IncidentStatus::Resolved => {
                    self.known.remove(&id);
                    self.ready.push_back(Update::Incident(Box::new(incident)));
                }
                Ok(incident) => self.observe(id, incident),
                Err(Error::NotFound { .. }) => _ = self.known.remove(&id),
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    fn observe(&mut self, id: String, incident: Typed<Incident>) {
        if self.known.get(&id) != Some(&incident) {
            self.known.insert(id, incident.clone());
            self.ready.push_back(Update::Incident(Box::new(incident)));
        }
    }

    /// Polls for new timeline entries. The first poll only establishes a starting point, and leaves earlier entries
    /// for the caller to fetch.
    async fn entries(&mut self, client: &Client) -> Result<(), Error> {
        let mut request = crate::incidents::log::request(self.filter.incident_id.as_deref());
        if let Some(since) = &self.since {
            request = request.with(param::SINCE, since);
        }
        let limit = if self.is_started { ENTRIES_MAX } else { 100 };
        let listed = client.list::<LogEntry>(&request, limit).await?.items;
        for entry in listed.into_iter().rev() {
            if self.since.as_deref().is_none_or(|since| since < entry.created_at.as_str()) {
                self.since = Some(entry.created_at.clone());
            }
            if self.seen.add(&entry.head.id) && self.is_started {
                self.ready.push_back(Update::Entry(Box::new(entry)));
            }
        }
        if self.since.is_none() {
            self.since = Some(client.clock().now().to_iso());
        }
        Ok(())
    }
}

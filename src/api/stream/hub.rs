//! The task that detects changes and sends them to all clients.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use pd_base::clock::{SharedClock, within};
use pd_base::time::Timestamp;
use pd_domain::id::ServiceId;
use pd_domain::query::on_call::{OnCallEntry, OnCallQuery, on_call_entries};
use pd_domain::span::Span;
use pd_domain::state::State;
use pd_store::journal;
use pd_wire::rest::envelope::{Many, One};
use pd_wire::rest::service::Service;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::changes::Changes;
use super::frames::{self, CHUNK_BYTES, EventRenderer, Frames, Item, single_event};
use super::history::ChangeHistory;
use super::position::Position;
use super::reader::{QueueReceiver, QueueSender, queue};
use super::traffic::Traffic;
use super::{SubscribeQueue, SubscribeRequest};
use crate::deps::Deps;
use crate::rest::links::Links;
use crate::rest::query::Query;
use crate::server::status;
use crate::services::last_incidents;

/// Minimum interval between updates. Changes within one interval are batched.
const UPDATE_INTERVAL: Duration = Duration::from_millis(100);
/// Minimum interval between updates when no clients are connected. Changes are still recorded in the history, in
/// case a client reconnects later.
const IDLE_UPDATE_INTERVAL: Duration = Duration::from_secs(1);
/// How often the process status is sent.
const STATUS_INTERVAL: Duration = Duration::from_secs(5);
/// Minimum interval between refreshes of the service and on-call data when that data has changed.
const REFRESH_MIN: Duration = Duration::from_secs(2);
/// Age at which the service and on-call data is refreshed even if nothing has changed.
const REFRESH_MAX: Duration = Duration::from_secs(10);
/// Number of log entries that a new client receives.
const INITIAL_ENTRIES: usize = 200;

/// Timeout for the archive query in one refresh.
const ARCHIVE_TIMEOUT: Duration = Duration::from_secs(1);
/// How long to avoid the archive after a query fails.
const ARCHIVE_PAUSE: Duration = Duration::from_secs(60);

/// The initial data and the live feed for a newly accepted client.
#[derive(Debug)]
pub(super) struct StreamStart {
    pub(super) resumed: bool,
    /// The position up to which `first` and `backlog` are complete.
    pub(super) at: Position,
    /// Pre-rendered events, which are sent first.
    pub(super) first: VecDeque<Bytes>,
    /// Objects that are sent next, each rendered from the state at the time of sending.
    pub(super) backlog: Vec<Item>,
    /// Changes from position `at` onward.
    pub(super) live: QueueReceiver,
}

/// Clients that used the same base URL, and therefore receive the same bytes.
#[derive(Debug, Default)]
struct SubscriberGroup {
    readers: Vec<QueueSender>,
    services: Bytes,
    oncalls: Bytes,
}

impl SubscriberGroup {
    fn send(&mut self, bytes: &Bytes) {
        if !bytes.is_empty() {
            self.readers.retain(|reader| reader.send(bytes));
        }
    }
}

pub struct Hub {
    parts: Deps,
    clock: SharedClock,
    subscribe_queue: SubscribeQueue,
    incidents: watch::Receiver<Arc<State>>,
    /// The position up to which changes have been sent. `state` is the state at that position.
    at: Position,
    state: Arc<State>,
    history: ChangeHistory,
    traffic: Traffic,
    sent_traffic: Vec<u64>,
    groups: BTreeMap<Links, SubscriberGroup>,
    /// Whether the state has changed since the last comparison.
    changed: bool,
    /// The earliest time for the next comparison.
    next_check_at: Duration,
    tick_at: Duration,
    /// Whether the service or on-call data may differ from what was last sent.
    stale: bool,
    refreshed_at: Option<Duration>,
    on_call: Vec<OnCallEntry>,
    /// When the latest incident of each service was opened.
    last_incidents: BTreeMap<ServiceId, Option<Timestamp>>,
    /// The earliest time at which the archive may be queried again.
    next_archive_query_at: Duration,
    query: Query,
}

impl Hub {
    pub fn new(deps: Deps, subscribe_queue: SubscribeQueue) -> Self {
        let current = deps.state_reader.current();
        Self {
            clock: Arc::clone(&deps.clock),
            incidents: deps.incidents.clone(),
            at: Position { epoch: epoch(&current.state), next_slot: current.next_slot },
            state: current.state,
            history: ChangeHistory::default(),
            traffic: Traffic::new(deps.clock.now()),
            sent_traffic: Vec::new(),
            groups: BTreeMap::new(),
            // Start with a check, to pick up anything that changes before the hub runs.
            changed: true,
            next_check_at: Duration::ZERO,
            tick_at: Duration::ZERO,
            stale: true,
            refreshed_at: None,
            on_call: Vec::new(),
            last_incidents: BTreeMap::new(),
            next_archive_query_at: Duration::ZERO,
            query: Query::default(),
            subscribe_queue,
            parts: deps,
        }
    }

    /// Runs until shutdown, which closes all connections.
    pub async fn run(mut self, shutdown: CancellationToken) {
        tokio::select! {
            biased;
            () = shutdown.cancelled() => {}
            () = self.serve() => {}
        }
    }

    async fn serve(&mut self) {
        loop {
            let now = self.clock.monotonic();
            let check_in = self.next_check_at.saturating_sub(now);
            let tick_in = self.tick_at.saturating_sub(now);
            tokio::select! {
                request = self.subscribe_queue.0.recv() => match request {
                    Some(request) => self.accept(request).await,
                    None => return,
                },
                result = self.incidents.changed(), if !self.changed => match result {
                    Ok(()) => self.changed = true,
                    Err(_) => return,
                },
                () = self.clock.sleep(check_in), if self.changed => self.check().await,
                () = self.clock.sleep(tick_in), if self.has_clients() => self.tick().await,
            }
        }
    }

    fn has_clients(&self) -> bool {
        !self.groups.is_empty()
    }

    /// Detects changes and sends them to clients.
    async fn check(&mut self) {
        self.changed = false;
        self.next_check_at =
            self.clock.monotonic() + if self.has_clients() { UPDATE_INTERVAL } else { IDLE_UPDATE_INTERVAL };
        let current = self.parts.state_reader.current();
        let at = Position { epoch: epoch(&current.state), next_slot: current.next_slot };
        if at == self.at {
            return;
        }
        if at.epoch != self.at.epoch || at.next_slot < self.at.next_slot || self.state.account.is_none() {
            // The history has diverged, so earlier event IDs are meaningless. Disconnect all clients; they receive
            // the full state when they reconnect.
            self.history.clear();
            self.groups.clear();
            self.at = at;
            self.state = current.state;
            self.stale = true;
            return;
        }
        let changes = Changes::between(&self.state, &current.state);
        self.history.push(self.at.next_slot, at.next_slot, &changes, self.parts.clock.now());
        self.traffic.add(self.parts.clock.now(), changes.events);
        self.stale |= changes.services || changes.oncalls;
        if !self.state.tokens.ptr_eq(&current.state.tokens) {
            // Wake the readers, so that a reader whose token was revoked disconnects immediately.
            self.groups.values_mut().for_each(|group| group.send(&super::reader::KEEP_ALIVE));
        }
        self.at = at;
        self.state = current.state;
        self.send_changes(&changes).await;
        if self.stale && self.has_clients() && self.is_refresh_older_than(REFRESH_MIN) {
            self.refresh().await;
        }
    }

    async fn send_changes(&mut self, changes: &Changes) {
        if changes.len() == 0 {
            return;
        }
        for (links, group) in &mut self.groups {
            let Some(renderer) = EventRenderer::new(&self.parts, &self.state, links, &self.query) else {
                continue;
            };
            let mut frames = Frames::default();
            for item in frames::items(changes) {
                renderer.add(&mut frames, item);
                if frames.len() >= CHUNK_BYTES {
                    group.send(&frames.take());
                    // An alert storm produces a lot of output, so let other tasks run, especially the readers.
                    tokio::task::yield_now().await;
                }
            }
            frames.end_at(self.at);
            group.send(&frames.finish());
        }
        self.drop_disconnected();
    }

    /// Sends the process status, and any data that changes with the passage of time.
    async fn tick(&mut self) {
        self.tick_at = self.clock.monotonic() + STATUS_INTERVAL;
        self.drop_disconnected();
        let traffic = self.traffic.per_minute(self.parts.clock.now());
        let mut frames = Frames::default();
        frames.add("status", &One(status::report(&self.parts, &self.state)));
        if self.sent_traffic != traffic {
            frames.add("traffic", &events(&traffic));
            self.sent_traffic = traffic;
        }
        let bytes = frames.finish();
        self.groups.values_mut().for_each(|group| group.send(&bytes));
        if self.stale || self.is_refresh_older_than(REFRESH_MAX) {
            self.refresh().await;
        }
        self.drop_disconnected();
    }

    fn is_refresh_older_than(&self, age: Duration) -> bool {
        let now = self.clock.monotonic();
        self.refreshed_at.is_none_or(|at| now.saturating_sub(at) >= age)
    }

    /// Refreshes the service and on-call data, and sends it to the clients whose copy is out of date.
    async fn refresh(&mut self) {
        self.refreshed_at = Some(self.clock.monotonic());
        let now = self.parts.clock.now();
        self.on_call = on_call_entries(
            &self.state,
            &OnCallQuery {
                users: Vec::new(),
                policies: Vec::new(),
                schedules: Vec::new(),
                range: Span { start: now, end: now },
                first_only: false,
            },
        );
        self.find_last_incidents().await;
        self.stale = false;
        let mut groups = std::mem::take(&mut self.groups);
        for (links, group) in &mut groups {
            let Some((services, oncalls)) = self.summary_events(links) else { continue };
            for (old, new) in [(&mut group.services, services), (&mut group.oncalls, oncalls)] {
                if *old != new {
                    *old = new.clone();
                    group.readers.retain(|reader| reader.send(&new));
                }
            }
        }
        self.groups = groups;
    }

    /// Renders the `services` and `oncalls` events.
    fn summary_events(&self, links: &Links) -> Option<(Bytes, Bytes)> {
        let renderer = EventRenderer::new(&self.parts, &self.state, links, &self.query)?;
        let view = renderer.view();
        let mut services: Vec<_> = self.state.services.values().collect();
        services.sort_by_key(|service| (service.created_at, service.id));
        let last = |id| self.last_incidents.get(&id).copied().flatten();
        let services = services.into_iter().map(|service| {
            let last_incident_timestamp = last(service.id).map(Timestamp::to_iso);
            Service { last_incident_timestamp, ..view.service(service) }
        });
        let oncalls = self.on_call.iter().map(|entry| view.oncall(entry, None));
        Some((
            single_event("services", &Many(services.collect())),
            single_event("oncalls", &Many(oncalls.collect())),
        ))
    }

    /// Finds out when each service's latest incident was opened. If a service has no incident in the state, the
    /// archive is queried and the result is cached.
    async fn find_last_incidents(&mut self) {
        let state = &self.state;
        self.last_incidents.retain(|id, _| state.services.contains_key(id));
        let (last, mut missing) = last_incidents(state, state.services.keys().copied().collect());
        self.last_incidents.extend(last.into_iter().map(|(id, at)| (id, Some(at))));
        missing.retain(|id| !self.last_incidents.contains_key(id));
        let now = self.clock.monotonic();
        if now < self.next_archive_query_at {
            return;
        }
        let clock = Arc::clone(&self.clock);
        let query_archive = async {
            let missing: Vec<ServiceId> = missing.into_iter().collect();
            let found = self.parts.archive.latest(&missing).await?;
            self.last_incidents.extend(missing.into_iter().map(|id| (id, found.get(&id).copied())));
            Ok::<_, journal::Error>(())
        };
        // A slow archive must not delay sending changes.
        if !matches!(within(&*clock, ARCHIVE_TIMEOUT, query_archive).await, Some(Ok(()))) {
            self.next_archive_query_at = now + ARCHIVE_PAUSE;
        }
    }

    /// Accepts a client, unless the connection limit has been reached.
    async fn accept(&mut self, request: SubscribeRequest) {
        self.check().await;
        self.drop_disconnected();
        let readers: usize = self.groups.values().map(|group| group.readers.len()).sum();
        if readers >= self.parts.settings.streams_max {
            // The client may have disconnected already.
            let _ = request.reply.send(None);
            return;
        }
        if self.stale || self.is_refresh_older_than(REFRESH_MAX) {
            self.refresh().await;
        }
        if !self.groups.contains_key(&request.links) {
            let (services, oncalls) = self.summary_events(&request.links).unwrap_or_default();
            self.groups
                .insert(request.links.clone(), SubscriberGroup { readers: Vec::new(), services, oncalls });
        }
        let resume = request.resume.filter(|position| position.epoch == self.at.epoch);
        let missed = resume.and_then(|position| self.history.since(position.next_slot, self.at.next_slot));
        let resumed = missed.is_some();
        let to_send = missed.unwrap_or_else(|| frames::initial_changes(&self.state, INITIAL_ENTRIES));
        let traffic = self.traffic.per_minute(self.parts.clock.now());
        if readers == 0 {
            self.tick_at = self.clock.monotonic() + STATUS_INTERVAL;
            self.sent_traffic.clone_from(&traffic);
        }
        let status = single_event("status", &One(status::report(&self.parts, &self.state)));
        let Some(group) = self.groups.get_mut(&request.links) else { return };
        let (sender, live) = queue();
        let first = [
            group.services.clone(),
            group.oncalls.clone(),
            status,
            single_event("traffic", &events(&traffic)),
        ];
        let first = first.into_iter().filter(|bytes| !bytes.is_empty()).collect();
        let backlog = frames::items(&to_send).collect();
        let start = StreamStart { resumed, at: self.at, first, backlog, live };
        if request.reply.send(Some(start)).is_ok() {
            group.readers.push(sender);
        }
    }

    fn drop_disconnected(&mut self) {
        self.groups.retain(|_, group| {
            group.readers.retain(|reader| !reader.is_closed());
            !group.readers.is_empty()
        });
    }
}

impl std::fmt::Debug for Hub {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Hub").field("at", &self.at).field("faces", &self.groups.len()).finish_non_exhaustive()
    }
}

fn epoch(state: &State) -> u32 {
    state.account.as_ref().map_or(0, |account| account.epoch)
}

fn events(traffic: &[u64]) -> pd_wire::stream::Traffic {
    pd_wire::stream::Traffic { events: traffic.to_vec() }
}

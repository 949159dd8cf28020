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

/// Minimum interval between updates; changes in between are sent together.
const UPDATE_INTERVAL: Duration = Duration::from_millis(100);
/// The same without clients: changes are only recorded for those that reconnect.
const IDLE_UPDATE_INTERVAL: Duration = Duration::from_secs(1);
/// Interval of the process's status.
const STATUS_INTERVAL: Duration = Duration::from_secs(5);
/// Minimum age of services and on-call data before they are refreshed: when something has changed, and when only time
/// has passed.
const REFRESH_MIN: Duration = Duration::from_secs(2);
const REFRESH_MAX: Duration = Duration::from_secs(10);
/// Number of log entries that a new client gets.
const INITIAL_ENTRIES: usize = 200;

/// How long the archive may take for one refresh, and how long it is not used after a failure.
const ARCHIVE_TIMEOUT: Duration = Duration::from_secs(1);
const ARCHIVE_PAUSE: Duration = Duration::from_secs(60);

/// What an accepted client is sent, and from where.
#[derive(Debug)]
pub(super) struct StreamStart {
    pub(super) resumed: bool,
    /// The position up to which `first` and `backlog` are complete.
    pub(super) at: Position,
    /// Sent first.
    pub(super) first: VecDeque<Bytes>,
    /// Sent next, as the objects are then.
    pub(super) backlog: Vec<Item>,
    /// Changes from that position on.
    pub(super) live: QueueReceiver,
}

/// Clients that used the same URL, and so are sent the same bytes.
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
    /// The position up to which changes were sent; `state` is the state there.
    at: Position,
    state: Arc<State>,
    history: ChangeHistory,
    traffic: Traffic,
    sent_traffic: Vec<u64>,
    groups: BTreeMap<Links, SubscriberGroup>,
    /// The state has changed since the last comparison.
    changed: bool,
    /// When the next comparison may be made.
    next_check_at: Duration,
    tick_at: Duration,
    /// Services or on-call data may differ from what was sent.
    stale: bool,
    refreshed_at: Option<Duration>,
    on_call: Vec<OnCallEntry>,
    /// When the latest incident of each service was opened.
    last_incidents: BTreeMap<ServiceId, Option<Timestamp>>,
    /// When the archive may be used again.
    next_archive_query_at: Duration,
    query: Query,
}

impl Hub {
    pub fn new(parts: Deps, joins: SubscribeQueue) -> Self {
        let moment = parts.state_reader.current();
        Self {
            clock: Arc::clone(&parts.clock),
            incidents: parts.incidents.clone(),
            at: Position { epoch: epoch(&moment.state), next_slot: moment.next_slot },
            state: moment.state,
            history: ChangeHistory::default(),
            traffic: Traffic::new(parts.clock.now()),
            sent_traffic: Vec::new(),
            groups: BTreeMap::new(),
            // Detects what changed meanwhile.
            changed: true,
            next_check_at: Duration::ZERO,
            tick_at: Duration::ZERO,
            stale: true,
            refreshed_at: None,
            on_call: Vec::new(),
            last_incidents: BTreeMap::new(),
            next_archive_query_at: Duration::ZERO,
            query: Query::default(),
            subscribe_queue: joins,
            parts,
        }
    }

    /// Runs until the shutdown, which ends all connections.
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
            let (look_in, tick_in) =
                (self.next_check_at.saturating_sub(now), self.tick_at.saturating_sub(now));
            tokio::select! {
                join = self.subscribe_queue.0.recv() => match join {
                    Some(join) => self.accept(join).await,
                    None => return,
                },
                seen = self.incidents.changed(), if !self.changed => match seen {
                    Ok(()) => self.changed = true,
                    Err(_) => return,
                },
                () = self.clock.sleep(look_in), if self.changed => self.check().await,
                () = self.clock.sleep(tick_in), if self.has_clients() => self.tick().await,
            }
        }
    }

    fn has_clients(&self) -> bool {
        !self.groups.is_empty()
    }

    /// Detects changes, and sends them.
    async fn check(&mut self) {
        self.changed = false;
        self.next_check_at =
            self.clock.monotonic() + if self.has_clients() { UPDATE_INTERVAL } else { IDLE_UPDATE_INTERVAL };
        let moment = self.parts.state_reader.current();
        let at = Position { epoch: epoch(&moment.state), next_slot: moment.next_slot };
        if at == self.at {
            return;
        }
        if at.epoch != self.at.epoch || at.next_slot < self.at.next_slot || self.state.account.is_none() {
            // A different history, in which earlier event ids mean nothing: clients that reconnect get everything.
            self.history.clear();
            self.groups.clear();
            (self.at, self.state, self.stale) = (at, moment.state, true);
            return;
        }
        let changes = Changes::between(&self.state, &moment.state);
        self.history.push(self.at.next_slot, at.next_slot, &changes);
        self.traffic.add(self.parts.clock.now(), changes.events);
        self.stale |= changes.services || changes.oncalls;
        if !self.state.tokens.ptr_eq(&moment.state.tokens) {
            // Wakes the readers, so that those whose token is revoked end now.
            self.groups.values_mut().for_each(|group| group.send(&super::reader::KEEP_ALIVE));
        }
        (self.at, self.state) = (at, moment.state);
        self.send_changes(&changes).await;
        if self.stale && self.has_clients() && self.is_refresh_older_than(REFRESH_MIN) {
            self.refresh().await;
        }
    }

    async fn send_changes(&mut self, changes: &Changes) {
        if changes.len() == 0 {
            return;
        }
        for (links, face) in &mut self.groups {
            let Some(shower) = EventRenderer::new(&self.parts, &self.state, links, &self.query) else {
                continue;
            };
            let mut frames = Frames::default();
            for item in frames::items(changes) {
                shower.add(&mut frames, item);
                if frames.len() >= CHUNK_BYTES {
                    face.send(&frames.take());
                    // An alert storm has much to write: let other tasks run, the readers first.
                    tokio::task::yield_now().await;
                }
            }
            frames.end_at(self.at);
            face.send(&frames.finish());
        }
        self.drop_disconnected();
    }

    /// Sends the process's status, and what has changed with time alone.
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
        self.groups.values_mut().for_each(|face| face.send(&bytes));
        if self.stale || self.is_refresh_older_than(REFRESH_MAX) {
            self.refresh().await;
        }
        self.drop_disconnected();
    }

    fn is_refresh_older_than(&self, ago: Duration) -> bool {
        let now = self.clock.monotonic();
        self.refreshed_at.is_none_or(|at| now.saturating_sub(at) >= ago)
    }

    /// Refreshes services and on-call data, and sends them to clients that have others.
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
        let mut faces = std::mem::take(&mut self.groups);
        for (links, face) in &mut faces {
            let Some((services, oncalls)) = self.summary_events(links) else { continue };
            for (old, new) in [(&mut face.services, services), (&mut face.oncalls, oncalls)] {
                if *old != new {
                    *old = new.clone();
                    face.readers.retain(|reader| reader.send(&new));
                }
            }
        }
        self.groups = faces;
    }

    /// The events with the services and with who is on call.
    fn summary_events(&self, links: &Links) -> Option<(Bytes, Bytes)> {
        let shower = EventRenderer::new(&self.parts, &self.state, links, &self.query)?;
        let view = shower.view();
        let mut services: Vec<_> = self.state.services.values().collect();
        services.sort_by_key(|service| (service.created_at, service.id));
        let last = |id| self.last_incidents.get(&id).copied().flatten();
        let services = services.into_iter().map(|service| {
            let last_incident_timestamp = last(service.id).map(Timestamp::to_iso);
            Service { last_incident_timestamp, ..view.service(service) }
        });
        let oncalls = self.on_call.iter().map(|serving| view.oncall(serving, None));
        Some((
            single_event("services", &Many(services.collect())),
            single_event("oncalls", &Many(oncalls.collect())),
        ))
    }

    /// Queries the archive once for each service that has no incident in the state.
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
        let asked = async {
            let missing: Vec<ServiceId> = missing.into_iter().collect();
            let found = self.parts.archive.latest(&missing).await?;
            self.last_incidents.extend(missing.into_iter().map(|id| (id, found.get(&id).copied())));
            Ok::<_, journal::Error>(())
        };
        // Changes must not wait for a slow archive.
        if !matches!(within(&*clock, ARCHIVE_TIMEOUT, asked).await, Some(Ok(()))) {
            self.next_archive_query_at = now + ARCHIVE_PAUSE;
        }
    }

    /// Accepts a client, if there is room.
    async fn accept(&mut self, join: SubscribeRequest) {
        self.check().await;
        self.drop_disconnected();
        let readers: usize = self.groups.values().map(|face| face.readers.len()).sum();
        if readers >= self.parts.settings.streams_max {
            // The client may have disconnected already.
            let _ = join.reply.send(None);
            return;
        }
        if self.stale || self.is_refresh_older_than(REFRESH_MAX) {
            self.refresh().await;
        }
        if !self.groups.contains_key(&join.links) {
            let (services, oncalls) = self.summary_events(&join.links).unwrap_or_default();
            self.groups
                .insert(join.links.clone(), SubscriberGroup { readers: Vec::new(), services, oncalls });
        }
        let resume = join.resume.filter(|position| position.epoch == self.at.epoch);
        let missed = resume.and_then(|position| self.history.since(position.next_slot, self.at.next_slot));
        let resumed = missed.is_some();
        let unknown = missed.unwrap_or_else(|| frames::initial_changes(&self.state, INITIAL_ENTRIES));
        let traffic = self.traffic.per_minute(self.parts.clock.now());
        if readers == 0 {
            self.tick_at = self.clock.monotonic() + STATUS_INTERVAL;
            self.sent_traffic.clone_from(&traffic);
        }
        let status = single_event("status", &One(status::report(&self.parts, &self.state)));
        let Some(face) = self.groups.get_mut(&join.links) else { return };
        let (outlet, live) = queue();
        let first =
            [face.services.clone(), face.oncalls.clone(), status, single_event("traffic", &events(&traffic))];
        let first = first.into_iter().filter(|bytes| !bytes.is_empty()).collect();
        let unknown = frames::items(&unknown).collect();
        let joined = StreamStart { resumed, at: self.at, first, backlog: unknown, live };
        if join.reply.send(Some(joined)).is_ok() {
            face.readers.push(outlet);
        }
    }

    fn drop_disconnected(&mut self) {
        self.groups.retain(|_, face| {
            face.readers.retain(|reader| !reader.is_closed());
            !face.readers.is_empty()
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

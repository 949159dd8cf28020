//! Records this process's activity in the store. Nonzero counts are recorded once a minute, and outages as soon as
//! they end.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_api::TokenUses;
use pd_api::deps::ActivityRecorder;
use pd_base::backoff::Backoff;
use pd_base::clock::{SharedClock, within};
use pd_base::ids::SharedIds;
use pd_base::mutex::Mutex;
use pd_base::time::Timestamp;
use pd_domain::access::actor::Actor;
use pd_domain::command::Operation;
use pd_domain::event::ellipsis;
use pd_domain::span::Span;
use pd_domain::state::State;
use pd_domain::system::activity::{Activity, Disruption, DisruptionKind, DowntimeCause};
use pd_pipeline::ingest::{CommandIntake, Tally};
use tokio::sync::{Notify, mpsc, oneshot};
use tokio_util::sync::CancellationToken;

use super::StatusSources;
use super::liveness_file::LivenessFile;
use super::outages::{self, OutageTracker};
use super::peers::Reports;
use super::unrecorded::{Unrecorded, UnrecordedFile};

const RECORD_INTERVAL: Duration = Duration::from_secs(60);
const OBSERVE_INTERVAL: Duration = Duration::from_secs(1);
/// How long report generation or shutdown waits for pending activity to be recorded.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(2);
/// How long to wait for fresh peer status reports when an outage ends.
const PEER_READ_TIMEOUT: Duration = Duration::from_secs(3);
const RETRY_BACKOFF: Backoff = Backoff::new(Duration::from_millis(200), Duration::from_secs(3));
const WAITING_MAX: usize = 64;
const PENDING_DISRUPTIONS_MAX: usize = 100;
const REASON_CHARS_MAX: usize = 300;

/// Where a process looks to find out whether there was downtime before it started.
pub(crate) enum Predecessor {
    File(LivenessFile),
    /// The status reports on a shared store, as read before this process wrote its own.
    Reports(oneshot::Receiver<Reports>),
}

pub(crate) struct Recorder {
    pub(crate) commands: CommandIntake,
    pub(crate) sources: Arc<StatusSources>,
    pub(crate) refresh_peers: Arc<Notify>,
    pub(crate) tally: Arc<Tally>,
    pub(crate) token_uses: Arc<TokenUses>,
    pub(crate) ids: SharedIds,
}

/// A handle for asking the recorder to record immediately.
pub(crate) struct Handle {
    requests: mpsc::Sender<oneshot::Sender<()>>,
    clock: SharedClock,
}

impl ActivityRecorder for Handle {
    fn catch_up(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let (done, recorded) = oneshot::channel();
            if self.requests.try_send(done).is_ok() {
                within(&*self.clock, CATCH_UP_TIMEOUT, recorded).await;
            }
        })
    }
}

/// The recorder task. Recording blocks while the store is down, so outages are observed in a separate loop.
struct Task {
    deps: Recorder,
    pending: Mutex<Pending>,
    /// Wakes the task to write a record early. Heartbeat checks wait only briefly for outages and rejected pings to
    /// be recorded, so these cannot wait for the next regular record.
    urgent: Notify,
}

#[derive(Default)]
struct Pending {
    /// Number of accepted events that have already been included in a record.
    accepted: u64,
    /// Outages and failovers that have not been included in a record yet.
    disruptions: Vec<Disruption>,
    /// A submitted record whose outcome is not known yet, with its idempotency key. The record may already be
    /// stored.
    unconfirmed: Option<(Arc<str>, Activity)>,
    /// Whether to store a record even if it is empty, to find out if the store is accepting writes again.
    needs_write: bool,
}

impl Recorder {
    /// Returns a handle and the task to spawn. Once `stop` is canceled, the task writes a final record and exits.
    pub(crate) fn start(
        self,
        predecessor: Predecessor,
        mut file: UnrecordedFile,
        stop: CancellationToken,
    ) -> (Handle, impl Future<Output = ()> + Send + use<>) {
        let (requests, request_receiver) = mpsc::channel(WAITING_MAX);
        let clock = Arc::clone(&self.sources.clock);
        let handle = Handle { requests, clock: Arc::clone(&clock) };
        let started_at = clock.now();
        let Unrecorded { unconfirmed, rejections } = file.saved().clone();
        for disruption in rejections {
            self.tally.restore(disruption);
        }
        let pending = Mutex::new(Pending { unconfirmed, ..Pending::default() });
        let task = Task { deps: self, pending, urgent: Notify::new() };
        let run = async move {
            let mut liveness_file = None;
            tokio::select! {
                () = stop.cancelled() => {}
                () = task.record_regularly(predecessor, started_at, request_receiver, &mut liveness_file) => {}
                () = task.observe(&mut file) => {}
            }
            within(&*clock, CATCH_UP_TIMEOUT, task.record()).await;
            file.save(task.unrecorded());
            if let Some(liveness) = liveness_file {
                liveness.mark_stopped(clock.now());
            }
        };
        (handle, run)
    }
}

impl Task {
    /// Records activity periodically and on request. `liveness_file` is set only after the previous downtime has
    /// been stored, so that a crash soon after startup does not hide that downtime.
    async fn record_regularly(
        &self,
        predecessor: Predecessor,
        started_at: Timestamp,
        mut requests: mpsc::Receiver<oneshot::Sender<()>>,
        liveness_file: &mut Option<LivenessFile>,
    ) {
        let clock = &*self.deps.sources.clock;
        let mut incidents = self.deps.sources.incidents.state.clone();
        if incidents.wait_for(|state| state.account.is_some()).await.is_err() {
            return;
        }
        let mut previous_file = self.queue_downtime(predecessor, started_at).await;
        let mut backoff = RETRY_BACKOFF;
        let mut waiting: Option<oneshot::Sender<()>> = None;
        loop {
            if let Some(liveness) = liveness_file {
                liveness.renew(clock.now());
            }
            let is_stored = self.record().await;
            if is_stored && let Some(liveness) = previous_file.take() {
                liveness.mark_running(clock.now());
                *liveness_file = Some(liveness);
            }
            drop(waiting.take());
            if is_stored {
                backoff.reset();
            } else {
                clock.sleep(backoff.next_pause(&*self.deps.ids)).await;
            }
            tokio::select! {
                request = requests.recv() => match request {
                    Some(request) => waiting = Some(request),
                    None => return,
                },
                _ = within(clock, RECORD_INTERVAL, self.urgent.notified()) => {}
            }
        }
    }

    /// Queues a record of the downtime before this startup, when no server was running.
    async fn queue_downtime(&self, predecessor: Predecessor, started_at: Timestamp) -> Option<LivenessFile> {
        let recorded_until = self.state().ledger.covered.map(|covered| covered.end);
        let last_record = recorded_until.map(|at| (at, DowntimeCause::Unknown));
        let (last_seen, file) = match predecessor {
            Predecessor::File(file) => (file.last().or(last_record), Some(file)),
            Predecessor::Reports(reports) => {
                let reports = reports.await.unwrap_or_default();
                let read_at = self.deps.sources.clock.now();
                (
                    outages::down_since(
                        &reports,
                        &self.deps.sources.node,
                        Span { start: started_at, end: read_at },
                    ),
                    None,
                )
            }
        };
        if let Some((at, cause)) = last_seen {
            let start = at.max(recorded_until.unwrap_or(at)).min(started_at);
            self.queue(Span { start, end: started_at }, DisruptionKind::Down(cause));
        }
        file
    }

    /// Watches for outages and failovers. Also writes to `file` any rejections that have not reached the store yet.
    /// Never returns.
    async fn observe(&self, file: &mut UnrecordedFile) {
        let sources = &self.deps.sources;
        let mut tracker = OutageTracker::default();
        let mut known_failovers = [None; 2];
        loop {
            sources.clock.sleep(OBSERVE_INTERVAL).await;
            let is_accepting = sources.store_intake_outage().is_none();
            if let Some((span, reason)) = tracker.observe(sources.clock.now(), sources.intake_outage()) {
                self.queue_outage(span, &reason).await;
            }
            for (status, known) in
                [&sources.incidents.status, &sources.notify.status].iter().zip(&mut known_failovers)
            {
                let latest = status.borrow().last_failover;
                if let Some(span) = latest.filter(|_| latest != *known) {
                    self.queue(span, DisruptionKind::Failover);
                }
                *known = latest;
            }
            // The "writes are failing" status is cleared only by a successful write. A load balancer sends no
            // events while that status is set, so the recorder has to make the write itself.
            let needs_write = !is_accepting && sources.has_only_failed_writes();
            self.pending.lock().needs_write = needs_write;
            if needs_write || (is_accepting && self.has_urgent_record()) {
                self.urgent.notify_one();
            }
            file.save(self.unrecorded());
        }
    }

    fn has_urgent_record(&self) -> bool {
        let pending = self.pending.lock();
        !pending.disruptions.is_empty()
            || pending.unconfirmed.is_some()
            || self.deps.tally.has_rejected_pings()
    }

    async fn queue_outage(&self, span: Span, reason: &str) {
        let sources = &self.deps.sources;
        let mut peers = sources.peers.clone();
        if sources.stores.are_shared() {
            peers.mark_unchanged();
            self.deps.refresh_peers.notify_one();
            within(&*sources.clock, PEER_READ_TIMEOUT, peers.changed()).await;
        }
        let shared = outages::shared_part(span, &peers.borrow(), &sources.node);
        // A new installation may have to wait for its tables to be created. That wait is not an outage, because
        // there are no alert sources yet.
        let founded_at = self.state().account.as_ref().map(|account| account.founded_at);
        let is_new = founded_at.is_some_and(|at| at >= span.start);
        if let Some(span) = shared.filter(|_| !is_new) {
            self.queue(span, DisruptionKind::Unavailable { reason: ellipsis(reason, REASON_CHARS_MAX) });
        }
    }

    fn queue(&self, span: Span, kind: DisruptionKind) {
        let mut pending = self.pending.lock();
        if pending.disruptions.len() < PENDING_DISRUPTIONS_MAX {
            pending.disruptions.push(Disruption { span, node: self.deps.sources.node.as_str().into(), kind });
        }
    }

    fn unrecorded(&self) -> Unrecorded {
        let has_rejections = |(_, activity): &(Arc<str>, Activity)| {
            activity
                .disruptions
                .iter()
                .any(|disruption| matches!(disruption.kind, DisruptionKind::Rejected { .. }))
        };
        Unrecorded {
            unconfirmed: self.pending.lock().unconfirmed.clone().filter(has_rejections),
            rejections: self.deps.tally.pending_disruptions(&self.deps.sources.node),
        }
    }

    fn state(&self) -> Arc<State> {
        Arc::clone(&self.deps.sources.incidents.state.borrow())
    }

    /// Records all pending activity. Returns `true` if nothing is left to store.
    async fn record(&self) -> bool {
        if self.state().account.is_none() || !self.confirm().await {
            return false;
        }
        self.prepare();
        self.confirm().await
    }

    /// Moves all activity since the last record into a new, unconfirmed record.
    fn prepare(&self) {
        let Recorder { sources, tally, token_uses, ids, .. } = &self.deps;
        let state = self.state();
        let mut pending = self.pending.lock();
        let accepted = tally.accepted();
        let mut activity = Activity {
            at: sources.clock.now(),
            accepted: accepted - std::mem::replace(&mut pending.accepted, accepted),
            disruptions: [std::mem::take(&mut pending.disruptions), tally.take_disruptions(&sources.node)]
                .concat(),
            token_uses: token_uses.unrecorded(&state),
            rejected_pings: tally.take_rejected_pings(),
            outage_pages: Vec::new(),
        };
        if !state.has_format_7() {
            activity.restrict_to_format_6();
        }
        // The first record is stored even if it is empty, because it marks when counting began.
        let is_empty = activity == Activity { at: activity.at, ..Activity::default() };
        if !is_empty || pending.needs_write || state.ledger.covered.is_none() {
            pending.unconfirmed = Some((ids.uuid(activity.at).to_string().into(), activity));
        }
    }

    /// Submits the unconfirmed record, if there is one. Returns `true` if no unconfirmed record remains.
    async fn confirm(&self) -> bool {
        let Some((key, activity)) = self.pending.lock().unconfirmed.clone() else { return true };
        let operation = Operation::RecordActivity(Box::new(activity));
        match self.deps.commands.submit(Actor::SERVER, Some(key), operation).await {
            Ok(_) => {
                self.pending.lock().unconfirmed = None;
                true
            }
            Err(error) => {
                tracing::debug!(%error, "failed to record server activity; will retry");
                false
            }
        }
    }
}

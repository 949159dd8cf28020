//! Follows an outage from start to end.
//!
//! ```text
//! normal -> standby <-> paging
//!    ^         |          |
//!    '---- recovering <---'      (and back, if the store fails again)
//! ```
//!
//! In every mode but `normal`, the stages only follow their journals. They must not act on the old state before the
//! outage has been merged into it.

use std::sync::Arc;
use std::time::Duration;

use pd_base::backoff::Backoff;
use pd_base::clock::within;
use pd_domain::decide::outage::{LocalState, Revision, SyncPoint};
use pd_domain::span::Span;
use pd_store::journal::Seq;
use pd_wire::buffer::Mode;

use super::checkpoints::Checkpoints;
use super::detector::{Detector, Store};
use super::local::{Local, Work};
use super::recovery::Recovery;
use super::{Outage, TICK, election, notify_backlog};
use crate::buffer::LocalRequest;
use crate::peers::PeerStatus;

/// The pause between two rounds while there is work, which lets inputs accumulate.
const ROUND_PAUSE: Duration = Duration::from_millis(20);
/// How long recovery waits for messages that are being sent. After that, their claims move to the database.
const SEND_WAIT: Duration = Duration::from_secs(5);
/// How long recovery waits for the paging server, which has the latest changes, to merge first.
const LEADER_WAIT: Duration = Duration::from_secs(20);
/// How long a server that was restarted during an outage looks for the store and its peers before it pages.
const RESTART_WAIT: Duration = Duration::from_secs(2);
const RECOVERY_BACKOFF: Backoff = Backoff::new(Duration::from_secs(2), Duration::from_secs(20));

pub(super) struct Controller {
    outage: Arc<Outage>,
    detector: Detector,
    store: Store,
    current: Option<Current>,
}

/// The outage in progress. Times are monotonic.
struct Current {
    local: Local,
    began: Duration,
    is_leader: bool,
    /// When pages are due, or when a peer was last seen sending them.
    page_from: Duration,
    recovery: Option<Recovery>,
    /// When recovery may be tried again after a failure.
    retry_at: Duration,
    backoff: Backoff,
}

impl Current {
    fn new(mut local: Local, began: Duration, page_from: Duration) -> Self {
        local.publish(Mode::Standby);
        Self {
            local,
            began,
            is_leader: false,
            page_from,
            recovery: None,
            retry_at: began,
            backoff: RECOVERY_BACKOFF,
        }
    }
}

impl Controller {
    pub(super) async fn open(outage: Arc<Outage>) -> Self {
        let checkpoints = Checkpoints::new(&outage.deps.buffer, None);
        let mut saved = checkpoints.load(outage.deps.env.clock.now()).await.unwrap_or_else(|error| {
            tracing::error!(%error, "cannot resume the last outage; its events will be replayed and may page again");
            None
        });
        // On SQLite, a stage does not read entries that others append, so it would never see the merge.
        if !outage.deps.is_store_shared && saved.take().is_some() {
            tracing::warn!(
                "discarding the responses from the last outage; its events will be replayed and may page again"
            );
            outage.deps.buffer.note_disk_result(&checkpoints.remove().await);
        }
        let now = outage.monotonic();
        let current = saved
            .map(|saved| Current::new(Local::resume(&outage, saved, checkpoints), now, now + RESTART_WAIT));
        let controller = Self { outage, detector: Detector::default(), store: Store::Uncertain, current };
        controller.publish_status(controller.current.as_ref());
        controller
    }

    pub(super) async fn run(mut self) {
        let buffer = self.outage.deps.buffer.clone();
        let clock = Arc::clone(&self.outage.deps.env.clock);
        let mut incoming = buffer.local_requests().await;
        let mut is_busy = false;
        let mut is_last_round = false;
        while !is_last_round {
            // One more round after the dispatcher has stopped saves the last outcomes.
            is_last_round = self.outage.deps.env.shutdown.is_cancelled();
            clock.sleep(ROUND_PAUSE).await;
            let mut requests = Vec::new();
            if !(is_busy || is_last_round) || !incoming.is_empty() {
                within(&*clock, TICK, incoming.recv_many(&mut requests, usize::MAX)).await;
            }
            buffer.drop_processed_copies(|journal| self.outage.deps.incidents.consumed(journal));
            let cursors = self.outage.changes.lock().cursors.clone();
            buffer.prune_peer_events(&cursors).await;
            self.store = self.detector.observe(&self.outage.deps);
            is_busy = match self.current.take().or_else(|| self.begin()) {
                Some(current) => self.step(current, requests).await,
                None => {
                    self.outage.report_late_outcomes();
                    false
                }
            };
            self.publish_status(self.current.as_ref());
        }
    }

    fn begin(&self) -> Option<Current> {
        let deps = &self.outage.deps;
        if self.store != Store::Down || !deps.buffer.is_usable() || deps.env.shutdown.is_cancelled() {
            return None;
        }
        let now = self.outage.monotonic();
        let failed_at = self.detector.last_progress();
        let mut synced = self.sync_point();
        // A server that was frozen notices its last progress only when it wakes up.
        let synced_at = *deps.incidents.synced_at.borrow();
        let current_at = if synced_at.is_zero() { failed_at } else { failed_at.min(synced_at) };
        let age =
            if synced.position == 0 { deps.buffer.saved_state_age() } else { now.checked_sub(current_at) };
        synced.at = synced.at.minus(age.unwrap_or_default());
        let notify = notify_backlog::state_at(deps, Seq(synced.position), usize::MAX);
        let base = LocalState::new(deps.buffer.last_known_state(), notify, synced);
        tracing::warn!("cannot reach the database; continuing from the last known state");
        Some(Current::new(
            Local::begin(&self.outage, &base),
            now,
            failed_at + deps.buffer.settings().page_after,
        ))
    }

    /// Runs one round, and returns whether more work is waiting.
    async fn step(&mut self, mut current: Current, requests: Vec<LocalRequest>) -> bool {
        let deps = &self.outage.deps;
        let now = self.outage.monotonic();
        match self.store {
            Store::Up if now >= current.retry_at => {
                _ = current.recovery.get_or_insert_with(|| Recovery::new(now))
            }
            Store::Down => current.recovery = None,
            Store::Up | Store::Uncertain => {}
        }
        if current.recovery.is_some() {
            return self.recover(current, requests).await;
        }
        deps.buffer.buffer_unprocessed(|journal| deps.incidents.consumed(journal)).await;
        if *self.outage.surveyed_at.lock() >= current.began {
            current.local.restore_saved_incidents().await;
        }
        self.elect(&mut current).await;
        let (mode, work) =
            if current.is_leader { (Mode::Paging, Work::Paging) } else { (Mode::Standby, Work::Nothing) };
        self.current.insert(current).local.round(mode, work, requests).await
    }

    async fn elect(&self, current: &mut Current) {
        let deps = &self.outage.deps;
        let now = self.outage.monotonic();
        let peers = deps.buffer.peers().present();
        // A server that is loading its state, or whose stage has stopped, would never join a healthy peer in time.
        let is_left_to_peer =
            |peer: &PeerStatus| peer.is_leader || (peer.has_database && self.store == Store::Uncertain);
        if peers.iter().any(is_left_to_peer) {
            current.page_from = now;
        }
        let is_loading = self.store == Store::Uncertain && deps.incidents.status.borrow().loading;
        let is_due =
            now >= current.page_from && !is_loading && *self.outage.surveyed_at.lock() >= current.began;
        let was_leader = current.is_leader;
        current.is_leader = (is_due || was_leader)
            && election::should_page(
                &self.status(Some(current)),
                &peers,
                now.saturating_sub(current.page_from),
            );
        if current.is_leader && !was_leader {
            tracing::warn!("paging without the database");
            self.publish_status(Some(current));
            current.local.take_over().await;
        } else if was_leader && !current.is_leader {
            tracing::info!("leaving paging to another server");
        }
    }

    async fn recover(&mut self, mut current: Current, requests: Vec<LocalRequest>) -> bool {
        let Some(mut recovery) = current.recovery.take() else { return false };
        let outage = Arc::clone(&self.outage);
        let elapsed = outage.monotonic().saturating_sub(recovery.began);
        // If a partition ends together with the outage, each side still has its own leader.
        if current.is_leader {
            self.elect(&mut current).await;
        }
        // A peer that could not be reached may have come back together with the store, and may be paging.
        let has_heard_all = outage.deps.buffer.peers().unreachable().is_empty();
        let knows_peers =
            *outage.surveyed_at.lock() >= if has_heard_all { current.began } else { recovery.began };
        let work = if recovery.has_begun_merging() {
            Work::Nothing
        } else if current.is_leader {
            Work::Events
        } else if knows_peers && !current.local.is_peer_leading() {
            Work::OrphanedEvents
        } else {
            Work::Nothing
        };
        current.local.round(Mode::Recovering, work, requests).await;

        let is_waiting = (current.local.is_sending() && elapsed < SEND_WAIT)
            || (current.local.is_peer_leading() && elapsed < LEADER_WAIT)
            || !knows_peers;
        let result = if is_waiting { Ok(false) } else { recovery.step(&outage).await };
        match result {
            Ok(true) => {
                self.finish(&current, &recovery).await;
                return false;
            }
            Ok(false) => current.recovery = Some(recovery),
            Err(error) => {
                tracing::warn!(%error, "cannot store what happened during the outage; will retry");
                current.retry_at =
                    outage.monotonic() + 4 * TICK + current.backoff.next_pause(&*outage.deps.env.ids);
            }
        }
        self.current = Some(current);
        !is_waiting
    }

    async fn finish(&self, current: &Current, recovery: &Recovery) {
        let deps = &self.outage.deps;
        self.publish_status(Some(current));
        // Otherwise, a restart in the next outage could use this outage's incident numbers again.
        let saved = deps.buffer.save_configuration().await;
        deps.buffer.note_disk_result(&current.local.checkpoints.remove().await.and(saved));
        deps.buffer.note_outage_ended(
            Span { start: current.local.state.synced.at, end: deps.env.clock.now() },
            self.outage.changes.lock().pages_sent,
        );
        recovery.resume_stages(deps).await;
        *self.outage.changes.lock() = Default::default();
        tracing::info!("the database is back, and has what happened during the outage");
    }

    fn sync_point(&self) -> SyncPoint {
        let deps = &self.outage.deps;
        SyncPoint {
            revision: Revision::of(&deps.buffer.last_known_state()),
            position: deps.incidents.replica.borrow().next.0,
            notify_position: deps.notify.replica.borrow().next.0,
            at: deps.env.clock.now(),
        }
    }

    fn status(&self, current: Option<&Current>) -> PeerStatus {
        let deps = &self.outage.deps;
        let is_failing =
            current.is_some_and(|current| current.recovery.is_none() && current.retry_at > current.began);
        let is_running = !deps.stopping.is_cancelled();
        let has_store = is_running && self.store == Store::Up && !is_failing;
        PeerStatus {
            node: deps.node.clone(),
            process: deps.env.process,
            has_database: has_store && deps.buffer.peers().relay().is_none(),
            has_recovered: has_store && current.is_none(),
            is_candidate: is_running && deps.buffer.is_usable(),
            is_leader: current.is_some_and(|current| current.is_leader),
            synced: match current {
                Some(current) => current.local.state.synced,
                None => self.sync_point(),
            },
            pending: deps.buffer.pending_events(),
        }
    }

    fn publish_status(&self, current: Option<&Current>) {
        *self.outage.status.lock() = (self.status(current), self.outage.monotonic());
    }
}

//! Runs the pipeline on this server's local state. One round fetches the peers' changes, decides, saves the result,
//! and only then confirms commands and sends messages.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::time::Duration;

use pd_base::mutants::{self, Mutant};
use pd_base::time::Timestamp;
use pd_domain::decide::input::Input;
use pd_domain::decide::outage::{ArchivedIncidents, Change, LocalState, Step};
use pd_domain::incident::NotifyOutcome;
use pd_domain::notify::Fact as NotifyFact;
use pd_domain::notify::input::Input as NotifyInput;
use pd_domain::span::Span;
use pd_domain::user::Channel;
use pd_store::journal::JournalName;
use pd_wire::buffer::Mode;
use uuid::Uuid;

use super::change_log::{ChangeLog, advance_cursor};
use super::checkpoints::{Checkpoints, Saved};
use super::{Outage, saved_incidents};
use crate::buffer::{EVENTS_FORMAT, LocalRequest, LocalView, Slot};
use crate::incidents::{quarantine_event, read_events};
use crate::peers::{BufferedEntry, Cursors, PeerStatus, Request, Response, SyncRequest};

const SYNC_TIMEOUT: Duration = Duration::from_secs(2);
/// How long messages wait for the peers to learn about them.
const SHARE_TIMEOUT: Duration = Duration::from_secs(1);
/// How long paging pauses for a peer that may be paging too. One of the two normally gives way within a second.
const HANDOVER_WAIT: Duration = Duration::from_secs(5);

/// No command is accepted beyond this many changes. The buffer's size limits the changes that events cause.
const CHANGES_MAX: usize = 2_000_000;

/// What a round does besides exchanging changes and deciding commands.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Work {
    Nothing,
    /// Decides only the buffered events of servers that are gone, and so will not replay them soon.
    OrphanedEvents,
    Events,
    /// Decides events, fires timers and sends messages.
    Paging,
}

impl Work {
    fn is_leading(self) -> bool {
        matches!(self, Self::Events | Self::Paging)
    }
}

pub(super) struct Local {
    outage: Arc<Outage>,
    pub(super) state: LocalState,
    pub(super) checkpoints: Checkpoints,
    peers: BTreeMap<String, PeerProgress>,
    /// The status that each peer reported together with its latest changes.
    synced_peers: Vec<PeerStatus>,
    /// Since when a peer has competed for this server's work, in monotonic time.
    contested_since: Option<Duration>,
    /// Whether incidents have been merged since their pages were last checked. A peer's copy from before the outage
    /// may lack a page that had not reached its notify stage.
    has_unchecked_pages: bool,
    has_restored: bool,
    view_version: u64,
}

#[derive(Default)]
struct PeerProgress {
    version: Option<(Uuid, u64)>,
    /// Changes from several responses. They are merged together, because their order matters.
    received: Vec<Change>,
}

impl Local {
    pub(super) fn begin(outage: &Arc<Outage>, base: &LocalState) -> Self {
        let mut local = Self::new(outage, base, Checkpoints::new(&outage.deps.buffer, Some(base.clone())));
        let now = local.now();
        local.apply(|state| state.settle_reached_pages(now));
        local
    }

    pub(super) fn resume(outage: &Arc<Outage>, saved: Saved, checkpoints: Checkpoints) -> Self {
        let mut local = Self::new(outage, &saved.base, checkpoints);
        outage.changes.lock().pages_sent = saved.changes.pages_sent;
        outage.deps.buffer.count_outage_pages(saved.changes.pages_sent);
        let (changes, _) = saved.changes.since(0, usize::MAX);
        local.state.skip_numbers_of(&changes);
        local.merge(changes.clone(), saved.changes.cursors);
        // The database still needs the notes that were added to archived incidents.
        outage.changes.lock().extend(changes.into_iter().filter(|change| local.state.is_archived(change)));
        local.state.note_downtime(Span { start: saved.saved_at, end: local.now() });
        local
    }

    fn new(outage: &Arc<Outage>, base: &LocalState, checkpoints: Checkpoints) -> Self {
        let env = &outage.deps.env;
        let now = env.clock.now();
        *outage.changes.lock() = ChangeLog::new(env.ids.uuid(now), base.clone());
        let mut state = base.detach(&outage.deps.node, now, env.ids.random());
        if base.synced.position == 0 {
            state.note_downtime(Span { start: base.synced.at, end: now });
        } else {
            let cutoff = base.synced.at.minus(outage.deps.archive_after);
            let archived = ArchivedIncidents::of(&base.incidents, cutoff);
            let step = state.merge(&Change::Archived(Arc::new(archived)), now);
            state = step.state;
            outage.changes.lock().extend(step.changes);
        }
        Self {
            outage: Arc::clone(outage),
            state,
            checkpoints,
            peers: BTreeMap::new(),
            synced_peers: Vec::new(),
            contested_since: None,
            has_unchecked_pages: false,
            has_restored: false,
            // Each server has its own range, so that a client cannot resume one server's stream on another.
            view_version: (1 << 52) | (env.ids.random() >> 44 << 32),
        }
    }

    /// Falls back on this server's saved incidents if no server has the database's. Each one adds its own, because they
    /// may have stopped at different times.
    pub(super) async fn restore_saved_incidents(&mut self) {
        let deps = &self.outage.deps;
        let can_peer_help = deps.buffer.peers().present().iter().any(|peer| peer.synced.position > 0);
        if self.has_restored || self.state.has_stored_incidents() || can_peer_help {
            return;
        }
        self.has_restored = true;
        match saved_incidents::load(deps).await {
            Ok(saved) => {
                for (slot, entry) in saved.batches {
                    deps.buffer.restore_copy(slot, entry);
                }
                self.merge(saved.changes, saved.cursors);
            }
            Err(error) => tracing::error!(%error, "cannot load the incidents from before the outage"),
        }
    }

    /// Takes over paging.
    pub(super) async fn take_over(&mut self) {
        self.fetch(false).await;
        self.resume_pages();
        let now = self.now();
        let deps = &self.outage.deps;
        let running: Vec<_> =
            deps.buffer.peers().present().iter().map(|peer| peer.process).chain([deps.env.process]).collect();
        let abandoned = self.state.notify.open_claims().filter(|claim| !running.contains(&claim.process));
        let failures: Vec<_> =
            abandoned.map(|claim| NotifyInput::ProcessFailed { process: claim.process }).collect();
        self.apply(|state| state.decide(&[], &failures, now, false));
    }

    fn resume_pages(&mut self) {
        let now = self.now();
        self.apply(|state| state.resume_pages(now));
        self.has_unchecked_pages = false;
    }

    /// Whether this process, or a peer that is still without the database, is waiting for the outcome of a message.
    pub(super) fn is_sending(&self) -> bool {
        let is_peer =
            |process| self.synced_peers.iter().any(|peer| peer.process == process && !peer.has_recovered);
        let own = self.outage.deps.env.process;
        self.state.notify.open_claims().any(|claim| claim.process == own || is_peer(claim.process))
    }

    /// Whether a peer may have paged since its changes were last fetched.
    pub(super) fn is_peer_leading(&self) -> bool {
        self.synced_peers.iter().any(|peer| peer.is_leader)
            || self.outage.deps.buffer.peers().leader().is_some()
    }

    /// Whether work must pause because a peer would do the same work. When a partition ends, both sides have each
    /// other's events and incidents before one of them stops paging.
    fn awaits_handover(&mut self, work: Work) -> bool {
        let is_contested = work.is_leading()
            && !mutants::is(Mutant::HandoverSkipped)
            && self.synced_peers.iter().any(|peer| peer.is_leader || peer.has_recovered);
        let now = self.outage.monotonic();
        self.contested_since = is_contested.then(|| self.contested_since.unwrap_or(now));
        self.contested_since.is_some_and(|since| now < since + HANDOVER_WAIT)
    }

    /// Runs one round, and returns whether more work is likely to be waiting.
    pub(super) async fn round(&mut self, mode: Mode, work: Work, requests: Vec<LocalRequest>) -> bool {
        let outage = Arc::clone(&self.outage);
        let deps = &outage.deps;
        let version = outage.changes.lock().version();
        let mut entries = self.fetch(work.is_leading()).await;
        if work == Work::OrphanedEvents {
            entries = deps.buffer.orphaned_peer_events(&outage.changes.lock().cursors);
        }
        let is_incomplete = self.peers.values().any(|peer| !peer.received.is_empty());
        // Until a peer's changes are complete, this server would repeat what that peer has done.
        let is_paused = self.awaits_handover(work) || is_incomplete;
        let is_paging = work == Work::Paging && !is_paused;
        let (events, cursors) = self.parse(if is_paused { Vec::new() } else { entries });
        let has_events = !events.is_empty();

        self.record_outcomes();
        if is_paging && self.has_unchecked_pages {
            self.resume_pages();
        }
        // Events come first. They were accepted before these commands, so a resolve applies to them too.
        let has_room = outage.changes.lock().len() < CHANGES_MAX;
        let commands = requests.iter().filter_map(|request| request.command.clone()).filter(|_| has_room);
        let inputs: Vec<_> =
            events.into_iter().chain(commands.map(|command| Input::Command(Box::new(command)))).collect();
        self.decide(&inputs, is_paging);
        outage.changes.lock().advance(cursors);
        let claims = if is_paging { self.claim() } else { Vec::new() };

        let saved = self.checkpoints.save(&outage.changes, deps.env.clock.now()).await;
        deps.buffer.note_disk_result(&saved);
        self.publish(mode);
        if claims.iter().any(|fact| matches!(fact, NotifyFact::NotificationsClaimed { .. })) {
            // A peer that takes over must know that these messages may have been sent.
            deps.buffer.peers().call_all(|_| Request::Refresh, SHARE_TIMEOUT).await;
        }
        // Page even if the disk has failed. A restart may then repeat the page.
        deps.dispatcher.send_claims(&claims, &self.state.notify, |_| true);
        for LocalRequest { command, reply } in requests {
            let result = command.and_then(|command| self.state.incidents.command_results.get(&command.id));
            if let Some(result) = result.filter(|_| saved.is_ok()) {
                let _ = reply.send(result.clone());
            }
        }
        has_events || is_incomplete || outage.changes.lock().version() != version
    }

    /// Shows the local state to requests and to the dispatcher, and keeps the stages from working.
    pub(super) fn publish(&mut self, mode: Mode) {
        let deps = &self.outage.deps;
        let peer = deps.buffer.peers().leader().map(|leader| leader.process);
        if let Some(leader) = (mode == Mode::Paging).then_some(deps.env.process).or(peer) {
            self.state.assign_polls(leader, deps.env.clock.now());
        }
        deps.notify.hold(Arc::clone(&self.state.notify));
        let state = Arc::clone(&self.state.incidents);
        if deps.buffer.local().is_none_or(|view| view.mode != mode || !Arc::ptr_eq(&view.state, &state)) {
            self.view_version += 1;
            let view = LocalView {
                mode,
                state: Arc::clone(&state),
                version: self.view_version,
                since: self.state.synced.at,
            };
            deps.buffer.set_local(Some(view));
            deps.incidents.hold(state);
        }
    }

    /// Merges the peers' changes, and returns the events that are waiting on any server if `wants_events` is set.
    async fn fetch(&mut self, wants_events: bool) -> Vec<BufferedEntry> {
        let buffer = self.outage.deps.buffer.clone();
        let events_from = wants_events.then(|| self.outage.changes.lock().cursors.clone());
        let mut entries = Vec::new();
        if let Some(cursors) = &events_from {
            entries = buffer.undecided(self.state.synced.position, cursors).await;
        }
        let request = |node: &str| {
            Request::Sync(SyncRequest {
                version: self.peers.get(node).and_then(|peer| peer.version),
                events_from: events_from.clone(),
                synced: self.state.synced,
            })
        };
        let mut responses = buffer.peers().call_all(request, SYNC_TIMEOUT).await;
        // The peer with the latest state knows best which incidents are over.
        responses.sort_by_key(|response| Reverse(response.status().map(|status| status.synced.position)));
        self.synced_peers.clear();
        for response in responses {
            let Response::Sync(response) = response else { continue };
            entries.extend(response.events);
            self.synced_peers.push(response.status.clone());
            let peer = self.peers.entry(response.status.node).or_default();
            peer.version = Some(response.version);
            peer.received.extend(response.changes);
            if let Some(cursors) = response.cursors {
                let changes = std::mem::take(&mut peer.received);
                if !mutants::is(Mutant::PeerChangesIgnored) {
                    self.merge(changes, cursors);
                }
            }
        }
        // Start over with a peer that disappeared halfway, so that paging does not wait for it.
        let has_responded = |node: &str| self.synced_peers.iter().any(|peer| peer.node == node);
        self.peers.retain(|node, peer| peer.received.is_empty() || has_responded(node));
        entries
    }

    fn merge(&mut self, mut changes: Vec<Change>, cursors: Cursors) {
        Change::sort(&mut changes);
        let now = self.now();
        let before = Arc::clone(&self.state.incidents);
        for change in &changes {
            self.apply(|state| state.merge(change, now));
        }
        self.has_unchecked_pages |= !Arc::ptr_eq(&before, &self.state.incidents);
        self.outage.changes.lock().advance(cursors);
    }

    /// Returns the undecided events in order of arrival, and the cursors after them.
    fn parse(&self, entries: Vec<BufferedEntry>) -> (Vec<Input>, Cursors) {
        let mut cursors = self.outage.changes.lock().cursors.clone();
        let mut latest = BTreeMap::new();
        let mut events = Vec::new();
        for buffered in entries {
            let is_decided = buffered.is_decided(&cursors)
                || buffered.stored_at.is_some_and(|slot| self.is_decided(slot, &cursors));
            advance_cursor(&mut cursors, buffered.cursor_key(), buffered.seq.next());
            let BufferedEntry { log, seq, entry, stored_at, .. } = buffered;
            if let Some(slot) = stored_at {
                advance_cursor(&mut cursors, slot.intake, slot.seq.next());
            }
            if is_decided || entry.format != EVENTS_FORMAT {
                continue;
            }
            for event in read_events(log, seq, &entry) {
                // A server's own order holds even if its clock is set back.
                let at = latest.entry(log).or_insert(event.accepted_at);
                *at = event.accepted_at.max(*at);
                events.extend(event.input.filter(|input| !is_alert_update(input)).map(|input| (*at, input)));
            }
        }
        events.sort_by_key(|(at, _)| *at);
        (events.into_iter().map(|(_, input)| input).collect(), cursors)
    }

    /// Whether stored events were decided before the outage, or from their copy. Not every batch is copied, so an
    /// intake's cursor says nothing about the others.
    fn is_decided(&self, slot: Slot, cursors: &Cursors) -> bool {
        let deps = &self.outage.deps;
        deps.incidents.consumed(&JournalName::intake_events(slot.intake)) > slot.seq
            || (cursors.get(&slot.intake) > Some(&slot.seq) && deps.buffer.copy_of(slot).is_some())
    }

    fn record_outcomes(&mut self) {
        let now = self.now();
        let outcomes = self.outage.outcomes.lock().take_current(&self.state.notify, now);
        if outcomes.is_empty() {
            return;
        }
        let facts = self.apply(|state| state.decide(&[], &outcomes, now, false)).unwrap_or_default();
        let is_sent_page = |fact: &&NotifyFact| {
            matches!(fact, NotifyFact::NotificationEnded { outcome: NotifyOutcome::Sent { .. }, informs: false, channel, .. }
                if *channel != Channel::Subscription)
        };
        let sent = facts.iter().filter(is_sent_page).count() as u64;
        self.outage.changes.lock().pages_sent += sent;
        self.outage.deps.buffer.count_outage_pages(sent);
    }

    fn decide(&mut self, inputs: &[Input], is_paging: bool) {
        let now = self.now();
        if (inputs.is_empty() && !is_paging)
            || self.apply(|state| state.decide(inputs, &[], now, is_paging)).is_some()
        {
            return;
        }
        // One input that makes the rules panic must not block the others.
        for input in inputs {
            if self.apply(|state| state.decide(std::slice::from_ref(input), &[], now, false)).is_none()
                && let Input::Event(event) = input
            {
                let poison = Input::Poison(quarantine_event(event, "processing panicked".into()));
                self.apply(|state| state.decide(&[poison], &[], now, false));
            }
        }
    }

    fn claim(&mut self) -> Vec<NotifyFact> {
        let now = self.now();
        let offers: Vec<NotifyInput> = self.outage.deps.dispatcher.offers(
            &self.state.notify,
            Channel::ALL.iter().copied(),
            BTreeSet::new(),
        );
        self.apply(|state| state.decide(&[], &offers, now, true)).unwrap_or_default()
    }

    /// Runs the rules, and returns the notify stage's facts. If the rules panic, nothing changes.
    fn apply(&mut self, decide: impl FnOnce(&LocalState) -> Step) -> Option<Vec<NotifyFact>> {
        let step = catch_unwind(AssertUnwindSafe(|| decide(&self.state))).ok()?;
        self.state = step.state;
        self.outage.changes.lock().extend(step.changes);
        Some(step.notify_facts)
    }

    fn now(&self) -> Timestamp {
        self.outage.deps.env.clock.now()
    }
}

/// Whether the input edits an alert through the Opsgenie API. The replay could not tell that it has been applied.
fn is_alert_update(input: &Input) -> bool {
    matches!(input, Input::Event(event) if event.options.as_ref().is_some_and(|options| options.update.is_some()))
}

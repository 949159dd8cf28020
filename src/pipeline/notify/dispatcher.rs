//! The dispatcher: sends the notifications that this process has claimed, and reports the outcomes.
//!
//! A claim is passed to the dispatcher's task only after its append is confirmed (except with
//! `Notify::sending_early`), and is sent at most once. Every claim gets an outcome, unless the process exits first,
//! in which case the claim is settled when its deadline passes.

mod failures;
mod hosts;
mod offers;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use pd_base::clock::{SharedClock, within};
use pd_base::ids::SharedIds;
use pd_base::mutants::{self, Mutant};
use pd_base::time::Timestamp;
use pd_domain::notification::id::NotificationId;
use pd_domain::notify::Fact;
use pd_domain::notify::input::{AttemptOutcome, Input};
use pd_domain::notify::state::State;
use pd_domain::state::State as IncidentsState;
use pd_domain::user::channel::Channel;
use tokio::sync::{Semaphore, mpsc};
use tokio::task::{JoinError, JoinSet};
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

use self::failures::ErrorLog;
use self::hosts::Hosts;
use super::attempt::{self, AttemptResult, ClaimResult};
use super::claim::Claim;
use super::compose::{self, Links};
use super::destinations::{Destination, Destinations};
use super::events::EventLoader;
use super::metrics::Metrics;
use super::recipient::unsubscribed;
use super::send_capacity::{SendCapacity, SendPermit};
use super::transport::Transport;
use crate::keyring::Keyring;
use crate::overload::RetryBudget;

/// Maximum jitter added to retries that are postponed by their channel's retry budget.
const RETRY_SPREAD: Duration = Duration::from_secs(10);

/// How long a shutdown waits for the batch in progress. A timeout is needed because the batch hangs while the store
/// is down.
const LAST_BATCH_TIMEOUT: Duration = Duration::from_secs(2);

/// Returns the latest incident state known to this process.
pub type NewestIncidents = Arc<dyn Fn() -> Arc<IncidentsState> + Send + Sync>;

pub struct Deps {
    /// The ID that identifies this process in claims.
    pub process: Uuid,
    pub clock: SharedClock,
    pub ids: SharedIds,
    pub keyring: Arc<Keyring>,
    pub links: Links,
    /// Used to check which notifications are still needed.
    pub incidents: NewestIncidents,
    /// The transport for each channel. A notification fails if its channel has no transport.
    pub transports: BTreeMap<Channel, Arc<dyn Transport>>,
}

/// The stage's handle to the dispatcher's task. Its methods never block.
#[derive(Clone)]
pub struct Dispatcher {
    process: Uuid,
    clock: SharedClock,
    keyring: Arc<Keyring>,
    incidents: NewestIncidents,
    capacity: Arc<SendCapacity>,
    metrics: Arc<Metrics>,
    /// The channels that have a provider in this process.
    providers: Arc<BTreeSet<Channel>>,
    claims: mpsc::Sender<(Claim, SendPermit)>,
    is_paused: Arc<AtomicBool>,
}

impl Dispatcher {
    /// Whether the channel's circuit is closed. If it is, any pending notifications are waiting only for capacity.
    pub(super) fn is_circuit_closed(&self, channel: Channel) -> bool {
        self.capacity.is_circuit_closed(channel)
    }

    /// Whether this channel has a provider. If it does not, its claims fail.
    pub(super) fn has_provider(&self, channel: Channel) -> bool {
        self.providers.contains(&channel)
    }

    /// Keeps the task from exiting until [`Self::end_claiming`] is called, because more claims may arrive.
    pub(super) fn begin_claiming(&self) {
        self.capacity.begin_claiming();
    }

    pub(super) fn end_claiming(&self) {
        self.capacity.end_claiming();
    }

    /// Keeps the stage from claiming notifications.
    pub(crate) fn pause_claims(&self, is_paused: bool) {
        self.is_paused.store(is_paused, Ordering::Relaxed);
    }

    pub(super) fn is_paused(&self) -> bool {
        self.is_paused.load(Ordering::Relaxed)
    }

    pub(super) fn process(&self) -> Uuid {
        self.process
    }

    pub(super) fn now(&self) -> Timestamp {
        self.clock.now()
    }

    /// Sends the notifications claimed by `facts` whose channel matches `is_selected`. `state` must include the
    /// facts. Unless the selected channels are idempotent, the facts must already be durable.
    pub(crate) fn send_claims(&self, facts: &[Fact], state: &State, is_selected: impl Fn(Channel) -> bool) {
        self.dispatch(facts, state, is_selected, false);
    }

    /// Like [`Self::send_claims`], unless the append has finished only during a database outage. The local state has
    /// then taken these notifications over, and may have sent them.
    pub(super) fn send_stored_claims(
        &self,
        facts: &[Fact],
        state: &State,
        is_selected: impl Fn(Channel) -> bool,
    ) {
        self.dispatch(facts, state, is_selected, (self.incidents)().outages.is_local());
    }

    fn dispatch(
        &self,
        facts: &[Fact],
        state: &State,
        is_selected: impl Fn(Channel) -> bool,
        is_released: bool,
    ) {
        for fact in facts {
            let Fact::NotificationsClaimed { ids, process, deadline, .. } = fact else { continue };
            let notification = ids.iter().find_map(|id| state.notifications.get(id));
            let is_selected =
                notification.is_some_and(|notification| is_selected(notification.contact.channel));
            if *process != self.process || !is_selected {
                continue;
            }
            let Some(claim) = Claim::read(ids, *deadline, state, self.clock.monotonic()) else { continue };
            let channel = claim.contact.channel;
            let counted =
                claim.ids().next().filter(|_| channel.spec().limits.claimed_per_destination.is_some());
            self.capacity.note_claim(channel, self.clock.monotonic());
            let mut permit = self.capacity.acquire(channel);
            if let Some(id) = counted {
                permit.assign(&self.destination(&(self.incidents)(), state, id));
            }
            if let Err(error) = self.claims.try_send((Claim { is_released, ..claim }, permit)) {
                // This only happens if the task has exited. The claims are then settled when their deadlines pass.
                tracing::error!(%error, ?ids, "failed to dispatch queued notifications");
            }
        }
    }

    pub fn metrics(&self) -> &Arc<Metrics> {
        &self.metrics
    }
}

pub struct Task {
    deps: Arc<Deps>,
    capacity: Arc<SendCapacity>,
    metrics: Arc<Metrics>,
    claims: mpsc::Receiver<(Claim, SendPermit)>,
    attempts: JoinSet<Step>,
    channels: BTreeMap<Channel, SendQueues>,
    error_log: ErrorLog,
    hosts: Hosts,
    destinations: Destinations,
    /// Per-channel budgets that limit retries to a small share of the messages sent.
    budgets: BTreeMap<Channel, RetryBudget>,
    events: Arc<EventLoader>,
}

/// Semaphores that limit how many messages a channel sends concurrently.
struct SendQueues {
    regular: Arc<Semaphore>,
    /// Extra permits for destinations with few messages in progress, or `None` if the channel reserves none.
    reserved: Option<Arc<Semaphore>>,
}

impl SendQueues {
    fn new(channel: Channel) -> Self {
        let limits = channel.spec().limits;
        let queue = |permits| Arc::new(Semaphore::new(permits));
        Self {
            regular: queue(limits.sending),
            reserved: (limits.reserved > 0).then(|| queue(limits.reserved)),
        }
    }
}

/// The fields of an [`Input::Outcome`].
#[derive(Clone)]
pub struct Outcome {
    pub(crate) ids: Vec<NotificationId>,
    pub(crate) deadline: Timestamp,
    process: Uuid,
    pub(crate) outcome: AttemptOutcome,
    jitter: u64,
}

impl From<Outcome> for Input {
    fn from(Outcome { ids, process, deadline, outcome, jitter }: Outcome) -> Self {
        Self::Outcome { ids, process, deadline, outcome, jitter }
    }
}

/// The result of a spawned task.
enum Step {
    /// The state has caught up and includes the claim's pages.
    Known(Claim, SendPermit),
    Done(ClaimResult),
}

pub fn dispatcher(deps: Deps) -> (Dispatcher, Task) {
    // The queue can never fill up, because it is larger than the sum of the claim limits, and a decision never
    // claims more than the free capacity.
    let queue_len = Channel::ALL.iter().map(|channel| 2 * channel.spec().limits.claimed_max).sum();
    let (claims, claimed) = mpsc::channel(queue_len);
    let capacity = Arc::new(SendCapacity::new());
    let metrics = Arc::new(Metrics::default());
    let dispatcher = Dispatcher {
        process: deps.process,
        clock: Arc::clone(&deps.clock),
        keyring: Arc::clone(&deps.keyring),
        incidents: Arc::clone(&deps.incidents),
        capacity: Arc::clone(&capacity),
        metrics: Arc::clone(&metrics),
        providers: Arc::new(deps.transports.keys().copied().collect()),
        claims,
        is_paused: Arc::default(),
    };
    let task = Task {
        deps: Arc::new(deps),
        capacity,
        metrics,
        claims: claimed,
        attempts: JoinSet::new(),
        channels: Channel::ALL.iter().map(|channel| (*channel, SendQueues::new(*channel))).collect(),
        error_log: ErrorLog::default(),
        hosts: Hosts::new(),
        destinations: Destinations::default(),
        budgets: BTreeMap::new(),
        events: Arc::default(),
    };
    (dispatcher, task)
}

impl Task {
    /// Sets the loader that adds event details to messages.
    #[must_use]
    pub fn with_events(self, events: EventLoader) -> Self {
        Self { events: Arc::new(events), ..self }
    }

    /// Sends claimed notifications until `shutdown` is canceled. It then stops new claims from being made and
    /// finishes the outstanding ones, which takes at most a claim's deadline plus the longest timeout.
    ///
    /// `outcomes` is read by the stage, which must keep running until this returns.
    pub async fn run(mut self, outcomes: mpsc::Sender<impl From<Outcome>>, shutdown: CancellationToken) {
        let mut closing = false;
        let mut is_stage_running = true;
        while !(closing && self.claims.is_empty() && self.attempts.is_empty()) {
            tokio::select! {
                biased;
                () = shutdown.cancelled(), if !closing => {
                    closing = true;
                    // Wait for the batch in progress. Otherwise its notifications would be claimed but never sent.
                    within(&*self.deps.clock, LAST_BATCH_TIMEOUT, self.capacity.close()).await;
                }
                Some(step) = self.attempts.join_next() => self.step(step, &outcomes).await,
                claim = self.claims.recv(), if is_stage_running => match claim {
                    Some((claim, permit)) => {
                        if let Some(done) = self.begin(claim, permit) {
                            self.finish(done, &outcomes).await;
                        }
                    }
                    // The stage has stopped, so just wait for the attempts in flight. Polling the closed channel
                    // again would spin.
                    None => (closing, is_stage_running) = (true, false),
                },
            }
        }
    }

    async fn step(&mut self, step: Result<Step, JoinError>, outcomes: &mpsc::Sender<impl From<Outcome>>) {
        let done = match step {
            Ok(Step::Done(done)) => Some(done),
            Ok(Step::Known(claim, permit)) => self.begin(claim, permit),
            Err(error) => {
                // The outcome is unknown, and will be recorded as such when the claim's deadline passes.
                tracing::error!(%error, "unexpected failure while sending a notification");
                None
            }
        };
        if let Some(done) = done {
            self.finish(done, outcomes).await;
        }
    }

    /// Starts an attempt to send a claim, or returns the outcome if it is known immediately.
    fn begin(&mut self, claim: Claim, mut permit: SendPermit) -> Option<ClaimResult> {
        if claim.is_released {
            return Some(ClaimResult::without_sending(claim, permit, attempt::deadline_passed()));
        }
        let channel = claim.contact.channel;
        let Some(transport) = self.deps.transports.get(&channel).map(Arc::clone) else {
            self.metrics.count_provider_error(channel);
            return Some(ClaimResult::without_sending(claim, permit, no_provider(channel)));
        };
        let deps = Arc::clone(&self.deps);
        let state = (deps.incidents)();
        if !compose::includes_pages(&state, &claim) {
            self.attempts.spawn(async move {
                if attempt::wait_until_known(&claim, &deps).await {
                    Step::Known(claim, permit)
                } else {
                    Step::Done(ClaimResult::without_sending(claim, permit, attempt::deadline_passed()))
                }
            });
            return None;
        }
        let now = self.deps.clock.monotonic();
        if let Some(reason) = unsubscribed(&state, &claim, self.deps.clock.now()) {
            let outcome = AttemptOutcome::Permanent { reason: Arc::from(reason) };
            return Some(ClaimResult::without_sending(claim, permit, outcome));
        }
        let destination = match self.hosts.of(&claim, &state, &deps.keyring) {
            Ok(host) => {
                if channel.spec().limits.reserved > 0 {
                    permit.assign(&host);
                }
                Destination::new(channel, host, claim.contact.id)
            }
            Err(error) => {
                return Some(ClaimResult::without_sending(claim, permit, attempt::cannot_open(&error)));
            }
        };
        let budget = self.budgets.entry(channel).or_default();
        let retry = if claim.retry { budget.begin(now) } else { None };
        if claim.retry && retry.is_none() && !mutants::is(Mutant::RetryWithoutBudget) {
            let after = budget.wait(now) + self.deps.ids.jitter(RETRY_SPREAD);
            let reason = Arc::from("too many retries are in progress for this channel");
            return Some(ClaimResult::without_sending(
                claim,
                permit,
                AttemptOutcome::NotTried { after, reason },
            ));
        }
        let mut queues = match self.destinations.admit(&destination, claim.priority, now) {
            Ok(queues) => queues,
            Err(wait) => {
                let outcome = self.held_back(channel, &destination, wait);
                return Some(ClaimResult::without_sending(claim, permit, outcome));
            }
        };
        if let Some(SendQueues { regular, reserved }) = self.channels.get(&channel) {
            let reserved = reserved.as_ref().filter(|_| self.destinations.may_use_reserve(&destination));
            queues.push(Arc::clone(reserved.unwrap_or(regular)));
        }
        let events = Arc::clone(&self.events);
        self.attempts.spawn(async move {
            let AttemptResult { outcomes, was_suspended } =
                attempt::attempt(&claim, &deps, &*transport, queues, &events).await;
            Step::Done(ClaimResult {
                claim,
                permit,
                outcomes,
                destination: Some(destination),
                was_suspended,
                retry,
            })
        });
        None
    }

    async fn finish(&mut self, done: ClaimResult, outcomes: &mpsc::Sender<impl From<Outcome>>) {
        let ClaimResult { claim, permit, outcomes: results, destination, was_suspended, retry } = done;
        let channel = claim.contact.channel;
        if let Some(destination) = destination {
            self.note_attempt(channel, &destination, &results, was_suspended);
        }
        drop(retry);
        // Release the permit before reporting the outcomes. The outcomes wake the stage, which should then see the
        // freed capacity.
        drop(permit);
        for (ids, outcome) in results {
            self.metrics.count(channel, &outcome);
            if matches!(outcome, AttemptOutcome::Sent { .. }) {
                self.capacity.note_sent(channel, 1, self.deps.clock.monotonic());
            }
            let (process, jitter) = (self.deps.process, self.deps.ids.random());
            let outcome = Outcome { ids, process, deadline: claim.deadline, outcome, jitter };
            if outcomes.send(outcome.into()).await.is_err() {
                tracing::warn!("cannot record a delivery result: the notify stage has stopped");
            }
        }
    }
}

fn no_provider(channel: Channel) -> AttemptOutcome {
    let reason = Arc::from(format!("no provider is configured for {}", channel.spec().label));
    AttemptOutcome::Permanent { reason }
}

#[cfg(test)]
mod tests;

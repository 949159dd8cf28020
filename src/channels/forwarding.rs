//! Drains the forwarding queues. Forwarding runs outside the pipeline, so it shares no queues or connections with
//! paging.
//!
//! Failed events are retried on a separate schedule, so they delay only later events with the same dedup key.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use pd_base::backoff::Backoff;
use pd_base::clock::{SharedClock, within};
use pd_base::ids::{Ids, SharedIds};
use pd_base::mutants::{self, Mutant};
use pd_domain::access::actor::Actor;
use pd_domain::command::Operation;
use pd_domain::event::source_order::CLOCK_SKEW_MAX;
use pd_domain::id::ObjectId;
use pd_domain::notification::forward::Forward;
use pd_domain::notification::forward::queue::{Done, Progress, Queue, QueuedEvent};
use pd_domain::state::State;
use pd_pipeline::ingest::CommandIntake;
use pd_pipeline::intake_journal::RawEvents;
use pd_pipeline::keyring::Keyring;
use pd_pipeline::notify::transport::Outcome;
use tokio::sync::watch;

use crate::forward_client::{Client, Destination};

const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Maximum number of forwarding queues that are drained concurrently.
const CONCURRENT_FORWARDS_MAX: usize = 16;
/// Maximum number of concurrent requests per forward.
const CONCURRENT_REQUESTS_MAX: usize = 4;
/// Maximum number of events to send in one round. A round's results are recorded in a single command.
const ROUND_MAX: usize = 200;
/// How long a node may keep starting requests after claiming a queue.
const CLAIM: Duration = Duration::from_secs(30);
const READ_TIMEOUT: Duration = Duration::from_secs(2);
/// How often to check a queue for new events when all of its sendable events are waiting for a retry.
const SEARCH_EVERY: Duration = Duration::from_secs(1);
/// Backoff for retries. An event is retried until it exceeds the backlog's maximum age.
const RETRY: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(60));

pub struct Forwarding {
    pub state: watch::Receiver<Arc<State>>,
    pub commands: CommandIntake,
    pub events: RawEvents,
    pub client: Box<dyn Client>,
    pub keyring: Arc<Keyring>,
    pub node: Arc<str>,
    pub clock: SharedClock,
    pub ids: SharedIds,
}

/// Why an event must be retried, and the delay that its receiver requested.
type Failure = (Arc<str>, Duration);

type Numbered = (u64, Arc<QueuedEvent>);

/// This process's retry state for one forward.
#[derive(Default)]
struct Attempts {
    /// Number of failures so far, by event number.
    failures: BTreeMap<u64, u32>,
    first: Pause,
    repeated: Pause,
}

impl Attempts {
    fn due_at(&self) -> Duration {
        if self.failures.is_empty() { self.first.until } else { self.first.until.min(self.repeated.until) }
    }

    /// Returns the events that are due for a retry, fewest failures first, and the events that are due for a first
    /// attempt.
    fn due(&mut self, queue: &Queue, now: Duration) -> (Vec<Numbered>, Vec<Numbered>) {
        self.failures.retain(|number, _| queue.events.contains_key(number));
        let (mut repeated, mut first): (Vec<_>, Vec<_>) =
            queue.sendable().partition(|(number, _)| self.failures.contains_key(number));
        repeated.sort_by_key(|(number, _)| self.failures.get(number).copied());
        repeated.truncate(if self.repeated.until <= now { ROUND_MAX / 2 } else { 0 });
        first.truncate(if self.first.until <= now { ROUND_MAX - repeated.len() } else { 0 });
        (repeated, first)
    }

    fn wait_until(&mut self, until: Duration) {
        self.first.until = self.first.until.max(until);
        self.repeated.until = self.repeated.until.max(until);
    }
}

struct Pause {
    /// When the pause ends, in monotonic time.
    until: Duration,
    backoff: Backoff,
}

impl Default for Pause {
    fn default() -> Self {
        Self { until: Duration::ZERO, backoff: RETRY }
    }
}

impl Pause {
    fn lengthen(&mut self, now: Duration, ids: &dyn Ids) {
        self.until = now + self.backoff.next_pause(ids);
    }
}

/// The results of the requests in one round.
#[derive(Default)]
struct Results {
    done: Vec<(u64, Done)>,
    failed: Vec<u64>,
    /// The latest failure.
    failure: Option<Arc<str>>,
    /// The delay that the receiver requested.
    retry_after: Duration,
}

impl Forwarding {
    /// Forwards events until the future is dropped.
    pub async fn run(self) {
        let mut rounds = FuturesUnordered::new();
        let mut busy = BTreeSet::new();
        let mut idle: BTreeMap<ObjectId, Attempts> = BTreeMap::new();
        loop {
            let state = Arc::clone(&self.state.borrow());
            let now = self.clock.now();
            idle.retain(|id, _| state.forwards.contains_key(id));
            let mut due: Vec<_> = state
                .forward_queues
                .iter()
                .filter(|(id, queue)| {
                    !busy.contains(*id) && !queue.events.is_empty() && queue.is_free_for(&self.node, now)
                })
                .map(|(id, _)| (idle.get(id).map_or(Duration::ZERO, Attempts::due_at), *id))
                .filter(|(until, _)| *until <= self.clock.monotonic())
                .collect();
            due.sort_unstable();
            due.truncate(CONCURRENT_FORWARDS_MAX - busy.len());
            for (_, id) in due {
                let (Some(forward), this) = (state.forwards.get(&id).cloned(), &self) else { continue };
                let mut attempts = idle.remove(&id).unwrap_or_default();
                busy.insert(id);
                rounds.push(async move {
                    this.round(&forward, &mut attempts).await;
                    (id, attempts)
                });
            }
            tokio::select! {
                biased;
                Some((id, mut attempts)) = rounds.next() => {
                    busy.remove(&id);
                    attempts.wait_until(self.clock.monotonic() + POLL_INTERVAL);
                    idle.insert(id, attempts);
                }
                () = self.clock.sleep(POLL_INTERVAL) => {}
            }
        }
    }

    fn queue(&self, forward: &Forward) -> Queue {
        self.state.borrow().forward_queues.get(&forward.id).cloned().unwrap_or_default()
    }

    /// Returns the maximum duration of a send attempt, including an allowance for clock skew between nodes.
    fn attempt_time(&self) -> Duration {
        READ_TIMEOUT + self.client.timeout() + CLOCK_SKEW_MAX
    }

    fn may_send(&self, forward: &Forward) -> bool {
        self.queue(forward).is_claimed_by(&self.node, self.clock.now().plus(self.attempt_time()))
    }

    /// Sends a round of events, records the results, and updates the backoff.
    async fn round(&self, forward: &Forward, attempts: &mut Attempts) {
        let began = self.clock.monotonic();
        let (mut repeated, mut first) = attempts.due(&self.queue(forward), began);
        if repeated.is_empty() && first.is_empty() {
            attempts.first.until = attempts.first.until.max(began + SEARCH_EVERY);
            return;
        }
        if !self.may_send(forward) {
            if !self.record(forward, Vec::new(), self.queue(forward).status.failure).await {
                return self.pause_all(attempts);
            }
            // Another node may have sent some of these events before this node claimed the queue.
            (repeated, first) = attempts.due(&self.queue(forward), began);
        }
        let mut results = Results::default();
        for part in repeated.chunks(CONCURRENT_REQUESTS_MAX) {
            let before = results.done.len();
            self.send_part(forward, part, &mut results).await;
            if results.done.len() == before {
                break;
            }
        }
        let retries_done = results.done.len();
        let retries_failed = results.failed.len();
        // Unlike retries, first attempts continue after a failure. Sending each event once puts no more load on a
        // failing receiver than on a healthy one.
        for part in first.chunks(CONCURRENT_REQUESTS_MAX) {
            self.send_part(forward, part, &mut results).await;
        }
        let Results { done, failed, failure, retry_after } = results;
        let now = self.clock.monotonic();
        if done.len() > retries_done {
            attempts.first.backoff.reset();
        } else if failed.len() > retries_failed {
            attempts.first.lengthen(now, &*self.ids);
        }
        if retries_done > 0 || attempts.failures.is_empty() {
            attempts.repeated.backoff.reset();
        }
        if !failed.is_empty() && attempts.repeated.until <= now {
            attempts.repeated.lengthen(now, &*self.ids);
        }
        attempts.wait_until(now + retry_after);
        done.iter().for_each(|(number, _)| _ = attempts.failures.remove(number));
        failed.into_iter().for_each(|number| *attempts.failures.entry(number).or_default() += 1);
        let known = self.queue(forward).status.failure;
        let failure = failure.or_else(|| known.clone().filter(|_| !attempts.failures.is_empty()));
        // A node that cannot deliver anything lets its claim expire, so that another node can try.
        if (!done.is_empty() || (failure.is_some() && failure != known))
            && !self.record(forward, done, failure).await
        {
            self.pause_all(attempts);
        }
    }

    fn pause_all(&self, attempts: &mut Attempts) {
        attempts.first.lengthen(self.clock.monotonic(), &*self.ids);
        attempts.wait_until(attempts.first.until);
    }

    /// Sends a chunk of events concurrently, unless the claim is running out or the receiver has requested a delay.
    async fn send_part(&self, forward: &Forward, part: &[Numbered], results: &mut Results) {
        if !results.retry_after.is_zero() || !self.may_send(forward) {
            return;
        }
        let requests: Vec<_> = part.iter().map(|(_, event)| self.send(forward, event)).collect();
        for ((number, _), result) in part.iter().zip(join_all(requests).await) {
            match result {
                Ok(done) => results.done.push((*number, done)),
                Err((reason, retry_after)) => {
                    results.failed.push(*number);
                    results.failure = Some(reason);
                    results.retry_after = results.retry_after.max(retry_after);
                }
            }
        }
    }

    async fn send(&self, forward: &Forward, event: &QueuedEvent) -> Result<Done, Failure> {
        let retryable = |reason: String| (Arc::from(reason), Duration::ZERO);
        let open = |text| {
            self.keyring.open(&forward.endpoint.key, text).map_err(|error| retryable(error.to_string()))
        };
        let destination = Destination {
            to: forward.to,
            url: open(&forward.endpoint.address)?,
            key: forward.endpoint.secret.as_ref().map(open).transpose()?,
        };
        let trigger = match event.trigger {
            Some(address) => within(&*self.clock, READ_TIMEOUT, self.events.event(address))
                .await
                .and_then(Result::ok)
                .ok_or_else(|| retryable("cannot read the event from the store".to_owned()))?,
            None => None,
        };
        // Check the claim again. This process may have been frozen during the read, and another process may have
        // sent later events in the meantime.
        let ends_by = self.clock.now().plus(self.client.timeout() + CLOCK_SKEW_MAX);
        if !self.queue(forward).is_claimed_by(&self.node, ends_by) {
            return Err(retryable("timed out reading the event".to_owned()));
        }
        let body = trigger.map(|stored| stored.body).unwrap_or_default();
        match self.client.send(&destination, event, &body).await {
            None => Ok(Done::NotNeeded),
            Some(Outcome::Sent { .. }) => Ok(Done::Sent),
            Some(Outcome::Permanent { reason }) => {
                tracing::warn!(forward = %forward.id, dedup_key = ?event.dedup_key, %reason, "event could not be forwarded");
                Ok(Done::Rejected(reason.into()))
            }
            Some(Outcome::Retry { reason, after, .. }) => Err((reason.into(), after.unwrap_or_default())),
            Some(Outcome::Deferred { reason, after }) => Err((reason.into(), after)),
            Some(Outcome::Unknown { .. }) if mutants::is(Mutant::ForwardUnknownIsSent) => Ok(Done::Sent),
            Some(Outcome::Unknown { reason }) => Err((reason.into(), Duration::ZERO)),
        }
    }

    /// Records a round's progress and renews the claim. Returns whether that succeeded.
    async fn record(&self, forward: &Forward, done: Vec<(u64, Done)>, failure: Option<Arc<str>>) -> bool {
        let progress = Progress {
            forward: forward.id,
            node: Arc::clone(&self.node),
            claim_for: CLAIM + self.attempt_time(),
            done,
            failure,
        };
        let result =
            self.commands.submit(Actor::SERVER, None, Operation::AdvanceForward(Box::new(progress))).await;
        result
            .inspect_err(
                |error| tracing::warn!(forward = %forward.id, %error, "cannot record forwarding progress"),
            )
            .is_ok()
    }
}

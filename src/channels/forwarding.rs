//! Works through the queues of forwards, beside the pipeline: pages share no queue and no connection with it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use pd_base::backoff::Backoff;
use pd_base::clock::{SharedClock, within};
use pd_base::ids::SharedIds;
use pd_base::mutants::{self, Mutant};
use pd_domain::command::{Actor, Operation};
use pd_domain::forward::Forward;
use pd_domain::forward::queue::{Done, Progress, Queue, QueuedEvent};
use pd_domain::id::ObjectId;
use pd_domain::incidents::decide::CLOCK_SKEW_MAX;
use pd_domain::incidents::state::State;
use pd_pipeline::door::RawEvents;
use pd_pipeline::ingest::CommandIntake;
use pd_pipeline::keyring::Keyring;
use pd_pipeline::notify::transport::Outcome;
use tokio::sync::watch;

use crate::forward::{Client, Destination};

const LOOK_EVERY: Duration = Duration::from_millis(250);
/// Forwards that send at the same time, and requests of each.
const FORWARDS_AT_ONCE: usize = 16;
const REQUESTS_AT_ONCE: usize = 4;
/// Events whose results are recorded by one command.
const ROUND_MAX: usize = 200;
/// How long a node may begin requests after it has claimed a queue.
const CLAIM: Duration = Duration::from_secs(30);
const READ_TIMEOUT: Duration = Duration::from_secs(2);
/// The budget of these retries is the age of a backlog.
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

/// Why an event has to be sent again, and the pause that its receiver asks for.
type Failure = (Arc<str>, Duration);

impl Forwarding {
    /// Runs until it is dropped.
    pub async fn run(self) {
        let (mut rounds, mut busy) = (FuturesUnordered::new(), BTreeSet::new());
        // When each forward may go on, in monotonic time.
        let mut pauses: BTreeMap<ObjectId, (Duration, Backoff)> = BTreeMap::new();
        loop {
            let (state, now) = (Arc::clone(&self.state.borrow()), self.clock.now());
            pauses.retain(|id, _| state.forwards.contains_key(id));
            let mut due: Vec<_> = state
                .forward_queues
                .iter()
                .filter(|(id, queue)| {
                    !busy.contains(*id) && !queue.events.is_empty() && queue.is_free_for(&self.node, now)
                })
                .map(|(id, _)| (pauses.get(id).map_or(Duration::ZERO, |(until, _)| *until), *id))
                .filter(|(until, _)| *until <= self.clock.monotonic())
                .collect();
            due.sort_unstable();
            due.truncate(FORWARDS_AT_ONCE - busy.len());
            for (_, id) in due {
                let (Some(forward), this) = (state.forwards.get(&id).cloned(), &self) else { continue };
                busy.insert(id);
                rounds.push(async move { (id, this.round(&forward).await) });
            }
            tokio::select! {
                biased;
                Some((id, result)) = rounds.next() => {
                    busy.remove(&id);
                    let (until, backoff) = pauses.entry(id).or_insert((Duration::ZERO, RETRY));
                    let pause = result.err().map(|asked| backoff.next_pause(&*self.ids).max(asked));
                    if pause.is_none() {
                        backoff.reset();
                    }
                    *until = self.clock.monotonic() + LOOK_EVERY + pause.unwrap_or_default();
                }
                () = self.clock.sleep(LOOK_EVERY) => {}
            }
        }
    }

    fn queue(&self, forward: &Forward) -> Queue {
        self.state.borrow().forward_queues.get(&forward.id).cloned().unwrap_or_default()
    }

    /// By then a request that begins now has ended, on any node's clock.
    fn attempt_time(&self) -> Duration {
        READ_TIMEOUT + self.client.timeout() + CLOCK_SKEW_MAX
    }

    fn may_send(&self, forward: &Forward) -> bool {
        self.queue(forward).is_claimed_by(&self.node, self.clock.now().plus(self.attempt_time()))
    }

    /// Sends some events, and records what came of them. The error is the least pause before the next round.
    async fn round(&self, forward: &Forward) -> Result<(), Duration> {
        if !self.may_send(forward) {
            self.record(forward, Vec::new(), self.queue(forward).status.failure).await?;
        }
        let events: Vec<_> = self.queue(forward).sendable().take(ROUND_MAX).collect();
        let (mut done, mut failure) = (Vec::new(), None::<Failure>);
        for part in events.chunks(REQUESTS_AT_ONCE) {
            if !self.may_send(forward) {
                break;
            }
            let (before, requests) =
                (done.len(), part.iter().map(|(_, event)| self.send(forward, event)).collect::<Vec<_>>());
            let results = join_all(requests).await;
            for ((number, _), result) in part.iter().zip(results) {
                match result {
                    Ok(result) => done.push((*number, result)),
                    Err(again) => failure = Some(again),
                }
            }
            if done.len() == before || failure.as_ref().is_some_and(|(_, pause)| !pause.is_zero()) {
                break;
            }
        }
        let (why, pause) = failure.unzip();
        // A node that gets nothing through lets its claim run out, so that another one can try.
        if !done.is_empty() || (why.is_some() && why != self.queue(forward).status.failure) {
            self.record(forward, done, why).await?;
        }
        pause.map_or(Ok(()), Err)
    }

    async fn send(&self, forward: &Forward, event: &QueuedEvent) -> Result<Done, Failure> {
        let again = |why: String| (Arc::from(why), Duration::ZERO);
        let open =
            |text| self.keyring.open(&forward.endpoint.key, text).map_err(|error| again(error.to_string()));
        let destination = Destination {
            to: forward.to,
            url: open(&forward.endpoint.address)?,
            key: forward.endpoint.secret.as_ref().map(open).transpose()?,
        };
        let trigger = match event.trigger {
            Some(address) => within(&*self.clock, READ_TIMEOUT, self.events.event(address))
                .await
                .and_then(Result::ok)
                .ok_or_else(|| again("the event cannot be read from the store".to_owned()))?,
            None => None,
        };
        // The process may have been frozen during the read, and another one may have sent later events since.
        let ends_by = self.clock.now().plus(self.client.timeout() + CLOCK_SKEW_MAX);
        if !self.queue(forward).is_claimed_by(&self.node, ends_by) {
            return Err(again("reading the event took too long".to_owned()));
        }
        let body = trigger.map(|it| it.body).unwrap_or_default();
        match self.client.send(&destination, event, &body).await {
            None => Ok(Done::NotNeeded),
            Some(Outcome::Sent { .. }) => Ok(Done::Sent),
            Some(Outcome::Permanent { reason }) => {
                tracing::warn!(forward = %forward.id, dedup_key = ?event.dedup_key, %reason, "an event is not forwarded");
                Ok(Done::Refused(reason.into()))
            }
            Some(Outcome::Retry { reason, after, .. }) => Err((reason.into(), after.unwrap_or_default())),
            Some(Outcome::Unknown { .. }) if mutants::is(Mutant::ForwardUnknownIsSent) => Ok(Done::Sent),
            Some(Outcome::Unknown { reason }) => Err((reason.into(), Duration::ZERO)),
        }
    }

    async fn record(
        &self,
        forward: &Forward,
        done: Vec<(u64, Done)>,
        failure: Option<Arc<str>>,
    ) -> Result<(), Duration> {
        let progress = Progress {
            forward: forward.id,
            node: Arc::clone(&self.node),
            claim_for: CLAIM + self.attempt_time(),
            done,
            failure,
        };
        let result =
            self.commands.submit(Actor::SERVER, None, Operation::AdvanceForward(Box::new(progress))).await;
        result.map(drop).map_err(|error| {
            tracing::warn!(forward = %forward.id, %error, "cannot record what was forwarded");
            Duration::ZERO
        })
    }
}

//! The one layer that retries and hedges.
//!
//! Every statement here may be sent twice: appends and marks are conditional, and everything else is written once under
//! a key of its own, or overwritten with the same. So a statement that is not answered in time is sent once more, to
//! another node, while the first is still awaited; one that failed is sent again after a pause.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::stream::{FuturesUnordered, StreamExt};
use pd_base::backoff::Backoff;
use pd_base::clock::{SharedClock, within};
use pd_base::ids::SharedIds;
use pd_base::latency_window::LatencyWindow;
use pd_base::mutants::{self, Mutant};
use pd_base::mutex::Mutex;
use scylla::errors::ExecutionError;
use scylla::policies::load_balancing::LoadBalancingPolicy;
use tokio::sync::watch;
use uuid::Uuid;

use super::budget::Budget;
use super::error::{Failure, FailureKind, classify};
use super::health::Health;
use super::paxos_variants::PaxosVariants;
use super::route::{IsolatedDatacenter, Route};

/// Minimum time before a hedge, however fast the cluster is.
const HEDGE_MIN: Duration = Duration::from_millis(400);
/// A hedge also waits for this many times the p99 of its kind of statement: until then the cluster may just be slow.
const HEDGE_FACTOR: u32 = 3;
/// Maximum number of attempts of one statement.
const ATTEMPTS_MAX: usize = 5;
/// Time limit for one statement, with all its attempts.
const CALL_MAX: Duration = Duration::from_secs(6);
/// Longest pause before the second attempt after a failure; doubles with each.
const PAUSE: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_millis(1600);

/// Kinds of statements that differ in how long they take.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum StatementKind {
    Read,
    Write,
}

/// One attempt: its result, its route, and when it was sent.
type Attempt<'a, T> = BoxFuture<'a, (Result<T, ExecutionError>, Arc<Route>, Duration)>;

/// Durations of the latest answers to one kind of statement.
type Latencies = Mutex<LatencyWindow<256>>;

/// What the calls of one store share.
#[derive(Debug)]
pub(super) struct Caller {
    /// The store's address.
    pub(super) name: String,
    pub(super) clock: SharedClock,
    pub(super) ids: SharedIds,
    /// The order in which nodes are tried.
    pub(super) order: Arc<dyn LoadBalancingPolicy>,
    pub(super) budget: Budget,
    pub(super) health: Health,
    pub(super) variants: PaxosVariants,
    pub(super) reads: Latencies,
    pub(super) writes: Latencies,
    /// A datacenter that is treated as unreachable on purpose.
    pub(super) isolated: watch::Sender<Option<Arc<IsolatedDatacenter>>>,
}

impl Caller {
    pub(super) fn new(
        name: String,
        order: Arc<dyn LoadBalancingPolicy>,
        clock: SharedClock,
        ids: SharedIds,
    ) -> Self {
        Self {
            name,
            clock,
            ids,
            order,
            budget: Budget::new(),
            health: Health::default(),
            variants: PaxosVariants::default(),
            reads: Latencies::default(),
            writes: Latencies::default(),
            isolated: watch::Sender::new(None),
        }
    }

    /// Calls `send` until one attempt is answered.
    ///
    /// # Errors
    /// Unknown, for a write, if any of the attempts may have been done.
    pub(super) async fn call<'a, T: Send + 'a>(
        &'a self,
        kind: StatementKind,
        send: impl Fn(Arc<Route>) -> BoxFuture<'a, Result<T, ExecutionError>> + Send + Sync,
    ) -> Result<T, Failure> {
        let clock = self.clock.as_ref();
        let mut call = Call { caller: self, kind, tried: Vec::new(), attempts: 0, unknown: false };
        let work = call.run(send);
        match within(clock, CALL_MAX, work).await {
            Some(result) => result,
            None => Err(Failure {
                reason: format!("no response within {} s", CALL_MAX.as_secs()),
                kind: if kind == StatementKind::Write { FailureKind::Unknown } else { FailureKind::NotDone },
                retryable: true,
            }),
        }
    }

    fn latencies(&self, kind: StatementKind) -> &Latencies {
        match kind {
            StatementKind::Read => &self.reads,
            StatementKind::Write => &self.writes,
        }
    }

    /// How long an attempt is awaited before a hedge is sent.
    fn hedge_after(&self, kind: StatementKind) -> Duration {
        if mutants::is(Mutant::HedgeWhenAllIsSlow) {
            return HEDGE_MIN;
        }
        HEDGE_MIN.max(self.latencies(kind).lock().percentile(99) * HEDGE_FACTOR)
    }
}

struct Call<'a> {
    caller: &'a Caller,
    kind: StatementKind,
    /// The nodes that earlier attempts tried first.
    tried: Vec<Uuid>,
    attempts: usize,
    /// Whether a failed attempt may have been done.
    unknown: bool,
}

impl<'a> Call<'a> {
    async fn run<T: Send + 'a>(
        &mut self,
        send: impl Fn(Arc<Route>) -> BoxFuture<'a, Result<T, ExecutionError>>,
    ) -> Result<T, Failure> {
        let caller = self.caller;
        let clock = &caller.clock;
        let mut running: FuturesUnordered<Attempt<'a, T>> = FuturesUnordered::new();
        let mut newest = self.begin(&send, &running);
        let mut hedging = true;
        loop {
            let hedge_after = caller.hedge_after(self.kind);
            tokio::select! {
                biased;
                Some((result, route, sent)) = running.next() => match result {
                    Ok(response) => {
                        caller.latencies(self.kind).lock().record(clock.monotonic().saturating_sub(sent));
                        caller.budget.earn();
                        route.node().inspect(|node| caller.health.clear(*node));
                        return Ok(response);
                    }
                    Err(error) => {
                        let failure = self.record_failure(&error);
                        self.tried.extend(route.node());
                        if !running.is_empty() {
                            continue;
                        }
                        if !failure.retryable || !self.may_begin() {
                            return Err(failure);
                        }
                        clock.sleep(self.pause()).await;
                        newest = self.begin(&send, &running);
                    }
                },
                () = clock.sleep(hedge_after), if hedging => {
                    newest.node().inspect(|node| caller.health.mark(*node, clock.monotonic()));
                    self.tried.extend(newest.node());
                    hedging = self.may_begin();
                    if hedging {
                        newest = self.begin(&send, &running);
                    }
                }
            }
        }
    }

    fn begin<T: Send + 'a>(
        &mut self,
        send: impl Fn(Arc<Route>) -> BoxFuture<'a, Result<T, ExecutionError>>,
        running: &FuturesUnordered<Attempt<'a, T>>,
    ) -> Arc<Route> {
        self.attempts += 1;
        let caller = self.caller;
        let now = caller.clock.monotonic();
        let avoid = [self.tried.as_slice(), &caller.health.marked(now)].concat();
        let gone = caller.isolated.borrow().clone();
        let route = Arc::new(Route::new(Arc::clone(&caller.order), avoid, gone, now));
        let work = send(Arc::clone(&route));
        let (shown, clock) = (Arc::clone(&route), Arc::clone(&caller.clock));
        running.push(Box::pin(async move {
            let result = work.await;
            if let Some(silent) = shown.silent_for() {
                clock.sleep(silent).await;
            }
            (result, shown, now)
        }));
        route
    }

    /// Whether another attempt is allowed; pays for it.
    fn may_begin(&self) -> bool {
        self.attempts < ATTEMPTS_MAX && (self.caller.budget.take() || mutants::is(Mutant::HedgeWhenAllIsSlow))
    }

    fn record_failure(&mut self, error: &ExecutionError) -> Failure {
        let mut failure = classify(error, self.caller.variants.all_v2());
        tracing::debug!(store = self.caller.name, reason = failure.reason, "statement failed");
        if self.kind == StatementKind::Read {
            failure.kind = FailureKind::NotDone;
        }
        self.unknown |= failure.kind == FailureKind::Unknown;
        if self.unknown {
            failure.kind = FailureKind::Unknown;
        }
        failure
    }

    fn pause(&self) -> Duration {
        let pauses = u32::try_from(self.attempts.saturating_sub(1)).unwrap_or(0);
        Backoff::new(PAUSE, PAUSE_MAX).after(pauses).next_pause(&*self.caller.ids)
    }
}

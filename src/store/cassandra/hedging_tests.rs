//! A seeded, virtual-time simulation of a cluster with many concurrent callers. The nodes freeze briefly and then
//! work through a backlog. The callers' hedges and retries must not keep the nodes overloaded afterward.

#![allow(clippy::unwrap_used, clippy::cast_precision_loss, reason = "tests")]

use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::join_all;
use scylla::errors::ExecutionError;

use super::call::{Caller, StatementKind};
use super::route::order;
use pd_base::clock::{SharedClock, VirtualClock};
use pd_base::ids::Ids;
use pd_base::mutants::{self, Mutant};
use pd_base::time::Timestamp;

const NODES: usize = 5;
/// How long a node takes to process one statement. Together, the nodes handle 500 statements per second.
const SERVICE_TIME: Duration = Duration::from_millis(10);
/// Interval between calls. This rate loads the cluster to 60% of its capacity.
const INTERVAL: Duration = Duration::from_micros(3_333);
/// Start and end of the period in which all nodes are frozen.
const FROZEN: (Duration, Duration) = (Duration::from_secs(10), Duration::from_secs(12));
const END: Duration = Duration::from_secs(60);
/// Time by which the cluster must have recovered.
const RECOVERED: Duration = Duration::from_secs(40);
const REQUEST_MAX: Duration = Duration::from_secs(3);

/// A seeded random number generator.
#[derive(Debug)]
struct Seeded(Mutex<u64>);

impl Ids for Seeded {
    fn fill(&self, bytes: &mut [u8]) {
        let mut state = self.0.lock().unwrap();
        for byte in bytes {
            // A linear congruential generator with the standard constants. Its high bits are the most random.
            *state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            *byte = state.to_le_bytes()[7];
        }
    }
}

/// Simulated nodes. Each is modeled by the time at which it will have finished its queued statements.
struct Nodes {
    clock: SharedClock,
    busy_until: Mutex<[Duration; NODES]>,
    statements: Mutex<u32>,
}

impl Nodes {
    /// Sends a statement to a node. The node processes the statement even if the caller has stopped waiting.
    #[expect(clippy::result_large_err, reason = "the driver's error")]
    async fn execute(&self, node: usize) -> Result<(), ExecutionError> {
        *self.statements.lock().unwrap() += 1;
        let now = self.clock.monotonic();
        let done_at = {
            let mut busy = self.busy_until.lock().unwrap();
            let mut begins = busy[node].max(now);
            if (FROZEN.0..FROZEN.1).contains(&begins) {
                begins = FROZEN.1;
            }
            busy[node] = begins + SERVICE_TIME;
            busy[node]
        };
        let wait = done_at.saturating_sub(now);
        self.clock.sleep(wait.min(REQUEST_MAX)).await;
        if wait > REQUEST_MAX { Err(ExecutionError::RequestTimeout(REQUEST_MAX)) } else { Ok(()) }
    }
}

/// Returns the number of statements sent per call, and the fraction of calls made after `RECOVERED` that succeeded
/// within 500 ms.
async fn simulate(seed: u64) -> (f64, f64) {
    let clock: SharedClock = Arc::new(VirtualClock::new(Timestamp::from_millis(0)));
    let ids = Arc::new(Seeded(Mutex::new(seed)));
    let nodes = Nodes {
        clock: Arc::clone(&clock),
        busy_until: Mutex::new([Duration::ZERO; NODES]),
        statements: 0.into(),
    };
    let caller = Caller::new("a cluster".to_owned(), order(None), Arc::clone(&clock), ids.clone());
    let nodes = &nodes;
    let caller = &caller;
    let ids = &ids;
    let count = u32::try_from(END.as_micros() / INTERVAL.as_micros()).unwrap();
    let calls = (0..count).map(|n| async move {
        let called_at = INTERVAL * n;
        caller.clock.sleep(called_at).await;
        let node = move |ids: &Seeded| usize::try_from(ids.random() % NODES as u64).unwrap();
        let result = caller.call(StatementKind::Read, |_| Box::pin(nodes.execute(node(ids)))).await;
        let is_fast = caller.clock.monotonic() - called_at < Duration::from_millis(500);
        (called_at, result.is_ok() && is_fast)
    });
    let outcomes = join_all(calls).await;
    let (total, fast) = outcomes
        .iter()
        .filter(|(at, _)| *at >= RECOVERED)
        .fold((0, 0), |(total, fast), (_, good)| (total + 1, fast + u32::from(*good)));
    (f64::from(*nodes.statements.lock().unwrap()) / f64::from(count), f64::from(fast) / f64::from(total))
}

fn run(seed: u64, mutant: Option<Mutant>) -> (f64, f64) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build();
    mutants::set(mutant);
    let result = runtime.unwrap().block_on(simulate(seed));
    mutants::set(None);
    result
}

#[test]
fn cluster_recovers_quickly_from_a_brief_freeze() {
    for seed in 1..4 {
        let (sent, success_rate) = run(seed, None);
        assert!(sent < 1.05, "seed {seed}: {sent} statements for each that was asked for");
        assert!(
            success_rate > 0.99,
            "seed {seed}: the success rate after recovery should exceed 0.99, got {success_rate}"
        );
    }
}

#[test]
fn unlimited_hedging_keeps_the_cluster_overloaded() {
    let (sent, success_rate) = run(1, Some(Mutant::HedgeWhenAllIsSlow));
    assert!(
        sent > 1.5 && success_rate < 0.5,
        "{sent} statements for each; {success_rate} are answered in time"
    );
}

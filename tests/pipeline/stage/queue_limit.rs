//! The queue behind a door: it accepts only what can be processed in time.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_base::clock::SharedClock;
use pd_base::mutants::{self, Mutant};
use pd_domain::event::routing_key::RoutingKey;
use pd_domain::state::State;
use pd_kit::memory::journal::{Fault, Op, OpKind};
use pd_pipeline::ingest::{self, Admission, LatestState, Limits, Writer};
use pd_pipeline::overload::{Pressure, SourceId, StageProgress};
use pd_store::journal::{JournalName, Seq};

use super::fixture::Fixture;
use super::intake::deps;

const APPEND_LATENCY: Duration = Duration::from_millis(10);
/// How long the stages take for one entry: three times as long as the store.
const ENTRY_TIME: Duration = Duration::from_millis(30);
/// Number of senders. Each waits for its answer, and for `PAUSE` after a refusal.
const SOURCES: u8 = 40;
const PAUSE: Duration = Duration::from_millis(200);

/// Stages that are slower than the door.
struct SlowStages {
    clock: SharedClock,
    began: Duration,
}

impl SlowStages {
    fn processed(&self) -> u64 {
        u64::try_from(self.clock.monotonic().saturating_sub(self.began).as_millis() / ENTRY_TIME.as_millis())
            .unwrap()
    }
}

impl LatestState for SlowStages {
    fn latest(&self) -> BoxFuture<'_, Option<Arc<State>>> {
        Box::pin(async move { None })
    }

    fn consumed(&self, _: &JournalName) -> Seq {
        Seq(self.processed())
    }

    fn stage_progress(&self, _: &JournalName) -> StageProgress {
        StageProgress { intake: self.processed(), incidents: self.processed(), notify: self.processed() }
    }
}

#[derive(Debug)]
struct QueueResult {
    accepted: usize,
    rejected: usize,
    /// How long the stages would need for all that was accepted.
    queue_time: Duration,
    pressure: Pressure,
    /// `Retry-After` for the next refusal, in seconds.
    retry_after: u64,
}

async fn load_for(duration: Duration) -> QueueResult {
    let slow = |op: &Op| if op.kind == OpKind::Append { Fault::Stall(APPEND_LATENCY) } else { Fault::None };
    let world = Fixture::new(1, slow);
    let clock = Arc::clone(&world.clock);
    let stages = Arc::new(SlowStages { clock: Arc::clone(&clock), began: clock.monotonic() });
    let parts = deps(&world, Arc::clone(&stages) as Arc<dyn LatestState>);
    let intake = ingest::register(&parts).await.unwrap();
    let limits = Limits::default();
    let admission = Admission::new(&limits, Arc::clone(&clock))
        .with_stages(Arc::clone(&stages) as Arc<dyn LatestState>, &limits);
    let (writer, task) = Writer::events(parts, intake.into(), admission.clone());
    let task = tokio::spawn(task);
    let until = clock.monotonic() + duration;
    let sources: Vec<_> = (0..SOURCES)
        .map(|n| {
            let (writer, admission, clock) = (writer.clone(), admission.clone(), Arc::clone(&clock));
            tokio::spawn(async move {
                let source = Some(SourceId::Known(RoutingKey::from_random([n; 16])));
                let (mut accepted, mut rejected, mut last) = (0, 0, Seq::FIRST);
                while clock.monotonic() < until {
                    let Some(place) = admission.enter(source, 10) else {
                        rejected += 1;
                        clock.sleep(PAUSE).await;
                        continue;
                    };
                    last = writer.write(source, vec![b'x'; 10], Duration::from_secs(60)).await.unwrap().seq;
                    accepted += 1;
                    drop(place);
                }
                (accepted, rejected, last)
            })
        })
        .collect();
    drop(writer);
    let (mut accepted, mut rejected, mut last) = (0, 0, Seq::FIRST);
    for source in sources {
        let (its, not, at) = source.await.unwrap();
        (accepted, rejected, last) = (accepted + its, rejected + not, last.max(at));
    }
    let left = u32::try_from(last.0.saturating_sub(stages.processed())).unwrap();
    let (pressure, again) = (admission.pressure(Duration::ZERO), admission.retry_after(0));
    task.await.unwrap();
    QueueResult { accepted, rejected, queue_time: ENTRY_TIME * left, pressure, retry_after: again }
}

#[tokio::test(start_paused = true)]
async fn what_is_accepted_waits_no_longer_than_it_may() {
    let seen = load_for(Duration::from_secs(120)).await;
    assert!(seen.queue_time < Duration::from_secs(23) && seen.rejected > 0, "{seen:?}");
    // Entries hold forty events each, and this many are processed in that time.
    assert!(seen.accepted > 40 * 4_000 * 9 / 10, "{seen:?}");
    assert_ne!(seen.pressure, Pressure::None, "{seen:?}");
    assert!((4..=20).contains(&seen.retry_after), "{seen:?}");

    mutants::set(Some(Mutant::BacklogWithoutBound));
    let without = load_for(Duration::from_secs(40)).await;
    mutants::set(None);
    assert!(without.queue_time > Duration::from_secs(60) && without.rejected == 0, "{without:?}");
}

//! The backlog limit: an intake accepts only as much as the stages can process in time.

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
/// How long the stages take to process one entry. This is three times the append latency.
const ENTRY_TIME: Duration = Duration::from_millis(30);
/// Number of alert sources. Each waits for a response before it sends again, and backs off for `PAUSE` after a
/// rejection.
const SOURCES: u8 = 40;
const PAUSE: Duration = Duration::from_millis(200);

/// Stages that are slower than the intake.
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
    /// How long the stages would need to process the remaining backlog.
    queue_time: Duration,
    pressure: Pressure,
    /// The `Retry-After` value for the next rejection, in seconds.
    retry_after: u64,
}

async fn load_for(duration: Duration) -> QueueResult {
    let slow = |op: &Op| if op.kind == OpKind::Append { Fault::Stall(APPEND_LATENCY) } else { Fault::None };
    let fixture = Fixture::new(1, slow);
    let clock = Arc::clone(&fixture.clock);
    let stages = Arc::new(SlowStages { clock: Arc::clone(&clock), began: clock.monotonic() });
    let parts = deps(&fixture, Arc::clone(&stages) as Arc<dyn LatestState>);
    let intake = ingest::register(&parts).await.unwrap();
    let limits = Limits::default();
    let admission = Admission::new(&limits, Arc::clone(&clock))
        .with_stages(Arc::clone(&stages) as Arc<dyn LatestState>, &limits);
    let (writer, task) = Writer::events(parts, intake.into(), admission.clone());
    let task = tokio::spawn(task);
    let until = clock.monotonic() + duration;
    let sources: Vec<_> = (0..SOURCES)
        .map(|n| {
            let writer = writer.clone();
            let admission = admission.clone();
            let clock = Arc::clone(&clock);
            tokio::spawn(async move {
                let source = Some(SourceId::Known(RoutingKey::from_random([n; 16])));
                let mut accepted = 0;
                let mut rejected = 0;
                let mut last = Seq::FIRST;
                while clock.monotonic() < until {
                    let Some(permit) = admission.enter(source, 10) else {
                        rejected += 1;
                        clock.sleep(PAUSE).await;
                        continue;
                    };
                    last = writer.write(source, vec![b'x'; 10], Duration::from_secs(60)).await.unwrap().seq;
                    accepted += 1;
                    drop(permit);
                }
                (accepted, rejected, last)
            })
        })
        .collect();
    drop(writer);
    let mut accepted = 0;
    let mut rejected = 0;
    let mut last = Seq::FIRST;
    for source in sources {
        let (source_accepted, source_rejected, source_last) = source.await.unwrap();
        accepted += source_accepted;
        rejected += source_rejected;
        last = last.max(source_last);
    }
    let backlog = u32::try_from(last.0.saturating_sub(stages.processed())).unwrap();
    let pressure = admission.pressure(Duration::ZERO);
    let retry_after = admission.retry_after(0);
    task.await.unwrap();
    QueueResult { accepted, rejected, queue_time: ENTRY_TIME * backlog, pressure, retry_after }
}

#[tokio::test(start_paused = true)]
async fn admission_control_keeps_queue_time_bounded_under_overload() {
    let result = load_for(Duration::from_secs(120)).await;
    assert!(result.queue_time < Duration::from_secs(23) && result.rejected > 0, "{result:?}");
    // Each entry holds 40 events, and the stages process 4,000 entries in two minutes.
    assert!(result.accepted > 40 * 4_000 * 9 / 10, "{result:?}");
    assert_ne!(result.pressure, Pressure::None, "{result:?}");
    assert!((4..=20).contains(&result.retry_after), "{result:?}");

    mutants::set(Some(Mutant::BacklogWithoutBound));
    let unbounded = load_for(Duration::from_secs(40)).await;
    mutants::set(None);
    assert!(unbounded.queue_time > Duration::from_secs(60) && unbounded.rejected == 0, "{unbounded:?}");
}

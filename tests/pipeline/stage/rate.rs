//! The number of appends per second depends on the store, not on the number of events.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_domain::state::State;
use pd_kit::memory::journal::{Fault, NoFaults, Op, OpKind};
use pd_pipeline::ingest::{self, Admission, LatestState, Limits, Writer};
use pd_pipeline::overload::StageProgress;
use pd_pipeline::stage::{NoCrashMarker, Settings};
use pd_store::journal::{JournalName, JournalStore as _, Seq};

use super::fixture::{Fixture, is_own_append};
use super::intake::deps;

const APPEND_LATENCY: Duration = Duration::from_millis(10);
/// The time between bursts of events.
const SEND_INTERVAL: Duration = Duration::from_millis(2);
/// Number of bursts.
const ROUNDS: u32 = 1_000;

/// Returns the number of stage appends when `burst` events arrive every two milliseconds for two seconds.
async fn count_appends(burst: u32) -> u64 {
    let slow = |op: &Op| if is_own_append(op) { Fault::Stall(APPEND_LATENCY) } else { Fault::None };
    let fixture = Fixture::new(1, slow);
    let running = fixture.run(1).await;
    for round in 0..ROUNDS {
        let lines: Vec<_> = (0..burst).map(|n| format!("event {round}-{n}")).collect();
        fixture.feed(&lines).await;
        fixture.clock.sleep(SEND_INTERVAL).await;
    }
    let appends = running.appends();
    let total = usize::try_from(burst * ROUNDS).unwrap();
    fixture.wait_until("all inputs are counted", || running.counted() == total).await;
    running.stop().await;
    appends
}

#[tokio::test(start_paused = true)]
async fn stage_append_rate_is_independent_of_event_rate() {
    let baseline = count_appends(1).await;
    let tenfold = count_appends(10).await;
    // Each append takes 10 ms, so about 200 appends fit in two seconds.
    assert!((150..=205).contains(&baseline), "{baseline}");
    assert!(
        tenfold.abs_diff(baseline) <= baseline / 10,
        "the append count should not depend on the event rate: {baseline} at 500 events per second, {tenfold} at 5000"
    );
}

/// A stub that these tests never consult.
struct UnusedState;

impl LatestState for UnusedState {
    fn latest(&self) -> BoxFuture<'_, Option<Arc<State>>> {
        Box::pin(async move { None })
    }

    fn consumed(&self, _: &JournalName) -> Seq {
        Seq::FIRST
    }

    fn stage_progress(&self, _: &JournalName) -> StageProgress {
        StageProgress::default()
    }
}

/// Runs `senders` alert sources for two seconds, each sending its next event as soon as it gets a response. Returns
/// the number of intake appends and the number of accepted events.
async fn count_intake_appends(senders: u32) -> (u64, u32) {
    let slow = |op: &Op| if op.kind == OpKind::Append { Fault::Stall(APPEND_LATENCY) } else { Fault::None };
    let fixture = Fixture::new(2, slow);
    let parts = deps(&fixture, Arc::new(UnusedState));
    let intake = ingest::register(&parts).await.unwrap();
    let admission = Admission::new(&Limits::default(), Arc::clone(&parts.clock));
    let (writer, task) = Writer::events(parts, intake.into(), admission);
    let task = tokio::spawn(task);
    let until = fixture.clock.monotonic() + Duration::from_secs(2);
    let source_tasks: Vec<_> = (0..senders)
        .map(|source| {
            let writer = writer.clone();
            let clock = Arc::clone(&fixture.clock);
            tokio::spawn(async move {
                let mut accepted = 0_u32;
                while clock.monotonic() < until {
                    let record = format!("{source}-{accepted}\n").into_bytes();
                    writer.write(None, record, Duration::from_secs(60)).await.unwrap();
                    accepted += 1;
                }
                accepted
            })
        })
        .collect();
    drop(writer);
    let mut accepted = 0;
    for task in source_tasks {
        accepted += task.await.unwrap();
    }
    task.await.unwrap();
    let extent = fixture
        .store
        .handle(super::fixture::PRODUCER)
        .extent(&JournalName::intake_events(intake))
        .await
        .unwrap();
    (extent.next.0, accepted)
}

#[tokio::test(start_paused = true)]
async fn intake_append_rate_is_independent_of_source_count() {
    let (few, few_accepted) = count_intake_appends(10).await;
    let (many, many_accepted) = count_intake_appends(100).await;
    assert!((150..=205).contains(&few), "{few}");
    assert!(
        many.abs_diff(few) <= few / 10,
        "the append count should not depend on the source count: {few} for 10 sources, {many} for 100"
    );
    assert!(
        many_accepted >= few_accepted * 9,
        "throughput should scale with sources: {few_accepted} accepted from 10, {many_accepted} from 100"
    );
}

#[tokio::test(start_paused = true)]
async fn stage_pauses_between_appends_only_when_busy() {
    let fixture = Fixture::new(1, NoFaults);
    let running = fixture.run_with(1, Settings::default(), || Box::new(NoCrashMarker)).await.unwrap();
    let names: Vec<String> = (0..40).map(|n| format!("event {n}")).collect();
    for name in &names {
        fixture.feed(&[name.as_str()]).await;
        fixture.clock.sleep(Duration::from_millis(1)).await;
    }
    // The last appends may still be pending.
    fixture.clock.sleep(Duration::from_millis(20)).await;
    fixture.assert_each_once(names).await;
    let appends = running.handle.status.borrow().appends;
    assert!((2..=20).contains(&appends), "expected 2 to 20 entries for 40 events 1 ms apart, got {appends}");

    fixture.clock.sleep(Duration::from_secs(10)).await;
    fixture.feed(&["alone"]).await;
    fixture.clock.sleep(Duration::from_millis(2)).await;
    assert_eq!(running.handle.status.borrow().appends, appends + 1);
    running.stop().await;
}

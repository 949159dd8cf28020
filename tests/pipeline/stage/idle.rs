//! Two stages that consume each other's journals eventually become idle.

use std::time::Duration;

use pd_kit::memory::journal::NoFaults;
use pd_pipeline::stage::{NoCrashMarker, WakeReason};
use pd_store::journal::JournalName;

use super::counting_stage::CountingStage;
use super::fixture::{Fixture, Running, eager_settings};

/// Starts two stages. The first reads the intake and the second stage's journal, and the second reads the first
/// stage's journal.
async fn stage_pair(fixture: &Fixture) -> (Running<CountingStage>, Running<CountingStage>) {
    let one = || CountingStage {
        log: JournalName::incidents(),
        sources: vec![JournalName::notify(), fixture.intake.clone()],
    };
    let two = || CountingStage { log: JournalName::notify(), sources: vec![JournalName::incidents()] };
    let crash_marker = || Box::new(NoCrashMarker) as Box<_>;
    let first = fixture.process_env(1).0;
    let second = fixture.process_env(2).0;
    let one = fixture.run_stage(first, one, eager_settings(), crash_marker).await.unwrap();
    let two = fixture.run_stage(second, two, eager_settings(), crash_marker).await.unwrap();
    (one, two)
}

#[tokio::test(start_paused = true)]
async fn stages_do_not_trigger_each_other_forever() {
    let fixture = Fixture::new(1, NoFaults);
    let (one, two) = stage_pair(&fixture).await;
    // Feed enough input that a stage writes entries containing only cursors. The other stage then reads those
    // entries.
    for name in 0..700 {
        fixture.feed(&[format!("event {name}")]).await;
        fixture.clock.sleep(Duration::from_millis(1)).await;
        fixture.wake(WakeReason::OtherStage);
        fixture.clock.sleep(Duration::from_millis(1)).await;
    }
    fixture.wait_until("all inputs are counted", || one.counted() == 700).await;
    fixture.clock.sleep(Duration::from_secs(10)).await;
    let appends = (one.appends(), two.appends());
    assert!(appends.0 >= 600, "most events should get their own entry: {appends:?}");
    assert!((1..20).contains(&appends.1), "cursors should be recorded only occasionally: {appends:?}");
    fixture.clock.sleep(Duration::from_secs(3600)).await;
    assert_eq!((one.appends(), two.appends()), appends, "idle stages should not write entries");

    // Inputs past the recorded cursor are consumed again after a restart, and again produce no facts.
    one.kill().await;
    two.kill().await;
    let (one, two) = stage_pair(&fixture).await;
    fixture.clock.sleep(Duration::from_secs(3600)).await;
    assert!(one.appends() + two.appends() <= 2, "{} and {}", one.appends(), two.appends());
    one.stop().await;
    two.stop().await;
    fixture.assert_each_once((0..700).map(|name| format!("event {name}"))).await;
}

#[tokio::test(start_paused = true)]
async fn timer_fires_once_and_on_time() {
    let fixture = Fixture::new(2, NoFaults);
    let running = fixture.run(1).await;
    fixture.feed(&["timer 90000"]).await;
    fixture.wait_until("the timer is set", || !running.state().timers.is_empty()).await;
    let at = *running.state().timers.get_min().map(|(at, _)| at).unwrap();
    fixture.wait_until("the timer fires", || running.state().timers.is_empty()).await;
    let late = fixture.clock.now().since(at);
    assert!(late <= Duration::from_millis(10), "{late:?} late");
    assert_eq!(running.appends(), 2);
    fixture.clock.sleep(Duration::from_secs(600)).await;
    assert_eq!(running.appends(), 2);
    running.stop().await;
}

#[tokio::test(start_paused = true)]
async fn inputs_without_facts_still_advance_cursor() {
    let fixture = Fixture::new(3, NoFaults);
    let running = fixture.run(1).await;
    fixture.feed(&["quiet 1", "quiet 2"]).await;
    fixture.wait_until("the cursor is recorded", || running.appends() == 1).await;
    let cursor = running.handle.replica.borrow().cursors[&fixture.intake].clone();
    assert_eq!((cursor.next.0, cursor.skip), (1, 0));
    running.stop().await;
}

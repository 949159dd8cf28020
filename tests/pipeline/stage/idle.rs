//! Two stages that consume each other's journals come to rest.

use std::time::Duration;

use pd_kit::memory::journal::NoFaults;
use pd_pipeline::stage::{NoCrashMarker, WakeReason};
use pd_store::journal::JournalName;

use super::counting_stage::CountingStage;
use super::fixture::{Fixture, Running, eager_settings};

/// Two stages: the first reads the door and the second's journal, the second reads the first one's.
async fn stage_pair(world: &Fixture) -> (Running<CountingStage>, Running<CountingStage>) {
    let one = || CountingStage {
        log: JournalName::incidents(),
        sources: vec![JournalName::notify(), world.intake.clone()],
    };
    let two = || CountingStage { log: JournalName::notify(), sources: vec![JournalName::incidents()] };
    let mark = || Box::new(NoCrashMarker) as Box<_>;
    let (first, second) = (world.process_env(1).0, world.process_env(2).0);
    let one = world.run_stage(first, one, eager_settings(), mark).await.unwrap();
    let two = world.run_stage(second, two, eager_settings(), mark).await.unwrap();
    (one, two)
}

#[tokio::test(start_paused = true)]
async fn stages_do_not_answer_each_others_answers() {
    let world = Fixture::new(1, NoFaults);
    let (one, two) = stage_pair(&world).await;
    // Enough entries that cursors alone are recorded, which the other stage then reads.
    for name in 0..700 {
        world.feed(&[format!("event {name}")]).await;
        world.clock.sleep(Duration::from_millis(1)).await;
        world.wake(WakeReason::OtherStage);
        world.clock.sleep(Duration::from_millis(1)).await;
    }
    world.wait_until("all are counted", || one.counted() == 700).await;
    world.clock.sleep(Duration::from_secs(10)).await;
    let appends = (one.appends(), two.appends());
    assert!(appends.0 >= 600, "most events have an entry of their own: {appends:?}");
    assert!((1..20).contains(&appends.1), "cursors are recorded only sometimes: {appends:?}");
    world.clock.sleep(Duration::from_secs(3600)).await;
    assert_eq!((one.appends(), two.appends()), appends, "idle stages write entries");

    // What is not recorded is consumed again after a restart, and again leads to nothing.
    one.kill().await;
    two.kill().await;
    let (one, two) = stage_pair(&world).await;
    world.clock.sleep(Duration::from_secs(3600)).await;
    assert!(one.appends() + two.appends() <= 2, "{} and {}", one.appends(), two.appends());
    one.stop().await;
    two.stop().await;
    world.assert_each_once((0..700).map(|name| format!("event {name}"))).await;
}

#[tokio::test(start_paused = true)]
async fn a_timer_rings_on_time_and_once() {
    let world = Fixture::new(2, NoFaults);
    let running = world.run(1).await;
    world.feed(&["timer 90000"]).await;
    world.wait_until("it is armed", || !running.state().timers.is_empty()).await;
    let at = *running.state().timers.get_min().map(|(at, _)| at).unwrap();
    world.wait_until("it rings", || running.state().timers.is_empty()).await;
    let late = world.clock.now().since(at);
    assert!(late <= Duration::from_millis(10), "{late:?} late");
    assert_eq!(running.appends(), 2);
    world.clock.sleep(Duration::from_secs(600)).await;
    assert_eq!(running.appends(), 2);
    running.stop().await;
}

#[tokio::test(start_paused = true)]
async fn inputs_that_lead_to_nothing_are_consumed_all_the_same() {
    let world = Fixture::new(3, NoFaults);
    let running = world.run(1).await;
    world.feed(&["quiet 1", "quiet 2"]).await;
    world.wait_until("the cursor is recorded", || running.appends() == 1).await;
    let cursor = running.handle.replica.borrow().cursors[&world.intake].clone();
    assert_eq!((cursor.next.0, cursor.skip), (1, 0));
    running.stop().await;
}

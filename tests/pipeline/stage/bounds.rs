//! The size limits of an entry and of the backlog in memory.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use pd_kit::memory::journal::{Fault, NoFaults, Op, OpKind};
use pd_pipeline::stage::{NoCrashMarker, Settings};
use pd_store::journal::{ENTRY_BYTES_MAX, JournalName, Seq};

use super::fixture::{Fixture, eager_settings, is_own_append};

#[tokio::test(start_paused = true)]
async fn a_batch_that_leads_to_more_than_an_entry_holds_is_split() {
    let world = Fixture::new(1, NoFaults);
    // Ten facts of 300,000 bytes each: an entry holds three.
    let lines: Vec<_> = (0..10).map(|n| format!("big {n} 300000")).collect();
    world.feed(&lines).await;
    let running = world.run(1).await;
    world.wait_until("all are counted", || running.counted() == 10).await;
    running.stop().await;
    let sizes: Vec<_> =
        world.entries(&JournalName::incidents()).await.iter().map(|it| it.body.len()).collect();
    assert!(sizes.iter().all(|size| *size <= ENTRY_BYTES_MAX), "{sizes:?}");
    assert!((4..10).contains(&sizes.len()), "split, but not more than needed: {sizes:?}");
    world.assert_each_once(lines).await;
}

#[tokio::test(start_paused = true)]
async fn splitting_a_batch_does_not_read_the_backlog_again() {
    let reads = Arc::new(AtomicUsize::new(0));
    let world = Fixture::new(1, NoFaults);
    let (intake, counter) = (world.intake.clone(), Arc::clone(&reads));
    world.set_faults(move |op: &Op| {
        if op.kind == OpKind::Read && op.journal.as_ref() == Some(&intake) && op.at == Seq::FIRST {
            counter.fetch_add(1, Ordering::Relaxed);
        }
        Fault::None
    });
    let lines: Vec<_> = (0..10).map(|number| format!("big {number} 300000")).collect();
    world.feed(&lines).await;
    let running = world.run(1).await;
    world.wait_until("all are counted", || running.counted() == 10).await;
    running.stop().await;
    assert_eq!(reads.load(Ordering::Relaxed), 1);
    world.assert_each_once(lines).await;
}

#[tokio::test(start_paused = true)]
async fn what_cannot_be_appended_is_undone_work() {
    let world = Fixture::new(3, |op: &Op| if is_own_append(op) { Fault::Unavailable } else { Fault::None });
    let running = world.run(1).await;
    world.feed(&["event 1"]).await;
    let fed_at = world.clock.now();
    let oldest = || running.handle.status.borrow().oldest_pending;
    world.wait_until("it is reported", || oldest().is_some()).await;
    world.clock.sleep(Duration::from_secs(60)).await;
    let age = oldest().map(|at| world.clock.now().since(at));
    assert!(age >= Some(Duration::from_secs(59)), "{age:?} since {fed_at:?}");
    world.set_faults(NoFaults);
    world.wait_until("it is counted", || running.counted() == 1).await;
    world.wait_until("nothing is pending", || oldest().is_none()).await;
    running.stop().await;
}

#[tokio::test(start_paused = true)]
async fn an_input_that_alone_leads_to_more_is_poison() {
    let world = Fixture::new(2, NoFaults);
    let large = format!("big {}", ENTRY_BYTES_MAX + 1);
    world.feed(&["event 1", &large, "event 2"]).await;
    let running = world.run(1).await;
    world.wait_until("all is done", || running.counted() == 2).await;
    assert_eq!(running.state().quarantined.keys().map(AsRef::as_ref).collect::<Vec<&str>>(), [large]);
    assert_eq!(running.handle.status.borrow().blocked, None);
    running.stop().await;
}

#[tokio::test(start_paused = true)]
async fn overdue_work_that_exceeds_an_entry_is_done_in_steps() {
    let world = Fixture::new(2, NoFaults);
    let timers: Vec<_> = (0..500).map(|offset| format!("timer {}", 10_000 + offset)).collect();
    world.feed(&timers).await;
    let running = world.run(1).await;
    world.wait_until("all are armed", || running.state().timers.len() == timers.len()).await;
    running.stop().await;

    world.clock.sleep(Duration::from_secs(60)).await;
    world.feed(&["event 1"]).await;
    let settings = Settings { entry_bytes_max: 1_000, ..eager_settings() };
    let running = world.run_with(1, settings, || Box::new(NoCrashMarker)).await.unwrap();
    world.wait_until("all have fired", || running.state().timers.is_empty()).await;
    let status = running.handle.status.borrow().clone();
    assert_eq!((running.counted(), status.poisoned, status.stuck), (1, 0, None));
    running.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_backlog_of_large_inputs_is_read_only_in_part() {
    const INPUTS: usize = 300;
    let world = Fixture::new(1, NoFaults);
    let line = format!("quiet {}", "x".repeat(512 << 10));
    for _ in 0..INPUTS {
        world.feed(&["event", &line]).await;
    }
    world.set_faults(
        |op: &Op| if is_own_append(op) { Fault::Stall(Duration::from_secs(1)) } else { Fault::None },
    );
    let settings = Settings { batch_max: 2, ..eager_settings() };
    let running = world.run_with(1, settings, || Box::new(NoCrashMarker)).await.unwrap();
    let mut waiting_max = 0;
    for _ in 0..INPUTS {
        world.clock.sleep(Duration::from_secs(1)).await;
        waiting_max = running.handle.status.borrow().waiting.max(waiting_max);
    }
    // 64 MiB hold 128 of these entries, each with two inputs.
    assert!((250..=264).contains(&waiting_max), "{waiting_max}");
    running.stop().await;
}

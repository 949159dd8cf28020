//! Size limits for an entry and for the in-memory backlog.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use pd_kit::memory::journal::{Fault, NoFaults, Op, OpKind};
use pd_pipeline::stage::{NoCrashMarker, Settings};
use pd_store::journal::{ENTRY_BYTES_MAX, JournalName, Seq};

use super::fixture::{Fixture, eager_settings, is_own_append};

#[tokio::test(start_paused = true)]
async fn batch_exceeding_entry_size_is_split() {
    let fixture = Fixture::new(1, NoFaults);
    // These lines produce ten facts of 300,000 bytes each, and only three such facts fit in one entry.
    let lines: Vec<_> = (0..10).map(|n| format!("big {n} 300000")).collect();
    fixture.feed(&lines).await;
    let running = fixture.run(1).await;
    fixture.wait_until("all inputs are counted", || running.counted() == 10).await;
    running.stop().await;
    let sizes: Vec<_> =
        fixture.entries(&JournalName::incidents()).await.iter().map(|entry| entry.body.len()).collect();
    assert!(sizes.iter().all(|size| *size <= ENTRY_BYTES_MAX), "{sizes:?}");
    assert!((4..10).contains(&sizes.len()), "the batch should be split into 4 to 9 entries: {sizes:?}");
    fixture.assert_each_once(lines).await;
}

#[tokio::test(start_paused = true)]
async fn splitting_batch_does_not_reread_backlog() {
    let reads = Arc::new(AtomicUsize::new(0));
    let fixture = Fixture::new(1, NoFaults);
    let intake = fixture.intake.clone();
    let counter = Arc::clone(&reads);
    fixture.set_faults(move |op: &Op| {
        if op.kind == OpKind::Read && op.journal.as_ref() == Some(&intake) && op.at == Seq::FIRST {
            counter.fetch_add(1, Ordering::Relaxed);
        }
        Fault::None
    });
    let lines: Vec<_> = (0..10).map(|number| format!("big {number} 300000")).collect();
    fixture.feed(&lines).await;
    let running = fixture.run(1).await;
    fixture.wait_until("all inputs are counted", || running.counted() == 10).await;
    running.stop().await;
    assert_eq!(reads.load(Ordering::Relaxed), 1);
    fixture.assert_each_once(lines).await;
}

#[tokio::test(start_paused = true)]
async fn input_counts_as_pending_while_appends_fail() {
    let fixture = Fixture::new(3, |op: &Op| if is_own_append(op) { Fault::Unavailable } else { Fault::None });
    let running = fixture.run(1).await;
    fixture.feed(&["event 1"]).await;
    let fed_at = fixture.clock.now();
    let oldest = || running.handle.status.borrow().oldest_pending;
    fixture.wait_until("the input is reported as pending", || oldest().is_some()).await;
    fixture.clock.sleep(Duration::from_secs(60)).await;
    let age = oldest().map(|at| fixture.clock.now().since(at));
    assert!(age >= Some(Duration::from_secs(59)), "{age:?} since {fed_at:?}");
    fixture.set_faults(NoFaults);
    fixture.wait_until("the input is counted", || running.counted() == 1).await;
    fixture.wait_until("no input is pending", || oldest().is_none()).await;
    running.stop().await;
}

#[tokio::test(start_paused = true)]
async fn single_input_exceeding_entry_size_is_quarantined() {
    let fixture = Fixture::new(2, NoFaults);
    let large = format!("big {}", ENTRY_BYTES_MAX + 1);
    fixture.feed(&["event 1", &large, "event 2"]).await;
    let running = fixture.run(1).await;
    fixture.wait_until("both small inputs are counted", || running.counted() == 2).await;
    assert_eq!(running.state().quarantined.keys().map(AsRef::as_ref).collect::<Vec<&str>>(), [large]);
    assert_eq!(running.handle.status.borrow().blocked, None);
    running.stop().await;
}

#[tokio::test(start_paused = true)]
async fn all_overdue_timers_fire_even_if_their_facts_exceed_one_entry() {
    let fixture = Fixture::new(2, NoFaults);
    let timers: Vec<_> = (0..500).map(|offset| format!("timer {}", 10_000 + offset)).collect();
    fixture.feed(&timers).await;
    let running = fixture.run(1).await;
    fixture.wait_until("all timers are set", || running.state().timers.len() == timers.len()).await;
    running.stop().await;

    fixture.clock.sleep(Duration::from_secs(60)).await;
    fixture.feed(&["event 1"]).await;
    let settings = Settings { entry_bytes_max: 1_000, ..eager_settings() };
    let running = fixture.run_with(1, settings, || Box::new(NoCrashMarker)).await.unwrap();
    fixture.wait_until("all timers have fired", || running.state().timers.is_empty()).await;
    let status = running.handle.status.borrow().clone();
    assert_eq!((running.counted(), status.poisoned, status.stuck), (1, 0, None));
    running.stop().await;
}

#[tokio::test(start_paused = true)]
async fn backlog_of_large_inputs_is_only_partly_loaded() {
    const INPUTS: usize = 300;
    let fixture = Fixture::new(1, NoFaults);
    let line = format!("quiet {}", "x".repeat(512 << 10));
    for _ in 0..INPUTS {
        fixture.feed(&["event", &line]).await;
    }
    fixture.set_faults(
        |op: &Op| if is_own_append(op) { Fault::Stall(Duration::from_secs(1)) } else { Fault::None },
    );
    let settings = Settings { batch_max: 2, ..eager_settings() };
    let running = fixture.run_with(1, settings, || Box::new(NoCrashMarker)).await.unwrap();
    let mut waiting_max = 0;
    for _ in 0..INPUTS {
        fixture.clock.sleep(Duration::from_secs(1)).await;
        waiting_max = running.handle.status.borrow().waiting.max(waiting_max);
    }
    // The backlog is limited to 64 MiB, which is enough for 128 of these entries. Each entry has two inputs.
    assert!((250..=264).contains(&waiting_max), "{waiting_max}");
    running.stop().await;
}

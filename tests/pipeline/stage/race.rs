//! Processes that race to append to one journal, and appends whose outcome is unknown.

use std::collections::BTreeSet;
use std::time::Duration;

use pd_kit::memory::journal::{Fault, NoFaults, Op, OpKind, SeededFaults};
use pd_store::journal::JournalName;

use super::fixture::{Fixture, is_own_append};

/// Feeds `entries` entries of `width` lines each, a few milliseconds apart, and returns the lines.
async fn feed(fixture: &Fixture, entries: u32, width: u32) -> Vec<String> {
    let mut names = Vec::new();
    for entry in 0..entries {
        let lines: Vec<_> = (0..width).map(|n| format!("event {entry}-{n}")).collect();
        fixture.feed(&lines).await;
        names.extend(lines);
        fixture.clock.sleep(Duration::from_millis(3)).await;
    }
    names
}

#[tokio::test(start_paused = true)]
async fn race_loser_applies_winning_entry_before_deciding_again() {
    let mut total_appends = (0, 0);
    for seed in 0..20 {
        let fixture = Fixture::new(seed, SeededFaults::new(seed, 400, Duration::from_millis(20)));
        let one = fixture.run(1).await;
        let two = fixture.run(2).await;
        let names = feed(&fixture, 60, 3).await;
        fixture.set_faults(NoFaults);
        // A process learns what the other process has counted only when it tries to append, so one of them may lag
        // behind. Wait until either has counted all inputs.
        fixture
            .wait_until("all inputs are counted", || one.counted().max(two.counted()) == names.len())
            .await;
        total_appends = (total_appends.0 + one.appends(), total_appends.1 + two.appends());
        one.stop().await;
        two.stop().await;
        fixture.assert_each_once(names).await;
    }
    assert!(
        total_appends.0 > 20 && total_appends.1 > 20,
        "both processes should have competed for appends, got {total_appends:?}"
    );
}

#[tokio::test(start_paused = true)]
async fn entry_is_stored_once_when_append_response_is_lost() {
    // The response to every other append is lost. Those appends succeed, but the process is not told so.
    let mut n = 0_u32;
    let lossy = move |op: &Op| {
        n += u32::from(is_own_append(op));
        if is_own_append(op) && n % 2 == 1 { Fault::LostReply } else { Fault::None }
    };
    let fixture = Fixture::new(3, lossy);
    let running = fixture.run(1).await;
    let names = feed(&fixture, 50, 1).await;
    fixture.wait_until("all inputs are counted", || running.counted() == names.len()).await;
    let entries = fixture.entries(&JournalName::incidents()).await;
    let ids: BTreeSet<_> = entries.iter().map(|entry| entry.id).collect();
    assert_eq!(ids.len(), entries.len(), "the journal contains a duplicate entry");
    assert_eq!(running.appends(), entries.len() as u64, "each appended entry should be counted once");
    running.stop().await;
    fixture.assert_each_once(names).await;
}

#[tokio::test(start_paused = true)]
async fn entry_is_stored_once_when_append_lands_after_timeout() {
    // The caller times out after 50 ms, and the write is applied either 40 ms before or 40 ms after the timeout.
    let mut n = 0_u64;
    let late = move |op: &Op| {
        n += u64::from(op.kind == OpKind::Append);
        let applied = Duration::from_millis(if n.is_multiple_of(2) { 10 } else { 90 });
        match op.kind {
            OpKind::Append if !n.is_multiple_of(3) => {
                Fault::Late { reported: Duration::from_millis(50), applied }
            }
            _ => Fault::None,
        }
    };
    let fixture = Fixture::new(4, late);
    let running = fixture.run(1).await;
    let names = feed(&fixture, 50, 2).await;
    fixture.wait_until("all inputs are counted", || running.counted() == names.len()).await;
    running.stop().await;
    fixture.assert_each_once(names).await;
}

#[tokio::test(start_paused = true)]
async fn short_reads_are_not_mistaken_for_data_loss() {
    // Most reads omit their last entries, and many return nothing at all.
    let mut n = 0_usize;
    let gaps = move |op: &Op| {
        n += 1;
        if op.kind == OpKind::Read && !n.is_multiple_of(4) { Fault::Gap(n % 4 - 1) } else { Fault::None }
    };
    let fixture = Fixture::new(5, gaps);
    let running = fixture.run(1).await;
    let mut names = feed(&fixture, 50, 2).await;
    fixture.wait_until("all inputs are counted", || running.counted() == names.len()).await;
    running.kill().await;
    // On startup, a process reads the entry before each cursor, and must not mistake a short read for data loss.
    let running = fixture.run(1).await;
    fixture.feed(&["event after"]).await;
    names.push("event after".to_owned());
    fixture.wait_until("all inputs are counted after the restart", || running.counted() == names.len()).await;
    running.stop().await;
    fixture.assert_each_once(names).await;
}

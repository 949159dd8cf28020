//! The faults that the in-memory store can inject, and how the `JournalStore` contract requires callers to handle
//! each one.

use std::sync::Arc;
use std::time::Duration;

use pd_base::mutants::{self, Mutant};
use pd_kit::memory::journal::{Fault, FaultPlan as _, MemoryStore, Op, OpKind, SeededFaults};
use pd_store::journal::{AppendResult, Error, FailureKind, JournalStore, ReadResult, Seq};

use super::stores::{entry, fill, journal_name, paused_clock, read_all};

/// Returns a store that injects `fault` into the first operation of this kind.
fn store_with(kind: OpKind, fault: Fault) -> MemoryStore {
    let mut fault = Some(fault);
    let plan = move |op: &Op| fault.take_if(|_| op.kind == kind).unwrap_or(Fault::None);
    MemoryStore::with_faults(plan, paused_clock())
}

fn seconds(n: u64) -> Duration {
    Duration::from_secs(n)
}

fn run(from: u64, to: u64) -> Result<ReadResult, Error> {
    Ok(ReadResult::Run { entries: (from..to).map(|n| entry(n, 20)).collect(), closed: false })
}

/// Asserts that an append with this fault returns `first` and leaves the journal with the number of entries given
/// by `entries`. Also asserts that a retry returns `retry`.
async fn check(
    fault: Fault,
    first: Result<AppendResult, Option<FailureKind>>,
    entries: u64,
    retry: Result<AppendResult, Error>,
) {
    let store = store_with(OpKind::Append, fault.clone()).handle(1);
    let name = journal_name("a");
    let result = store.append(&name, Seq(0), entry(0, 20)).await;
    let failure_kind =
        |error: Error| matches!(error, Error::Unavailable { .. }).then(|| error.failure_kind());
    assert_eq!(result.map_err(failure_kind), first, "{fault:?}");
    assert_eq!(store.read(&name, Seq(0), 100).await, run(0, entries), "{fault:?}");
    assert_eq!(store.append(&name, Seq(0), entry(0, 20)).await, retry, "{fault:?}");
}

/// Returns the result of appending to a truncated slot.
async fn append_to_truncated_slot() -> Result<AppendResult, Error> {
    let store = MemoryStore::with_faults(|_: &Op| Fault::None, paused_clock()).with_segments_of(2);
    let store: Arc<dyn JournalStore> = Arc::new(store.handle(1));
    let name = journal_name("a");
    fill(&store, &name, 0, 6).await;
    let first = store.truncate(&name, Seq(4)).await.unwrap();
    store.append(&name, Seq(first.0 - 1), entry(99, 20)).await
}

#[tokio::test(start_paused = true)]
async fn append_to_truncated_slot_is_rejected_as_sealed() {
    assert_eq!(append_to_truncated_slot().await, Ok(AppendResult::Sealed));
    mutants::set(Some(Mutant::NoSealOnTruncation));
    let unsealed = append_to_truncated_slot().await;
    mutants::set(None);
    assert_eq!(unsealed, Ok(AppendResult::Appended));
}

#[tokio::test(start_paused = true)]
async fn append_can_be_retried_after_each_fault() {
    let mine = || Ok(AppendResult::Appended);
    let appended = || Ok(AppendResult::Appended);
    let late = |reported, applied| Fault::Late { reported: seconds(reported), applied: seconds(applied) };
    check(Fault::None, mine(), 1, appended()).await;
    check(Fault::LostReply, Err(Some(FailureKind::Unknown)), 1, appended()).await;
    check(late(2, 1), Err(Some(FailureKind::Unknown)), 1, appended()).await;
    check(late(1, 2), Err(Some(FailureKind::Unknown)), 0, appended()).await;
    check(Fault::Duplicated(seconds(0)), mine(), 1, appended()).await;
    check(Fault::Unavailable, Err(Some(FailureKind::NotDone)), 0, appended()).await;
    check(Fault::NoSpace, Err(None), 0, appended()).await;
    check(Fault::Stall(seconds(60)), mine(), 1, appended()).await;
}

#[tokio::test(start_paused = true)]
async fn append_to_taken_slot_returns_other_writers_entry() {
    let store = store_with(OpKind::Append, Fault::Taken(Box::new(entry(9, 20)))).handle(1);
    let name = journal_name("a");
    for _ in 0..2 {
        let theirs = AppendResult::Taken(entry(9, 20));
        assert_eq!(store.append(&name, Seq(0), entry(0, 20)).await, Ok(theirs));
    }
    assert_eq!(store.append(&name, Seq(1), entry(0, 20)).await, Ok(AppendResult::Appended));
}

#[tokio::test(start_paused = true)]
async fn delayed_append_loses_slot_to_another_writer() {
    let fault = Fault::Late { reported: seconds(1), applied: seconds(5) };
    let store = store_with(OpKind::Append, fault);
    let name = journal_name("a");
    let one = store.handle(1);
    let two = store.handle(2);
    assert_eq!(
        one.append(&name, Seq(0), entry(0, 20)).await.map_err(|error| error.failure_kind()),
        Err(FailureKind::Unknown)
    );
    assert_eq!(two.append(&name, Seq(0), entry(9, 20)).await, Ok(AppendResult::Appended));
    tokio::time::sleep(seconds(10)).await;
    assert_eq!(one.append(&name, Seq(0), entry(0, 20)).await, Ok(AppendResult::Taken(entry(9, 20))));
    let theirs = ReadResult::Run { entries: vec![entry(9, 20)], closed: false };
    assert_eq!(
        one.read(&name, Seq(0), 1000).await,
        Ok(theirs),
        "a delayed write should not overwrite the slot"
    );
}

/// If a retried append finds the journal sealed, the first attempt may still have been written.
#[tokio::test(start_paused = true)]
async fn retried_append_reports_sealed_once_journal_is_dropped() {
    let store = store_with(OpKind::Append, Fault::LostReply).handle(1);
    let name = journal_name("a");
    assert!(store.append(&name, Seq(0), entry(0, 20)).await.is_err());
    assert_eq!(store.close(&name).await, Ok(Seq(1)));
    assert_eq!(
        store.append(&name, Seq(0), entry(0, 20)).await,
        Ok(AppendResult::Appended),
        "a retried append should succeed while its entry still exists"
    );
    assert_eq!(store.drop_closed(&name).await, Ok(()));
    assert_eq!(store.append(&name, Seq(0), entry(0, 20)).await, Ok(AppendResult::Sealed));
}

#[tokio::test(start_paused = true)]
async fn entries_missing_from_short_read_appear_later() {
    let name = journal_name("a");
    for (shown, expected) in [(0, 0), (2, 2), (5, 5)] {
        let store = store_with(OpKind::Read, Fault::Gap(shown)).handle(1);
        let journal: Arc<dyn JournalStore> = Arc::new(store);
        fill(&journal, &name, 0, 5).await;
        journal.close(&name).await.unwrap();
        let closed = expected == 5;
        let seen = ReadResult::Run { entries: (0..expected).map(|n| entry(n, 20)).collect(), closed };
        assert_eq!(journal.read(&name, Seq(0), 1000).await, Ok(seen));
        assert_eq!(read_all(&journal, &name, expected).await.0.len() as u64, 5 - expected);
    }
}

#[tokio::test(start_paused = true)]
async fn operations_fail_while_process_is_partitioned_from_store() {
    let stalls = |op: &Op| if op.process == 3 { Fault::Stall(seconds(9)) } else { Fault::None };
    let store = MemoryStore::with_faults(stalls, paused_clock());
    let name = journal_name("a");
    let one = store.handle(1);
    let two = store.handle(2);
    let three = store.handle(3);
    store.cut_off(1, true);
    let cut = one.append(&name, Seq(0), entry(0, 20)).await.unwrap_err();
    assert_eq!(cut.failure_kind(), FailureKind::NotDone);
    assert!(one.read(&name, Seq(0), 100).await.is_err());
    assert_eq!(two.append(&name, Seq(0), entry(1, 20)).await, Ok(AppendResult::Appended));
    store.cut_off(1, false);
    assert_eq!(one.append(&name, Seq(0), entry(0, 20)).await, Ok(AppendResult::Taken(entry(1, 20))));

    // If a process is cut off in the middle of an append, it cannot know whether the append succeeded.
    let cutting = async {
        tokio::time::sleep(seconds(1)).await;
        store.cut_off(3, true);
    };
    let (stalled, ()) = tokio::join!(three.append(&name, Seq(1), entry(3, 20)), cutting);
    assert_eq!(stalled.unwrap_err().failure_kind(), FailureKind::Unknown);
    assert_eq!(two.extent(&name).await.unwrap().next, Seq(1));
}

#[tokio::test(start_paused = true)]
async fn restore_discards_newer_and_in_flight_writes() {
    let late = Fault::Late { reported: seconds(1), applied: seconds(1000) };
    let plan = move |op: &Op| if op.at == Seq(4) { late.clone() } else { Fault::None };
    let store = MemoryStore::with_faults(plan, paused_clock());
    let name = journal_name("a");
    let journal = Arc::new(store.handle(1)) as Arc<dyn JournalStore>;
    fill(&journal, &name, 0, 2).await;
    let copy = store.copy();
    fill(&journal, &name, 2, 4).await;
    assert!(journal.append(&name, Seq(4), entry(4, 20)).await.is_err());
    store.restore(&copy);
    assert_eq!(journal.extent(&name).await.unwrap().next, Seq(2));
    for n in 2..4 {
        assert_eq!(journal.append(&name, Seq(n), entry(n + 50, 20)).await, Ok(AppendResult::Appended));
    }
    tokio::time::sleep(seconds(2000)).await;
    assert_eq!(journal.extent(&name).await.unwrap().next, Seq(4), "a restore should discard delayed writes");
}

#[tokio::test(start_paused = true)]
async fn same_seed_gives_same_results() {
    async fn one_run(seed: u64) -> Vec<String> {
        let plan = SeededFaults::new(seed, 600, seconds(5)).with_foreign(1, super::stores::noise(1, 9));
        let store = MemoryStore::with_faults(plan, paused_clock());
        let name = journal_name("a");
        let mut results = Vec::new();
        let processes = [store.handle(1), store.handle(2)];
        let mut at = 0;
        for n in 0..100 {
            let result = processes[n as usize % 2].append(&name, Seq(at), entry(n, 20)).await;
            at += u64::from(result.is_ok());
            results.push(format!("{result:?} {:?}", processes[0].read(&name, Seq(0), 1 << 20).await));
        }
        results
    }
    let first = one_run(1).await;
    assert_eq!(first, one_run(1).await);
    assert_ne!(first, one_run(2).await);
    assert!(first.iter().any(|result| result.contains("Taken")));
}

#[test]
fn same_seed_gives_same_faults() {
    let kinds = [OpKind::Append, OpKind::Read, OpKind::Truncate];
    let run = |seed| {
        let mut plan =
            SeededFaults::new(seed, 500, Duration::from_secs(1)).with_foreign(1, bytes::Bytes::new());
        let op = |at: u64| Op { process: 0, kind: kinds[at as usize % 3], journal: None, at: Seq(at) };
        (0..300).map(|at| plan.next(&op(at))).collect::<Vec<_>>()
    };
    assert_eq!(run(1), run(1));
    assert_ne!(run(1), run(2));
    let faults = run(1).into_iter().filter(|fault| *fault != Fault::None).count();
    assert!(
        (100..200).contains(&faults),
        "about half of the 300 operations should have faults, got {faults}"
    );
}

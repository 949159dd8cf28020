//! Snapshots and truncation.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use pd_kit::memory::journal::{Fault, MemoryStore, Op};
use pd_pipeline::stage::Replica;
use pd_store::journal::{JournalName, JournalStore, Seq, Snapshot};
use tokio::sync::Notify as Signal;

use pd_kit::purge_fixture::Fixture;

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

async fn bench(store: &MemoryStore) -> Fixture {
    let folder = tempfile::tempdir().unwrap();
    let journal: Arc<dyn JournalStore> = Arc::new(store.handle(0));
    Fixture::new(Arc::clone(&journal), journal, &folder.path().join("key")).await
}

/// Appends `entries` entries to the intake and decides each one separately. The dedup keys repeat, so there are at
/// most 40 incidents.
async fn append_events(bench: &mut Fixture, entries: u64) {
    for n in 0..entries {
        let keys = [format!("a{}", n % 20), format!("b{}", n % 20)];
        bench.accept("trigger", &[&keys[0], &keys[1]]).await;
        bench.consume().await;
    }
    bench.notify().await;
}

#[tokio::test(start_paused = true)]
async fn snapshot_state_matches_full_replay() {
    let store = MemoryStore::new();
    let mut bench = bench(&store).await;
    append_events(&mut bench, 30).await;
    bench.run_jobs().await;
    append_events(&mut bench, 3).await;
    bench.assert_nothing_missing().await;

    let log = JournalName::incidents();
    let snapshots = bench.env.incidents.snapshots(&log).await.unwrap();
    assert_eq!(snapshots.len(), 1);
    assert!(snapshots[0].parts > 1, "the snapshot should have several parts");
    let mut replay = Replica::<pd_pipeline::incidents::Incidents>::default();
    while replay.follow(&*bench.env.incidents, &log).await.unwrap() {}
    assert!(bench.incidents.lines().eq(replay.lines()));
}

#[tokio::test(start_paused = true)]
async fn last_two_intact_snapshots_are_kept() {
    let store = MemoryStore::new();
    let mut bench = bench(&store).await;
    let log = JournalName::incidents();
    let snapshot_positions = async |bench: &Fixture| -> Vec<Seq> {
        bench.env.incidents.snapshots(&log).await.unwrap().iter().map(|snapshot| snapshot.at).collect()
    };
    let mut taken = Vec::new();
    for _ in 0..4 {
        append_events(&mut bench, 5).await;
        bench.run_jobs().await;
        taken.insert(0, bench.incidents.next);
        assert_eq!(snapshot_positions(&bench).await, taken[..taken.len().min(2)]);
    }

    // A damaged snapshot does not count as one of the last two, so the two older snapshots are kept and a restart
    // uses them.
    append_events(&mut bench, 5).await;
    let damaged = Snapshot {
        at: bench.incidents.next,
        previous: bench.incidents.previous,
        parts: 1,
        digest: [0; 32],
        taken_at: bench.env.clock.now(),
    };
    let journal = &bench.env.incidents;
    journal.put_snapshot_part(&log, damaged.at, 0, "rubbish\n".into()).await.unwrap();
    journal.seal_snapshot(&log, damaged.clone()).await.unwrap();
    bench.assert_nothing_missing().await;
    bench.run_jobs().await;
    assert_eq!(snapshot_positions(&bench).await, [damaged.at, taken[0], taken[1]]);
    bench.assert_nothing_missing().await;
    append_events(&mut bench, 5).await;
    bench.run_jobs().await;
    assert_eq!(snapshot_positions(&bench).await, [bench.incidents.next, damaged.at, taken[0]]);
    bench.assert_nothing_missing().await;
}

#[tokio::test(start_paused = true)]
async fn entries_are_truncated_only_after_retention_period() {
    let store = MemoryStore::new();
    let mut bench = bench(&store).await;
    append_events(&mut bench, 600).await;
    bench.run_jobs().await;
    append_events(&mut bench, 10).await;
    bench.run_jobs().await;
    let incidents = JournalName::incidents();
    let events = JournalName::intake_events(bench.intake);
    assert_eq!(
        (bench.first_slot(&incidents).await, bench.first_slot(&events).await),
        (0, 0),
        "recent entries should not be truncated"
    );

    bench.clock.advance(DAY);
    bench.run_jobs().await;
    // More than 600 entries precede the older snapshot and all cursors, so two full segments can be truncated.
    assert_eq!((bench.first_slot(&incidents).await, bench.first_slot(&events).await), (512, 512));
    bench.assert_nothing_missing().await;
}

#[tokio::test(start_paused = true)]
async fn oversized_journal_is_truncated_regardless_of_age() {
    let store = MemoryStore::new();
    let mut bench = bench(&store).await;
    append_events(&mut bench, 300).await;
    bench.settings.journal_bytes_max = 1;
    bench.run_jobs().await;
    let incidents = JournalName::incidents();
    let events = JournalName::intake_events(bench.intake);
    assert_eq!(
        bench.first_slot(&incidents).await,
        0,
        "the journal should not be truncated with only one snapshot"
    );
    assert_eq!(bench.first_slot(&events).await, 256);
    append_events(&mut bench, 1).await;
    bench.run_jobs().await;
    assert_eq!(bench.first_slot(&incidents).await, 256);
    bench.assert_nothing_missing().await;
}

#[tokio::test(start_paused = true)]
async fn truncation_waits_for_notify_stage_to_catch_up() {
    let store = MemoryStore::new();
    let mut bench = bench(&store).await;
    append_events(&mut bench, 100).await;
    for n in 0..500 {
        bench.accept("trigger", &[&format!("c{}", n % 7)]).await;
        bench.consume().await;
    }
    bench.run_jobs().await;
    bench.accept("trigger", &["d"]).await;
    bench.consume().await;
    bench.clock.advance(DAY);
    bench.run_jobs().await;
    assert_eq!(
        bench.first_slot(&JournalName::incidents()).await,
        0,
        "the journal should not be truncated until the notify stage catches up"
    );
    bench.notify().await;
    bench.run_jobs().await;
    assert_eq!(bench.first_slot(&JournalName::incidents()).await, 512);
    bench.assert_nothing_missing().await;
}

#[tokio::test(start_paused = true)]
async fn idle_installation_writes_nothing() {
    let store = MemoryStore::new();
    let mut bench = bench(&store).await;
    append_events(&mut bench, 30).await;
    // Let the events expire first, because deleting them requires writes.
    for _ in 0..3 {
        bench.clock.advance(2 * DAY);
        bench.run_jobs().await;
        bench.consume().await;
    }
    bench.run_jobs().await;
    let written = Arc::new(AtomicU64::new(0));
    let counter = Arc::clone(&written);
    store.set_faults(move |op: &Op| {
        counter.fetch_add(u64::from(op.kind.writes()), Ordering::Relaxed);
        Fault::None
    });
    for _ in 0..5 {
        bench.clock.advance(2 * DAY);
        bench.run_jobs().await;
    }
    assert_eq!(written.load(Ordering::Relaxed), 0);
}

#[tokio::test(start_paused = true)]
async fn crash_at_any_job_step_loses_no_needed_data() {
    let store = MemoryStore::new();
    let mut bench = bench(&store).await;
    append_events(&mut bench, 300).await;
    // Give the jobs work to do: some closed incidents, and a drained intake that holds the older half of the
    // events.
    bench.accept("resolve", &["a1", "a2", "b3"]).await;
    bench.consume().await;
    bench.run_jobs().await;
    let old = bench.intake;
    for log in [JournalName::intake_events(old), JournalName::intake_commands(old)] {
        bench.env.intakes.close(&log).await.unwrap();
    }
    bench.decide(vec![pd_domain::decide::input::Input::IntakeDrained { intake: old }], Vec::new()).await;
    bench.intake = bench.open_intake(bench.env.process).await;
    append_events(&mut bench, 300).await;
    bench.clock.advance(DAY);
    let before = store.copy();

    let mut steps = 0;
    for k in 0.. {
        store.set_faults(|_: &Op| Fault::None);
        store.restore(&before);
        bench.archive = Arc::default();
        let reached = Arc::new(Signal::new());
        let ops_left = Arc::new(Mutex::new(k));
        let signal = Arc::clone(&reached);
        store.set_faults(move |_: &Op| {
            let mut remaining = ops_left.lock().unwrap();
            if *remaining == 0 {
                signal.notify_one();
                return Fault::Stall(DAY);
            }
            *remaining -= 1;
            Fault::None
        });
        let completed = tokio::select! {
            biased;
            () = reached.notified() => false,
            () = bench.run_jobs() => true,
        };
        store.set_faults(|_: &Op| Fault::None);
        while bench.local.try_recv().is_ok() {}
        bench.assert_nothing_missing().await;
        // The next process finishes the interrupted work.
        bench.run_jobs().await;
        bench.assert_nothing_missing().await;
        assert_eq!(
            bench.first_slot(&JournalName::incidents()).await,
            256,
            "the journal should be truncated after a crash at step {k}"
        );
        let logs = bench.env.intakes.journals().await.unwrap();
        assert!(
            !logs.contains(&JournalName::intake_events(old)),
            "the old intake journal should be deleted after a crash at step {k}"
        );
        steps = k;
        if completed {
            break;
        }
    }
    assert!(steps > 30, "{steps} steps");
}

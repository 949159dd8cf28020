//! Tests in which the store does not match a stage's state. The store has been restored from an older backup, has
//! been truncated too far, or has a corrupt snapshot.

use std::time::Duration;

use bytes::Bytes;
use pd_base::mutants::{self, Mutant};
use pd_kit::memory::journal::{MemoryStore, NoFaults};
use pd_pipeline::stage::{Error, NoCrashMarker, PeerSettings, Replica, snapshot_digest};
use pd_store::journal::{
    AppendResult, Entry, JournalName, JournalStore as _, ReadResult, SEGMENT_SLOTS, Seq, Snapshot,
};

use super::counting_stage::CountingStage;
use super::fixture::{Fixture, PRODUCER, Running, eager_settings};
use super::takeover::shared_settings;

async fn feed_and_count(fixture: &Fixture, running: &Running<CountingStage>, names: std::ops::Range<usize>) {
    let end = names.end;
    for name in names {
        fixture.feed(&[format!("event {name}")]).await;
        fixture.clock.sleep(Duration::from_millis(1)).await;
    }
    fixture.wait_until("all inputs are counted", || running.counted() == end).await;
}

async fn start_error(fixture: &Fixture) -> Error {
    match fixture.run_with(1, eager_settings(), || Box::new(NoCrashMarker)).await {
        Ok(running) => running.stopped().await,
        Err(error) => error,
    }
}

#[tokio::test(start_paused = true)]
async fn startup_fails_when_only_intake_journal_was_restored() {
    let fixture = Fixture::new(1, NoFaults);
    let running = fixture.run(1).await;
    feed_and_count(&fixture, &running, 0..3).await;
    let old_intake = fixture.store.handle(PRODUCER);
    let backup = fixture.store.copy();
    feed_and_count(&fixture, &running, 3..6).await;
    running.stop().await;
    let replica = Replica::<CountingStage>::load(&old_intake, &JournalName::incidents()).await.unwrap();
    // If the whole store is restored, including the stage's own journal, the store is consistent and the stage
    // starts.
    let newer = fixture.store.copy();
    fixture.store.restore(&backup);
    let running = fixture.run(1).await;
    fixture.clock.sleep(Duration::from_secs(1)).await;
    assert_eq!(running.counted(), 3);
    running.stop().await;
    // Restoring only the intake journal removes three events that were already consumed.
    fixture.store.restore(&newer);
    let intake = store_with_older_intake(&fixture, 3).await;
    match error_with_intakes(&fixture, intake).await {
        Error::CursorMismatch { log, next, expected, found } => {
            let cursor = &replica.cursors[&fixture.intake];
            assert_eq!((&log, next, expected), (&fixture.intake, cursor.next, cursor.previous));
            assert_eq!(found, "the journal ends before that entry");
        }
        other => panic!("{other}"),
    }
}

/// Returns a store whose intake journal holds only the first `keep` entries.
async fn store_with_older_intake(fixture: &Fixture, keep: usize) -> pd_kit::memory::journal::MemoryStore {
    let older = pd_kit::memory::journal::MemoryStore::new();
    for (at, entry) in fixture.entries(&fixture.intake).await.into_iter().take(keep).enumerate() {
        older.handle(PRODUCER).append(&fixture.intake, Seq(at as u64), entry).await.unwrap();
    }
    older
}

/// Starts a stage that reads its intakes from `intakes`, and returns the error that stops it.
async fn error_with_intakes(fixture: &Fixture, intakes: pd_kit::memory::journal::MemoryStore) -> Error {
    let (mut process, _) = fixture.process_env(1);
    process.intakes = std::sync::Arc::new(intakes.handle(1));
    let running = fixture
        .run_stage(process, || fixture.counting_stage(), eager_settings(), || Box::new(NoCrashMarker))
        .await
        .unwrap();
    running.stopped().await
}

#[tokio::test(start_paused = true)]
async fn diverged_intake_journal_prevents_startup() {
    let fixture = Fixture::new(2, NoFaults);
    let running = fixture.run(1).await;
    feed_and_count(&fixture, &running, 0..4).await;
    running.stop().await;
    let intakes = store_with_older_intake(&fixture, 3).await;
    let other = pd_store::journal::Entry {
        id: uuid::Uuid::from_u128(99),
        ..fixture.entries(&fixture.intake).await[3].clone()
    };
    intakes.handle(PRODUCER).append(&fixture.intake, Seq(3), other).await.unwrap();
    match error_with_intakes(&fixture, intakes).await {
        Error::CursorMismatch { found, .. } => {
            assert_eq!(found, format!("found entry {}", uuid::Uuid::from_u128(99)))
        }
        other => panic!("{other}"),
    }
}

#[tokio::test(start_paused = true)]
async fn running_stage_stops_when_store_is_restored_from_backup() {
    let fixture = Fixture::new(3, NoFaults);
    let running = fixture.run(1).await;
    feed_and_count(&fixture, &running, 0..3).await;
    let backup = fixture.store.copy();
    feed_and_count(&fixture, &running, 3..6).await;
    fixture.store.restore(&backup);
    // No more input arrives, so only the periodic check can detect the restore.
    match running.stopped().await {
        Error::CursorMismatch { .. } => {}
        other => panic!("{other}"),
    }
}

#[tokio::test(start_paused = true)]
async fn stage_stops_when_own_journal_is_rolled_back() {
    let fixture = Fixture::new(4, NoFaults);
    let (process, _) = fixture.process_env(1);
    let own = pd_kit::memory::journal::MemoryStore::new();
    let process = pd_pipeline::stage::ProcessEnv { incidents: std::sync::Arc::new(own.handle(1)), ..process };
    let running = fixture
        .run_stage(process, || fixture.counting_stage(), eager_settings(), || Box::new(NoCrashMarker))
        .await
        .unwrap();
    feed_and_count(&fixture, &running, 0..3).await;
    let backup = own.copy();
    feed_and_count(&fixture, &running, 3..6).await;
    own.restore(&backup);
    fixture.feed(&["event 6"]).await;
    match running.stopped().await {
        Error::CursorMismatch { log, next, .. } => {
            assert_eq!((log, next), (JournalName::incidents(), Seq(6)))
        }
        other => panic!("{other}"),
    }
}

#[tokio::test(start_paused = true)]
async fn startup_fails_when_unconsumed_entries_were_truncated() {
    let fixture = Fixture::new(5, NoFaults);
    for name in 0..SEGMENT_SLOTS + 1 {
        fixture.feed(&[format!("event {name}")]).await;
    }
    fixture.store.handle(PRODUCER).truncate(&fixture.intake, Seq(SEGMENT_SLOTS)).await.unwrap();
    match start_error(&fixture).await {
        Error::CursorMismatch { log, found, .. } => {
            assert_eq!(log, fixture.intake);
            assert_eq!(found, "all entries before 256 were removed before being processed");
        }
        other => panic!("{other}"),
    }
}

#[tokio::test(start_paused = true)]
async fn entry_from_newer_release_stops_stage() {
    let fixture = Fixture::new(6, NoFaults);
    fixture.append_entry(&JournalName::incidents(), 2, Bytes::from_static(b"{}")).await;
    let error = start_error(&fixture).await;
    assert_eq!(
        error.to_string(),
        "cannot read entry 0 of journal incidents: the entry has format version 2, but this release supports \
         version 1. Was it \
         written by a newer release?"
    );
}

/// Starts a process, then makes its stage journal diverge without the process noticing, as could happen while the
/// process is frozen. The journal is restored from an older backup, and other processes then append to it. It ends
/// up `more` entries past the last position that the first process has seen.
async fn run_with_diverged_journal(
    fixture: &Fixture,
    more: u64,
) -> (Running<CountingStage>, MemoryStore, Seq) {
    let own = MemoryStore::new();
    let (process, _) = fixture.process_env(1);
    let process = pd_pipeline::stage::ProcessEnv { incidents: std::sync::Arc::new(own.handle(1)), ..process };
    let settings = shared_settings(PeerSettings::default());
    let running = fixture
        .run_stage(process, || fixture.counting_stage(), settings, || Box::new(NoCrashMarker))
        .await
        .unwrap();
    feed_and_count(fixture, &running, 0..3).await;
    let backup = own.copy();
    feed_and_count(fixture, &running, 3..6).await;
    let known = running.handle.replica.borrow().next;
    fixture.clock.sleep(Duration::from_secs(2)).await;
    own.restore(&backup);
    let others = own.handle(PRODUCER);
    let from = others.extent(&JournalName::incidents()).await.unwrap().next;
    assert!(from < known);
    for at in from.0..known.0 + more {
        let body = Bytes::from_static(br#"{"cursors":[],"facts":[]}"#);
        let id = uuid::Uuid::from_u128(u128::from(at));
        let entry = Entry { id, writer: uuid::Uuid::nil(), at: fixture.clock.now(), format: 1, body };
        let done = others.append(&JournalName::incidents(), Seq(at), entry).await.unwrap();
        assert_eq!(done, AppendResult::Appended);
    }
    (running, own, known)
}

#[tokio::test(start_paused = true)]
async fn entries_from_diverged_journal_are_not_applied() {
    let fixture = Fixture::new(11, NoFaults);
    let (running, _, known) = run_with_diverged_journal(&fixture, 1).await;
    let replica = running.handle.replica.clone();
    match running.stopped().await {
        Error::CursorMismatch { log, next, .. } => assert_eq!((log, next), (JournalName::incidents(), known)),
        other => panic!("{other}"),
    }
    assert_eq!(replica.borrow().next, known, "no diverged entry should be applied");

    mutants::set(Some(Mutant::CursorCheckSkipped));
    let fixture = Fixture::new(11, NoFaults);
    let (unchecked, _, known) = run_with_diverged_journal(&fixture, 1).await;
    fixture
        .wait_until("the diverged entry is applied when the check is disabled", || {
            unchecked.handle.replica.borrow().next > known
        })
        .await;
    mutants::set(None);
}

#[tokio::test(start_paused = true)]
async fn nothing_is_appended_to_diverged_journal() {
    let fixture = Fixture::new(12, NoFaults);
    let (running, own, known) = run_with_diverged_journal(&fixture, 0).await;
    fixture.feed(&["event 6"]).await;
    match running.stopped().await {
        Error::CursorMismatch { log, next, .. } => assert_eq!((log, next), (JournalName::incidents(), known)),
        other => panic!("{other}"),
    }
    assert_eq!(own.handle(PRODUCER).extent(&JournalName::incidents()).await.unwrap().next, known);
}

/// Takes a snapshot at the end of the journal and returns its position.
pub(super) async fn snapshot(fixture: &Fixture) -> Seq {
    let journal = fixture.store.handle(PRODUCER);
    let log = JournalName::incidents();
    let replica = Replica::<CountingStage>::load(&journal, &log).await.unwrap();
    let lines: Vec<_> = replica.lines().collect();
    journal.put_snapshot_part(&log, replica.next, 0, lines.concat().into()).await.unwrap();
    let snapshot = Snapshot {
        at: replica.next,
        previous: replica.previous,
        parts: 1,
        digest: snapshot_digest(lines.into_iter()),
        taken_at: fixture.clock.now(),
    };
    journal.seal_snapshot(&log, snapshot).await.unwrap();
    replica.next
}

/// Seals a corrupt snapshot at this position. The snapshot's content does not match its digest.
async fn damaged_snapshot(fixture: &Fixture, at: Seq) {
    let journal = fixture.store.handle(PRODUCER);
    let log = JournalName::incidents();
    let ReadResult::Run { entries, .. } = journal.read(&log, Seq(at.0 - 1), 1).await.unwrap() else {
        panic!()
    };
    let replica = Replica::<CountingStage> { next: at, previous: entries[0].id, ..Replica::default() };
    let mut bytes: Vec<u8> = replica.lines().flatten().collect();
    let digest = snapshot_digest(replica.lines());
    bytes.extend_from_slice(b"{\"Count\":[\"event never\",1]}\n");
    journal.put_snapshot_part(&log, at, 0, bytes.into()).await.unwrap();
    let snapshot = Snapshot { at, previous: entries[0].id, parts: 1, digest, taken_at: fixture.clock.now() };
    journal.seal_snapshot(&log, snapshot).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn startup_uses_older_snapshot_when_newest_is_corrupt() {
    let fixture = Fixture::new(7, NoFaults);
    let journal = fixture.store.handle(PRODUCER);
    let log = JournalName::incidents();
    let running = fixture.run(1).await;
    let first = usize::try_from(SEGMENT_SLOTS).unwrap() + 10;
    feed_and_count(&fixture, &running, 0..first).await;
    let at = snapshot(&fixture).await;
    assert!(at > Seq(SEGMENT_SLOTS), "the snapshot should be past the first segment, but is at {at}");
    feed_and_count(&fixture, &running, first..first + 5).await;
    running.stop().await;
    damaged_snapshot(&fixture, at.next()).await;
    journal.truncate(&log, at).await.unwrap();
    // The first segment has been truncated, so the state can only be rebuilt from the older snapshot.
    assert_eq!(journal.extent(&log).await.unwrap().first, Seq(SEGMENT_SLOTS));
    let running = fixture.run(1).await;
    assert_eq!(running.counted(), first + 5);
    feed_and_count(&fixture, &running, first + 5..first + 8).await;
    running.stop().await;
    fixture.assert_each_once((0..first + 8).map(|name| format!("event {name}"))).await;
}

#[tokio::test(start_paused = true)]
async fn startup_fails_on_truncated_journal_without_valid_snapshot() {
    let fixture = Fixture::new(8, NoFaults);
    let journal = fixture.store.handle(PRODUCER);
    let log = JournalName::incidents();
    let running = fixture.run(1).await;
    let total = usize::try_from(SEGMENT_SLOTS).unwrap() + 10;
    feed_and_count(&fixture, &running, 0..total).await;
    running.stop().await;
    damaged_snapshot(&fixture, Seq(SEGMENT_SLOTS + 1)).await;
    // A full replay still works as long as the journal has not been truncated.
    fixture.assert_each_once((0..total).map(|name| format!("event {name}"))).await;
    journal.truncate(&log, Seq(SEGMENT_SLOTS)).await.unwrap();
    match start_error(&fixture).await {
        Error::NoSnapshot { reason, .. } => assert_eq!(reason, "checksum mismatch"),
        other => panic!("{other}"),
    }
}

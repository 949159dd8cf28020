//! Stores that do not match what a stage knows: restored from older backups, truncated too far, or with damaged
//! snapshots.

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

async fn feed_and_count(world: &Fixture, running: &Running<CountingStage>, names: std::ops::Range<usize>) {
    let end = names.end;
    for name in names {
        world.feed(&[format!("event {name}")]).await;
        world.clock.sleep(Duration::from_millis(1)).await;
    }
    world.wait_until("all are counted", || running.counted() == end).await;
}

async fn start_error(world: &Fixture) -> Error {
    match world.run_with(1, eager_settings(), || Box::new(NoCrashMarker)).await {
        Ok(running) => running.stopped().await,
        Err(error) => error,
    }
}

#[tokio::test(start_paused = true)]
async fn a_restored_store_stops_the_next_start() {
    let world = Fixture::new(1, NoFaults);
    let running = world.run(1).await;
    feed_and_count(&world, &running, 0..3).await;
    let old_intake = world.store.handle(PRODUCER);
    let backup = world.store.copy();
    feed_and_count(&world, &running, 3..6).await;
    running.stop().await;
    let replica = Replica::<CountingStage>::load(&old_intake, &JournalName::incidents()).await.unwrap();
    // The whole store is older, including the stage's own journal: that is consistent, and nothing stops.
    let newer = world.store.copy();
    world.store.restore(&backup);
    let running = world.run(1).await;
    world.clock.sleep(Duration::from_secs(1)).await;
    assert_eq!(running.counted(), 3);
    running.stop().await;
    // Only the door is older: it lacks three events that were consumed.
    world.store.restore(&newer);
    let intake = store_with_older_intake(&world, 3).await;
    match error_with_intakes(&world, intake).await {
        Error::CursorMismatch { log, next, expected, found } => {
            let cursor = &replica.cursors[&world.intake];
            assert_eq!((&log, next, expected), (&world.intake, cursor.next, cursor.previous));
            assert_eq!(found, "the journal ends before that entry");
        }
        other => panic!("{other}"),
    }
}

/// A store whose door holds only the first `keep` entries.
async fn store_with_older_intake(world: &Fixture, keep: usize) -> pd_kit::memory::journal::MemoryStore {
    let older = pd_kit::memory::journal::MemoryStore::new();
    for (at, entry) in world.entries(&world.intake).await.into_iter().take(keep).enumerate() {
        older.handle(PRODUCER).append(&world.intake, Seq(at as u64), entry).await.unwrap();
    }
    older
}

/// The error that stops a stage whose doors are in that store.
async fn error_with_intakes(world: &Fixture, intakes: pd_kit::memory::journal::MemoryStore) -> Error {
    let (mut process, _) = world.process_env(1);
    process.intakes = std::sync::Arc::new(intakes.handle(1));
    let running = world
        .run_stage(process, || world.counting_stage(), eager_settings(), || Box::new(NoCrashMarker))
        .await
        .unwrap();
    running.stopped().await
}

#[tokio::test(start_paused = true)]
async fn a_store_that_was_restored_and_written_to_stops_the_next_start() {
    let world = Fixture::new(2, NoFaults);
    let running = world.run(1).await;
    feed_and_count(&world, &running, 0..4).await;
    running.stop().await;
    let intakes = store_with_older_intake(&world, 3).await;
    let other = pd_store::journal::Entry {
        id: uuid::Uuid::from_u128(99),
        ..world.entries(&world.intake).await[3].clone()
    };
    intakes.handle(PRODUCER).append(&world.intake, Seq(3), other).await.unwrap();
    match error_with_intakes(&world, intakes).await {
        Error::CursorMismatch { found, .. } => {
            assert_eq!(found, format!("found entry {}", uuid::Uuid::from_u128(99)))
        }
        other => panic!("{other}"),
    }
}

#[tokio::test(start_paused = true)]
async fn a_store_that_is_restored_under_a_running_stage_stops_it() {
    let world = Fixture::new(3, NoFaults);
    let running = world.run(1).await;
    feed_and_count(&world, &running, 0..3).await;
    let backup = world.store.copy();
    feed_and_count(&world, &running, 3..6).await;
    world.store.restore(&backup);
    // Nothing arrives: the periodic check finds it.
    match running.stopped().await {
        Error::CursorMismatch { .. } => {}
        other => panic!("{other}"),
    }
}

#[tokio::test(start_paused = true)]
async fn a_stage_whose_own_journal_is_shorter_than_it_knows_stops() {
    let world = Fixture::new(4, NoFaults);
    let (process, _) = world.process_env(1);
    let own = pd_kit::memory::journal::MemoryStore::new();
    let process = pd_pipeline::stage::ProcessEnv { incidents: std::sync::Arc::new(own.handle(1)), ..process };
    let running = world
        .run_stage(process, || world.counting_stage(), eager_settings(), || Box::new(NoCrashMarker))
        .await
        .unwrap();
    feed_and_count(&world, &running, 0..3).await;
    let backup = own.copy();
    feed_and_count(&world, &running, 3..6).await;
    own.restore(&backup);
    world.feed(&["event 6"]).await;
    match running.stopped().await {
        Error::CursorMismatch { log, next, .. } => {
            assert_eq!((log, next), (JournalName::incidents(), Seq(6)))
        }
        other => panic!("{other}"),
    }
}

#[tokio::test(start_paused = true)]
async fn a_source_that_was_cut_off_before_it_was_consumed_stops_the_stage() {
    let world = Fixture::new(5, NoFaults);
    for name in 0..SEGMENT_SLOTS + 1 {
        world.feed(&[format!("event {name}")]).await;
    }
    world.store.handle(PRODUCER).truncate(&world.intake, Seq(SEGMENT_SLOTS)).await.unwrap();
    match start_error(&world).await {
        Error::CursorMismatch { log, found, .. } => {
            assert_eq!(log, world.intake);
            assert_eq!(found, "all entries before 256 were removed before being processed");
        }
        other => panic!("{other}"),
    }
}

#[tokio::test(start_paused = true)]
async fn an_entry_of_a_newer_release_stops_the_stage() {
    let world = Fixture::new(6, NoFaults);
    world.append_entry(&JournalName::incidents(), 2, Bytes::from_static(b"{}")).await;
    let error = start_error(&world).await;
    assert_eq!(
        error.to_string(),
        "cannot read entry 0 of journal incidents: the entry has format version 2, but this release supports \
         version 1. Was it \
         written by a newer release?"
    );
}

/// A process whose stage's journal was restored from an older backup while the process was frozen; others have written
/// to it since, up to the position that the process knows and `more` entries beyond.
async fn run_with_diverged_journal(world: &Fixture, more: u64) -> (Running<CountingStage>, MemoryStore, Seq) {
    let own = MemoryStore::new();
    let (process, _) = world.process_env(1);
    let process = pd_pipeline::stage::ProcessEnv { incidents: std::sync::Arc::new(own.handle(1)), ..process };
    let settings = shared_settings(PeerSettings::default());
    let running = world
        .run_stage(process, || world.counting_stage(), settings, || Box::new(NoCrashMarker))
        .await
        .unwrap();
    feed_and_count(world, &running, 0..3).await;
    let backup = own.copy();
    feed_and_count(world, &running, 3..6).await;
    let known = running.handle.replica.borrow().next;
    world.clock.sleep(Duration::from_secs(2)).await;
    own.restore(&backup);
    let others = own.handle(PRODUCER);
    let from = others.extent(&JournalName::incidents()).await.unwrap().next;
    assert!(from < known);
    for at in from.0..known.0 + more {
        let body = Bytes::from_static(br#"{"cursors":[],"facts":[]}"#);
        let id = uuid::Uuid::from_u128(u128::from(at));
        let entry = Entry { id, writer: uuid::Uuid::nil(), at: world.clock.now(), format: 1, body };
        let done = others.append(&JournalName::incidents(), Seq(at), entry).await.unwrap();
        assert_eq!(done, AppendResult::Appended);
    }
    (running, own, known)
}

#[tokio::test(start_paused = true)]
async fn what_has_grown_over_a_restored_copy_is_not_taken_in() {
    let world = Fixture::new(11, NoFaults);
    let (running, _, known) = run_with_diverged_journal(&world, 1).await;
    let seen = running.handle.replica.clone();
    match running.stopped().await {
        Error::CursorMismatch { log, next, .. } => assert_eq!((log, next), (JournalName::incidents(), known)),
        other => panic!("{other}"),
    }
    assert_eq!(seen.borrow().next, known, "nothing of it was applied");

    mutants::set(Some(Mutant::CursorCheckSkipped));
    let world = Fixture::new(11, NoFaults);
    let (unchecked, _, known) = run_with_diverged_journal(&world, 1).await;
    world
        .wait_until("it is applied without the check", || unchecked.handle.replica.borrow().next > known)
        .await;
    mutants::set(None);
}

#[tokio::test(start_paused = true)]
async fn nothing_is_written_after_what_has_grown_over_a_restored_copy() {
    let world = Fixture::new(12, NoFaults);
    let (running, own, known) = run_with_diverged_journal(&world, 0).await;
    world.feed(&["event 6"]).await;
    match running.stopped().await {
        Error::CursorMismatch { log, next, .. } => assert_eq!((log, next), (JournalName::incidents(), known)),
        other => panic!("{other}"),
    }
    assert_eq!(own.handle(PRODUCER).extent(&JournalName::incidents()).await.unwrap().next, known);
}

/// Takes a snapshot of the present journal.
pub(super) async fn snapshot(world: &Fixture) -> Seq {
    let (journal, log) = (world.store.handle(PRODUCER), JournalName::incidents());
    let replica = Replica::<CountingStage>::load(&journal, &log).await.unwrap();
    let lines: Vec<_> = replica.lines().collect();
    journal.put_snapshot_part(&log, replica.next, 0, lines.concat().into()).await.unwrap();
    let snapshot = Snapshot {
        at: replica.next,
        previous: replica.previous,
        parts: 1,
        digest: snapshot_digest(lines.into_iter()),
        taken_at: world.clock.now(),
    };
    journal.seal_snapshot(&log, snapshot).await.unwrap();
    replica.next
}

/// Seals a snapshot with wrong content at this position.
async fn damaged_snapshot(world: &Fixture, at: Seq) {
    let (journal, log) = (world.store.handle(PRODUCER), JournalName::incidents());
    let ReadResult::Run { entries, .. } = journal.read(&log, Seq(at.0 - 1), 1).await.unwrap() else {
        panic!()
    };
    let replica = Replica::<CountingStage> { next: at, previous: entries[0].id, ..Replica::default() };
    let mut bytes: Vec<u8> = replica.lines().flatten().collect();
    let digest = snapshot_digest(replica.lines());
    bytes.extend_from_slice(b"{\"Count\":[\"event never\",1]}\n");
    journal.put_snapshot_part(&log, at, 0, bytes.into()).await.unwrap();
    let snapshot = Snapshot { at, previous: entries[0].id, parts: 1, digest, taken_at: world.clock.now() };
    journal.seal_snapshot(&log, snapshot).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_damaged_snapshot_is_passed_over_for_an_older_one() {
    let world = Fixture::new(7, NoFaults);
    let (journal, log) = (world.store.handle(PRODUCER), JournalName::incidents());
    let running = world.run(1).await;
    let first = usize::try_from(SEGMENT_SLOTS).unwrap() + 10;
    feed_and_count(&world, &running, 0..first).await;
    let at = snapshot(&world).await;
    assert!(at > Seq(SEGMENT_SLOTS), "one entry for each event, at {at}");
    feed_and_count(&world, &running, first..first + 5).await;
    running.stop().await;
    damaged_snapshot(&world, at.next()).await;
    journal.truncate(&log, at).await.unwrap();
    // The first segment is truncated: only the older snapshot leads to the present.
    assert_eq!(journal.extent(&log).await.unwrap().first, Seq(SEGMENT_SLOTS));
    let running = world.run(1).await;
    assert_eq!(running.counted(), first + 5);
    feed_and_count(&world, &running, first + 5..first + 8).await;
    running.stop().await;
    world.assert_each_once((0..first + 8).map(|name| format!("event {name}"))).await;
}

#[tokio::test(start_paused = true)]
async fn without_any_snapshot_that_is_whole_nothing_starts() {
    let world = Fixture::new(8, NoFaults);
    let (journal, log) = (world.store.handle(PRODUCER), JournalName::incidents());
    let running = world.run(1).await;
    let all = usize::try_from(SEGMENT_SLOTS).unwrap() + 10;
    feed_and_count(&world, &running, 0..all).await;
    running.stop().await;
    damaged_snapshot(&world, Seq(SEGMENT_SLOTS + 1)).await;
    // A replay from the beginning works as long as the beginning exists.
    world.assert_each_once((0..all).map(|name| format!("event {name}"))).await;
    journal.truncate(&log, Seq(SEGMENT_SLOTS)).await.unwrap();
    match start_error(&world).await {
        Error::NoSnapshot { reason, .. } => assert_eq!(reason, "checksum mismatch"),
        other => panic!("{other}"),
    }
}

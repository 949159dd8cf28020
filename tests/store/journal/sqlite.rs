//! Behavior specific to the SQLite journal store: the file and its lock, commits, a full disk, and crash recovery.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use pd_base::clock::SystemClock;
use pd_store::journal::{
    AppendResult, Entry, Error, Extent, FailureKind, JournalStore, ReadResult, SEGMENT_SLOTS, Seq,
};
use pd_store::sqlite::journal::{BackupError, OpenError, Options, SqliteStore, copy_file};
use rusqlite::Connection;

use super::stores::{entry, fill, journal_name, noise, open, read_all};

fn try_open(path: &Path) -> Result<SqliteStore, OpenError> {
    SqliteStore::open(path, Options::default(), Arc::new(SystemClock::new()))
}

fn journal(store: SqliteStore) -> Arc<dyn JournalStore> {
    Arc::new(store)
}

/// Writes entries and snapshots to several journals.
async fn populate(store: &Arc<dyn JournalStore>) {
    fill(store, &journal_name("a"), 0, SEGMENT_SLOTS + 30).await;
    assert_eq!(store.truncate(&journal_name("a"), Seq(SEGMENT_SLOTS)).await, Ok(Seq(SEGMENT_SLOTS)));
    fill(store, &journal_name("b"), 0, 3).await;
    assert_eq!(store.close(&journal_name("b")).await, Ok(Seq(3)));
    fill(store, &journal_name("c"), 0, SEGMENT_SLOTS).await;
    assert_eq!(store.truncate(&journal_name("c"), Seq(SEGMENT_SLOTS)).await, Ok(Seq(SEGMENT_SLOTS)));
    fill(store, &journal_name("d"), 0, 3).await;
    assert_eq!(store.close(&journal_name("d")).await, Ok(Seq(3)));
    assert_eq!(store.drop_closed(&journal_name("d")).await, Ok(()));
    assert_eq!(store.put_snapshot_part(&journal_name("a"), Seq(9), 0, noise(1, 100)).await, Ok(()));
    let sealed = pd_store::journal::Snapshot {
        at: Seq(9),
        previous: uuid::Uuid::from_u128(4),
        parts: 1,
        digest: [7; 32],
        taken_at: pd_base::time::Timestamp::from_millis(5),
    };
    assert_eq!(store.seal_snapshot(&journal_name("a"), sealed).await, Ok(()));
}

/// Verifies the data that `populate` wrote, then appends more entries.
async fn check_and_continue(store: &Arc<dyn JournalStore>) {
    let extent = |first, next, closed| {
        Ok(Extent { first: Seq(first), next: Seq(next), bytes: (next - first) * 20, closed })
    };
    assert_eq!(store.extent(&journal_name("a")).await, extent(SEGMENT_SLOTS, SEGMENT_SLOTS + 30, false));
    assert_eq!(store.extent(&journal_name("b")).await, extent(0, 3, true));
    assert_eq!(store.extent(&journal_name("c")).await, extent(SEGMENT_SLOTS, SEGMENT_SLOTS, false));
    assert_eq!(store.extent(&journal_name("d")).await, extent(3, 3, true));
    assert_eq!(store.journals().await, Ok(["a", "b", "c"].map(journal_name).to_vec()));
    assert_eq!(
        store.read(&journal_name("a"), Seq(3), 9).await,
        Ok(ReadResult::Truncated { first: Seq(SEGMENT_SLOTS) })
    );
    let (entries, _) = read_all(store, &journal_name("a"), SEGMENT_SLOTS).await;
    assert_eq!(entries, (SEGMENT_SLOTS..SEGMENT_SLOTS + 30).map(|n| entry(n, 20)).collect::<Vec<_>>());
    assert_eq!(store.snapshots(&journal_name("a")).await.unwrap()[0].digest, [7; 32]);
    assert_eq!(store.snapshot_part(&journal_name("a"), Seq(9), 0).await, Ok(Some(noise(1, 100))));
    assert_eq!(store.append(&journal_name("c"), Seq(1), entry(1, 20)).await, Ok(AppendResult::Sealed));
    assert_eq!(store.append(&journal_name("d"), Seq(3), entry(1, 20)).await, Ok(AppendResult::Sealed));
    fill(store, &journal_name("a"), SEGMENT_SLOTS, SEGMENT_SLOTS + 31).await;
    fill(store, &journal_name("c"), SEGMENT_SLOTS, SEGMENT_SLOTS + 1).await;
}

#[tokio::test]
async fn data_survives_restart() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("pd.db");
    populate(&journal(open(&path, Options::default()))).await;
    check_and_continue(&journal(open(&path, Options::default()))).await;
}

#[tokio::test]
async fn store_recovers_from_unclean_shutdown() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("pd.db");
    let store = journal(open(&path, Options::default()));
    populate(&store).await;
    // Copy the database and its write-ahead log while they are open. The copies are in the state that a killed
    // process would leave behind.
    let copy = folder.path().join("copy.db");
    for suffix in ["", "-wal"] {
        let with_suffix = |path: &Path| format!("{}{suffix}", path.display());
        std::fs::copy(with_suffix(&path), with_suffix(&copy)).unwrap();
    }
    check_and_continue(&journal(open(&copy, Options::default()))).await;
}

#[tokio::test]
async fn backup_during_appends_is_point_in_time_snapshot() {
    let folder = tempfile::tempdir().unwrap();
    let from = folder.path().join("pd.db");
    let to = folder.path().join("backup.db");
    let store = open(&from, Options::default());
    let store = Arc::new(store);
    let shared: Arc<dyn JournalStore> = store.clone();
    populate(&shared).await;
    for n in 0..40 {
        assert_eq!(
            store.append(&journal_name("big"), Seq(n), entry(n, 1 << 20)).await,
            Ok(AppendResult::Appended)
        );
    }
    let concurrent_appends = async {
        for n in 40..60 {
            assert_eq!(
                store.append(&journal_name("big"), Seq(n), entry(n, 1 << 20)).await,
                Ok(AppendResult::Appended)
            );
        }
    };
    let paths = (from.clone(), to.clone());
    let (copied, ()) =
        tokio::join!(tokio::task::spawn_blocking(move || copy_file(&paths.0, &paths.1)), concurrent_appends);
    copied.unwrap().unwrap();
    assert!(matches!(copy_file(&from, &to), Err(BackupError::Exists(_))));
    let copy = journal(open(&to, Options::default()));
    let extent = copy.extent(&journal_name("big")).await.unwrap();
    assert!((40..=60).contains(&extent.next.0) && extent.bytes == extent.next.0 << 20, "{extent:?}");
    for n in 0..extent.next.0 {
        let expected = ReadResult::Run { entries: vec![entry(n, 1 << 20)], closed: false };
        assert!(copy.read(&journal_name("big"), Seq(n), 0).await == Ok(expected), "{n}");
    }
    assert_eq!(copy.close(&journal_name("big")).await, Ok(extent.next));
    assert_eq!(copy.drop_closed(&journal_name("big")).await, Ok(()));
    check_and_continue(&copy).await;
}

#[tokio::test]
async fn closed_store_can_be_copied() {
    let folder = tempfile::tempdir().unwrap();
    let from = folder.path().join("pd.db");
    let to = folder.path().join("copy.db");
    populate(&journal(open(&from, Options::default()))).await;
    copy_file(&from, &to).unwrap();
    check_and_continue(&journal(open(&to, Options::default()))).await;
    assert!(copy_file(&folder.path().join("none.db"), &folder.path().join("other.db")).is_err());
    let mut names = std::fs::read_dir(folder.path())
        .unwrap()
        .map(|file| file.unwrap().file_name().into_string().unwrap());
    assert!(
        names.all(|name| !name.contains(".part") && !name.contains("other")),
        "no partial copy should remain"
    );
}

#[tokio::test]
async fn store_cannot_be_opened_while_in_use() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("pd.db");
    let store = try_open(&path).unwrap();
    let rejected = try_open(&path).unwrap_err();
    assert!(matches!(rejected, OpenError::Locked { pid: Some(pid), .. } if pid == std::process::id()));
    assert!(
        rejected.to_string().contains(&format!("in use by process {}", std::process::id())),
        "{rejected}"
    );
    drop(store);
    drop(try_open(&path).unwrap());
}

#[tokio::test]
async fn unrelated_file_or_newer_schema_is_rejected() {
    let folder = tempfile::tempdir().unwrap();
    let path_of = |name: &str| folder.path().join(name);
    let foreign = Connection::open(path_of("foreign.db")).unwrap();
    foreign.execute_batch("CREATE TABLE theirs (x)").unwrap();
    std::fs::write(path_of("text.db"), "not a database, but long enough to have been one: ".repeat(100))
        .unwrap();
    for name in ["foreign.db", "text.db"] {
        let before = std::fs::read(path_of(name)).unwrap();
        let rejected = try_open(&path_of(name));
        assert!(matches!(rejected, Err(OpenError::Foreign { .. })), "{name}: {rejected:?}");
        assert!(std::fs::read(path_of(name)).unwrap() == before, "{name} should be unchanged");
    }
    drop(try_open(&path_of("newer.db")).unwrap());
    Connection::open(path_of("newer.db")).unwrap().pragma_update(None, "user_version", 99).unwrap();
    assert!(matches!(try_open(&path_of("newer.db")), Err(OpenError::Newer { .. })));
    let nowhere = try_open(&path_of("nowhere/pd.db"));
    assert!(matches!(nowhere, Err(OpenError::Io { .. })), "{nowhere:?}");
}

#[tokio::test]
async fn missing_entry_is_detected_on_open() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("pd.db");
    fill(&journal(open(&path, Options::default())), &journal_name("a"), 0, 5).await;
    Connection::open(&path).unwrap().execute("DELETE FROM entry WHERE slot & 255 = 2", []).unwrap();
    let damaged = try_open(&path);
    assert!(matches!(damaged, Err(OpenError::Damaged { .. })), "{damaged:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn concurrent_appends_use_group_commit() {
    let folder = tempfile::tempdir().unwrap();
    let store = Arc::new(open(&folder.path().join("pd.db"), Options::default()));
    let names = ["a", "b", "c", "d"].map(journal_name);
    let before = store.commits();
    // Create one future per slot, in slot order, so that all appends are queued for the writer at the same time.
    let mut tasks = Vec::new();
    for n in 0..50 {
        for name in &names {
            let store = Arc::clone(&store);
            let name = name.clone();
            tasks.push(async move { store.append(&name, Seq(n), entry(n, 500)).await });
        }
    }
    // Disable cooperative scheduling, because a forced yield could submit the slots out of order.
    for result in tokio::task::unconstrained(futures_util::future::join_all(tasks)).await {
        assert_eq!(result, Ok(AppendResult::Appended));
    }
    let commits = store.commits() - before;
    assert!((1..=20).contains(&commits), "200 appends should take at most 20 commits, got {commits}");
}

/// A rejected operation does not affect the other operations in its transaction.
#[tokio::test]
async fn batched_appends_succeed_or_fail_independently() {
    let folder = tempfile::tempdir().unwrap();
    let store = open(&folder.path().join("pd.db"), Options::default());
    let a = journal_name("a");
    let b = journal_name("b");
    store.close(&b).await.unwrap();
    let before = store.commits();
    let results = tokio::join!(
        store.append(&a, Seq(0), entry(0, 20)),
        store.append(&a, Seq(0), entry(1, 20)),
        store.append(&b, Seq(0), entry(2, 20)),
        store.append(&a, Seq(5), entry(3, 20)),
        store.append(&a, Seq(1), entry(4, 2 << 20)),
        store.append(&a, Seq(1), entry(5, 20)),
    );
    assert_eq!(results.0, Ok(AppendResult::Appended));
    assert_eq!(results.1, Ok(AppendResult::Taken(entry(0, 20))));
    assert_eq!(results.2, Ok(AppendResult::Sealed));
    assert!(matches!(results.3, Err(Error::Invalid(_))));
    assert!(matches!(results.4, Err(Error::Invalid(_))));
    assert_eq!(results.5, Ok(AppendResult::Appended));
    assert!(store.commits() - before <= 2, "all appends after the first should share one commit");
}

#[tokio::test]
async fn full_store_rejects_appends_until_truncated() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("pd.db");
    let options = || Options { bytes_max: Some(24 << 20), ..Options::default() };
    let store = journal(open(&path, options()));
    let name = journal_name("a");
    let body = 64 << 10;
    let mut next = 0;
    let rejected = loop {
        match store.append(&name, Seq(next), entry(next, body)).await {
            Ok(result) => assert_eq!(result, AppendResult::Appended),
            Err(rejected) => break rejected,
        }
        next += 1;
    };
    assert!(matches!(rejected, Error::NoSpace { .. }), "{rejected:?}");
    assert_eq!(rejected.failure_kind(), FailureKind::NotDone);
    assert!(next > SEGMENT_SLOTS, "{next}");
    // No part of the rejected entry was written, and the earlier entries are intact.
    assert_eq!(store.extent(&name).await.unwrap().next, Seq(next));
    let empty = ReadResult::Run { entries: vec![], closed: false };
    assert_eq!(store.read(&name, Seq(next), 100).await, Ok(empty));
    assert_eq!(read_all(&store, &name, 0).await.0.len(), usize::try_from(next).unwrap());
    // Truncation frees space, and appends work again.
    assert_eq!(store.truncate(&name, Seq(SEGMENT_SLOTS)).await, Ok(Seq(SEGMENT_SLOTS)));
    assert_eq!(store.append(&name, Seq(next), entry(next, body)).await, Ok(AppendResult::Appended));
    drop(store);
    let store = journal(open(&path, options()));
    assert_eq!(store.extent(&name).await.unwrap().next, Seq(next + 1));
}

#[tokio::test]
async fn database_file_and_backup_shrink_after_truncation() {
    for is_from_earlier_release in [false, true] {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("pd.db");
        let backup = folder.path().join("backup.db");
        let size = |name: &str| folder.path().join(name).metadata().map_or(0, |file| file.len());
        let store = open(&path, Options::default());
        let name = journal_name("a");
        for n in 0..=SEGMENT_SLOTS {
            assert_eq!(store.append(&name, Seq(n), entry(n, 64 << 10)).await, Ok(AppendResult::Appended));
        }
        drop(store);
        if is_from_earlier_release {
            Connection::open(&path).unwrap().execute_batch("PRAGMA auto_vacuum = NONE; VACUUM").unwrap();
        }
        let store = open(&path, Options::default());
        assert!(size("pd.db") + size("pd.db-wal") > 16 << 20);

        assert_eq!(store.truncate(&name, Seq(SEGMENT_SLOTS)).await, Ok(Seq(SEGMENT_SLOTS)));
        assert!(size("pd.db") + size("pd.db-wal") < 1 << 20, "{} + {}", size("pd.db"), size("pd.db-wal"));
        let space = store.space().await.unwrap();
        assert!(space.disk_free > 0 && space.reusable == 0, "{space:?}");
        copy_file(&path, &backup).unwrap();
        assert!(size("backup.db") < 1 << 20);
        let kept = open(&backup, Options::default()).entry(&name, Seq(SEGMENT_SLOTS)).await;
        assert_eq!(kept, Ok(Some(entry(SEGMENT_SLOTS, 64 << 10))));
    }
}

#[tokio::test]
async fn fatal_commit_error_shuts_down_store() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("pd.db");
    let called = Arc::new(AtomicU64::new(0));
    let counter = Arc::clone(&called);
    let on_fatal = Arc::new(move |reason: &str| {
        assert!(reason.contains("no such table"), "{reason}");
        counter.fetch_add(1, Ordering::SeqCst);
    });
    let store = open(&path, Options { on_fatal, ..Options::default() });
    assert_eq!(store.append(&journal_name("a"), Seq(0), entry(0, 20)).await, Ok(AppendResult::Appended));
    Connection::open(&path).unwrap().execute_batch("DROP TABLE entry").unwrap();
    let failed = store.append(&journal_name("a"), Seq(1), entry(1, 20)).await.unwrap_err();
    assert_eq!(failed.failure_kind(), FailureKind::Unknown, "{failed}");
    let rejected = store.append(&journal_name("a"), Seq(1), entry(1, 20)).await.unwrap_err();
    assert!(matches!(rejected, Error::Unavailable { .. }), "{rejected}");
    drop(store);
    assert_eq!(called.load(Ordering::SeqCst), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn wal_stays_small_under_load() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("pd.db");
    let store = open(&path, Options::default());
    let wal = folder.path().join("pd.db-wal");
    let mut longest = 0;
    let body = noise(1, 256 << 10);
    for n in 0..800 {
        let entry = Entry { body: body.clone(), ..entry(n, 0) };
        assert_eq!(store.append(&journal_name("a"), Seq(n), entry).await, Ok(AppendResult::Appended));
        longest = longest.max(std::fs::metadata(&wal).unwrap().len());
    }
    assert!(longest < 100 << 20, "200 MiB were written, and the log grew to {} MiB", longest >> 20);
}

#[tokio::test]
async fn idle_store_does_not_modify_files() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("pd.db");
    let store = journal(open(&path, Options::default()));
    fill(&store, &journal_name("a"), 0, 50).await;
    let modified_times = || {
        ["pd.db", "pd.db-wal", "pd.db-shm", "pd.db.lock"]
            .map(|name| std::fs::metadata(folder.path().join(name)).unwrap().modified().unwrap())
    };
    let before = modified_times();
    for _ in 0..100 {
        // Simulate followers, which keep reading while the store is idle.
        read_all(&store, &journal_name("a"), 50).await;
        store.journals().await.unwrap();
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    assert_eq!(modified_times(), before);
}

#[tokio::test]
async fn compressed_entries_use_less_space_but_report_original_size() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("pd.db");
    let log = journal_name("a");
    let compressible =
        |n| Entry { format: u16::MAX, body: "the same again; ".repeat(1000).into(), ..entry(n, 0) };
    let store = open(&path, Options::default());
    for n in 0..4 {
        assert_eq!(store.append(&log, Seq(n), compressible(n)).await, Ok(AppendResult::Appended));
        store.start_packing();
    }
    drop(store);
    let sizes = "SELECT max(length(body)), sum(length(body)) FROM entry";
    let stored =
        rusqlite::Connection::open(&path).unwrap().query_row(sizes, [], |row| <(i64, i64)>::try_from(row));
    assert!(
        matches!(stored, Ok((16_000, ..16_300))),
        "only the first entry should be stored uncompressed: {stored:?}"
    );

    let store = open(&path, Options::default());
    assert_eq!(store.extent(&log).await.unwrap().bytes, 64_000);
    let run =
        ReadResult::Run { entries: vec![compressible(0), compressible(1), compressible(2)], closed: false };
    assert_eq!(store.read(&log, Seq(0), 50_000).await, Ok(run));
    assert_eq!(store.append(&log, Seq(3), entry(9, 1)).await, Ok(AppendResult::Taken(compressible(3))));
}

//! Behavior specific to the SQLite archive: reopening, exclusive access, backups, newer file versions, and
//! concurrent writers.

use std::sync::Arc;

use futures_util::future::join_all;
use pd_base::clock::SystemClock;
use pd_domain::id::IncidentNumber;
use pd_kit::archived::{Closed, event, key};
use pd_kit::memory::archive::MemoryArchive;
use pd_store::archive::{Archive, Filter};
use pd_store::journal::{Error, FailureKind};
use pd_store::sqlite::archive::{OpenError, SqliteArchive, copy_file};

use super::open;

#[tokio::test]
async fn data_survives_reopening() {
    let folder = tempfile::tempdir().unwrap();
    let closed = Closed { dedup_key: Some("disk".into()), ..Closed::new(1, 0) }.build();
    let kept = event(1, 2, 3, 4);
    let archive = open(folder.path());
    archive.put(vec![closed.clone()]).await.unwrap();
    archive.put_events(vec![kept.clone()]).await.unwrap();
    drop(archive);
    let archive = open(folder.path());
    assert_eq!(archive.get(IncidentNumber::new(1)).await.unwrap().as_ref(), Some(closed.as_ref()));
    assert_eq!(archive.event(kept.address).await.unwrap(), Some(kept));
    assert_eq!(archive.by_key(&key("disk"), 9).await.unwrap(), vec![IncidentNumber::new(1)]);
    assert_eq!(archive.count(&Filter::default()).await.unwrap(), 1);
}

#[tokio::test]
async fn archive_cannot_be_opened_while_in_use() {
    let folder = tempfile::tempdir().unwrap();
    let archive = open(folder.path());
    let second = SqliteArchive::open(&folder.path().join("archive.db"), Arc::new(SystemClock::new()));
    assert!(matches!(second, Err(OpenError::InUse(_))), "{second:?}");
    drop(archive);
    drop(open(folder.path()));
}

#[tokio::test]
async fn non_database_file_or_newer_schema_is_rejected() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("archive.db");
    let try_open = || SqliteArchive::open(&path, Arc::new(SystemClock::new()));
    std::fs::write(
        &path,
        "not a database, but long enough to be looked at by whoever reads files\n".repeat(20),
    )
    .unwrap();
    assert!(matches!(try_open(), Err(OpenError::Store(_))));
    std::fs::remove_file(&path).unwrap();
    let newer = rusqlite::Connection::open(&path).unwrap();
    newer.pragma_update(None, "user_version", 1000).unwrap();
    drop(newer);
    assert!(matches!(try_open(), Err(OpenError::Newer)));
}

#[tokio::test]
async fn backup_is_complete_and_unaffected_by_later_writes() {
    let folder = tempfile::tempdir().unwrap();
    let archive = open(folder.path());
    archive.put((1..200).map(|n| Closed::new(n, 0).build()).collect()).await.unwrap();
    let copies = tempfile::tempdir().unwrap();
    let from = folder.path().join("archive.db");
    let path = copies.path().join("archive.db");
    copy_file(&from, &path).unwrap();
    assert!(matches!(copy_file(&from, &path), Err(Error::Invalid(_))));
    archive.put(vec![Closed::new(200, 0).build()]).await.unwrap();
    assert_eq!(open(copies.path()).count(&Filter::default()).await.unwrap(), 199);
    assert_eq!(archive.count(&Filter::default()).await.unwrap(), 200);
}

#[tokio::test]
async fn concurrent_writers_read_their_own_writes() {
    let folder = tempfile::tempdir().unwrap();
    let archive = &open(folder.path());
    join_all((1..=300).map(|n| async move {
        archive.put(vec![Closed::new(n, 0).build()]).await.unwrap();
        // Each task can read its own write as soon as the write is confirmed.
        let own = Filter { since: None, ..Filter::default() };
        assert!(archive.count(&own).await.unwrap() >= 1);
        assert!(archive.get(IncidentNumber::new(n)).await.unwrap().is_some());
    }))
    .await;
    assert_eq!(archive.count(&Filter::default()).await.unwrap(), 300);
}

#[tokio::test]
async fn corrupt_document_is_reported_as_damaged_not_missing() {
    let folder = tempfile::tempdir().unwrap();
    let archive = open(folder.path());
    archive.put(vec![Closed::new(1, 0).build()]).await.unwrap();
    let other = rusqlite::Connection::open(folder.path().join("archive.db")).unwrap();
    other.execute("UPDATE document SET body = x'7b' WHERE number = 1", []).unwrap();
    assert!(matches!(archive.get(IncidentNumber::new(1)).await, Err(Error::Damaged(_))));
}

#[tokio::test]
async fn memory_archive_returns_injected_failures() {
    let archive = MemoryArchive::new();
    let put = |n| archive.put(vec![Closed::new(n, 0).build()]);
    let unavailable = |outcome| Error::Unavailable { reason: "cut off".into(), kind: outcome };
    for (number, outcome, kept) in [(1, FailureKind::NotDone, false), (2, FailureKind::Unknown, true)] {
        archive.fail_with(Some(unavailable(outcome)));
        assert_eq!(put(number).await, Err(unavailable(outcome)));
        assert_eq!(archive.get(IncidentNumber::new(number)).await, Err(unavailable(outcome)));
        archive.fail_with(None);
        assert_eq!(archive.get(IncidentNumber::new(number)).await.unwrap().is_some(), kept);
    }
}

#[tokio::test]
async fn archive_file_shrinks_after_expiry() {
    for is_from_earlier_release in [false, true] {
        let folder = tempfile::tempdir().unwrap();
        let length = |name: &str| folder.path().join(name).metadata().map_or(0, |file| file.len());
        let size = || length("archive.db") + length("archive.db-wal");
        let mut events: Vec<_> = (0..40).map(|seq| event(1, seq, 0, 5)).collect();
        for event in &mut events {
            event.body = "x".repeat(200 << 10).into();
        }
        let kept = event(2, 0, 0, 50);
        events.push(kept.clone());
        open(folder.path()).put_events(events).await.unwrap();
        if is_from_earlier_release {
            let file = rusqlite::Connection::open(folder.path().join("archive.db")).unwrap();
            file.execute_batch("PRAGMA auto_vacuum = NONE; VACUUM").unwrap();
        }
        let archive = open(folder.path());
        assert!(size() > 7 << 20);
        assert_eq!(archive.expire(pd_kit::archived::at(10), 100).await, Ok(40));
        assert!(size() < 1 << 20, "{}", size());
        assert_eq!(archive.event(kept.address).await.unwrap(), Some(kept));
    }
}

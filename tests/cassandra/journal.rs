//! Tests journal behavior that needs a real cluster: several concurrent processes, each with its own session and
//! caches.

use std::sync::Arc;

use pd_store::journal::{
    AppendResult, Error, Extent, JournalName, JournalStore, ReadResult, SEGMENT_SLOTS, Seq,
};

use crate::store::{OnCluster, access, another_session, journal, namespace, store};
use pd_kit::conformance::stores::{entry, fill, journal_name, read_all, retrying};

/// Opens `count` handles on the same journals, one for each simulated process.
async fn processes(count: usize) -> (OnCluster, Vec<Arc<dyn JournalStore>>) {
    let cluster = store().await;
    let shared_namespace = namespace();
    let mut handles: Vec<Arc<dyn JournalStore>> = vec![retrying(journal(&cluster, shared_namespace).await)];
    while handles.len() < count {
        handles.push(retrying(journal(&another_session(&cluster).await, shared_namespace).await));
    }
    (cluster, handles)
}

/// Appends `count` entries, numbered from `first`, each at the next free slot. Stops early if the journal is
/// sealed. Returns the slot and number of each appended entry.
async fn write(
    journal: &Arc<dyn JournalStore>,
    name: &JournalName,
    first: u64,
    count: u64,
) -> Vec<(u64, u64)> {
    let mut at = 0;
    let mut appended = Vec::new();
    for n in first..first + count {
        loop {
            match journal.append(name, Seq(at), entry(n, 40)).await.unwrap() {
                AppendResult::Appended => {
                    appended.push((at, n));
                    at += 1;
                    break;
                }
                AppendResult::Taken(_) => at += 1,
                AppendResult::Sealed => return appended,
            }
        }
    }
    appended
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn concurrent_appends_from_two_processes_are_all_stored() {
    let (_cluster, handles) = processes(2).await;
    let name = journal_name("raced");
    let per_process = SEGMENT_SLOTS / 2 + 20;
    let (a, b) = tokio::join!(
        write(&handles[0], &name, 1000, per_process),
        write(&handles[1], &name, 2000, per_process)
    );
    let mut all = [a, b].concat();
    all.sort_unstable();
    assert_eq!(all.len() as u64, 2 * per_process);
    for journal in &handles {
        let (entries, closed) = read_all(journal, &name, 0).await;
        let expected: Vec<_> = all.iter().map(|(_, n)| entry(*n, 40)).collect();
        assert_eq!((entries, closed), (expected, false));
        assert_eq!(journal.extent(&name).await.unwrap().next, Seq(2 * per_process));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn appends_racing_with_close_never_extend_closed_journal() {
    let (_cluster, handles) = processes(3).await;
    for (name, before) in [("a", 0), ("b", 3), ("c", SEGMENT_SLOTS - 3), ("d", SEGMENT_SLOTS)] {
        let name = journal_name(name);
        fill(&handles[0], &name, 0, before).await;
        let (appended, one, other) = tokio::join!(
            write(&handles[0], &name, 1000, 30),
            handles[1].close(&name),
            handles[2].close(&name)
        );
        let tail = one.unwrap();
        assert_eq!(other, Ok(tail), "{name}");
        assert!(tail.0 >= before);
        assert!(appended.iter().all(|(at, _)| *at < tail.0), "{name}: {appended:?} from {tail}");
        for journal in &handles {
            let (entries, closed) = read_all(journal, &name, 0).await;
            assert_eq!((entries.len() as u64, closed), (tail.0, true), "{name}");
            let late = journal.append(&name, tail, entry(5000, 5)).await;
            assert_eq!(late, Ok(AppendResult::Sealed), "{name}");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn process_with_stale_cache_detects_truncation() {
    let (_cluster, handles) = processes(2).await;
    let name = journal_name("slept");
    fill(&handles[0], &name, 0, SEGMENT_SLOTS + 5).await;
    // The second process reads from the first segment, and is then idle during the truncation.
    assert!(matches!(handles[1].read(&name, Seq(0), 100).await, Ok(ReadResult::Run { .. })));
    assert_eq!(handles[0].truncate(&name, Seq(SEGMENT_SLOTS)).await, Ok(Seq(SEGMENT_SLOTS)));
    for from in [0, 5, SEGMENT_SLOTS - 1] {
        let truncated = ReadResult::Truncated { first: Seq(SEGMENT_SLOTS) };
        assert_eq!(handles[1].read(&name, Seq(from), 100).await, Ok(truncated), "from {from}");
        assert_eq!(
            handles[1].append(&name, Seq(from), entry(9, 9)).await,
            Ok(AppendResult::Sealed),
            "at {from}"
        );
    }
    assert_eq!(
        handles[1].append(&name, Seq(SEGMENT_SLOTS + 5), entry(9, 9)).await,
        Ok(AppendResult::Appended)
    );
    let hole = handles[0].append(&name, Seq(SEGMENT_SLOTS + 7), entry(9, 9)).await;
    assert!(matches!(hole, Err(Error::Invalid(_))), "{hole:?}");
    assert_eq!(
        handles[0].append(&name, Seq(SEGMENT_SLOTS + 6), entry(10, 9)).await,
        Ok(AppendResult::Appended)
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn process_with_cold_cache_finds_end_of_long_journal() {
    let (cluster, handles) = processes(2).await;
    let name = journal_name("long");
    fill(&handles[0], &name, 0, 3 * SEGMENT_SLOTS + 9).await;
    handles[0].truncate(&name, Seq(SEGMENT_SLOTS)).await.unwrap();
    let elsewhere = retrying(journal(&cluster, namespace()).await);
    assert_eq!(
        elsewhere.extent(&name).await,
        Ok(Extent::default()),
        "a journal should not be visible from another namespace"
    );
    let bytes = (2 * SEGMENT_SLOTS + 9) * 20;
    let expected =
        Extent { first: Seq(SEGMENT_SLOTS), next: Seq(3 * SEGMENT_SLOTS + 9), bytes, closed: false };
    for journal in &handles {
        assert_eq!(journal.extent(&name).await, Ok(expected));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn extent_is_readable_after_interrupted_drop_at_segment_boundary() {
    let cluster = store().await;
    let shared_namespace = namespace();
    let name = journal_name("half-dropped");
    let dropping = retrying(journal(&cluster, shared_namespace).await);
    let tail = dropping.close(&name).await.unwrap();
    dropping.drop_closed(&name).await.unwrap();

    // Simulate an interrupted drop: the last segment is marked as dropped, but the journal's registry row is not.
    let access = access(cluster.name());
    let statement = format!(
        "UPDATE {}.journals SET dropped = false WHERE shelf = {} AND log = '{name}' IF EXISTS",
        access.url.keyspace, shared_namespace.0
    );
    let session = pd_store::cassandra::connect(&access).await.unwrap();
    session.query_unpaged(statement, ()).await.unwrap();

    let other = retrying(journal(&another_session(&cluster).await, shared_namespace).await);
    assert_eq!(other.journals().await, Ok(vec![name.clone()]));
    let extent = tokio::time::timeout(pd_kit::office::LIMIT, other.extent(&name)).await;
    assert_eq!(extent, Ok(Ok(Extent { first: tail, next: tail, bytes: 0, closed: true })));
}

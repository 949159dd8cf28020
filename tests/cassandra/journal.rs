//! What only a cluster can show: several processes at the same time, each with its own session and caches.

use std::sync::Arc;

use pd_store::journal::{
    AppendResult, Error, Extent, JournalName, JournalStore, ReadResult, SEGMENT_SLOTS, Seq,
};

use crate::store::{OnCluster, access, another_session, journal, namespace, store};
use pd_kit::conformance::stores::{entry, fill, journal_name, read_all, retrying};

/// One handle on the same journals for each of this many processes.
async fn processes(count: usize) -> (OnCluster, Vec<Arc<dyn JournalStore>>) {
    let cluster = store().await;
    let shelf = namespace();
    let mut handles: Vec<Arc<dyn JournalStore>> = vec![retrying(journal(&cluster, shelf).await)];
    while handles.len() < count {
        handles.push(retrying(journal(&another_session(&cluster).await, shelf).await));
    }
    (cluster, handles)
}

/// Appends this many entries, numbered from `first`, wherever the next slot is; stops at a seal. Returns slot and
/// number of each appended entry.
async fn write(
    journal: &Arc<dyn JournalStore>,
    name: &JournalName,
    first: u64,
    count: u64,
) -> Vec<(u64, u64)> {
    let (mut at, mut appended) = (0, Vec::new());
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
async fn two_processes_race_for_every_slot_of_a_journal() {
    let (_cluster, of) = processes(2).await;
    let name = journal_name("raced");
    let each = SEGMENT_SLOTS / 2 + 20;
    let (a, b) = tokio::join!(write(&of[0], &name, 1000, each), write(&of[1], &name, 2000, each));
    let mut all = [a, b].concat();
    all.sort_unstable();
    assert_eq!(all.len() as u64, 2 * each);
    for journal in &of {
        let (entries, closed) = read_all(journal, &name, 0).await;
        let expected: Vec<_> = all.iter().map(|(_, n)| entry(*n, 40)).collect();
        assert_eq!((entries, closed), (expected, false));
        assert_eq!(journal.extent(&name).await.unwrap().next, Seq(2 * each));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_is_appended_while_another_closes_is_below_the_tail() {
    let (_cluster, of) = processes(3).await;
    for (name, before) in [("a", 0), ("b", 3), ("c", SEGMENT_SLOTS - 3), ("d", SEGMENT_SLOTS)] {
        let name = journal_name(name);
        fill(&of[0], &name, 0, before).await;
        let (appended, one, other) =
            tokio::join!(write(&of[0], &name, 1000, 30), of[1].close(&name), of[2].close(&name));
        let tail = one.unwrap();
        assert_eq!(other, Ok(tail), "{name}");
        assert!(tail.0 >= before);
        assert!(appended.iter().all(|(at, _)| *at < tail.0), "{name}: {appended:?} from {tail}");
        for journal in &of {
            let (entries, closed) = read_all(journal, &name, 0).await;
            assert_eq!((entries.len() as u64, closed), (tail.0, true), "{name}");
            let late = journal.append(&name, tail, entry(5000, 5)).await;
            assert_eq!(late, Ok(AppendResult::Sealed), "{name}");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn who_comes_back_after_a_truncation_is_told() {
    let (_cluster, of) = processes(2).await;
    let name = journal_name("slept");
    fill(&of[0], &name, 0, SEGMENT_SLOTS + 5).await;
    // The second process reads in the first segment, and then pauses.
    assert!(matches!(of[1].read(&name, Seq(0), 100).await, Ok(ReadResult::Run { .. })));
    assert_eq!(of[0].truncate(&name, Seq(SEGMENT_SLOTS)).await, Ok(Seq(SEGMENT_SLOTS)));
    for from in [0, 5, SEGMENT_SLOTS - 1] {
        let gone = ReadResult::Truncated { first: Seq(SEGMENT_SLOTS) };
        assert_eq!(of[1].read(&name, Seq(from), 100).await, Ok(gone), "from {from}");
        assert_eq!(of[1].append(&name, Seq(from), entry(9, 9)).await, Ok(AppendResult::Sealed), "at {from}");
    }
    assert_eq!(of[1].append(&name, Seq(SEGMENT_SLOTS + 5), entry(9, 9)).await, Ok(AppendResult::Appended));
    let hole = of[0].append(&name, Seq(SEGMENT_SLOTS + 7), entry(9, 9)).await;
    assert!(matches!(hole, Err(Error::Invalid(_))), "{hole:?}");
    assert_eq!(of[0].append(&name, Seq(SEGMENT_SLOTS + 6), entry(10, 9)).await, Ok(AppendResult::Appended));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_process_that_knows_nothing_finds_the_end_of_a_long_journal() {
    let (cluster, of) = processes(2).await;
    let name = journal_name("long");
    fill(&of[0], &name, 0, 3 * SEGMENT_SLOTS + 9).await;
    of[0].truncate(&name, Seq(SEGMENT_SLOTS)).await.unwrap();
    let elsewhere = retrying(journal(&cluster, namespace()).await);
    assert_eq!(elsewhere.extent(&name).await, Ok(Extent::default()), "another namespace is another journal");
    let bytes = (2 * SEGMENT_SLOTS + 9) * 20;
    let expected =
        Extent { first: Seq(SEGMENT_SLOTS), next: Seq(3 * SEGMENT_SLOTS + 9), bytes, closed: false };
    for journal in &of {
        assert_eq!(journal.extent(&name).await, Ok(expected));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_half_dropped_journal_that_ends_on_a_segment_boundary_has_an_extent() {
    let cluster = store().await;
    let shelf = namespace();
    let name = journal_name("half-dropped");
    let dropping = retrying(journal(&cluster, shelf).await);
    let tail = dropping.close(&name).await.unwrap();
    dropping.drop_closed(&name).await.unwrap();

    // The state after the last segment is marked as dropped, but before the registry is.
    let access = access(cluster.name());
    let statement = format!(
        "UPDATE {}.journals SET dropped = false WHERE shelf = {} AND log = '{name}' IF EXISTS",
        access.url.keyspace, shelf.0
    );
    let session = pd_store::cassandra::connect(&access).await.unwrap();
    session.query_unpaged(statement, ()).await.unwrap();

    let other = retrying(journal(&another_session(&cluster).await, shelf).await);
    assert_eq!(other.journals().await, Ok(vec![name.clone()]));
    let extent = tokio::time::timeout(pd_kit::office::LIMIT, other.extent(&name)).await;
    assert_eq!(extent, Ok(Ok(Extent { first: tail, next: tail, bytes: 0, closed: true })));
}

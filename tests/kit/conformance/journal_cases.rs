//! One test case for each guarantee that a journal store must provide.

use std::sync::Arc;

use bytes::Bytes;
use pd_base::time::Timestamp;
use pd_store::journal::{
    AppendResult, ENTRY_BYTES_MAX, Error, Extent, JournalName, JournalStore, ReadResult, SEGMENT_SLOTS, Seq,
    Snapshot,
};
use sha2::{Digest, Sha256};
use uuid::Uuid;

use super::stores::{entry, fill, journal_name, noise, read_all};

type Store = Arc<dyn JournalStore>;

fn run(entries: impl IntoIterator<Item = u64>, bytes: usize, closed: bool) -> ReadResult {
    ReadResult::Run { entries: entries.into_iter().map(|n| entry(n, bytes)).collect(), closed }
}

async fn assert_invalid<T: std::fmt::Debug>(what: &str, work: impl Future<Output = Result<T, Error>>) {
    let result = work.await;
    assert!(matches!(result, Err(Error::Invalid(_))), "{what}: {result:?}");
}

pub async fn empty_journal_reads_as_empty(store: &Store) {
    let name = journal_name("a");
    assert_eq!(store.extent(&name).await, Ok(Extent::default()));
    assert_eq!(store.journals().await, Ok(vec![]));
    for from in [0, 5, SEGMENT_SLOTS] {
        assert_eq!(store.read(&name, Seq(from), 100).await, Ok(run([], 0, false)));
    }
    assert_eq!(store.truncate(&name, Seq(1000)).await, Ok(Seq::FIRST));
    assert_eq!(store.snapshots(&name).await, Ok(vec![]));
    assert_eq!(store.snapshot_part(&name, Seq(3), 0).await, Ok(None));
    assert_eq!(store.drop_snapshots(&name, Seq(3)).await, Ok(()));
    assert_invalid("dropping", store.drop_closed(&name)).await;
    assert_eq!(store.journals().await, Ok(vec![]), "a read should not create a journal");
}

pub async fn entries_are_read_in_append_order(store: &Store) {
    let name = journal_name("a");
    fill(store, &name, 0, 30).await;
    assert_eq!(read_all(store, &name, 0).await.0, (0..30).map(|n| entry(n, 20)).collect::<Vec<_>>());
    assert_eq!(store.read(&name, Seq(28), 1 << 20).await, Ok(run([28, 29], 20, false)));
    assert_eq!(store.read(&name, Seq(30), 1 << 20).await, Ok(run([], 20, false)));
    assert_eq!(store.read(&name, Seq(31), 1 << 20).await, Ok(run([], 20, false)));
    let extent = Extent { first: Seq(0), next: Seq(30), bytes: 600, closed: false };
    assert_eq!(store.extent(&name).await, Ok(extent));
}

pub async fn repeated_append_is_idempotent(store: &Store) {
    let name = journal_name("a");
    fill(store, &name, 0, 5).await;
    fill(store, &name, 2, 5).await;
    assert_eq!(store.close(&name).await, Ok(Seq(5)));
    fill(store, &name, 0, 5).await;
    assert_eq!(read_all(store, &name, 0).await.0.len(), 5);
    assert_eq!(
        store.extent(&name).await.unwrap().bytes,
        100,
        "repeated appends should count toward the size only once"
    );
}

pub async fn append_to_occupied_slot_returns_existing_entry(store: &Store) {
    let name = journal_name("a");
    fill(store, &name, 0, 3).await;
    for at in 0..3 {
        let theirs = AppendResult::Taken(entry(at, 20));
        assert_eq!(store.append(&name, Seq(at), entry(100, 7)).await, Ok(theirs));
    }
    assert_eq!(store.close(&name).await, Ok(Seq(3)));
    assert_eq!(store.append(&name, Seq(1), entry(100, 7)).await, Ok(AppendResult::Taken(entry(1, 20))));
    // Entries are compared by ID, so an entry with the same body but another ID counts as a different entry.
    let mut twin = entry(1, 20);
    twin.id = Uuid::from_u64_pair(9, 9);
    assert_eq!(store.append(&name, Seq(1), twin).await, Ok(AppendResult::Taken(entry(1, 20))));
    assert_eq!(store.read(&name, Seq(0), 1 << 20).await, Ok(run(0..3, 20, true)));
}

pub async fn append_that_leaves_a_gap_is_rejected(store: &Store) {
    let name = journal_name("a");
    for at in [1, 2, SEGMENT_SLOTS] {
        assert_invalid("a hole", store.append(&name, Seq(at), entry(1, 20))).await;
    }
    assert_eq!(store.journals().await, Ok(vec![]), "a rejected append should not create a journal");
    fill(store, &name, 0, 2).await;
    for at in [3, 4, SEGMENT_SLOTS, SEGMENT_SLOTS + 2, u64::MAX] {
        assert_invalid("a hole", store.append(&name, Seq(at), entry(9, 20))).await;
    }
    fill(store, &name, 2, 4).await;
    assert_eq!(read_all(store, &name, 0).await.0.len(), 4);
}

pub async fn read_respects_byte_limit(store: &Store) {
    let name = journal_name("a");
    for (at, bytes) in [100, 100, 100, 1000, 100].into_iter().enumerate() {
        let at = u64::try_from(at).unwrap();
        assert_eq!(store.append(&name, Seq(at), entry(at, bytes)).await, Ok(AppendResult::Appended));
    }
    for (from, bytes_max, expected) in [
        (0, 0, 1),
        (0, 99, 1),
        (0, 199, 1),
        (0, 200, 2),
        (0, 300, 3),
        (0, 1299, 3),
        (0, 1300, 4),
        (0, usize::MAX, 5),
        (2, 500, 1),
        (3, 10, 1),
        (3, 1099, 1),
        (3, 1100, 2),
        (4, 0, 1),
    ] {
        let Ok(ReadResult::Run { entries, closed: false }) = store.read(&name, Seq(from), bytes_max).await
        else {
            panic!("{from} {bytes_max}")
        };
        assert_eq!(
            entries.len(),
            expected,
            "wrong entry count when reading up to {bytes_max} bytes from {from}"
        );
    }
    assert_eq!(store.close(&name).await, Ok(Seq(5)));
    for (bytes_max, at_end) in [(1599, true), (1299, false)] {
        let result = store.read(&name, Seq(if at_end { 1 } else { 0 }), bytes_max).await;
        assert!(matches!(result, Ok(ReadResult::Run { closed, .. }) if closed == at_end), "{result:?}");
    }
}

pub async fn large_entries_round_trip(store: &Store) {
    let name = journal_name("a");
    let sizes = [0, 1, 524_288, ENTRY_BYTES_MAX - 1, ENTRY_BYTES_MAX];
    for (at, bytes) in (0..).zip(sizes) {
        assert_eq!(store.append(&name, Seq(at), entry(at, bytes)).await, Ok(AppendResult::Appended));
    }
    assert_invalid("too large", store.append(&name, Seq(5), entry(5, ENTRY_BYTES_MAX + 1))).await;
    for (at, bytes) in (0..).zip(sizes) {
        assert_eq!(store.read(&name, Seq(at), 0).await, Ok(run([at], bytes, false)));
    }
    assert_eq!(store.extent(&name).await.unwrap().next, Seq(5));
}

pub async fn closing_a_journal_is_permanent(store: &Store) {
    let name = journal_name("a");
    let empty = journal_name("b");
    fill(store, &name, 0, 3).await;
    for (name, tail) in [(&name, 3), (&empty, 0)] {
        assert_eq!(store.close(name).await, Ok(Seq(tail)));
        assert_eq!(store.close(name).await, Ok(Seq(tail)), "again");
        for at in [tail, tail + 1, SEGMENT_SLOTS] {
            assert_eq!(
                store.append(name, Seq(at), entry(50, 20)).await,
                Ok(AppendResult::Sealed),
                "{name} {at}"
            );
        }
        assert_eq!(store.read(name, Seq(tail), 100).await, Ok(run([], 20, true)));
        assert_eq!(store.read(name, Seq(0), 100).await, Ok(run(0..tail, 20, true)));
        let extent = Extent { first: Seq(0), next: Seq(tail), bytes: tail * 20, closed: true };
        assert_eq!(store.extent(name).await, Ok(extent));
    }
    assert_eq!(
        store.read(&name, Seq(0), 40).await,
        Ok(run(0..2, 20, false)),
        "a read that stops before the tail should not report the journal as closed"
    );
    assert_eq!(store.journals().await, Ok(vec![name, empty]));
}

pub async fn truncation_removes_whole_segments(store: &Store) {
    let name = journal_name("a");
    let tail = 2 * SEGMENT_SLOTS + 40;
    fill(store, &name, 0, tail).await;
    put(store, &name, 10, &[noise(1, 50)]).await;
    for (below, first) in [
        (0, 0),
        (SEGMENT_SLOTS - 1, 0),
        (SEGMENT_SLOTS, SEGMENT_SLOTS),
        (SEGMENT_SLOTS, SEGMENT_SLOTS),
        (3, SEGMENT_SLOTS),
        (2 * SEGMENT_SLOTS - 1, SEGMENT_SLOTS),
        (u64::MAX, 2 * SEGMENT_SLOTS),
    ] {
        assert_eq!(store.truncate(&name, Seq(below)).await, Ok(Seq(first)), "below {below}");
        let extent = Extent { first: Seq(first), next: Seq(tail), bytes: (tail - first) * 20, closed: false };
        assert_eq!(store.extent(&name).await, Ok(extent));
        for from in [0, first.saturating_sub(1)].into_iter().filter(|from| *from < first) {
            let gone = ReadResult::Truncated { first: Seq(first) };
            assert_eq!(store.read(&name, Seq(from), 100).await, Ok(gone), "from {from}");
        }
        let left = read_all(store, &name, first).await.0;
        assert_eq!(left, (first..tail).map(|n| entry(n, 20)).collect::<Vec<_>>());
    }
    assert_eq!(
        store.snapshots(&name).await.unwrap().len(),
        1,
        "truncating entries should not remove snapshots"
    );
    assert_eq!(store.snapshot_part(&name, Seq(10), 0).await, Ok(Some(noise(1, 50))));
}

pub async fn truncated_slots_stay_sealed(store: &Store) {
    let name = journal_name("a");
    fill(store, &name, 0, SEGMENT_SLOTS).await;
    assert_eq!(
        store.truncate(&name, Seq(SEGMENT_SLOTS)).await,
        Ok(Seq(SEGMENT_SLOTS)),
        "truncating every entry should succeed"
    );
    let extent = Extent { first: Seq(SEGMENT_SLOTS), next: Seq(SEGMENT_SLOTS), bytes: 0, closed: false };
    assert_eq!(store.extent(&name).await, Ok(extent));
    for at in [0, 1, SEGMENT_SLOTS - 1] {
        assert_eq!(
            store.append(&name, Seq(at), entry(at, 20)).await,
            Ok(AppendResult::Sealed),
            "appending the original entry to truncated slot {at} should return Sealed"
        );
        assert_eq!(
            store.append(&name, Seq(at), entry(999, 20)).await,
            Ok(AppendResult::Sealed),
            "appending a new entry to truncated slot {at} should return Sealed"
        );
    }
    assert_eq!(store.read(&name, Seq(SEGMENT_SLOTS), 100).await, Ok(run([], 20, false)));
    fill(store, &name, SEGMENT_SLOTS, SEGMENT_SLOTS + 2).await;
    assert_eq!(store.close(&name).await, Ok(Seq(SEGMENT_SLOTS + 2)));
    assert_eq!(
        store.read(&name, Seq(SEGMENT_SLOTS), 100).await,
        Ok(run([SEGMENT_SLOTS, SEGMENT_SLOTS + 1], 20, true))
    );
    assert_eq!(store.journals().await, Ok(vec![name]));
}

pub async fn dropped_journal_stays_closed_at_its_last_position(store: &Store) {
    let name = journal_name("a");
    let other = journal_name("b");
    fill(store, &name, 0, 40).await;
    fill(store, &other, 0, 4).await;
    put(store, &name, 10, &[noise(1, 50)]).await;
    assert_invalid("it is open", store.drop_closed(&name)).await;
    assert_eq!(store.close(&name).await, Ok(Seq(40)));
    for _ in 0..2 {
        assert_eq!(store.drop_closed(&name).await, Ok(()));
        let extent = Extent { first: Seq(40), next: Seq(40), bytes: 0, closed: true };
        assert_eq!(store.extent(&name).await, Ok(extent));
        for at in [0, 39, 40, 41] {
            assert_eq!(store.append(&name, Seq(at), entry(at, 20)).await, Ok(AppendResult::Sealed), "{at}");
        }
        assert_eq!(store.read(&name, Seq(0), 100).await, Ok(ReadResult::Truncated { first: Seq(40) }));
        assert_eq!(store.read(&name, Seq(40), 100).await, Ok(run([], 20, true)));
        assert_eq!(store.close(&name).await, Ok(Seq(40)));
        assert_eq!(store.snapshots(&name).await, Ok(vec![]));
        assert_eq!(store.journals().await, Ok(vec![other.clone()]));
    }
    assert_eq!(read_all(store, &other, 0).await.0.len(), 4);
}

pub async fn journals_are_independent(store: &Store) {
    let names = ["incidents", "door/index", "door/0f/events", "z"].map(journal_name);
    for n in 0..20 {
        for (k, name) in (0..).zip(&names) {
            let mine = entry(1000 * k + n, 30);
            assert_eq!(store.append(name, Seq(n), mine).await, Ok(AppendResult::Appended));
        }
    }
    assert_eq!(store.close(&names[1]).await, Ok(Seq(20)));
    for (k, name) in (0..).zip(&names) {
        let (entries, closed) = read_all(store, name, 0).await;
        assert_eq!(entries, (0..20).map(|n| entry(1000 * k + n, 30)).collect::<Vec<_>>(), "{name}");
        assert_eq!(closed, k == 1, "{name}");
    }
    let mut sorted = names.to_vec();
    sorted.sort();
    assert_eq!(store.journals().await, Ok(sorted));
}

fn snapshot(at: u64, parts: &[Bytes]) -> Snapshot {
    let mut digest = Sha256::new();
    parts.iter().for_each(|part| digest.update(part));
    Snapshot {
        at: Seq(at),
        previous: Uuid::from_u64_pair(at, 3),
        parts: u32::try_from(parts.len()).unwrap(),
        digest: digest.finalize().into(),
        taken_at: Timestamp::from_millis(1_700_000_000_123),
    }
}

async fn put(store: &Store, name: &JournalName, at: u64, parts: &[Bytes]) {
    for (number, part) in (0..).zip(parts) {
        assert_eq!(store.put_snapshot_part(name, Seq(at), number, part.clone()).await, Ok(()));
    }
    assert_eq!(store.seal_snapshot(name, snapshot(at, parts)).await, Ok(()));
}

pub async fn snapshot_is_visible_only_once_sealed(store: &Store) {
    let name = journal_name("a");
    let parts = [noise(1, ENTRY_BYTES_MAX), noise(2, 524_288), noise(3, 1)];
    for number in [2, 0] {
        let part = parts[usize::try_from(number).unwrap()].clone();
        assert_eq!(store.put_snapshot_part(&name, Seq(7), number, part).await, Ok(()));
    }
    assert_invalid("a part is missing", store.seal_snapshot(&name, snapshot(7, &parts))).await;
    assert_invalid("no parts", store.seal_snapshot(&name, snapshot(8, &[]))).await;
    assert_invalid("too large", store.put_snapshot_part(&name, Seq(7), 1, noise(1, ENTRY_BYTES_MAX + 1)))
        .await;
    assert_eq!(store.put_snapshot_part(&name, Seq(7), 1, parts[1].clone()).await, Ok(()));
    assert_eq!(store.snapshots(&name).await, Ok(vec![]), "an unsealed snapshot should not be listed");
    assert_eq!(
        store.snapshot_part(&name, Seq(7), 0).await,
        Ok(None),
        "parts of an unsealed snapshot should not be readable"
    );
    assert_eq!(store.seal_snapshot(&name, snapshot(7, &parts)).await, Ok(()));
    let found = store.snapshots(&name).await.unwrap();
    assert_eq!(found, [snapshot(7, &parts)]);
    let mut digest = Sha256::new();
    for number in 0..3 {
        let part = store.snapshot_part(&name, Seq(7), number).await.unwrap().unwrap();
        assert!(part == parts[usize::try_from(number).unwrap()], "part {number}");
        digest.update(&part);
    }
    assert_eq!(found[0].digest, <[u8; 32]>::from(digest.finalize()));
    assert_eq!(store.snapshot_part(&name, Seq(7), 3).await, Ok(None));
    assert_eq!(store.snapshots(&journal_name("b")).await, Ok(vec![]));
    assert_eq!(store.journals().await, Ok(vec![]), "a journal without entries should not be listed");
}

pub async fn sealed_snapshot_is_immutable(store: &Store) {
    let name = journal_name("a");
    let parts = [noise(1, 30), noise(2, 30)];
    put(store, &name, 7, &parts).await;
    put(store, &name, 7, &parts).await;
    assert_invalid("another part", store.put_snapshot_part(&name, Seq(7), 1, noise(3, 30))).await;
    assert_invalid("one more part", store.put_snapshot_part(&name, Seq(7), 2, noise(3, 30))).await;
    assert_invalid("another digest", store.seal_snapshot(&name, snapshot(7, &[noise(4, 30), noise(5, 30)])))
        .await;
    assert_eq!(store.snapshots(&name).await, Ok(vec![snapshot(7, &parts)]));
    assert_eq!(store.snapshot_part(&name, Seq(7), 1).await, Ok(Some(parts[1].clone())));
}

pub async fn snapshots_are_dropped_by_position(store: &Store) {
    let name = journal_name("a");
    let other = journal_name("b");
    for at in [300, 0, 20, 1000] {
        // Use more parts than a single deletion step removes.
        put(store, &name, at, &(0..20).map(|n| noise(at + n, 40)).collect::<Vec<_>>()).await;
    }
    put(store, &other, 5, &[noise(5, 5)]).await;
    let listed = async || {
        let found = store.snapshots(&name).await.unwrap();
        found.into_iter().map(|snapshot| snapshot.at.0).collect::<Vec<_>>()
    };
    assert_eq!(listed().await, [1000, 300, 20, 0], "snapshots should be listed newest first");
    for (below, left) in [(0, vec![1000, 300, 20, 0]), (20, vec![1000, 300, 20]), (300, vec![1000, 300])] {
        assert_eq!(store.drop_snapshots(&name, Seq(below)).await, Ok(()));
        assert_eq!(listed().await, left, "below {below}");
    }
    assert_eq!(store.snapshot_part(&name, Seq(20), 0).await, Ok(None));
    assert_eq!(store.snapshot_part(&name, Seq(300), 19).await, Ok(Some(noise(319, 40))));
    assert_eq!(store.snapshots(&other).await.unwrap().len(), 1);
}

pub async fn snapshot_part_can_be_replaced_until_sealed(store: &Store) {
    let name = journal_name("a");
    for part in [noise(1, 9), noise(2, 9)] {
        assert_eq!(store.put_snapshot_part(&name, Seq(7), 0, part).await, Ok(()));
    }
    put(store, &name, 7, &[noise(3, 9)]).await;
    assert_eq!(store.snapshot_part(&name, Seq(7), 0).await, Ok(Some(noise(3, 9))));
}

pub async fn dropped_snapshot_parts_cannot_be_sealed(store: &Store) {
    let name = journal_name("a");
    let part = noise(1, 1);
    for at in [30, 40] {
        assert_eq!(store.put_snapshot_part(&name, Seq(at), 0, part.clone()).await, Ok(()));
    }
    assert_eq!(store.drop_snapshots(&name, Seq(40)).await, Ok(()));
    let dropped = store.seal_snapshot(&name, snapshot(30, std::slice::from_ref(&part)));
    assert_invalid("its part is dropped", dropped).await;
    assert_eq!(store.seal_snapshot(&name, snapshot(40, &[part])).await, Ok(()));
}

pub async fn readers_see_every_entry_during_concurrent_appends(store: &Store) {
    const ENTRIES: u64 = 300;
    let name = journal_name("a");
    let writing = async {
        for n in 0..ENTRIES {
            let bytes = usize::try_from(n % 7 * 700).unwrap();
            assert_eq!(store.append(&name, Seq(n), entry(n, bytes)).await, Ok(AppendResult::Appended));
        }
        assert_eq!(store.close(&name).await, Ok(Seq(ENTRIES)));
    };
    let writing_other_journal = async {
        for n in 0..ENTRIES / 2 {
            assert_eq!(
                store.append(&journal_name("b"), Seq(n), entry(n, 3000)).await,
                Ok(AppendResult::Appended)
            );
        }
    };
    let follow = async |bytes_max| {
        let mut seen = 0;
        loop {
            match store.read(&name, Seq(seen), bytes_max).await.unwrap() {
                ReadResult::Run { entries, closed } => {
                    for found in entries {
                        assert_eq!(found, entry(seen, usize::try_from(seen % 7 * 700).unwrap()));
                        seen += 1;
                    }
                    if closed {
                        return seen;
                    }
                }
                ReadResult::Truncated { first } => panic!("truncated at {first}"),
            }
            tokio::task::yield_now().await;
        }
    };
    let ((), (), small, large) = tokio::join!(writing, writing_other_journal, follow(0), follow(1 << 20));
    assert_eq!((small, large), (ENTRIES, ENTRIES));
}

pub async fn reads_stay_consistent_during_truncation(store: &Store) {
    let name = journal_name("a");
    let tail = 4 * SEGMENT_SLOTS;
    fill(store, &name, 0, tail).await;
    let done = std::cell::Cell::new(false);
    let truncating = async {
        for segment in 1..=4 {
            assert_eq!(
                store.truncate(&name, Seq(segment * SEGMENT_SLOTS)).await,
                Ok(Seq(segment * SEGMENT_SLOTS))
            );
        }
        done.set(true);
    };
    let reading = async {
        for from in (0..tail).step_by(37).cycle() {
            match store.read(&name, Seq(from), 200).await.unwrap() {
                ReadResult::Truncated { first } => {
                    assert!(first > Seq(from) && first.0 % SEGMENT_SLOTS == 0, "{first}")
                }
                // A read may return fewer entries than would fit in its size limit. It must return at least one,
                // because an empty result signals the end of the journal.
                ReadResult::Run { entries, .. } => {
                    let upto = from + entries.len() as u64;
                    assert!((from + 1..=tail.min(from + 10)).contains(&upto), "{from}..{upto}");
                    assert_eq!(
                        ReadResult::Run { entries, closed: false },
                        run(from..upto, 20, false),
                        "{from}"
                    );
                }
            }
            if done.get() {
                break;
            }
            tokio::task::yield_now().await;
        }
    };
    tokio::join!(truncating, reading);
}

pub async fn concurrent_writers_append_each_entry_once_in_order(store: &Store) {
    const ENTRIES_PER_WRITER: u64 = 60;
    let name = journal_name("a");
    let write = async |writer: u64| {
        let mut at = 0;
        for n in 0..ENTRIES_PER_WRITER {
            let mine = entry(writer * 1000 + n, 40);
            while store.append(&name, Seq(at), mine.clone()).await.unwrap() != AppendResult::Appended {
                at += 1;
            }
            at += 1;
        }
    };
    tokio::join!(write(1), write(2), write(3));
    let entries = read_all(store, &name, 0).await.0;
    assert_eq!(entries.len(), usize::try_from(3 * ENTRIES_PER_WRITER).unwrap());
    for writer in 1..=3 {
        let theirs = entries.iter().filter(|found| found.id.as_u64_pair().1 / 1000 == writer);
        let expected = (0..ENTRIES_PER_WRITER).map(|n| entry(writer * 1000 + n, 40));
        assert!(
            theirs.cloned().eq(expected),
            "each writer's entries should appear exactly once and in order"
        );
    }
}

//! Checks that a journal can start at a slot other than zero. Copying a truncated journal depends on this.

use std::sync::Arc;

use pd_store::journal::{
    AppendResult, Error, Extent, JournalName, JournalStore, ReadResult, SEGMENT_SLOTS, Seq,
};

use super::stores::{entry, fill, journal_name, read_all};

const FIRST: u64 = 3 * SEGMENT_SLOTS;

pub async fn check(
    store: Arc<dyn JournalStore>,
    begin: impl AsyncFn(&JournalName, u64) -> Result<(), Error>,
    reopen: impl AsyncFnOnce() -> Arc<dyn JournalStore>,
) {
    let name = journal_name("door/7/events");
    let assert_invalid = |what: &str, result: Result<(), Error>| {
        assert!(matches!(result, Err(Error::Invalid(_))), "{what}: {result:?}");
    };
    assert_invalid("within a segment", begin(&name, 100).await);
    assert_eq!(store.extent(&name).await, Ok(Extent::default()));
    for first in [SEGMENT_SLOTS, FIRST, FIRST] {
        assert_eq!(begin(&name, first).await, Ok(()));
        let extent = Extent { first: Seq(first), next: Seq(first), bytes: 0, closed: false };
        assert_eq!(store.extent(&name).await, Ok(extent));
    }
    assert_invalid("backwards", begin(&name, SEGMENT_SLOTS).await);
    assert_eq!(store.journals().await, Ok(vec![name.clone()]));
    for at in [0, SEGMENT_SLOTS, FIRST - 1] {
        let truncated = ReadResult::Truncated { first: Seq(FIRST) };
        assert_eq!(store.read(&name, Seq(at), 100).await, Ok(truncated), "{at}");
        assert_eq!(store.append(&name, Seq(at), entry(at, 20)).await, Ok(AppendResult::Sealed), "{at}");
    }
    let empty_run = ReadResult::Run { entries: Vec::new(), closed: false };
    assert_eq!(store.read(&name, Seq(FIRST), 100).await, Ok(empty_run));
    let hole = store.append(&name, Seq(FIRST + 1), entry(1, 20)).await;
    assert!(matches!(hole, Err(Error::Invalid(_))), "{hole:?}");
    fill(&store, &name, FIRST, FIRST + SEGMENT_SLOTS + 4).await;
    assert_eq!(
        begin(&name, FIRST).await,
        Ok(()),
        "starting the journal at the same slot again should succeed"
    );
    assert_invalid("it has entries", begin(&name, FIRST + SEGMENT_SLOTS).await);
    assert_eq!(store.truncate(&name, Seq(FIRST + SEGMENT_SLOTS)).await, Ok(Seq(FIRST + SEGMENT_SLOTS)));

    let empty = journal_name("empty");
    assert_eq!(begin(&empty, FIRST).await, Ok(()));
    assert_eq!(store.close(&empty).await, Ok(Seq(FIRST)));
    assert_invalid("it is closed", begin(&empty, FIRST + SEGMENT_SLOTS).await);

    let reopened = reopen().await;
    let extent = Extent {
        first: Seq(FIRST + SEGMENT_SLOTS),
        next: Seq(FIRST + SEGMENT_SLOTS + 4),
        bytes: 80,
        closed: false,
    };
    assert_eq!(reopened.extent(&name).await, Ok(extent));
    let expected: Vec<_> = (FIRST + SEGMENT_SLOTS..FIRST + SEGMENT_SLOTS + 4).map(|n| entry(n, 20)).collect();
    assert_eq!(read_all(&reopened, &name, FIRST + SEGMENT_SLOTS).await, (expected, false));
    assert_eq!(
        reopened.read(&name, Seq(5), 9).await,
        Ok(ReadResult::Truncated { first: Seq(FIRST + SEGMENT_SLOTS) })
    );
    let closed = Extent { first: Seq(FIRST), next: Seq(FIRST), bytes: 0, closed: true };
    assert_eq!(reopened.extent(&empty).await, Ok(closed));
    assert_eq!(reopened.append(&empty, Seq(FIRST), entry(1, 9)).await, Ok(AppendResult::Sealed));
}

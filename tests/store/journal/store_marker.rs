//! The markers of a store that is being copied, or was moved.

use pd_base::time::Timestamp;
use pd_kit::memory::journal::MemoryStore;
use pd_store::journal::{JournalName, JournalStore as _, StoreMarker, StoreUnusable, find_unusable};
use uuid::Uuid;

#[tokio::test]
async fn marks_are_set_once_and_refuse() {
    let store = MemoryStore::new().handle(0);
    assert_eq!(find_unusable(&store).await, Ok(None));
    let note =
        |to: &str| StoreMarker { stores: vec![to.to_owned()], at: "then".to_owned(), is_restore: false };
    let write = async |mark: JournalName, to: &str, id| {
        note(to).write(&store, &mark, Uuid::from_u128(id), Timestamp::EPOCH).await
    };
    write(JournalName::copying(), "a", 1).await.unwrap();
    write(JournalName::copying(), "b", 2).await.unwrap();
    assert_eq!(find_unusable(&store).await, Ok(Some(StoreUnusable::Unfinished(note("a")))));
    store.close(&JournalName::copying()).await.unwrap();
    assert_eq!(find_unusable(&store).await, Ok(None));
    write(JournalName::moved(), "c", 3).await.unwrap();
    assert_eq!(find_unusable(&store).await, Ok(Some(StoreUnusable::Moved(note("c")))));
}

//! The markers that flag a store as an unfinished copy or as migrated.

use pd_base::time::Timestamp;
use pd_kit::memory::journal::MemoryStore;
use pd_store::journal::{JournalName, JournalStore as _, StoreMarker, StoreUnusable, find_unusable};
use uuid::Uuid;

#[tokio::test]
async fn store_is_unusable_while_marked_as_copying_or_moved() {
    let store = MemoryStore::new().handle(0);
    assert_eq!(find_unusable(&store).await, Ok(None));
    let marker =
        |to: &str| StoreMarker { stores: vec![to.to_owned()], at: "then".to_owned(), is_restore: false };
    let write = async |journal: JournalName, to: &str, id| {
        marker(to).write(&store, &journal, Uuid::from_u128(id), Timestamp::EPOCH).await
    };
    write(JournalName::copying(), "a", 1).await.unwrap();
    write(JournalName::copying(), "b", 2).await.unwrap();
    assert_eq!(find_unusable(&store).await, Ok(Some(StoreUnusable::Unfinished(marker("a")))));
    store.close(&JournalName::copying()).await.unwrap();
    assert_eq!(find_unusable(&store).await, Ok(None));
    write(JournalName::moved(), "c", 3).await.unwrap();
    assert_eq!(find_unusable(&store).await, Ok(Some(StoreUnusable::Moved(marker("c")))));
}

//! The `JournalStore` trait on SQLite and in memory: the conformance suite, and tests specific to each store.

mod faults;
mod model;
mod sqlite;
mod store_marker;

use std::sync::Arc;

use pd_kit::conformance::start_later;
use pd_kit::conformance::stores::{self, open};
use pd_store::journal::{JournalName, JournalStore, Seq};
use pd_store::sqlite::journal::{Options, SqliteStore};

mod on_sqlite {
    pd_kit::journal_tests!(super::with_sqlite);
}

mod on_memory {
    pd_kit::journal_tests!(super::with_memory);
}

mod on_memory_with_faults {
    pd_kit::journal_tests!(with_faults super::with_faulty_memory, start_paused = true);
}

async fn with_sqlite(case: impl AsyncFn(&Arc<dyn JournalStore>)) {
    case(&stores::sqlite().journal).await;
}

async fn with_memory(case: impl AsyncFn(&Arc<dyn JournalStore>)) {
    case(&stores::memory().journal).await;
}

async fn with_faulty_memory(case: impl AsyncFn(&Arc<dyn JournalStore>)) {
    for seed in 0..10 {
        case(&stores::memory_with_faults(seed).journal).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sqlite_journal_can_start_at_nonzero_slot() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("pd.db");
    let store = Arc::new(open(&path, Options::default()));
    let begin = async |log: &JournalName, first| store.begin_at(log, Seq(first)).await;
    start_later::check(store.clone(), begin, async || {
        let copy = folder.path().join("copy.db");
        pd_store::sqlite::journal::copy_file(&path, &copy).unwrap();
        let reopened: SqliteStore = open(&copy, Options::default());
        Arc::new(reopened) as Arc<dyn JournalStore>
    })
    .await;
}

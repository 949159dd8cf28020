//! Tests of the `Archive` trait on SQLite and in memory.

mod model;
mod sqlite;

use std::path::Path;
use std::sync::Arc;

use pd_base::clock::SystemClock;
use pd_kit::memory::archive::MemoryArchive;
use pd_store::archive::Archive;
use pd_store::sqlite::archive::SqliteArchive;

pd_kit::archive_tests!(in_memory_and_on_sqlite);

async fn in_memory_and_on_sqlite(case: impl AsyncFn(&dyn Archive)) {
    case(&MemoryArchive::new()).await;
    let folder = tempfile::tempdir().unwrap();
    case(&open(folder.path())).await;
}

fn open(folder: &Path) -> SqliteArchive {
    SqliteArchive::open(&folder.join("archive.db"), Arc::new(SystemClock::new())).unwrap()
}

//! What every archive promises, tested on each implementation.
#![allow(clippy::unwrap_used, reason = "tests")]

mod cases;
mod model;
mod sqlite;

use std::path::Path;
use std::sync::Arc;

use pd_base::clock::SystemClock;
use pd_store::sqlite::archive::SqliteArchive;

fn open(folder: &Path) -> SqliteArchive {
    SqliteArchive::open(&folder.join("archive.db"), Arc::new(SystemClock::new())).unwrap()
}

//! Runs random sequences of archive operations on SQLite and compares the results with the model.

use pd_kit::conformance::archive_model::{TestedArchive, play, step};
use pd_store::archive::Archive;
use pd_store::sqlite::archive::SqliteArchive;
use proptest::collection::vec;
use proptest::prelude::*;

use super::open;

proptest! {
    #![proptest_config(ProptestConfig { cases: 40, ..ProptestConfig::default() })]
    #[test]
    fn sqlite_archive_matches_model(steps in vec(step(), 1..25)) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        let folder = tempfile::tempdir().unwrap();
        runtime.block_on(play(Sqlite(open(folder.path()), folder), steps))?;
    }
}

struct Sqlite(SqliteArchive, tempfile::TempDir);

impl TestedArchive for Sqlite {
    fn archive(&self) -> &dyn Archive {
        &self.0
    }

    async fn reopen(self) -> Self {
        let Self(archive, folder) = self;
        drop(archive);
        Self(open(folder.path()), folder)
    }
}

//! Runs random sequences of journal operations on SQLite and in memory, and compares the results with the model.

use std::sync::Arc;
use std::time::Duration;

use pd_kit::conformance::journal_model::{TestedStore, compare, steps};
use pd_kit::conformance::stores::{memory, memory_with_faults, open};
use pd_store::journal::JournalStore;
use pd_store::sqlite::journal::Options;
use proptest::prelude::*;

struct Sqlite {
    folder: tempfile::TempDir,
    journal: Option<Arc<dyn JournalStore>>,
}

impl Sqlite {
    fn new() -> Self {
        let mut new = Self { folder: tempfile::tempdir().unwrap(), journal: None };
        new.open();
        new
    }

    fn open(&mut self) {
        self.journal = None;
        self.journal = Some(Arc::new(open(&self.folder.path().join("pd.db"), Options::default())));
    }
}

impl TestedStore for Sqlite {
    fn journal(&self) -> &Arc<dyn JournalStore> {
        self.journal.as_ref().unwrap()
    }

    async fn reopen(&mut self) {
        self.open();
    }
}

fn run(paused: bool, work: impl Future<Output = ()>) {
    tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(paused)
        .build()
        .unwrap()
        .block_on(work);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 200, ..ProptestConfig::default() })]

    #[test]
    fn memory_store_matches_model(steps in steps()) {
        run(false, compare(memory(), steps, Duration::ZERO));
    }

    #[test]
    fn memory_store_with_faults_matches_model(steps in steps(), seed: u64) {
        run(true, async { compare(memory_with_faults(seed), steps, Duration::from_secs(10)).await });
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, ..ProptestConfig::default() })]

    #[test]
    fn sqlite_store_matches_model(steps in steps()) {
        run(false, compare(Sqlite::new(), steps, Duration::ZERO));
    }
}

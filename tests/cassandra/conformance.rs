//! Runs the store conformance checks against Cassandra.

use std::sync::Arc;
use std::time::Duration;

use pd_kit::conformance::stores::retrying;
use pd_kit::conformance::{archive_model, journal_model, start_later};
use pd_store::archive::Archive;
use pd_store::journal::{JournalName, JournalStore, Seq};
use pd_store::shared::Database;
use proptest::collection::vec;
use proptest::prelude::ProptestConfig;

use crate::store::{another_session, archive, journal, namespace, store};

pd_kit::journal_tests!(with_journals);
pd_kit::archive_tests!(with_archive);

async fn with_journals(case: impl AsyncFn(&Arc<dyn JournalStore>)) {
    let cluster = store().await;
    case(&retrying(journal(&cluster, namespace()).await)).await;
}

async fn with_archive(case: impl AsyncFn(&dyn Archive)) {
    let cluster = store().await;
    case(&archive(&cluster, namespace()).await).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn journal_can_begin_at_a_later_slot() {
    let cluster = store().await;
    let shared_namespace = namespace();
    let journals = journal(&cluster, shared_namespace).await;
    let begin = async |name: &JournalName, first| journals.begin_at(name, Seq(first)).await;
    start_later::check(journals.clone(), begin, async || {
        journal(&another_session(&cluster).await, shared_namespace).await as Arc<dyn JournalStore>
    })
    .await;
}

/// All generated histories share one driver session. This test uses fewer and shorter histories than the tests for
/// other stores, because each append takes several round trips on Cassandra.
#[test]
fn cassandra_journal_matches_the_model() {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap();
    let cluster = runtime.block_on(store());
    let config = ProptestConfig {
        cases: 3,

        source_file: Some(file!()),
        max_shrink_iters: 8,
        ..ProptestConfig::default()
    };
    let mut runner = proptest::test_runner::TestRunner::new(config);
    let result = runner.run(&proptest::collection::vec((0..2usize, journal_model::step()), 1..16), |steps| {
        runtime.block_on(async {
            journal_model::compare(
                journal_model::Shared::new(Database::Cassandra(cluster.store.clone()), namespace()).await,
                steps,
                Duration::ZERO,
            )
            .await
        });
        Ok(())
    });
    result.unwrap();
}

/// All generated histories share one driver session.
#[test]
fn cassandra_archive_matches_the_model() {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap();
    let cluster = runtime.block_on(store());
    let config = ProptestConfig { cases: 5, source_file: Some(file!()), ..ProptestConfig::default() };
    let mut runner = proptest::test_runner::TestRunner::new(config);
    let result = runner.run(&vec(archive_model::step(), 1..15), |steps| {
        let database = Database::Cassandra(cluster.store.clone());
        runtime.block_on(async {
            archive_model::play(archive_model::Shared::open(database, namespace()).await, steps).await
        })
    });
    result.unwrap();
}

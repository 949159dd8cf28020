//! Runs the store conformance tests on PostgreSQL.

use std::sync::Arc;
use std::time::Duration;

use crate::move_helpers::{new_move, run, run_until};
use pd_kit::conformance::content::{create_installation, in_files, on_cluster, stores};
use pd_kit::conformance::stores::retrying;
use pd_kit::conformance::{archive_model, journal_model, start_later};
use pd_store::archive::Archive;
use pd_store::journal::{JournalName, JournalStore, Seq};
use pd_store::shared::Namespace;
use proptest::collection::vec;
use proptest::prelude::ProptestConfig;

use crate::{archive, create, database, journals};

pd_kit::journal_tests!(with_journals);
pd_kit::archive_tests!(with_archive);

async fn with_journals(case: impl AsyncFn(&Arc<dyn JournalStore>)) {
    case(&retrying(journals(&database().await).await)).await;
}

async fn with_archive(case: impl AsyncFn(&dyn Archive)) {
    case(&archive(&database().await).await).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn postgres_journal_can_start_at_nonzero_slot() {
    let database = database().await;
    let store = journals(&database).await;
    let begin = async |log: &JournalName, first| store.begin_at(log, Seq(first)).await;
    start_later::check(store.clone(), begin, async || journals(&database).await as Arc<dyn JournalStore>)
        .await;
}

#[test]
fn postgres_journal_matches_model() {
    let config = ProptestConfig {
        cases: 6,
        source_file: Some(file!()),
        max_shrink_iters: 8,
        ..ProptestConfig::default()
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let result = proptest::test_runner::TestRunner::new(config).run(&journal_model::steps(), |steps| {
        runtime.block_on(async {
            let database = database().await;
            journal_model::compare(
                journal_model::Shared::new(database, Namespace::JOURNALS).await,
                steps,
                Duration::ZERO,
            )
            .await;
        });
        Ok(())
    });
    result.unwrap();
}

#[test]
fn postgres_archive_matches_model() {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let config = ProptestConfig { cases: 20, source_file: Some(file!()), ..ProptestConfig::default() };
    let result =
        proptest::test_runner::TestRunner::new(config).run(&vec(archive_model::step(), 1..25), |steps| {
            runtime.block_on(async {
                let database = database().await;
                archive_model::play(archive_model::Shared::open(database, Namespace::ARCHIVE).await, steps)
                    .await
            })
        });
    result.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn installation_migrates_to_postgres_and_back() {
    let server = pd_kit::postgres::shared();
    let data = tempfile::tempdir().unwrap();
    let url = server.new_url();
    let data = data.path();
    create_installation(data).await;
    create(&url).await;
    let before = in_files(data, "pd").await;
    let to_postgres = new_move(&stores("sqlite:pd.db"), &stores(&url), data);
    assert!(run_until(&to_postgres, |progress| progress.done >= 300).await.is_none());
    run(&to_postgres).await.unwrap();
    assert_eq!(on_cluster(&to_postgres.to.incidents).await, before);
    run(&new_move(&to_postgres.to, &stores("sqlite:back.db"), data)).await.unwrap();
    assert_eq!(in_files(data, "back").await, before);
}

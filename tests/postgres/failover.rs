//! Finding the primary, switching away from a failed primary, and detecting data lost in a failover.

use futures_util::future::join_all;
use pd_kit::postgres::{Server, Wire, url};
use pd_store::journal::{AppendResult, Error, FailureKind, JournalStore, ReadResult, Seq};
use pd_store::postgres::Halt;
use pd_store::shared::Database;

use super::{TIMEOUT, create, journals, open, retry_while_unavailable};
use pd_kit::conformance::stores::{entry, fill, journal_name, read_all};

async fn append(
    journals: &dyn JournalStore,
    name: &str,
    slot: u64,
    entry_number: u64,
) -> Result<AppendResult, Error> {
    journals.append(&journal_name(name), Seq(slot), entry(entry_number, 20)).await
}

fn is_unknown<T>(result: &Result<T, Error>) -> bool {
    matches!(result, Err(Error::Unavailable { kind: FailureKind::Unknown, .. }))
}

fn halt(database: &Database) -> Option<Halt> {
    database.postgres().unwrap().halt()
}

#[tokio::test]
async fn clients_abandon_deposed_primary_that_still_responds() {
    let (old, new) = Server::pair();
    let schema = old.new_schema();
    let old_first = url(&[old.address, new.address], &schema);
    let standby_first = url(&[new.address, old.address], &schema);
    create(&standby_first).await;
    let busy = journals(&open(&old_first).await).await;
    let idle = open(&standby_first).await;
    let follower = journals(&idle).await;
    let log = journal_name("a");
    assert_eq!(append(&*busy, "a", 0, 0).await, Ok(AppendResult::Appended));

    new.promote();
    assert!(is_unknown(&append(&*busy, "a", 1, 1).await));
    assert_eq!(
        retry_while_unavailable(async || append(&*busy, "a", 1, 1).await).await,
        AppendResult::Appended
    );
    let follow = async {
        let is_new = |read| matches!(read, Ok(ReadResult::Run { entries, .. }) if entries == [entry(1, 20)]);
        while !is_new(follower.read(&log, Seq(1), 100).await) {
            tokio::time::sleep(TIMEOUT / 1000).await;
        }
    };
    // Bring the follower up to date with the old primary, so that its later reads succeed without a fence.
    let _ = follower.extent(&log).await;
    tokio::select! {
        () = idle.watch() => {}
        followed = tokio::time::timeout(TIMEOUT, follow) => followed.unwrap(),
    }
    let late = journals(&open(&old_first).await).await;
    assert_eq!(late.extent(&log).await.unwrap().next, Seq(2));
    assert_eq!(halt(&idle), None);
}

#[tokio::test]
async fn client_fails_over_from_frozen_primary() {
    let (old, new) = Server::pair();
    let url = url(&[old.address, new.address], &old.new_schema());
    create(&url).await;
    let database = open(&url).await;
    let store = journals(&database).await;
    assert_eq!(append(&*store, "a", 0, 0).await, Ok(AppendResult::Appended));
    old.freeze();
    assert!(is_unknown(&append(&*store, "a", 1, 1).await));
    assert!(database.postgres().unwrap().problem().unwrap().contains("the primary is hung"));
    new.promote();
    assert_eq!(
        retry_while_unavailable(async || append(&*store, "a", 1, 1).await).await,
        AppendResult::Appended
    );
    assert_eq!(database.postgres().unwrap().problem(), None);
}

#[tokio::test]
async fn retry_determines_outcome_of_unconfirmed_append() {
    let server = pd_kit::postgres::shared();
    let schema = server.new_schema();
    let wires = [(); 3].map(|()| Wire::to(server.address));
    create(&url(&[server.address], &schema)).await;
    let names = ["lost-answer", "late", "too-late"];
    let mut stores = Vec::new();
    for (wire, name) in wires.iter().zip(names) {
        stores
            .push(journals(&open(&format!("{}&sslmode=disable", url(&[wire.address], &schema))).await).await);
        assert_eq!(append(&**stores.last().unwrap(), name, 0, 0).await, Ok(AppendResult::Appended));
    }
    wires[0].hold_responses();
    wires[1..].iter().for_each(Wire::hold_requests);
    let results = join_all(stores.iter().zip(names).map(|(store, name)| append(&**store, name, 1, 1))).await;
    assert!(results.iter().all(is_unknown), "{results:?}");

    assert_eq!(
        retry_while_unavailable(async || append(&*stores[2], names[2], 1, 7).await).await,
        AppendResult::Appended
    );
    wires.iter().rev().for_each(Wire::release_requests);
    server.wait_for(&format!("SELECT next = 2 FROM {schema}.journal WHERE name = '0:late'"));
    for (at, expected) in
        [AppendResult::Appended, AppendResult::Appended, AppendResult::Taken(entry(7, 20))].iter().enumerate()
    {
        assert_eq!(
            retry_while_unavailable(async || append(&*stores[at], names[at], 1, 1).await).await,
            *expected,
            "{}",
            names[at]
        );
        assert_eq!(stores[at].extent(&journal_name(names[at])).await.unwrap().next, Seq(2));
    }
}

#[tokio::test]
async fn number_of_waiting_backends_is_bounded_while_standby_is_down() {
    let (primary, standby) = Server::pair();
    let url = primary.new_url();
    create(&url).await;
    let mut stores = Vec::new();
    for _ in 0..20 {
        stores.push(journals(&open(&url).await).await);
    }
    standby.crash();
    for _ in 0..2 {
        tokio::time::sleep(TIMEOUT / 500).await;
        let results = join_all(stores.iter().map(|store| append(&**store, "a", 0, 0))).await;
        assert!(results.iter().all(Result::is_err), "{results:?}");
    }
    // The waiting PostgreSQL backends are limited to one for the journal write, plus one for each row of the
    // `fence` table.
    primary.wait_for("SELECT count(*) BETWEEN 2 AND 9 FROM pg_stat_activity WHERE usename = 'pd'");
    standby.up();
    assert_eq!(
        retry_while_unavailable(async || append(&*stores[0], "a", 0, 0).await).await,
        AppendResult::Appended
    );
}

#[tokio::test]
async fn data_loss_halts_all_clients_even_after_journal_regrows() {
    let (primary, standby) = Server::asynchronous_pair();
    let urls = [(); 2].map(|()| url(&[primary.address, standby.address], &primary.new_schema()));
    let log = journal_name("a");
    let mut witnesses = Vec::new();
    for url in &urls {
        create(url).await;
        let database = open(url).await;
        let store: std::sync::Arc<dyn JournalStore> = journals(&database).await;
        fill(&store, &log, 0, 2).await;
        witnesses.push((database, store));
    }
    primary.wait_for_standby();
    standby.crash();
    for (_, store) in &witnesses {
        fill(store, &log, 2, 4).await;
    }
    primary.crash();
    standby.up();
    standby.promote();

    // There are two cases. In the first, the journal grows back to its old length, and the client that saw the lost
    // entries then appends to it. In the second, the journal grows past its old length, and that client then reads
    // from it.
    for ((url, (database, witness)), end) in urls.iter().zip(&witnesses).zip([4, 6]) {
        let other = open(url).await;
        let unaware: std::sync::Arc<dyn JournalStore> = journals(&other).await;
        for slot in 2..end {
            assert_eq!(append(&*unaware, "a", slot, 100 + slot).await, Ok(AppendResult::Appended));
        }
        while halt(database).is_none() {
            let has_failed = match end {
                4 => append(&**witness, "a", 4, 4).await.is_err(),
                _ => witness.read(&log, Seq(4), 100).await.is_err(),
            };
            assert!(has_failed);
        }
        assert_eq!(
            halt(database),
            Some(Halt::Lost("journal a now has different entries before 4".to_owned()))
        );
        assert_eq!(read_all(&unaware, &log, 0).await.0.len() as u64, end);
        let rejected = append(&*unaware, "a", end, 200).await.unwrap_err().to_string();
        assert!(rejected.contains("pd recover --apply"), "{rejected}");
        assert_eq!(halt(&open(url).await), halt(database), "a server that starts later should also halt");
    }
}

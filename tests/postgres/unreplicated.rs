//! Commits that are visible but not yet replicated. Nothing may rely on such a commit, because a failover would
//! lose it.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use bytes::Bytes;
use pd_base::mutants::{self, Mutant};
use pd_base::time::Timestamp;
use pd_kit::archived::{Closed, event};
use pd_kit::postgres::{HOSTILE_DEFAULTS, Server, url};
use pd_kit::rig::poll;
use pd_store::archive::{Archive as _, Filter};
use pd_store::journal::{AppendResult, JournalName, Seq, Snapshot};
use pd_store::shared::SharedJournals;
use pd_store::shared::archive::SharedArchive;

use super::{archive, create, journals, open, retry_while_unavailable};
use pd_kit::conformance::stores::{entry, journal_name};

const WAITING: &str = "FROM pg_stat_activity WHERE wait_event = 'SyncRep'";

/// How a commit's wait for the standby is interrupted.
#[derive(Clone, Copy)]
enum Interruption {
    Cancel,
    Terminate,
    /// Restarts the primary during the first wait, and terminates later waits.
    Restart,
}

fn interrupt_waits(primary: &Server, interruption: Interruption, is_done: &AtomicBool) {
    if let Interruption::Restart = interruption {
        primary.wait_for(&format!("SELECT count(*) > 0 {WAITING}"));
        primary.crash();
        primary.up();
    }
    let function =
        if let Interruption::Cancel = interruption { "pg_cancel_backend" } else { "pg_terminate_backend" };
    while !is_done.load(Relaxed) {
        primary.sql(&format!("SELECT {function}(pid) {WAITING}; SELECT pg_sleep(0.02)"));
    }
}

/// The store operations under test. Each acts on the unreplicated data that the previous operation left visible.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Operation {
    Append,
    AppendAgain,
    AppendAnother,
    Read,
    Extent,
    Close,
    ReadClosed,
    PutPart,
    Seal,
    ListSnapshots,
    PutIncident,
    CountIncidents,
    PutEvent,
}

/// A process that has not seen a failure yet. It queries the primary directly, without first looking up which host
/// is the primary.
struct Process {
    journals: Arc<dyn SharedJournals>,
    archive: SharedArchive,
}

impl Process {
    async fn start(url: &str, log: &JournalName) -> Self {
        let database = open(url).await;
        let process = Self { journals: journals(&database).await, archive: archive(&database).await };
        assert_eq!(process.journals.append(log, Seq(0), entry(0, 20)).await, Ok(AppendResult::Appended));
        process
    }

    /// Runs the operation and returns whether it produced a result that a caller would treat as durable.
    async fn succeeds(&self, operation: Operation, log: &JournalName) -> bool {
        let Self { journals, archive } = self;
        let snapshot = Snapshot {
            at: Seq(1),
            previous: entry(0, 20).id,
            parts: 1,
            digest: [1; 32],
            taken_at: Timestamp::EPOCH,
        };
        match operation {
            Operation::Append | Operation::AppendAgain => {
                journals.append(log, Seq(1), entry(1, 20)).await.is_ok()
            }
            Operation::AppendAnother => journals.append(log, Seq(1), entry(9, 20)).await.is_ok(),
            Operation::Read => journals.read(log, Seq(1), 100).await.is_ok(),
            Operation::Extent => journals.extent(log).await.is_ok(),
            Operation::Close => journals.close(log).await.is_ok(),
            Operation::ReadClosed => journals.read(log, Seq(2), 100).await.is_ok(),
            Operation::PutPart => {
                journals.put_snapshot_part(log, Seq(1), 0, Bytes::from("part")).await.is_ok()
            }
            Operation::Seal => journals.seal_snapshot(log, snapshot).await.is_ok(),
            Operation::ListSnapshots => journals.snapshots(log).await.is_ok(),
            Operation::PutIncident => archive.put(vec![Closed::new(1, 0).build()]).await.is_ok(),
            Operation::CountIncidents => archive.count(&Filter::default()).await.is_ok_and(|count| count > 0),
            Operation::PutEvent => archive.put_events(vec![event(1, 1, 0, 0)]).await.is_ok(),
        }
    }
}

/// Runs the scenario. Returns the mutants that let an operation succeed on data that was then lost in the failover.
fn fail_over(interruption: Interruption) -> BTreeSet<Mutant> {
    use Operation::*;
    let all = [
        Append,
        AppendAgain,
        AppendAnother,
        Read,
        Extent,
        Close,
        Close,
        ReadClosed,
        PutPart,
        Seal,
        Seal,
        PutPart,
        ListSnapshots,
        PutIncident,
        PutIncident,
        CountIncidents,
        PutEvent,
    ];
    let cases = [
        (None, &all[..]),
        (Some(Mutant::SettledWithoutFence), &[Append, AppendAgain]),
        (Some(Mutant::ReadWithoutFence), &[Append, Read]),
        (Some(Mutant::WarningIgnored), &[Append]),
    ];
    let (primary, standby) = Server::pair();
    primary.sql(HOSTILE_DEFAULTS);
    let schema = primary.new_schema();
    let url = url(&[primary.address, standby.address], &schema);
    // Use a single thread, because the active mutant is thread-local.
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let mut steps = Vec::new();
    runtime.block_on(async {
        create(&url).await;
        for (case, (mutant, operations)) in cases.into_iter().enumerate() {
            let log = journal_name(&format!("case-{case}"));
            for operation in operations {
                steps.push((mutant, *operation, Process::start(&url, &log).await, log.clone()));
            }
        }
    });

    standby.crash();
    let is_done = AtomicBool::new(false);
    let mut succeeded = Vec::new();
    std::thread::scope(|scope| {
        scope.spawn(|| interrupt_waits(&primary, interruption, &is_done));
        for (mutant, operation, process, log) in &steps {
            mutants::set(*mutant);
            if *operation == PutEvent {
                // Simulate another process's unreplicated write of the same event, so that this process finds
                // nothing to write.
                let intake = event(1, 1, 0, 0).address.intake;
                primary.sql(&format!("SET synchronous_commit = local; INSERT INTO {schema}.archived_event VALUES ('{intake}', 1, 0, 0, '\\x00')"));
            }
            if runtime.block_on(process.succeeds(*operation, log)) {
                succeeded.push((*mutant, *operation));
            }
            // Wait for the primary to come back, in case it was restarted.
            primary.wait_for("SELECT true");
        }
        mutants::set(None);
        is_done.store(true, Relaxed);
    });
    let counts = ["entry WHERE seq = 1", "journal WHERE closed", "snapshot", "archived"];
    let count =
        |server: &Server| counts.map(|rows| server.sql(&format!("SELECT count(*) FROM {schema}.{rows}")));
    assert_eq!(count(&primary), ["4", "1", "1", "2"], "unreplicated writes should be visible on the primary");
    primary.crash();
    standby.up();
    standby.promote();
    assert_eq!(count(&standby), ["0"; 4], "unreplicated writes should be lost after failover");
    assert!(succeeded.iter().all(|(mutant, _)| mutant.is_some()), "{succeeded:?}");

    // No process relied on the lost commits, so each one continues without detecting data loss.
    for (_, operation, process, log) in steps.iter().filter(|(mutant, ..)| mutant.is_none()) {
        runtime.block_on(retry_while_unavailable(async || process.journals.extent(log).await));
        // The archive's index may be up to a second behind the writes of other processes.
        let limit = if *operation == CountIncidents { crate::TIMEOUT } else { Duration::ZERO };
        assert!(poll(limit, || runtime.block_on(process.succeeds(*operation, log))), "{operation:?}");
    }
    succeeded.into_iter().filter_map(|(mutant, _)| mutant).collect()
}

#[test]
fn canceled_commit_is_not_treated_as_durable() {
    let found = fail_over(Interruption::Cancel);
    assert_eq!(found, [Mutant::SettledWithoutFence, Mutant::ReadWithoutFence, Mutant::WarningIgnored].into());
}

#[test]
fn terminated_commit_is_not_treated_as_durable() {
    let found = fail_over(Interruption::Terminate);
    assert_eq!(found, [Mutant::SettledWithoutFence, Mutant::ReadWithoutFence].into());
}

#[test]
fn commit_interrupted_by_restart_is_not_treated_as_durable() {
    let found = fail_over(Interruption::Restart);
    assert_eq!(found, [Mutant::SettledWithoutFence, Mutant::ReadWithoutFence].into());
}

//! Tests in which other processes close an intake while its owner is still writing to it.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_domain::state::State;
use pd_kit::memory::journal::{Fault, NoFaults, Op, OpKind};
use pd_pipeline::ingest::{self, Admission, IngestError, LatestState, Limits, Writer};
use pd_pipeline::overload::StageProgress;
use pd_pipeline::stage::Wakeup;
use pd_store::journal::{JournalName, JournalStore as _, Seq};
use tokio::sync::watch;
use uuid::Uuid;

use super::fixture::{Fixture, PRODUCER};

/// How long a caller waits for a write. This is much longer than any injected fault lasts.
const WRITE_TIMEOUT: Duration = Duration::from_secs(600);

/// A replica that has consumed every intake journal up to this position.
struct ConsumedUpTo(Seq);

impl LatestState for ConsumedUpTo {
    fn latest(&self) -> BoxFuture<'_, Option<Arc<State>>> {
        Box::pin(async move { None })
    }

    fn consumed(&self, _: &JournalName) -> Seq {
        self.0
    }

    fn stage_progress(&self, _: &JournalName) -> StageProgress {
        StageProgress::default()
    }
}

/// Returns the dependencies for an intake of process 1.
pub(super) fn deps(fixture: &Fixture, latest: Arc<dyn LatestState>) -> ingest::Deps {
    ingest::Deps {
        store: Arc::new(fixture.store.handle(1)),
        clock: Arc::clone(&fixture.clock),
        ids: Arc::clone(&fixture.ids),
        process: Uuid::from_u128(1),
        node: "one".to_owned(),
        wakeup: Wakeup::default(),
        state: watch::channel(Arc::new(State::default())).1,
        latest,
        buffer: None,
        closed: watch::channel(None).1,
    }
}

/// What other processes do to the intake while the outcome of the second append is unknown.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum OtherProcesses {
    Closed,
    ClosedAndDropped,
}

/// Writes the lines `one`, `two` and `three`. The write of `two` hits `fault`, and other processes close the intake
/// in the meantime. Returns the lines in each intake, starting with the original intake.
async fn write_while_closing(fault: Fault, meanwhile: OtherProcesses, consumed: Seq) -> Vec<Vec<String>> {
    let fixture = Fixture::new(1, NoFaults);
    let parts = deps(&fixture, Arc::new(ConsumedUpTo(consumed)));
    let intake = ingest::register(&parts).await.unwrap();
    let admission = Admission::new(&Limits::default(), Arc::clone(&parts.clock));
    let (writer, task) = Writer::events(parts, intake.into(), admission);
    let task = tokio::spawn(task);
    let first = writer.write(None, b"one\n".to_vec(), WRITE_TIMEOUT).await.unwrap();
    assert_eq!((first.intake, first.seq), (intake, Seq(0)));

    // Inject the fault once, then keep the store unavailable until the other processes are done.
    let mut once = Some(fault);
    fixture.set_faults(move |op: &Op| match (op.kind, once.take()) {
        (OpKind::Append, Some(fault)) => fault,
        _ => Fault::Unavailable,
    });
    let write = tokio::spawn({
        let writer = writer.clone();
        async move { writer.write(None, b"two\n".to_vec(), WRITE_TIMEOUT).await }
    });
    fixture.clock.sleep(Duration::from_secs(1)).await;
    let others = fixture.store.handle(PRODUCER);
    let log = JournalName::intake_events(intake);
    others.close(&log).await.unwrap();
    if meanwhile == OtherProcesses::ClosedAndDropped {
        others.drop_closed(&log).await.unwrap();
    }
    fixture.set_faults(NoFaults);
    // The caller may get an unknown outcome, but the writer still determines whether the write was stored.
    let result = write.await.unwrap();
    assert!(matches!(result, Ok(_) | Err(IngestError::Unknown)), "{result:?}");
    writer.write(None, b"three\n".to_vec(), WRITE_TIMEOUT).await.unwrap();
    drop(writer);
    task.await.unwrap();

    let mut intakes = Vec::new();
    for log in others.journals().await.unwrap() {
        if log.as_str().ends_with("/events") {
            let entries = fixture.entries(&log).await;
            let text = entries.iter().map(|entry| String::from_utf8(entry.body.to_vec()).unwrap());
            intakes.push((log != JournalName::intake_events(intake), text.collect::<Vec<_>>()));
        }
    }
    intakes.sort();
    intakes.into_iter().map(|(_, texts)| texts).collect()
}

#[tokio::test(start_paused = true)]
async fn write_stored_before_intake_closed_is_not_repeated() {
    let both = vec![vec!["one\n".to_owned(), "two\n".to_owned()], vec!["three\n".to_owned()]];
    assert_eq!(write_while_closing(Fault::LostReply, OtherProcesses::Closed, Seq(0)).await, both);
    assert_eq!(write_while_closing(Fault::LostReply, OtherProcesses::Closed, Seq(2)).await, both);
    // The intake was drained and dropped, so only its end position remains.
    let dropped = write_while_closing(Fault::LostReply, OtherProcesses::ClosedAndDropped, Seq(0)).await;
    assert_eq!(dropped.concat(), ["three\n"]);
}

#[tokio::test(start_paused = true)]
async fn write_arriving_after_intake_closes_is_moved_to_new_intake() {
    let moved = vec![vec!["one\n".to_owned()], vec!["two\n".to_owned(), "three\n".to_owned()]];
    // The write reaches the store only after the intake has been closed.
    let late = Fault::Late { reported: Duration::from_millis(50), applied: Duration::from_secs(5) };
    assert_eq!(write_while_closing(late.clone(), OtherProcesses::Closed, Seq(0)).await, moved);
    assert_eq!(write_while_closing(late.clone(), OtherProcesses::Closed, Seq(1)).await, moved);
    assert_eq!(
        write_while_closing(late, OtherProcesses::ClosedAndDropped, Seq(1)).await.concat(),
        ["two\n", "three\n"]
    );
}

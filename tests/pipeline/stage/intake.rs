//! A door that others close while its process still writes to it.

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

/// How long a caller waits; the faults end long before.
const WRITE_TIMEOUT: Duration = Duration::from_secs(600);

/// A replica that has consumed every door up to this position.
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

/// The dependencies of a door of process 1.
pub(super) fn deps(world: &Fixture, newest: Arc<dyn LatestState>) -> ingest::Deps {
    ingest::Deps {
        store: Arc::new(world.store.handle(1)),
        clock: Arc::clone(&world.clock),
        ids: Arc::clone(&world.ids),
        process: Uuid::from_u128(1),
        node: "one".to_owned(),
        wakeup: Wakeup::default(),
        state: watch::channel(Arc::new(State::default())).1,
        latest: newest,
        buffer: None,
        closed: watch::channel(None).1,
    }
}

/// What others do with the door while the outcome of the second append is unknown.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum OtherProcesses {
    Closed,
    ClosedAndDropped,
}

/// Writes `one`, then `two` with this fault while others act; returns the lines in all doors, door by door.
async fn write_while_closing(fault: Fault, meanwhile: OtherProcesses, consumed: Seq) -> Vec<Vec<String>> {
    let world = Fixture::new(1, NoFaults);
    let parts = deps(&world, Arc::new(ConsumedUpTo(consumed)));
    let intake = ingest::register(&parts).await.unwrap();
    let admission = Admission::new(&Limits::default(), Arc::clone(&parts.clock));
    let (writer, task) = Writer::events(parts, intake.into(), admission);
    let task = tokio::spawn(task);
    let first = writer.write(None, b"one\n".to_vec(), WRITE_TIMEOUT).await.unwrap();
    assert_eq!((first.intake, first.seq), (intake, Seq(0)));

    // The fault occurs once; then the store is unavailable until the others are done.
    let mut once = Some(fault);
    world.set_faults(move |op: &Op| match (op.kind, once.take()) {
        (OpKind::Append, Some(fault)) => fault,
        _ => Fault::Unavailable,
    });
    let write = tokio::spawn({
        let writer = writer.clone();
        async move { writer.write(None, b"two\n".to_vec(), WRITE_TIMEOUT).await }
    });
    world.clock.sleep(Duration::from_secs(1)).await;
    let others = world.store.handle(PRODUCER);
    let log = JournalName::intake_events(intake);
    others.close(&log).await.unwrap();
    if meanwhile == OtherProcesses::ClosedAndDropped {
        others.drop_closed(&log).await.unwrap();
    }
    world.set_faults(NoFaults);
    // The sender may be told that the outcome is unknown; the write is settled all the same.
    let told = write.await.unwrap();
    assert!(matches!(told, Ok(_) | Err(IngestError::Unknown)), "{told:?}");
    writer.write(None, b"three\n".to_vec(), WRITE_TIMEOUT).await.unwrap();
    drop(writer);
    task.await.unwrap();

    let mut intakes = Vec::new();
    for log in others.journals().await.unwrap() {
        if log.as_str().ends_with("/events") {
            let entries = world.entries(&log).await;
            let text = entries.iter().map(|entry| String::from_utf8(entry.body.to_vec()).unwrap());
            intakes.push((log != JournalName::intake_events(intake), text.collect::<Vec<_>>()));
        }
    }
    intakes.sort();
    intakes.into_iter().map(|(_, texts)| texts).collect()
}

#[tokio::test(start_paused = true)]
async fn what_was_accepted_before_the_door_was_closed_is_not_written_again() {
    let both = vec![vec!["one\n".to_owned(), "two\n".to_owned()], vec!["three\n".to_owned()]];
    assert_eq!(write_while_closing(Fault::LostReply, OtherProcesses::Closed, Seq(0)).await, both);
    assert_eq!(write_while_closing(Fault::LostReply, OtherProcesses::Closed, Seq(2)).await, both);
    // It was drained and dropped: only its end remains.
    let dropped = write_while_closing(Fault::LostReply, OtherProcesses::ClosedAndDropped, Seq(0)).await;
    assert_eq!(dropped.concat(), ["three\n"]);
}

#[tokio::test(start_paused = true)]
async fn what_was_not_is_written_into_a_fresh_door() {
    let moved = vec![vec!["one\n".to_owned()], vec!["two\n".to_owned(), "three\n".to_owned()]];
    // The write reaches a door that is closed by then.
    let late = Fault::Late { reported: Duration::from_millis(50), applied: Duration::from_secs(5) };
    assert_eq!(write_while_closing(late.clone(), OtherProcesses::Closed, Seq(0)).await, moved);
    assert_eq!(write_while_closing(late.clone(), OtherProcesses::Closed, Seq(1)).await, moved);
    assert_eq!(
        write_while_closing(late, OtherProcesses::ClosedAndDropped, Seq(1)).await.concat(),
        ["two\n", "three\n"]
    );
}

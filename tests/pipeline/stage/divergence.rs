//! Processes that cannot or must not continue while the others do: an older release meets new facts, rules fail, or
//! states differ.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use pd_base::time::Timestamp;
use pd_domain::command::CommandResult;
use pd_domain::system::budget::Budget;
use pd_kit::memory::archive::MemoryArchive;
use pd_kit::memory::journal::NoFaults;
use pd_pipeline::ingest::SubmitError;
use pd_pipeline::pacer::{self, Pacer};
use pd_pipeline::purge;
use pd_pipeline::stage::{Error, InputPosition, Lanes, NoCrashMarker, PeerSettings, SourceInput, Stage};
use pd_store::journal::{Entry, JournalName, JournalStore as _, Seq, Snapshot};
use serde::{Deserialize, Serialize};

use super::counting_stage::{self, CountingStage, Line, Record, State};
use super::fixture::{Fixture, PRODUCER};
use super::fleet::Fleet;
use super::takeover::{TAKEOVER, shared_settings};

/// The counting stage of an older release: it does not know the fact for quarantine, and its rules fail on `new` lines.
struct OlderStage(CountingStage);

#[derive(Serialize, Deserialize)]
enum OldFact {
    Counted { name: Arc<str>, filling: String },
}

impl Stage for OlderStage {
    type State = State;
    type Fact = OldFact;
    type Input = Line;
    type Record = Record;

    fn decide(state: &State, _: &[Line], _: Timestamp, _: Budget) -> (Vec<OldFact>, State) {
        (Vec::new(), state.clone())
    }

    fn evolve(state: &mut State, OldFact::Counted { name, filling }: &OldFact) {
        assert!(!name.starts_with("new"), "{name} is unknown");
        CountingStage::evolve(
            state,
            &counting_stage::Fact::Counted { name: name.clone(), padding: filling.clone() },
        );
    }

    fn records(state: &State) -> Box<dyn Iterator<Item = Record> + Send + '_> {
        CountingStage::records(state)
    }

    fn restore(records: &mut dyn Iterator<Item = Record>) -> State {
        CountingStage::restore(records)
    }

    fn next_due(&self, state: &State) -> Option<Timestamp> {
        self.0.next_due(state)
    }

    fn journal(&self) -> JournalName {
        self.0.journal()
    }

    fn sources(&self, state: &State) -> Vec<JournalName> {
        self.0.sources(state)
    }

    fn goes_first(&self, log: &JournalName) -> bool {
        self.0.goes_first(log)
    }

    fn read(&self, log: &JournalName, seq: Seq, entry: &Entry) -> Result<Vec<SourceInput<Line>>, Error> {
        self.0.read(log, seq, entry)
    }

    fn quarantine(&self, place: &InputPosition, input: &Line, reason: Arc<str>) -> Option<Line> {
        self.0.quarantine(place, input, reason)
    }

    fn drained(&self, _: &State, _: &[JournalName]) -> Vec<Line> {
        Vec::new()
    }

    fn extra_inputs(&mut self, _: &State, _: &Lanes) -> Vec<Line> {
        Vec::new()
    }

    fn on_appended(&mut self, _: &[OldFact], _: &Arc<State>) {}
}

/// The error that stops the older release after the newer one has consumed this line.
async fn stopped_by(line: &str) -> Error {
    let world = Fixture::new(1, NoFaults);
    let newer = world
        .run_with(1, shared_settings(PeerSettings::default()), || Box::new(NoCrashMarker))
        .await
        .unwrap();
    world.feed(&["event 0"]).await;
    world.wait_until("it is counted", || newer.counted() == 1).await;
    let given = world.process_env(2).0;
    let stage = || OlderStage(world.counting_stage());
    let older = world
        .run_stage(given, stage, shared_settings(PeerSettings::default()), || Box::new(NoCrashMarker))
        .await
        .unwrap();
    world.feed(&[line]).await;
    let error = older.stopped().await;
    // The newer one continues.
    world.feed(&["event 1"]).await;
    world.wait_until("it is counted", || newer.state().counts.contains_key("event 1")).await;
    newer.stop().await;
    error
}

#[tokio::test(start_paused = true)]
async fn what_a_newer_release_wrote_parks_an_older_one() {
    match stopped_by("boom 1").await {
        Error::Unreadable { seq, reason, .. } => {
            assert_eq!(seq, Seq(1));
            assert!(reason.contains("Quarantined"), "{reason}");
        }
        other => panic!("{other}"),
    }
}

#[tokio::test(start_paused = true)]
async fn rules_that_fail_on_anothers_entry_park_the_process() {
    match stopped_by("new 1").await {
        Error::RulesFailed { seq, reason, .. } => {
            assert_eq!((seq, reason.as_str()), (Seq(1), "new 1 is unknown"));
        }
        other => panic!("{other}"),
    }
}

/// Runs the job for snapshots of incidents once in this process.
async fn run_snapshot_job(fleet: &Fleet, process: u32) -> Result<(), pacer::Error> {
    let world = fleet.fixture.process_env(process).0;
    let (clock, ids) = (Arc::clone(&world.clock), Arc::clone(&world.ids));
    let (pacer, _) = Pacer::new(clock, ids, world.shutdown.clone(), pacer::Settings::default());
    let parts = purge::Deps {
        env: world,
        archive: Arc::new(MemoryArchive::new()),
        incidents: fleet.processes[&process].incidents.clone(),
        notify: fleet.processes[&process].notify.clone(),
        settings: purge::Settings { snapshot_entries: 100, ..purge::Settings::default() },
    };
    let mut jobs = purge::jobs(&parts);
    let job = jobs.iter_mut().find(|job| job.name() == "incidents journal").unwrap();
    job.round(&mut pacer.pace(job.name())).await
}

/// Two processes whose replica histories hold the same position, which is returned; the one that works comes first.
async fn two_processes() -> (Fleet, u32, u32, Seq) {
    let fleet = Fleet::new(Fixture::new(2, NoFaults), &[1, 2]).await;
    for n in 0..70 {
        fleet.open(1, &format!("incident {n}")).await.unwrap();
    }
    fleet.fixture.clock.sleep(TAKEOVER).await;
    let (incidents, _) = fleet.consumers();
    let working = *incidents.first().unwrap();
    let passed = |process| {
        let landmarks = fleet.processes[&process].incidents.history.borrow().clone();
        landmarks.beyond(Seq::FIRST).unwrap().next
    };
    let at = passed(working);
    assert_eq!((at, at.0 % 64), (passed(3 - working), 0));
    (fleet, working, 3 - working, at)
}

#[tokio::test(start_paused = true)]
async fn the_worker_takes_snapshots_and_the_others_agree() {
    let (fleet, working, other, at) = two_processes().await;
    let snapshots = || async {
        let sealed = fleet.fixture.store.handle(PRODUCER).snapshots(&JournalName::incidents()).await.unwrap();
        sealed.into_iter().map(|snapshot| snapshot.at).collect::<Vec<_>>()
    };
    run_snapshot_job(&fleet, other).await.unwrap();
    assert_eq!(snapshots().await, [], "only the worker takes snapshots");
    run_snapshot_job(&fleet, working).await.unwrap();
    assert_eq!(snapshots().await, [at]);
    run_snapshot_job(&fleet, other).await.unwrap();
    run_snapshot_job(&fleet, working).await.unwrap();
    fleet.fixture.clock.sleep(Duration::from_secs(1)).await;
    for process in [working, other] {
        assert!(!fleet.processes[&process].incidents.status.borrow().stopped);
    }
    assert_eq!(snapshots().await, [at]);
    fleet.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_process_whose_state_differs_stops_and_still_accepts() {
    let (fleet, working, other, at) = two_processes().await;
    let (journal, log) = (fleet.fixture.store.handle(PRODUCER), JournalName::incidents());
    let previous = fleet.processes[&other].incidents.history.borrow().at(at).unwrap().previous;
    let snapshot = Snapshot { at, previous, parts: 1, digest: [7; 32], taken_at: fleet.fixture.clock.now() };
    journal.put_snapshot_part(&log, at, 0, Bytes::from_static(b"{}\n")).await.unwrap();
    journal.seal_snapshot(&log, snapshot).await.unwrap();
    let failure = run_snapshot_job(&fleet, other).await.unwrap_err().to_string();
    assert!(failure.contains("differs from another process's snapshot"), "{failure}");
    let stopped =
        |status: pd_pipeline::stage::Status| status.stopped && status.blocked == Some(failure.clone());
    let process = &fleet.processes[&other];
    fleet
        .fixture
        .wait_until("both its stages stop", || {
            stopped(process.incidents.status.borrow().clone())
                && stopped(process.notify.status.borrow().clone())
        })
        .await;
    // It accepts the command, and the other process decides it.
    match fleet.open(other, "accepted").await {
        Err(SubmitError::Pending { .. }) => {}
        result => panic!("{result:?}"),
    }
    assert!(matches!(fleet.open(working, "answered").await, Ok(CommandResult::Done(_))));
    let state = fleet.processes[&working].incidents.state.clone();
    let is_open = || state.borrow().incidents.values().any(|incident| &*incident.title == "accepted");
    fleet.fixture.wait_until("what it accepted is an incident", is_open).await;
    fleet.shutdown().await;
}

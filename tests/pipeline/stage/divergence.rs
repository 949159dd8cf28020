//! Cases in which one process must stop while the others continue: the process runs an older release that cannot
//! read newer facts, its rules fail on an entry, or its state diverges.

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

/// The counting stage as an older release would implement it. It does not recognize the `Quarantined` fact, and its
/// rules fail on lines that start with `new`.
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

/// Returns the error that stops the older release after the newer release has consumed `line`.
async fn stopped_by(line: &str) -> Error {
    let fixture = Fixture::new(1, NoFaults);
    let newer = fixture
        .run_with(1, shared_settings(PeerSettings::default()), || Box::new(NoCrashMarker))
        .await
        .unwrap();
    fixture.feed(&["event 0"]).await;
    fixture.wait_until("the newer release counts the first input", || newer.counted() == 1).await;
    let env = fixture.process_env(2).0;
    let stage = || OlderStage(fixture.counting_stage());
    let older = fixture
        .run_stage(env, stage, shared_settings(PeerSettings::default()), || Box::new(NoCrashMarker))
        .await
        .unwrap();
    fixture.feed(&[line]).await;
    let error = older.stopped().await;
    // The newer release keeps running.
    fixture.feed(&["event 1"]).await;
    fixture
        .wait_until("the newer release counts the next input", || {
            newer.state().counts.contains_key("event 1")
        })
        .await;
    newer.stop().await;
    error
}

#[tokio::test(start_paused = true)]
async fn unknown_fact_from_newer_release_stops_older_process() {
    match stopped_by("boom 1").await {
        Error::Unreadable { seq, reason, .. } => {
            assert_eq!(seq, Seq(1));
            assert!(reason.contains("Quarantined"), "{reason}");
        }
        other => panic!("{other}"),
    }
}

#[tokio::test(start_paused = true)]
async fn process_stops_when_it_cannot_apply_peer_entry() {
    match stopped_by("new 1").await {
        Error::RulesFailed { seq, reason, .. } => {
            assert_eq!((seq, reason.as_str()), (Seq(1), "new 1 is unknown"));
        }
        other => panic!("{other}"),
    }
}

/// Runs one round of the incidents snapshot job in `process`.
async fn run_snapshot_job(fleet: &Fleet, process: u32) -> Result<(), pacer::Error> {
    let env = fleet.fixture.process_env(process).0;
    let clock = Arc::clone(&env.clock);
    let ids = Arc::clone(&env.ids);
    let (pacer, _) = Pacer::new(clock, ids, env.shutdown.clone(), pacer::Settings::default());
    let deps = purge::Deps {
        env,
        archive: Arc::new(MemoryArchive::new()),
        incidents: fleet.processes[&process].incidents.clone(),
        notify: fleet.processes[&process].notify.clone(),
        settings: purge::Settings { snapshot_entries: 100, ..purge::Settings::default() },
    };
    let mut jobs = purge::jobs(&deps);
    let job = jobs.iter_mut().find(|job| job.name() == "incidents journal").unwrap();
    job.round(&mut pacer.pace(job.name())).await
}

/// Starts two processes and runs them until both have recorded the same journal position in their replica
/// histories. Returns the fleet, the active process, the standby process, and that position.
async fn two_processes() -> (Fleet, u32, u32, Seq) {
    let fleet = Fleet::new(Fixture::new(2, NoFaults), &[1, 2]).await;
    for n in 0..70 {
        fleet.open(1, &format!("incident {n}")).await.unwrap();
    }
    fleet.fixture.clock.sleep(TAKEOVER).await;
    let (incidents, _) = fleet.consumers();
    let active = *incidents.first().unwrap();
    let first_landmark = |process| {
        let landmarks = fleet.processes[&process].incidents.history.borrow().clone();
        landmarks.beyond(Seq::FIRST).unwrap().next
    };
    let at = first_landmark(active);
    assert_eq!((at, at.0 % 64), (first_landmark(3 - active), 0));
    (fleet, active, 3 - active, at)
}

#[tokio::test(start_paused = true)]
async fn standby_verifies_snapshots_taken_by_active_process() {
    let (fleet, active, other, at) = two_processes().await;
    let snapshots = || async {
        let sealed = fleet.fixture.store.handle(PRODUCER).snapshots(&JournalName::incidents()).await.unwrap();
        sealed.into_iter().map(|snapshot| snapshot.at).collect::<Vec<_>>()
    };
    run_snapshot_job(&fleet, other).await.unwrap();
    assert_eq!(snapshots().await, [], "only the active process should take snapshots");
    run_snapshot_job(&fleet, active).await.unwrap();
    assert_eq!(snapshots().await, [at]);
    run_snapshot_job(&fleet, other).await.unwrap();
    run_snapshot_job(&fleet, active).await.unwrap();
    fleet.fixture.clock.sleep(Duration::from_secs(1)).await;
    for process in [active, other] {
        assert!(!fleet.processes[&process].incidents.status.borrow().stopped);
    }
    assert_eq!(snapshots().await, [at]);
    fleet.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn diverged_process_stops_its_stages_but_still_accepts_commands() {
    let (fleet, active, other, at) = two_processes().await;
    let journal = fleet.fixture.store.handle(PRODUCER);
    let log = JournalName::incidents();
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
        .wait_until("both stages of the diverged process stop", || {
            stopped(process.incidents.status.borrow().clone())
                && stopped(process.notify.status.borrow().clone())
        })
        .await;
    // Although its stages have stopped, the diverged process still accepts the command. The active process then
    // decides it.
    match fleet.open(other, "accepted").await {
        Err(SubmitError::Pending { .. }) => {}
        result => panic!("{result:?}"),
    }
    assert!(matches!(fleet.open(active, "answered").await, Ok(CommandResult::Done(_))));
    let state = fleet.processes[&active].incidents.state.clone();
    let is_open = || state.borrow().incidents.values().any(|incident| &*incident.title == "accepted");
    fleet.fixture.wait_until("the accepted command opens an incident", is_open).await;
    fleet.shutdown().await;
}

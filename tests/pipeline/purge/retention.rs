//! Archiving, expiry, and the deletion of intake journals.

use std::sync::Arc;
use std::time::Duration;

use pd_domain::decide::input::Input;
use pd_domain::id::IncidentNumber;
use pd_kit::memory::journal::MemoryStore;
use pd_kit::purge_fixture::Fixture;
use pd_store::archive::{Archive as _, Filter};
use pd_store::journal::{JournalName, JournalStore};
use uuid::Uuid;

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

async fn bench() -> Fixture {
    let folder = tempfile::tempdir().unwrap();
    let journal: Arc<dyn JournalStore> = Arc::new(MemoryStore::new().handle(0));
    Fixture::new(Arc::clone(&journal), journal, &folder.path().join("key")).await
}

fn take_stage_inputs(bench: &mut Fixture) -> Vec<Input> {
    std::iter::from_fn(|| bench.local.try_recv().ok()).collect()
}

#[tokio::test(start_paused = true)]
async fn closed_incident_is_archived_in_full_exactly_once() {
    let mut bench = bench().await;
    bench.accept("trigger", &["a", "b"]).await;
    bench.accept("trigger", &["a"]).await;
    bench.accept("resolve", &["a"]).await;
    bench.consume().await;
    bench.run_jobs().await;
    assert_eq!(take_stage_inputs(&mut bench), [], "a just-resolved incident should not be archived yet");

    bench.clock.advance(DAY);
    bench.run_jobs().await;
    let inputs = take_stage_inputs(&mut bench);
    let number = IncidentNumber::new(1);
    let revision = bench.incidents.state.incidents[&number].revision;
    assert_eq!(inputs, [Input::Archived { number, revision }]);
    let closed = bench.archive.get(number).await.unwrap().unwrap();
    assert_eq!(closed.incident, *bench.incidents.state.incidents[&number]);
    assert_eq!(&*closed.service_name, &*bench.incidents.state.services.values().next().unwrap().name);
    let names: Vec<_> = closed.users.iter().map(|(_, name)| &**name).collect();
    assert_eq!(names, ["ann"], "the archive should record the paged users");
    let bodies: Vec<_> = closed.events.iter().map(|event| event.body.to_string()).collect();
    let sent: Vec<_> = bench.bodies.values().cloned().collect();
    assert_eq!(
        bodies,
        [sent[0].clone(), sent[2].clone()],
        "the archive should keep the first and latest events"
    );

    // If the process dies before the stage has removed the incident, archiving it again changes nothing.
    bench.run_jobs().await;
    assert_eq!(take_stage_inputs(&mut bench), inputs);
    bench.decide(inputs, Vec::new()).await;
    assert_eq!(bench.incidents.state.incidents.len(), 1);
    bench.run_jobs().await;
    assert_eq!(take_stage_inputs(&mut bench), []);
    assert_eq!(bench.archive.count(&Filter::default()).await, Ok(1));

    bench.clock.advance(398 * DAY);
    bench.run_jobs().await;
    assert_eq!(bench.archive.count(&Filter::default()).await, Ok(1));
    bench.clock.advance(2 * DAY);
    bench.run_jobs().await;
    assert_eq!(bench.archive.count(&Filter::default()).await, Ok(0));
}

#[tokio::test(start_paused = true)]
async fn archiving_waits_for_a_lagging_stage() {
    let mut bench = bench().await;
    bench.accept("trigger", &["a"]).await;
    bench.accept("resolve", &["a"]).await;
    bench.consume().await;
    bench.clock.advance(DAY);
    let (pacer, statuses) = bench.pacer();
    let mut jobs = bench.jobs();
    let job = jobs.iter_mut().find(|job| job.name() == "archiving").unwrap();
    let mut pace = pacer.pace("archiving");
    for expected in [1, 0, 0] {
        job.round(&mut pace).await.unwrap();
        assert_eq!(take_stage_inputs(&mut bench).len(), expected);
    }
    let waits_for = statuses.borrow()["archiving"].waits_for.clone();
    assert_eq!(waits_for.as_deref(), Some("the incidents stage to remove archived incidents"));
    bench.clock.advance(Duration::from_secs(61));
    job.round(&mut pace).await.unwrap();
    assert_eq!(
        take_stage_inputs(&mut bench).len(),
        1,
        "the job should resend its input in case it was lost with a batch"
    );
}

#[tokio::test(start_paused = true)]
async fn idle_intake_is_closed_and_then_dropped_after_draining() {
    let mut bench = bench().await;
    let mine = bench.intake;
    let theirs = bench.open_intake(Uuid::from_u128(2)).await;
    bench.intake = theirs;
    bench.accept("trigger", &["a"]).await;
    bench.consume().await;
    let log = JournalName::intake_events(theirs);
    let closed = async |bench: &Fixture, intake| {
        bench.env.intakes.extent(&JournalName::intake_events(intake)).await.unwrap().closed
    };
    bench.clock.advance(DAY / 2);
    bench.accept("trigger", &["a"]).await;
    bench.consume().await;
    bench.clock.advance(DAY * 3 / 4);
    bench.run_jobs().await;
    assert!(!closed(&bench, theirs).await, "an intake idle for less than a day should stay open");
    bench.clock.advance(DAY / 2);
    bench.run_jobs().await;
    assert!(closed(&bench, theirs).await);
    assert!(!closed(&bench, mine).await, "a process should never close its own intake");
    assert!(
        bench.env.intakes.journals().await.unwrap().contains(&log),
        "a journal that the stage still consumes should be kept"
    );

    bench.decide(vec![Input::IntakeDrained { intake: theirs }], Vec::new()).await;
    bench.run_jobs().await;
    assert!(!bench.env.intakes.journals().await.unwrap().contains(&log));
    bench.assert_nothing_missing().await;
}

#[tokio::test(start_paused = true)]
async fn unread_intake_is_not_dropped() {
    let mut bench = bench().await;
    // This intake is registered, written to and closed before the stage has read the list of intakes.
    let unknown = Uuid::from_u128(5);
    bench.intake = unknown;
    bench.accept("trigger", &["a"]).await;
    let log = JournalName::intake_events(unknown);
    bench.env.intakes.close(&log).await.unwrap();
    bench.clock.advance(3 * DAY);
    bench.run_jobs().await;
    assert!(bench.env.intakes.journals().await.unwrap().contains(&log));
}

#[tokio::test(start_paused = true)]
async fn intake_without_cursors_is_dropped_only_if_drained() {
    // In the second case, so many later intakes are registered that truncating the list of intakes removes the
    // drained intake's registration.
    for later_intakes in [0, 300] {
        let mut bench = bench().await;
        let drained = bench.intake;
        bench.accept("trigger", &["a"]).await;
        bench.consume().await;
        let log = JournalName::intake_events(drained);
        bench.env.intakes.close(&log).await.unwrap();
        bench.drain(drained).await;
        for _ in 0..later_intakes {
            let intake = bench.open_intake(bench.env.process).await;
            bench.drain(intake).await;
        }
        bench.run_jobs().await;
        assert!(
            bench.env.intakes.journals().await.unwrap().contains(&log),
            "a journal within its retention period should be kept"
        );

        bench.intake = bench.register_intake(Uuid::from_u128(2)).await;
        bench.accept("trigger", &["b"]).await;
        let unread = JournalName::intake_events(bench.intake);
        bench.env.intakes.close(&unread).await.unwrap();
        bench.clock.advance(2 * DAY);
        // The first round truncates the list of intakes.
        bench.run_jobs().await;
        bench.run_jobs().await;
        assert!(bench.env.intakes.journals().await.unwrap().contains(&unread));

        bench.consume().await;
        bench.run_jobs().await;
        let journals = bench.env.intakes.journals().await.unwrap();
        assert!(!journals.contains(&log) && journals.contains(&unread), "{journals:?}");
        bench.consume().await;
        assert_eq!(bench.incidents.state.incidents.len(), 2);
        bench.assert_nothing_missing().await;
    }
}

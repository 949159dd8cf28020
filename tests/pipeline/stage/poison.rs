//! Inputs that make `decide` panic do not stop the stage.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use pd_kit::memory::journal::NoFaults;
use pd_pipeline::stage::{CrashMarker, InputPosition, Suspects};
use pd_store::journal::Seq;

use super::counting_stage::{Fact, Line};
use super::fixture::{Fixture, eager_settings};

#[tokio::test(start_paused = true)]
async fn poison_input_is_quarantined_without_blocking_others() {
    let fixture = Fixture::new(1, NoFaults);
    let mut lines: Vec<_> = (0..40).map(|n| format!("event {n}")).collect();
    lines.insert(13, "boom 1".to_owned());
    lines.insert(31, "boom 2".to_owned());
    fixture.feed(&lines).await;
    let running = fixture.run(1).await;
    fixture
        .wait_until("all inputs are counted or quarantined", || {
            running.counted() == 40 && running.state().quarantined.len() == 2
        })
        .await;
    assert_eq!(running.handle.status.borrow().poisoned, 2);
    // Order is preserved: the input before the first poison input is in the entry before the quarantine entry, and
    // the input after it is in the entry that follows.
    let facts = fixture.facts().await;
    let at = facts.iter().position(|facts| *facts == [Fact::Quarantined { name: "boom 1".into() }]).unwrap();
    assert!(matches!(facts[at - 1].last(), Some(Fact::Counted { name, .. }) if &**name == "event 12"));
    assert!(matches!(&facts[at + 1][0], Fact::Counted { name, .. } if &**name == "event 13"));
    // Batching resumes for later inputs.
    let before = running.appends();
    let more: Vec<_> = (100..110).map(|n| format!("event {n}")).collect();
    fixture.feed(&more).await;
    fixture.wait_until("the later inputs are counted", || running.counted() == 50).await;
    assert!(running.appends() - before <= 3, "{} entries", running.appends() - before);
    running.stop().await;
}

#[tokio::test(start_paused = true)]
async fn input_is_skipped_when_quarantining_it_also_panics() {
    let fixture = Fixture::new(2, NoFaults);
    fixture.feed(&["event 1", "doom 1", "event 2"]).await;
    fixture.feed(&["doom 2"]).await;
    let running = fixture.run(1).await;
    fixture.wait_until("both valid inputs are counted", || running.counted() == 2).await;
    fixture.feed(&["event 3"]).await;
    fixture.wait_until("the third valid input is counted", || running.counted() == 3).await;
    assert!(running.state().quarantined.is_empty());
    running.stop().await;
    fixture.assert_each_once(["event 1", "event 2", "event 3"].map(str::to_owned)).await;
    // A new process does not retry the skipped inputs.
    let running = fixture.run(1).await;
    fixture.clock.sleep(Duration::from_secs(5)).await;
    assert_eq!(running.handle.status.borrow().poisoned, 0);
    running.stop().await;
}

#[tokio::test(start_paused = true)]
async fn local_poison_input_is_dropped_without_losing_other_inputs() {
    let fixture = Fixture::new(3, NoFaults);
    let running = fixture.run(1).await;
    let send_local = |text: &str| running.handle.local.try_send(Line::Text(text.into())).unwrap();
    // All of these inputs are pending when the loop starts a batch, so the batch contains two poison inputs: a
    // local one and one from the intake.
    ["own 1", "own 2", "boom own", "own 3"].into_iter().for_each(send_local);
    fixture.feed(&["event 1", "boom 1", "event 2"]).await;
    fixture
        .wait_until("the valid inputs are counted and the poison input is quarantined", || {
            running.counted() == 5 && !running.state().quarantined.is_empty()
        })
        .await;
    let names: Vec<_> = running.state().counts.keys().map(ToString::to_string).collect();
    assert_eq!(names, ["event 1", "event 2", "own 1", "own 2", "own 3"]);
    assert!(running.state().counts.values().all(|n| *n == 1));
    assert_eq!(running.state().quarantined.keys().map(AsRef::as_ref).collect::<Vec<&str>>(), ["boom 1"]);
    running.stop().await;
}

/// A crash marker that reports the given suspects, as if an earlier process had crashed. It also records every
/// write that the current process makes to it.
#[derive(Clone, Debug)]
struct RecordingMarker(Suspects, Arc<Mutex<Vec<(usize, bool)>>>);

impl CrashMarker for RecordingMarker {
    fn begin(&mut self, places: &[InputPosition], alone: bool) {
        self.1.lock().unwrap().push((places.len(), alone));
    }
    fn end(&mut self) {}
    fn suspects(&self) -> Suspects {
        self.0.clone()
    }
}

/// Starts a stage with these suspects. Returns the facts in each entry, the quarantined inputs, and the writes to
/// the crash marker.
async fn start_with(
    suspects: impl Fn(InputPosition) -> Suspects,
) -> (Vec<Vec<Fact>>, Vec<String>, Vec<(usize, bool)>) {
    let fixture = Fixture::new(4, NoFaults);
    fixture.feed(&["event 0", "event 1", "event 2", "event 3"]).await;
    fixture.feed(&["event 4", "event 5"]).await;
    let position = InputPosition { journal: fixture.intake.clone(), seq: Seq(0), index: 2 };
    let written = Arc::default();
    let marker = RecordingMarker(suspects(position), Arc::clone(&written));
    let running = fixture.run_with(1, eager_settings(), || Box::new(marker.clone())).await.unwrap();
    fixture
        .wait_until("all inputs are counted or quarantined", || {
            running.counted() + running.state().quarantined.len() == 6
        })
        .await;
    let quarantined = running.state().quarantined.keys().map(ToString::to_string).collect();
    running.stop().await;
    let marks = written.lock().unwrap().clone();
    (fixture.facts().await, quarantined, marks)
}

#[tokio::test(start_paused = true)]
async fn suspected_inputs_are_processed_one_at_a_time_after_crash() {
    let (facts, quarantined, _) = start_with(|_| Suspects::None).await;
    assert_eq!(
        (facts.len(), quarantined.len()),
        (1, 0),
        "without suspects, all inputs should be processed in one batch: {facts:?}"
    );

    let (facts, quarantined, marks) = start_with(|position| Suspects::Batch(vec![position])).await;
    let sizes: Vec<_> = facts.iter().map(Vec::len).collect();
    assert_eq!(sizes, [1, 1, 1, 3], "inputs should be processed singly up to the suspect, then as a batch");
    assert_eq!(quarantined, Vec::<String>::new(), "quarantined after a single crash");
    let alone: Vec<_> = marks.iter().map(|(_, alone)| *alone).collect();
    assert_eq!(
        alone,
        [true, true, true, false],
        "the marker should record which inputs were processed alone"
    );

    let (facts, quarantined, _) = start_with(Suspects::Single).await;
    assert_eq!(quarantined, ["event 2"]);
    assert_eq!(facts[2], [Fact::Quarantined { name: "event 2".into() }]);
}

#[tokio::test(start_paused = true)]
async fn single_input_batch_is_not_quarantined_after_first_crash() {
    let fixture = Fixture::new(5, NoFaults);
    let written = Arc::default();
    let marker = RecordingMarker(Suspects::None, Arc::clone(&written));
    let running = fixture.run_with(1, eager_settings(), || Box::new(marker.clone())).await.unwrap();
    fixture.feed(&["event 1"]).await;
    fixture.wait_until("the input is counted", || running.counted() == 1).await;
    running.stop().await;
    // The input was alone in its batch only because nothing else was pending, so the marker does not flag it as
    // isolated. After a crash, the input would be retried once.
    assert_eq!(*written.lock().unwrap(), [(1, false)]);
}

#[tokio::test(start_paused = true)]
async fn panicking_timer_is_reported_without_quarantining_inputs() {
    let fixture = Fixture::new(6, NoFaults);
    let running = fixture.run(1).await;
    fixture.feed(&["mine 50"]).await;
    fixture.wait_until("the timer is set", || running.appends() == 1).await;
    fixture.clock.sleep(Duration::from_secs(1)).await;
    fixture.feed(&["event 1", "event 2"]).await;
    fixture.clock.sleep(Duration::from_secs(60)).await;
    let status = running.handle.status.borrow().clone();
    assert_eq!(status.stuck.as_deref(), Some("processing panicked: stepped on a mine"));
    assert_eq!((status.stopped, status.poisoned), (false, 0));
    assert_eq!(running.counted(), 2, "inputs should still be processed");
    running.stop().await;
}

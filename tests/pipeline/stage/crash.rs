//! Each input is consumed exactly once, no matter when the process crashes.

use std::time::Duration;

use bytes::Bytes;
use pd_base::ids::Ids as _;
use pd_kit::memory::journal::{NoFaults, SeededFaults};
use pd_pipeline::stage::FORMAT;

use super::fixture::{Fixture, SeededIds};

const SEEDS: u64 = 60;
const RESTARTS: u64 = 8;

/// Runs the scenario for one seed. Alert sources keep writing while successive processes each run for a few
/// milliseconds and are killed. The last process runs until every input has been consumed.
async fn run(seed: u64) {
    let foreign = Bytes::from_static(br#"{"cursors":[],"facts":[]}"#);
    let faults = SeededFaults::new(seed, 250, Duration::from_millis(30)).with_foreign(FORMAT, foreign);
    let fixture = Fixture::new(seed, faults);
    let rng = SeededIds::new(!seed);
    let mut names = Vec::new();
    for generation in 0..RESTARTS {
        // Sometimes two processes overlap, as if the old one had not exited yet.
        let one = fixture.run(1).await;
        let two = if rng.random().is_multiple_of(3) { Some(fixture.run(2).await) } else { None };
        for burst in 0..rng.random() % 6 {
            let lines: Vec<_> =
                (0..=rng.random() % 4).map(|n| format!("event {generation}-{burst}-{n}")).collect();
            fixture.feed(&lines).await;
            names.extend(lines);
            fixture.clock.sleep(Duration::from_millis(rng.random() % 40)).await;
        }
        one.kill().await;
        if let Some(two) = two {
            two.kill().await;
        }
    }
    fixture.set_faults(NoFaults);
    let last = fixture.run(3).await;
    fixture.wait_until("all inputs are counted", || last.counted() == names.len()).await;
    last.stop().await;
    fixture.assert_each_once(names).await;
}

#[tokio::test(start_paused = true)]
async fn every_input_is_consumed_exactly_once() {
    for seed in 0..SEEDS {
        let done = tokio::spawn(run(seed)).await;
        assert!(done.is_ok(), "seed {seed}");
    }
}

//! Pacing of scheduled jobs.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_base::clock::{Clock as _, SharedClock};
use pd_base::ids::SystemIds;
use pd_kit::memory::journal::{Fault, MemoryStore, Op};
use pd_pipeline::pacer::{Error, Job, Pace, Pacer, Settings};
use pd_store::journal::{JournalName, JournalStore};
use tokio_util::sync::CancellationToken;

use pd_kit::purge_fixture::TestClock;

/// A job that keeps reading from the store and does not finish during a test.
struct ReadingJob(Arc<dyn JournalStore>, &'static str);

impl Job for ReadingJob {
    fn name(&self) -> &'static str {
        self.1
    }

    fn every(&self) -> Duration {
        Duration::from_secs(10)
    }

    fn round<'a>(&'a mut self, pace: &'a mut Pace) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            for _ in 0..100_000 {
                pace.step(async { Ok(self.0.extent(&JournalName::incidents()).await?) }).await?;
            }
            Ok(())
        })
    }
}

/// Returns the number of steps that two jobs take in one minute on a store with the given latency.
async fn steps_in_a_minute(latency: Duration) -> u64 {
    let clock = TestClock::new();
    let store = MemoryStore::with_faults(
        move |_: &Op| if latency.is_zero() { Fault::None } else { Fault::Stall(latency) },
        Arc::clone(&clock) as SharedClock,
    );
    let shutdown = CancellationToken::new();
    let (pacer, statuses) = Pacer::new(
        Arc::clone(&clock) as SharedClock,
        Arc::new(SystemIds),
        shutdown.clone(),
        Settings::default(),
    );
    let journal: Arc<dyn JournalStore> = Arc::new(store.handle(0));
    let job = |name| Box::new(ReadingJob(Arc::clone(&journal), name)) as Box<dyn Job>;
    let running = tokio::spawn(pacer.run(vec![job("one"), job("two")]));
    // The jobs' first rounds are staggered, so wait until both have started.
    clock.sleep(Duration::from_secs(20)).await;
    let steps = || statuses.borrow().values().map(|status| status.steps).sum::<u64>();
    let before = steps();
    clock.sleep(Duration::from_secs(60)).await;
    let taken = steps() - before;
    shutdown.cancel();
    running.await.unwrap();
    taken
}

#[tokio::test(start_paused = true)]
async fn jobs_slow_down_when_store_is_slow() {
    let fast = steps_in_a_minute(Duration::ZERO).await;
    let slow = steps_in_a_minute(Duration::from_millis(50)).await;
    let slower = steps_in_a_minute(Duration::from_millis(500)).await;
    // On a fast store, each job takes a step every 50 ms. On a slow store, the jobs run one step at a time, and
    // after each step both jobs pause for ten times as long as the step took.
    assert!((2000..=2400).contains(&fast), "{fast}");
    assert!((100..=110).contains(&slow), "{slow}");
    assert!((10..=11).contains(&slower), "{slower}");
}

/// A job that fails in the first round, panics in the second, and then works.
struct FailingJob(u32);

impl Job for FailingJob {
    fn name(&self) -> &'static str {
        "failing"
    }

    fn every(&self) -> Duration {
        Duration::from_secs(1)
    }

    fn round<'a>(&'a mut self, pace: &'a mut Pace) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            self.0 += 1;
            let round = self.0;
            pace.step(async {
                match round {
                    1 => Err(Error::Failed("no luck".to_owned())),
                    2 => panic!("a defect"),
                    _ => Ok(()),
                }
            })
            .await
        })
    }
}

#[tokio::test(start_paused = true)]
async fn failed_job_run_is_reported_and_retried() {
    let clock = TestClock::new();
    let shutdown = CancellationToken::new();
    let (pacer, mut statuses) = Pacer::new(
        Arc::clone(&clock) as SharedClock,
        Arc::new(SystemIds),
        shutdown.clone(),
        Settings::default(),
    );
    let running = tokio::spawn(pacer.run(vec![Box::new(FailingJob(0))]));
    for expected in [Some("no luck"), Some("the job panicked"), None] {
        let seen = statuses.wait_for(|all| {
            all.get("failing").is_some_and(|status| {
                status.failure.as_deref() == expected && (expected.is_some() || status.rounds > 0)
            })
        });
        tokio::time::timeout(Duration::from_secs(600), seen).await.unwrap().unwrap();
    }
    shutdown.cancel();
    running.await.unwrap();
}

//! The server under test: its simulated clock, its restarts, and waiting until it has finished its work.

use std::time::Duration;

use pd_base::clock::{Clock as _, SystemClock};
use pd_base::time::Timestamp;
use pd_kit::rig::Rig;
use pd_kit::rig::http::Connection;
use pd_kit::rig::system::runnable_threads;
use serde_json::Value;

use crate::calendar::{Restart, TICK};
use crate::options::Options;
use crate::providers::Providers;
use crate::store::{DiskUse, Store};

const TIMEOUT: Duration = Duration::from_secs(120);
/// Shorter than the rig's interval, which is about as long as a whole startup.
const POLL_INTERVAL: Duration = Duration::from_millis(2);
/// How far the monotonic clock moves at once. From 400 ms, the server takes a step for overload and holds its jobs.
const MONOTONIC_STEP: Duration = Duration::from_millis(333);
const PURGE_JOBS: [&str; 4] = ["incidents journal", "notify journal", "doors", "archiving"];
/// One to finish the round in progress, and a whole one.
const PURGE_ROUNDS: u64 = 2;
/// On Cassandra, a round has dozens of steps, and each is followed by a rest.
const PURGE_TIMEOUT: Duration = Duration::from_mins(20);
/// How often to check whether a job's round has ended.
const ROUND_POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Number of starts per measurement. The fastest one counts, because a busy machine only ever adds time.
const STARTS: usize = 5;

pub(crate) struct Server {
    pub(crate) rig: Rig,
    // Declared last, so that the database outlives the server.
    store: Store,
}

struct PurgeProgress {
    /// Completed rounds of each of [`PURGE_JOBS`].
    rounds: [u64; PURGE_JOBS.len()],
    is_in_round: bool,
}

impl Server {
    pub(crate) fn start(options: &Options, providers: &Providers) -> Self {
        let store = Store::start(options.store);
        let mut rig = Rig::prepare("");
        rig.ignore_topology();
        if let Some(program) = &options.program {
            rig.set_program(program);
        }
        rig.configure(&format!("{}{}{}", providers.config(&rig), store.initialize(&rig), options.config));
        rig.control_both_clocks();
        rig.advance_clock(time_until_monday());
        rig.up();
        rig.keep_address();
        Self { rig, store }
    }

    pub(crate) fn now(&self) -> Timestamp {
        Timestamp::parse(self.status()["now"].as_str().unwrap()).unwrap()
    }

    pub(crate) fn disk_use(&self) -> DiskUse {
        self.store.disk_use(self.rig.data())
    }

    /// Returns the web page behind a link in a notification.
    pub(crate) fn open_link(&self, path: &str) -> String {
        let response =
            Connection::open(&self.rig.context().address).unwrap().request("GET", path, "", None).unwrap();
        assert_eq!(response.status, 200, "{path}: {response}");
        String::from_utf8(response.body).unwrap()
    }

    /// Moves the wall clock by a tick, and the monotonic clock by a single step.
    pub(crate) fn skip_tick(&self) {
        self.rig.advance_clock(TICK);
        self.rig.advance_monotonic_clock(MONOTONIC_STEP);
    }

    /// Moves both clocks by a second.
    pub(crate) fn skip_second(&self) {
        self.rig.advance_clock(Duration::from_secs(1));
        for _ in 0..3 {
            self.rig.advance_monotonic_clock(MONOTONIC_STEP);
            self.settle();
        }
    }

    /// Runs the monotonic clock until the jobs that free space have caught up. They run every 30 s and pause after
    /// each step, so the ticks alone give them too little time for a day's work.
    pub(crate) fn run_purge_jobs(&self) {
        // The server only replaces an intake journal that has been quiet for 30 s.
        self.rig.advance_clock(Duration::from_secs(31));
        let before = self.purge_progress();
        let has_caught_up = poll_gently(PURGE_TIMEOUT, || {
            if runnable_threads(self.rig.pid()) > 0 {
                return false;
            }
            let progress = self.purge_progress();
            // Rounds run in real time. Moving the clock would make the steps look slow and the server busy, and the
            // job would rest 40 times as long as the clock had moved.
            if progress.is_in_round {
                std::thread::sleep(ROUND_POLL_INTERVAL);
            } else {
                self.rig.advance_monotonic_clock(MONOTONIC_STEP);
            }
            progress.rounds.iter().zip(before.rounds).all(|(rounds, before)| *rounds >= before + PURGE_ROUNDS)
        });
        assert!(has_caught_up, "the purge jobs did not catch up: {:#}", self.status()["jobs"]);
        self.settle();
    }

    fn purge_progress(&self) -> PurgeProgress {
        let status = self.status();
        let jobs = status["jobs"].as_array().unwrap();
        let purge_jobs = PURGE_JOBS.map(|name| jobs.iter().find(|job| job["name"] == name).unwrap());
        PurgeProgress {
            rounds: purge_jobs.map(|job| job["rounds"].as_u64().unwrap()),
            is_in_round: purge_jobs.iter().any(|job| job["next_round_at"].is_null()),
        }
    }

    /// Waits until the server is idle. To the server, work that is in progress when the clock jumps looks like a
    /// stall of ten minutes.
    pub(crate) fn settle(&self) {
        // The status is refreshed only once per second, so it may predate the latest events.
        let are_events_processed = poll_gently(TIMEOUT, || {
            self.rig.rest("GET", "/incidents?incident_key=none&wait_for_events=true", None)["incomplete"]
                != true
        });
        assert!(are_events_processed, "the server did not process its events\n{}", self.rig.output());
        let mut idle_at = None;
        let is_idle = poll_gently(TIMEOUT, || {
            let previous = std::mem::replace(&mut idle_at, self.idle_positions());
            previous.is_some() && previous == idle_at
        });
        assert!(is_idle, "the server did not become idle\n{}", self.rig.output());
    }

    /// Returns the stages' positions, or `None` if there is work in progress.
    fn idle_positions(&self) -> Option<Vec<u64>> {
        // The status does not show messages that are being sent, but those keep a thread busy in the server or in a
        // mock provider. The one thread that may run in this process is the caller.
        if runnable_threads(self.rig.pid()) > 0 || runnable_threads(std::process::id()) > 1 {
            return None;
        }
        let status = self.status();
        let stages = &status["stages"].as_array().unwrap()[..2];
        let is_idle = |stage: &Value| stage["backlog"] == 0 && stage["oldest_undone_seconds"] == 0.0;
        let positions = stages.iter().map(|stage| stage["position"].as_u64().unwrap()).collect();
        (status["load"]["undone"] == 0 && stages.iter().all(is_idle)).then_some(positions)
    }

    pub(crate) fn restart(&mut self, restart: Restart) {
        match restart {
            Restart::Graceful => assert_eq!(self.rig.term(), Some(0), "the server did not exit cleanly"),
            Restart::Kill => self.rig.kill9(),
        }
        self.rig.spawn();
        // `/health` would fail for as long as every provider is down.
        self.wait_for_success("/health?check=intake");
        self.wait_for_success("/incidents?limit=1");
    }

    /// Returns the time from the start of the process until it can page. The server is killed before each start, so
    /// it gets no chance to take a snapshot.
    pub(crate) fn measure_startup(&mut self) -> Duration {
        let mut fastest = Duration::MAX;
        for _ in 0..STARTS {
            self.rig.kill9();
            let stopwatch = SystemClock::new();
            self.rig.spawn();
            self.wait_for_success("/health");
            fastest = fastest.min(stopwatch.monotonic());
        }
        fastest
    }

    fn status(&self) -> Value {
        self.rig.rest("GET", "/status", None)["status"].take()
    }

    fn wait_for_success(&self, path: &str) {
        let succeeds = || self.rig.request("GET", path, None).is_ok_and(|response| response.status == 200);
        assert!(poll_quickly(TIMEOUT, succeeds), "{path} did not succeed\n{}", self.rig.output());
    }
}

/// Every run starts on a Monday at midnight UTC, so that handoffs fall on the same ticks.
fn time_until_monday() -> Duration {
    const WEEK_SECONDS: u64 = 7 * 24 * 60 * 60;
    let a_monday = Timestamp::parse("2024-01-01T00:00:00Z").unwrap();
    Duration::from_secs(WEEK_SECONDS - SystemClock::new().now().since(a_monday).as_secs() % WEEK_SECONDS)
}

/// Like [`poll_quickly`], but rests for as long as each check took. On Cassandra, constant status requests would
/// slow down the work that is being waited for.
fn poll_gently(limit: Duration, mut condition: impl FnMut() -> bool) -> bool {
    poll_quickly(limit, || {
        let stopwatch = SystemClock::new();
        let is_met = condition();
        if !is_met {
            std::thread::sleep(stopwatch.monotonic());
        }
        is_met
    })
}

/// Polls `condition` until it is true. Returns `false` if that takes longer than `limit`.
pub(crate) fn poll_quickly(limit: Duration, mut condition: impl FnMut() -> bool) -> bool {
    let stopwatch = SystemClock::new();
    while !condition() {
        if stopwatch.monotonic() > limit {
            return false;
        }
        std::thread::sleep(POLL_INTERVAL);
    }
    true
}

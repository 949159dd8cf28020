//! A replay of the outage of 2014-03-25: a cluster near its capacity, and then more load than it can handle.

use std::collections::BTreeSet;
use std::fmt;
use std::ops::Range;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use pd_base::clock::{Clock as _, SystemClock};
use pd_base::time::Timestamp;

use super::Installation;
use super::installation::status;
use super::load_generators::{LoadGenerator, Sent, routing_key_for_event};
use super::measurements::{WebhookResults, first_accepted, quantile};
use super::quiet_service::{self, QUIET_SERVICES, QuietResult};
use super::scenario::Pace;
use crate::cluster::cql::{self, Consistency};
use crate::cluster::{Cluster, DATACENTERS, NODES};
use crate::rig::http::Connection;
use crate::rig::{event, poll};

/// Later pages are late, before [`OverloadCause::scale`].
const LATE_AFTER: Duration = Duration::from_secs(300);
/// How long closed incidents stay before they are archived; then a day's worth of jobs is due at once.
const ARCHIVE_AFTER: Duration = Duration::from_secs(20);
/// How long the return to normal may take after the overload.
const RECOVERY_MAX: Duration = Duration::from_secs(60);
/// How long it may take until everything is processed.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(180);
/// A page within this time is always normal.
const NORMAL_MIN: Duration = Duration::from_secs(3);
/// A page is not normal when it takes this many times as long as before.
const NORMAL_FACTOR: u32 = 4;
/// Senders for each server: enough that late answers to some do not hold up the others. With fewer, the benchmark would
/// measure how long they wait.
const CLIENTS_PER_SERVER: usize = 256;
/// Number of clients that resolve what was sent, all at one server.
const RESOLVERS: usize = 64;
/// Nodes are warm when a round of load achieves less than this many times the best before it.
const WARM_GROWTH: f64 = 1.1;
/// After this many rounds they are considered warm anyway.
const WARM_ROUNDS: usize = 8;
/// Number of services and users that share the load, so that the limits of one contact method do not matter.
const SERVICES: usize = 32;
/// Concurrent full table scans for each node.
const SCANS: usize = 2;

/// The cause of the overload.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum OverloadCause {
    /// A day's worth of jobs is due at once.
    Jobs,
    /// Three times as many events as the cluster can handle.
    Overload,
    /// All nodes read all their data, as in a repair.
    Repair,
}

impl OverloadCause {
    /// How many real seconds one second of the replay stands for: an outage of three hours takes three minutes. The
    /// other causes replay nothing, and have bounds that are five times as strict.
    fn scale(self) -> u32 {
        match self {
            Self::Jobs => 60,
            Self::Overload | Self::Repair => 5,
        }
    }

    fn late_after(self) -> Duration {
        LATE_AFTER / self.scale()
    }
}

/// The parameters of a replay.
#[derive(Clone, Copy, Debug)]
pub struct ReplayParams {
    pub cause: OverloadCause,
    /// Whether the servers have overload protection.
    pub controls: bool,
    /// Duration of the capacity measurement, and of each phase.
    pub phase_duration: Duration,
}

/// The result of a replay.
#[derive(Debug)]
pub struct ReplayResult {
    params: ReplayParams,
    /// Events per second whose pages were sent.
    pub capacity: f64,
    during: Intake,
    /// This and the following are of the whole run, with the calm phases before and after the overload.
    sent: usize,
    accepted: usize,
    rejected: usize,
    rejections_p99: Duration,
    late: usize,
    unnotified: usize,
    page_p99: Duration,
    page_max: Duration,
    /// Closed incidents that were due to be archived.
    due: usize,
    /// From the end of the overload until the return to normal; `None` if that never happened.
    recovered_after: Option<Duration>,
    /// Since the overload began, although no server has failed.
    takeovers: usize,
    /// The longest time between two batches of the incidents stage, during the overload.
    batch_gap_max: Duration,
    /// Only for [`OverloadCause::Overload`].
    quiet: Option<QuietResult>,
}

/// What became of the events of one phase.
#[derive(Debug)]
pub struct Intake {
    /// Events per second that were sent.
    pub offered: f64,
    /// Events per second that were accepted of those.
    pub goodput: f64,
    pub rejected_percent: f64,
}

impl Intake {
    /// Counts the times within `phase` at which events were sent.
    pub fn of(accepted: &[Timestamp], rejected: &[Timestamp], phase: Range<Timestamp>) -> Self {
        let within = |times: &[Timestamp]| times.iter().filter(|at| phase.contains(at)).count();
        let (accepted, rejected) = (within(accepted), within(rejected));
        let offered = accepted + rejected;
        let seconds = phase.end.since(phase.start).as_secs_f64().max(0.001);
        #[expect(clippy::cast_precision_loss, reason = "some thousands")]
        let rate = |count: usize| count as f64 / seconds;
        Self { offered: rate(offered), goodput: rate(accepted), rejected_percent: percent(rejected, offered) }
    }
}

#[expect(clippy::cast_precision_loss, reason = "some thousands")]
fn percent(count: usize, of: usize) -> f64 {
    100.0 * count as f64 / of.max(1) as f64
}

/// Starts a new installation, measures its capacity, and overloads it.
pub fn replay(cluster: &Cluster, course: ReplayParams) -> ReplayResult {
    let told: &[&str] = if course.controls { &[] } else { &["--without-controls"] };
    let retention = match course.cause {
        OverloadCause::Jobs => format!("[retention]\nincidents = \"{}s\"\n", ARCHIVE_AFTER.as_secs()),
        OverloadCause::Overload | OverloadCause::Repair => String::new(),
    };
    let installation = Installation::start_with_options(cluster, &DATACENTERS, 0, (told, &retention));
    Run::of(cluster, &installation, course).execute()
}

/// Loads the nodes until they get no faster: for minutes after their start, a benchmark would measure the progress of
/// their JIT compilers. Returns the pages per second of each round.
pub fn warm_up(cluster: &Cluster, part: Duration) -> Vec<f64> {
    let course = ReplayParams { cause: OverloadCause::Overload, controls: true, phase_duration: part };
    let installation = Installation::start_with_options(cluster, &DATACENTERS, 0, (&[], ""));
    let run = Run::of(cluster, &installation, course);
    let (mut taken, mut best) = (Vec::new(), 0.0);
    for _ in 0..WARM_ROUNDS {
        let (capacity, _) = run.capacity();
        taken.push(capacity);
        if capacity < best * WARM_GROWTH {
            break;
        }
        best = capacity.max(best);
    }
    taken
}

/// The pages per second of a new installation of this program, in the newest format that it has.
pub fn capacity(cluster: &Cluster, program: &str, part: Duration) -> f64 {
    let installation =
        Installation::start_adjusted(cluster, &DATACENTERS, 0, "", &|rig| rig.set_program(program));
    // The first release has only one format, and no such command.
    installation.servers[0].pd(&["store", "upgrade"]);
    Run::of(
        cluster,
        &installation,
        ReplayParams { cause: OverloadCause::Overload, controls: true, phase_duration: part },
    )
    .capacity()
    .0
}

struct Run<'a> {
    cluster: &'a Cluster,
    installation: &'a Installation,
    params: ReplayParams,
    clock: SystemClock,
    routing_keys: Vec<String>,
    quiet_keys: Vec<String>,
}

impl<'a> Run<'a> {
    fn of(cluster: &'a Cluster, installation: &'a Installation, course: ReplayParams) -> Self {
        let mut routing_keys = installation.create_services(SERVICES + QUIET_SERVICES);
        let quiet_keys = routing_keys.split_off(SERVICES);
        Self { cluster, installation, params: course, clock: SystemClock::new(), routing_keys, quiet_keys }
    }

    fn execute(&self) -> ReplayResult {
        let (capacity, keys) = self.capacity();
        let due = match self.params.cause {
            OverloadCause::Jobs => self.resolve(&keys),
            OverloadCause::Overload | OverloadCause::Repair => 0,
        };
        let base = self.load("base", capacity * 0.7);
        let began = self.clock.now();
        std::thread::sleep(self.params.phase_duration.max(if due > 0 {
            ARCHIVE_AFTER
        } else {
            Duration::ZERO
        }));
        let troubled = self.clock.now();
        let ((mut sent, ended), quiet) = std::thread::scope(|scope| {
            let (addresses, routing_keys, lasts) =
                (self.installation.addresses(), &self.quiet_keys, self.params.phase_duration);
            let quiet = (self.params.cause == OverloadCause::Overload)
                .then(|| scope.spawn(move || quiet_service::send_triggers(&addresses, routing_keys, lasts)));
            let overload = self.cause_overload(capacity, due);
            (overload, quiet.map(|thread| thread.join().expect("a sender does not panic")))
        });
        // As long as the return to normal may take, and some seconds more to show it.
        std::thread::sleep(self.params.phase_duration.max(RECOVERY_MAX + Duration::from_secs(5)));
        sent.extend(base.finish());
        let result = self.evaluate(capacity, due, &sent, (began, troubled, ended));
        let quiet = quiet.map(|triggers| {
            let accepted = first_accepted(&triggers).into_keys().collect();
            QuietResult::of(&triggers, &self.wait_for_webhooks(&accepted))
        });
        ReplayResult { quiet, ..result }
    }

    fn load(&self, name: &str, rate: f64) -> LoadGenerator {
        let all = CLIENTS_PER_SERVER * DATACENTERS.len();
        #[expect(clippy::cast_precision_loss, reason = "some hundreds")]
        let pause = if rate > 0.0 { Duration::from_secs_f64(all as f64 / rate) } else { Duration::ZERO };
        let none = Duration::ZERO;
        let pace = Pace {
            clients: CLIENTS_PER_SERVER,
            pause,
            before: none,
            during: none,
            freeze_duration: none,
            after: none,
            needs_sole_worker: false,
        };
        let name = format!("{name}-{}", self.clock.now().as_millis());
        LoadGenerator::start(self.installation.addresses(), &self.routing_keys, &name, &pace)
    }

    /// Events per second whose pages are sent while all senders send without a pause, and their keys.
    fn capacity(&self) -> (f64, BTreeSet<String>) {
        let began = self.clock.now();
        let load = self.load("capacity", 0.0);
        std::thread::sleep(self.params.phase_duration);
        let sent = load.finish();
        let accepted = first_accepted(&sent);
        let keys: BTreeSet<&str> = accepted.keys().copied().collect();
        let told = self.wait_for_webhooks(&keys);
        let last = told.first.values().max().copied().unwrap_or(began);
        #[expect(clippy::cast_precision_loss, reason = "some thousands")]
        let capacity = told.first.len() as f64 / last.since(began).as_secs_f64().max(0.001);
        (capacity, keys.into_iter().map(str::to_owned).collect())
    }

    /// What the receiver got for these keys; waits until it has all of them, or for `SETTLE_TIMEOUT`.
    fn wait_for_webhooks(&self, keys: &BTreeSet<&str>) -> WebhookResults {
        let mut told = WebhookResults::default();
        poll(SETTLE_TIMEOUT, || {
            told = WebhookResults::of(self.installation, keys);
            let all = told.first.len() >= keys.len();
            if !all {
                std::thread::sleep(Duration::from_secs(1));
            }
            all
        });
        told
    }

    /// Resolves the alerts with these keys, and returns their number.
    fn resolve(&self, keys: &BTreeSet<String>) -> usize {
        let context = self.installation.context();
        let routing_keys = &self.routing_keys;
        let left = Mutex::new(keys.iter());
        std::thread::scope(|scope| {
            for _ in 0..RESOLVERS {
                scope.spawn(|| {
                    let mut connection = Connection::open(&context.address).unwrap();
                    loop {
                        let Some(key) = left.lock().unwrap().next() else { return };
                        let body =
                            event(routing_key_for_event(routing_keys, key), "resolve", key).to_string();
                        let taken = || {
                            let response =
                                connection.request("POST", "/v2/enqueue", "", Some(body.as_bytes()));
                            response.is_ok_and(|response| response.status == 202)
                        };
                        assert!(poll(SETTLE_TIMEOUT, taken), "{key} is not resolved");
                    }
                });
            }
        });
        keys.len()
    }

    /// Causes the overload; returns the additional events, and when it ended.
    fn cause_overload(&self, capacity: f64, due: usize) -> (Vec<Sent>, Timestamp) {
        match self.params.cause {
            OverloadCause::Jobs => {
                let started = self.clock.monotonic();
                let archived = || {
                    let closed = status(&self.installation.servers[1]).map(|it| it.incidents.resolved);
                    closed.is_some_and(|closed| closed < due as u64 / 20)
                };
                // With overload protection, jobs take their time, as intended.
                while self.clock.monotonic() - started < self.params.phase_duration * 2 && !archived() {
                    std::thread::sleep(Duration::from_millis(500));
                }
                (Vec::new(), self.clock.now())
            }
            OverloadCause::Overload => {
                let load = self.load("more", capacity * 2.3);
                std::thread::sleep(self.params.phase_duration);
                (load.finish(), self.clock.now())
            }
            OverloadCause::Repair => {
                self.scan();
                (Vec::new(), self.clock.now())
            }
        }
    }

    /// Reads all journals at every node, again and again.
    fn scan(&self) {
        let stop = AtomicBool::new(false);
        let query = format!("SELECT count(*) FROM {}.journal", self.installation.keyspace);
        let nodes: Vec<_> = NODES.map(|node| self.cluster.address(node)).collect();
        std::thread::scope(|scope| {
            for node in &nodes {
                for _ in 0..SCANS {
                    let (stop, query) = (&stop, &query);
                    scope.spawn(move || {
                        while !stop.load(Ordering::Relaxed) {
                            let limit = Duration::from_secs(20);
                            let _ = cql::execute(*node, query, Consistency::One, limit);
                        }
                    });
                }
            }
            std::thread::sleep(self.params.phase_duration);
            stop.store(true, Ordering::Relaxed);
        });
    }

    fn evaluate(
        &self,
        capacity: f64,
        due: usize,
        sent: &[Sent],
        (began, troubled, ended): (Timestamp, Timestamp, Timestamp),
    ) -> ReplayResult {
        let accepted = first_accepted(sent);
        let told = self.wait_for_webhooks(&accepted.keys().copied().collect());
        let page = |it: &Sent| Some(told.first.get(&it.key)?.since(accepted.get(it.key.as_str()).copied()?));
        let sorted = |mut times: Vec<Duration>| {
            times.sort_unstable();
            times
        };
        let before = sent.iter().filter(|it| it.at >= began && it.at < troubled);
        let usual = quantile(&sorted(before.filter_map(page).collect()), 0.99);
        let normal = NORMAL_MIN.max(usual * NORMAL_FACTOR);
        let abnormal = |it: &&Sent| !it.accepted() || page(it).is_none_or(|took| took > normal);
        let last = sent.iter().filter(|it| it.at >= troubled).filter(abnormal).map(|it| it.at).max();
        // If it is abnormal to the end, the return to normal is unknown.
        let end = sent.iter().map(|it| it.at).max().unwrap_or(ended);
        let back = last.map_or(Some(Duration::ZERO), |at| {
            (end.since(at) > Duration::from_secs(2)).then(|| at.since(ended))
        });
        let pages = sorted(sent.iter().filter_map(page).collect());
        let (taken, rejected): (Vec<_>, Vec<_>) = sent.iter().partition(|event| event.accepted());
        let times = |events: &[&Sent]| events.iter().map(|event| event.at).collect::<Vec<_>>();
        let mut batches: Vec<_> =
            told.decided.values().copied().filter(|at| (troubled..ended).contains(at)).collect();
        batches.sort_unstable();
        ReplayResult {
            params: self.params,
            capacity,
            during: Intake::of(&times(&taken), &times(&rejected), troubled..ended),
            sent: sent.len(),
            accepted: taken.len(),
            rejected: rejected.len(),
            rejections_p99: quantile(&sorted(rejected.iter().map(|it| it.took).collect()), 0.99),
            late: pages.iter().filter(|took| **took > self.params.cause.late_after()).count(),
            unnotified: accepted.keys().filter(|key| !told.first.contains_key(**key)).count(),
            page_p99: quantile(&pages, 0.99),
            page_max: pages.last().copied().unwrap_or_default(),
            due,
            recovered_after: back,
            takeovers: self.installation.takeovers_since(troubled).len(),
            batch_gap_max: batches.windows(2).map(|two| two[1].since(two[0])).max().unwrap_or_default(),
            quiet: None,
        }
    }
}

impl ReplayResult {
    /// Whether the replay did the harm of the outage: events were refused, or pages were late or missing.
    pub fn had_impact(&self) -> bool {
        self.rejected > 0 || self.late > 0 || self.unnotified > 0 || self.recovered_after.is_none()
    }

    /// The bounds that were exceeded, for a run with overload protection.
    pub fn violations(&self) -> Vec<String> {
        let mut found = Vec::new();
        let mut hold = |held: bool, what: String| {
            if !held {
                found.push(what);
            }
        };
        hold(self.accepted > 0, "nothing was accepted".to_owned());
        hold(self.late + self.unnotified == 0, format!("{} late, {} untold", self.late, self.unnotified));
        hold(
            self.recovered_after.is_some_and(|back| back < RECOVERY_MAX),
            "not back to normal within 60 s".to_owned(),
        );
        if self.params.cause == OverloadCause::Overload {
            let (goodput, least) = (self.during.goodput, self.capacity * 0.9);
            hold(goodput >= least, format!("goodput {goodput:.0}, of {least:.0} at least"));
            hold(self.rejected > 0, "nothing was refused: it was no overload".to_owned());
            let slow = Duration::from_millis(1500);
            hold(
                self.rejections_p99 <= slow,
                format!("refusals took {} ms", self.rejections_p99.as_millis()),
            );
        } else {
            hold(self.rejected == 0, format!("{} refused", self.rejected));
        }
        found.extend(self.quiet.iter().flat_map(QuietResult::violations));
        found
    }
}

impl fmt::Display for ReplayResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ReplayParams { cause: trouble, controls, .. } = self.params;
        let controls = if controls { "on" } else { "off" };
        let back =
            self.recovered_after.map_or("never".to_owned(), |back| format!("{:.1} s", back.as_secs_f64()));
        write!(
            f,
            "{trouble:?}, controls {controls}: capacity {:.0} pages/s; during the overload: offered {:.0}/s, accepted \
             {:.0}/s, {:.1} % refused; whole run: {} sent, {:.1} % refused (p99 after {} ms), {:.1} % of pages later \
             than {} s, {} untold; pages p99 {:.1} s, worst {:.1} s; {} incidents to archive; normal again after {back}",
            self.capacity,
            self.during.offered,
            self.during.goodput,
            self.during.rejected_percent,
            self.sent,
            percent(self.rejected, self.sent),
            self.rejections_p99.as_millis(),
            percent(self.late, self.accepted),
            trouble.late_after().as_secs(),
            self.unnotified,
            self.page_p99.as_secs_f64(),
            self.page_max.as_secs_f64(),
            self.due,
        )?;
        write!(
            f,
            "; {} takeovers, at most {:.1} s between batches",
            self.takeovers,
            self.batch_gap_max.as_secs_f64()
        )?;
        self.quiet.iter().try_for_each(|quiet| write!(f, "; {quiet}"))
    }
}

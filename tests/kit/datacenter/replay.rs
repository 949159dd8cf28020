//! A replay of the outage of 2014-03-25, in which a cluster that is near its capacity receives more load than it
//! can handle.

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

/// How long a page may take before it counts as late, in the real outage's time. The replay divides this by
/// [`OverloadCause::scale`].
const LATE_AFTER: Duration = Duration::from_secs(300);
/// How long closed incidents are kept before they are archived. When this period ends, a day's worth of archiving
/// becomes due all at once.
const ARCHIVE_AFTER: Duration = Duration::from_secs(20);
/// Maximum time to recover after the overload ends.
const RECOVERY_MAX: Duration = Duration::from_secs(60);
/// How long to wait for all events to be processed.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(180);
/// A page that arrives within this time always counts as normal.
const NORMAL_MIN: Duration = Duration::from_secs(3);
/// A page counts as abnormal if it takes more than this many times the p99 latency from before the overload.
const NORMAL_FACTOR: u32 = 4;
/// Number of clients per server. There must be enough clients to sustain the load while some of them wait for slow
/// responses. Otherwise the benchmark would only measure how long the clients wait.
const CLIENTS_PER_SERVER: usize = 256;
/// Number of clients that resolve the alerts. They all use the same server.
const RESOLVERS: usize = 64;
/// The nodes count as warmed up once a round's throughput is less than this multiple of the best earlier round.
const WARM_GROWTH: f64 = 1.1;
/// Maximum number of warm-up rounds.
const WARM_ROUNDS: usize = 8;
/// Number of services that the load is spread over. Each has its own user, so that per-contact-method rate limits
/// do not affect the result.
const SERVICES: usize = 32;
/// Number of concurrent full table scans per node.
const SCANS: usize = 2;

/// The cause of the overload.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum OverloadCause {
    /// A day's worth of background jobs becomes due at the same time.
    Jobs,
    /// Clients send three times as many events as the cluster can handle.
    Overload,
    /// All nodes read all their data, as in a repair.
    Repair,
}

impl OverloadCause {
    /// Returns how many seconds of the real outage one second of the replay represents. For `Jobs`, the factor
    /// compresses a three-hour outage into three minutes. The other causes do not replay a real outage, so their
    /// factor only makes the bounds five times as strict.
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
    /// Throughput, in events paged per second.
    pub capacity: f64,
    during: Intake,
    /// Number of events sent. This field and the following ones cover the whole run, including the normal load
    /// before and after the overload.
    sent: usize,
    accepted: usize,
    rejected: usize,
    rejections_p99: Duration,
    late: usize,
    unnotified: usize,
    page_p99: Duration,
    page_max: Duration,
    /// Number of closed incidents that were due to be archived.
    due: usize,
    /// Time from the end of the overload until recovery, or `None` if the servers never recovered.
    recovered_after: Option<Duration>,
    /// Number of takeovers since the overload began. No server fails in a replay, so these takeovers are spurious.
    takeovers: usize,
    /// The longest time between two batches of the incidents stage, during the overload.
    batch_gap_max: Duration,
    /// The results for the quiet services. Set only for [`OverloadCause::Overload`].
    quiet: Option<QuietResult>,
}

/// Intake statistics for one phase.
#[derive(Debug)]
pub struct Intake {
    /// Events sent per second.
    pub offered: f64,
    /// Events accepted per second.
    pub goodput: f64,
    pub rejected_percent: f64,
}

impl Intake {
    /// Computes the statistics from the send times that fall within `phase`.
    pub fn of(accepted: &[Timestamp], rejected: &[Timestamp], phase: Range<Timestamp>) -> Self {
        let within = |times: &[Timestamp]| times.iter().filter(|at| phase.contains(at)).count();
        let accepted = within(accepted);
        let rejected = within(rejected);
        let offered = accepted + rejected;
        let seconds = phase.end.since(phase.start).as_secs_f64().max(0.001);
        #[expect(clippy::cast_precision_loss, reason = "some thousands")]
        let rate = |count: usize| count as f64 / seconds;
        Self { offered: rate(offered), goodput: rate(accepted), rejected_percent: percent(rejected, offered) }
    }
}

#[expect(clippy::cast_precision_loss, reason = "some thousands")]
fn percent(count: usize, total: usize) -> f64 {
    100.0 * count as f64 / total.max(1) as f64
}

/// Starts a new installation, measures its capacity, and overloads it.
pub fn replay(cluster: &Cluster, params: ReplayParams) -> ReplayResult {
    let arguments: &[&str] = if params.controls { &[] } else { &["--without-controls"] };
    let retention = match params.cause {
        OverloadCause::Jobs => format!("[retention]\nincidents = \"{}s\"\n", ARCHIVE_AFTER.as_secs()),
        OverloadCause::Overload | OverloadCause::Repair => String::new(),
    };
    let installation = Installation::start_with_options(cluster, &DATACENTERS, 0, (arguments, &retention));
    Run::of(cluster, &installation, params).execute()
}

/// Puts load on the nodes until their throughput stops improving, and returns the pages per second for each round.
/// Without a warm-up, a benchmark that runs soon after the nodes start would mostly measure JIT compilation.
pub fn warm_up(cluster: &Cluster, phase_duration: Duration) -> Vec<f64> {
    let params = ReplayParams { cause: OverloadCause::Overload, controls: true, phase_duration };
    let installation = Installation::start_with_options(cluster, &DATACENTERS, 0, (&[], ""));
    let run = Run::of(cluster, &installation, params);
    let mut rates = Vec::new();
    let mut best = 0.0;
    for _ in 0..WARM_ROUNDS {
        let (capacity, _) = run.capacity();
        rates.push(capacity);
        if capacity < best * WARM_GROWTH {
            break;
        }
        best = capacity.max(best);
    }
    rates
}

/// Measures the pages per second that `program` achieves on a new installation with its newest storage format.
pub fn capacity(cluster: &Cluster, program: &str, phase_duration: Duration) -> f64 {
    let installation =
        Installation::start_adjusted(cluster, &DATACENTERS, 0, "", &|rig| rig.set_program(program));
    // Ignore the result, because the first release has only one format and lacks this command.
    installation.servers[0].pd(&["store", "upgrade"]);
    Run::of(
        cluster,
        &installation,
        ReplayParams { cause: OverloadCause::Overload, controls: true, phase_duration },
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
    fn of(cluster: &'a Cluster, installation: &'a Installation, params: ReplayParams) -> Self {
        let mut routing_keys = installation.create_services(SERVICES + QUIET_SERVICES);
        let quiet_keys = routing_keys.split_off(SERVICES);
        Self { cluster, installation, params, clock: SystemClock::new(), routing_keys, quiet_keys }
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
        let overload_began = self.clock.now();
        let ((mut sent, ended), quiet) = std::thread::scope(|scope| {
            let addresses = self.installation.addresses();
            let routing_keys = &self.quiet_keys;
            let duration = self.params.phase_duration;
            let quiet = (self.params.cause == OverloadCause::Overload).then(|| {
                scope.spawn(move || quiet_service::send_triggers(&addresses, routing_keys, duration))
            });
            let overload = self.cause_overload(capacity, due);
            (overload, quiet.map(|thread| thread.join().expect("a sender does not panic")))
        });
        // Wait for the maximum recovery time, plus a few seconds to observe the recovery.
        std::thread::sleep(self.params.phase_duration.max(RECOVERY_MAX + Duration::from_secs(5)));
        sent.extend(base.finish());
        let result = self.evaluate(capacity, due, &sent, (began, overload_began, ended));
        let quiet = quiet.map(|triggers| {
            let accepted = first_accepted(&triggers).into_keys().collect();
            QuietResult::of(&triggers, &self.wait_for_webhooks(&accepted))
        });
        ReplayResult { quiet, ..result }
    }

    fn load(&self, name: &str, rate: f64) -> LoadGenerator {
        let client_count = CLIENTS_PER_SERVER * DATACENTERS.len();
        #[expect(clippy::cast_precision_loss, reason = "some hundreds")]
        let pause =
            if rate > 0.0 { Duration::from_secs_f64(client_count as f64 / rate) } else { Duration::ZERO };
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

    /// Measures how many events are paged per second while all clients send without pausing. Returns that rate and
    /// the accepted dedup keys.
    fn capacity(&self) -> (f64, BTreeSet<String>) {
        let began = self.clock.now();
        let load = self.load("capacity", 0.0);
        std::thread::sleep(self.params.phase_duration);
        let sent = load.finish();
        let accepted = first_accepted(&sent);
        let keys: BTreeSet<&str> = accepted.keys().copied().collect();
        let webhooks = self.wait_for_webhooks(&keys);
        let last = webhooks.first.values().max().copied().unwrap_or(began);
        #[expect(clippy::cast_precision_loss, reason = "some thousands")]
        let capacity = webhooks.first.len() as f64 / last.since(began).as_secs_f64().max(0.001);
        (capacity, keys.into_iter().map(str::to_owned).collect())
    }

    /// Returns the webhooks received for these keys, after waiting up to `SETTLE_TIMEOUT` for all of them to
    /// arrive.
    fn wait_for_webhooks(&self, keys: &BTreeSet<&str>) -> WebhookResults {
        let mut webhooks = WebhookResults::default();
        poll(SETTLE_TIMEOUT, || {
            webhooks = WebhookResults::of(self.installation, keys);
            let is_complete = webhooks.first.len() >= keys.len();
            if !is_complete {
                std::thread::sleep(Duration::from_secs(1));
            }
            is_complete
        });
        webhooks
    }

    /// Resolves the alerts with these keys and returns how many there were.
    fn resolve(&self, keys: &BTreeSet<String>) -> usize {
        let context = self.installation.context();
        let routing_keys = &self.routing_keys;
        let remaining = Mutex::new(keys.iter());
        std::thread::scope(|scope| {
            for _ in 0..RESOLVERS {
                scope.spawn(|| {
                    let mut connection = Connection::open(&context.address).unwrap();
                    loop {
                        let Some(key) = remaining.lock().unwrap().next() else { return };
                        let body =
                            event(routing_key_for_event(routing_keys, key), "resolve", key).to_string();
                        let try_resolve = || {
                            let response =
                                connection.request("POST", "/v2/enqueue", "", Some(body.as_bytes()));
                            response.is_ok_and(|response| response.status == 202)
                        };
                        assert!(
                            poll(SETTLE_TIMEOUT, try_resolve),
                            "the resolve event for {key} was not accepted"
                        );
                    }
                });
            }
        });
        keys.len()
    }

    /// Causes the overload. Returns the extra events that were sent and the time at which the overload ended.
    fn cause_overload(&self, capacity: f64, due: usize) -> (Vec<Sent>, Timestamp) {
        match self.params.cause {
            OverloadCause::Jobs => {
                let started = self.clock.monotonic();
                let archived = || {
                    let closed =
                        status(&self.installation.servers[1]).map(|status| status.incidents.resolved);
                    closed.is_some_and(|closed| closed < due as u64 / 20)
                };
                // Wait for up to two phases, because overload protection deliberately slows the jobs down.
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

    /// Repeatedly reads all journals on every node.
    fn scan(&self) {
        let stop = AtomicBool::new(false);
        let query = format!("SELECT count(*) FROM {}.journal", self.installation.keyspace);
        let nodes: Vec<_> = NODES.map(|node| self.cluster.address(node)).collect();
        std::thread::scope(|scope| {
            for node in &nodes {
                for _ in 0..SCANS {
                    let stop = &stop;
                    let query = &query;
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
        (began, overload_began, ended): (Timestamp, Timestamp, Timestamp),
    ) -> ReplayResult {
        let accepted = first_accepted(sent);
        let webhooks = self.wait_for_webhooks(&accepted.keys().copied().collect());
        let page = |event: &Sent| {
            Some(webhooks.first.get(&event.key)?.since(accepted.get(event.key.as_str()).copied()?))
        };
        let sorted = |mut times: Vec<Duration>| {
            times.sort_unstable();
            times
        };
        let before = sent.iter().filter(|event| event.at >= began && event.at < overload_began);
        let usual = quantile(&sorted(before.filter_map(page).collect()), 0.99);
        let normal = NORMAL_MIN.max(usual * NORMAL_FACTOR);
        let abnormal = |event: &&Sent| !event.accepted() || page(event).is_none_or(|took| took > normal);
        let last = sent
            .iter()
            .filter(|event| event.at >= overload_began)
            .filter(abnormal)
            .map(|event| event.at)
            .max();
        // If latency is still abnormal at the end of the run, the recovery time is unknown.
        let end = sent.iter().map(|event| event.at).max().unwrap_or(ended);
        let recovery_time = last.map_or(Some(Duration::ZERO), |at| {
            (end.since(at) > Duration::from_secs(2)).then(|| at.since(ended))
        });
        let pages = sorted(sent.iter().filter_map(page).collect());
        let (accepted_events, rejected): (Vec<_>, Vec<_>) = sent.iter().partition(|event| event.accepted());
        let times = |events: &[&Sent]| events.iter().map(|event| event.at).collect::<Vec<_>>();
        let mut batches: Vec<_> =
            webhooks.decided.values().copied().filter(|at| (overload_began..ended).contains(at)).collect();
        batches.sort_unstable();
        ReplayResult {
            params: self.params,
            capacity,
            during: Intake::of(&times(&accepted_events), &times(&rejected), overload_began..ended),
            sent: sent.len(),
            accepted: accepted_events.len(),
            rejected: rejected.len(),
            rejections_p99: quantile(&sorted(rejected.iter().map(|event| event.took).collect()), 0.99),
            late: pages.iter().filter(|took| **took > self.params.cause.late_after()).count(),
            unnotified: accepted.keys().filter(|key| !webhooks.first.contains_key(**key)).count(),
            page_p99: quantile(&pages, 0.99),
            page_max: pages.last().copied().unwrap_or_default(),
            due,
            recovered_after: recovery_time,
            takeovers: self.installation.takeovers_since(overload_began).len(),
            batch_gap_max: batches.windows(2).map(|pair| pair[1].since(pair[0])).max().unwrap_or_default(),
            quiet: None,
        }
    }
}

impl ReplayResult {
    /// Whether the replay reproduced the impact of the outage: events were rejected, pages were late or missing, or
    /// the servers never recovered.
    pub fn had_impact(&self) -> bool {
        self.rejected > 0 || self.late > 0 || self.unnotified > 0 || self.recovered_after.is_none()
    }

    /// Returns the bounds that were exceeded. The bounds apply to runs with overload protection.
    pub fn violations(&self) -> Vec<String> {
        let mut violations = Vec::new();
        let mut check = |ok: bool, what: String| {
            if !ok {
                violations.push(what);
            }
        };
        check(self.accepted > 0, "nothing was accepted".to_owned());
        check(self.late + self.unnotified == 0, format!("{} late, {} untold", self.late, self.unnotified));
        check(
            self.recovered_after.is_some_and(|recovery_time| recovery_time < RECOVERY_MAX),
            "not back to normal within 60 s".to_owned(),
        );
        if self.params.cause == OverloadCause::Overload {
            let goodput = self.during.goodput;
            let minimum = self.capacity * 0.9;
            check(goodput >= minimum, format!("goodput {goodput:.0}, of {minimum:.0} at least"));
            check(self.rejected > 0, "nothing was refused: it was no overload".to_owned());
            let slow = Duration::from_millis(1500);
            check(
                self.rejections_p99 <= slow,
                format!("refusals took {} ms", self.rejections_p99.as_millis()),
            );
        } else {
            check(self.rejected == 0, format!("{} refused", self.rejected));
        }
        violations.extend(self.quiet.iter().flat_map(QuietResult::violations));
        violations
    }
}

impl fmt::Display for ReplayResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ReplayParams { cause, controls, .. } = self.params;
        let controls = if controls { "on" } else { "off" };
        let recovery_time = self
            .recovered_after
            .map_or("never".to_owned(), |recovery_time| format!("{:.1} s", recovery_time.as_secs_f64()));
        write!(
            f,
            "{cause:?}, controls {controls}: capacity {:.0} pages/s; during the overload: offered {:.0}/s, accepted \
             {:.0}/s, {:.1} % refused; whole run: {} sent, {:.1} % refused (p99 after {} ms), {:.1} % of pages later \
             than {} s, {} untold; pages p99 {:.1} s, worst {:.1} s; {} incidents to archive; normal again after {recovery_time}",
            self.capacity,
            self.during.offered,
            self.during.goodput,
            self.during.rejected_percent,
            self.sent,
            percent(self.rejected, self.sent),
            self.rejections_p99.as_millis(),
            percent(self.late, self.accepted),
            cause.late_after().as_secs(),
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

//! This process's status, kept up to date for `GET /health`, `/status` and the metrics.

mod failing_channels;
mod health;
pub(crate) mod internal_service;
pub(crate) mod liveness_file;
pub(crate) mod load;
pub(crate) mod local_monitor_host;
pub(crate) mod metrics;
mod outages;
pub(crate) mod peers;
mod receivers;
pub(crate) mod recorder;
pub(crate) mod unrecorded;

use std::sync::Arc;
use std::time::Duration;

use pd_base::clock::SharedClock;
use pd_base::config::{StoreUrl, Stores};
use pd_base::mutex::Mutex;
use pd_base::time::Timestamp;
use pd_channels::Transports;
use pd_domain::format;
use pd_domain::notification::limits::CLOCK_SKEW_MAX;
use pd_pipeline::buffer::Buffer;
use pd_pipeline::drill::plan::InjectedFault;
use pd_pipeline::incidents::Incidents;
use pd_pipeline::notify::metrics::Metrics;
use pd_pipeline::notify::stage::Notify;
use pd_pipeline::pacer::{self, Statuses};
use pd_pipeline::self_monitor::resource_health::{Condition, ResourceHealth};
use pd_pipeline::stage::{self, Handle, WorkKind};
use pd_store::shared::Database;
use pd_wire::status::{Job, OVERDUE_SECONDS, Process, ProcessReport, Safeguards, Stage, Store, StoreNode};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::stores::StoreKind;
use crate::config::Config;
use crate::startup::file_permissions::PrivateFiles;
use crate::status::failing_channels::FailingChannels;
use crate::status::load::Load;
use crate::stores::clusters::Cluster;

/// Interval between status updates.
const UPDATE_INTERVAL: Duration = Duration::from_secs(1);

/// The inputs from which the status is computed.
pub(super) struct StatusSources {
    pub(super) incidents: Handle<Incidents>,
    pub(super) notify: Handle<Notify>,
    /// The reason that events are not being accepted, if any.
    pub(super) intake_problem: watch::Receiver<Option<String>>,
    pub(super) buffer: Option<Buffer>,
    pub(super) scheduled: watch::Receiver<Statuses>,
    pub(super) load: Load,
    pub(super) transports: Arc<Transports>,
    pub(super) clock: SharedClock,
    pub(super) node: String,
    pub(super) process: String,
    pub(super) started_at: Timestamp,
    pub(super) stores: Stores,
    pub(super) private_files: PrivateFiles,
    pub(super) kind: StoreKind,
    pub(super) peers: watch::Receiver<Arc<Vec<ProcessReport>>>,
    /// The reason that this process cannot do all of its work, if any.
    pub(super) problem: watch::Receiver<Option<String>>,
    /// The current epoch. No notification is sent until it is set.
    pub(super) epoch: watch::Receiver<Option<u32>>,
    /// When the current store errors or overdue work were first seen, in monotonic time.
    pub(super) stalled_since: Mutex<Option<Duration>>,
    pub(super) messages: Arc<Metrics>,
    pub(super) failing_channels: Mutex<FailingChannels>,
    pub(super) accepting_since: Mutex<Option<Timestamp>>,
    /// The fault that a drill is currently injecting.
    pub(super) active_fault: watch::Receiver<Option<InjectedFault>>,
    /// Resource health. Each part is updated by the task responsible for that resource.
    pub(super) resource_health: watch::Sender<ResourceHealth>,
    /// The configuration in effect: the one loaded at startup, plus any changes applied by reloads.
    pub(super) config: watch::Sender<Arc<Config>>,
    /// A hint about how the configuration file differs from `config`, as of the last reload.
    pub(super) reload_hint: watch::Sender<Option<String>>,
    pub(super) shutdown: CancellationToken,
}

impl StatusSources {
    pub(super) fn process_status(&self) -> Process {
        let now = self.clock.now();
        let backlogs = self.receiver_backlogs(now);
        let mut notify = stage_status("notify", &self.notify.status.borrow(), now);
        for backlog in &backlogs {
            let age = now.since(backlog.oldest_due).as_secs_f64();
            notify.oldest_undone_seconds = notify.oldest_undone_seconds.max(age);
            notify.backlog += backlog.notifications as u64;
        }
        let stages = vec![stage_status("incidents", &self.incidents.status.borrow(), now), notify];
        let intake_problem = self.intake_problem.borrow().clone();
        let health = self.health();
        let late = stages.iter().filter(|stage| stage.oldest_undone_seconds > OVERDUE_SECONDS);
        let mut hints: Vec<String> = late
            .map(|stage| format!("the {} stage is {:.0} s behind", stage.name, stage.oldest_undone_seconds))
            .collect();
        hints.extend(self.receiver_hints(&backlogs, now));
        hints.extend(self.problem.borrow().clone());
        hints.extend(self.reload_hint.borrow().clone());
        hints.extend(
            self.active_fault
                .borrow()
                .as_ref()
                .map(|fault| format!("a drill is running: {}", fault.description())),
        );
        hints.extend(self.private_files.warnings());
        hints.extend(self.clock_hint());
        hints.extend(self.buffer_hint());
        hints.extend(peers::duplicate_name_hint(&self.peers.borrow(), &self.node));
        hints.extend(self.load.connections.hint(self.clock.monotonic()));
        for (_, condition) in self.resource_health.borrow().conditions(&self.node, now) {
            if let Condition::Problem(_, summary) = condition {
                hints.push(summary);
            }
        }
        // Omit these hints during an outage, because they would only repeat the cause of the outage.
        if health.ready {
            hints.extend(self.failed_jobs());
            hints.extend(self.incidents.status.borrow().blocked.clone());
            hints.extend(self.notify.status.borrow().blocked.clone());
            hints.dedup();
        }
        hints.retain(|hint| !health.why_not.contains(hint));
        let accepting_since = self.accepting_since(now);
        Process {
            health,
            accepts_events: accepting_since.is_some(),
            accepting_since: accepting_since.map(Timestamp::to_iso_millis),
            has_exited: false,
            version: env!("CARGO_PKG_VERSION").to_owned(),
            newest_format: format::NEWEST,
            node: self.node.clone(),
            process: self.process.clone(),
            started_at: self.started_at.to_iso(),
            stages,
            stores: self.stores(intake_problem.as_ref()),
            load: self.load.status(),
            providers: self.transports.statuses(),
            jobs: self.scheduled.borrow().iter().map(|(name, status)| job_status(name, status)).collect(),
            hints,
            safeguards: Some(self.safeguards()),
            buffer: self.buffer.as_ref().map(Buffer::status),
        }
    }

    fn safeguards(&self) -> Safeguards {
        let config = self.config.borrow();
        let resource_health = self.resource_health.borrow();
        let watch = &config.watch;
        let has_files = matches!(self.kind, StoreKind::Files(_));
        let expiries = resource_health
            .certificates
            .iter()
            .map(|certificate| certificate.validity.map(|validity| validity.end));
        Safeguards {
            has_heartbeat: watch.heartbeat.is_some(),
            compares_clock: !has_files || watch.heartbeat.is_some() || watch.clock_url.is_some(),
            makes_backups: Some(config.backup.is_some()),
            last_backup_at: resource_health
                .backups
                .as_ref()
                .and_then(|backups| backups.latest_at)
                .map(Timestamp::to_iso),
            certificate_until: expiries.min().flatten().map(Timestamp::to_iso),
        }
    }

    fn buffer_hint(&self) -> Option<String> {
        let buffer = self.buffer.as_ref()?;
        if let Some(error) = buffer.disk_error() {
            return Some(format!("cannot write to the outage buffer: {error}"));
        }
        let unreachable = self.peers.borrow().iter().find_map(|report| {
            let peer = &report.process;
            let is_running = peer.health.ready && peers::is_recent(report, self.clock.now());
            let error = buffer.peers().error(&peer.node).filter(|_| is_running)?;
            Some(format!("cannot reach {} at {error}; if it is running, check its `[buffer] peer_url`, or both servers will page during a database outage", peer.node))
        });
        if unreachable.is_some() {
            return unreachable;
        }
        // Without the database, there are no recent reports that tell which servers are running.
        let missing = buffer.peers().unreachable().join(", ");
        if buffer.mode().is_cut_off() && !missing.is_empty() {
            return Some(format!(
                "cannot reach {missing}; incidents and responses from there may be missing here"
            ));
        }
        let needs_upgrade = buffer.settings().is_enabled
            && !buffer.is_usable()
            && buffer.last_known_state().account.is_some();
        needs_upgrade.then(|| "the outage buffer is inactive until you run `pd store upgrade`".to_owned())
    }

    /// Returns a hint if this process's clock is so skewed that it lets other processes take over work first.
    fn clock_hint(&self) -> Option<String> {
        let databases = self.kind.databases();
        let ahead = databases.iter().filter_map(Database::ahead_ms);
        let worst = ahead.max_by_key(|ahead| ahead.unsigned_abs())?;
        let skew = Duration::from_millis(worst.unsigned_abs());
        let side = if worst < 0 { "ahead of" } else { "behind" };
        (skew > CLOCK_SKEW_MAX).then(|| {
            let skew = skew.as_secs_f64();
            format!("this machine's clock is {skew:.1} s {side} the database's: other servers take priority")
        })
    }

    /// Returns a hint for each background job whose last run failed.
    fn failed_jobs(&self) -> Vec<String> {
        let scheduled = self.scheduled.borrow();
        let failed = scheduled.iter().filter_map(|(job, status)| Some((job, status.failure.as_ref()?)));
        failed
            .map(|(job, reason)| {
                format!("background job `{job}` failed on its last run and will be retried: {reason}")
            })
            .collect()
    }

    fn stores(&self, intake_problem: Option<&String>) -> Vec<Store> {
        let store = |(name, url): (&str, &StoreUrl)| {
            let error = match name {
                "doors" => intake_problem.cloned(),
                "incidents" => self.incidents.status.borrow().blocked.clone(),
                "notify" => self.notify.status.borrow().blocked.clone(),
                _ => None,
            };
            let shared = self.cluster(name);
            Store {
                name: name.to_owned(),
                url: url.to_string(),
                error: error.or(shared.error.clone()),
                ..shared
            }
        };
        self.stores.all().into_iter().map(store).collect()
    }

    /// Returns the status of the shared store that is used for `usage`.
    fn cluster(&self, usage: &str) -> Store {
        let used = self.kind.clusters().iter().find(|cluster| cluster.uses.contains(&usage));
        used.map(cluster_status).unwrap_or_default()
    }

    /// Keeps `publish` up to date until shutdown.
    pub(super) async fn run(self: Arc<Self>, publish: watch::Sender<Arc<Process>>) {
        for warning in self.private_files.warnings() {
            tracing::warn!("{warning}");
        }
        while !self.shutdown.is_cancelled() {
            for provider in self.peers.borrow().iter().flat_map(|peer| &peer.process.providers) {
                self.transports.note_peer_status(provider);
            }
            let current = self.process_status();
            publish.send_if_modified(|published| {
                if published.health.ready != current.health.ready {
                    match current.health.why_not.first() {
                        Some(reason) if self.can_buffer() && self.store_problem().is_some() => {
                            tracing::error!(reason, "this server cannot reach its database");
                        }
                        Some(reason) => tracing::error!(reason, "this server cannot page"),
                        None => tracing::info!("ready to page"),
                    }
                }
                let has_changed = **published != current;
                if has_changed {
                    *published = Arc::new(current);
                }
                has_changed
            });
            self.shutdown.run_until_cancelled(self.clock.sleep(UPDATE_INTERVAL)).await;
        }
    }
}

fn stage_status(name: &str, status: &stage::Status, now: Timestamp) -> Stage {
    Stage {
        name: name.to_owned(),
        position: status.next.0,
        oldest_undone_seconds: status.oldest_pending.map_or(0.0, |at| now.since(at).as_secs_f64()),
        backlog: status.waiting as u64,
        working: !status.stopped && status.works_on.as_ref().is_none_or(|duties| !duties.is_empty()),
        works_on: status.works_on.as_ref().map(|duties| duties.iter().map(work_kind_name).collect()),
        replica_age_seconds: status.followed_at.map(|at| now.since(at).as_secs_f64()),
        stopped: status.blocked.clone().filter(|_| status.stopped),
    }
}

fn job_status(name: &str, status: &pacer::Status) -> Job {
    Job {
        name: name.to_owned(),
        every_seconds: status.every.as_secs_f64(),
        rounds: status.rounds,
        steps: status.steps,
        round_steps: status.round_steps,
        last_step_at: status.stepped_at.map(Timestamp::to_iso_millis),
        last_step_seconds: status.step_took.as_secs_f64(),
        rest_seconds: status.rested.as_secs_f64(),
        next_round_at: status.next_round_at.map(Timestamp::to_iso_millis),
        waits_for: status.held.clone().or_else(|| status.waits_for.clone()),
        failure: status.failure.clone(),
    }
}

fn work_kind_name(kind: &WorkKind) -> String {
    match kind {
        WorkKind::Consuming => "consuming".to_owned(),
        WorkKind::Timers => "timers".to_owned(),
        WorkKind::Lane(channel) => format!("sending {channel}"),
    }
}

fn cluster_status(cluster: &Cluster) -> Store {
    match cluster.database() {
        None => Store { error: cluster.problem(), ..Store::default() },
        Some(Database::Cassandra(store)) => cassandra_status(&store),
        Some(Database::Postgres(store)) => {
            Store { error: store.problem(), primary: store.primary(), risk: store.risk(), ..Store::default() }
        }
    }
}

/// Returns a Cassandra store's status, including its nodes and how many more node failures it can tolerate.
fn cassandra_status(store: &pd_store::cassandra::Store) -> Store {
    let report = store.report();
    let nodes = report.nodes.iter().map(|node| StoreNode {
        address: node.address.clone(),
        datacenter: node.datacenter.clone(),
        up: node.info.is_some(),
        version: node.info.as_ref().map(|info| info.version.clone()),
        ahead_ms: node.info.as_ref().map(|info| info.ahead_ms),
    });
    // A single-node cluster reports no margin (the number of tolerable node failures), so also check that at least
    // one node is up.
    let is_any_up = report.nodes.is_empty() || report.nodes.iter().any(|node| node.info.is_some());
    let has_quorum = is_any_up && report.margin().is_none_or(|margin| margin >= 0);
    let risk = store.risks(&report).next().map(|(node, risk)| format!("node {}: {risk}", node.address));
    Store {
        error: (!has_quorum).then(|| "too few nodes are reachable for a quorum".to_owned()),
        risk,
        margin: report.margin(),
        nodes: nodes.collect(),
        ..Store::default()
    }
}

//! The status of a process and of the whole installation. This is a `pd` extension to the PagerDuty API.

use std::time::Duration;

use pd_base::time::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::buffer::Buffer;
use super::rest::envelope::named;
use super::tolerant::or_default;

/// The age, in seconds, at which a stage's oldest pending work is overdue.
pub const OVERDUE_SECONDS: f64 = 30.0;

/// Pending work older than this counts as a backlog. A failover or a short burst stays below this threshold.
pub const BACKLOG_AGE: Duration = Duration::from_secs(5);

/// A server whose last report is older than this is considered down. Servers report four times per minute.
const REPORT_AGE_MAX: Duration = Duration::from_secs(60);

/// The response header that a server sets when it could not check the store for newer data. The value is the age of
/// the returned data, in seconds.
pub const STALE_HEADER: &str = "pd-stale-seconds";

/// The response header that a server sets to `true` when the event is so far stored only in its outage buffer.
pub const BUFFERED_HEADER: &str = "pd-buffered";

/// The result of `GET /health`, which reports whether the server can page.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Health {
    /// Whether the server can page. By default, `GET /health` returns 200 if it can and 503 if it cannot.
    pub ready: bool,
    /// The reasons why the server cannot page, each with a suggested fix. Empty if the server is ready.
    pub why_not: Vec<String>,
}

/// Status of one process.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Process {
    #[serde(flatten)]
    pub health: Health,
    /// Whether the server is storing events, even if only other servers can page for them. Older servers
    /// omit it.
    pub accepts_events: bool,
    /// The start of the current uninterrupted period of accepting events, in ISO 8601 format.
    pub accepting_since: Option<String>,
    /// Whether this is the server's final report, written during a clean shutdown.
    pub has_exited: bool,
    pub version: String,
    /// The newest storage format that the server supports. 0 for the first release, which does not report it.
    pub newest_format: u16,
    pub node: String,
    /// The ID of the server process, which changes on every start.
    pub process: String,
    /// When the process started, in ISO 8601 format.
    pub started_at: String,
    pub stages: Vec<Stage>,
    pub stores: Vec<Store>,
    pub load: Load,
    pub jobs: Vec<Job>,
    /// The status of each notification provider.
    pub providers: Vec<Provider>,
    /// Problems that need attention but do not prevent the server from paging.
    pub hints: Vec<String>,
    /// Null if the server runs a version that does not report safeguards.
    pub safeguards: Option<Safeguards>,
    /// The server's outage buffer. Null if it has none.
    pub buffer: Option<Buffer>,
}

/// A server's safeguards against failures that it cannot page anyone about.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Safeguards {
    /// Whether the server sends heartbeats to an external monitor, which can detect that it is down.
    pub has_heartbeat: bool,
    /// Whether the server checks its clock against an external source.
    pub compares_clock: bool,
    /// Whether backups are scheduled. Null if the server does not report it.
    pub makes_backups: Option<bool>,
    /// When the most recent backup was made, in ISO 8601 format.
    pub last_backup_at: Option<String>,
    /// The earliest expiration time of the server's TLS certificates, in ISO 8601 format.
    pub certificate_until: Option<String>,
}

/// The `channel` of a [`Provider`] entry that reports outdated chat channels or user groups, rather than failed pages.
pub const CHAT_CHANNEL: &str = "chat";

impl Process {
    /// Returns the providers that have a problem, which names this server. It may no longer be the one that sends.
    fn provider_problems(&self) -> impl Iterator<Item = Provider> {
        self.providers.iter().filter_map(|provider| {
            let problem = format!("{} (reported by {})", provider.problem.as_ref()?, self.node);
            Some(Provider { problem: Some(problem), ..provider.clone() })
        })
    }
}

/// A notification provider, such as an SMTP relay or Twilio.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Provider {
    /// The notification channel, such as `email` or `sms`.
    pub channel: String,
    /// The provider's name in the server configuration.
    pub name: String,
    /// Why the provider did not accept the most recent notification, or null if there is no known problem.
    #[serde(default)]
    pub problem: Option<String>,
    /// How an administrator can fix the problem. Null if the problem is temporary or no fix is known.
    #[serde(default)]
    pub todo: Option<String>,
    /// If the problem is known from a delivery report, when that report was received.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reported_at: Option<String>,
}

/// The progress of one stage of the processing pipeline.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "PipelineStage")]
pub struct Stage {
    /// The name of the stage, such as `incidents`, `notify` or `archive`.
    pub name: String,
    /// The position of the next entry in the stage's append-only log.
    pub position: u64,
    /// The age of the oldest pending work in seconds, or 0 if nothing is pending.
    pub oldest_undone_seconds: f64,
    /// The number of events, commands and other inputs that the stage has read but not yet processed. For `notify`,
    /// this includes notifications that are queued behind a slow receiver.
    pub backlog: u64,
    /// Whether this server is actively running the stage, as opposed to only replicating its state.
    pub working: bool,
    /// The tasks that this server performs in a cluster, such as `consuming`, `timers` or `sending email`.
    /// Null for a standalone server, which performs all of them.
    #[serde(default)]
    pub works_on: Option<Vec<String>>,
    /// An upper bound on this server's replication lag, in seconds. Null for a standalone server.
    #[serde(default)]
    pub replica_age_seconds: Option<f64>,
    /// Why the stage has stopped, or null if it is running.
    #[serde(default)]
    pub stopped: Option<String>,
}

/// The state of a server's intake queue, and whether the server is overloaded.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Load {
    /// `none`, `busy` (reads are throttled) or `overloaded` (events are being throttled, or are about to be).
    pub pressure: String,
    /// The number of events that are waiting to be stored.
    pub waiting: u64,
    /// The current limit on `waiting`.
    pub waiting_max: u64,
    /// The total size of the events that are waiting to be stored, in bytes.
    pub waiting_bytes: u64,
    /// The current limit on `waiting_bytes`.
    pub waiting_bytes_max: u64,
    /// The number of stored events that have not been processed yet, or 0 if this is not measured.
    #[serde(default)]
    pub undone: u64,
    /// The limit on `undone`, or 0 if it is not measured.
    #[serde(default)]
    pub undone_max: u64,
    /// The throughput in events stored per second, measured while events are waiting.
    pub per_second: f64,
    /// The number of events that were throttled because of overload since the process started.
    pub refused: u64,
    /// The number of events that were not stored because the client had disconnected or had already been
    /// asked to retry.
    pub dropped: u64,
    /// The current database write latency in seconds, or null if there were no recent writes.
    #[serde(default)]
    pub append_seconds: Option<f64>,
    /// The typical database write latency in seconds, or null if there have been no writes yet.
    #[serde(default)]
    pub usual_append_seconds: Option<f64>,
}

/// The status of a background job. Each run is called a round, and is divided into steps.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Job {
    pub name: String,
    /// The interval between rounds, in seconds.
    pub every_seconds: f64,
    /// Successful rounds since the process started.
    pub rounds: u64,
    /// The number of steps completed since the process started.
    pub steps: u64,
    /// The number of steps completed in the current or most recent round.
    pub round_steps: u64,
    /// When the most recent step ran, in ISO 8601 format. Null if no step has run yet.
    #[serde(default)]
    pub last_step_at: Option<String>,
    pub last_step_seconds: f64,
    /// How long the job paused after the most recent step to limit database load, in seconds.
    pub rest_seconds: f64,
    /// When the next round starts, in ISO 8601 format. Null while a round is running.
    #[serde(default)]
    pub next_round_at: Option<String>,
    /// Why the job is waiting even though it has work to do. Null if it is running or has no work.
    #[serde(default)]
    pub waits_for: Option<String>,
    /// Why the most recent round failed, or null if it did not fail.
    #[serde(default)]
    pub failure: Option<String>,
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Store {
    /// What the store holds: `doors` (incoming events and commands), `incidents`, `notify` or `archive`.
    pub name: String,
    /// The store's URL, without passwords.
    pub url: String,
    /// The store's current error, or null if it is healthy.
    #[serde(default)]
    pub error: Option<String>,
    /// How many more nodes can fail, in the worst case, before the store loses quorum. Null if the store is
    /// not a cluster or the number is unknown.
    #[serde(default)]
    pub margin: Option<i64>,
    /// The nodes of the cluster. Empty if the store is not a cluster.
    #[serde(default)]
    pub nodes: Vec<StoreNode>,
    /// The PostgreSQL host that is currently in use.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub primary: Option<String>,
    /// Why accepted events are less durable than the server configuration requires.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub risk: Option<String>,
}

/// A node of a database cluster.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct StoreNode {
    pub address: String,
    pub datacenter: String,
    /// Whether the node responded to the most recent health check.
    pub up: bool,
    /// The node's database version, or null if unknown.
    #[serde(default)]
    pub version: Option<String>,
    /// How far the node's clock is ahead of this server's, in milliseconds. Null if unknown.
    #[serde(default)]
    pub ahead_ms: Option<i64>,
}

/// The most recent status report from one server in the installation.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct ProcessReport {
    #[serde(flatten, deserialize_with = "or_default")]
    pub process: Process,
    /// When the server made this report, in ISO 8601 format.
    pub told_at: String,
}

/// The result of `GET /status`, which contains this server's status and its view of the whole installation.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Status {
    #[serde(flatten, deserialize_with = "or_default")]
    pub process: Process,
    /// The current time on the server's clock, in ISO 8601 format with milliseconds.
    pub now: String,
    pub incidents: IncidentCounts,
    /// The storage format version that the installation uses.
    pub format: u16,
    /// All servers in the installation, including this one. Empty for a standalone server.
    pub processes: Vec<ProcessReport>,
    /// The intake logs that are being processed.
    pub doors: Vec<Door>,
    pub quarantine: Quarantine,
}

named! { Status: "status", "statuses"; }

impl Process {
    /// Whether the process uses PostgreSQL or Cassandra, which it can share with other servers.
    pub fn shares_store(&self) -> bool {
        self.stages.iter().any(|stage| stage.works_on.is_some())
    }
}

impl ProcessReport {
    /// Returns the time since the last report, if the server has missed several reports without shutting down
    /// cleanly.
    pub fn downtime(&self, now: Timestamp) -> Option<Duration> {
        let age = now.since(Timestamp::parse(&self.told_at)?);
        (age > REPORT_AGE_MAX && !self.process.has_exited).then_some(age)
    }
}

impl Status {
    /// The newest storage format that any running server supports.
    pub fn target_format(&self) -> u16 {
        let formats = running(&self.processes, self.time()).map(|process| process.newest_format);
        // The first release does not report a format, so treat 0 as format 1.
        formats.fold(self.process.newest_format.max(1), u16::max)
    }

    /// Whether the data is in an older format than some running server supports.
    pub fn is_upgrade_pending(&self) -> bool {
        self.format.max(1) < self.target_format()
    }

    /// Whether `processes` is up to date. Servers exchange their reports through the store, so the list is stale
    /// while the store is down.
    pub fn has_current_peers(&self) -> bool {
        self.process.health.ready || self.process.stores.iter().all(|store| store.error.is_none())
    }

    /// Returns this server's providers, merged with the provider problems that other servers report. The merge is
    /// needed because only the server that sends through a provider notices that it is failing.
    pub fn providers(&self) -> Vec<Provider> {
        let mut providers = self.process.providers.clone();
        let others = running(&self.processes, self.time())
            .filter(|process| !process.has_exited && process.node != self.process.node);
        for reported in others.flat_map(Process::provider_problems) {
            let known = providers
                .iter_mut()
                .find(|known| known.channel == reported.channel && known.name == reported.name);
            match known {
                Some(known) if known.problem.is_none() => *known = reported,
                Some(_) => {}
                None => providers.push(reported),
            }
        }
        providers
    }

    /// Returns the reason why `pd store upgrade` would fail, if there is one.
    pub fn upgrade_blocker(&self) -> Option<String> {
        upgrade_blocker(self.target_format(), &self.processes, self.time())
    }

    /// The time on the server's clock.
    pub fn time(&self) -> Timestamp {
        Timestamp::parse(&self.now).unwrap_or(Timestamp::EPOCH)
    }
}

/// Checks that every running server can read the given storage format. Returns an error message listing the servers
/// that cannot, or `None` if there are no such servers.
pub fn upgrade_blocker(format: u16, reports: &[ProcessReport], now: Timestamp) -> Option<String> {
    let outdated = running(reports, now).filter(|process| process.newest_format.max(1) < format);
    let nodes: Vec<String> =
        outdated.map(|process| format!("{} ({})", process.node, process.version)).collect();
    if nodes.is_empty() {
        return None;
    }
    Some(format!(
        "upgrade the servers that cannot read storage format {format}: {}. A server that was shut down is ignored \
         after ten minutes",
        nodes.join(", ")
    ))
}

/// Returns the servers that may still be running, meaning those that reported in the last ten minutes. The cutoff
/// is deliberately generous: a format upgrade cannot be undone, so it must not overlook a live server.
fn running(reports: &[ProcessReport], now: Timestamp) -> impl Iterator<Item = &Process> {
    reports
        .iter()
        .filter(move |report| {
            Timestamp::parse(&report.told_at).is_none_or(|at| now.since(at) < Duration::from_mins(10))
        })
        .map(|report| &report.process)
}

/// The body of `PUT /format`, which sets the storage format version that the installation uses from now on.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct Format {
    pub version: u16,
}

named! { Format: "format", "formats"; }

/// Incident counts. Except for `opened`, they exclude archived incidents.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct IncidentCounts {
    pub triggered: u64,
    pub acknowledged: u64,
    /// The number of open incidents that are held and are not paging anyone.
    #[serde(default)]
    pub held: u64,
    /// The number of triggered incidents with high urgency that have reached nobody.
    #[serde(default)]
    pub unreached: u64,
    /// The number of resolved incidents that have not been archived yet.
    pub resolved: u64,
    /// The total number of incidents ever opened.
    pub opened: u64,
}

/// An intake log, where one server process stores incoming events and commands before they are processed.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "IntakeLog")]
pub struct Door {
    pub door: String,
    /// The ID of the server process that opened the log.
    pub process: String,
    /// When the log was opened, in ISO 8601 format.
    pub opened_at: String,
}

/// Events and commands that were quarantined because processing them failed.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Quarantine {
    /// The total number of events and commands ever quarantined.
    pub total: u64,
    /// The 10 most recent entries, newest first.
    #[serde(default)]
    pub last: Vec<Quarantined>,
}

/// An event or command that was quarantined because processing it failed.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Quarantined {
    /// The storage address, which consists of the intake log's ID, a position and an index.
    pub address: String,
    /// Whether the entry is a command rather than an event.
    pub command: bool,
    pub reason: String,
    /// When the entry was quarantined, in ISO 8601 format.
    pub at: String,
}

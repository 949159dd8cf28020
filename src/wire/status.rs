//! Status of a process and of the installation; an addition of `pd`.

use std::time::Duration;

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::rest::envelope::named;
use super::tolerant::or_default;

/// Age from which the oldest work of a stage is overdue.
pub const OVERDUE_SECONDS: f64 = 30.0;

/// A server reports four times per minute.
const REPORT_AGE_MAX: Duration = Duration::from_secs(60);

/// Marks a response from a server that could not check the store for newer data. The value is the data's age in seconds.
pub const STALE_HEADER: &str = "pd-stale-seconds";

/// `GET /health`: whether the server can page.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Health {
    /// The status code is 200 if true, 503 if not.
    pub ready: bool,
    /// What prevents it, each with what to do about it; empty if nothing does.
    pub why_not: Vec<String>,
}

/// Status of one process.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Process {
    #[serde(flatten)]
    pub health: Health,
    /// Whether it stores events, even if only other servers can page for them. Reported since 0.4.0.
    pub accepts_events: bool,
    /// Whether this is its last report, written during a clean shutdown.
    pub has_exited: bool,
    pub version: String,
    /// Newest format of stored data that it supports; 0: the first release, which does not report it.
    pub newest_format: u16,
    pub node: String,
    /// Id of the process, new at every start.
    pub process: String,
    /// ISO 8601.
    pub started_at: String,
    pub stages: Vec<Stage>,
    pub stores: Vec<Store>,
    pub load: Load,
    pub jobs: Vec<Job>,
    /// Those that send messages.
    pub providers: Vec<Provider>,
    /// Problems that need attention although the process is ready.
    pub hints: Vec<String>,
    /// Null: a release that does not report them.
    pub safeguards: Option<Safeguards>,
}

/// What a process has against failures that it cannot page for itself.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Safeguards {
    /// Whether another system would miss it.
    pub has_heartbeat: bool,
    /// Whether its clock is compared with another.
    pub compares_clock: bool,
    /// Null on Cassandra before 0.4.0.
    pub makes_backups: Option<bool>,
    /// ISO 8601, like the next.
    pub last_backup_at: Option<String>,
    /// When the first of its certificates ends.
    pub certificate_until: Option<String>,
}

/// A provider of messages, such as a mail relay or Twilio.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Provider {
    /// `email`, `sms`, …
    pub channel: String,
    /// As in the configuration.
    pub name: String,
    /// Why it did not accept the last message; null: no problem is known.
    #[serde(default)]
    pub problem: Option<String>,
    /// What an administrator has to change; null: waiting helps, or nothing is known.
    #[serde(default)]
    pub todo: Option<String>,
}

/// Progress of a stage.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Stage {
    /// `incidents`, `notify`, `archive`, …
    pub name: String,
    /// The next slot of its journal.
    pub position: u64,
    /// Age of the oldest pending work, in seconds; 0: nothing is pending.
    pub oldest_undone_seconds: f64,
    /// Number of inputs that are known to wait.
    pub backlog: u64,
    /// Whether this process appends, rather than follows.
    pub working: bool,
    /// What this process does, of several: `consuming`, `timers`, `sending email`, …; null: it is the only one, and
    /// does everything.
    #[serde(default)]
    pub works_on: Option<Vec<String>>,
    /// Maximum age of its replica in seconds; null: this process is the only one.
    #[serde(default)]
    pub replica_age_seconds: Option<f64>,
    /// Why it has stopped; null: it has not.
    #[serde(default)]
    pub stopped: Option<String>,
}

/// The intake queue, and the overload of the process.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Load {
    /// `none`, `busy` (reads are limited) or `overloaded` (events are refused, or nearly).
    pub pressure: String,
    /// Events that wait to be stored, and their current limit.
    pub waiting: u64,
    pub waiting_max: u64,
    /// The same in bytes.
    pub waiting_bytes: u64,
    pub waiting_bytes_max: u64,
    /// Stored events that the stages have not processed, and their limit; both 0 if not measured.
    #[serde(default)]
    pub undone: u64,
    #[serde(default)]
    pub undone_max: u64,
    /// Events stored per second, while any are waiting.
    pub per_second: f64,
    /// Events refused for overload since the process started.
    pub refused: u64,
    /// Events that were not stored because their senders had disconnected, or were told to retry.
    pub dropped: u64,
    /// Current duration of an append; null: there was none lately.
    #[serde(default)]
    pub append_seconds: Option<f64>,
    /// Usual duration of an append; null: there was none yet.
    #[serde(default)]
    pub usual_append_seconds: Option<f64>,
}

/// Status of a background job.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Job {
    pub name: String,
    /// The pause between two rounds, in seconds.
    pub every_seconds: f64,
    /// Successful rounds since the process started.
    pub rounds: u64,
    /// Steps since the process started.
    pub steps: u64,
    /// Steps of the current round, or of the last one.
    pub round_steps: u64,
    /// ISO 8601; null: there was none.
    #[serde(default)]
    pub last_step_at: Option<String>,
    pub last_step_seconds: f64,
    /// How long the store rested after the last step.
    pub rest_seconds: f64,
    /// ISO 8601; null: a round is running.
    #[serde(default)]
    pub next_round_at: Option<String>,
    /// Why it is idle although there is work to do; null: there is none, or it works.
    #[serde(default)]
    pub waits_for: Option<String>,
    /// Why its last round failed; null: it did not.
    #[serde(default)]
    pub failure: Option<String>,
}

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Store {
    /// What it is used for: `doors`, `incidents`, `notify`, `archive`.
    pub name: String,
    /// Without passwords.
    pub url: String,
    /// What is wrong with it; null: nothing.
    #[serde(default)]
    pub error: Option<String>,
    /// Number of further nodes, whichever they are, that may fail before the store stops; null: it is not a cluster, or
    /// the number is unknown.
    #[serde(default)]
    pub margin: Option<i64>,
    /// Empty if it is not a cluster.
    #[serde(default)]
    pub nodes: Vec<StoreNode>,
    /// The host of PostgreSQL that is in use.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub primary: Option<String>,
    /// Why what it accepts is less safe than was declared.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub risk: Option<String>,
}

/// A node of a store's cluster.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct StoreNode {
    pub address: String,
    pub datacenter: String,
    /// Whether it answered the last check.
    pub up: bool,
    /// Its release; null: unknown.
    #[serde(default)]
    pub version: Option<String>,
    /// Milliseconds that its clock is ahead of this process's; null: unknown.
    #[serde(default)]
    pub ahead_ms: Option<i64>,
}

/// A process of the installation, as it last reported itself.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ProcessReport {
    #[serde(flatten, deserialize_with = "or_default")]
    pub process: Process,
    /// When it reported, ISO 8601.
    pub told_at: String,
}

/// `GET /status`: the process, and what its replica of the installation shows.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Status {
    #[serde(flatten, deserialize_with = "or_default")]
    pub process: Process,
    /// The process's clock, ISO 8601 with milliseconds.
    pub now: String,
    pub incidents: IncidentCounts,
    /// The format of stored data that the installation uses.
    pub format: u16,
    /// All processes of the installation, this one included; empty where there can only be one.
    pub processes: Vec<ProcessReport>,
    /// Doors that are consumed.
    pub doors: Vec<Door>,
    pub quarantine: Quarantine,
}

named! { Status: "status", "statuses"; }

impl Process {
    /// Whether it runs on PostgreSQL or Cassandra, where there can be other servers.
    pub fn shares_store(&self) -> bool {
        self.stages.iter().any(|stage| stage.works_on.is_some())
    }
}

impl ProcessReport {
    /// The time since the last report, if the server has missed several without a clean shutdown.
    pub fn downtime(&self, now: Timestamp) -> Option<Duration> {
        let age = now.since(Timestamp::parse(&self.told_at)?);
        (age > REPORT_AGE_MAX && !self.process.has_exited).then_some(age)
    }
}

impl Status {
    /// The newest storage format that any running server supports.
    pub fn target_format(&self) -> u16 {
        let formats = running(&self.processes, self.time()).map(|process| process.newest_format);
        // The first release reports no format.
        formats.fold(self.process.newest_format.max(1), u16::max)
    }

    /// Whether the data is in an older format than some running server supports.
    pub fn is_upgrade_pending(&self) -> bool {
        self.format.max(1) < self.target_format()
    }

    /// The servers exchange their reports through the store, so `processes` is out of date while that is down.
    pub fn has_current_peers(&self) -> bool {
        self.process.health.ready || self.process.stores.iter().all(|store| store.error.is_none())
    }

    /// Why `pd store upgrade` would fail.
    pub fn upgrade_blocker(&self) -> Option<String> {
        upgrade_blocker(self.target_format(), &self.processes, self.time())
    }

    /// The time on the server's clock.
    pub fn time(&self) -> Timestamp {
        Timestamp::parse(&self.now).unwrap_or(Timestamp::EPOCH)
    }
}

/// Names the servers that cannot read a storage format, if there are any.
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

/// The servers that may still be running. The limit is generous, because a format upgrade cannot be undone.
fn running(reports: &[ProcessReport], now: Timestamp) -> impl Iterator<Item = &Process> {
    reports
        .iter()
        .filter(move |report| {
            Timestamp::parse(&report.told_at).is_none_or(|at| now.since(at) < Duration::from_mins(10))
        })
        .map(|report| &report.process)
}

/// `PUT /format`: the format of stored data that the installation uses from then on.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Format {
    pub version: u16,
}

named! { Format: "format", "formats"; }

/// Number of incidents outside the archive.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct IncidentCounts {
    pub triggered: u64,
    pub acknowledged: u64,
    /// Nobody is paged for the time being.
    #[serde(default)]
    pub held: u64,
    /// Resolved, and not yet in the archive.
    pub resolved: u64,
    /// Total number ever opened.
    pub opened: u64,
}

/// A door that the stages read.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Door {
    pub door: String,
    /// The process that opened it.
    pub process: String,
    /// ISO 8601.
    pub opened_at: String,
}

/// Inputs that the rules could not process.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Quarantine {
    /// Total number ever.
    pub total: u64,
    /// The last ones, newest first; at most 10.
    #[serde(default)]
    pub last: Vec<Quarantined>,
}

/// An input that the rules could not process.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Quarantined {
    /// Where it is kept: door, position and index.
    pub address: String,
    /// Whether it is a command rather than an event.
    pub command: bool,
    pub reason: String,
    /// ISO 8601.
    pub at: String,
}

//! Heartbeats: jobs and systems that are expected to report regularly.

use std::sync::Arc;
use std::time::Duration;

use pd_base::fields::present;
use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};
use strum::{IntoStaticStr, VariantArray};

use super::cron::Cron;
use crate::event::EventAddress;
use crate::event::routing_key::RoutingKey;
use crate::id::{HeartbeatId, ObjectId, ServiceId};
use crate::object::{Object, object_fields};
use crate::span::Span;

/// Longer details are cut.
pub const DETAIL_CHARS_MAX: usize = 1_024;
/// Minimum of the default grace period.
const DEFAULT_GRACE_MIN: Duration = Duration::from_secs(60);
/// Maximum offset between checks of heartbeats that are due at the same time.
const SPREAD_MAX: Duration = Duration::from_secs(30);
/// The default with a cron expression: a job pings when it ends, not when it starts.
const CRON_GRACE: Duration = Duration::from_secs(5 * 60);
/// A ping this long before a run counts for that run, since the job's clock may be ahead.
const EARLY_MAX: Duration = Duration::from_secs(10);
/// After a server starts or resumes, checks wait this long for it to report the outage and process stored pings.
const SETTLE_TIME: Duration = Duration::from_secs(15);
/// Checks never wait longer, so that a server in a crash loop cannot hold them back.
pub(crate) const CHECK_DELAY_MAX: Duration = Duration::from_secs(75);

/// When a heartbeat with this deadline is checked, if a server last started or resumed at `up_since`.
pub(crate) fn check_time(due_at: Timestamp, up_since: Timestamp) -> Timestamp {
    up_since.plus(SETTLE_TIME).clamp(due_at, due_at.plus(CHECK_DELAY_MAX))
}

/// A monitor that expects regular pings and opens an incident when one is missing.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Heartbeat {
    pub id: HeartbeatId,
    /// Gets the incident when a ping is missing.
    pub service: ServiceId,
    /// Unique, 1 to 255 characters.
    pub name: Arc<str>,
    /// Part of the address for pings, `/heartbeat/<key>`. It allows pings and nothing else.
    pub key: RoutingKey,
    /// Expected time between pings; zero with `cron`.
    pub period: Duration,
    /// When pings are expected, instead of a period.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cron: Option<Cron>,
    /// How late a ping may be.
    pub grace: Duration,
    /// Maximum time from a start ping to the end of the run; `None`: unlimited.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_runtime: Option<Duration>,
    /// A paused heartbeat accepts pings, and none is missed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub paused: bool,
    pub created_at: Timestamp,
    #[serde(default)]
    pub beat: HeartbeatState,
}

impl Object for Heartbeat {
    object_fields!(Kind::Heartbeat, id: HeartbeatId, name: name);

    fn references(&self) -> Vec<ObjectId> {
        vec![self.service.object_id()]
    }
}

impl Heartbeat {
    /// The default: a tenth of the period, at least a minute.
    pub fn default_grace(period: Duration) -> Duration {
        if period.is_zero() { CRON_GRACE } else { (period / 10).max(DEFAULT_GRACE_MIN) }
    }

    /// When the ping after one at `at` is overdue. It includes an offset that depends on the id, so that heartbeats
    /// which stop at the same time do not all open incidents at once.
    pub(crate) fn due_after(&self, at: Timestamp) -> Timestamp {
        let expected = match &self.cron {
            Some(cron) => cron.next_after(at.plus(EARLY_MAX)).unwrap_or(crate::on_call::schedule::TIME_MAX),
            None => at.plus(self.period),
        };
        expected.plus(self.grace).plus(self.check_offset())
    }

    /// When the next ping is overdue after one of this kind.
    pub(crate) fn due_after_ping(&self, kind: PingKind, at: Timestamp) -> Timestamp {
        match (kind, self.max_runtime) {
            (PingKind::Start, Some(runtime)) => at.plus(runtime),
            _ => self.due_after(at),
        }
    }

    /// The extended deadline, if the ping that was due at `due_at` may have been lost in this outage.
    pub(crate) fn deadline_after_outage(&self, due_at: Timestamp, outage: Span) -> Option<Timestamp> {
        if outage.start > due_at || outage.end <= self.earliest_expected(due_at) {
            return None;
        }
        // Otherwise a restart at the same time each day would hide a dead daily job forever.
        let is_brief = outage.end.since(outage.start) < self.grace && outage.end < due_at;
        if is_brief && self.beat.is_extended {
            return None;
        }
        Some(self.due_after(outage.end))
    }

    /// The earliest time at which the ping with this deadline would normally arrive.
    fn earliest_expected(&self, due_at: Timestamp) -> Timestamp {
        let expected = due_at.minus(self.grace + self.check_offset());
        let earliest = match self.beat.started_at {
            Some(started_at) if self.max_runtime.is_some() && !self.beat.is_extended => started_at,
            _ if self.cron.is_some() => expected.minus(EARLY_MAX),
            // A job whose runtime varies can be as early as it can be late.
            _ => expected.minus(self.grace),
        };
        self.beat.last.as_ref().map_or(earliest, |last| earliest.max(last.at))
    }

    fn check_offset(&self) -> Duration {
        let most = (self.grace / 10).min(SPREAD_MAX);
        let share = self.id.as_str().bytes().fold(0u32, |sum, byte| (sum * 31 + u32::from(byte)) % 1_000);
        most * share / 1_000
    }
}

/// Recorded state of a heartbeat.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct HeartbeatState {
    pub health: Health,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last: Option<LastPing>,
    /// Start of the present run; `None`: it does not run, or sends no start pings.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub started_at: Option<Timestamp>,
    /// Duration of the latest run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub took: Option<Duration>,
    /// When it is missed unless a ping comes; `None`: no ping is expected.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub due_at: Option<Timestamp>,
    /// Whether an outage has extended the deadline since the last ping.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_extended: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize, VariantArray, IntoStaticStr)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum Health {
    /// It has never pinged. Nothing is expected until it does.
    #[default]
    New,
    /// Its latest ping came in time.
    Up,
    /// A ping is missing.
    Missed,
    /// It reported a failure.
    Failed,
}

/// The latest ping, as stored.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct LastPing {
    pub at: Timestamp,
    pub kind: PingKind,
    /// Where the complete ping is stored.
    pub address: EventAddress,
    /// Text that came with it, cut.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub detail: Option<Arc<str>>,
}

/// What a ping reports.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PingKind {
    /// The job succeeded, or the system works.
    Success,
    /// A run has started.
    Start,
    /// The run failed.
    Fail,
    /// A run ended with this exit status; 0 is success.
    Exit(u8),
}

impl PingKind {
    pub fn is_failure(self) -> bool {
        match self {
            Self::Fail => true,
            Self::Exit(status) => status != 0,
            Self::Success | Self::Start => false,
        }
    }
}

/// A ping that a door accepted.
#[derive(Clone, PartialEq, Debug)]
pub struct Ping {
    /// Where it is stored.
    pub address: EventAddress,
    /// When the door accepted it, or earlier if it had to wait.
    pub at: Timestamp,
    /// Key of the heartbeat.
    pub key: RoutingKey,
    pub kind: PingKind,
    /// Text that came with it, cut to [`DETAIL_CHARS_MAX`].
    pub detail: Option<Arc<str>>,
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct NewHeartbeat {
    /// Generated for it.
    pub key: RoutingKey,
    pub service: ServiceId,
    /// `name` is required, and `period` or `cron`.
    pub fields: HeartbeatChange,
}

/// Settings of a heartbeat. `None` leaves a field unchanged, or takes the default in a new heartbeat.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct HeartbeatChange {
    /// Unique, 1 to 255 characters.
    pub name: Option<Arc<str>>,
    /// Ten seconds to a year.
    pub period: Option<Duration>,
    /// A second to a year. `None` in a new one: a tenth of the period, at least a minute.
    pub grace: Option<Duration>,
    /// `Some(None)` switches it off.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub max_runtime: Option<Option<Duration>>,
    pub paused: Option<bool>,
    /// Replaces the period, as a period replaces it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cron: Option<Cron>,
}

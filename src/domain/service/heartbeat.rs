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

/// The maximum length of a ping's detail text, in characters. Longer text is truncated.
pub const DETAIL_CHARS_MAX: usize = 1_024;
/// Lower bound for the default grace period.
const DEFAULT_GRACE_MIN: Duration = Duration::from_secs(60);
/// Maximum jitter added to a heartbeat's deadline, to spread out the checks of heartbeats that are due at the same
/// time.
const SPREAD_MAX: Duration = Duration::from_secs(30);
/// The default grace period for a heartbeat with a cron expression. A job pings when it finishes, so the grace
/// period must cover its runtime.
const CRON_GRACE: Duration = Duration::from_secs(5 * 60);
/// A ping up to this long before a scheduled run counts for that run, because the job's clock may be ahead.
const EARLY_MAX: Duration = Duration::from_secs(10);
/// How long checks are postponed after a server starts or resumes. This gives the server time to record the outage
/// and to process stored pings.
const SETTLE_TIME: Duration = Duration::from_secs(15);
/// The longest that a check can be postponed, so that a server in a crash loop cannot delay checks indefinitely.
pub(crate) const CHECK_DELAY_MAX: Duration = Duration::from_secs(75);

/// Returns when to check a heartbeat that is due at `due_at`, given that a server last started or resumed at
/// `up_since`.
pub(crate) fn check_time(due_at: Timestamp, up_since: Timestamp) -> Timestamp {
    up_since.plus(SETTLE_TIME).clamp(due_at, due_at.plus(CHECK_DELAY_MAX))
}

/// A monitor that expects regular pings and opens an incident when one is missing.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Heartbeat {
    pub id: HeartbeatId,
    /// The service on which an incident is opened when a ping is missed.
    pub service: ServiceId,
    /// Unique, 1 to 255 characters.
    pub name: Arc<str>,
    /// The key in the ping URL, `/heartbeat/<key>`. It authorizes pings and nothing else.
    pub key: RoutingKey,
    /// Expected time between pings. Zero if `cron` is set.
    pub period: Duration,
    /// The schedule on which pings are expected, as an alternative to `period`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cron: Option<Cron>,
    /// How late a ping may be.
    pub grace: Duration,
    /// Maximum time from a start ping to the end of the run, or `None` for no limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_runtime: Option<Duration>,
    /// A paused heartbeat accepts pings but never reports one as missed.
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
    /// Returns the default grace period, which is a tenth of the period but at least a minute. A heartbeat with a
    /// cron expression gets a fixed grace period.
    pub fn default_grace(period: Duration) -> Duration {
        if period.is_zero() { CRON_GRACE } else { (period / 10).max(DEFAULT_GRACE_MIN) }
    }

    /// Returns the deadline for the next ping, given a ping at `at`. The deadline includes jitter derived from the
    /// ID, so that heartbeats that stop at the same time do not all open incidents simultaneously.
    pub(crate) fn due_after(&self, at: Timestamp) -> Timestamp {
        let expected = match &self.cron {
            // If a stored expression gives no next run, page rather than stop watching the job.
            Some(cron) => cron.next_after(at.plus(EARLY_MAX)).unwrap_or(at),
            None => at.plus(self.period),
        };
        expected.plus(self.grace).plus(self.check_offset())
    }

    /// Returns the deadline for the next ping, given a ping of this kind at `at`.
    pub(crate) fn due_after_ping(&self, kind: PingKind, at: Timestamp) -> Timestamp {
        match (kind, self.max_runtime) {
            (PingKind::Start, Some(runtime)) => at.plus(runtime),
            _ => self.due_after(at),
        }
    }

    /// Returns an extended deadline if the ping that was due at `due_at` may have been lost in this outage.
    pub(crate) fn deadline_after_outage(&self, due_at: Timestamp, outage: Span) -> Option<Timestamp> {
        if outage.start > due_at || outage.end <= self.earliest_expected(due_at) {
            return None;
        }
        // Brief outages may extend the deadline only once between pings. Otherwise, a daily restart would keep
        // extending it, and a dead daily job would never be reported.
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
            // If a job's runtime varies, its ping can arrive up to a grace period early as well as late.
            _ => expected.minus(self.grace),
        };
        self.beat.last.as_ref().map_or(earliest, |last| earliest.max(last.at))
    }

    fn check_offset(&self) -> Duration {
        let max_offset = (self.grace / 10).min(SPREAD_MAX);
        let share = self.id.as_str().bytes().fold(0u32, |sum, byte| (sum * 31 + u32::from(byte)) % 1_000);
        max_offset * share / 1_000
    }
}

/// Recorded state of a heartbeat.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct HeartbeatState {
    pub health: Health,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last: Option<LastPing>,
    /// When the current run started. `None` if the job is not running or does not send start pings.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub started_at: Option<Timestamp>,
    /// Duration of the latest run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub took: Option<Duration>,
    /// The deadline for the next ping, or `None` if no ping is expected.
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
    /// No ping has been received yet. Monitoring starts with the first ping.
    #[default]
    New,
    /// The latest ping arrived on time.
    Up,
    /// A ping is missing.
    Missed,
    /// The latest ping reported a failure.
    Failed,
}

/// The latest ping, as stored.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct LastPing {
    pub at: Timestamp,
    pub kind: PingKind,
    /// Where the complete ping is stored.
    pub address: EventAddress,
    /// The text sent with the ping, truncated.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub detail: Option<Arc<str>>,
}

/// What a ping reports.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PingKind {
    /// The job succeeded, or the system is healthy.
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

/// A ping that an intake accepted.
#[derive(Clone, PartialEq, Debug)]
pub struct Ping {
    /// Where the ping is stored.
    pub address: EventAddress,
    /// When the intake accepted the ping. If the client reported an earlier creation time, that time is used
    /// instead.
    pub at: Timestamp,
    /// The heartbeat's key.
    pub key: RoutingKey,
    pub kind: PingKind,
    /// The text sent with the ping, truncated to [`DETAIL_CHARS_MAX`].
    pub detail: Option<Arc<str>>,
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct NewHeartbeat {
    /// A newly generated key for the heartbeat.
    pub key: RoutingKey,
    pub service: ServiceId,
    /// The heartbeat's settings. They must include `name`, and either `period` or `cron`.
    pub fields: HeartbeatChange,
}

/// Changes to a heartbeat's settings. `None` leaves a field unchanged, or selects the default for a new heartbeat.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct HeartbeatChange {
    /// Unique, 1 to 255 characters.
    pub name: Option<Arc<str>>,
    /// The expected time between pings, from ten seconds to a year.
    pub period: Option<Duration>,
    /// How late a ping may be, from one second to a year. For a new heartbeat, the default is a tenth of the
    /// period, but at least a minute.
    pub grace: Option<Duration>,
    /// The maximum duration of a run. `Some(None)` removes the limit.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "present")]
    pub max_runtime: Option<Option<Duration>>,
    pub paused: Option<bool>,
    /// Setting `cron` clears the period, and setting `period` clears the cron expression.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cron: Option<Cron>,
}

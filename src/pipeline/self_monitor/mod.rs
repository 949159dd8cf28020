//! Self-monitoring.
//!
//! The monitor opens incidents on the `pd` service for overdue work, failing providers, a store with no redundancy
//! left, clock skew and resource problems (see [`resource_health`]). It also sends a heartbeat while the server is
//! healthy. If the process cannot write to the store, the monitor alerts the configured contacts directly.
//!
//! Problems are sent as events through the process's own intake. Each problem has one dedup key, so processes that
//! report the same problem share one incident. No incident can be opened while the store is unwritable, so in that
//! case [`outage_detector`] sends an alert and the heartbeat stops.
//!
//! - [`rules`]: pure logic that decides which problems to report.
//! - [`outage_detector`]: pure logic that decides when to send an outage alert, and composes its text.
//! - `heartbeat_sender`: sends the heartbeat.

pub(crate) mod heartbeat_sender;
pub mod outage_detector;
mod peer_check;
pub mod resource_health;
pub mod rules;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::future::join;
use pd_base::backoff::Backoff;
use pd_base::clock::{SharedClock, within};
use pd_base::disk;
use pd_base::ids::SharedIds;
use pd_base::time::Timestamp;
use tokio_util::sync::CancellationToken;

use self::heartbeat_sender::HeartbeatSender;
use self::outage_detector::{OutageAlert, OutageDetector};
use self::rules::{Action, Bounds, HealthSample, ProblemTracker};
use crate::pacer::Reporter;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

const REPORT_TIMEOUT: Duration = Duration::from_secs(20);

/// Maximum number of attempts to send an outage alert. Only definite failures are retried.
const ALERT_ATTEMPTS: u32 = 5;
/// Maximum backoff after the first attempt. The backoff doubles with each further attempt.
const ALERT_RETRY_FIRST: Duration = Duration::from_secs(5);
const ALERT_RETRY_MAX: Duration = Duration::from_secs(80);

/// The monitor's interface to the process that it runs in.
pub trait MonitorHost: Send + Sync + 'static {
    fn health(&self) -> HealthSample;

    /// Returns when the open alert with this dedup key was last triggered, or `None` if there is no such alert.
    fn last_triggered(&self, key: &str) -> Option<Timestamp>;

    /// Sends a self-monitoring event through the process's own intake.
    ///
    /// # Errors
    /// Returns the reason if the event was not accepted.
    fn send_event<'a>(&'a self, action: &'a Action) -> BoxFuture<'a, Result<(), String>>;

    /// Sends one heartbeat.
    ///
    /// # Errors
    /// Returns the reason if the heartbeat was not delivered.
    fn send_heartbeat(&self) -> BoxFuture<'_, Result<(), String>>;

    /// Sends an outage alert to the configured contacts.
    fn send_outage_alert<'a>(&'a self, alert: &'a OutageAlert) -> BoxFuture<'a, AlertDelivery>;
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum AlertDelivery {
    /// The alert reached a contact or may have reached one, so it is not resent.
    Delivered,
    /// The alert was definitely not delivered, for the given reason.
    Failed(String),
}

#[derive(Clone, PartialEq, Debug)]
pub struct Settings {
    pub bounds: Bounds,
    /// Heartbeat interval, or `None` if heartbeats are disabled.
    pub heartbeat: Option<Duration>,
    /// How long appends may fail before an outage alert is sent, or `None` if no contact is configured.
    pub outage_after: Option<Duration>,
    pub node: String,
}

pub struct SelfMonitor {
    pub host: Arc<dyn MonitorHost>,
    pub clock: SharedClock,
    pub ids: SharedIds,
    pub settings: Settings,
    /// A file that exists from an outage alert until its all-clear, so that the all-clear is still sent after a
    /// restart or a reload.
    pub outage_marker: PathBuf,
    /// Publishes the heartbeat's status.
    pub reporter: Reporter,
    pub shutdown: CancellationToken,
}

impl SelfMonitor {
    /// Runs until shutdown.
    pub async fn run(self) {
        let clock = Arc::clone(&self.clock);
        self.shutdown.run_until_cancelled(join(self.monitor(), self.send_heartbeats(&clock))).await;
    }

    /// Reports problems and detects outages concurrently, so that a hung intake cannot delay the outage alert.
    async fn monitor(&self) {
        join(self.report_problems(), self.detect_outages()).await;
    }

    async fn report_problems(&self) {
        let mut rules = ProblemTracker::new(self.settings.bounds, &self.settings.node);
        loop {
            let sample = self.host.health();
            let open = |key: &str| self.host.last_triggered(key);
            let actions = rules.events_to_send(self.clock.monotonic(), self.clock.now(), &sample, &open);
            for action in actions {
                let reported = within(&*self.clock, REPORT_TIMEOUT, self.host.send_event(&action)).await;
                if let Err(reason) = reported.unwrap_or_else(|| Err("timed out".to_owned())) {
                    tracing::warn!(key = action.key(), reason, "self-monitoring event rejected");
                    rules.retry_soon(&action, self.clock.monotonic());
                }
            }
            self.clock.sleep(CHECK_INTERVAL).await;
        }
    }

    async fn detect_outages(&self) {
        let Some(after) = self.settings.outage_after else { return };
        let mut detector = OutageDetector::new(after, self.ids.random());
        if self.outage_marker.exists() {
            detector.resume_reported_outage();
        }
        loop {
            let sample = self.host.health();
            if let Some(loss) = &sample.lost {
                // Data loss does not resolve itself, so alert immediately and stop monitoring for outages.
                let alert = outage_detector::loss_alert(&self.settings.node, loss, self.clock.now());
                self.remember_outage();
                return self.send_outage_alert(&alert).await;
            }
            let problem = sample
                .failing
                .as_deref()
                .or(sample.permanent_problem.as_deref())
                .or(sample.delivery_problem.as_deref());
            if let Some(lasted) = detector.update(self.clock.monotonic(), problem.is_some()) {
                let reason = problem.unwrap_or_default();
                self.remember_outage();
                self.send_outage_alert(&outage_detector::outage_alert(
                    &self.settings.node,
                    reason,
                    lasted,
                    sample.can_buffer && sample.failing.is_some(),
                    self.clock.now(),
                ))
                .await;
            }
            if detector.take_recovery(self.clock.monotonic(), sample.not_ready.is_none()) {
                self.send_outage_alert(&outage_detector::all_clear(
                    &self.settings.node,
                    sample.can_buffer,
                    self.clock.now(),
                ))
                .await;
                // At worst, a leftover marker repeats the all-clear.
                let _ = std::fs::remove_file(&self.outage_marker);
            }
            self.clock.sleep(CHECK_INTERVAL).await;
        }
    }

    /// Writes the marker in the background, because the outage may be a hung disk, which must not delay the alert.
    fn remember_outage(&self) {
        let marker = self.outage_marker.clone();
        tokio::task::spawn_blocking(move || {
            if let Err(error) = disk::replace(&marker, b"") {
                tracing::warn!(%error, "cannot record the outage; no all-clear will be sent after a restart");
            }
        });
    }

    async fn send_outage_alert(&self, alert: &OutageAlert) {
        tracing::warn!(subject = alert.subject, "notifying the [watch] contacts");
        let mut backoff = Backoff::new(ALERT_RETRY_FIRST, ALERT_RETRY_MAX);
        for _ in 0..ALERT_ATTEMPTS {
            match self.host.send_outage_alert(alert).await {
                AlertDelivery::Delivered => return,
                AlertDelivery::Failed(reason) => tracing::error!(reason, "outage alert not delivered"),
            }
            self.clock.sleep(backoff.next_pause(&*self.ids)).await;
        }
    }

    async fn send_heartbeats(&self, clock: &SharedClock) {
        let Some(every) = self.settings.heartbeat else { return std::future::pending().await };
        let heartbeat_sender = HeartbeatSender { every };
        heartbeat_sender.run(&*self.host, clock, &self.ids, &self.reporter).await;
    }
}

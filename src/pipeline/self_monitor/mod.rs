//! `pd` monitors itself: overdue work, failing providers, a store without margin, a wrong clock and a bad
//! [`resource_health`] open incidents of the service `pd`; a heartbeat is sent while all is well; and a process that cannot
//! append alerts its contacts directly.
//!
//! Problems are sent as events through the process's own door, with one dedup key each, so that several processes share
//! an incident. That is impossible while nothing can be stored: [`outage_detector`] sends an alert then, and the
//! heartbeat stops.
//!
//! - [`rules`]: which problems to report; pure.
//! - [`outage_detector`]: when to send an alert, and its text; pure.
//! - `heartbeat_sender`: the heartbeat.

pub(crate) mod heartbeat_sender;
pub mod outage_detector;
mod peer_check;
pub mod resource_health;
pub mod rules;

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::future::join;
use pd_base::backoff::Backoff;
use pd_base::clock::{SharedClock, within};
use pd_base::ids::SharedIds;
use pd_base::time::Timestamp;
use tokio_util::sync::CancellationToken;

use self::heartbeat_sender::HeartbeatSender;
use self::outage_detector::{OutageAlert, OutageDetector};
use self::rules::{Action, Bounds, HealthSample, ProblemTracker};
use crate::pacer::Reporter;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

const REPORT_TIMEOUT: Duration = Duration::from_secs(20);

/// Attempts to deliver an outage alert that was certainly not delivered.
const ALERT_ATTEMPTS: u32 = 5;
/// Longest pause after the first of them; doubles with each.
const ALERT_RETRY_FIRST: Duration = Duration::from_secs(5);
const ALERT_RETRY_MAX: Duration = Duration::from_secs(80);

/// What the monitor needs of its process.
pub trait MonitorHost: Send + Sync + 'static {
    fn health(&self) -> HealthSample;

    /// When the open alert with this dedup key was last triggered; `None`: none is open.
    fn last_triggered(&self, key: &str) -> Option<Timestamp>;

    /// Sends an event about the process through its own door.
    ///
    /// # Errors
    /// Why it was not accepted.
    fn send_event<'a>(&'a self, action: &'a Action) -> BoxFuture<'a, Result<(), String>>;

    /// Sends one heartbeat.
    ///
    /// # Errors
    /// Why it did not arrive.
    fn send_heartbeat(&self) -> BoxFuture<'_, Result<(), String>>;

    /// Sends an outage alert to the configured contacts.
    fn send_outage_alert<'a>(&'a self, call: &'a OutageAlert) -> BoxFuture<'a, AlertDelivery>;
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum AlertDelivery {
    /// A contact got it, or may have: it is not sent again.
    Delivered,
    /// It was certainly not delivered, for this reason.
    Failed(String),
}

#[derive(Clone, PartialEq, Debug)]
pub struct Settings {
    pub bounds: Bounds,
    /// `None`: no heartbeat is sent.
    pub heartbeat: Option<Duration>,
    /// How long appends may fail before an outage alert is sent; `None`: there is no contact.
    pub outage_after: Option<Duration>,
    pub node: String,
}

pub struct SelfMonitor {
    pub host: Arc<dyn MonitorHost>,
    pub clock: SharedClock,
    pub ids: SharedIds,
    pub settings: Settings,
    /// Publishes how the heartbeat is doing.
    pub reporter: Reporter,
    pub shutdown: CancellationToken,
}

impl SelfMonitor {
    /// Runs until the shutdown.
    pub async fn run(self) {
        let clock = Arc::clone(&self.clock);
        self.shutdown.run_until_cancelled(join(self.monitor(), self.send_heartbeats(&clock))).await;
    }

    /// Runs both at once: a door that hangs must not delay the outage alert.
    async fn monitor(&self) {
        join(self.report_problems(), self.detect_outages()).await;
    }

    async fn report_problems(&self) {
        let mut rules = ProblemTracker::new(self.settings.bounds, &self.settings.node);
        loop {
            let seen = self.host.health();
            let open = |key: &str| self.host.last_triggered(key);
            let actions = rules.events_to_send(self.clock.monotonic(), self.clock.now(), &seen, &open);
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
        let mut blind = OutageDetector::new(after, self.ids.random());
        loop {
            let seen = self.host.health();
            if let Some(loss) = &seen.lost {
                // It does not pass, so there is nothing to wait for, and nothing more to tell.
                let alert = outage_detector::loss_alert(&self.settings.node, loss, self.clock.now());
                return self.send_outage_alert(&alert).await;
            }
            let problem = seen
                .failing
                .as_deref()
                .or(seen.permanent_problem.as_deref())
                .or(seen.delivery_problem.as_deref());
            if let Some(lasted) = blind.update(self.clock.monotonic(), problem.is_some()) {
                let reason = problem.unwrap_or_default();
                self.send_outage_alert(&outage_detector::outage_alert(
                    &self.settings.node,
                    reason,
                    lasted,
                    seen.can_buffer && seen.failing.is_some(),
                    self.clock.now(),
                ))
                .await;
            }
            if blind.take_recovery(self.clock.monotonic(), seen.not_ready.is_none()) {
                self.send_outage_alert(&outage_detector::all_clear(
                    &self.settings.node,
                    seen.can_buffer,
                    self.clock.now(),
                ))
                .await;
            }
            self.clock.sleep(CHECK_INTERVAL).await;
        }
    }

    async fn send_outage_alert(&self, call: &OutageAlert) {
        tracing::warn!(subject = call.subject, "notifying the [watch] contacts");
        let mut backoff = Backoff::new(ALERT_RETRY_FIRST, ALERT_RETRY_MAX);
        for _ in 0..ALERT_ATTEMPTS {
            match self.host.send_outage_alert(call).await {
                AlertDelivery::Delivered => return,
                AlertDelivery::Failed(reason) => tracing::error!(reason, "outage alert not delivered"),
            }
            self.clock.sleep(backoff.next_pause(&*self.ids)).await;
        }
    }

    async fn send_heartbeats(&self, clock: &SharedClock) {
        let Some(every) = self.settings.heartbeat else { return std::future::pending().await };
        let beat = HeartbeatSender { every };
        beat.run(&*self.host, clock, &self.ids, &self.reporter).await;
    }
}

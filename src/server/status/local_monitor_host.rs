//! Connects self-monitoring to this process. It samples the process's health and sends events through the process's
//! intake. Outage alerts bypass the intake and are sent directly.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_base::clock::{SharedClock, within};
use pd_base::ids::{Ids, SharedIds};
use pd_base::time::Timestamp;
use pd_channels::Proxy;
use pd_channels::email::{Email, PlainEmail as Mail};
use pd_channels::http_client::{self, HttpClient};
use pd_domain::command::{Operation, ServiceChange};
use pd_domain::event::DedupKey;
use pd_domain::id::{ObjectId, ServiceId};
use pd_domain::service::OWN_SERVICE;
use pd_domain::state::State;
use pd_domain::state::subscribers::Subscriber;
use pd_domain::user::Channel;
use pd_pipeline::ingest::{CommandIntake, EventIntake};
use pd_pipeline::notify::transport::Outcome;
use pd_pipeline::self_monitor::outage_detector::OutageAlert;
use pd_pipeline::self_monitor::rules::{Action, Bounds, HealthSample, StoreHealth};
use pd_pipeline::self_monitor::{AlertDelivery, MonitorHost, Settings, resource_health};
use pd_store::postgres::Halt;
use pd_store::shared::Database;
use serde_json::json;
use tokio::sync::watch;

use super::StatusSources;
use super::internal_service::{self, Trigger};
use crate::{Error, config};

const DESCRIPTION: &str = "Self-monitoring for pd: processing delays, provider failures, and store, disk, \
    backup, certificate and clock problems. Disable this service to silence these alerts.";

/// How long startup waits for the self-monitoring service to be created.
const CREATE_TIMEOUT: Duration = Duration::from_secs(5);

/// Maximum number of subscribers listed in one incident.
const SUBSCRIBERS_MAX: usize = 10;

const CLOCK_CHECK_INTERVAL: Duration = Duration::from_secs(15 * 60);
const JUMP_CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// Timeout for sending a heartbeat or an outage alert.
const TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) fn settings(watch: &config::Watch, node: &str) -> Settings {
    let has_contact = watch.contact_email.is_some() || watch.contact_webhook.is_some();
    Settings {
        bounds: Bounds {
            overdue_after: watch.late,
            provider_failures: watch.provider_failures,
            clock: watch.clock,
            margin: watch.margin,
            resolve_after: watch.resolve_after,
        },
        heartbeat: watch.heartbeat.as_ref().map(|_| watch.heartbeat_every),
        outage_after: has_contact.then_some(watch.blind_after),
        node: node.to_owned(),
    }
}

/// Creates the self-monitoring service if it does not exist, so that users can check who it pages before a problem
/// occurs. If creation fails, the process runs without the service and tries again when it has a problem to report.
pub(crate) async fn ensure_service(
    commands: &CommandIntake,
    state: &State,
    ids: &dyn Ids,
    clock: &SharedClock,
) {
    if state.account.is_none() || internal_service::find_integration(state, OWN_SERVICE).is_some() {
        return;
    }
    let created = within(&**clock, CREATE_TIMEOUT, create_service(commands, state, ids)).await;
    if let Err(reason) = created.unwrap_or_else(|| Err("timed out".to_owned())) {
        tracing::warn!(reason, "cannot create the service `{OWN_SERVICE}`; will retry when it is needed");
    }
}

async fn create_service(commands: &CommandIntake, state: &State, ids: &dyn Ids) -> Result<(), String> {
    let service = match internal_service::find_service(state, OWN_SERVICE) {
        Some(service) => service.id,
        None => {
            let policies = || state.policies.values();
            let first_by_name = || policies().min_by_key(|policy| policy.name.to_lowercase());
            let policy = policies().find(|policy| &*policy.name == "default").or_else(first_by_name);
            let change = ServiceChange {
                name: Some(OWN_SERVICE.into()),
                description: Some(Some(DESCRIPTION.into())),
                escalation_policy: Some(policy.ok_or("there is no escalation policy")?.id),
                ..ServiceChange::default()
            };
            ServiceId::from(
                internal_service::create(commands, Operation::CreateService(Box::new(change))).await?,
            )
        }
    };
    internal_service::add_integration(commands, ids, service, "Self-monitoring").await
}

pub(crate) struct LocalMonitorHost {
    sources: Arc<StatusSources>,
    events: EventIntake,
    commands: CommandIntake,
    ids: SharedIds,
    store_health: watch::Receiver<StoreHealth>,
    http: HttpClient,
    email: Option<Arc<Email>>,
    settings: config::Watch,
}

impl LocalMonitorHost {
    pub(crate) fn new(
        settings: config::Watch,
        proxy: &Proxy,
        sources: Arc<StatusSources>,
        events: EventIntake,
        commands: CommandIntake,
        ids: SharedIds,
        store_health: watch::Receiver<StoreHealth>,
    ) -> Result<Self, Error> {
        let clock = Arc::clone(&sources.clock);
        let http =
            HttpClient::new(TIMEOUT, proxy, clock).map_err(|error| Error::SelfMonitor(error.to_string()))?;
        let email = sources.transports.email.clone();
        Ok(Self { sources, events, commands, ids, store_health, http, email, settings })
    }

    /// Compares the local clock with the clock of the server at `[watch] clock_url`. The check runs periodically,
    /// and soon after the local clock jumps. Never returns unless that URL is unset.
    pub(crate) async fn compare_clock(&self) {
        let (Some(url), clock) = (&self.settings.clock_url, &self.sources.clock) else { return };
        loop {
            let requested_at = clock.now();
            match self.http.date(url.clone()).await {
                Ok(Some(date)) => self.note_date(requested_at, Some(date)),
                Ok(None) => tracing::warn!("the response from `clock_url` is cached or has no Date header"),
                Err(error) => tracing::warn!(%error, "cannot check for clock skew"),
            }
            let is_skewed = self.sources.resource_health.borrow().clock_error >= Some(self.settings.clock);
            let wall = clock.now();
            let started = clock.monotonic();
            loop {
                clock.sleep(JUMP_CHECK_INTERVAL).await;
                let elapsed = clock.monotonic().saturating_sub(started);
                let expected = wall.plus(elapsed);
                let now = clock.now();
                let has_jumped = now.since(expected).max(expected.since(now)) >= self.settings.clock;
                if has_jumped
                    || elapsed >= if is_skewed { CLOCK_CHECK_INTERVAL / 10 } else { CLOCK_CHECK_INTERVAL }
                {
                    break;
                }
            }
        }
    }

    fn peer_downtimes(&self, now: Timestamp) -> Vec<(String, Option<Duration>)> {
        let reports = self.sources.peers.borrow();
        reports
            .iter()
            .filter(|report| report.process.node != self.sources.node)
            .map(|report| (report.process.node.clone(), report.downtime(now)))
            .collect()
    }

    fn note_date(&self, requested_at: Timestamp, date: Option<Timestamp>) {
        let error =
            date.map(|date| resource_health::clock_error(requested_at, self.sources.clock.now(), date));
        self.sources.resource_health.send_modify(|resource_health| resource_health.clock_error = error);
    }

    async fn send_email(&self, alert: &OutageAlert) -> Option<AlertDelivery> {
        let email = self.email.as_ref()?;
        let to = self.settings.contact_email.as_ref()?;
        let id = format!("blind.{}.{}", self.sources.process, alert.at.as_millis());
        let message = Mail { id: &id, to, subject: &alert.subject, text: &alert.text, at: alert.at };
        Some(match email.send_plain(&message).await {
            // A message that may have been delivered is not sent again.
            Outcome::Sent { .. } | Outcome::Unknown { .. } => AlertDelivery::Delivered,
            Outcome::Retry { reason, .. }
            | Outcome::Deferred { reason, .. }
            | Outcome::Permanent { reason } => AlertDelivery::Failed(reason),
        })
    }

    async fn call_webhook(&self, alert: &OutageAlert) -> Option<AlertDelivery> {
        let url = self.settings.contact_webhook.clone()?;
        let body = json!({
            "event": alert.event,
            "node": alert.node,
            "process": self.sources.process,
            "at": alert.at.to_iso_millis(),
            "subject": alert.subject,
            "text": alert.text,
        });
        Some(match self.http.post(url, &body).await {
            Ok(()) | Err(http_client::Error::Timeout(_)) => AlertDelivery::Delivered,
            Err(error) => AlertDelivery::Failed(error.to_string()),
        })
    }
}

impl MonitorHost for LocalMonitorHost {
    fn health(&self) -> HealthSample {
        let now = self.sources.clock.now();
        let age = |stage: &'static str, oldest: Option<Timestamp>| {
            (stage, oldest.map_or(Duration::ZERO, |at| now.since(at)))
        };
        // Consider only backlogs of pages to users. A slow subscription does not delay any page, so it is not worth
        // waking anyone for.
        let backlogs = self.sources.receiver_backlogs(now);
        let oldest_queued_page = backlogs
            .iter()
            .find(|backlog| backlog.recipient.user().is_some())
            .map(|backlog| backlog.oldest_due);
        let oldest_notification = self.sources.notify.status.borrow().oldest_pending;
        let stages = vec![
            age("incidents", self.sources.incidents.status.borrow().oldest_pending),
            age("notify", oldest_notification.into_iter().chain(oldest_queued_page).min()),
        ];
        let relays = self.email.as_ref().map(|email| email.relay_statuses()).unwrap_or_default();
        let state = Arc::clone(&self.sources.incidents.state.borrow());
        let disabled = state.subscribers().filter(|(_, subscriber)| subscriber.endpoint().is_disabled(now));
        let label = |(id, subscriber): (ObjectId, &dyn Subscriber)| {
            format!("{} {id}", subscriber.kind().names().label)
        };
        let databases = self.sources.kind.databases();
        let postgres = || databases.iter().filter_map(Database::postgres);
        let usable_channels = self.sources.transports.usable();
        HealthSample {
            store_risks: postgres().map(|store| store.risk()).collect(),
            lost: postgres()
                .find_map(|store| store.halt().filter(|halt| *halt != Halt::Replaced))
                .map(|halt| halt.to_string()),
            stages,
            providers: self.sources.provider_counts(),
            unconfigured_channels: Channel::all_with_provider()
                .filter(|channel| !usable_channels.contains(channel))
                .collect(),
            relays: relays
                .into_iter()
                // Skip relays that are merely down. An outage may be temporary and is covered by a separate rule,
                // so it should neither open nor resolve an incident about relay settings.
                .filter(|status| status.problem.as_ref().is_none_or(|problem| problem.remedy.is_some()))
                .map(|status| (status.relay, status.problem.map(|problem| problem.to_string())))
                .collect(),
            receivers: self.sources.receiver_health(&state, now),
            blocked_providers: self.sources.transports.blocked(),
            reply_problem: self.sources.transports.reply_problem(),
            disabled_subscribers: disabled.take(SUBSCRIBERS_MAX).map(label).collect(),
            failing: self.sources.store_problem(),
            can_buffer: self.sources.can_buffer(),
            are_stages_frozen: self.sources.buffer.as_ref().is_some_and(|buffer| buffer.local().is_some()),
            not_ready: self.sources.health().why_not.pop(),
            permanent_problem: self.sources.permanent_problem(),
            delivery_problem: self.sources.delivery_problem(),
            peers: self.peer_downtimes(now),
            store: *self.store_health.borrow(),
            resource_health: self.sources.resource_health.borrow().clone(),
        }
    }

    fn last_triggered(&self, key: &str) -> Option<Timestamp> {
        let state = Arc::clone(&self.sources.incidents.state.borrow());
        let integration = internal_service::find_integration(&state, OWN_SERVICE)?.id;
        let key = DedupKey::new(key);
        let number = state.open_alerts.get(&(integration, key.clone()))?;
        let incident = state.incidents.get(number)?;
        let alerts =
            incident.alerts.iter().filter(|alert| alert.dedup_key == key && alert.resolved_at.is_none());
        alerts.map(|alert| alert.latest_at).max()
    }

    fn send_event<'a>(&'a self, action: &'a Action) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async move {
            if matches!(action, Action::Trigger { .. }) {
                // Recreate the self-monitoring service if someone has deleted it.
                let state = Arc::clone(&self.sources.incidents.state.borrow());
                ensure_service(&self.commands, &state, &*self.ids, &self.sources.clock).await;
            }
            let missing = if self.sources.incidents.status.borrow().loading {
                "the server has not loaded its state yet"
            } else {
                "the `pd` service is missing or has no integration"
            };
            let key = {
                let state = self.sources.incidents.state.borrow();
                internal_service::find_integration(&state, OWN_SERVICE).ok_or(missing)?.routing_key
            };
            let trigger = match action {
                Action::Trigger { summary, severity, key: _ } => Some(Trigger {
                    summary,
                    node: &self.sources.node,
                    severity: severity.as_str(),
                    class: "self-watch",
                }),
                Action::Resolve { .. } | Action::Probe => None,
            };
            // Do not probe a closed intake, because probes must not use the disk reserve. The intake detects
            // automatically when it can reopen.
            if let Some(reason) =
                self.sources.intake_problem.borrow().clone().filter(|_| *action == Action::Probe)
            {
                return Err(reason);
            }
            let body = internal_service::event(key, action.key(), trigger.as_ref()).to_string();
            self.events.accept_own(body.as_bytes()).await.map_err(|rejection| rejection.text())
        })
    }

    fn send_heartbeat(&self) -> BoxFuture<'_, Result<(), String>> {
        Box::pin(async move {
            let Some(url) = self.settings.heartbeat.clone() else { return Ok(()) };
            let requested_at = self.sources.clock.now();
            let date = self.http.get(url).await.map_err(|error| error.to_string())?;
            if self.settings.clock_url.is_none() {
                self.note_date(requested_at, date);
            }
            Ok(())
        })
    }

    fn send_outage_alert<'a>(&'a self, alert: &'a OutageAlert) -> BoxFuture<'a, AlertDelivery> {
        Box::pin(async move {
            let (email, webhook) = tokio::join!(self.send_email(alert), self.call_webhook(alert));
            let deliveries: Vec<_> = [email, webhook].into_iter().flatten().collect();
            // Reaching one contact is enough, because both get the same text.
            match deliveries.iter().find(|delivery| **delivery == AlertDelivery::Delivered) {
                Some(delivered) => delivered.clone(),
                None => deliveries.into_iter().next().unwrap_or(AlertDelivery::Delivered),
            }
        })
    }
}

//! Decides which problems open an incident, and when that incident is resolved.
//!
//! A problem triggers an alert once it has lasted for a few seconds, and triggers it again for as long as the
//! problem persists. Each trigger acts as a lease, which is renewed by any process that still sees the problem.
//! Once the lease has expired, a process that no longer sees the problem resolves the incident. To prevent
//! flapping, the reading must be well clear of its threshold first.
//!
//! As a result, several processes share one incident without knowing which of them opened it, and an incident is
//! resolved even if the process that opened it dies.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use pd_base::time::Timestamp;
use pd_domain::event::Severity;
use pd_domain::id::UserId;
use pd_domain::user::channel::Channel;

use super::peer_check::PeerCheck;
use super::resource_health::{Condition, ResourceHealth};

/// How long a problem must last before it is reported.
const REPORT_DELAY: Duration = Duration::from_secs(5);

/// How long fetching replies must keep failing before the failure is reported. The delay is long because a short
/// outage loses no replies, and another server may take over.
const REPLIES_REPORT_DELAY: Duration = Duration::from_mins(5);

const REPLIES_KEY: &str = "pd/replies";

/// The window over which a provider's failures are counted.
const PROVIDER_WINDOW: Duration = Duration::from_secs(300);

/// Number of consecutive successes after which a provider is considered recovered.
const RECOVERY_SUCCESSES: u64 = 2;

/// Maximum length of the history of a provider's counters. At most one change is recorded per second.
const CHANGES_MAX: usize = 300;

/// Delay before a rejected event is resent. It is also the interval between probes while the store is unwritable.
const RETRY_PAUSE: Duration = Duration::from_secs(10);

/// Thresholds beyond which a reading counts as a problem.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Bounds {
    /// Work older than this is overdue.
    pub overdue_after: Duration,
    /// A provider is reported after this many failures within five minutes, provided that its failures outnumber
    /// its successes.
    pub provider_failures: u64,
    /// The process's clock is reported once its skew reaches this value.
    pub clock: Duration,
    /// The store is reported when the number of further node failures that it can tolerate drops to this value.
    pub margin: u32,
    /// An incident is resolved this long after the last trigger.
    pub resolve_after: Duration,
}

/// The health of the process at one moment.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct HealthSample {
    /// Each stage, with the age of its oldest pending work.
    pub stages: Vec<(&'static str, Duration)>,
    /// For each channel, the numbers of successful and failed sends to its provider since startup.
    pub providers: Vec<(Channel, u64, u64)>,
    /// The channels that this process cannot send on at all, because they have no provider.
    pub unconfigured_channels: Vec<Channel>,
    /// Each SMTP relay. If a relay is rejecting email from `pd`, the second element explains why and how to fix it.
    pub relays: Vec<(String, Option<String>)>,
    /// Each notification provider other than the SMTP relays. If a provider cannot send until an operator
    /// intervenes, the second element explains why.
    pub blocked_providers: Vec<(String, Option<String>)>,
    /// Why replies cannot be fetched from a provider.
    pub reply_problem: Option<String>,
    /// Users whose personal receiver URLs are failing, or who have an open incident about an earlier failure.
    pub receivers: Vec<ReceiverHealth>,
    /// Subscribers whose event delivery is paused because their receivers kept failing.
    pub disabled_subscribers: Vec<String>,
    /// Why writes are currently failing, or `None` if no failure is known.
    pub failing: Option<String>,
    /// Whether the outage buffer accepts events while the store is down.
    pub can_buffer: bool,
    /// Whether the stages are frozen, and their work is being done without the database.
    pub are_stages_frozen: bool,
    /// Why the server cannot page, as `/health` reports it.
    pub not_ready: Option<String>,
    /// Why the server cannot page. Set only if the cause requires an operator to fix it.
    pub permanent_problem: Option<String>,
    /// Why notifications are failing on every channel.
    pub delivery_problem: Option<String>,
    /// Each of the other servers, with its downtime if it is down.
    pub peers: Vec<(String, Option<Duration>)>,
    /// Evidence that the store has lost entries, and what to do about it.
    pub lost: Option<String>,
    pub store: StoreHealth,
    /// One item for each store with a declared replication level. If the store's writes are less durable than
    /// declared, the item explains why.
    pub store_risks: Vec<Option<String>>,
    pub resource_health: ResourceHealth,
}

/// Prefix of the dedup keys for [`ReceiverHealth`]. Each user gets a separate key, so that one user's open incident
/// does not mask another's failure.
pub const RECEIVER_KEY_PREFIX: &str = "pd/receivers/";

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ReceiverHealth {
    pub user: UserId,
    /// The age of the oldest failing page, and a description of the failure.
    pub failure: Option<(Duration, String)>,
}

/// Health of a multi-node store. The values are unknown for SQLite.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct StoreHealth {
    /// How many more store nodes can fail before appends start failing.
    pub margin: Option<u32>,
    /// The offset of this process's clock from the median of the store nodes' clocks.
    pub skew: Option<Duration>,
}

/// An event to send.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Action {
    Trigger {
        key: String,
        summary: String,
        severity: Severity,
    },
    Resolve {
        key: String,
    },
    /// Tests whether writes work again by resolving an alert that was never triggered.
    Probe,
}

impl Action {
    pub fn key(&self) -> &str {
        match self {
            Self::Trigger { key, .. } | Self::Resolve { key } => key,
            Self::Probe => "pd/probe",
        }
    }
}

/// The dedup key and current condition of one potential problem.
type Reading = (String, Condition);

/// Builds a condition with hysteresis. If there is no problem but `is_solved` is false, the incident is left
/// unchanged.
fn condition(problem: Option<String>, is_solved: bool) -> Condition {
    match problem {
        Some(summary) => Condition::Problem(Severity::Critical, summary),
        None if is_solved => Condition::Good,
        None => Condition::Marginal,
    }
}

/// Turns health samples into events.
#[derive(Debug)]
pub(crate) struct ProblemTracker {
    bounds: Bounds,
    node: String,
    problem_since: BTreeMap<String, Duration>,
    /// Earliest time at which the next event may be sent, by dedup key.
    next_event_at: BTreeMap<String, Duration>,
    providers: BTreeMap<Channel, Provider>,
    peers: PeerCheck,
    last_frozen_at: Option<Duration>,
}

impl ProblemTracker {
    pub(crate) fn new(bounds: Bounds, node: &str) -> Self {
        Self {
            bounds,
            node: node.to_owned(),
            problem_since: BTreeMap::new(),
            next_event_at: BTreeMap::new(),
            providers: BTreeMap::new(),
            peers: PeerCheck::default(),
            last_frozen_at: None,
        }
    }

    /// Returns the events to send now. `last_triggered` returns when the open alert with a given key was last
    /// triggered.
    pub(crate) fn events_to_send(
        &mut self,
        now: Duration,
        wall: Timestamp,
        sample: &HealthSample,
        last_triggered: &dyn Fn(&str) -> Option<Timestamp>,
    ) -> Vec<Action> {
        let readings = self.readings(now, wall, sample, last_triggered);
        let mut actions: Vec<_> =
            readings.iter().filter_map(|reading| self.decide(now, wall, reading, last_triggered)).collect();
        // Without a probe, a process with nothing to send would never notice that writes work again.
        if sample.failing.is_some() && actions.is_empty() && self.is_due(Action::Probe.key(), now) {
            actions.push(Action::Probe);
        }
        for action in &actions {
            let pause = if *action == Action::Probe { RETRY_PAUSE } else { self.lease() };
            self.next_event_at.insert(action.key().to_owned(), now + pause);
        }
        actions
    }

    /// Schedules a retry of a rejected event.
    pub(crate) fn retry_soon(&mut self, action: &Action, now: Duration) {
        self.next_event_at.insert(action.key().to_owned(), now + RETRY_PAUSE.min(self.lease()));
    }

    /// Interval between triggers of an ongoing problem.
    fn lease(&self) -> Duration {
        self.bounds.resolve_after / 3
    }

    fn is_due(&self, key: &str, now: Duration) -> bool {
        self.next_event_at.get(key).is_none_or(|at| now >= *at)
    }

    /// Returns the time since an alert was triggered. If the trigger appears to be in the future because the clock
    /// was set back, returns the time since this process last sent an event for the alert.
    fn trigger_age(&self, key: &str, triggered_at: Timestamp, now: Duration, wall: Timestamp) -> Duration {
        if triggered_at.since(wall) <= self.bounds.resolve_after {
            return wall.since(triggered_at);
        }
        let sent_at =
            self.next_event_at.get(key).map_or(Duration::ZERO, |next| next.saturating_sub(self.lease()));
        now.saturating_sub(sent_at)
    }

    fn decide(
        &mut self,
        now: Duration,
        wall: Timestamp,
        (key, condition): &Reading,
        last_triggered: &dyn Fn(&str) -> Option<Timestamp>,
    ) -> Option<Action> {
        let age = last_triggered(key).map(|triggered_at| self.trigger_age(key, triggered_at, now, wall));
        if let Condition::Problem(severity, summary) = condition {
            let since = *self.problem_since.entry(key.clone()).or_insert(now);
            let kept_alive = age.is_some_and(|age| age < self.lease());
            let delay = if key == REPLIES_KEY { REPLIES_REPORT_DELAY } else { REPORT_DELAY };
            let sustained = now.saturating_sub(since) >= delay;
            let should_trigger = sustained && !kept_alive && self.is_due(key, now);
            return should_trigger.then(|| Action::Trigger {
                key: key.clone(),
                summary: summary.clone(),
                severity: *severity,
            });
        }
        self.problem_since.remove(key);
        let lease_expired = age.is_some_and(|age| age >= self.bounds.resolve_after);
        (*condition == Condition::Good && lease_expired && self.is_due(key, now))
            .then(|| Action::Resolve { key: key.clone() })
    }

    fn readings(
        &mut self,
        now: Duration,
        wall: Timestamp,
        sample: &HealthSample,
        last_triggered: &dyn Fn(&str) -> Option<Timestamp>,
    ) -> Vec<Reading> {
        let bounds = self.bounds;
        if sample.are_stages_frozen {
            self.last_frozen_at = Some(now);
        }
        // Work from during an outage looks overdue after recovery, although it was done on time.
        let age_max = self.last_frozen_at.map_or(Duration::MAX, |at| now.saturating_sub(at));
        let mut readings: Vec<_> = sample
            .stages
            .iter()
            .map(|(stage, age)| overdue_stage(stage, age_max.min(*age), bounds.overdue_after))
            .collect();
        for (channel, accepted, failed) in &sample.providers {
            let key = provider_key(*channel);
            let provider =
                self.providers.entry(*channel).or_insert_with(|| Provider::new(*accepted, *failed));
            let is_reported = provider.is_already_reported(*failed, last_triggered(&key).is_some());
            let is_configured = !sample.unconfigured_channels.contains(channel);
            let state = match self.provider(now, *channel, *accepted, *failed, is_configured) {
                Condition::Problem(..) if is_reported => Condition::Marginal,
                state => state,
            };
            readings.push((key, state));
        }
        readings.extend(sample.relays.iter().map(|(relay, problem)| {
            let summary = problem
                .as_ref()
                .map(|problem| format!("an SMTP relay is rejecting email from pd: {problem}"));
            (format!("pd/relay/{relay}"), condition(summary, true))
        }));
        readings.extend(sample.blocked_providers.iter().map(|(provider, problem)| {
            let summary =
                problem.as_ref().map(|problem| format!("{provider} cannot send notifications: {problem}"));
            (format!("pd/blocked/{provider}"), condition(summary, true))
        }));
        let summary =
            sample.reply_problem.as_ref().map(|problem| format!("cannot fetch replies from {problem}"));
        readings.push((REPLIES_KEY.into(), condition(summary, true)));
        readings.extend(sample.receivers.iter().map(|ReceiverHealth { user, failure }| {
            let overdue = failure.as_ref().filter(|(age, _)| *age > bounds.overdue_after);
            let summary = overdue.map(|(_, description)| description.clone());
            (format!("{RECEIVER_KEY_PREFIX}{user}"), condition(summary, failure.is_none()))
        }));
        let disabled = &sample.disabled_subscribers;
        let summary = (!disabled.is_empty()).then(|| {
            format!("event delivery is paused for a day after too many failures: {}", disabled.join(", "))
        });
        readings.push(("pd/subscribers".into(), condition(summary, true)));
        if let Some(margin) = sample.store.margin {
            let summary = match margin {
                0 => "the store is up, but one more node failure will take it down".to_owned(),
                more => format!("the store is degraded; further node failures it can tolerate: {more}"),
            };
            readings.push((
                "pd/store-margin".into(),
                condition((margin <= bounds.margin).then_some(summary), true),
            ));
        }
        if !sample.store_risks.is_empty() {
            let risk = sample.store_risks.iter().flatten().next().cloned();
            readings.push(("pd/store-replication".into(), condition(risk, true)));
        }
        let node = &self.node;
        readings.extend(self.peers.conditions(now, node, sample));
        if let Some(skew) = sample.store.skew.max(sample.resource_health.clock_error) {
            let summary = format!("the clock on {node} is off by {:.1} s", skew.as_secs_f64());
            let state = condition((skew >= bounds.clock).then_some(summary), skew < bounds.clock / 2);
            readings.push((format!("pd/clock/{node}"), state));
        }
        readings.extend(
            sample
                .resource_health
                .conditions(node, wall)
                .map(|(name, state)| (format!("pd/{name}/{node}"), state)),
        );
        readings
    }

    fn provider(
        &mut self,
        now: Duration,
        channel: Channel,
        accepted: u64,
        failed: u64,
        is_configured: bool,
    ) -> Condition {
        let provider = self.providers.entry(channel).or_insert_with(|| Provider::new(accepted, failed));
        let (accepted, failed) = provider.recent(now, accepted, failed);
        let bound = self.bounds.provider_failures;
        let is_failing = failed >= bound && failed > accepted && provider.streak == 0;
        let name = channel.spec().label.to_lowercase();
        let attempts = failed + accepted;
        let summary = if is_configured {
            format!("{name} delivery is failing: {failed} of {attempts} attempts failed in 5 minutes")
        } else {
            missing_provider_summary(channel)
        };
        // A drop in failures does not prove that the provider has recovered, because backoff or a server restart
        // also causes one. Require a success as well.
        let is_solved = (failed * 2 < bound && provider.streak > 0) || provider.streak >= RECOVERY_SUCCESSES;
        condition(is_failing.then_some(summary), is_solved)
    }
}

fn provider_key(channel: Channel) -> String {
    // Keep the `e-mail` spelling, because incidents opened by earlier releases have it in their dedup key.
    let name = if channel == Channel::Email { "e-mail" } else { channel.spec().label };
    format!("pd/provider/{}", name.to_lowercase())
}

fn missing_provider_summary(channel: Channel) -> String {
    let name = channel.spec().label.to_lowercase();
    let cause = if channel == Channel::Console {
        "the server is not running in a terminal;"
    } else {
        "no provider is configured; configure one, or"
    };
    format!("{name} notifications cannot be sent: {cause} remove the notification rules that use {name}")
}

/// Derives a provider's recent counts from its cumulative counters.
#[derive(Debug)]
struct Provider {
    /// The time and values of each change to the counters. The first element is the baseline.
    history: VecDeque<(Duration, u64, u64)>,
    /// Successes since the last failure.
    streak: u64,
    /// The cumulative number of failures when the provider's incident was last seen open.
    reported_failures: Option<u64>,
}

impl Provider {
    fn new(accepted: u64, failed: u64) -> Self {
        Self {
            history: VecDeque::from([(Duration::ZERO, accepted, failed)]),
            streak: 0,
            reported_failures: None,
        }
    }

    /// Returns whether the incident was resolved and nothing has failed since. The old failures stay in the window
    /// for minutes, and must not page the person who has just dealt with them.
    fn is_already_reported(&mut self, failed: u64, is_incident_open: bool) -> bool {
        if is_incident_open {
            self.reported_failures = Some(failed);
        }
        !is_incident_open && self.reported_failures == Some(failed)
    }

    /// Records the current counters and returns the accepted and failed counts within [`PROVIDER_WINDOW`].
    fn recent(&mut self, now: Duration, accepted: u64, failed: u64) -> (u64, u64) {
        let (_, accepted_before, failed_before) =
            self.history.back().copied().unwrap_or((now, accepted, failed));
        if failed > failed_before {
            self.streak = 0;
        } else {
            self.streak += accepted - accepted_before.min(accepted);
        }
        if (accepted, failed) != (accepted_before, failed_before) {
            self.history.push_back((now, accepted, failed));
        }
        while self.history.len() > CHANGES_MAX
            || self.history.get(1).is_some_and(|(at, _, _)| now.saturating_sub(*at) >= PROVIDER_WINDOW)
        {
            self.history.pop_front();
        }
        let (_, accepted_baseline, failed_baseline) =
            self.history.front().copied().unwrap_or((now, accepted, failed));
        (accepted - accepted_baseline.min(accepted), failed - failed_baseline.min(failed))
    }
}

fn overdue_stage(stage: &str, age: Duration, bound: Duration) -> Reading {
    let summary = format!("the {stage} stage is {} s behind", age.as_secs());
    (format!("pd/late/{stage}"), condition((age >= bound).then_some(summary), age < bound / 2))
}

#[cfg(test)]
mod tests;

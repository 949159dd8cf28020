//! Decides which problems open an incident, and when it is resolved.
//!
//! A problem is triggered once it has lasted for some seconds, and again for as long as it lasts: a trigger is a lease,
//! which any process renews that still sees the problem. A process that sees it solved (by a margin, so that it does
//! not flap) resolves it when the lease has expired. So several processes share one incident, none needs to know who
//! opened it, and one that died leaves none open.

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

/// The same for replies that cannot be fetched. Short outages lose no reply, and another server may take over.
const REPLIES_REPORT_DELAY: Duration = Duration::from_mins(5);

const REPLIES_KEY: &str = "pd/replies";

/// The failures of a provider are counted over this time.
const PROVIDER_WINDOW: Duration = Duration::from_secs(300);

/// Successes in a row after which a provider works again.
const RECOVERY_SUCCESSES: u64 = 2;

/// Changes of a provider's counts that are remembered; there is at most one a second.
const CHANGES_MAX: usize = 300;

/// Pause before a rejected event is sent again, and between probes while nothing can be stored.
const RETRY_PAUSE: Duration = Duration::from_secs(10);

/// Limits beyond which something is a problem.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Bounds {
    /// Work older than this is overdue.
    pub overdue_after: Duration,
    /// Failures of a provider within five minutes, if they outnumber its successes.
    pub provider_failures: u64,
    /// Error of the process's clock.
    pub clock: Duration,
    /// How many store nodes may still fail: it is a problem if no more than this may.
    pub margin: u32,
    /// An incident is resolved this long after the last trigger.
    pub resolve_after: Duration,
}

/// The health of the process at one moment.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct HealthSample {
    /// Each stage, and the age of its oldest undone work.
    pub stages: Vec<(&'static str, Duration)>,
    /// Each channel's provider, with the messages that it has accepted and failed to accept since the start.
    pub providers: Vec<(Channel, u64, u64)>,
    /// Each mail relay, and why it rejects mail from `pd`, with what to change.
    pub relays: Vec<(String, Option<String>)>,
    /// Each other provider that messages can be sent by, and what keeps it from sending until somebody changes something.
    pub blocked_providers: Vec<(String, Option<String>)>,
    /// Why replies cannot be fetched from a provider.
    pub reply_problem: Option<String>,
    /// Users whose own URLs are failing, or were when their incident opened.
    pub receivers: Vec<ReceiverHealth>,
    /// Those that get no events for a time, because their receivers have failed.
    pub disabled_subscribers: Vec<String>,
    /// Why nothing can be stored at present; `None`: it can, as far as is known.
    pub failing: Option<String>,
    /// Whether the outage buffer takes events while the store fails.
    pub can_buffer: bool,
    /// Why the server cannot page, as `/health` reports it.
    pub not_ready: Option<String>,
    /// The same, if only an operator can fix it.
    pub permanent_problem: Option<String>,
    /// Why no notification is delivered on any channel.
    pub delivery_problem: Option<String>,
    /// Each other server, and how long it has been down.
    pub peers: Vec<(String, Option<Duration>)>,
    /// How it is known that the store has lost entries, and what to do.
    pub lost: Option<String>,
    pub store: StoreHealth,
    /// For each store with a declared replication: why what it accepts is less safe than that.
    pub store_risks: Vec<Option<String>>,
    pub resource_health: ResourceHealth,
}

/// The start of the dedup keys for [`ReceiverHealth`]. Each user has one, so that an open incident hides no new failure.
pub const RECEIVER_KEY_PREFIX: &str = "pd/receivers/";

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ReceiverHealth {
    pub user: UserId,
    /// The age of the oldest failing page, and a description.
    pub failure: Option<(Duration, String)>,
}

/// Health of a store with several nodes; unknown for a single file.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct StoreHealth {
    /// How many more of its nodes may fail before appends do.
    pub margin: Option<u32>,
    /// How far this process's clock is from the median of its nodes'.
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
    /// Tests whether something can be stored again, by resolving what was never triggered.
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

/// One possible problem, with its dedup key.
type Reading = (String, Condition);

/// Between the two limits nothing changes.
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
    /// Earliest time of the next event with a key.
    next_event_at: BTreeMap<String, Duration>,
    providers: BTreeMap<Channel, Provider>,
    peers: PeerCheck,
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
        }
    }

    /// The events to send now. `open` returns when the open alert with a key was last triggered.
    pub(crate) fn events_to_send(
        &mut self,
        now: Duration,
        wall: Timestamp,
        seen: &HealthSample,
        open: &dyn Fn(&str) -> Option<Timestamp>,
    ) -> Vec<Action> {
        let readings = self.readings(now, wall, seen);
        let mut actions: Vec<_> =
            readings.iter().filter_map(|reading| self.decide(now, wall, reading, open)).collect();
        // A process that sends nothing would not notice that it could again.
        if seen.failing.is_some() && actions.is_empty() && self.is_due(Action::Probe.key(), now) {
            actions.push(Action::Probe);
        }
        for action in &actions {
            let pause = if *action == Action::Probe { RETRY_PAUSE } else { self.lease() };
            self.next_event_at.insert(action.key().to_owned(), now + pause);
        }
        actions
    }

    /// Schedules the repetition of an event that was rejected.
    pub(crate) fn retry_soon(&mut self, action: &Action, now: Duration) {
        self.next_event_at.insert(action.key().to_owned(), now + RETRY_PAUSE.min(self.lease()));
    }

    /// Interval between triggers of a lasting problem.
    fn lease(&self) -> Duration {
        self.bounds.resolve_after / 3
    }

    fn is_due(&self, key: &str, now: Duration) -> bool {
        self.next_event_at.get(key).is_none_or(|at| now >= *at)
    }

    /// A trigger from before the clock was set back lies in the future. This process's own latest event counts instead.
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
        open: &dyn Fn(&str) -> Option<Timestamp>,
    ) -> Option<Action> {
        let age = open(key).map(|triggered_at| self.trigger_age(key, triggered_at, now, wall));
        if let Condition::Problem(severity, summary) = condition {
            let since = *self.problem_since.entry(key.clone()).or_insert(now);
            let kept_alive = age.is_some_and(|age| age < self.lease());
            let delay = if key == REPLIES_KEY { REPLIES_REPORT_DELAY } else { REPORT_DELAY };
            let sustained = now.saturating_sub(since) >= delay;
            let say = sustained && !kept_alive && self.is_due(key, now);
            return say.then(|| Action::Trigger {
                key: key.clone(),
                summary: summary.clone(),
                severity: *severity,
            });
        }
        self.problem_since.remove(key);
        let run_out = age.is_some_and(|age| age >= self.bounds.resolve_after);
        (*condition == Condition::Good && run_out && self.is_due(key, now))
            .then(|| Action::Resolve { key: key.clone() })
    }

    fn readings(&mut self, now: Duration, wall: Timestamp, seen: &HealthSample) -> Vec<Reading> {
        let bounds = self.bounds;
        let mut readings: Vec<_> =
            seen.stages.iter().map(|(stage, age)| overdue_stage(stage, *age, bounds.overdue_after)).collect();
        for (channel, taken, failed) in &seen.providers {
            readings.push(self.provider(now, *channel, *taken, *failed));
        }
        readings.extend(seen.relays.iter().map(|(relay, problem)| {
            let summary = problem
                .as_ref()
                .map(|problem| format!("an SMTP relay is rejecting email from pd: {problem}"));
            (format!("pd/relay/{relay}"), condition(summary, true))
        }));
        readings.extend(seen.blocked_providers.iter().map(|(provider, problem)| {
            let summary =
                problem.as_ref().map(|problem| format!("{provider} cannot send notifications: {problem}"));
            (format!("pd/blocked/{provider}"), condition(summary, true))
        }));
        let summary =
            seen.reply_problem.as_ref().map(|problem| format!("cannot fetch replies from {problem}"));
        readings.push((REPLIES_KEY.into(), condition(summary, true)));
        readings.extend(seen.receivers.iter().map(|ReceiverHealth { user, failure }| {
            let overdue = failure.as_ref().filter(|(age, _)| *age > bounds.overdue_after);
            let summary = overdue.map(|(_, description)| description.clone());
            (format!("{RECEIVER_KEY_PREFIX}{user}"), condition(summary, failure.is_none()))
        }));
        let disabled = &seen.disabled_subscribers;
        let summary = (!disabled.is_empty()).then(|| {
            format!("event delivery is paused for a day after too many failures: {}", disabled.join(", "))
        });
        readings.push(("pd/subscribers".into(), condition(summary, true)));
        if let Some(margin) = seen.store.margin {
            let summary = match margin {
                0 => "the store is up, but one more node failure will take it down".to_owned(),
                more => format!("the store is degraded; further node failures it can tolerate: {more}"),
            };
            readings.push((
                "pd/store-margin".into(),
                condition((margin <= bounds.margin).then_some(summary), true),
            ));
        }
        if !seen.store_risks.is_empty() {
            let risk = seen.store_risks.iter().flatten().next().cloned();
            readings.push(("pd/store-replication".into(), condition(risk, true)));
        }
        let node = &self.node;
        readings.extend(self.peers.conditions(now, node, seen));
        if let Some(skew) = seen.store.skew.max(seen.resource_health.clock_error) {
            let summary = format!("the clock on {node} is off by {:.1} s", skew.as_secs_f64());
            let state = condition((skew >= bounds.clock).then_some(summary), skew < bounds.clock / 2);
            readings.push((format!("pd/clock/{node}"), state));
        }
        readings.extend(
            seen.resource_health
                .conditions(node, wall)
                .map(|(name, state)| (format!("pd/{name}/{node}"), state)),
        );
        readings
    }

    fn provider(&mut self, now: Duration, channel: Channel, taken: u64, failed: u64) -> Reading {
        let provider = self.providers.entry(channel).or_insert_with(|| Provider::new(taken, failed));
        let (taken, failed) = provider.recent(now, taken, failed);
        let bound = self.bounds.provider_failures;
        let bad = failed >= bound && failed > taken && provider.streak == 0;
        let name = channel.spec().label.to_lowercase();
        let attempts = failed + taken;
        let summary =
            format!("{name} delivery is failing: {failed} of {attempts} attempts failed in 5 minutes");
        // Failures also become rare when retries back off or the server restarts, so only a success shows a recovery.
        let is_solved = (failed * 2 < bound && provider.streak > 0) || provider.streak >= RECOVERY_SUCCESSES;
        // Incidents that an earlier release opened have this key.
        let key = if channel == Channel::Email { "e-mail" } else { &name };
        (format!("pd/provider/{key}"), condition(bad.then_some(summary), is_solved))
    }
}

/// Computes recent counts from counts since the start.
#[derive(Debug)]
struct Provider {
    /// Changed counts, and when they changed; the first is the baseline.
    history: VecDeque<(Duration, u64, u64)>,
    /// Successes since the last failure.
    streak: u64,
}

impl Provider {
    fn new(taken: u64, failed: u64) -> Self {
        Self { history: VecDeque::from([(Duration::ZERO, taken, failed)]), streak: 0 }
    }

    /// The counts within [`PROVIDER_WINDOW`].
    fn recent(&mut self, now: Duration, taken: u64, failed: u64) -> (u64, u64) {
        let (_, taken_before, failed_before) = self.history.back().copied().unwrap_or((now, taken, failed));
        if failed > failed_before {
            self.streak = 0;
        } else {
            self.streak += taken - taken_before.min(taken);
        }
        if (taken, failed) != (taken_before, failed_before) {
            self.history.push_back((now, taken, failed));
        }
        while self.history.len() > CHANGES_MAX
            || self.history.get(1).is_some_and(|(at, _, _)| now.saturating_sub(*at) >= PROVIDER_WINDOW)
        {
            self.history.pop_front();
        }
        let (_, taken_from, failed_from) = self.history.front().copied().unwrap_or((now, taken, failed));
        (taken - taken_from.min(taken), failed - failed_from.min(failed))
    }
}

fn overdue_stage(stage: &str, age: Duration, bound: Duration) -> Reading {
    let summary = format!("the {stage} stage is {} s behind", age.as_secs());
    (format!("pd/late/{stage}"), condition((age >= bound).then_some(summary), age < bound / 2))
}

#[cfg(test)]
mod tests;

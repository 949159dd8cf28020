//! The demo scenario: a table of steps, and the playback speed.

use std::time::Duration;

use pd_wire::configuration::{Configuration, DurationValue};
use pd_wire::event::{Enqueue, Payload};
use serde_json::{Value, json};

/// The team, in the format of `pd apply`.
pub(super) const TEAM: &str = include_str!("team.toml");

pub(super) const HEARTBEAT_KEY: &str = "demo0000000000000000000heartbeat";

/// The shortest heartbeat period that the server accepts, in seconds.
const PERIOD_MIN: u64 = 10;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Integration {
    pub(super) service: &'static str,
    /// Routing key.
    pub(super) key: &'static str,
}

const CHECKOUT: Integration = Integration { service: "checkout", key: "demo0000000000000000000checkout1" };
const SEARCH: Integration = Integration { service: "search", key: "demo00000000000000000000search01" };
const DATABASE: Integration = Integration { service: "database", key: "demo0000000000000000000database1" };

/// A problem that monitoring reports.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Problem {
    pub(super) integration: Integration,
    /// Dedup key.
    pub(super) key: &'static str,
    pub(super) summary: &'static str,
    pub(super) source: &'static str,
    pub(super) severity: &'static str,
    pub(super) class: &'static str,
    /// Name and value of a measurement.
    pub(super) detail: (&'static str, &'static str),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum StepAction {
    Trigger(&'static Problem),
    /// Sends the given number of trigger events, each with its own numbered dedup key and source.
    Storm(&'static Problem, usize),
    Acknowledge(&'static str, &'static Problem),
    /// A user becomes the incident's lead.
    Lead(&'static str, &'static Problem),
    Bridge(&'static str, &'static Problem, &'static str),
    /// A user asks the two named responders for help.
    RequestHelp(&'static str, &'static Problem, [&'static str; 2]),
    Join(&'static str, &'static Problem),
    /// A user merges the second problem's incident into the first problem's incident.
    Merge(&'static str, &'static Problem, &'static Problem),
    Update(&'static str, &'static Problem, &'static str),
    /// The first user leaves a note, and the second takes over the primary schedule.
    HandOff(&'static str, &'static str, &'static str),
    /// A user resolves the incident with a note.
    ResolveManually(&'static str, &'static Problem, &'static str),
    /// Checks that the postmortem draft can be read.
    Postmortem(&'static Problem),
    /// Pings the heartbeat.
    Ping,
    /// Waits until the incident reaches this escalation level.
    AwaitLevel(&'static Problem, u8),
    /// Waits until the heartbeat is missed.
    AwaitMissedPing,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Step {
    /// The earliest time at which the step runs, in seconds after the start at normal speed.
    pub(super) at: u64,
    pub(super) action: StepAction,
    /// The text that is shown when the action has completed.
    pub(super) text: &'static str,
}

const PAYMENTS: Problem = Problem {
    integration: CHECKOUT,
    key: "payments",
    summary: "31% of payments are being declined",
    source: "pay-1",
    severity: "critical",
    class: "payments",
    detail: ("declined", "31%"),
};
const INDEX: Problem = Problem {
    integration: SEARCH,
    key: "index",
    summary: "Search shard is 12 minutes behind",
    source: "shard",
    severity: "warning",
    class: "lag",
    detail: ("behind", "12 min"),
};
const DEPLOY: Problem = Problem {
    integration: SEARCH,
    key: "deploy",
    summary: "Search 4.2 deployed",
    source: "ci",
    severity: "info",
    class: "deploy",
    detail: ("version", "4.2"),
};
const CERTIFICATE: Problem = Problem {
    integration: CHECKOUT,
    key: "certificate",
    summary: "TLS certificate for shop.example.com expires in 2 days",
    source: "edge-1",
    severity: "error",
    class: "certificate",
    detail: ("days", "2"),
};
const REPLICA: Problem = Problem {
    integration: DATABASE,
    key: "replica",
    summary: "Database node is not responding",
    source: "db",
    severity: "critical",
    class: "replica",
    detail: ("timeout", "3 s"),
};

/// The scenario. Later steps depend on earlier ones.
pub(super) const STORY: &[Step] = &[
    Step {
        at: 0,
        action: StepAction::Ping,
        text: "the nightly backup pings its heartbeat, so pd now expects the next ping",
    },
    Step {
        at: 3,
        action: StepAction::Trigger(&PAYMENTS),
        text: "checkout: 31% of payments are being declined. A rule makes it a P1, and bob is paged",
    },
    Step {
        at: 10,
        action: StepAction::Storm(&INDEX, 50),
        text: "search: 50 shards fall behind. They are low-urgency warnings, so the P1 stays on top",
    },
    Step {
        at: 17,
        action: StepAction::Trigger(&DEPLOY),
        text: "search: a deploy event arrives. A rule suppresses it, so it is recorded but nobody is paged",
    },
    Step {
        at: 22,
        action: StepAction::Acknowledge("bob", &PAYMENTS),
        text: "bob acknowledges the payments incident, so nobody else is paged",
    },
    Step { at: 27, action: StepAction::Lead("bob", &PAYMENTS), text: "bob takes the lead" },
    Step {
        at: 30,
        action: StepAction::Bridge("bob", &PAYMENTS, "https://meet.example.com/payments"),
        text: "bob opens a bridge. Press Enter on the P1 to see its summary",
    },
    Step {
        at: 36,
        action: StepAction::Storm(&REPLICA, 12),
        text: "database: twelve nodes stop responding. The alert storm is grouped into one incident",
    },
    Step {
        at: 42,
        action: StepAction::RequestHelp("bob", &PAYMENTS, ["carol", "ann"]),
        text: "bob asks carol and you for help. The request includes the bridge",
    },
    Step { at: 47, action: StepAction::Join("carol", &PAYMENTS), text: "carol joins as a responder" },
    Step {
        at: 50,
        action: StepAction::Join("ann", &PAYMENTS),
        text: "you join too, so the incident is now one of yours",
    },
    Step {
        at: 53,
        action: StepAction::Trigger(&CERTIFICATE),
        text: "checkout: a certificate expires in 2 days. bob has his hands full and does not respond",
    },
    Step {
        at: 59,
        action: StepAction::Merge("carol", &PAYMENTS, &REPLICA),
        text: "carol finds that the database is the cause, and merges its incident into the P1",
    },
    Step {
        at: 66,
        action: StepAction::Update(
            "bob",
            &PAYMENTS,
            "The 14:02 release overloaded the database. We are rolling back.",
        ),
        text: "bob posts a status update for subscribers",
    },
    Step {
        at: 72,
        action: StepAction::AwaitMissedPing,
        text: "the nightly backup misses its heartbeat, which opens an incident",
    },
    Step {
        at: 83,
        action: StepAction::AwaitLevel(&CERTIFICATE, 2),
        text: "the certificate incident is still unacknowledged after 30 seconds, so it escalates to level 2",
    },
    Step {
        at: 88,
        action: StepAction::Acknowledge("ann", &CERTIFICATE),
        text: "you acknowledge the certificate incident",
    },
    Step {
        at: 94,
        action: StepAction::HandOff("bob", "ann", "The rollback is half done. Ignore the search lag."),
        text: "bob leaves a handoff note, and you take over his shift",
    },
    Step { at: 98, action: StepAction::Lead("ann", &PAYMENTS), text: "you take the lead" },
    Step {
        at: 103,
        action: StepAction::Update(
            "ann",
            &PAYMENTS,
            "The rollback is complete, and payments are recovering.",
        ),
        text: "you post a second update",
    },
    Step {
        at: 110,
        action: StepAction::ResolveManually("ann", &PAYMENTS, "rolled back the 14:02 release"),
        text: "payments have recovered, and you resolve the incident with a note",
    },
    Step {
        at: 115,
        action: StepAction::Postmortem(&PAYMENTS),
        text: "the postmortem draft is ready whenever you are: pd postmortem payments",
    },
];

/// Appends a one-based number to `name`, given the zero-based index `n`.
pub(super) fn numbered(name: &str, n: usize) -> String {
    format!("{name}-{}", n + 1)
}

impl Problem {
    /// Returns the dedup key that identifies this problem's incident.
    pub(super) fn incident_key(&self) -> String {
        let storm =
            STORY.iter().any(|step| matches!(step.action, StepAction::Storm(problem, _) if problem == self));
        if storm { numbered(self.key, 0) } else { self.key.to_owned() }
    }

    /// Builds the trigger event. `n` is the event's index if it is part of an alert storm.
    pub(super) fn event(&self, n: Option<usize>) -> Value {
        let name = |name: &str| n.map_or_else(|| name.to_owned(), |n| numbered(name, n));
        let key = name(self.key);
        let source = name(self.source);
        let summary =
            if n.is_some() { format!("{} ({source})", self.summary) } else { self.summary.to_owned() };
        let details = serde_json::value::to_raw_value(&json!({self.detail.0: self.detail.1})).ok();
        let payload = Payload {
            summary: Some(summary.as_str().into()),
            source: Some(source.as_str().into()),
            severity: Some(self.severity.into()),
            class: Some(self.class.into()),
            component: Some(self.integration.service.into()),
            custom_details: details.as_deref(),
            ..Payload::default()
        };
        json!(Enqueue {
            client: Some("Prometheus".into()),
            payload: Some(payload),
            routing_key: Some(self.integration.key.into()),
            event_action: Some("trigger".into()),
            dedup_key: Some(key.as_str().into()),
            ..Enqueue::default()
        })
    }
}

/// The playback speed, as a multiple of normal speed.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) struct Pace(pub(super) f64);

impl Pace {
    /// Scales a duration in the scenario to this speed.
    pub(super) fn scale(self, length: Duration) -> Duration {
        length.div_f64(self.0)
    }

    /// Scales a configured duration to this speed. The result is rounded down, because the server accepts only
    /// whole seconds.
    fn seconds(self, length: &DurationValue, min_seconds: u64) -> DurationValue {
        let seconds = match length {
            DurationValue::Seconds(seconds) => *seconds,
            DurationValue::Text(text) => match pd_base::config::duration(text) {
                Ok(length) => length.as_secs(),
                Err(_) => return length.clone(),
            },
        };
        DurationValue::Seconds(self.scale(Duration::from_secs(seconds)).as_secs().max(min_seconds))
    }

    /// Scales the escalation delays and heartbeat timings that the scenario waits for.
    pub(super) fn apply(self, team: &mut Configuration) {
        for level in team.escalation_policies.iter_mut().flatten().flat_map(|policy| &mut policy.levels) {
            level.delay = self.seconds(&level.delay, 1);
        }
        for heartbeat in team.heartbeats.iter_mut().flatten() {
            heartbeat.period = heartbeat.period.as_ref().map(|period| self.seconds(period, PERIOD_MIN));
            heartbeat.grace = heartbeat.grace.as_ref().map(|grace| self.seconds(grace, 1));
        }
    }
}

/// Parses a speed factor.
pub(super) fn pace(text: &str) -> Result<Pace, String> {
    match text.parse::<f64>() {
        Ok(factor) if (0.1..=100.0).contains(&factor) => Ok(Pace(factor)),
        _ => Err("expected a number from 0.1 to 100".to_owned()),
    }
}

#[cfg(test)]
mod tests;

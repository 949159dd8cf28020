//! The demo's story: a table of steps, and its speed.

use std::time::Duration;

use pd_wire::configuration::{Configuration, DurationValue};
use pd_wire::event::{Enqueue, Payload};
use serde_json::{Value, json};

/// The team, in the format of `pd apply`.
pub(super) const TEAM: &str = include_str!("team.toml");

pub(super) const HEARTBEAT_KEY: &str = "demo0000000000000000000heartbeat";

/// The server refuses heartbeats with a shorter period, in seconds.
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
    /// As many events from as many sources; keys and sources are numbered.
    Storm(&'static Problem, usize),
    Resolve(&'static Problem),
    Acknowledge(&'static str, &'static Problem),
    Note(&'static str, &'static Problem, &'static str),
    /// The heartbeat's ping.
    Ping,
    /// Waits until the incident is at this level.
    AwaitLevel(&'static Problem, u8),
    /// Waits until the heartbeat is missed.
    AwaitMissedPing,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Step {
    /// Earliest time in seconds after the start, at normal speed.
    pub(super) at: u64,
    pub(super) action: StepAction,
    /// Shown when the action is done.
    pub(super) text: &'static str,
}

const PAYMENTS: Problem = Problem {
    integration: CHECKOUT,
    key: "payments",
    summary: "31 % of payments are declined",
    source: "pay-1",
    severity: "critical",
    class: "payments",
    detail: ("declined", "31 %"),
};
const INDEX: Problem = Problem {
    integration: SEARCH,
    key: "index",
    summary: "Search index is 12 minutes behind",
    source: "search-2",
    severity: "warning",
    class: "lag",
    detail: ("behind", "12 min"),
};
const DEPLOY: Problem = Problem {
    integration: SEARCH,
    key: "deploy",
    summary: "Search 4.2 is deployed",
    source: "ci",
    severity: "info",
    class: "deploy",
    detail: ("version", "4.2"),
};
const CERTIFICATE: Problem = Problem {
    integration: CHECKOUT,
    key: "certificate",
    summary: "Certificate of shop.example.com ends in 2 days",
    source: "edge-1",
    severity: "error",
    class: "certificate",
    detail: ("days", "2"),
};
const REPLICA: Problem = Problem {
    integration: DATABASE,
    key: "replica",
    summary: "Database node does not answer",
    source: "db",
    severity: "critical",
    class: "replica",
    detail: ("timeout", "3 s"),
};

/// The story. Later steps rely on earlier ones.
pub(super) const STORY: &[Step] = &[
    Step {
        at: 0,
        action: StepAction::Ping,
        text: "the nightly backup pings its heartbeat; from now on the next ping is expected",
    },
    Step {
        at: 3,
        action: StepAction::Trigger(&PAYMENTS),
        text: "checkout: 31 % of payments are declined. It is critical, so a rule makes it P1, and bob is paged: he is \
               on call by an override",
    },
    Step {
        at: 12,
        action: StepAction::Trigger(&INDEX),
        text: "search: the index is 12 minutes behind. Only a warning: low urgency",
    },
    Step {
        at: 20,
        action: StepAction::Trigger(&DEPLOY),
        text: "search: a deploy is reported. A rule suppresses it: it is recorded, and nobody is paged",
    },
    Step {
        at: 28,
        action: StepAction::Acknowledge("bob", &PAYMENTS),
        text: "bob acknowledges the payments: nobody else is paged for them",
    },
    Step {
        at: 34,
        action: StepAction::Note("bob", &PAYMENTS, "rolling back the release of 14:02"),
        text: "bob notes: rolling back the release of 14:02",
    },
    Step {
        at: 42,
        action: StepAction::Storm(&REPLICA, 12),
        text: "database: twelve nodes do not answer. A storm, and one incident: the alerts are grouped",
    },
    Step {
        at: 50,
        action: StepAction::Trigger(&CERTIFICATE),
        text: "checkout: a certificate ends in 2 days. bob has his hands full, and does not answer",
    },
    Step {
        at: 60,
        action: StepAction::Acknowledge("carol", &REPLICA),
        text: "carol acknowledges the storm, all of it at once",
    },
    Step {
        at: 70,
        action: StepAction::AwaitMissedPing,
        text: "the nightly backup has missed its ping: an incident opens for it",
    },
    Step {
        at: 80,
        action: StepAction::AwaitLevel(&CERTIFICATE, 2),
        text: "nobody has acknowledged the certificate for 30 seconds: the second level is paged",
    },
    Step {
        at: 92,
        action: StepAction::Acknowledge("ann", &CERTIFICATE),
        text: "ann acknowledges the certificate",
    },
    Step {
        at: 100,
        action: StepAction::Resolve(&PAYMENTS),
        text: "monitoring reports that payments work again: the incident is resolved",
    },
];

/// Name of one of several similar things, counted from 0.
pub(super) fn numbered(name: &str, n: usize) -> String {
    format!("{name}-{}", n + 1)
}

impl Problem {
    /// Dedup key by which its incident is found.
    pub(super) fn incident_key(&self) -> String {
        let storm = STORY.iter().any(|step| matches!(step.action, StepAction::Storm(it, _) if it == self));
        if storm { numbered(self.key, 0) } else { self.key.to_owned() }
    }

    /// The trigger event; `n` numbers one of several similar events.
    pub(super) fn event(&self, n: Option<usize>) -> Value {
        let name = |name: &str| n.map_or_else(|| name.to_owned(), |n| numbered(name, n));
        let (key, source) = (name(self.key), name(self.source));
        let details = serde_json::value::to_raw_value(&json!({self.detail.0: self.detail.1})).ok();
        let payload = Payload {
            summary: Some(self.summary.into()),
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
            ..self.bare_event("trigger", &key)
        })
    }

    /// The resolve event.
    pub(super) fn resolve_event(&self) -> Value {
        json!(self.bare_event("resolve", &self.incident_key()))
    }

    fn bare_event<'a>(&self, action: &'a str, key: &'a str) -> Enqueue<'a> {
        Enqueue {
            routing_key: Some(self.integration.key.into()),
            event_action: Some(action.into()),
            dedup_key: Some(key.into()),
            ..Enqueue::default()
        }
    }
}

/// How many times faster the story runs.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) struct Pace(pub(super) f64);

impl Pace {
    /// Duration of something in the story, at this speed.
    pub(super) fn scale(self, length: Duration) -> Duration {
        length.div_f64(self.0)
    }

    /// The same in whole seconds, as the server counts them.
    fn seconds(self, length: &DurationValue, least: u64) -> DurationValue {
        let seconds = match length {
            DurationValue::Seconds(seconds) => *seconds,
            DurationValue::Text(text) => match pd_base::config::duration(text) {
                Ok(length) => length.as_secs(),
                Err(_) => return length.clone(),
            },
        };
        DurationValue::Seconds(self.scale(Duration::from_secs(seconds)).as_secs().max(least))
    }

    /// Adapts the delays that the story waits for to the speed.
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
        Ok(times) if (0.1..=100.0).contains(&times) => Ok(Pace(times)),
        _ => Err("expected a number from 0.1 to 100".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;
    use crate::configuration::apply::files::{self, FileFormat};

    fn team() -> Configuration {
        files::parse(TEAM, FileFormat::Toml).unwrap()
    }

    #[test]
    fn the_story_goes_forward_and_names_what_was_told_of_before() {
        let mut known: Vec<&Problem> = Vec::new();
        let mut last = 0;
        for step in STORY {
            assert!(step.at >= last, "{step:?}");
            last = step.at;
            match step.action {
                StepAction::Trigger(it) | StepAction::Storm(it, _) => {
                    assert!(!known.contains(&it), "{step:?} tells it twice");
                    known.push(it);
                }
                StepAction::Resolve(it)
                | StepAction::Acknowledge(_, it)
                | StepAction::Note(_, it, _)
                | StepAction::AwaitLevel(it, _) => {
                    assert!(known.contains(&it), "{step:?} comes before its beginning");
                }
                StepAction::Ping | StepAction::AwaitMissedPing => {}
            }
        }
    }

    #[test]
    fn the_story_and_the_team_fit() {
        let team = team();
        let services = team.services.unwrap();
        let key_of = |name: &str| {
            let service = services.iter().find(|service| service.name == name).unwrap();
            service.integrations.as_ref().unwrap()[0].key.clone().unwrap()
        };
        let users: Vec<_> = team.users.unwrap().into_iter().map(|user| user.name).collect();
        for step in STORY {
            match step.action {
                StepAction::Trigger(it) | StepAction::Storm(it, _) => {
                    assert_eq!(key_of(it.integration.service), it.integration.key)
                }
                StepAction::Acknowledge(who, _) | StepAction::Note(who, ..) => {
                    assert!(users.contains(&who.to_owned()))
                }
                _ => {}
            }
        }
        assert_eq!(team.heartbeats.unwrap()[0].key.as_deref(), Some(HEARTBEAT_KEY));
    }

    #[test]
    fn nothing_leaves_the_machine() {
        let methods = team().users.unwrap().into_iter().flat_map(|user| user.contact_methods.unwrap());
        assert!(methods.into_iter().all(|method| method.kind == "console"));
    }

    #[test]
    fn the_pace_makes_lengths_shorter_and_never_nothing() {
        let mut team = team();
        Pace(20.0).apply(&mut team);
        let policies = team.escalation_policies.unwrap();
        assert_eq!(policies[0].levels[0].delay, DurationValue::Seconds(1), "30 s");
        assert_eq!(policies[0].levels[1].delay, DurationValue::Seconds(6), "2 min");
        assert_eq!(
            team.heartbeats.unwrap()[0].period,
            Some(DurationValue::Seconds(10)),
            "no server takes less"
        );
        assert_eq!(Pace(0.5).scale(Duration::from_secs(3)), Duration::from_secs(6));
        for (text, understood) in [("2", true), ("0.5", true), ("0", false), ("fast", false), ("-1", false)] {
            assert_eq!(pace(text).is_ok(), understood, "{text}");
        }
    }
}

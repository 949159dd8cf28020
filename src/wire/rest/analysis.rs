//! Checks that people are reached, simulations of events, and explanations of who was paged; additions of `pd`.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::envelope::named;
use super::event_rule::Route;
use super::reference::Reference;

/// `GET /check`: whether escalation policies always reach someone.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Check {
    /// Whether there are no problems.
    pub ok: bool,
    /// The period that was checked, ISO 8601.
    pub since: String,
    pub until: String,
    /// Total numbers, including findings that are not listed.
    pub problems: usize,
    pub warnings: usize,
    /// Numbers of objects that were checked.
    pub policies: usize,
    pub services: usize,
    pub schedules: usize,
    pub users: usize,
    /// Problems first.
    pub findings: Vec<Finding>,
    /// Number of findings that are not listed, because there are too many.
    pub more: usize,
}

named! { Check: "check", "checks"; }

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Finding {
    /// `problem`: a user is not reached; `warning`: good to know.
    pub severity: String,
    /// `policy_reaches_nobody`, `policy_without_level`, `service_reaches_nobody`, `level_reaches_nobody`,
    /// `schedule_gap`, `overrides_run_out`, `user_unreachable`, `user_without_rule`, `last_resort_unreachable`,
    /// `last_resort_on_console`, `service_without_integration`, `layer_absent`, `address_unusable`,
    /// `contact_methods_fail`, `contact_method_unverified`, `contact_method_opted_out` or `time_zone_unknown`.
    #[serde(rename = "type")]
    pub kind: String,
    /// The same in words.
    pub summary: String,
    /// What it is about; null: the account.
    pub subject: Option<Reference>,
    /// The level of a policy, from 1.
    pub level: Option<usize>,
    /// Urgencies of the affected incidents.
    pub urgencies: Vec<String>,
    /// Whether it applies all the time.
    pub always: bool,
    /// When it applies, unless always; in `time_zone`.
    pub spans: Vec<Period>,
    /// Number of periods that are not listed.
    pub more_spans: usize,
    pub time_zone: String,
}

impl Finding {
    /// One that holds always, and for both urgencies.
    pub fn at_all_times(severity: &str, kind: &str, summary: String, subject: Reference) -> Self {
        Self {
            severity: severity.to_owned(),
            kind: kind.to_owned(),
            summary,
            subject: Some(subject),
            urgencies: vec!["high".to_owned(), "low".to_owned()],
            always: true,
            time_zone: "UTC".to_owned(),
            ..Self::default()
        }
    }
}

/// ISO 8601.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Period {
    pub start: String,
    pub end: String,
}

named! { Period: "period", "periods"; }

/// The body of `POST /simulate`.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct Simulate {
    /// An event as it would be sent to `/v2/enqueue`.
    pub event: Value,
    /// When it comes, ISO 8601; null: now.
    #[serde(default)]
    pub at: Option<String>,
}

/// What would happen if nobody acted.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Simulation {
    /// When the event would come, ISO 8601.
    pub at: String,
    /// What would happen to the event itself.
    pub route: Route,
    /// What would happen afterwards, in order.
    pub plan: Vec<Planned>,
    /// Number of steps that are not listed.
    pub more: usize,
    /// `exhausted`, `over`, `quiet`, `later` or `too_much`.
    pub end: String,
    /// The same in words.
    pub end_summary: String,
}

named! { Simulation: "simulation", "simulations"; }

/// A step that would happen.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Planned {
    /// `entry`: of the timeline; `message`: to a person.
    #[serde(rename = "type")]
    pub kind: String,
    /// ISO 8601.
    pub at: String,
    /// Seconds after the event.
    pub after_seconds: u64,
    pub summary: String,
    /// Only for a message.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub message: Option<PlannedMessage>,
}

/// A message that would be sent, or tried.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct PlannedMessage {
    pub user: Reference,
    /// `email`, `webhook`, …
    pub channel: String,
    pub contact_method: Reference,
    /// From 1; null: the last resort, or a user who was chosen by hand.
    pub level: Option<u8>,
    /// From 1.
    pub round: Option<u8>,
    /// The delay of the user's notification rule; null: no rule applies.
    pub rule_delay_seconds: Option<u64>,
    /// Whether it could be sent.
    pub sent: bool,
}

/// `GET /incidents/{id}/explanation`: why each person was paged or not.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Explanation {
    pub incident: Reference,
    /// The current state, and what comes next.
    pub summary: String,
    /// Users who were paged come first.
    pub people: Vec<Person>,
    /// Number of users who are not listed.
    pub more: usize,
}

named! { Explanation: "explanation", "explanations"; }

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Person {
    pub user: Reference,
    pub paged: bool,
    /// Whether a provider accepted a message to the user.
    pub told: bool,
    /// In order.
    pub reasons: Vec<Reason>,
}

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Reason {
    /// ISO 8601; null: now.
    pub at: Option<String>,
    /// `paged`, `message`, `cancelled`, `acted`, `planned`, `passed_over`, `no_rule` or `unreachable`.
    #[serde(rename = "type")]
    pub kind: String,
    pub summary: String,
}

//! Scenario steps for event rules, grouping, maintenance windows and heartbeats.
//!
//! Setup steps:
//!
//! - `service db cid` creates a service that pages cid.
//! - `rule NAME if CONDITION then ACTION, ACTION` adds a service rule, and `global …` adds a global one. A rule
//!   without `if` always matches.
//! - `group time 5m`, `group all source,component 10m`, `auto-pause 5m` and `severity-based` configure the service.
//! - `window 10m 30m if CONDITION` creates a maintenance window. `end-window` and `window-for db` change the last
//!   window.
//! - `heartbeat job 60s 10s` creates a heartbeat with that period and grace time.
//!
//! Events accept fields such as `source=db-1`, and unknown field names become custom details. The other timed steps
//! are `ping job`, `ping job start`, `ping job exit=3`, `restart`, `outage 5m`, `rejected job` and `2h asleep`.
//!
//! Heartbeat checks are staggered by ID. With a grace time of 5 minutes, the check for `job` is delayed by 25
//! seconds.

use std::time::Duration;

use super::script::duration;
use super::world::{START, World, level};
use crate::access::actor::Actor;
use crate::command::{Command, CommandResult, Operation, PolicyChange, ServiceChange};
use crate::decide::input::Input;
use crate::event::expression::{Condition, Template};
use crate::event::routing_key::RoutingKey;
use crate::event::rule::{Actions, Field, Rule, RuleScope};
use crate::event::{EventAddress, RawBody, Severity};
use crate::id::{PolicyId, ServiceId};
use crate::service::heartbeat::{HeartbeatChange, NewHeartbeat, Ping, PingKind};
use crate::service::maintenance::WindowChange;
use crate::service::{Grouping, UrgencyRule};
use crate::span::Span;
use crate::system::activity::{Activity, Disruption, DisruptionKind, DowntimeCause};

pub(super) fn set_up(world: &mut World, keyword: &str, rest: &str) {
    let words: Vec<&str> = rest.split_whitespace().collect();
    let update_service =
        |change: ServiceChange| Operation::UpdateService { id: world.service, change: Box::new(change) };
    let operation = match keyword {
        "service" => return service(world, words[0], words[1]),
        "rule" => add_rule(world, RuleScope::Service(world.service), rest),
        "global" => add_rule(world, RuleScope::Global, rest),
        "group" => update_service(ServiceChange {
            grouping: Some(Some(grouping(&words))),
            ..ServiceChange::default()
        }),
        "auto-pause" => {
            update_service(ServiceChange { auto_pause: Some(duration(rest)), ..ServiceChange::default() })
        }
        "severity-based" => update_service(ServiceChange {
            urgency_rule: Some(UrgencyRule::SeverityBased),
            ..ServiceChange::default()
        }),
        "window" => Operation::CreateWindow(Box::new(window(world, rest))),
        "end-window" => Operation::EndWindow { id: *world.state.windows.keys().next_back().unwrap() },
        "window-for" => {
            let services = Some(vec![service_id(world, rest)]);
            let change = Box::new(WindowChange { services, ..WindowChange::default() });
            Operation::UpdateWindow { id: *world.state.windows.keys().next_back().unwrap(), change }
        }
        "heartbeat" => Operation::CreateHeartbeat(Box::new(NewHeartbeat {
            key: key_of(words[0]),
            service: world.service,
            fields: HeartbeatChange {
                cron: None,
                name: Some(words[0].into()),
                period: duration(words[1]),
                grace: duration(words[2]),
                max_runtime: Some(words.get(3).and_then(|word| duration(word))),
                paused: None,
            },
        })),
        other => panic!("unknown step {other}"),
    };
    let verdict = world.submit(None, operation);
    assert!(matches!(verdict, CommandResult::Done(_)), "{keyword} {rest}: {verdict:?}");
}

fn service(world: &mut World, name: &str, user: &str) {
    let rules = vec![level(30, &[world.user(user)])];
    let policy = PolicyChange { name: Some(name.into()), rules: Some(rules), ..PolicyChange::default() };
    let policy = PolicyId::from(world.create(Operation::CreatePolicy(Box::new(policy))));
    let change = ServiceChange {
        name: Some(name.into()),
        escalation_policy: Some(policy),
        ..ServiceChange::default()
    };
    let id = ServiceId::from(world.create(Operation::CreateService(Box::new(change))));
    world.services.push((name.to_owned(), id));
}

pub(super) fn service_id(world: &World, name: &str) -> ServiceId {
    world.services.iter().find(|(known, _)| known == name).unwrap_or_else(|| panic!("no service {name}")).1
}

fn add_rule(world: &World, scope: RuleScope, text: &str) -> Operation {
    let mut rules = world.state.rules.get(&scope).map(|rules| rules.to_vec()).unwrap_or_default();
    rules.push(rule(world, text));
    Operation::SetRules { scope, rules }
}

/// Parses `NAME if CONDITION then ACTION, ACTION`.
pub(super) fn rule(world: &World, text: &str) -> Rule {
    let (head, actions) = text.split_once(" then ").unwrap();
    let (name, condition) = match head.split_once(" if ") {
        Some((name, condition)) => (name, Some(Condition::new(condition))),
        None => (head, None),
    };
    let mut rule = Rule {
        shadow: false,
        include_protected_teams: false,
        name: name.into(),
        condition,
        disabled: false,
        stop: false,
        actions: Actions::default(),
    };
    for action in actions.split(", ") {
        let (word, rest) = action.split_once(' ').unwrap_or((action, ""));
        let actions = &mut rule.actions;
        match word {
            "drop" => actions.drop = true,
            "suppress" => actions.suppress = true,
            "stop" => rule.stop = true,
            "pause" => actions.pause = duration(rest),
            "route" => actions.route = Some(service_id(world, rest)),
            "note" => actions.note = Some(Template::new(rest)),
            "severity" => actions.severity = Some(severity(rest)),
            "set" => {
                let (name, template) = rest.split_once('=').unwrap();
                let field = Field::ALL.into_iter().find(|field| field.as_str() == name).unwrap();
                actions.set.insert(field, Template::new(template));
            }
            other => panic!("unknown action {other}"),
        }
    }
    rule
}

fn severity(text: &str) -> Severity {
    serde_json::from_value(text.into()).unwrap()
}

fn grouping(words: &[&str]) -> Grouping {
    match words[0] {
        "time" => Grouping::Time(words.get(1).and_then(|word| duration(word))),
        kind => Grouping::Fields {
            fields: words[1].split(',').map(Into::into).collect(),
            all: kind == "all",
            within: duration(words[2]).unwrap(),
        },
    }
}

fn window(world: &World, text: &str) -> WindowChange {
    let (times, condition) = match text.split_once(" if ") {
        Some((times, condition)) => (times, Some(Condition::new(condition))),
        None => (text, None),
    };
    let mut times = times.split_whitespace().map(|word| START.plus(duration(word).unwrap()));
    WindowChange {
        services: Some(vec![world.service]),
        condition: Some(condition),
        start: times.next(),
        end: times.next(),
        ..WindowChange::default()
    }
}

pub(super) fn key_of(name: &str) -> RoutingKey {
    let mut random = [9; 16];
    for (to, from) in random.iter_mut().zip(name.bytes()) {
        *to = from;
    }
    RoutingKey::from_random(random)
}

pub(super) fn ping(world: &mut World, words: &[&str]) -> Input {
    let option = |name: &str| words.iter().find_map(|word| word.strip_prefix(name)?.strip_prefix('='));
    let kind = match words.get(1) {
        Some(&"start") => PingKind::Start,
        Some(&"fail") => PingKind::Fail,
        _ => option("exit").map_or(PingKind::Success, |status| PingKind::Exit(status.parse().unwrap())),
    };
    let late = option("late").map_or(Duration::ZERO, |late| duration(late).unwrap());
    let address = EventAddress { intake: world.id(), seq: 0, index: 0 };
    Input::Ping(Ping { address, at: world.now.minus(late), key: key_of(words[0]), kind, detail: None })
}

/// Returns a provider's report that it failed to deliver a page's message after accepting it.
pub(super) fn undelivered(world: &mut World, page: u64) -> Input {
    let found = world.state.incidents.values().find_map(|incident| {
        let page = incident.escalation.pages.iter().find(|known| known.id.n() == page)?;
        Some((incident.number, page.user))
    });
    // The lookup fails for a resolved incident, which no longer has its pages. An acknowledged incident keeps them.
    let (number, user) = found.unwrap_or_else(|| panic!("no page {page}"));
    let contact_method = world.state.users[&user].contact_methods[0].id;
    let incidents = vec![number];
    let receipt = "ok".into();
    let reason = "no such number".into();
    let operation =
        Operation::ReportUndelivered { incidents, user, contact_method, receipt, reason, resend: false };
    world.command(None, operation)
}

pub(super) fn restart(world: &mut World) -> Input {
    Input::IntakeRegistered { intake: world.id(), process: world.id(), at: world.now, is_replay: false }
}

/// Returns a server's activity report. The report contains either an outage of the given length that just ended, or
/// a heartbeat ping that the server just rejected.
pub(super) fn activity(world: &mut World, words: &[&str]) -> Input {
    let now = world.now;
    let mut activity = Activity { at: now, ..Activity::default() };
    match duration(words[1]) {
        Some(length) => {
            let span = Span { start: now.minus(length), end: now };
            activity.disruptions.push(Disruption {
                span,
                node: "a".into(),
                kind: DisruptionKind::Down(DowntimeCause::Stopped),
            });
        }
        None => activity.rejected_pings.push((world.state.heartbeat_keys[&key_of(words[1])], now)),
    }
    let operation = Operation::RecordActivity(Box::new(activity));
    let command =
        Command { id: world.id(), actor: Actor::SERVER, accepted_at: now, idempotency_key: None, operation };
    Input::Command(Box::new(command))
}

/// Sets an event's fields from `name=value` words, and builds its body.
pub(super) fn set_event_fields(input: &mut Input, words: &[&str]) {
    let Input::Event(event) = input else { return };
    let mut payload = serde_json::Map::new();
    let mut details = serde_json::Map::new();
    if let Some(digest) = &event.digest {
        payload.insert("summary".into(), digest.summary.as_ref().into());
        payload.insert("source".into(), digest.source.as_ref().into());
        payload.insert("severity".into(), digest.severity.as_str().into());
    }
    for (name, value) in words.iter().filter_map(|word| word.split_once('=')) {
        match name {
            "door" | "late" => {}
            "source" | "severity" | "component" | "group" | "class" | "summary" => {
                payload.insert(name.into(), value.into());
            }
            other => {
                details.insert(other.into(), value.into());
            }
        }
    }
    if let (Some(digest), Some(value)) = (&mut event.digest, payload.get("severity")) {
        digest.severity = severity(value.as_str().unwrap());
    }
    if !details.is_empty() {
        payload.insert("custom_details".into(), details.into());
    }
    let action = serde_json::to_value(event.action).unwrap();
    let body = serde_json::json!({
        "event_action": action, "dedup_key": event.dedup_key.as_str(), "payload": payload,
    });
    event.body = RawBody(serde_json::to_vec(&body).unwrap().into());
}

#[track_caller]
pub(super) fn assert_rejected(world: &mut World, operation: Operation, expected: &str) {
    match world.submit(None, operation) {
        CommandResult::Rejected(rejection) => {
            let text = rejection.to_string();
            assert!(text.contains(expected), "{text}");
        }
        other => panic!("{other:?}"),
    }
}

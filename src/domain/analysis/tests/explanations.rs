//! Tests for explanations of why users were or were not paged.

use std::sync::Arc;
use std::time::Duration;

use uuid::Uuid;

use crate::access::actor::Agent;
use crate::analysis::explanation::{EscalationStop, MatchedRule, PageReason, UserExplanation, explain};
use crate::command::Operation;
use crate::decide::tests::script::{run, since_start};
use crate::decide::tests::world::World;
use crate::fact::Fact;
use crate::incident::NotifyOutcome;
use crate::notification::id::NotificationId;
use crate::notify;
use crate::notify::decide::decide;
use crate::notify::input::Input;
use crate::notify::state::State;
use crate::user::{Channel, Urgency};

fn describe(world: &World, person: &UserExplanation) -> String {
    let agent = |by: &Agent| match by {
        Agent::User(user) => world.name(*user).to_owned(),
        other => format!("{other:?}"),
    };
    let descriptions = person.reasons.iter().map(|reason| {
        let at = reason.at.map(|at| format!("{} ", since_start(at))).unwrap_or_default();
        let text = match &reason.reason {
            PageReason::Level { level, found, .. } => {
                format!("level {level}{}", if found.is_empty() { "" } else { " by schedule" })
            }
            PageReason::Message { channel, rule, outcome, .. } => {
                let status = match outcome {
                    NotifyOutcome::Sent { .. } => "sent",
                    NotifyOutcome::Failed { .. } => "failed",
                    NotifyOutcome::Unknown { .. } => "unknown",
                    NotifyOutcome::Undelivered { .. } => "undelivered",
                };
                let rule_note = if *rule == MatchedRule::NoRule { " without rule" } else { "" };
                format!("{channel:?} {status}{rule_note}")
            }
            PageReason::Planned { channel, due, delay, .. } => {
                let delay = delay
                    .as_ref()
                    .map_or(String::new(), |delay| format!(" {}: {delay:?}", since_start(*due)));
                format!("{channel:?} planned{delay}")
            }
            PageReason::NotOnCall { level, instead, absent, .. } => {
                let instead = instead.map_or("nobody", |user| world.name(user));
                format!("level {level} had {instead}{}", if *absent { " instead" } else { "" })
            }
            PageReason::OnTimeOff { level } => format!("away at level {level}"),
            PageReason::NotTheirTurn { level } => format!("level {level} had another turn"),
            PageReason::NotYet { level, stopped, .. } => {
                let stopped = match stopped {
                    EscalationStop::Waits(at) => format!("waits until {}", since_start(*at)),
                    EscalationStop::Acknowledged { by, at } => {
                        format!("{} acknowledged {}", agent(by), since_start(*at))
                    }
                    EscalationStop::Snoozed { by, until } => {
                        format!("{} snoozed until {}", agent(by), since_start(*until))
                    }
                    EscalationStop::Held(hold) => format!("held: {:?}", hold.reason),
                    EscalationStop::Resolved { at } => format!("resolved {}", since_start(*at)),
                    EscalationStop::ManuallyAssigned { by, at } => {
                        format!("{} assigned {}", agent(by), since_start(*at))
                    }
                    EscalationStop::Ended => "ended".to_owned(),
                };
                format!("not level {level}: {stopped}")
            }
            other => format!("{other:?}").split([' ', '(', '{']).next().unwrap().to_owned(),
        };
        format!("{at}{text}")
    });
    let notified_mark = if person.is_notified() { "+" } else { "" };
    let sign = if person.is_paged() { "paged" } else { "not paged" };
    format!(
        "{} {sign}{notified_mark}: {}",
        world.name(person.user),
        descriptions.collect::<Vec<_>>().join("; ")
    )
}

/// Builds the notify stage's state by replaying the facts of the incidents stage, including the recorded delivery
/// outcomes.
pub(super) fn notify_state(world: &World) -> State {
    let mut state = State::default();
    for (at, fact) in &world.log {
        let Fact::NotificationNoted { number, user, channel, contact_method, outcome, at } = fact else {
            let capacity = Input::Capacity {
                process: Uuid::nil(),
                channels: vec![(Channel::Email, 9)],
                excluded: Arc::default(),
            };
            state = decide(&state, &[Input::Incidents(fact.clone()), capacity], *at).state;
            continue;
        };
        let pages = state.pages_of(Some(*number)).filter(|page| state.pages[page].is_for(*user));
        let open: Vec<_> = pages.flat_map(|page| state.pages[&page].open_ids(page)).collect();
        let is_ended = |id: &NotificationId| state.notifications[id].contact.id == *contact_method;
        if let Some(id) = open.into_iter().find(is_ended) {
            let number = Some(*number);
            let recipient = (*user).into();
            let channel = *channel;
            let contact_method = *contact_method;
            let outcome = outcome.clone();
            let at = *at;
            let ended = notify::Fact::NotificationEnded {
                id,
                number,
                recipient,
                channel,
                contact_method,
                outcome,
                at,
                informs: false,
            };
            notify::evolve(&mut state, &ended);
        }
    }
    state
}

#[track_caller]
fn check(story: &str, expected: &str) {
    let (world, _) = run(story);
    let notify = notify_state(&world);
    let incident = world.state.incidents.values().next().unwrap();
    let actual: Vec<String> = explain(&world.state, &notify, incident, world.now)
        .iter()
        .map(|explanation| describe(&world, explanation))
        .collect();
    let expected: Vec<&str> = expected.lines().map(str::trim).filter(|line| !line.is_empty()).collect();
    assert_eq!(actual, expected, "\nin: {story}\ntold:\n{}\n", actual.join("\n"));
}

#[test]
fn explains_why_each_user_was_or_was_not_paged() {
    check(
        "schedule ops ann,bob 1h; policy @ops 30m / cid 30m; 0m trigger db; 1m page 1 reached; 5m ann ack 1",
        "ann paged+: 0m level 1 by schedule; 1m Email sent; 5m Acknowledged
         bob not paged: 0m level 1 had ann
         cid not paged: not level 2: ann acknowledged 5m",
    );
    check(
        "policy ann 30m / bob 20m / cid 10m; 0m trigger db; 1m page 1 reached",
        "ann paged+: 0m level 1; 1m Email sent
         bob not paged: not level 2: waits until 30m
         cid not paged: not level 3: waits until 50m",
    );
    check(
        "policy ann 30m / bob 20m; 0m trigger db; 1m page 1 failed",
        "ann paged: 0m level 1; 1m Email failed
         bob paged: 1m level 2; Email planned",
    );
}

#[test]
fn notification_rule_is_matched_using_urgency_at_send_time() {
    for (severity, later, expected) in
        [("warning", "high", MatchedRule::Rule(Duration::ZERO)), ("critical", "low", MatchedRule::NoRule)]
    {
        let (mut world, _) = run(&format!(
            "severity-based; policy ann 30m; 0m trigger db severity={severity}; 1m page 1 reached; 2m ann urgency 1 {later}"
        ));
        let user = world.user("ann");
        for rule in world.state.users[&user].notification_rules.clone() {
            if rule.urgency == Urgency::High {
                world.accepts(None, Operation::DeleteNotificationRule { user, id: rule.id });
            }
        }
        let incident = world.state.incidents.values().next().unwrap();
        let people = explain(&world.state, &notify_state(&world), incident, world.now);
        let matched = people[0].reasons.iter().find_map(|timed| match timed.reason {
            PageReason::Message { rule, .. } => Some(rule),
            _ => None,
        });
        assert_eq!(matched, Some(expected), "{severity}");
    }
}

#[test]
fn explanation_says_why_user_was_skipped_or_not_reached() {
    check(
        "schedule ops ann,bob 1h; away ann 0m 10m; policy @ops 30m; 5m trigger db; 6m page 1 reached",
        "bob paged+: 5m level 1 by schedule; 6m Email sent
         ann not paged: 5m level 1 had bob instead",
    );
    check(
        "silent ann; policy ann 30m / bob 30m; 0m trigger db; 1m page 1 reached",
        "ann paged: 0m level 1; NoContactMethod
         bob paged+: 0m level 2; 1m Email sent",
    );
    check(
        "policy rr:ann,bob 30m; 0m trigger db; 1m page 1 reached; 2m",
        "ann paged+: 0m level 1; 1m Email sent
         bob not paged: 0m level 1 had another turn",
    );
    check(
        "rule noise then suppress; policy ann 30m; 0m trigger db",
        "ann not paged: not level 1: held: Suppressed",
    );
    check(
        "policy ann 30m / cid 30m; 0m trigger db; 1m page 1 reached; 2m ann snooze 1 1h; 3m",
        "ann paged+: 0m level 1; 1m Email sent; 2m Acknowledged; 2m Snoozed
         cid not paged: not level 2: ann snoozed until 62m",
    );
}

#[test]
fn delayed_message_shows_due_time_and_cause() {
    // The second incident pages Ann shortly after the first, so its message is delayed for bundling.
    let (world, _) = run("0m trigger db; 10s trigger web; 11s");
    let notify = notify_state(&world);
    let incident = world.state.incidents.values().nth(1).unwrap();
    let explanations = explain(&world.state, &notify, incident, world.now);
    assert_eq!(describe(&world, &explanations[0]), "ann paged: 10s level 1; Email planned 30s: Bundled");
}

#[test]
fn in_flight_page_is_omitted_after_ack_or_resolve() {
    check("policy ann 30m; 0m trigger db; 1s", "ann paged: 0m level 1; Email planned");
    check("policy ann 30m; 0m trigger db; 1s ann ack 1", "ann paged: 0m level 1; 1s Acknowledged");
    check("policy ann 30m; 0m trigger db; 1s ann resolve 1", "ann paged: 0m level 1; 1s Resolved");
}

#[test]
fn user_does_not_count_as_notified_when_message_is_undelivered() {
    check(
        "policy ann 30m; 0m trigger db; 1m page 1 reached; 2m undelivered 1",
        "ann paged: 0m level 1; 1m Email sent; 2m Email undelivered",
    );
}

#[test]
fn late_message_shows_how_long_it_waited() {
    for (sent, expected) in [("2s", None), ("27s", Some(27))] {
        let (world, _) = run(&format!("0m trigger db; {sent} page 1 reached"));
        let incident = world.state.incidents.values().next().unwrap();
        let explanations = explain(&world.state, &State::default(), incident, world.now);
        let PageReason::Message { waited, .. } = &explanations[0].reasons[1].reason else {
            panic!("{explanations:?}")
        };
        assert_eq!(waited.map(|waited| waited.as_secs()), expected);
    }
}

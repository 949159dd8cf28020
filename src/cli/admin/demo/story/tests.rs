//! Checks that the story is consistent with itself and with the team.

#![allow(clippy::unwrap_used, reason = "tests")]
use pd_commands::configuration::apply::files::{self, FileFormat};

use super::*;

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
            StepAction::Acknowledge(_, it)
            | StepAction::Lead(_, it)
            | StepAction::Bridge(_, it, _)
            | StepAction::RequestHelp(_, it, _)
            | StepAction::Join(_, it)
            | StepAction::Merge(_, _, it)
            | StepAction::Update(_, it, _)
            | StepAction::ResolveManually(_, it, _)
            | StepAction::Postmortem(it)
            | StepAction::AwaitLevel(it, _) => {
                assert!(known.contains(&it), "{step:?} comes before its beginning");
            }
            StepAction::Ping | StepAction::AwaitMissedPing | StepAction::HandOff(..) => {}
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
            StepAction::Acknowledge(who, _) | StepAction::Lead(who, _) | StepAction::Join(who, _) => {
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
    assert_eq!(team.heartbeats.unwrap()[0].period, Some(DurationValue::Seconds(10)), "no server takes less");
    assert_eq!(Pace(0.5).scale(Duration::from_secs(3)), Duration::from_secs(6));
    for (text, understood) in [("2", true), ("0.5", true), ("0", false), ("fast", false), ("-1", false)] {
        assert_eq!(pace(text).is_ok(), understood, "{text}");
    }
}

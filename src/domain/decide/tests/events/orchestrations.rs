//! Tests of service orchestrations, including the storage format that orchestrations and related objects require.

use std::sync::Arc;
use std::time::Duration;

use serde_json::json;

use crate::command::desired::Desired;
use crate::command::{IncidentChange, Operation, ServiceChange};
use crate::decide::input::Input;
use crate::decide::tests::world::World;
use crate::event::expression::{Condition, Template};
use crate::event::orchestration::{Orchestration, OrchestrationRule, RuleSet};
use crate::event::rule::Actions;
use crate::event::{EventAction, RawBody};
use crate::format;
use crate::id::IncidentNumber;
use crate::incident::LogEntryKind;
use crate::object::tag::Tag;
use crate::service::business_service::BusinessService;
use crate::user::team::TeamChange;

fn note(text: &str) -> Actions {
    Actions { note: Some(Template::new(text)), ..Actions::default() }
}

/// Returns a rule that matches summaries containing any of `words`.
fn rule(words: &[&str], actions: Actions) -> OrchestrationRule {
    let expressions = words.iter().map(|word| format!("event.summary matches part '{word}'").into());
    OrchestrationRule::translate(("start", 0), None, expressions.collect(), actions).unwrap()
}

fn set(world: &World, orchestration: Orchestration) -> Operation {
    let change = ServiceChange { orchestration: Some(Arc::new(orchestration)), ..ServiceChange::default() };
    Operation::UpdateService { id: world.service, change: Box::new(change) }
}

/// Triggers an incident with this summary, and returns the notes that the rules added to it.
fn notes(world: &mut World, summary: &str) -> String {
    let Input::Event(mut event) = world.event(EventAction::Trigger, summary, 1, Duration::ZERO) else {
        panic!("not an event");
    };
    event.body = RawBody(json!({"payload": {"summary": summary}}).to_string().into());
    world.decide(&[Input::Event(event)]);
    let incident = world.state.incidents.values().next_back().unwrap();
    let notes = incident.timeline.iter().filter_map(|entry| match &entry.what {
        LogEntryKind::Annotated { content, .. } => Some(&**content),
        _ => None,
    });
    notes.collect::<Vec<_>>().join(" ")
}

#[test]
fn first_matching_rule_wins_with_catch_all_as_fallback() {
    let mut world = World::new();
    let mut disabled = rule(&[], note("disabled"));
    disabled.rule.disabled = true;
    let start = vec![
        disabled,
        rule(&["keep"], Actions::default()),
        rule(&["disk", "cpu"], note("host")),
        OrchestrationRule { route_to: Some("db".into()), ..rule(&["db"], note("routed")) },
        rule(&["slow"], note("slow")),
    ];
    let db = vec![rule(&["replica"], note("replica"))];
    let sets = vec![RuleSet { id: "db".into(), rules: db }, RuleSet { id: "start".into(), rules: start }];
    world.accepts(None, set(&world, Orchestration { sets, catch_all: note("other") }));
    for (summary, expected) in [
        ("CPU", "host"),
        ("slow db disk", "host"),
        ("keep the disk", ""),
        ("db replica", "routed replica"),
        ("slow db", "routed other"),
        ("replica", "other"),
    ] {
        assert_eq!(notes(&mut world, summary), expected, "{summary}");
    }
}

#[test]
fn rule_evaluation_error_does_not_fall_through_to_suppression() {
    let mut world = World::new();
    let mut failing = rule(&[], Actions::default());
    failing.rule.condition = Some(Condition::new("summary + 1 > 2"));
    let sets = vec![RuleSet { id: "start".into(), rules: vec![failing] }];
    let catch_all = Actions { suppress: true, ..Actions::default() };
    world.accepts(None, set(&world, Orchestration { sets, catch_all }));
    notes(&mut world, "down");
    assert!(world.state.held.is_empty());
}

#[test]
fn operations_needing_newer_format_are_rejected_until_store_is_upgraded() {
    let mut world = World::new();
    world.state.format = format::PREVIOUS;
    let subteam = TeamChange { parent: Some(None), ..TeamChange::default() };
    let bridge =
        IncidentChange { conference_bridge: Some(None), ..IncidentChange::of(IncidentNumber::new(1)) };
    for operation in [
        set(&world, Orchestration::default()),
        Operation::Save { id: None, object: BusinessService::named("Checkout").stored() },
        Operation::Save { id: None, object: Tag::labeled("prod").stored() },
        Operation::AddDependencies(Vec::new()),
        Operation::CreateTeam(Box::new(subteam)),
        Operation::UpdateIncidents(vec![bridge]),
        Operation::Configure(vec![Desired::TeamParent { team: "web".into(), parent: None }]),
    ] {
        world.rejects(None, operation, "pd store upgrade");
    }
    let team = TeamChange { name: Some("web".into()), ..TeamChange::default() };
    world.accepts(None, Operation::CreateTeam(Box::new(team)));
}

//! Tests of which events are sent to webhook subscriptions.

use std::time::Duration;

use crate::command::Operation;
use crate::command::stored_object::StoredObject;
use crate::decide::tests::incidents::commands::{assert_done, assert_rejected};
use crate::decide::tests::script::{run, since_start};
use crate::decide::tests::world::{START, World, sealed};
use crate::event::EventAction;
use crate::evolve::evolve;
use crate::fact::Fact;
use crate::id::{ObjectId, ServiceId, TeamId};
use crate::incident::event_type::{EventType, IncidentEvent};
use crate::notification::endpoint::Endpoint;
use crate::notification::purpose::Purpose;
use crate::notification::webhook::{Scope, WebhookSubscription};
use crate::object::sealed::SealedKey;
use crate::state::State;
use crate::user::team::TeamChange;

/// Runs a scenario and describes the events of all its incidents, as in `0m: 1 triggered; 5m: 1 acknowledged`.
fn events(scenario: &str) -> String {
    let (world, _) = run(scenario);
    let mut state = State::default();
    let mut lines = Vec::new();
    for facts in world.log.chunk_by(|(one, _), (next, _)| one == next) {
        let before = state.clone();
        facts.iter().for_each(|(_, fact)| evolve(&mut state, fact));
        let mut line = Vec::new();
        for new in state.incidents.values() {
            let old = before.incidents.get(&new.number).map(|old| &**old);
            let name = |event: &IncidentEvent| event.what.name().replace("incident.", "");
            line.extend(
                IncidentEvent::since(old, new).iter().map(|event| format!("{} {}", new.number, name(event))),
            );
        }
        if !line.is_empty() {
            lines.push(format!("{}: {}", since_start(facts[0].0), line.join(", ")));
        }
    }
    lines.join("; ")
}

#[test]
fn each_change_emits_matching_pagerduty_event() {
    for (scenario, expected) in [
        (
            "0m trigger db; 1m trigger db; 2m ann ack 1; 3m ann resolve 1",
            "0m: 1 triggered; 2m: 1 acknowledged; 3m: 1 resolved",
        ),
        ("0m trigger db; 31m; 32m resolve db", "0m: 1 triggered; 30m: 1 escalated; 32m: 1 resolved"),
        // Two changes in one batch still produce both events.
        ("0m trigger db + ack db", "0m: 1 triggered, 1 acknowledged"),
        (
            "0m trigger db; 1m ann assign 1 bob; 2m ann level 1 2",
            "0m: 1 triggered; 1m: 1 reassigned; 2m: 1 escalated",
        ),
        (
            "ack-timeout 10m; 0m trigger db; 1m ann ack 1; 12m",
            "0m: 1 triggered; 1m: 1 acknowledged; 11m: 1 unacknowledged",
        ),
        ("0m trigger db; 1m ann snooze 1 1h; 2m", "0m: 1 triggered; 1m: 1 acknowledged"),
        (
            "0m trigger db; 1m ann ack 1; 2m ann undo",
            "0m: 1 triggered; 1m: 1 acknowledged; 2m: 1 unacknowledged",
        ),
        (
            "0m trigger db; 1m ann ask 1 bob,cid; 2m bob join 1; 3m ann cancel 1; 4m ann tell 1 soon",
            "0m: 1 triggered; 1m: 1 responder.added, 1 responder.added; 2m: 1 responder.replied; \
             4m: 1 status_update_published",
        ),
        (
            "reopen 10m; 0m trigger db; 1m resolve db; 2m trigger db",
            "0m: 1 triggered; 1m: 1 resolved; 2m: 1 reopened",
        ),
        ("0m trigger db; 0m trigger web; 1m ann merge 1 2", "0m: 1 triggered, 2 triggered; 1m: 2 resolved"),
    ] {
        assert_eq!(events(scenario), expected, "{scenario}");
    }
}

#[test]
fn held_incident_emits_no_events() {
    for (scenario, expected) in [
        ("auto-pause 5m; 0m trigger db; 2m resolve db", ""),
        ("auto-pause 5m; 0m trigger db; 6m; 7m resolve db", "5m: 1 triggered; 7m: 1 resolved"),
        ("auto-pause 5m; 0m trigger db; 2m ann ack 1", "2m: 1 triggered, 1 acknowledged"),
        ("rule noise then suppress; 0m trigger db; 1m ann resolve 1", ""),
        ("window 0m 30m; 1m trigger db; 31m", "30m: 1 triggered"),
    ] {
        assert_eq!(events(scenario), expected, "{scenario}");
    }
}

pub(crate) fn subscription(scope: Scope, events: &[&str]) -> WebhookSubscription {
    WebhookSubscription {
        id: ObjectId::FIRST,
        description: "hook".into(),
        events: events.iter().map(|event| format!("incident.{event}").into()).collect(),
        scope,
        endpoint: Endpoint {
            key: SealedKey::new("key"),
            address: sealed("url"),
            headers: Vec::new(),
            secret: None,
            active: true,
            failures: 0,
            disabled_until: None,
            pings: 0,
        },
        created_at: START,
    }
}

fn save(id: Option<ObjectId>, webhook: WebhookSubscription) -> Operation {
    Operation::Save { id, object: Box::new(StoredObject::Webhook(webhook)) }
}

/// Returns the subscriptions and events of each publication in a batch.
fn published(facts: &[Fact]) -> Vec<(Vec<ObjectId>, Vec<Purpose>)> {
    let publication = |fact: &Fact| match fact {
        Fact::EventsPublished { to, events, .. } => {
            Some((to.clone(), events.iter().map(|event| event.1).collect()))
        }
        _ => None,
    };
    facts.iter().filter_map(publication).collect()
}

#[test]
fn subscription_receives_only_selected_events_in_its_scope() {
    let mut world = World::new();
    let team = TeamId::from(world.create(Operation::CreateTeam(Box::new(TeamChange {
        name: Some("web".into()),
        ..TeamChange::default()
    }))));
    let other = TeamId::from(world.create(Operation::CreateTeam(Box::new(TeamChange {
        name: Some("other".into()),
        ..TeamChange::default()
    }))));
    let policy = TeamChange { policy: Some((world.policy, true)), ..TeamChange::default() };
    assert_done(&mut world, Operation::UpdateTeam { id: team, change: Box::new(policy) });
    let mut expected = Vec::new();
    for (scope, events, receives_event) in [
        (Scope::Account, &["triggered", "resolved"][..], true),
        (Scope::Account, &["resolved"][..], false),
        (Scope::Service(world.service), &["triggered"][..], true),
        (Scope::Team(team), &["triggered"][..], true),
        (Scope::Team(other), &["triggered"][..], false),
    ] {
        let id = world.create(save(None, subscription(scope, events)));
        if receives_event {
            expected.push(id);
        }
    }
    let disabled = world.create(save(None, subscription(Scope::Account, &["triggered"])));
    let mut changed = subscription(Scope::Account, &["triggered"]);
    changed.endpoint.active = false;
    assert_done(&mut world, save(Some(disabled), changed));
    let trigger = world.event(EventAction::Trigger, "db", 1, Duration::ZERO);
    let facts = world.decide(&[trigger]);
    expected.sort();
    let triggered = Purpose::Event(IncidentEvent { what: EventType::Triggered, entry: 0, part: 0, at: None });
    assert_eq!(published(&facts), [(expected, vec![triggered])]);
}

#[test]
fn invalid_subscriptions_are_rejected() {
    let mut world = World::new();
    let account = |events: &[&str]| subscription(Scope::Account, events);
    let with_header = |name: &str| {
        let mut webhook = account(&["triggered"]);
        webhook.endpoint.headers = vec![(name.into(), sealed("value"))];
        webhook
    };
    for (webhook, expected) in [
        (account(&[]), "events cannot be empty"),
        (account(&["exploded"]), "`incident.exploded` is not one of incident.triggered"),
        (
            subscription(Scope::Service(ServiceId::from(ObjectId::FIRST)), &["triggered"]),
            "no service with ID P000000",
        ),
        (with_header("X-Webhook-Id"), "`X-Webhook-Id` is set by pd"),
        (with_header("a b"), "`a b` is not a valid header name"),
    ] {
        assert_rejected(&mut world, save(None, webhook), expected);
    }
    for _ in 0..10 {
        world.create(save(None, account(&["triggered"])));
    }
    assert_rejected(
        &mut world,
        save(None, account(&["triggered"])),
        "10 webhook subscriptions already use this filter",
    );
}

#[test]
fn ping_is_sent_even_if_subscription_is_disabled() {
    let mut world = World::new();
    let mut webhook = subscription(Scope::Account, &["triggered"]);
    webhook.endpoint.active = false;
    let id = world.create(save(None, webhook.clone()));
    webhook.endpoint.pings = 1;
    let ping = world.command(None, save(Some(id), webhook));
    assert_eq!(published(&world.decide(&[ping])), [(vec![id], vec![Purpose::Ping])]);
}

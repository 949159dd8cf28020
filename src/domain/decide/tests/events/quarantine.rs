//! Tests that an unprocessable trigger still pages someone.

use std::sync::Arc;
use std::time::Duration;

use uuid::Uuid;

use crate::decide::input::{FailedTrigger, Input, Poison};
use crate::decide::tests::world::{World, key, sealed};
use crate::event::routing_key::RoutingKey;
use crate::event::{DedupKey, EventAction, EventAddress};
use crate::evolve::evolve;
use crate::fact::Fact;
use crate::user::ContactMethod;

fn failed_trigger(summary: &str) -> Poison {
    let trigger = FailedTrigger { summary: summary.into(), dedup_key: Some(DedupKey::new(summary)) };
    let address = EventAddress { intake: Uuid::from_u128(1), seq: 7, index: 3 };
    Poison { routing_key: Some(key()), trigger: Some(trigger), ..Poison::new(address, "it broke") }
}

/// Decides the input, and returns each resulting page as `USER: TITLE`.
fn pages(world: &mut World, input: Input) -> Vec<String> {
    let mut pages = Vec::new();
    for fact in world.decide(&[input]) {
        if let Fact::UserPaged(page) = fact {
            let title = &world.state.incidents[&page.number.unwrap()].title;
            pages.push(format!("{}: {title}", world.name(page.recipient.assume_user())));
        }
    }
    pages
}

#[test]
fn each_quarantined_alert_pages_once_with_its_summary() {
    let mut world = World::new();
    assert_eq!(pages(&mut world, Input::Poison(failed_trigger("disk full"))), ["ann: disk full"]);
    assert!(pages(&mut world, Input::Poison(failed_trigger("disk full"))).is_empty());
    assert_eq!(pages(&mut world, Input::Poison(failed_trigger("db down"))), ["ann: db down"]);
}

#[test]
fn last_resort_is_paged_when_event_cannot_be_routed_to_service() {
    let mut world = World::new();
    let failed_twice = Poison { needs_last_resort: true, ..failed_trigger("disk full") };
    assert_eq!(pages(&mut world, Input::Poison(failed_twice)), ["eve: disk full"]);
    let Input::Event(mut event) = world.event(EventAction::Trigger, "db", 1, Duration::ZERO) else {
        unreachable!()
    };
    // Simulate an integration that was deleted after the event was accepted.
    event.routing_key = RoutingKey::from_random([3; 16]);
    assert_eq!(pages(&mut world, Input::Event(event)), ["eve: db is broken"]);
}

#[test]
fn oversized_address_from_older_release_is_skipped() {
    let mut world = World::new();
    let ann = Arc::clone(&world.state.users[&world.user("ann")]);
    let method = ContactMethod { address: sealed(&"x".repeat(300_000)), ..ann.contact_methods[0].clone() };
    evolve(&mut world.state, &Fact::ContactMethodSet { user: ann.id, method: Box::new(method) });
    let trigger = world.event(EventAction::Trigger, "db", 1, Duration::ZERO);
    assert_eq!(pages(&mut world, trigger), ["bob: db is broken"]);
}

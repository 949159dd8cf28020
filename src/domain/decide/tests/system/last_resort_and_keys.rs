//! Tests of the last resort and of routing key rotation.

use std::time::Duration;

use crate::command::{CommandResult, Operation};
use crate::decide::tests::world::World;
use crate::event::EventAction;
use crate::event::routing_key::RoutingKey;
use crate::fact::Fact;

fn is_done(world: &mut World, operation: Operation) -> bool {
    matches!(world.submit(None, operation), CommandResult::Done(_))
}

#[test]
fn last_resort_user_is_paged_when_nobody_is_reachable() {
    let mut world = World::new();
    let cid = world.user("cid");
    let eve = world.user("eve");
    assert!(is_done(&mut world, Operation::ChooseLastResort { user: cid }));
    ["ann", "bob"].into_iter().for_each(|name| world.drop_contacts(name));
    let event = world.event(EventAction::Trigger, "db", 1, Duration::ZERO);
    let paged = |fact: &Fact| if let Fact::FallbackPaged { user, .. } = fact { Some(*user) } else { None };
    assert_eq!(world.decide(&[event]).iter().filter_map(paged).collect::<Vec<_>>(), [cid]);
    assert_ne!(world.state.last_resort(), Some(eve));
}

#[test]
fn queued_event_is_processed_after_its_routing_key_expires() {
    let mut world = World::new();
    let service = world.service;
    let id = world.state.services[&world.service].integrations[0].id;
    let replace = |byte| {
        let routing_key = RoutingKey::from_random([byte; 16]);
        Operation::ReplaceRoutingKey { service, id, routing_key, overlap: Duration::ZERO }
    };
    let waiting = world.event(EventAction::Trigger, "db", 1, Duration::ZERO);
    let accepted = (100..120).filter(|byte| is_done(&mut world, replace(*byte))).count();
    assert_eq!(accepted, 10, "key replacement should be rejected rather than evict a recently expired key");
    world.decide(&[waiting]);
    assert_eq!((world.state.open_alerts.len(), world.state.quarantined_total), (1, 0));

    world.now = world.now.plus(Duration::from_secs(3600));
    assert!(is_done(&mut world, replace(120)));
    assert!(!world.state.routing_keys.contains_key(&crate::decide::tests::world::key()));
}

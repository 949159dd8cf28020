//! Tests of events that an alert source retries because the response was lost.

use std::time::Duration;

use uuid::Uuid;

use crate::decide::input::Input;
use crate::decide::tests::world::World;
use crate::event::EventAction;
use crate::evolve::{SEEN_EVENTS_KEPT_FOR, SEEN_EVENTS_MAX, evolve, snapshot};
use crate::fact::Fact;

/// Returns an event with the idempotency key `sent_as`.
fn event(world: &mut World, sent_as: u128, action: EventAction, key: &str, intake: u128) -> Input {
    match world.event(action, key, intake, Duration::ZERO) {
        Input::Event(mut event) => {
            event.sent_as = Some(Uuid::from_u128(sent_as));
            Input::Event(event)
        }
        other => other,
    }
}

#[test]
fn event_retried_through_different_intakes_is_applied_only_once() {
    let mut world = World::new();
    let first = event(&mut world, 1, EventAction::Trigger, "k", 1);
    world.decide(&[first]);
    let close = event(&mut world, 2, EventAction::Resolve, "k", 1);
    world.decide(&[close]);
    assert_eq!((world.state.incidents_total, world.state.open_alerts.len()), (1, 0));
    // Retry the trigger a day later, twice in one batch and through two different intakes. The alert stays
    // resolved.
    world.now = world.now.plus(Duration::from_secs(24 * 60 * 60));
    let retry = [1, 2].map(|intake| event(&mut world, 1, EventAction::Trigger, "k", intake));
    assert!(matches!(world.decide(&retry)[..], [Fact::EventsUnapplied(_)]));
    // The alert also stays resolved after a restart from a snapshot.
    world.state = snapshot::restore(snapshot::records(&world.state));
    let retry = event(&mut world, 1, EventAction::Trigger, "k", 3);
    assert!(matches!(world.decide(&[retry])[..], [Fact::EventsUnapplied(_)]));
    let another = event(&mut world, 3, EventAction::Trigger, "k", 1);
    world.decide(&[another]);
    assert_eq!(world.state.open_alerts.len(), 1);
}

#[test]
fn idempotency_keys_are_bounded_by_count_and_age() {
    let mut world = World::new();
    let mut record = |sent_as: usize, at| {
        let sent_as = Uuid::from_u128(sent_as as u128);
        evolve(&mut world.state, &Fact::EventTaken { sent_as, at });
        (world.state.seen_events.len(), world.state.seen_event_order.len())
    };
    let start = crate::decide::tests::world::START;
    for n in 0..=SEEN_EVENTS_MAX {
        record(n, start);
    }
    assert_eq!(record(SEEN_EVENTS_MAX + 1, start), (SEEN_EVENTS_MAX, SEEN_EVENTS_MAX));
    assert_eq!(
        record(SEEN_EVENTS_MAX + 2, start.plus(SEEN_EVENTS_KEPT_FOR + Duration::from_secs(1))),
        (1, 1)
    );
}

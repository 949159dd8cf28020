//! Merges of held incidents from two services. No alert may page later than it would have without the merge.

use std::time::Duration;

use crate::command::Operation;
use crate::decide::tests::script_steps::{service_id, set_event_fields, set_up};
use crate::decide::tests::world::{World, hours};
use crate::event::EventAction;
use crate::event::expression::Condition;
use crate::id::{IncidentNumber, MaintenanceWindowId};
use crate::service::maintenance::WindowChange;

/// The first incident is on the service `web`, and the second on `infra`. Each test merges them in both directions.
const MERGES: [(u64, u64); 2] = [(1, 2), (2, 1)];

fn two_services() -> World {
    let mut world = World::new();
    set_up(&mut world, "service", "infra bob");
    set_up(&mut world, "global", "to infra if dedup_key == 'infra' then route infra");
    world
}

/// Starts a maintenance window. On `web`, it covers only warnings.
fn start_window(world: &mut World, service: &str, end_hour: u64) -> MaintenanceWindowId {
    let window = WindowChange {
        services: Some(vec![service_id(world, service)]),
        end: Some(hours(0, end_hour).end),
        condition: Some((service == "web").then(|| Condition::new("severity == 'warning'"))),
        ..WindowChange::default()
    };
    world.create(Operation::CreateWindow(Box::new(window))).into()
}

fn trigger(world: &mut World, service: &str, field: &str) {
    let mut event = world.event(EventAction::Trigger, service, 1, Duration::ZERO);
    set_event_fields(&mut event, &[field]);
    world.decide(&[event]);
}

fn trigger_and_merge(world: &mut World, (into, source): (u64, u64)) {
    trigger(world, "web", "severity=warning");
    trigger(world, "infra", "severity=warning");
    world.accepts(
        None,
        Operation::Merge { into: IncidentNumber::new(into), sources: vec![IncidentNumber::new(source)] },
    );
    assert!(!has_paged_by(world, 1));
}

fn has_paged_by(world: &mut World, hour: u64) -> bool {
    world.wait_until(hours(0, hour).end);
    world.state.incidents.values().any(|incident| !incident.assignments.is_empty())
}

#[test]
fn ending_either_window_pages() {
    for merge in MERGES {
        for ended in 0..2 {
            let mut world = two_services();
            let windows = [start_window(&mut world, "web", 4), start_window(&mut world, "infra", 8)];
            trigger_and_merge(&mut world, merge);
            world.accepts(None, Operation::EndWindow { id: windows[ended] });
            assert!(has_paged_by(&mut world, 2), "{merge:?}, window {ended}");
        }
    }
}

#[test]
fn extended_window_holds_only_until_the_other_one_ends() {
    for merge in MERGES {
        let mut world = two_services();
        let id = start_window(&mut world, "web", 4);
        start_window(&mut world, "infra", 8);
        trigger_and_merge(&mut world, merge);
        let change = Box::new(WindowChange { end: Some(hours(0, 24).end), ..WindowChange::default() });
        world.accepts(None, Operation::UpdateWindow { id, change });
        assert_eq!([7, 8].map(|hour| has_paged_by(&mut world, hour)), [false, true], "{merge:?}");
    }
}

#[test]
fn pause_does_not_run_into_another_services_window() {
    for merge in MERGES {
        let mut world = two_services();
        set_up(&mut world, "rule", "wait then pause 90m");
        start_window(&mut world, "infra", 8);
        trigger_and_merge(&mut world, merge);
        assert!(has_paged_by(&mut world, 2), "{merge:?}");
    }
}

#[test]
fn repeat_that_its_own_window_does_not_cover_pages() {
    for merge in MERGES {
        let mut world = two_services();
        start_window(&mut world, "web", 8);
        start_window(&mut world, "infra", 4);
        trigger_and_merge(&mut world, merge);
        trigger(&mut world, "web", "severity=critical");
        assert!(has_paged_by(&mut world, 2), "{merge:?}");
    }
}

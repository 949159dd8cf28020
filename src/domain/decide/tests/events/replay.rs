//! Tests of events that are replayed from an outage buffer after newer events from other servers have been
//! processed.

use std::sync::Arc;
use std::time::Duration;

use uuid::Uuid;

use crate::analysis::report::slo::{FirstPage, MissCause, first_page};
use crate::command::{IncidentChange, Operation, ServiceChange, StatusChange};
use crate::decide::input::Input;
use crate::decide::tests::world::{START, World};
use crate::event::{DedupKey, EventAction};
use crate::fact::Fact;
use crate::id::IncidentNumber;
use crate::incident::outage_page::{BufferedAlert, OutagePage, OutagePageReport};
use crate::incident::{LogEntryKind, NotifyOutcome, Status};
use crate::service::Grouping;
use crate::system::activity::Activity;
use crate::user::Channel;

const LIVE: u128 = 1;
const REPLAY_A: u128 = 2;
const REPLAY_B: u128 = 3;
const OUTAGE: Duration = Duration::from_secs(3600);

fn after_an_outage() -> World {
    let mut world = World::new();
    world.now = START.plus(OUTAGE);
    for intake in [LIVE, REPLAY_A, REPLAY_B] {
        let process = Uuid::nil();
        let is_replay = intake != LIVE;
        world.decide(&[Input::IntakeRegistered {
            intake: Uuid::from_u128(intake),
            process,
            at: world.now,
            is_replay,
        }]);
    }
    world
}

/// Decides the events in order. Each tuple holds an intake, an action (`trigger` or `resolve`), and the event's
/// arrival time in seconds since the outage began.
fn decide_events(world: &mut World, events: &[(u128, &str, u64)]) {
    for (intake, action, second) in events {
        let action: EventAction = action.parse().unwrap();
        let event = world.event(action, "disk", *intake, OUTAGE - Duration::from_secs(*second));
        world.decide(&[event]);
    }
}

#[test]
fn replayed_resolve_closes_alert_only_if_clearly_later_than_trigger() {
    for (events, is_open) in [
        (&[(REPLAY_A, "trigger", 10), (REPLAY_A, "resolve", 11)][..], false),
        (&[(LIVE, "trigger", 10), (REPLAY_A, "resolve", 13)], false),
        (&[(LIVE, "trigger", 10), (REPLAY_A, "resolve", 12)], true),
        (&[(LIVE, "trigger", 30), (REPLAY_A, "trigger", 10), (REPLAY_A, "resolve", 20)], true),
        // The clock of the other trigger's server may be up to two seconds behind, so that trigger could be later
        // than it appears.
        (&[(REPLAY_B, "trigger", 10), (REPLAY_A, "trigger", 11), (REPLAY_A, "resolve", 12)], true),
        (&[(REPLAY_A, "trigger", 11), (REPLAY_B, "trigger", 10), (REPLAY_A, "resolve", 12)], true),
        (&[(REPLAY_B, "trigger", 10), (REPLAY_A, "trigger", 11), (REPLAY_A, "resolve", 13)], false),
    ] {
        let mut world = after_an_outage();
        decide_events(&mut world, events);
        assert_eq!(
            (world.state.incidents_total, world.state.open_alerts.len()),
            (1, usize::from(is_open)),
            "{events:?}"
        );
    }
}

#[test]
fn acknowledged_alert_pages_again_after_refiring_on_another_server() {
    for (acknowledged_at, status) in [(20, Status::Triggered), (100, Status::Acknowledged)] {
        let mut world = after_an_outage();
        decide_events(&mut world, &[(LIVE, "trigger", 10)]);
        world.now = START.plus(Duration::from_secs(acknowledged_at));
        let number = IncidentNumber::new(1);
        let change =
            IncidentChange { status: Some(StatusChange::Acknowledged), ..IncidentChange::of(number) };
        world.accepts(Some("ann"), Operation::UpdateIncidents(vec![change]));
        world.now = START.plus(OUTAGE);
        decide_events(&mut world, &[(REPLAY_B, "trigger", 60), (REPLAY_A, "resolve", 40)]);
        assert_eq!(world.state.incidents[&number].status, status, "acknowledged at {acknowledged_at} s");
    }
}

#[test]
fn acknowledged_group_pages_again_although_its_other_resolve_is_replayed_later() {
    let mut world = after_an_outage();
    let grouping = ServiceChange { grouping: Some(Some(Grouping::Time(None))), ..ServiceChange::default() };
    world.accepts(None, Operation::UpdateService { id: world.service, change: Box::new(grouping) });
    let decide = |world: &mut World, intake, action, key, second| {
        let event = world.event(action, key, intake, OUTAGE - Duration::from_secs(second));
        world.decide(&[event]);
    };
    decide(&mut world, LIVE, EventAction::Trigger, "disk", 10);
    decide(&mut world, LIVE, EventAction::Trigger, "load", 11);
    world.now = START.plus(Duration::from_secs(20));
    let number = IncidentNumber::new(1);
    let change = IncidentChange { status: Some(StatusChange::Acknowledged), ..IncidentChange::of(number) };
    world.accepts(Some("ann"), Operation::UpdateIncidents(vec![change]));
    world.now = START.plus(OUTAGE);

    decide(&mut world, REPLAY_B, EventAction::Trigger, "disk", 60);
    decide(&mut world, REPLAY_A, EventAction::Resolve, "disk", 40);
    decide(&mut world, REPLAY_A, EventAction::Resolve, "load", 41);

    assert_eq!((world.state.incidents_total, world.state.open_alerts.len()), (1, 1));
    assert_eq!(world.state.incidents[&number].status, Status::Triggered);
}

#[test]
fn first_page_is_delayed_only_if_alert_spent_long_in_buffer() {
    for (intake, age, delay) in [(REPLAY_A, 60, 10), (REPLAY_A, 5, 0), (LIVE, 60, 0)] {
        let mut world = after_an_outage();
        let trigger = world.event(EventAction::Trigger, "disk", intake, Duration::from_secs(age));
        let due = world.decide(&[trigger]).into_iter().find_map(|fact| match fact {
            Fact::UserPaged(paged) => Some(paged.steps[0].due),
            _ => None,
        });
        assert_eq!(
            due,
            Some(world.now.plus(Duration::from_secs(delay))),
            "wrong due time for an event from intake {intake} that is {age} s old"
        );
    }
}

#[test]
fn duplicate_triggers_replayed_after_resolve_create_one_resolved_incident() {
    let mut world = after_an_outage();
    decide_events(&mut world, &[(REPLAY_B, "resolve", 60)]);
    let unrelated = world.event(EventAction::Resolve, "other", LIVE, Duration::ZERO);
    world.decide(&[unrelated]);
    decide_events(
        &mut world,
        &[(REPLAY_A, "trigger", 10), (REPLAY_A, "trigger", 20), (REPLAY_A, "trigger", 30)],
    );
    assert_eq!((world.state.incidents_total, world.state.open_alerts.len()), (1, 0));

    decide_events(&mut world, &[(REPLAY_A, "trigger", 70)]);
    assert_eq!((world.state.incidents_total, world.state.open_alerts.len()), (2, 1));
}

#[test]
fn replayed_trigger_does_not_reopen_manually_resolved_incident() {
    let mut world = after_an_outage();
    decide_events(&mut world, &[(LIVE, "trigger", 10)]);
    let resolve =
        IncidentChange { status: Some(StatusChange::Resolved), ..IncidentChange::of(IncidentNumber::new(1)) };
    world.accepts(Some("ann"), Operation::UpdateIncidents(vec![resolve]));
    decide_events(&mut world, &[(REPLAY_A, "trigger", 10)]);
    assert_eq!(world.state.incidents_total, 1);

    decide_events(&mut world, &[(REPLAY_A, "trigger", OUTAGE.as_secs() - 1)]);
    assert_eq!(
        world.state.incidents_total, 2,
        "a trigger that may have arrived after the manual resolve should open a new incident"
    );
}

#[test]
fn outage_page_is_recorded_once_as_the_incidents_first_page() {
    let mut world = after_an_outage();
    decide_events(
        &mut world,
        &[(REPLAY_A, "trigger", 10), (REPLAY_A, "resolve", 50), (REPLAY_A, "trigger", 100)],
    );
    let at = |second| START.plus(Duration::from_secs(second));
    let ann = &world.state.users[&world.user("ann")];
    let page = Arc::new(OutagePage {
        node: "one".into(),
        sent_at: at(111),
        user: ann.id,
        channel: Channel::Email,
        contact_method: ann.contact_methods[0].id,
        outcome: NotifyOutcome::Sent { receipt: "ok".into() },
    });
    let (service, integration) = world.state.routing_keys[&crate::decide::tests::world::key()];
    let alert = BufferedAlert {
        service,
        integration: Some(integration),
        key: DedupKey::new("disk"),
        arrived_at: at(100),
    };
    let outage_pages = vec![OutagePageReport { page, alerts: vec![alert] }];
    let activity = Activity { at: world.now, outage_pages, ..Activity::default() };
    for _ in 0..2 {
        world.accepts(None, Operation::RecordActivity(Box::new(activity.clone())));
    }

    let entries = world.state.incidents.values().map(|incident| {
        incident.timeline.iter().filter(|entry| matches!(entry.what, LogEntryKind::OutagePaged(_))).count()
    });
    assert_eq!(entries.collect::<Vec<_>>(), [0, 1]);
    let second = &world.state.incidents[&IncidentNumber::new(2)];
    assert_eq!(second.started_at(), at(100));
    let FirstPage::Missed(late) = first_page(&world.state, second, world.now) else {
        panic!("the first page should count as late")
    };
    assert_eq!((late.took, late.cause), (Some(Duration::from_secs(11)), MissCause::OutagePage));
}

//! A non-member who was asked to help can act on the incident, but cannot silence what happens after that.

use std::time::Duration;

use proptest::prelude::*;
use proptest::sample::select;

use super::{OUTSIDER, world};
use crate::command::{IncidentChange, Operation, ServiceChange, StatusChange};
use crate::decide::tests::script_steps::{service_id, set_event_fields, set_up};
use crate::decide::tests::world::World;
use crate::event::EventAction;
use crate::fact::Fact;
use crate::id::{IncidentNumber, UserId};
use crate::user::Urgency;
use crate::user::team::TeamRole;

const MEMBER: Option<&str> = Some("ann");
/// The dedup key and the group of the alerts that open incidents 1 and 2.
const ALERTS: [&str; 2] = ["cards", "disk"];

#[derive(Clone, Copy, Debug)]
enum Action {
    Status(StatusChange),
    Snooze,
    Urgency(Urgency),
    Assign(&'static str),
    Escalate,
    /// Reassigns the incident to this service's policy.
    Reassign(&'static str),
    MergeIntoOther,
    Undo,
}

const ACKNOWLEDGE: Action = Action::Status(StatusChange::Acknowledged);
const HELPER_ACTIONS: [Action; 13] = [
    ACKNOWLEDGE,
    Action::Status(StatusChange::Triggered),
    Action::Status(StatusChange::Resolved),
    Action::Snooze,
    Action::Urgency(Urgency::Low),
    Action::Urgency(Urgency::High),
    Action::Assign("ann"),
    Action::Assign("mal"),
    Action::Escalate,
    Action::Reassign("infra"),
    Action::Reassign("web"),
    Action::MergeIntoOther,
    Action::Undo,
];

/// How the first alert's problem gets worse.
#[derive(Clone, Copy, PartialEq, Debug)]
enum Worsening {
    BecomesCritical,
    NewAlertInGroup,
    RecoversAndFiresAgain,
}

impl Action {
    fn operation(self, world: &World, incident: u64) -> Operation {
        let number = IncidentNumber::new(incident);
        let mut change = IncidentChange::of(number);
        match self {
            Self::Status(status) => change.status = Some(status),
            Self::Urgency(urgency) => change.urgency = Some(urgency),
            Self::Assign(user) => change.assignees = Some(vec![world.user(user)]),
            Self::Escalate => change.escalation_level = Some(3),
            Self::Reassign(service) => {
                change.policy = Some(world.state.services[&service_id(world, service)].escalation_policy);
            }
            Self::Snooze => {
                return Operation::Snooze {
                    incidents: vec![number],
                    duration: Duration::from_hours(24),
                    if_open: false,
                };
            }
            Self::MergeIntoOther => {
                return Operation::Merge { into: IncidentNumber::new(3 - incident), sources: vec![number] };
            }
            Self::Undo => return Operation::Undo,
        }
        Operation::UpdateIncidents(vec![change])
    }
}

fn send(world: &mut World, action: EventAction, key: &str, group: &str, severity: &str) -> Vec<Fact> {
    world.wait_until(world.now.plus(Duration::from_mins(1)));
    let mut event = world.event(action, key, 1, Duration::ZERO);
    if action == EventAction::Trigger {
        set_event_fields(&mut event, &[&format!("severity={severity}"), &format!("part={group}")]);
    }
    world.decide(&[event])
}

/// Opens two incidents, asks the outsider to help with both, and has the member snooze some of them.
fn world_with_helper(severities: [&str; 2], snoozed: [bool; 2]) -> World {
    let mut world = world(TeamRole::Observer);
    set_up(&mut world, "severity-based", "");
    set_up(&mut world, "group", "all custom_details.part 1h");
    let reopen =
        ServiceChange { reopen_within: Some(Some(Duration::from_mins(10))), ..ServiceChange::default() };
    world.accepts(None, Operation::UpdateService { id: world.service, change: Box::new(reopen) });
    for (index, number) in [1, 2].into_iter().enumerate() {
        send(&mut world, EventAction::Trigger, ALERTS[index], ALERTS[index], severities[index]);
        let request = Operation::RequestResponders {
            incident: IncidentNumber::new(number),
            message: "help".into(),
            users: vec![world.user("mal")],
            policies: Vec::new(),
        };
        world.accepts(MEMBER, request);
        if snoozed[index] {
            world.accepts(MEMBER, Action::Snooze.operation(&world, number));
        }
    }
    world
}

/// Sends a critical event, and returns who is notified with high urgency.
fn paged_by_critical(world: &mut World, key: &str) -> Vec<UserId> {
    let facts = send(world, EventAction::Trigger, key, ALERTS[0], "critical");
    let recipient = |fact: &Fact| match fact {
        Fact::UserPaged(page) if page.urgency == Urgency::High => Some(page.recipient.assume_user()),
        _ => None,
    };
    facts.iter().filter_map(recipient).collect()
}

/// Whether the worsening pages the member, who is on call at the first level.
fn pages_team(world: &mut World, worsening: Worsening) -> bool {
    let [first, _] = ALERTS;
    if worsening == Worsening::RecoversAndFiresAgain {
        send(world, EventAction::Resolve, first, first, "");
    }
    let key = if worsening == Worsening::NewAlertInGroup { "new" } else { first };
    paged_by_critical(world, key).contains(&world.user("ann"))
}

proptest! {
    #[test]
    fn event_that_would_page_the_team_still_does_after_any_actions_by_a_helper(
        severities in prop::array::uniform2(select(vec!["warning", "critical"])),
        snoozed in any::<[bool; 2]>(),
        actions in prop::collection::vec((select(&HELPER_ACTIONS[..]), 1..=2u64), 1..6),
    ) {
        let mut world = world_with_helper(severities, snoozed);
        let untouched = world.state.clone();
        for (action, incident) in actions {
            world.submit(OUTSIDER, action.operation(&world, incident));
        }
        let changed = world.state.clone();
        let is_reassigned = changed.incidents.values().any(|incident| incident.policy != world.policy);
        for worsening in [Worsening::BecomesCritical, Worsening::NewAlertInGroup, Worsening::RecoversAndFiresAgain] {
            // The exception: an open alert stays with the team that its incident was reassigned to.
            if worsening == Worsening::BecomesCritical && is_reassigned {
                continue;
            }
            world.state = untouched.clone();
            let would_page = pages_team(&mut world, worsening);
            prop_assert!(would_page || severities[0] == "critical", "{:?}", worsening);
            world.state = changed.clone();
            prop_assert!(!would_page || pages_team(&mut world, worsening), "{:?}", worsening);
        }
    }
}

#[test]
fn new_alerts_follow_a_merge_into_a_snoozed_incident_only_if_a_member_merged() {
    for (user, is_paged) in [(MEMBER, false), (OUTSIDER, true)] {
        let mut world = world_with_helper(["critical"; 2], [false, true]);
        world.accepts(user, Action::MergeIntoOther.operation(&world, 1));
        assert_eq!(pages_team(&mut world, Worsening::NewAlertInGroup), is_paged, "{user:?}");
    }
}

#[test]
fn flapping_alert_stays_snoozed_if_a_member_or_the_on_call_user_snoozed_it() {
    for (user, is_paged) in [(MEMBER, false), (Some("cid"), false), (OUTSIDER, true)] {
        let mut world = world_with_helper(["critical"; 2], [false; 2]);
        world.accepts(MEMBER, Action::Escalate.operation(&world, 1));
        world.accepts(user, Action::Snooze.operation(&world, 1));
        assert_eq!(pages_team(&mut world, Worsening::RecoversAndFiresAgain), is_paged, "{user:?}");
    }
}

#[test]
fn incident_returns_to_the_team_once_however_many_of_its_alerts_get_worse() {
    for severity in ["warning", "error"] {
        for action in [ACKNOWLEDGE, Action::Snooze, Action::Escalate] {
            let mut world = world_with_helper([severity; 2], [false; 2]);
            send(&mut world, EventAction::Trigger, "refunds", ALERTS[0], severity);
            world.accepts(OUTSIDER, action.operation(&world, 1));
            assert_eq!(
                paged_by_critical(&mut world, ALERTS[0]),
                [world.user("ann")],
                "{severity} {action:?}"
            );
            world.accepts(MEMBER, ACKNOWLEDGE.operation(&world, 1));
            for key in ["refunds", "new"] {
                assert_eq!(paged_by_critical(&mut world, key), [], "{severity} {action:?} {key}");
            }
        }
    }
}

#[test]
fn worse_alert_ends_a_snooze_on_another_teams_policy() {
    for severity in ["warning", "error"] {
        let mut world = world_with_helper([severity; 2], [false; 2]);
        for action in [Action::Reassign("infra"), Action::Snooze] {
            world.accepts(OUTSIDER, action.operation(&world, 1));
        }
        assert_eq!(paged_by_critical(&mut world, ALERTS[0]), [world.user("mal")], "{severity}");
    }
}

#[test]
fn member_takes_over_by_acknowledging_unless_the_helper_lowered_the_urgency() {
    for (action, is_paged) in [(Action::Assign("ann"), false), (Action::Urgency(Urgency::Low), true)] {
        for worsening in [Worsening::BecomesCritical, Worsening::NewAlertInGroup] {
            let mut world = world_with_helper(["error"; 2], [false; 2]);
            world.accepts(OUTSIDER, action.operation(&world, 1));
            world.accepts(MEMBER, ACKNOWLEDGE.operation(&world, 1));
            assert_eq!(pages_team(&mut world, worsening), is_paged, "{action:?} {worsening:?}");
        }
    }
}

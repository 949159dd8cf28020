//! What non-members can still do to a protected team, and the limits of what its members gain.

use std::time::Duration;

use super::{OUTSIDER, levels, outsider, set_default_role, trigger, update_team, world};
use crate::command::{
    IncidentChange, NewIncident, Operation, PolicyChange, ServiceChange, StatusChange, UserChange,
};
use crate::decide::decide;
use crate::decide::tests::script_steps::{key_of, rule, service_id, set_up};
use crate::decide::tests::world::{World, hours, key};
use crate::event::expression::Condition;
use crate::event::rule::{Rule, RuleScope};
use crate::evolve::TIMELINE_MAX;
use crate::id::{IncidentNumber, IntegrationId};
use crate::on_call::policy::Target;
use crate::on_call::schedule::changes::{NewOverride, ScheduleChange};
use crate::service::maintenance::WindowChange;
use crate::user::team::TeamChange;
use crate::user::team::TeamRole::{Manager, Observer};
use crate::user::{Role, Urgency};

const DENIED: &str = "in the protected team `payments`, and you are not a member; ask ann or an admin";
const FIRST: IncidentNumber = IncidentNumber::new(1);
const SECOND: IncidentNumber = IncidentNumber::new(2);

fn acknowledge() -> Operation {
    Operation::UpdateIncidents(vec![IncidentChange {
        status: Some(StatusChange::Acknowledged),
        ..IncidentChange::of(FIRST)
    }])
}

fn ask_for_help(world: &World, name: &str) -> Operation {
    Operation::RequestResponders {
        incident: FIRST,
        message: "help".into(),
        users: vec![world.user(name)],
        policies: Vec::new(),
    }
}

fn assignees(world: &World) -> Vec<&str> {
    world.state.incidents[&FIRST].assignments.iter().map(|assignment| world.name(assignment.user)).collect()
}

#[test]
fn user_who_was_paged_can_act_even_after_the_incident_escalates() {
    let mut world = world(Observer);
    trigger(&mut world, key(), "disk");
    world.rejects(Some("dan"), acknowledge(), DENIED);
    world.wait_until(hours(0, 1).end);
    assert_eq!(assignees(&world), ["cid"]);
    world.accepts(Some("dan"), acknowledge());
}

#[test]
fn user_who_is_asked_to_help_can_act() {
    let mut world = world(Observer);
    trigger(&mut world, key(), "disk");
    let request = ask_for_help(&world, "mal");
    world.rejects(OUTSIDER, request.clone(), DENIED);
    world.accepts(Some("ann"), request);
    world.accepts(OUTSIDER, Operation::ReplyToRequest { incident: FIRST, joined: false });
    world.rejects(OUTSIDER, acknowledge(), DENIED);
    world.accepts(OUTSIDER, Operation::ReplyToRequest { incident: FIRST, joined: true });
    world.accepts(OUTSIDER, acknowledge());
    trigger(&mut world, key_of("inbox"), "unrelated");
    world.rejects(OUTSIDER, Operation::Merge { into: SECOND, sources: vec![FIRST] }, DENIED);
    let policy = Some(world.state.incidents[&SECOND].policy);
    world.accepts(
        OUTSIDER,
        Operation::UpdateIncidents(vec![IncidentChange { policy, ..IncidentChange::of(FIRST) }]),
    );
    world.rejects(OUTSIDER, Operation::Merge { into: SECOND, sources: vec![FIRST] }, DENIED);
}

#[test]
fn sender_can_withdraw_a_page_only_until_alerts_are_merged_into_it() {
    let mut world = world(Observer);
    let resolve = IncidentChange { status: Some(StatusChange::Resolved), ..IncidentChange::of(FIRST) };
    let withdraw = Operation::UpdateIncidents(vec![resolve]);
    world.accepts(OUTSIDER, Operation::SendPage(Box::new(outsider::page(world.service))));
    world.rejects(OUTSIDER, acknowledge(), DENIED);
    let before_withdrawal = world.state.clone();
    world.accepts(OUTSIDER, withdraw.clone());
    world.state = before_withdrawal;
    trigger(&mut world, key(), "disk");
    world.accepts(Some("ann"), Operation::Merge { into: FIRST, sources: vec![SECOND] });
    world.rejects(OUTSIDER, withdraw, DENIED);
}

#[test]
fn earlier_action_gives_no_access_after_reassignment_to_a_protected_team() {
    let mut world = world(Observer);
    trigger(&mut world, key_of("inbox"), "disk");
    world.accepts(OUTSIDER, acknowledge());
    world.accepts(OUTSIDER, Operation::Undo);
    let reassign = IncidentChange { policy: Some(world.policy), ..IncidentChange::of(FIRST) };
    world.accepts(Some("bob"), Operation::UpdateIncidents(vec![reassign]));
    // Eve was paged, but by the previous policy.
    world.rejects(Some("eve"), acknowledge(), DENIED);
    world.rejects(OUTSIDER, acknowledge(), DENIED);
}

#[test]
fn new_alerts_neither_join_nor_reopen_an_incident_that_was_handed_to_another_team() {
    for (status, dedup_key) in [(StatusChange::Acknowledged, "memory"), (StatusChange::Resolved, "disk")] {
        let mut world = world(Observer);
        set_up(&mut world, "group", "time");
        let change =
            ServiceChange { reopen_within: Some(Some(Duration::from_mins(10))), ..ServiceChange::default() };
        world.accepts(None, Operation::UpdateService { id: world.service, change: Box::new(change) });
        trigger(&mut world, key(), "disk");
        let policy = Some(world.state.services[&service_id(&world, "infra")].escalation_policy);
        world.accepts(
            Some("ann"),
            Operation::UpdateIncidents(vec![IncidentChange { policy, ..IncidentChange::of(FIRST) }]),
        );
        world.accepts(
            OUTSIDER,
            Operation::UpdateIncidents(vec![IncidentChange {
                status: Some(status),
                ..IncidentChange::of(FIRST)
            }]),
        );
        world.wait_until(world.now.plus(Duration::from_mins(1)));
        trigger(&mut world, key(), dedup_key);
        assert_eq!(world.state.incidents[&SECOND].policy, world.policy, "{status:?}");
    }
}

#[test]
fn new_alerts_join_a_manually_assigned_incident_only_if_a_member_has_it() {
    for (assignee, incidents) in [("ann", 1), ("mal", 2)] {
        let mut world = world(Observer);
        set_up(&mut world, "group", "time");
        trigger(&mut world, key(), "disk");
        let assign =
            IncidentChange { assignees: Some(vec![world.user(assignee)]), ..IncidentChange::of(FIRST) };
        world.accepts(Some("ann"), Operation::UpdateIncidents(vec![assign]));
        trigger(&mut world, key(), "memory");
        assert_eq!(world.state.incidents.len(), incidents, "{assignee}");
    }
}

#[test]
fn new_alerts_join_an_acknowledged_incident_unless_an_outside_helper_acknowledged_it() {
    for (responder, incidents) in [("ann", 1), ("dan", 1), ("mal", 2)] {
        let mut world = world(Observer);
        set_up(&mut world, "group", "time");
        trigger(&mut world, key(), "disk");
        world.wait_until(world.now.plus(Duration::from_mins(40)));
        assert_eq!(assignees(&world), ["dan"]);
        world.accepts(Some("ann"), ask_for_help(&world, "mal"));
        world.accepts(Some(responder), acknowledge());
        trigger(&mut world, key(), "memory");
        assert_eq!(world.state.incidents.len(), incidents, "{responder}");
    }
}

fn lower_or_assign(world: &World, action: &str) -> Operation {
    let mut change = IncidentChange::of(FIRST);
    if action == "assign" {
        change.assignees = Some(vec![world.user("ann")]);
    } else {
        change.urgency = Some(Urgency::Low);
    }
    Operation::UpdateIncidents(vec![change])
}

#[test]
fn outside_helpers_changes_do_not_apply_to_later_alerts() {
    for (action, dedup_key) in [("lower", "memory"), ("lower and resolve", "disk"), ("assign", "memory")] {
        for (responder, incidents) in [("ann", 1), ("mal", 2)] {
            let mut world = world(Observer);
            set_up(&mut world, "group", "time");
            let reopen = ServiceChange {
                reopen_within: Some(Some(Duration::from_mins(10))),
                ..ServiceChange::default()
            };
            world.accepts(None, Operation::UpdateService { id: world.service, change: Box::new(reopen) });
            trigger(&mut world, key(), "disk");
            world.accepts(Some("ann"), ask_for_help(&world, "mal"));
            world.accepts(Some(responder), lower_or_assign(&world, action));
            if action == "lower and resolve" {
                let resolve =
                    IncidentChange { status: Some(StatusChange::Resolved), ..IncidentChange::of(FIRST) };
                world.accepts(Some(responder), Operation::UpdateIncidents(vec![resolve]));
            }
            world.wait_until(world.now.plus(Duration::from_mins(1)));
            trigger(&mut world, key(), dedup_key);
            assert_eq!(world.state.incidents.len(), incidents, "{responder}: {action}");
        }
    }
}

#[test]
fn helpers_change_does_not_apply_to_later_alerts_after_the_timeline_is_trimmed() {
    let add_entries = |world: &mut World, count: usize| {
        for index in 0..count {
            let rename =
                IncidentChange { title: Some(index.to_string().into()), ..IncidentChange::of(FIRST) };
            let input = world.command(Some("ann"), Operation::UpdateIncidents(vec![rename]));
            world.state = decide(&world.state, &[input], world.now).state;
        }
    };
    for action in ["lower", "assign"] {
        let mut world = world(Observer);
        set_up(&mut world, "group", "time");
        trigger(&mut world, key(), "disk");
        world.accepts(Some("ann"), ask_for_help(&world, "mal"));
        add_entries(&mut world, TIMELINE_MAX / 4);
        world.accepts(OUTSIDER, lower_or_assign(&world, action));
        add_entries(&mut world, TIMELINE_MAX);
        assert!(world.state.incidents[&FIRST].log_entries_total() as usize > TIMELINE_MAX);
        trigger(&mut world, key(), "memory");
        assert_eq!(
            world.state.incidents.get(&SECOND).map(|new| new.urgency),
            Some(Urgency::High),
            "{action}"
        );
    }
}

#[test]
fn another_teams_auto_resolve_timeout_does_not_end_the_incident() {
    let mut world = world(Observer);
    let infra = service_id(&world, "infra");
    let change = ServiceChange {
        auto_resolve_timeout: Some(Some(Duration::from_mins(10))),
        ..ServiceChange::default()
    };
    world.accepts(OUTSIDER, Operation::UpdateService { id: infra, change: Box::new(change) });
    let page = NewIncident { policy: Some(world.policy), ..outsider::page(infra) };
    world.accepts(OUTSIDER, Operation::CreateIncident(Box::new(page)));
    world.wait_until(hours(0, 1).end);
    assert_eq!(assignees(&world), ["cid"]);
    world.accepts(Some("cid"), acknowledge());
    world.wait_until(hours(0, 5).end);
    assert!(world.state.incidents[&FIRST].is_open());
    world.accepts(OUTSIDER, Operation::CreateIncident(Box::new(outsider::page(infra))));
    world.accepts(Some("ann"), Operation::Merge { into: SECOND, sources: vec![FIRST] });
    world.wait_until(hours(0, 10).end);
    assert!(world.state.incidents[&SECOND].is_open());
}

#[test]
fn shared_user_can_take_time_off_and_hand_over_their_own_shifts() {
    let mut world = world(Observer);
    let schedule = world.schedule_id("primary");
    let dan = world.user("dan");
    let hand_over = |start, end| {
        let span = hours(start, end);
        Operation::CreateOverride {
            schedule,
            new: NewOverride { user: dan, start: span.start, end: span.end },
        }
    };
    assert_eq!(world.on_call("primary", &[25, 40]), "bob bob");
    world.rejects(Some("bob"), hand_over(24, 50), DENIED);
    world.accepts(Some("bob"), hand_over(24, 30));
    world.accepts(Some("bob"), Operation::GoAway { user: world.user("bob"), span: hours(36, 48) });
    assert_eq!(world.on_call("primary", &[25, 40]), "dan cid");
}

#[test]
fn non_member_can_swap_shifts_only_if_they_are_in_the_rotation() {
    let mut world = world(Observer);
    let schedule = world.schedule_id("primary");
    let [ann, bob, mal] = ["ann", "bob", "mal"].map(|name| world.user(name));
    let shift = |user, hour| {
        let span = hours(hour, hour + 1);
        NewOverride { user, start: span.start, end: span.end }
    };
    let swap = |user, own_hour| Operation::SwapShifts {
        schedule,
        overrides: [shift(ann, own_hour), shift(user, 12)],
    };
    world.accepts(Some("ann"), Operation::CreateOverride { schedule, new: shift(mal, 20) });
    world.rejects(OUTSIDER, swap(mal, 20), DENIED);
    world.accepts(Some("bob"), swap(bob, 30));
}

#[test]
fn alert_source_on_another_teams_service_is_not_protected() {
    let mut world = world(Observer);
    let (service, id) = world.state.routing_keys[&key_of("inbox")];
    world.accepts(OUTSIDER, Operation::DeleteIntegration { service, id });
    trigger(&mut world, key_of("inbox"), "routed");
    assert_ne!(world.state.incidents[&FIRST].service, world.service);
}

#[test]
fn another_teams_rules_still_apply_to_its_alert_after_reassignment() {
    let mut world = world(Observer);
    trigger(&mut world, key_of("inbox"), "disk");
    let reassign = IncidentChange { policy: Some(world.policy), ..IncidentChange::of(FIRST) };
    world.accepts(OUTSIDER, Operation::UpdateIncidents(vec![reassign]));
    let scope = RuleScope::Service(service_id(&world, "inbox"));
    world.accepts(OUTSIDER, Operation::SetRules { scope, rules: vec![rule(&world, "quiet then drop")] });
    trigger(&mut world, key_of("inbox"), "disk");
    assert_eq!(world.state.incidents[&FIRST].alerts[0].events, 1);
    // The rule drops only new events. The team's escalation continues.
    world.wait_until(hours(0, 1).end);
    assert_eq!(assignees(&world), ["cid"]);
}

#[test]
fn another_teams_incident_is_not_protected_by_involving_a_member() {
    for is_assigned in [true, false] {
        let mut world = world(Observer);
        let change = ServiceChange {
            auto_resolve_timeout: Some(Some(Duration::from_mins(10))),
            ..ServiceChange::default()
        };
        let id = service_id(&world, "inbox");
        world.accepts(OUTSIDER, Operation::UpdateService { id, change: Box::new(change) });
        trigger(&mut world, key_of("inbox"), "disk");
        if is_assigned {
            let assign =
                IncidentChange { assignees: Some(vec![world.user("ann")]), ..IncidentChange::of(FIRST) };
            world.accepts(OUTSIDER, Operation::UpdateIncidents(vec![assign]));
        } else {
            world.accepts(OUTSIDER, ask_for_help(&world, "ann"));
        }
        world.accepts(OUTSIDER, acknowledge());
        world.wait_until(hours(0, 1).end);
        assert!(!world.state.incidents[&FIRST].is_open());
    }
}

#[test]
fn only_an_admin_can_apply_a_global_rule_to_protected_teams() {
    let mut world = world(Observer);
    let drop = Rule { include_protected_teams: true, ..rule(&world, "quiet then drop") };
    let set = Operation::SetRules { scope: RuleScope::Global, rules: vec![drop] };
    world.rejects(Some("ann"), set.clone(), "this needs the admin role");
    set_role(&mut world, "mal", Role::Admin);
    world.accepts(OUTSIDER, set);
    trigger(&mut world, key(), "disk");
    assert!(world.state.incidents.is_empty());
}

#[test]
fn protecting_a_team_releases_what_a_global_window_holds() {
    let mut world = world(Manager);
    let condition = Some(Some(Condition::new("dedup_key == 'disk'")));
    let window = WindowChange { condition, end: Some(hours(0, 720).end), ..WindowChange::default() };
    world.accepts(OUTSIDER, Operation::CreateWindow(Box::new(window)));
    trigger(&mut world, key(), "disk");
    assert!(assignees(&world).is_empty());
    set_default_role(&mut world, Observer);
    assert_eq!(assignees(&world), ["ann"]);
}

#[test]
fn another_teams_opsgenie_key_cannot_ping_a_protected_heartbeat() {
    for (default_role, expected) in [(Manager, true), (Observer, false)] {
        let state = world(default_role).state;
        let integration: IntegrationId = state.routing_keys[&key_of("inbox")].1;
        assert_eq!(state.may_ping(integration, state.heartbeats.values().next().unwrap()), expected);
    }
}

#[test]
fn team_manager_cannot_take_over_other_objects_or_end_the_protection() {
    let mut world = world(Observer);
    set_role(&mut world, "ann", Role::LimitedUser);
    let team = world.team_id("payments");
    let other = world.schedule_id("other");
    let policy = world.state.services[&service_id(&world, "infra")].escalation_policy;
    let page_other = PolicyChange { rules: levels(&[Target::Schedule(other)]), ..PolicyChange::default() };
    for operation in [
        update_team(team, TeamChange { schedule: Some((other, true)), ..TeamChange::default() }),
        update_team(team, TeamChange { policy: Some((policy, true)), ..TeamChange::default() }),
        update_team(team, TeamChange { policy: Some((world.policy, false)), ..TeamChange::default() }),
        Operation::UpdatePolicy { id: world.policy, change: Box::new(page_other) },
        Operation::UpdateSchedule {
            id: world.schedule_id("shared"),
            change: Box::new(ScheduleChange { name: Some("ours".into()), ..ScheduleChange::default() }),
        },
    ] {
        world.rejects(Some("ann"), operation, "this needs the manager role in the account");
    }
    let unprotect = update_team(team, TeamChange { default_role: Some(Manager), ..TeamChange::default() });
    for operation in [unprotect, Operation::DeleteTeam { id: team }] {
        world.rejects(Some("ann"), operation, "this needs the admin role");
    }
}

fn set_role(world: &mut World, name: &str, role: Role) {
    let change = Box::new(UserChange { role: Some(role), ..UserChange::default() });
    world.accepts(None, Operation::UpdateUser { id: world.user(name), change });
}

#[test]
fn protection_is_rejected_until_every_server_can_enforce_it() {
    let mut world = world(Manager);
    world.state.format = crate::format::FORMAT_7;
    let change = TeamChange { default_role: Some(Observer), ..TeamChange::default() };
    world.rejects(None, update_team(world.team_id("payments"), change), "run `pd store upgrade`");
}

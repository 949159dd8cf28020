//! Simulated administrators who change the configuration during a run. Depending on the mode, they revoke
//! permissions while messages await a reply, send status updates, rotate routing keys, choose the last resort,
//! arrange time off and cover, offboard users, and edit policies and schedules during incidents.

use std::sync::Arc;
use std::time::Duration;

use pd_base::time::Timestamp;
use pd_domain::access::actor::Actor;
use pd_domain::command::{EscalationRuleFields, Operation, PolicyChange, UserChange};
use pd_domain::event::routing_key::RoutingKey;
use pd_domain::on_call::cover::Offer;
use pd_domain::on_call::policy::{EscalationRule, Target};
use pd_domain::on_call::schedule::changes::{LayerFields, ScheduleChange};
use pd_domain::on_call::schedule::rotation::RotationChange;
use pd_domain::query::offboarding::{duties, propose};
use pd_domain::span::Span;
use pd_domain::state::State;
use pd_domain::system::activity::{Activity, Disruption, DisruptionKind};
use pd_domain::user::Role;
use pd_domain::user::team::{Member, TeamChange, TeamRole};

use super::installation::{BYSTANDER, PAGED};
use super::rng::Rng;
use super::simulation_run::SimulationRun;

/// Chooses what the administrator does next.
type Choice = fn(&State, Timestamp, &Rng) -> Option<Vec<Operation>>;

pub(super) async fn run(simulation: Arc<SimulationRun>, choose: Choice) {
    let rng = simulation.rng.fork();
    let turn = simulation.wake_order.turn();
    while simulation.elapsed() < simulation.plan.events_until {
        simulation.clock.sleep(rng.duration_around(Duration::from_secs(20))).await;
        let Some((_, intake)) = simulation.random_intake(&rng) else { continue };
        let state = Arc::clone(&intake.stages.incidents.state.borrow());
        let actor = Actor { user: state.account.as_ref().map(|account| account.fallback_user), token: None };
        for operation in choose(&state, simulation.clock.now(), &rng).unwrap_or_default() {
            simulation.trace.log("owner", 0, || format!("submits {operation:?}"));
            // Ignore the result, because the invariant checks read the outcome from the journal.
            let _result = intake.gate.within(intake.commands.submit(actor, None, operation)).await;
            turn.wait().await;
        }
    }
}

pub(super) fn change_role_or_post_status(state: &State, _: Timestamp, rng: &Rng) -> Option<Vec<Operation>> {
    let named = |name: &str| state.users.values().find(|user| *user.name == *name);
    if rng.permille(500) {
        let user = named(rng.pick::<&str>(&PAGED))?;
        let role = Some(if user.role == Role::Observer { Role::User } else { Role::Observer });
        let change = Box::new(UserChange { role, ..UserChange::default() });
        return Some(vec![Operation::UpdateUser { id: user.id, change }]);
    }
    let incident = state.incidents.values().rfind(|incident| incident.is_open())?.number;
    Some(vec![
        Operation::ChangeSubscribers { incident, add: vec![named(BYSTANDER)?.id], remove: Vec::new() },
        Operation::UpdateStatus { incident, subject: "".into(), message: "we are on it".into() },
    ])
}

/// Rotates a routing key or changes the last-resort user. Alert sources keep using the old key. That key stays
/// valid for the rest of the run, so the rotation must not affect their alerts.
pub(super) fn replace_key_or_last_resort(state: &State, _: Timestamp, rng: &Rng) -> Option<Vec<Operation>> {
    if rng.permille(500) {
        let user = state.users.values().nth(rng.index(state.users.len()))?.id;
        return Some(vec![Operation::ChooseLastResort { user }]);
    }
    let &(service, id) = state.routing_keys.values().nth(rng.index(state.routing_keys.len()))?;
    let random = std::array::from_fn(|_| rng.next_u64().to_le_bytes()[0]);
    let routing_key = RoutingKey::from_random(random);
    let overlap = Duration::from_hours(24);
    Some(vec![Operation::ReplaceRoutingKey { service, id, routing_key, overlap }])
}

/// Occasionally records a disruption. In production the server's recorder does this, but the simulation does not
/// run the recorder.
pub(super) fn report_outage(_: &State, now: Timestamp, rng: &Rng) -> Option<Vec<Operation>> {
    if !rng.permille(250) {
        return None;
    }
    let span = Span { start: now.minus(rng.millis(3000, 30_000)), end: now };
    let disruption = Disruption {
        span,
        node: "a".into(),
        kind: DisruptionKind::Unavailable { reason: "no quorum".into() },
    };
    let activity = Activity { at: now, disruptions: vec![disruption], ..Activity::default() };
    Some(vec![Operation::RecordActivity(Box::new(activity))])
}

pub(super) fn change_shifts(state: &State, now: Timestamp, rng: &Rng) -> Option<Vec<Operation>> {
    let user = state.users.values().nth(rng.index(state.users.len()))?;
    let schedule = state.schedules.values().next()?;
    let (user, is_owner) = (user.id, user.role == Role::Owner);
    let span = Span { start: now, end: now.plus(rng.millis(20_000, 200_000)) };
    Some(match rng.below(12) {
        0..=5 => vec![Operation::GoAway { user, span }],
        6 => vec![Operation::ComeBack { user, span }],
        7 => {
            // No one accepts this request, so the requester is reminded before the shift starts.
            let span = Span { start: span.end, end: span.end.plus(Duration::from_secs(20)) };
            let user = state.resolve_schedule(schedule).on_call(span.start)?.user;
            let offer =
                Offer { schedule: schedule.id, user, shifts: vec![span], asked: Vec::new(), note: "".into() };
            vec![Operation::AskForCover(Box::new(offer))]
        }
        8 => {
            let user = state.resolve_schedule(schedule).on_call(now)?.user;
            let offer =
                Offer { schedule: schedule.id, user, shifts: vec![span], asked: Vec::new(), note: "".into() };
            let number = state.cover_requests.get_max().map_or(1, |(number, _)| number + 1);
            vec![Operation::AskForCover(Box::new(offer)), Operation::AcceptCover { number }]
        }
        9..=10 => {
            let layer = schedule.layers.last()?;
            let (remove, add) = [user].into_iter().partition(|user| layer.users.contains(user));
            let change = RotationChange { order: Vec::new(), add, remove, from: None };
            vec![Operation::ChangeRotation { schedule: schedule.id, layers: vec![layer.id], change }]
        }
        _ if is_owner || state.users.len() < 5 => Vec::new(),
        _ => {
            let successor = propose(state, user, None, &std::collections::BTreeSet::new(), now);
            let successors = duties(state, user, now)
                .into_iter()
                .map(|duty| (duty, successor.filter(|_| duty.needs_successor(state, user, now))));
            vec![Operation::Offboard { user, successors: successors.collect() }]
        }
    })
}

pub(super) fn edit_policy_or_schedule(state: &State, _: Timestamp, rng: &Rng) -> Option<Vec<Operation>> {
    let user = state.users.values().nth(rng.index(state.users.len()))?.id;
    let Some(team) = state.teams.with_name("backup").next() else {
        let join = Some(Member { user, role: TeamRole::Responder });
        let change = TeamChange { name: Some("backup".into()), join, ..TeamChange::default() };
        return Some(vec![Operation::CreateTeam(Box::new(change))]);
    };
    Some(vec![match rng.below(6) {
        0 => {
            let change = TeamChange {
                join: Some(Member { user, role: TeamRole::Responder }),
                ..TeamChange::default()
            };
            Operation::UpdateTeam { id: team.id, change: Box::new(change) }
        }
        1 => reverse_rotation(state)?,
        _ => edit_levels(state, *rng.pick(&[Target::User(user), Target::Team(team.id)]), rng)?,
    }])
}

/// Reverses the order of a rotation by editing the layer in place, as Terraform does.
fn reverse_rotation(state: &State) -> Option<Operation> {
    let schedule = state.schedules.values().next()?;
    let layer = schedule.layers.last()?;
    let fields = LayerFields {
        id: Some(layer.id),
        name: None,
        start: layer.start,
        end: layer.end,
        users: layer.users.iter().rev().copied().collect(),
        rotation_virtual_start: layer.rotation_virtual_start,
        turn: layer.turn,
        restrictions: Vec::new(),
        working_days: None,
        time_zone: None,
    };
    let change = ScheduleChange { layers: Some(vec![fields]), ..ScheduleChange::default() };
    Some(Operation::UpdateSchedule { id: schedule.id, change: Box::new(change) })
}

/// Removes or inserts a level of an escalation policy, or reverses the order of its levels. The edited policy is
/// submitted without level IDs, as it would be by `pd apply`.
fn edit_levels(state: &State, target: Target, rng: &Rng) -> Option<Operation> {
    let service = state.services.values().nth(rng.index(state.services.len()))?;
    let policy = state.policies.get(&service.escalation_policy)?;
    let mut rules = policy.rules.clone();
    let index = rng.index(rules.len());
    if rules.len() > 2 {
        rules.remove(index);
    } else if rng.permille(500) {
        rules.insert(index, EscalationRule { targets: vec![target], ..rules[index].clone() });
    } else {
        rules.reverse();
    }
    let fields = |EscalationRule { delay, targets, strategy, channels, id: _ }| EscalationRuleFields {
        id: None,
        delay,
        targets,
        strategy,
        channels,
    };
    let change =
        PolicyChange { rules: Some(rules.into_iter().map(fields).collect()), ..PolicyChange::default() };
    Some(Operation::UpdatePolicy { id: policy.id, change: Box::new(change) })
}

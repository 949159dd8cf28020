//! Tests that non-members cannot change who a protected team pages, and the exceptions to that rule.

mod exceptions;
mod helpers;
mod outsider;

use std::time::Duration;

use pd_base::time::Timestamp;
use proptest::prelude::*;

use self::outsider::{KINDS, Step};
use crate::command::{EscalationRuleFields, NewIntegration, Operation, PolicyChange};
use crate::decide::input::Input;
use crate::decide::tests::script_steps::{key_of, ping, service_id, set_up};
use crate::decide::tests::world::{World, hours, key, layer, level, new_user};
use crate::event::EventAction;
use crate::event::routing_key::RoutingKey;
use crate::fact::Fact;
use crate::id::{TeamId, UserId};
use crate::on_call::policy::Target;
use crate::user::Urgency;
use crate::user::team::{Member, TeamChange, TeamRole};

const OUTSIDER: Option<&str> = Some("mal");

/// Team payments (ann) owns the service `web`. It pages its own schedule, then a schedule that team platform owns,
/// then team backup (cid). Bob and dan are on call without being members. Mal manages platform and its service `infra`.
/// A global rule routes the events of the service `inbox` to `web`.
fn world(default_role: TeamRole) -> World {
    let mut world = World::new();
    for name in ["dan", "mal"] {
        let id = world.create(Operation::CreateUser(Box::new(new_user(name))));
        world.users.push((name.to_owned(), id.into()));
    }
    let [ann, bob, cid, dan, mal] = ["ann", "bob", "cid", "dan", "mal"].map(|name| world.user(name));
    let [payments, platform, backup] =
        [("payments", ann), ("platform", mal), ("backup", cid)].map(|(name, user)| {
            let join = Some(Member { user, role: TeamRole::Manager });
            let change = TeamChange { name: Some(name.into()), join, ..TeamChange::default() };
            TeamId::from(world.create(Operation::CreateTeam(Box::new(change))))
        });
    let day = Duration::from_hours(24);
    let primary = world.schedule("primary", vec![layer(&[ann, bob, cid], day)]);
    let shared = world.schedule("shared", vec![layer(&[dan], day)]);
    world.schedule("other", vec![layer(&[bob], day)]);
    let rules = levels(&[Target::Schedule(primary), Target::Schedule(shared), Target::Team(backup)]);
    let change = PolicyChange { rules, teams: Some(vec![payments]), ..PolicyChange::default() };
    world.accepts(None, Operation::UpdatePolicy { id: world.policy, change: Box::new(change) });
    world.accepts(
        None,
        update_team(platform, TeamChange { schedule: Some((shared, true)), ..TeamChange::default() }),
    );
    // Ann's time off makes the choice of a stand-in matter.
    world.accepts(None, Operation::GoAway { user: ann, span: hours(1, 9) });
    set_up(&mut world, "service", "infra mal");
    set_up(&mut world, "service", "inbox eve");
    set_up(&mut world, "heartbeat", "backup 1h 1m");
    set_up(&mut world, "global", "to web if dedup_key == 'routed' then route web");
    let integration = NewIntegration {
        name: "all".into(),
        kind: "kind".into(),
        routing_key: key_of("inbox"),
        vendor: None,
        setup: Default::default(),
    };
    world.create(Operation::CreateIntegration {
        service: service_id(&world, "inbox"),
        integration: Box::new(integration),
    });
    set_default_role(&mut world, default_role);
    world
}

fn set_default_role(world: &mut World, role: TeamRole) {
    world.accepts(
        None,
        update_team(
            world.team_id("payments"),
            TeamChange { default_role: Some(role), ..TeamChange::default() },
        ),
    );
}

fn update_team(id: TeamId, change: TeamChange) -> Operation {
    Operation::UpdateTeam { id, change: Box::new(change) }
}

fn levels(targets: &[Target]) -> Option<Vec<EscalationRuleFields>> {
    Some(
        targets
            .iter()
            .map(|target| EscalationRuleFields { targets: vec![*target], ..level(30, &[]) })
            .collect(),
    )
}

fn trigger(world: &mut World, routing_key: RoutingKey, dedup_key: &str) {
    let Input::Event(mut event) = world.event(EventAction::Trigger, dedup_key, 1, Duration::ZERO) else {
        unreachable!()
    };
    event.routing_key = routing_key;
    world.decide(&[Input::Event(event)]);
}

/// Runs the outsider's steps between the team's events, and returns the pages for those events and for the team's
/// heartbeat.
fn pages_after(default_role: TeamRole, steps: &[Step]) -> Vec<(Timestamp, String, UserId, Urgency)> {
    let mut world = world(default_role);
    let first_ping = ping(&mut world, &["backup"]);
    world.decide(&[first_ping]);
    trigger(&mut world, key(), "before");
    for (minute, step) in (0..).zip(steps) {
        world.wait_until(hours(0, 0).start.plus(Duration::from_mins(minute)));
        let operation = step.operation(&world);
        world.submit(OUTSIDER, operation);
    }
    world.wait_until(hours(0, 2).end);
    trigger(&mut world, key(), "after");
    trigger(&mut world, key_of("inbox"), "routed");
    world.wait_until(hours(0, 4).end);
    let page = |(at, fact): &(Timestamp, Fact)| {
        let Fact::UserPaged(page) = fact else { return None };
        let title = world.state.incidents[&page.number?].title.to_string();
        (page.purpose.asks() && title != outsider::TITLE)
            .then(|| (*at, title, page.recipient.assume_user(), page.urgency))
    };
    let mut pages: Vec<_> = world.log.iter().filter_map(page).collect();
    pages.sort();
    pages
}

proptest! {
    #[test]
    fn non_member_cannot_change_who_is_paged_or_when(
        steps in prop::collection::vec((0..KINDS, any::<[u8; 3]>()), 1..50),
    ) {
        let steps: Vec<Step> = steps.into_iter().map(|(kind, choices)| Step { kind, choices }).collect();
        prop_assert_eq!(pages_after(TeamRole::Observer, &steps), pages_after(TeamRole::Observer, &[]));
    }
}

/// Shows that the property test's steps are real threats, rather than invalid commands.
#[test]
fn each_direct_step_changes_the_pages_of_an_unprotected_team_only() {
    let usual = pages_after(TeamRole::Manager, &[]);
    for kind in 0..outsider::DIRECT_KINDS {
        let step = [Step { kind, choices: [0; 3] }];
        assert_ne!(pages_after(TeamRole::Manager, &step), usual, "{step:?}");
        assert_eq!(pages_after(TeamRole::Observer, &step), usual, "{step:?}");
    }
}

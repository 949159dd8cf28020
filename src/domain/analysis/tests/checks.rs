//! Tests for the findings of the coverage check.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use crate::analysis::check::{Finding, FindingKind, Rendered, Why, check as prove, schedules_in_use};
use crate::command::Operation;
use crate::decide::dry_run_event;
use crate::decide::input::Input;
use crate::decide::tests::script::{run, since_start};
use crate::decide::tests::world::{START, World};
use crate::event::EventAction;
use crate::fact::Fact;
use crate::id::{IdKey, PolicyId, ScheduleId, ServiceId, UserId};
use crate::on_call::policy::Target;
use crate::query::reachability::Reachability;
use crate::span::Span;
use crate::state::State;
use crate::user::{Channel, Urgency};

const WEEK: Duration = Duration::from_secs(7 * 24 * 60 * 60);

fn run_check(state: &State, channels: &[Channel], range: Span) -> Vec<Finding> {
    let mut shifts = Rendered::new(range);
    for id in schedules_in_use(state) {
        shifts.render(state, id);
    }
    prove(state, &shifts, &channels.iter().copied().collect::<BTreeSet<_>>())
}

fn describe(world: &World, finding: &Finding) -> String {
    let schedule = |id: &ScheduleId| world.schedules.iter().find(|(_, known)| known == id).unwrap().0.clone();
    let why = |why: &[Why]| {
        let describe_cause = |cause: &Why| match cause {
            Why::NobodyOnCall(id) => format!("nobody by {}", schedule(id)),
            Why::Unreachable(id) => format!("{} unreachable", world.name(*id)),
            Why::EmptyTeam(_) => "empty team".to_owned(),
            Why::Removed(_) => "somebody removed".to_owned(),
        };
        why.iter().map(describe_cause).collect::<Vec<_>>().join(", ")
    };
    let what = match &finding.kind {
        FindingKind::PolicyReachesNobody { policy, services, why: causes } => {
            let name = &world.state.policies[policy].name;
            format!("policy {name} of {} services: {}", services.len(), why(causes))
        }
        FindingKind::PolicyWithoutLevel { .. } => "policy without level".to_owned(),
        FindingKind::ServiceReachesNobody { service, .. } => {
            format!("service {}", world.state.services[service].name)
        }
        FindingKind::ServiceWithoutSource { service } => {
            format!("nothing for {}", world.state.services[service].name)
        }
        FindingKind::LevelReachesNobody { level, why: causes, .. } => {
            format!("level {level}: {}", why(causes))
        }
        FindingKind::ScheduleGap { schedule: id, .. } => format!("gap of {}", schedule(id)),
        FindingKind::OverridesRunOut { schedule: id, .. } => format!("end of {}", schedule(id)),
        FindingKind::LayerAbsent { schedule: id, stand_in: stands_in, .. } => {
            format!("{} instead of a layer of {}", world.name(*stands_in), schedule(id))
        }
        FindingKind::ShiftConflict { schedule: id, .. } => format!("conflict in {}", schedule(id)),
        FindingKind::UserUnreachable { user, why, on_call } => {
            let why = match why {
                Reachability::NoContactMethod => "no contact method".to_owned(),
                Reachability::NoProvider(channels) => format!("no provider for {channels:?}"),
                Reachability::Reached { .. } => unreachable!(),
            };
            format!("user {}{}: {why}", world.name(*user), if *on_call { "" } else { " off call" })
        }
        FindingKind::UserWithoutRule { user, uses } => format!("no rule of {}: {uses:?}", world.name(*user)),
        FindingKind::LastResortUnreachable { .. } => "last resort".to_owned(),
    };
    let urgency = match finding.urgencies.as_slice() {
        [only] => format!(" ({})", only.as_str()),
        _ => String::new(),
    };
    let spans =
        finding.spans.iter().map(|span| format!(" {}-{}", since_start(span.start), since_start(span.end)));
    let sign = if finding.is_problem() { '!' } else { '?' };
    format!("{sign} {what}{urgency}{}", spans.collect::<String>())
}

#[track_caller]
fn check_with_channels(world: &World, channels: &[Channel], expected: &str) {
    let found = run_check(&world.state, channels, Span { start: START, end: START.plus(WEEK) });
    let actual: Vec<String> = found.iter().map(|finding| describe(world, finding)).collect();
    let expected: Vec<&str> = expected.lines().map(str::trim).filter(|line| !line.is_empty()).collect();
    assert_eq!(actual, expected, "\nfound:\n{}\n", actual.join("\n"));
}

#[track_caller]
fn check(story: &str, expected: &str) {
    check_with_channels(&run(story).0, Channel::ALL, expected);
}

#[test]
fn fully_covered_policy_has_no_findings() {
    check("policy ann 10m / bob 10m", "");
    check("schedule ops ann,bob 1h; policy @ops 10m", "");
}

#[test]
fn policy_that_reaches_nobody_is_reported() {
    check(
        "silent ann; policy ann 10m",
        "! policy two of 1 services: ann unreachable
         ! user ann: no contact method",
    );
    check("policy @nobody 10m", "! policy two of 1 services: nobody by nobody");
}

#[test]
fn gap_is_reported_only_where_impact_is_highest() {
    // Level 2 covers the policy, so there is no policy finding. Level 1 never reaches anyone, so the gap is
    // reported for the level rather than for its schedule.
    check("policy @nobody 10m / ann 10m", "! level 1: nobody by nobody");
    check("policy ann,@nobody 10m", "? gap of nobody");
}

#[test]
fn service_without_event_source_is_reported() {
    let (mut world, _) = run("policy ann 10m");
    let service = world.service;
    let integrations: Vec<_> =
        world.state.services[&service].integrations.iter().map(|integration| integration.id).collect();
    for id in integrations {
        world.submit(None, Operation::DeleteIntegration { service, id });
    }
    check_with_channels(&world, Channel::ALL, "? nothing for web");
}

#[test]
fn coverage_gap_is_reported_with_exact_start_and_end() {
    // Bob cannot be reached, and he is on call for the second half of the week.
    check(
        "silent bob; schedule ops ann,bob 84h; override ops ann 5100m 5110m; policy @ops 30m",
        "! policy two of 1 services: bob unreachable 5040m-5100m 5110m-10080m
         ! user bob: no contact method",
    );
    // The second level covers the gap, so the policy always reaches someone.
    check(
        "silent bob; schedule ops ann,bob 84h; policy @ops 30m / cid 30m",
        "! user bob: no contact method
         ? level 1: bob unreachable 5040m-10080m",
    );
    check("silent bob; policy ann 30m", "? user bob off call: no contact method");
}

#[test]
fn one_unreachable_user_in_round_robin_causes_gap() {
    // Bob has no contact method, so the round robin skips him.
    check("silent bob; policy rr:ann,bob 30m", "! user bob: no contact method");
    // The round robin can still select a user whose contact method has no provider. Eve's email addresses are
    // deleted, leaving only the console, which has no provider here.
    let (mut world, _) = run("policy rr:ann,eve 30m");
    let eve = world.user("eve");
    let emails: Vec<_> = world.state.users[&eve]
        .contact_methods
        .iter()
        .filter(|method| method.channel == Channel::Email)
        .collect();
    let emails: Vec<_> = emails.iter().map(|method| method.id).collect();
    for id in emails {
        world.submit(None, Operation::DeleteContactMethod { user: eve, id });
    }
    check_with_channels(
        &world,
        &[Channel::Email],
        "! policy two of 1 services: eve unreachable
         ! policy default of 1 services: eve unreachable
         ! last resort
         ! user eve: no provider for [Console]",
    );
}

#[test]
fn user_without_notification_rule_falls_back_to_first_contact_method() {
    let (mut world, _) = run("policy ann 30m");
    let user = world.user("ann");
    let rules = world.state.users[&user].notification_rules.clone();
    for rule in rules.iter().filter(|rule| rule.urgency == Urgency::Low) {
        world.submit(None, Operation::DeleteNotificationRule { user, id: rule.id });
    }
    check_with_channels(&world, Channel::ALL, "? no rule of ann: Email (low)");
}

proptest::proptest! {
    #![proptest_config(proptest::test_runner::Config::with_cases(48))]
    /// For any instant, the coverage check agrees with a dry run of an event that is triggered at that instant.
    #[test]
    fn coverage_check_agrees_with_event_dry_run(
        first in "@ops|@nobody|ann|@ops,bob|rr:@ops,bob|rr:ann,bob",
        second in "@ops|@nobody|bob|cid",
        silent in "ann|bob|cid",
        also in "ann|bob|eve",
        turn in 1u64..40,
        minutes in proptest::collection::vec(0u64..10_080, 12),
    ) {
        let story = format!(
            "silent {silent}; silent {also}; schedule ops ann,bob,cid {turn}h; \
             override ops bob 100m 900m; away ann 2000m 4000m; policy {first} 30m / {second} 30m"
        );
        let (mut world, _) = run(&story);
        let range = Span { start: START, end: START.plus(WEEK) };
        let found = run_check(&world.state, Channel::ALL, range);
        let policy = world.policy;
        let gaps = found.iter().find(|finding| matches!(&finding.kind, FindingKind::PolicyReachesNobody { policy: id, .. } if *id == policy));
        for minute in minutes {
            let at = START.plus(Duration::from_secs(60 * minute));
            let Input::Event(event) = world.event(EventAction::Trigger, "db", 1, Duration::ZERO) else { unreachable!() };
            let facts = dry_run_event(&world.state, &event, at).facts;
            let last_resort = facts.iter().any(|fact| matches!(fact, Fact::FallbackPaged { .. }));
            let paged = facts.iter().any(|fact| matches!(fact, Fact::UserPaged(_))) && !last_resort;
            let gap = gaps.is_some_and(|finding| finding.spans.is_empty() || finding.spans.iter().any(|span| span.contains(at)));
            proptest::prop_assert_eq!(paged, !gap, "{} at {}m: {:?}", story, minute, gaps);
        }
    }
}

/// Runs the check on a large installation. The running time is not asserted, because it varies between machines.
#[test]
fn coverage_check_scales_to_a_thousand_users() {
    let (world, _) = run("schedule ops ann,bob 12h; policy @ops 30m / ann 30m");
    let mut state = world.state.clone();
    let key = IdKey::new([7, 7]);
    let ann = world.user("ann");
    let users: Vec<UserId> = (0..1000).map(|n| UserId::from(key.object_id(n))).collect();
    for id in &users {
        let user = crate::user::User { id: *id, ..state.users[&ann].as_ref().clone() };
        state.users.insert(Arc::new(user));
    }
    let ops = state.schedules[&world.schedule_id("ops")].clone();
    let policy = state.policies[&world.policy].clone();
    let service = state.services[&world.service].clone();
    for n in 0..200u64 {
        let schedule_id = ScheduleId::from(key.object_id(2000 + n));
        let policy_id = PolicyId::from(key.object_id(3000 + n));
        let mut schedule = ops.as_ref().clone();
        schedule.id = schedule_id;
        let first = usize::try_from(n).unwrap() * 5;
        schedule.layers[0].users = users[first..first + 5].to_vec();
        state.schedules.insert(Arc::new(schedule));
        let mut policy = policy.as_ref().clone();
        policy.id = policy_id;
        policy.rules[0].targets = vec![Target::Schedule(schedule_id)];
        state.policies.insert(Arc::new(policy));
    }
    for n in 0..500u64 {
        let id = ServiceId::from(key.object_id(4000 + n));
        let escalation_policy = PolicyId::from(key.object_id(3000 + n % 200));
        let service = crate::service::Service { id, escalation_policy, ..service.as_ref().clone() };
        state.services.insert(Arc::new(service));
    }
    let silent = crate::user::User {
        contact_methods: Vec::new(),
        notification_rules: Vec::new(),
        ..state.users[&users[3]].as_ref().clone()
    };
    state.users.insert(Arc::new(silent));
    let found = run_check(&state, Channel::ALL, Span { start: START, end: START.plus(4 * WEEK) });
    let kinds: Vec<bool> = found.iter().map(Finding::is_problem).collect();
    // One finding is for the user without a contact method, and one is for the level that targets that user's
    // schedule. There is no policy finding, because Ann covers the next level.
    assert_eq!(kinds, [true, false], "{found:?}");
    assert!(matches!(found[0].kind, FindingKind::UserUnreachable { user, .. } if user == users[3]));
    assert_eq!(
        found[1].spans.len(),
        11,
        "the unreachable user should have every fifth 12-hour shift over four weeks"
    );
}

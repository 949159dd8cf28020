//! Tests of editing an escalation policy while an incident is escalating through it.

use proptest::prelude::*;

use crate::decide::tests::script::run;
use crate::fact::Fact;

const USERS: [&str; 4] = ["ann", "bob", "cid", "eve"];

/// Builds the `policy` script command from `levels`, such as `ann / bob,cid`, giving each level a ten-minute delay.
fn policy(levels: &str) -> String {
    format!("policy {} 10m", levels.replace(" / ", " 10m / "))
}

/// Returns everyone who is paged, in order, until the policy is exhausted.
pub(super) fn paged(scenario: &str) -> Vec<String> {
    let world = run(&format!("{scenario}; 20h")).0;
    let levels = world.log.iter().filter_map(|(_, fact)| match fact {
        Fact::LevelEntered { users, .. } => Some(users),
        _ => None,
    });
    levels.flatten().map(|user| world.name(*user).to_owned()).collect()
}

#[test]
fn escalation_continues_at_first_unpaged_level_after_edit() {
    for (before, edited_at, after, expected) in [
        ("ann / bob", 5, "bob", "ann bob"),
        ("ann / bob / cid", 15, "bob / cid", "ann bob cid"),
        ("ann / bob / cid", 15, "ann / cid", "ann bob cid"),
        ("ann / bob", 5, "bob / ann", "ann bob"),
        ("ann / bob", 5, "cid / ann / bob", "ann cid bob"),
        ("ann / bob / cid", 15, "ann / eve / bob / cid", "ann bob eve cid"),
        ("ann / bob", 15, "cid / eve", "ann bob cid eve"),
        ("ann / bob", 5, "ann,cid / bob", "ann ann cid bob"),
        ("ann,cid / bob", 5, "ann / bob", "ann cid bob"),
        ("ann / ann / bob", 5, "ann / ann / bob", "ann ann bob"),
    ] {
        let scenario = format!("{}; 0m trigger db; {edited_at}m set {}", policy(before), policy(after));
        assert_eq!(paged(&scenario).join(" "), expected, "{scenario}");
    }
}

#[test]
fn editing_policy_while_incident_is_acknowledged_skips_no_level() {
    let scenario = format!(
        "ack-timeout 30m; {}; 0m trigger db; 15m bob ack 1; 20m set {}",
        policy("ann / bob / cid"),
        policy("bob / cid")
    );
    assert_eq!(paged(&scenario).join(" "), "ann bob bob cid");
}

fn any_levels() -> impl Strategy<Value = String> {
    let level = proptest::sample::subsequence(&USERS[..], 1..=2).prop_map(|users| users.join(","));
    proptest::collection::vec(level, 1..=4).prop_map(|levels| levels.join(" / "))
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 128,
        rng_seed: proptest::test_runner::RngSeed::Fixed(49),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn unacknowledged_incident_reaches_every_level_of_edited_policy(
        first in any_levels(),
        edits in proptest::collection::vec(any_levels(), 1..=3),
    ) {
        let mut scenario = format!("{}; 0m trigger db", policy(&format!("{first} / ann / bob / cid / eve")));
        for (index, levels) in edits.iter().enumerate() {
            scenario += &format!("; {}m set {}", 8 * (index + 1), policy(levels));
        }
        let world = run(&scenario).0;
        prop_assume!(world.state.incidents.values().all(|incident| !incident.escalation.exhausted));

        let paged = paged(&scenario);
        for user in edits.last().into_iter().flat_map(|levels| levels.split([' ', '/', ','])) {
            prop_assert!(user.is_empty() || paged.iter().any(|name| name == user), "{} in {}", user, scenario);
        }
    }
}

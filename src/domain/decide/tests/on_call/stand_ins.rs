//! Tests of who stands in for a user on time off when the policy has another schedule as a backup.

use crate::decide::tests::script::run;

const SCHEDULES: &str = "schedule ops ann,bob,cid,eve 10h; schedule backup bob,cid,eve,ann 10h";
const TWO_LEVELS: &str = "policy @ops 10m / @backup 10m";

#[test]
fn current_backup_is_not_chosen_as_stand_in_if_avoidable() {
    for (scenario, expected) in [
        (format!("{TWO_LEVELS}; away ann 2h 4h"), ("cid", "bob")),
        (format!("{TWO_LEVELS}; away bob 2h 4h"), ("ann", "cid")),
        (format!("{TWO_LEVELS}; away ann 2h 4h; override backup cid 2h 4h"), ("bob", "cid")),
        (format!("{TWO_LEVELS}; away ann 2h 4h; away cid 2h 4h; away eve 2h 4h"), ("bob", "bob")),
        ("policy @ops 10m; away ann 2h 4h".to_owned(), ("bob", "bob")),
    ] {
        let world = run(&format!("{SCHEDULES}; {scenario}")).0;
        assert_eq!((&*world.on_call("ops", &[3]), &*world.on_call("backup", &[3])), expected, "{scenario}");
    }
}

#[test]
fn stand_ins_on_different_levels_are_different_users() {
    let world = run(&format!("{SCHEDULES}; {TWO_LEVELS}; away ann 2h 4h; away bob 2h 4h")).0;
    let mut users = [world.on_call("ops", &[3]), world.on_call("backup", &[3])];
    users.sort();
    assert_eq!(users, ["cid", "eve"]);
}

#[test]
fn changing_who_is_backup_reassigns_only_future_stand_in_shifts() {
    let scenario = format!("{SCHEDULES}; {TWO_LEVELS}; away ann 1h 9h; 3h; 4h set override backup cid 4h 6h");
    let (world, description) = run(&scenario);
    assert_eq!(world.on_call("ops", &[2, 5, 7]), "cid bob cid");
    assert!(description.contains("shift to bob"), "{description}");

    let world = run(&format!("{scenario}; 8h set policy @ops 10m")).0;
    assert_eq!(world.on_call("ops", &[2, 5, 7, 8]), "cid bob cid bob");
}

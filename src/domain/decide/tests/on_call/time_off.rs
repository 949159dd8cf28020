//! Tests of time off: who is paged instead, and who is notified of the changed shifts.

use crate::command::Operation;
use crate::decide::tests::script::{check, run};
use crate::decide::tests::world::hours;
use crate::notification::notice::Notice;
use crate::query::on_call::moved_shifts::{long_stretches, moved_shifts};

#[test]
fn absent_user_is_skipped_if_someone_else_is_available() {
    for (scenario, expected) in [
        ("policy ann,bob 30m", "1m: #1 opened, #1 level 1 bob, page bob"),
        ("policy rr:ann,bob 30m", "1m: #1 opened, #1 level 1 bob, page bob"),
        (
            "policy ann 30m / bob 30m",
            "1m: #1 opened, #1 level 1 nobody, #1 level 1: NobodyOnCall, #1 level 2 bob, page bob",
        ),
        ("schedule ops ann 10h; policy @ops,cid 30m", "1m: #1 opened, #1 level 1 cid, page cid"),
    ] {
        check(&format!("away ann 0m 5h; {scenario}; 1m trigger db; 2m"), expected);
    }
}

#[test]
fn absent_user_is_paged_as_only_option_or_through_override() {
    for (scenario, expected) in [
        ("policy ann 30m", "ann, page ann"),
        ("away bob 0m 5h; policy ann 30m / bob 30m", "ann, page ann"),
        ("silent bob; policy ann 30m / bob 30m", "ann, page ann"),
        (
            "schedule ops bob 10h; override ops ann 0m 1h; policy @ops 30m / cid 30m",
            "ann (ann by override of ops), page ann",
        ),
    ] {
        check(
            &format!("away ann 0m 5h; {scenario}; 1m trigger db; 2m"),
            &format!("1m: #1 opened, #1 level 1 {expected}"),
        );
    }
}

#[test]
fn user_on_time_off_is_paged_if_no_one_else_is_reachable() {
    check(
        "away ann 0m 5h; policy ann,bob 30m; 1m trigger db; 2m page 1 failed; 3m",
        "1m: #1 opened, #1 level 1 bob, page bob
         2m: #1 level 1: EveryMessageFailed, #1 level 1 ann+bob, page ann, page bob",
    );
}

#[test]
fn time_off_moves_shifts_and_overrides_to_stand_ins() {
    let mut world = run("schedule ops ann,bob,cid 10h; override ops ann 12h 18h; policy @ops 30m").0;
    let user = world.user("ann");
    world.take_notices();
    world.accepts(Some("ann"), Operation::GoAway { user, span: hours(5, 15) });
    assert_eq!(world.on_call("ops", &[4, 5, 11, 13, 15, 18]), "ann bob bob bob ann bob");
    let notices = world.take_notices();
    assert!(
        matches!(&notices[..], [(name, Notice::ShiftGained(shift))] if name == "bob" && shift.span == hours(5, 10)),
        "{notices:?}"
    );
    world.accepts(Some("ann"), Operation::ComeBack { user, span: hours(0, 8) });
    assert_eq!(world.on_call("ops", &[5, 9]), "ann bob");
    world.rejects(
        Some("ann"),
        Operation::GoAway { user, span: hours(2, 2) },
        "the end time must be after the start time",
    );
}

#[test]
fn stand_in_shifts_longer_than_one_week_are_detected() {
    for (shift_length, time_off, expected) in
        [("168h", hours(0, 168), vec![hours(0, 336)]), ("24h", hours(0, 24), Vec::new())]
    {
        let mut world = run(&format!("schedule ops ann,bob,cid {shift_length}; policy @ops 30m")).0;
        let before = world.state.clone();
        world.accepts(None, Operation::GoAway { user: world.user("ann"), span: time_off });
        let (id, moves) = moved_shifts(&before, &world.state, world.now).remove(0);
        let found = long_stretches(&before, &world.state, id, &moves);
        assert_eq!(found, Vec::from_iter(expected.into_iter().map(|span| (world.user("bob"), span))));
    }
}

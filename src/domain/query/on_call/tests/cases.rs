//! Example schedules in a readable notation, with the expected on-call users.

use super::notation::{check, instant, name, parse};
use crate::query::on_call::{LayerAbsence, ResolvedSchedule};
use crate::span::Span;

const WEEK: (&str, &str) = ("2026-01-05 00:00", "2026-01-12 00:00");

#[test]
fn rotation_hands_off_to_next_user_after_each_shift() {
    check(
        "Europe/Berlin; ann bob every 7d from 2026-01-05 09:00",
        "2026-01-05 00:00",
        "2026-01-26 00:00",
        "Mon 05 00:00 nobody
         Mon 05 09:00 ann
         Mon 12 09:00 bob
         Mon 19 09:00 ann",
    );
    check(
        "Europe/Berlin; ann bob cid every 12h from 2026-01-05 08:00",
        WEEK.0,
        "2026-01-07 00:00",
        "Mon 05 00:00 nobody
         Mon 05 08:00 ann
         Mon 05 20:00 bob
         Tue 06 08:00 cid
         Tue 06 20:00 ann",
    );
    // A user may have two turns in a row, which form one two-day shift.
    check(
        "Europe/Berlin; ann ann bob every 1d from 2026-01-05 00:00",
        WEEK.0,
        "2026-01-09 00:00",
        "Mon 05 00:00 ann
         Wed 07 00:00 bob
         Thu 08 00:00 ann",
    );
    // Turns are counted from the virtual start, which may lie after the layer's start.
    check(
        "Europe/Berlin; ann bob every 1d from 2026-01-05 00:00 counted-from 2026-01-08 06:00",
        WEEK.0,
        "2026-01-09 12:00",
        "Mon 05 00:00 ann
         Mon 05 06:00 bob
         Tue 06 06:00 ann
         Wed 07 06:00 bob
         Thu 08 06:00 ann
         Fri 09 06:00 bob",
    );
    check(
        "UTC; ann every 7d from 2026-01-06 00:00 until 2026-01-08 00:00",
        WEEK.0,
        WEEK.1,
        "Mon 05 00:00 nobody
         Tue 06 00:00 ann
         Thu 08 00:00 nobody",
    );
    check("UTC", WEEK.0, WEEK.1, "Mon 05 00:00 nobody");
}

#[test]
fn restrictions_limit_when_layer_is_active() {
    check(
        "Europe/Berlin; ann every 7d from 2026-01-01 00:00 Mon 09:00+8h Fri 22:00+2d",
        WEEK.0,
        WEEK.1,
        "Mon 05 00:00 nobody
         Mon 05 09:00 ann
         Mon 05 17:00 nobody
         Fri 09 22:00 ann
         Sun 11 22:00 nobody",
    );
    check(
        "Europe/Berlin; ann bob every 1d from 2026-01-01 00:00 daily 22:00+8h",
        WEEK.0,
        "2026-01-07 00:00",
        "Mon 05 00:00 ann
         Mon 05 06:00 nobody
         Mon 05 22:00 ann
         Tue 06 00:00 bob
         Tue 06 06:00 nobody
         Tue 06 22:00 bob",
    );
    // A full-day restriction leaves no gap, and neither do two overlapping restrictions.
    check(
        "Europe/Berlin; ann every 7d from 2026-01-01 00:00 daily 08:00+1d",
        WEEK.0,
        WEEK.1,
        "Mon 05 00:00 ann",
    );
    check(
        "Europe/Berlin; ann every 7d from 2026-01-01 00:00 daily 08:00+8h daily 12:00+8h",
        WEEK.0,
        "2026-01-06 00:00",
        "Mon 05 00:00 nobody
         Mon 05 08:00 ann
         Mon 05 20:00 nobody",
    );
}

#[test]
fn highest_active_layer_wins() {
    check(
        "Europe/Berlin;
         ann bob every 7d from 2026-01-05 00:00;
         cid every 7d from 2026-01-01 00:00 daily 09:00+8h",
        WEEK.0,
        "2026-01-06 12:00",
        "Mon 05 00:00 ann
         Mon 05 09:00 cid
         Mon 05 17:00 ann
         Tue 06 09:00 cid",
    );
}

#[test]
fn latest_override_takes_precedence() {
    check(
        "Europe/Berlin;
         ann every 7d from 2026-01-01 00:00;
         override bob 2026-01-05 12:00 + 6h;
         override cid 2026-01-05 14:00 + 1h",
        WEEK.0,
        "2026-01-06 00:00",
        "Mon 05 00:00 ann
         Mon 05 12:00 bob (override)
         Mon 05 14:00 cid (override)
         Mon 05 15:00 bob (override)
         Mon 05 18:00 ann",
    );
    // An override also fills a gap.
    check(
        "UTC; override bob 2026-01-05 12:00 + 6h",
        WEEK.0,
        "2026-01-06 00:00",
        "Mon 05 00:00 nobody
         Mon 05 12:00 bob (override)
         Mon 05 18:00 nobody",
    );
}

#[test]
fn absent_user_gets_a_stand_in() {
    // The next user in the rotation stands in, and the other users' turns do not move.
    check(
        "Europe/Berlin; ann bob cid every 1d from 2026-01-05 00:00; away bob 2026-01-06 00:00 + 4d",
        WEEK.0,
        "2026-01-11 00:00",
        "Mon 05 00:00 ann
         Tue 06 00:00 cid for bob
         Wed 07 00:00 cid
         Thu 08 00:00 ann
         Fri 09 00:00 cid for bob
         Sat 10 00:00 cid",
    );
    // An absence in the middle of a shift splits that shift.
    check(
        "Europe/Berlin; ann bob every 7d from 2026-01-05 00:00; away ann 2026-01-06 12:00 + 12h",
        WEEK.0,
        "2026-01-08 00:00",
        "Mon 05 00:00 ann
         Tue 06 12:00 bob for ann
         Wed 07 00:00 ann",
    );
    // If everyone in the layer is absent, the layer below applies.
    check(
        "Europe/Berlin;
         dan every 7d from 2026-01-01 00:00;
         ann bob every 7d from 2026-01-05 00:00;
         away ann 2026-01-06 00:00 + 1d; away bob 2026-01-06 00:00 + 1d",
        WEEK.0,
        "2026-01-08 00:00",
        "Mon 05 00:00 ann
         Tue 06 00:00 dan
         Wed 07 00:00 ann",
    );
    // If everyone is absent and there is no lower layer, the scheduled user stays on call. Time off never creates a
    // gap.
    check(
        "Europe/Berlin; ann bob every 7d from 2026-01-05 00:00; away ann 2026-01-06 00:00 + 1d;
         away bob 2026-01-06 00:00 + 2d",
        WEEK.0,
        "2026-01-08 00:00",
        "Mon 05 00:00 ann
         Tue 06 00:00 ann although absent
         Wed 07 00:00 ann",
    );
    check(
        "Europe/Berlin; ann bob every 7d from 2026-01-05 00:00; away ann 2026-01-05 00:00 + 1d;
         override ann 2026-01-05 06:00 + 1h",
        WEEK.0,
        "2026-01-06 00:00",
        "Mon 05 00:00 bob for ann
         Mon 05 06:00 ann (override)
         Mon 05 07:00 bob for ann",
    );
}

#[test]
fn layer_is_reported_when_all_its_users_are_absent() {
    let report = |text: &str| {
        let (schedule, absences) = parse(text);
        let rota = ResolvedSchedule::new(&schedule, &absences);
        let range = Span {
            start: instant(rota.zone(), "2026-01-05 00:00"),
            end: instant(rota.zone(), "2026-01-12 00:00"),
        };
        let local = |at| rota.zone().civil(at).strftime("%a %H:%M").to_string();
        let describe = |absence: &LayerAbsence| {
            let index = schedule.layers.iter().position(|layer| layer.id == absence.layer).unwrap();
            let although = if absence.stand_in.although_absent { " although absent" } else { "" };
            let start = local(absence.span.start);
            let end = local(absence.span.end);
            format!("{index}: {start} to {end} {}{although}", name(absence.stand_in.user))
        };
        rota.all_absent(range).iter().map(describe).collect::<Vec<_>>()
    };
    let time_off = "away ann 2026-01-06 00:00 + 2d; away bob 2026-01-07 00:00 + 2d";
    assert_eq!(
        report(&format!("Europe/Berlin; ann bob every 1d from 2026-01-05 00:00; {time_off}")),
        ["0: Wed 00:00 to Thu 00:00 ann although absent"]
    );
    assert_eq!(
        report(&format!(
            "Europe/Berlin; cid every 1d from 2026-01-05 00:00; ann bob every 1d from 2026-01-05 00:00; {time_off}"
        )),
        ["1: Wed 00:00 to Thu 00:00 cid"]
    );
    // Nothing is reported if a higher layer has someone on call.
    assert!(
        report(&format!(
            "Europe/Berlin; ann bob every 1d from 2026-01-05 00:00; cid every 1d from 2026-01-05 00:00; {time_off}"
        ))
        .is_empty()
    );
}

#[test]
fn handoffs_follow_wall_clock_time() {
    // The first range includes a 23-hour Sunday, and the second includes a 25-hour Sunday.
    for (from, until, day) in [
        ("2026-03-27 12:00", "2026-03-31 00:00", [27, 28, 29, 30]),
        ("2026-10-23 12:00", "2026-10-27 00:00", [23, 24, 25, 26]),
    ] {
        let [fri, sat, sun, mon] = day;
        check(
            "Europe/Berlin; ann bob every 1d from 2026-01-01 09:00",
            from,
            until,
            &format!("Fri {fri} 12:00 bob\nSat {sat} 09:00 ann\nSun {sun} 09:00 bob\nMon {mon} 09:00 ann"),
        );
    }
    // A 12-hour turn is measured in elapsed time, so after the DST change the handoff is an hour later on the local
    // clock.
    check(
        "Europe/Berlin; ann bob every 12h from 2026-03-28 08:00",
        "2026-03-28 08:00",
        "2026-03-30 00:00",
        "Sat 28 08:00 ann
         Sat 28 20:00 bob
         Sun 29 09:00 ann
         Sun 29 21:00 bob",
    );
    // The night shift ends at 06:00 despite the DST change.
    check(
        "Europe/Berlin; ann every 7d from 2026-01-01 00:00 daily 22:00+8h",
        "2026-03-28 12:00",
        "2026-03-29 12:00",
        "Sat 28 12:00 nobody
         Sat 28 22:00 ann
         Sun 29 06:00 nobody",
    );
}

#[test]
fn skipped_or_repeated_handoff_time_resolves_to_earliest_instant() {
    check(
        "Europe/Berlin; ann bob every 1d from 2026-03-27 02:30",
        "2026-03-28 00:00",
        "2026-03-31 00:00",
        "Sat 28 00:00 ann
         Sat 28 02:30 bob
         Sun 29 03:00 ann
         Mon 30 02:30 bob",
    );
    check(
        "Europe/Berlin; ann bob every 1d from 2026-10-24 02:30",
        "2026-10-24 12:00",
        "2026-10-26 12:00",
        "Sat 24 12:00 ann
         Sun 25 02:30 bob
         Mon 26 02:30 ann",
    );
    // A window that falls entirely within the skipped hour does not occur.
    check(
        "Europe/Berlin; ann every 1d from 2026-03-27 00:00 daily 02:10+20m",
        "2026-03-28 00:00",
        "2026-03-31 00:00",
        "Sat 28 00:00 nobody
         Sat 28 02:10 ann
         Sat 28 02:30 nobody
         Mon 30 02:10 ann
         Mon 30 02:30 nobody",
    );
}

#[test]
fn layer_with_own_time_zone_ignores_dst_in_schedule_time_zone() {
    check(
        "Europe/Berlin; ann every 7d from 2026-03-23 00:00; bob every 7d from 2026-03-23 01:00 daily 08:00+12h zone Asia/Singapore",
        "2026-03-28 00:00",
        "2026-03-31 00:00",
        "Sat 28 00:00 ann
         Sat 28 01:00 bob
         Sat 28 13:00 ann
         Sun 29 01:00 bob
         Sun 29 14:00 ann
         Mon 30 02:00 bob
         Mon 30 14:00 ann",
    );
}

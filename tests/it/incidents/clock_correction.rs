//! Tests how timers behave when the clock was running ahead and is then corrected.

use std::time::Duration;

use pd_kit::mocks::http;
use pd_kit::rig::paging::user;
use pd_kit::rig::{Rig, event};
use serde_json::json;

use crate::support::LIMIT;

const AHEAD_BY: Duration = Duration::from_hours(3);

#[test]
fn timers_keep_remaining_time_after_clock_correction() {
    check_correction(|rig| rig.set_clock_back(AHEAD_BY));
}

#[test]
fn timers_keep_remaining_time_after_clock_correction_during_restart() {
    check_correction(|rig| {
        rig.term();
        rig.set_clock_back(AHEAD_BY);
        rig.up();
    });
}

/// Checks that timers keep their remaining time when the clock is set back. `correct_clock` is called 30 minutes
/// after the incident opens. Level 1 must still get its second notification at 40 minutes, and level 2 must be
/// paged at 60 minutes.
fn check_correction(correct_clock: impl FnOnce(&mut Rig)) {
    let [first, delayed, second_level] = [(); 3].map(|()| http::Server::start());
    let mut rig = Rig::prepare("[deliver.webhook]\nallow = [\"127.0.0.0/8\"]\n");
    rig.control_clock();
    rig.advance_clock(AHEAD_BY);
    rig.up();
    user(&rig, "dana", &[("webhook", &first.url(), 0), ("webhook", &delayed.url(), 40)]);
    user(&rig, "wei", &[("webhook", &second_level.url(), 0)]);
    let level = |name: &str| json!({"delay": "1h", "targets": [{"user": format!("{name}@example.com")}]});
    let key = "a".repeat(32);
    rig.apply(&json!({
        "escalation_policies": [{"name": "shop", "levels": [level("dana"), level("wei")]}],
        "services": [{"name": "shop", "escalation_policy": "shop", "integrations": [{"name": "events", "key": key}]}],
    }));
    assert_eq!(rig.post_event(&event(&key, "trigger", "db")).status, 202);
    rig.wait_until("level 1 is paged", LIMIT, || !first.requests().is_empty());
    rig.wait_until_idle();
    pass_minutes(&rig, 30);

    correct_clock(&mut rig);
    pass_minutes(&rig, 0);
    pass_minutes(&rig, 8);
    assert!(delayed.requests().is_empty(), "the second notification was sent too early");
    pass_minutes(&rig, 4);
    rig.wait_until("the second notification is sent", LIMIT, || !delayed.requests().is_empty());
    pass_minutes(&rig, 16);
    assert!(second_level.requests().is_empty(), "the incident escalated too early");
    pass_minutes(&rig, 4);
    rig.wait_until("level 2 is paged", LIMIT, || !second_level.requests().is_empty());
}

/// Advances the clock and waits until both stages have seen the new time. To wake the stages without changing any
/// incident, this function creates a team.
fn pass_minutes(rig: &Rig, minutes: u64) {
    rig.advance_clock(Duration::from_mins(minutes));
    let team =
        json!({"team": {"type": "team", "name": format!("team {}", rig.list("/teams", "teams").len())}});
    rig.rest("POST", "/teams", Some(&team));
    rig.wait_until_idle();
}

//! Tests of the schedule commands against a real server.

use std::time::Duration;

use pd_kit::office::assert_contains_all;
use pd_kit::rig::Rig;
use serde_json::{Value, json};

/// Runs `pd` with the space-separated arguments in `line`, and asserts that it succeeds.
fn pd(rig: &Rig, line: &str) -> String {
    rig.ok(&line.split(' ').collect::<Vec<_>>())
}

/// Creates the users `ann` and `bob`, and the schedule `Primary` with Ann on call. Returns the schedule's ID.
fn set_up(rig: &Rig) -> String {
    let user = |name: &str| {
        let body =
            json!({"user": {"name": name, "email": format!("{name}@example.org"), "time_zone": "UTC"}});
        rig.rest("POST", "/users", Some(&body))["user"]["id"].clone()
    };
    let (ann, _) = (user("ann"), user("bob"));
    let first = "2026-01-05T09:00:00Z";
    let schedule = json!({"schedule": {"name": "Primary", "time_zone": "Europe/Berlin", "schedule_layers": [
        {"name": "Days", "start": first, "rotation_virtual_start": first, "rotation_turn_length_seconds": 86_400,
         "users": [{"user": {"id": ann, "type": "user_reference"}}]}]}});
    rig.rest("POST", "/schedules", Some(&schedule))["schedule"]["id"].as_str().unwrap().to_owned()
}

#[test]
fn schedules_can_be_shown_and_overridden() {
    let rig = Rig::start();
    set_up(&rig);
    assert_contains_all(&pd(&rig, "schedule list"), &["Primary\tEurope/Berlin\tann\tP"]);
    assert_contains_all(
        &pd(&rig, "schedule show prim --since 2026-02-01 --days 2"),
        &[
            "layer Days\t2026-01-31T23:00:00Z\t2026-02-02T23:00:00Z\tann",
            "final\t2026-01-31T23:00:00Z\t2026-02-02T23:00:00Z\tann",
        ],
    );
    assert_contains_all(
        &pd(&rig, "schedule show Primary --since 2026-01-05 --days 2 --width 60"),
        &[
            "Primary, 79.2% covered, times in Europe/Berlin",
            "Overrides",
            "Final",
            "!nobody!!",
            "│ann──",
            "nobody on call from Mon 5 Jan 00:00 to Mon 5 Jan 10:00",
        ],
    );

    let created: Value =
        serde_json::from_str(&pd(&rig, "override create primary --user bob --for 4h -o json")).unwrap();
    let id = created["id"].as_str().unwrap();
    assert_contains_all(&pd(&rig, "override list primary"), &["bob\t", id]);
    assert_contains_all(&pd(&rig, "schedule show primary --days 2"), &["overrides\t", "\tbob\n"]);
    assert_contains_all(&pd(&rig, &format!("override delete primary {id}")), &["ended the override"]);
    let later =
        "override create primary --user ann@example.org --start 2099-01-01T10:00 --end 2099-01-01T11:00 -q";
    let later = pd(&rig, later);
    assert_contains_all(
        &pd(&rig, "undo --show"),
        &["you created an override for ann in Primary from ", "can be undone until"],
    );
    assert_contains_all(
        &pd(&rig, &format!("override delete primary {}", later.trim())),
        &["deleted the override"],
    );
    assert_contains_all(&pd(&rig, "undo"), &["restored the override: ann in Primary from "]);
    let list_command = "override list primary --since 2099-01-01 --until 2099-02-01";
    assert_contains_all(
        &pd(&rig, list_command),
        &["ann\t2099-01-01T09:00:00Z\t2099-01-01T10:00:00Z", later.trim()],
    );
    pd(&rig, "override create primary --user bob --start 2099-01-02T10:00 --for 1h");
    assert_contains_all(&pd(&rig, "undo"), &["deleted the override: bob in Primary from "]);
    assert!(!pd(&rig, list_command).contains("bob"));
    let delete_again = format!("override delete primary {id}");
    for (command, code) in [
        (delete_again.as_str(), 1),
        ("override create primary --user ann@example.org --start 2020-01-01 --end 2020-01-02", 1),
        ("override create primary --user ann@example.org --start 2027-03-28T02:30 --for 1h", 2),
        ("override create primary --user nobody --for 1h", 5),
        ("schedule show secondary", 5),
    ] {
        let output = rig.pd(&command.split(' ').collect::<Vec<_>>());
        assert_eq!(
            output.status.code(),
            Some(code),
            "{command}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
    }
}

#[test]
fn on_call_user_is_listed_and_paged() {
    let rig = Rig::start();
    let schedule = set_up(&rig);
    // On-call users are also listed for a schedule that no policy uses.
    assert_contains_all(
        &pd(&rig, "oncall --schedule primary"),
        &["\t\tann\tPrimary\t2026-01-05T09:00:00Z\t"],
    );
    assert_eq!(pd(&rig, "oncall --schedule primary --user bob"), "");
    let policy = rig.list("/escalation_policies", "escalation_policies").remove(0);
    let rules = json!({"escalation_policy": {"escalation_rules": [{"escalation_delay_in_minutes": 30,
        "targets": [{"id": schedule, "type": "schedule_reference"}]}]}});
    let path = format!("/escalation_policies/{}", policy["id"].as_str().unwrap());
    rig.rest("PUT", &path, Some(&rules));
    assert_contains_all(&pd(&rig, "oncall"), &["default\t1\tann\tPrimary\t2026-01-05T09:00:00Z\t"]);
    assert_eq!(pd(&rig, "oncall --user bob"), "");
    pd(&rig, "override create primary --user bob --for 4h");
    assert_contains_all(
        &pd(&rig, "oncall --policy default --schedule primary -o json"),
        &["\"summary\": \"bob\""],
    );
    assert_eq!(rig.trigger("disk").status, 202);
    rig.wait_until("the timeline shows why Bob was paged", Duration::from_secs(60), || {
        let output = rig.pd(&["show", "disk"]);
        let stdout = String::from_utf8_lossy(&output.stdout).into_owned();
        stdout.contains("Level 1 paged bob") && stdout.contains("bob was on call for Primary (override)")
    });

    let url = pd(&rig, "feed create --user ann@example.org");
    assert!(url.contains("/ical/") && url.trim().ends_with(".ics"), "{url}");
    let id = pd(&rig, "feed list -q");
    assert_contains_all(&pd(&rig, &format!("feed delete {}", id.trim())), &["deleted the feed"]);
}

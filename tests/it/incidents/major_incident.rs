//! Tests handling a major incident from the command line, including the output and notifications that each person
//! gets.

use std::time::Duration;

use pd_kit::office::{LIMIT, Office, assert_contains_all};
use serde_json::json;

/// Sets up a team with two services: `shop` pages Bob and then Dan, and `search` pages Dan. Carol is in the same
/// rotation as Bob. Each service's policy also posts to a mailing list.
pub(super) fn office() -> Office {
    let office = Office::open("");
    for name in ["bob", "carol", "dan"] {
        office.add_signed_in_user(name, "");
    }
    office.add_signed_in_user("boss", "--role observer");
    office.run(
        "pd schedule create primary --weekly bob,carol
         pd channel create shop-list email shop-list@example.org; pd channel create search-list email search-list@example.org",
    );
    let dan = json!([{"user": "dan@example.org"}]);
    office.rig.apply(&json!({
        "escalation_policies": [
            {"name": "ops", "levels": [
                {"delay": "30m", "targets": [{"schedule": "primary"}], "channels": ["shop-list"]},
                {"delay": "30m", "targets": dan},
            ]},
            {"name": "finders", "levels": [{"delay": "30m", "targets": dan, "channels": ["search-list"]}]},
        ],
    }));
    office.run("pd service create shop --policy ops; pd service create search --policy finders");
    office
}

fn numbers(table: &str) -> Vec<&str> {
    table
        .lines()
        .filter_map(|line| line.split('\t').next().filter(|number| number.starts_with('#')))
        .collect()
}

#[test]
fn table_sorts_by_importance_but_json_does_not() {
    let office = office();
    office.trigger("shop", "checkout is down");
    office.run("pd priority P1 1; pd ack 1");
    for number in 2..=6 {
        office.trigger("search", &format!("shard {number} is slow"));
    }
    office.run("pd priority P5 5 6; pd priority P3 2; pd snooze 4 --for 2h");

    let table = office.run("pd list");
    assert_eq!(numbers(&table), ["#1", "#3", "#2", "#4", "#6", "#5"]);
    assert!(table.lines().next().unwrap().ends_with("\tP1"), "{table}");
    assert_contains_all(&table, &["#4\tsnoozed until "]);
    assert_eq!(numbers(&office.run("pd list --limit 1")), ["#1"]);
    assert_eq!(office.run("pd list --jq '[.[].incident_number]'").replace([' ', '\n'], ""), "[6,5,4,3,2,1]");
    assert_eq!(numbers(&office.run("pd list --priority P1,P5")), ["#1", "#6", "#5"]);

    // Pagination neither skips nor repeats an incident at the boundary between open and resolved ones.
    office.run("pd resolve 3 6");
    let page = |offset| {
        office.rig.list(&format!("/incidents?order=importance&limit=3&offset={offset}"), "incidents")
    };
    let paged: Vec<_> = [0, 3]
        .into_iter()
        .flat_map(page)
        .take(6)
        .map(|incident| incident["incident_number"].clone())
        .collect();
    assert_eq!(json!(paged), json!([1, 2, 4, 5, 6, 3]));
}

#[test]
fn unacknowledged_direct_page_is_repeated_and_then_escalated() {
    let office = office();
    let output = office.run("as dan pd page carol the replica is stuck");
    assert_contains_all(&output, &["opened #1 the replica is stuck on service shop", "paging carol (email "]);
    assert_contains_all(&office.wait_for_email("carol", "the replica is stuck"), &["Dan is paging you"]);
    for attempt in [2, 3] {
        office.wait(Duration::from_mins(5));
        office.run("pd note 1 tick");
        assert_contains_all(
            &office.wait_for_email("carol", "the replica is stuck"),
            &[&format!("(attempt {attempt})")],
        );
    }
    office.wait(Duration::from_mins(5));
    office.run("pd note 1 tick");
    assert_contains_all(&office.wait_for_email("bob", "the replica is stuck"), &["Dan sent this page"]);
    office.wait_for_email("dan", "Your page #1 was not acknowledged and has escalated to bob");
}

#[test]
fn page_command_with_wait_flag_prints_progress_until_acknowledged() {
    let office = office();
    let output = office.run(
        "(until pd log 1 2>/dev/null | grep -q 'Notified bob'; do sleep 0.2; done; as bob pd ack 1 >/dev/null) &
         pd page shop 'refunds fail' --wait --timeout 80s",
    );
    assert_contains_all(
        &output,
        &[
            "paging bob (email bob@example.org)",
            "Notified bob by email",
            "Acknowledged by bob",
            "#1 refunds fail is acknowledged",
        ],
    );

    office.run("pd team create shop bob");
    assert_contains_all(
        &office.run_with_exit_code(2, "pd page shop hello"),
        &["nobody was paged", "`team/shop`, `service/shop`"],
    );
    assert_contains_all(&office.run_with_exit_code(5, "pd page serch hello"), &["did you mean `search`?"]);
    assert_eq!(numbers(&office.run("pd list")), ["#1"]);
}

#[test]
fn users_see_incidents_they_joined_led_or_took_over() {
    let office = office();
    office.trigger("shop", "checkout is down");
    office.run("as bob pd ack 1; as bob pd lead 1; as bob pd bridge 1 meet.example.org/war-room; as bob pd update 1 'rolling back'");
    office.run("as bob pd responder add 1 --user dan -m 'check the replica'");
    assert_contains_all(
        &office.wait_for_email("dan", "Help needed"),
        &[
            "check the replica",
            "https://meet.example.org/war-room",
            "Lead:     bob",
            "Update:   rolling back",
        ],
    );
    assert_contains_all(
        &office.run("as dan pd me"),
        &["checkout is down (acknowledged, your help is requested"],
    );
    office.run("as dan pd responder join 1");
    assert_eq!(numbers(&office.run("as dan pd list --me")), ["#1"]);
    assert_contains_all(
        &office.run("as carol pd me"),
        &["Off call; next ", "next: primary", "Your incidents\n  none", "email carol@example.org"],
    );

    office.run("as bob pd handoff primary --note 'db-2 is rebuilding'");
    office.wait(Duration::from_mins(1));
    office.run("pd override create primary --user carol --for 2h");
    assert_contains_all(
        &office.run("as carol pd me"),
        &[
            "now: primary until",
            "then bob",
            "db-2 is rebuilding",
            "#1 checkout is down (acknowledged, handed over)",
        ],
    );
    assert_eq!(numbers(&office.run("as carol pd list --me")), ["#1"]);
    assert_contains_all(
        &office.run("pd show 1"),
        &["lead: bob\nbridge: https://meet.example.org/war-room\nlatest update, from bob", "  rolling back"],
    );

    office.run("as bob pd resolve 1");
    for name in ["bob", "dan"] {
        assert_eq!(
            numbers(&office.run(&format!("as {name} pd list --me --all --since 7d"))),
            ["#1"],
            "{name}"
        );
    }
}

#[test]
fn subscribers_of_merged_incident_receive_updates_and_resolution() {
    let office = office();
    office.run("pd subscribe --service search --user boss");
    office.trigger("shop", "checkout is down");
    office.trigger("search", "search is down");
    office.wait_for_email("search-list", "search is down");
    office.skip_bundling_window();
    office.run("pd priority P1 2; pd merge 2 --into 1");
    office.wait_for_email("search-list", "[#2] Merged into #1: search is down");
    office.skip_bundling_window();

    let output = office.run("pd update 1 'we found the cause'");
    assert_contains_all(
        &output,
        &["notifying ", "channel shop-list", "channel search-list", "boss (email boss@example.org)"],
    );
    for name in ["boss", "shop-list", "search-list"] {
        let email = office.wait_for_email(name, "[#1] P1 Update: checkout is down");
        assert_contains_all(&email, &["\nUpdate from ", ": we found the cause"]);
        assert!(!email.contains("Why:"), "{email}");
    }
    office.skip_bundling_window();
    office.run("pd resolve 1 -m 'rolled back'");
    for name in ["boss", "shop-list", "search-list"] {
        assert_contains_all(
            &office.wait_for_email(name, "[#1] P1 Resolved: checkout is down"),
            &["rolled back"],
        );
    }

    office.trigger("default", "nobody follows this");
    assert_contains_all(&office.run("pd update 3 hello"), &["warning: nobody was notified"]);
}

#[test]
fn bundled_email_subject_prefers_incident_that_is_still_triggered() {
    let office = office();
    office.trigger("shop", "first");
    office.wait_for_email("shop-list", "first");
    // Posts within 30 seconds of the first are bundled.
    office.run("pd trigger minor --service shop -k minor; pd trigger major --service shop -k major; pd wait major --for acknowledged --timeout 1s || true");
    office
        .rig
        .wait_until("both new incidents are open", LIMIT, || numbers(&office.run("pd list")).len() == 3);
    office.run("pd resolve 1 minor");
    office.wait(Duration::from_mins(1));
    office.run("pd note 1 tick");
    let email = office.wait_for_email("shop-list", "major");
    assert!(!email.lines().next().unwrap().contains("Resolved"), "{email}");
}

#[test]
fn show_command_summarizes_alerts_and_earlier_occurrences() {
    let office = office();
    office.run("pd trigger 'gateway errors' --service shop -k gateway; pd wait gateway --for resolved --timeout 1s || true");
    office.rig.wait_until("the incident is open", LIMIT, || office.run("pd list").contains("gateway errors"));
    office.run("pd resolve 1 -m 'restarted the gateway'; pd change add 'deployed 2.4.1' --service shop");
    office.rig.wait_until("the change is stored", LIMIT, || office.run("pd change list").contains("2.4.1"));
    office.run(
        "pd trigger 'gateway errors' --service shop -k gateway
         for n in $(seq 40); do pd trigger \"Host is down (web-$n)\" --service shop --source web-$n; done",
    );
    office.rig.wait_until("all incidents are open", LIMIT, || numbers(&office.run("pd list")).len() == 41);
    office.run("pd merge $(seq 3 42) --into 2");

    assert_contains_all(&office.run("pd list"), &["[41 alerts] gateway errors"]);
    let shown = office.run("pd show 2");
    assert_contains_all(
        &shown,
        &[
            "deployed 2.4.1",
            "Earlier occurrences\n  #1 ",
            "restarted the gateway",
            "40 triggered",
            "(web-1, web-2, web-3 and 37 more)",
        ],
    );
    assert!(shown.lines().count() < 60, "{shown}");
    assert!(office.run("pd show 2 --all").contains("Host is down (web-40)"));
}

#[test]
fn merging_triggered_incident_into_snoozed_one_pages_again() {
    let office = office();
    office.trigger("shop", "the cache is cold");
    office.run("pd priority P4 1; as bob pd snooze 1 8h");
    office.trigger("shop", "checkout is down");
    assert_contains_all(
        &office.run("pd priority P1 2; pd merge 2 --into 1"),
        &["carried over priority P1", "triggered again", "paging bob (email bob@example.org)"],
    );
    for command in ["ack 2", "lead 2", "responder join 2", "note 2 hello", "explain 2"] {
        let output = office.run(&format!("as bob pd {command} 2>&1 || true"));
        assert!(
            output.contains("merged into #1") || output.contains("merged into [#1]"),
            "{command}: {output}"
        );
    }
}

#[test]
fn responder_can_join_by_acknowledging_already_acknowledged_incident() {
    let office = office();
    office.trigger("shop", "checkout is down");
    office.run("as bob pd ack 1; pd lead 1 dan");
    assert_contains_all(&office.run("pd view 1"), &["lead: dan (has not accepted yet)"]);
    assert_contains_all(&office.run("as carol pd ack 1"), &["already acknowledged by bob"]);
    assert_contains_all(&office.run("as dan pd ack 1; pd show 1"), &["lead: dan\n", "dan (joined)"]);
}

#[test]
fn pending_responder_is_paged_again_after_merge_is_undone() {
    let office = office();
    office.trigger("shop", "checkout is down");
    office.trigger("search", "search is down");
    office.run("pd ack 1 2; pd responder add 2 carol");
    assert_contains_all(&office.wait_for_email("carol", "Help needed"), &["search is down"]);
    office.skip_bundling_window();
    office.run("pd merge 2 --into 1");
    assert_contains_all(&office.wait_for_email("carol", "Help needed"), &["checkout is down"]);
    office.skip_bundling_window();

    office.run("pd undo");
    assert_contains_all(&office.wait_for_email("carol", "Help needed"), &["search is down"]);
    assert_contains_all(&office.run("as carol pd responder join 2; pd show 2"), &["carol (joined)"]);
}

#[test]
fn resolution_bundled_with_update_is_not_dropped() {
    let office = office();
    office.trigger("shop", "checkout is down");
    office.run("pd subscribe 1 --user boss; pd update 1 looking");
    office.wait_for_email("boss", "Update: ");
    office.run("pd update 1 'rolling back'; pd resolve 1 -m 'it was the cache'");
    office.wait(Duration::from_mins(1));
    assert_contains_all(&office.wait_for_email("boss", "Resolved: "), &["it was the cache", "rolling back"]);
}

#[test]
fn setup_rejects_config_file_for_different_server() {
    let office = office();
    let output = office.run(
        "echo 'listen = \"127.0.0.1:9\"' > other.toml; pd setup --config other.toml </dev/null 2>&1 || true",
    );
    assert_contains_all(
        &output,
        &["--config is for the server at http://127.0.0.1:9/, but you are connected to"],
    );
}

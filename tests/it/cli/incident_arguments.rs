//! Tests the arguments that the incident commands share, and the errors for wrong ones. These tests use a real server.

use pd_kit::office::{assert_contains_all, status};

use super::grammar::office_with_incidents;
use crate::support::LIMIT;

#[test]
fn misspelled_priority_or_urgency_is_reported_with_the_valid_values() {
    let office = office_with_incidents(3);
    for line in ["priority 3 P9", "priority P9 3", "list --priority P9", "page bob help --priority P9"] {
        assert_eq!(
            office.run_with_exit_code(5, &format!("pd {line}")),
            "error: unknown priority `P9`\nhint: use one of P1, P2, P3, P4, P5\n",
            "{line}"
        );
    }
    assert_contains_all(&office.run_with_exit_code(2, "pd urgency 3 medium"), &["invalid urgency `medium`"]);
    assert_contains_all(&office.run_with_exit_code(5, "pd priority P1 nokey"), &["incident nokey not found"]);
}

#[test]
fn snooze_explains_its_limit_and_a_number_without_a_unit() {
    let office = office_with_incidents(2);
    for end in ["--for 9d", "9d", "--until 9d"] {
        let error = office.run_with_exit_code(1, &format!("pd snooze 1 {end}"));
        assert!(error.contains("at most 7 days") && !error.contains("seconds"), "{end}: {error}");
    }
    assert_contains_all(&office.run("pd snooze 1 7d"), &["snoozed #1"]);
    assert_contains_all(
        &office.run("pd snooze 1 2"),
        &["treating `2` as another incident", "write `2m`", "snoozed #1", "snoozed #2"],
    );
    for unambiguous in ["1 2 --for 1h", "1 2 1h", "1 '#2'", "2"] {
        assert!(!office.run(&format!("pd snooze {unambiguous}")).contains("treating"), "{unambiguous}");
    }
}

#[test]
fn assign_takes_users_after_the_incidents() {
    let office = office_with_incidents(2);
    assert_contains_all(&office.run("pd assign 1 dan"), &["assigned #1 alert 1. to dan"]);
    let assignees = |number: u32| {
        office.run(&format!("pd show {number} --jq '[.assignments[].assignee.summary] | sort | join(\" \")'"))
    };
    office.run("pd assign 1 2 carol dan");
    assert_eq!([assignees(1), assignees(2)], ["carol dan\n", "carol dan\n"]);
    assert_contains_all(
        &office.run_with_exit_code(5, "pd assign 1 nobody bob"),
        &["user `nobody` not found"],
    );

    // Neither a number nor a dedup key is taken as a user, even if a user's name matches it.
    office.run("pd user create 'ops99 <ops@example.org>'; pd trigger 'odd key' -k bob --service shop");
    office.trigger("shop", "alert 4.");
    for line in ["1", "1 2", "1 99", "1 bob"] {
        let error = office.run_with_exit_code(2, &format!("pd assign {line}"));
        assert_contains_all(&error, &["no assignee specified", "--to USER"]);
    }
    assert_eq!(assignees(1), "carol dan\n");
}

#[test]
fn message_option_gives_the_text_of_a_note_update_or_page() {
    let office = office_with_incidents(1);
    office.run("pd note 1 -m 'a fuse'; echo 'from a pipe' | pd note 1 -m -; pd update -m 'fix is out' 1");
    assert_contains_all(&office.run("pd log 1"), &[": a fuse", ": from a pipe", ": fix is out"]);
    assert_contains_all(&office.run("pd page dan -m 'need a hand'"), &["opened #2 need a hand"]);
    for command in ["note 1", "update 1", "page dan"] {
        let error = office.run_with_exit_code(2, &format!("pd {command} -m two words"));
        assert_contains_all(&error, &["quote the whole text"]);
    }
}

#[test]
fn message_option_adds_a_note_to_changed_incidents() {
    let office = office_with_incidents(1);
    for command in ["ack 1", "escalate 1"] {
        let error = office.run_with_exit_code(5, &format!("pd {command} -m two words"));
        assert_contains_all(&error, &["nothing was changed", "quote it"]);
    }
    office.run("pd ack 1 -m 'only a preview' --dry-run");
    assert_eq!(office.run("pd api /incidents/1/notes --jq '.notes | length'"), "0\n");
    assert_eq!(status(&office, 1), "triggered");

    for command in ["ack 1", "unack 1", "snooze 1 2h", "escalate 1", "assign 1 bob", "ack --all"] {
        let output = office.run(&format!("pd {command} -m 'why {command}'"));
        assert_contains_all(&output, &["added the note to #1"]);
        assert_contains_all(&office.run("pd log 1"), &[&format!(": why {command}")]);
    }
    assert_contains_all(&office.run("pd ack 1 -m again"), &["the note was not added to #1"]);
    assert_contains_all(&office.run("pd undo"), &["undid the acknowledgment"]);
}

#[test]
fn me_option_changes_only_assigned_incidents_and_reports_the_others() {
    let office = office_with_incidents(4);
    office.add_signed_in_user("dan", "");
    office.run("pd assign 1 2 --to dan; pd responder add 3 dan");
    assert_eq!(office.run("as dan pd list --me -q").lines().count(), 3);

    assert_eq!(office.run("as dan pd ack 1 --me"), "acknowledged #1 alert 1.\n");
    office.run_with_exit_code(2, "as dan pd resolve --event --me");
    assert_eq!(
        office.run("as dan pd ack --me --service shop"),
        "skipped #3: not assigned to you; to include an incident, pass its number\nacknowledged 1 incident\n"
    );
    assert_contains_all(&office.run("as dan pd resolve --all --me -y"), &["resolved 2 incidents"]);
    assert_eq!([status(&office, 3), status(&office, 4)], ["triggered", "triggered"]);
}

#[test]
fn piped_live_log_uses_the_local_time_zone() {
    let office = office_with_incidents(1);
    let line = office.run(
        "TZ=Asia/Kathmandu pd log 1 --follow > followed & follower=$!
         until [ -s followed ] || [ $SECONDS -gt 60 ]; do sleep 0.1; done; kill $follower; head -1 followed",
    );
    assert_contains_all(&line, &["+05:45\t#1\t"]);
}

#[test]
fn missing_note_or_responder_is_reported_without_ids_or_api_paths() {
    let office = office_with_incidents(1);
    for (line, expected) in [
        ("responder cancel 1", "nobody was asked to help with #1"),
        ("responder cancel 1 --user dan", "dan was not asked to help with #1"),
        ("note 1 text --edit nope", "`pd log 1 -o wide`"),
        ("note 1 --delete nope -y", "`pd log 1 -o wide`"),
    ] {
        assert_contains_all(&office.run_with_exit_code(5, &format!("pd {line}")), &[expected]);
    }
    assert_contains_all(
        &office.run("note=$(pd note 1 text -q); pd log 1 -o wide | grep $note"),
        &["Note by"],
    );
}

#[test]
fn dedup_key_that_two_services_share_is_never_guessed() {
    let office = office_with_incidents(0);
    let keys = ["search", "billing"].map(|service| {
        office.run(&format!("pd service create {service} --policy ops"));
        let key = office.run(&format!("pd integration add {service} events --jq .integration_key"));
        office.run(&format!("pd trigger 'disk full' -k disk --routing-key {}", key.trim()));
        office.rig.wait_until("the incident opens", LIMIT, || office.run("pd list").contains(service));
        key.trim().to_owned()
    });
    for command in ["ack", "resolve"] {
        assert_contains_all(
            &office.run_with_exit_code(2, &format!("pd {command} disk")),
            &["#1 disk full (search)", "#2 disk full (billing)", "use the incident number"],
        );
    }
    // Scripts that only read keep working.
    for command in ["show", "log", "explain", "postmortem", "open --print"] {
        let output = office.run(&format!("pd {command} disk 2>&1"));
        assert_contains_all(&output, &["2 open incidents have the dedup key `disk`; using the newest, #2"]);
    }
    let preview = office.run(&format!("pd resolve disk --dry-run --routing-key {}", keys[0]));
    assert_contains_all(&preview, &["would resolve #1"]);
    // A script that resolves after every successful run must not close the other service's incident.
    for _ in 0..2 {
        office.run(&format!("pd resolve disk --routing-key {}", keys[0]));
        assert_eq!([1, 2].map(|number| status(&office, number)), ["resolved", "triggered"]);
    }
    for (name, key) in [("disk", "typo"), ("2", &keys[0]), ("1-2", &keys[0])] {
        let error = office.run_with_exit_code(5, &format!("pd resolve {name} --routing-key {key}"));
        assert_contains_all(&error, &["not found", "for this routing key"]);
    }
    // A responder cannot see the services' keys.
    office.run("pd user create 'Ray <ray@example.org>' --role responder");
    let token = office.run("pd token create script --user ray -q");
    for (key, expected) in keys.iter().zip(["already resolved", "would resolve #2"]) {
        let line = format!("PD_TOKEN={} pd resolve disk --dry-run --routing-key {key} 2>&1", token.trim());
        assert_contains_all(&office.run(&line), &[expected]);
    }
    let warning = "#2 on billing was not triggered with PD_ROUTING_KEY";
    let previews =
        keys.map(|key| office.run(&format!("PD_ROUTING_KEY={key} pd resolve disk --dry-run 2>&1")));
    assert_eq!(previews.each_ref().map(|preview| preview.contains(warning)), [true, false], "{previews:?}");
}

#[test]
fn number_that_may_be_a_dedup_key_causes_a_warning() {
    let office = office_with_incidents(0);
    let key = office.run("pd integration add shop events --jq .integration_key");
    let routing_key = format!("--routing-key {}", key.trim());
    let output =
        office.run(&format!("pd trigger job -k 2 {routing_key} 2>&1; pd trigger backup {routing_key}"));
    assert_contains_all(&output, &["other commands take `2` as an incident number"]);
    office.rig.wait_until("the incidents open", LIMIT, || office.run("pd list").contains("backup"));
    for command in ["show 2", "ack 2", "wait 2 --for acknowledged"] {
        assert_contains_all(&office.run(&format!("pd {command} 2>&1")), &["`2` means #2, not #1"]);
    }
    assert!(!office.run("pd show '#2' 2>&1; pd show 1 2>&1").contains("warning"));
    let preview = |name: &str| office.run(&format!("pd resolve {name} --dry-run {routing_key} 2>&1"));
    assert_eq!(preview("2"), "would resolve #1 job\n");
    assert_contains_all(&preview("1"), &["`1` is not a dedup key here, so it means #1"]);
    let preview = office.run("PD_ROUTING_KEY=other pd resolve 1 --dry-run 2>&1");
    assert_contains_all(&preview, &["#1 on shop was not triggered with PD_ROUTING_KEY"]);
}

#[test]
fn resolving_by_dedup_key_warns_of_the_incidents_other_alerts() {
    let office = office_with_incidents(1);
    office.run("pd trigger 'disk full' -k disk");
    office.rig.wait_until("the incident opens", LIMIT, || office.run("pd list").contains("disk full"));
    office.run("pd merge 1 --into 2");
    let output = office.run("pd resolve disk 2>&1");
    assert_contains_all(&output, &["resolving #2 closes all of its 2 open alerts", "resolved #2"]);
}

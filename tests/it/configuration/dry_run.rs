//! Tests that `--dry-run` prints the changes that a command would make, without making them.

use std::time::Duration;

use pd_kit::office::{assert_contains_all, office};
use pd_kit::rig::http::Connection;
use pd_kit::rig::{Rig, event};
use serde_json::json;

use crate::support::command_line::{pd, run};

/// Returns a dump of everything that the commands below could change.
fn whole_state(rig: &Rig) -> Vec<String> {
    let lists = [
        "list --all -o json",
        "log 1 -o json",
        "log 2 -o json",
        "audit -o json",
        "override list primary -o json",
        "maintenance list --all -o json",
        "heartbeat list -o json",
        "calendar list -o json",
        "feed list -o json",
        "key list --jq map(del(.last_used_at))",
        "rule list -o json",
        "context list -o json",
        "drill report -o json",
    ];
    lists.iter().map(|line| pd(rig, line)).collect()
}

#[test]
fn dry_run_describes_changes_without_making_them() {
    let rig = Rig::start();
    let bob = json!({"user": {"name": "bob", "email": "bob@example.org", "time_zone": "UTC"}});
    let bob = rig.rest("POST", "/users", Some(&bob))["user"]["id"].as_str().unwrap().to_owned();
    let layer = json!({"start": "2026-01-01T00:00:00Z", "rotation_virtual_start": "2026-01-01T00:00:00Z",
        "rotation_turn_length_seconds": 86_400, "users": [{"user": {"id": bob, "type": "user_reference"}}]});
    let schedule = json!({"schedule": {"name": "primary", "time_zone": "UTC", "schedule_layers": [layer]}});
    rig.rest("POST", "/schedules", Some(&schedule));
    let cover = pd(&rig, "override create primary --user bob --start 24h --for 1h -q");
    let window = pd(&rig, "maintenance create upgrade --if 'source == \"x\"' --for 1h -q");
    pd(&rig, "heartbeat create backup --service default --period 1d");
    pd(&rig, "rule add flood --if 'source == \"x\"' --drop");
    for key in ["one", "two"] {
        assert_eq!(rig.trigger(key).status, 202);
    }
    rig.wait_until("both incidents are open", Duration::from_secs(40), || {
        pd(&rig, "list -q").lines().count() == 2
    });
    // Acknowledge both incidents. Otherwise they would keep paging, and their timelines would change during the
    // test.
    pd(&rig, "ack 1 2");
    pd(&rig, "responder add 2 me");
    pd(&rig, "subscribe 2 --user bob");
    rig.wait_until_idle();
    let note = pd(&rig, "note 1 hello -q");
    let note = note.trim();
    let nothing = "BEGIN:VCALENDAR\r\nVERSION:2.0\r\nPRODID:x\r\nEND:VCALENDAR\r\n";
    std::fs::write(rig.home().join("away.ics"), nothing).unwrap();
    let calendar = pd(&rig, "calendar import away.ics --name holidays --user bob -q");
    pd(&rig, "feed create --user bob");
    let feed = pd(&rig, "feed list -q");
    let before = whole_state(&rig);

    let cover = cover.trim();
    let window = window.trim();
    let calendar = calendar.trim();
    let feed = feed.trim();
    let would = |line: &str, expected: &str| {
        let stdout = pd(&rig, &format!("{line} --dry-run"));
        assert!(stdout.starts_with(expected), "{line}: {stdout}");
    };
    would("trigger 'disk full'", "would trigger disk full");
    would("merge 2 --into 1", "would merge #2 into #1 ");
    would("note 1 again", "would add a note to #1 ");
    would(&format!("note 1 again --edit {note}"), "would edit a note on #1 ");
    would(&format!("note 1 --delete {note}"), "would delete a note on #1 ");
    would("link 1 https://wiki.example.org", "would add link https://wiki.example.org to #1 ");
    would("update 1 'we look at it'", "would post a status update on #1 ");
    would("subscribe 1 --user bob", "would subscribe bob to #1 ");
    would("subscribe 2 --user bob --remove", "would unsubscribe bob from #2 ");
    would("responder add 1 --user bob", "would ask bob to help with #1 ");
    would("responder join 2", "would accept the responder request for #2 ");
    would("responder decline 2", "would decline the responder request for #2 ");
    would("responder cancel 2", "would cancel all pending responder requests ");
    would(
        "override create primary --user bob --start 48h --for 1h",
        "would put bob on call in primary from ",
    );
    would(
        &format!("override delete primary {cover}"),
        &format!("would delete override {cover} from primary"),
    );
    would(
        "maintenance create move --service default --for 1h",
        "would create a maintenance window for default",
    );
    would(
        &format!("maintenance end {window}"),
        &format!("would end the maintenance window upgrade ({window})"),
    );
    would(
        &format!("maintenance delete {window}"),
        &format!("would delete the maintenance window upgrade ({window})"),
    );
    would("heartbeat create collector --service default --period 1m", "would create the heartbeat collector");
    would("heartbeat delete backup", "would delete the heartbeat backup");
    would("calendar import away.ics --name away --user bob", "would create the calendar away");
    would(&format!("calendar delete {calendar}"), "would delete the calendar holidays");
    would("feed create --user bob", "would create a feed showing the shifts for bob");
    would(&format!("feed delete {feed}"), &format!("would delete the feed {feed}"));
    would("key create ci --read", "would create the token ci");
    would("rule add second --drop --first", "second\t");
    would("context add lab --url http://127.0.0.1:1", "would add lab to ");
    would("drill run provider --channel webhook --for 5s", "would run provider for 5s");
    let (stdout, _, code) = run(&rig, "rule remove flood --dry-run");
    assert_eq!(
        (stdout.as_str(), code),
        ("", 0),
        "a dry run that removes the only rule should print an empty list"
    );
    for (line, what) in [
        ("merge 2 --into 77", "incident 77 not found"),
        ("calendar delete P1A2B3C", "P1A2B3C"),
        ("feed delete P1A2B3C", "P1A2B3C"),
        ("maintenance end P1A2B3C", "P1A2B3C"),
        ("maintenance delete P1A2B3C", "P1A2B3C"),
    ] {
        let (_, stderr, code) = run(&rig, &format!("{line} --dry-run"));
        assert!(
            code == 5 && stderr.contains(what),
            "a dry run should fail if the named object does not exist: {line}: {stderr}"
        );
    }
    let (_, stderr, code) = run(&rig, "feed create");
    assert!(code == 2 && stderr.contains("<--user <USER>|--schedule <SCHEDULE>|--board <TEAM>>"), "{stderr}");
    let event: serde_json::Value =
        serde_json::from_str(&pd(&rig, "trigger x -k y --dry-run -o json")).unwrap();
    assert_eq!((event["payload"]["summary"].as_str(), event["dedup_key"].as_str()), (Some("x"), Some("y")));
    for (now, before) in whole_state(&rig).iter().zip(&before) {
        assert_eq!(now, before);
    }
}

#[test]
fn dry_run_fails_with_the_real_error() {
    let office = office();
    office.add_signed_in_user("olga", "--role observer");
    office.trigger("shop", "disk full");
    for line in [
        "pd override create primary --user bob --start '3d ago' --for 1h",
        "pd webhook create nonsense",
        "pd trigger down --routing-key 00000000000000000000000000000000",
        "as olga pd page bob help",
        "as olga pd update 1 fixed",
        "as olga pd service delete shop --yes",
    ] {
        let dry_run = office.run(&format!("{line} --dry-run || echo exit $?"));
        assert!(dry_run.contains("error: "), "{line}: {dry_run}");
        assert_eq!(dry_run, office.run(&format!("{line} || echo exit $?")), "{line}");
    }
}

#[test]
fn dry_run_says_when_nothing_would_change() {
    let office = office();
    office.trigger("shop", "disk full");
    office.trigger("shop", "disk slow");
    for command in [
        "assign 1 carol",
        "urgency low 1",
        "priority P1 1",
        "rename 1 storage",
        "lead 1 dan",
        "bridge 1 https://meet.example.org/a",
        "responder add 1 bob",
        "subscribe 1 --user dan",
        "subscribe 1 --user dan --remove",
        "subscribe --service shop --user bob",
        "user set bob --zone Asia/Tokyo --shift-notices no",
        "user set bob --email robert@example.org",
        "user set bob --phone +491511234567",
    ] {
        let before = office.run(&format!("pd {command} --dry-run"));
        assert!(before.contains("would ") && !before.contains("nothing"), "{command}: {before}");
        office.run(&format!("pd {command}"));
        let after = office.run(&format!("pd {command} --dry-run"));
        assert!(after.contains("nothing changed") && !after.contains("would "), "{command}: {after}");
    }
    assert_eq!(
        office.run("pd assign 1 2 carol --dry-run"),
        "#1 storage: already assigned to carol; nothing changed\n\
         would assign #2 disk slow to carol\n  would page carol (email carol@example.org)\n"
    );
}

#[test]
fn dry_run_names_paged_and_unreachable_users() {
    let office = office();
    office.trigger("shop", "disk full");
    let commands = ["assign 1 dan", "escalate 1", "page dan help", "responder add 1 dan", "lead 1 dan"];
    for command in commands {
        let output = office.run(&format!("pd {command} --dry-run"));
        assert!(output.ends_with("\n  would page dan (email dan@example.org)\n"), "{command}: {output}");
    }
    office.run("pd user contact remove dan email");
    for command in commands.into_iter().chain(["subscribe 1 --user dan"]) {
        let output = office.run(&format!("pd {command} --dry-run"));
        assert!(
            output.contains("cannot notify dan") && !output.contains("would page dan"),
            "{command}: {output}"
        );
    }
    assert_contains_all(&office.run("pd ack 1; pd unack 1 --dry-run"), &["\n  would page "]);
    office.run("pd subscribe 1 --user dan; pd service disable shop");
    assert_contains_all(&office.run("pd update 1 fixed --dry-run"), &["cannot notify dan"]);
    assert_contains_all(&office.run("pd trigger down --service shop --dry-run"), &["no incident would open"]);
}

#[test]
fn dry_run_of_an_api_request_returns_no_secret_and_stores_nothing() {
    let rig = Rig::start();
    let dry_run = |path: &str, body: serde_json::Value| {
        rig.request("POST", &format!("/dry_run{path}"), Some(body.to_string().as_bytes())).unwrap()
    };
    let token = dry_run("/tokens", json!({"token": {"label": "ci"}}));
    let nobody = json!({"users": [], "unreachable_users": [], "team_channels": []});
    assert_eq!(token.json(), json!({"dry_run": {"unchanged": false, "paged": nobody}}));
    assert_eq!(dry_run("/v2/enqueue", event(&rig.context().routing_key, "trigger", "disk")).status, 204);
    assert_eq!(dry_run("/no_such_path", json!({})).status, 404);
    let anonymous =
        Connection::open(&rig.context().address).unwrap().request("GET", "/dry_run/users", "", None);
    assert_eq!(anonymous.unwrap().status, 401);
    rig.wait_until_idle();
    assert_eq!((rig.list("/tokens", "tokens").len(), rig.list("/incidents", "incidents").len()), (1, 0));
}

#[test]
fn dry_run_reports_the_parts_that_would_fail() {
    let office = office();
    office.add_signed_in_user("carol", "");
    office.trigger("shop", "disk full");
    office.trigger("shop", "disk slow");
    office.run("pd ack 1 2; as carol pd resolve 2");
    assert_contains_all(&office.run("pd ack 1 -m again --dry-run"), &["the note would not be added to #1"]);
    assert_contains_all(
        &office.run_with_exit_code(7, "pd undo --dry-run"),
        &["#2 would be left unchanged: carol"],
    );
    office.run_with_exit_code(7, "pd undo");

    let schedule = office.run("pd schedule show primary --jq .id");
    let unknown =
        json!({"user": {"id": "P000000"}, "start": "2090-01-01T00:00:00Z", "end": "2090-01-02T00:00:00Z"});
    let path = format!("/dry_run/schedules/{}/overrides", schedule.trim());
    let outcome = office.rig.rest("POST", &path, Some(&json!({"overrides": [unknown]})));
    assert_contains_all(
        &outcome["dry_run"]["errors"].to_string(),
        &["override 1 would be rejected", "P000000"],
    );
}

#[test]
fn dry_run_field_in_a_batch_item_previews_the_whole_batch() {
    let office = office();
    office.trigger("shop", "disk full");
    let batch = json!({"incidents": [{"id": "1", "status": "resolved", "dry_run": true}]});
    assert_eq!(office.rig.rest("PUT", "/incidents", Some(&batch))["dry_run"]["unchanged"], false);
    assert_contains_all(&office.run("pd list"), &["triggered"]);
}

//! Tests setting up pd, both with individual commands and with the interactive `pd setup`.

use pd_kit::mocks::http::Server;
use pd_kit::office::assert_contains_all;
use pd_kit::rig::screen::Screen;
use serde_json::{Value, json};

use crate::support::LIMIT;
use crate::support::server::{incident, start};
use crate::support::shell::{run, run_expecting};

const USERS: &str = "for it in eve bob cleo; do pd user create $it@example.org; done";

#[test]
fn dry_run_prints_equivalent_config_without_applying_it() {
    let by_commands = start();
    let by_files = start();
    for command in [
        "user create 'Eve <eve@example.org>' --phone '+49 30 23125001' --zone berlin",
        "user create bob@example.org",
        "user contact add bob SMS '+49 30 23125002'",
        "user rule add bob sms --after 5m",
        "team create ops eve,bob",
        "schedule create primary --weekly eve,bob --at 'monday 09:00' --team ops",
        "schedule layer add primary nights --daily bob,eve --days fri-mon --hours 22-6",
        "policy create ops primary eve,bob --wait 10m",
        "service create shop --policy ops --urgency low",
    ] {
        let export = "pd export | sed -E '/^start =/d; s/[0-9a-f]{32}//'";
        let before = run(&by_commands, export);
        let lines = run(
            &by_commands,
            &format!("pd {command} --dry-run 2>/dev/null | sed -n '/^# Equivalent configuration/,$p'"),
        );
        assert_eq!(run(&by_commands, export), before, "{command}");
        run(&by_commands, &format!("pd {command}"));
        run(&by_files, &format!("pd apply -f - <<'END'\n{lines}\nEND"));
        assert_ne!(run(&by_commands, export), before, "{command}");
        assert_eq!(run(&by_commands, export), run(&by_files, export), "{command}");
    }
    for (incomplete, missing) in [
        ("user contact add bob", "<TYPE>"),
        ("team create", "<NAME>"),
        ("forward create shop URL", "<URL>"),
        ("forward create shop pagerduty", "--key-file"),
    ] {
        assert_contains_all(
            &run_expecting(&by_commands, 2, &format!("pd {incomplete}")),
            &["not provided", missing],
        );
    }
    assert_contains_all(
        &run(&by_commands, "PD_TEST_COMPLETION_MS=60000 COMPLETE=fish pd -- pd policy create second ''"),
        &["primary", "bob@example.org"],
    );
    for duplicate in
        ["user create EVE@example.org", "schedule create Primary --daily bob", "policy create ops bob"]
    {
        assert_contains_all(&run_expecting(&by_commands, 2, &format!("pd {duplicate}")), &["already exists"]);
    }
    run(
        &by_commands,
        "pd user rule remove bob sms --after 5m; pd user contact remove bob sms; pd schedule layer remove primary nights",
    );
    run(&by_commands, "! pd export | grep 'nights\\|23125002'");
}

#[test]
fn manager_can_create_schedules_but_not_users() {
    let rig = start();
    let as_bob = format!(
        "export PD_TOKEN={}",
        run(&rig, &format!("{USERS} > /dev/null 2>&1; pd key create own --user bob -q"))
    );
    run(
        &rig,
        &format!(
            "{as_bob} pd schedule create primary --daily me,eve; pd user contact add me email b@example.com"
        ),
    );
    let users =
        r#"{"configuration": {"users": [{"email": "bob@example.org", "name": "bob", "role": "owner"}]}}"#;
    assert_eq!(rig.request("POST", "/configuration/on_call", Some(users.as_bytes())).unwrap().status, 400);
    assert_contains_all(
        &run(&rig, &format!("{as_bob} ! pd user create dan@example.org")),
        &["this needs the admin role; you are a manager"],
    );
}

#[test]
fn working_day_shifts_can_be_swapped() {
    let rig = start();
    // 2041 begins on a Tuesday.
    run(
        &rig,
        &format!(
            "{USERS}; pd schedule create desk --working-days eve,bob,cleo --every 2 --at 2041-01-01T09:00 --zone UTC"
        ),
    );
    let shifts = || {
        run(
            &rig,
            "pd schedule show desk --since 2041-01-01T09:00 --days 15 | grep ^final | cut -f 2,4 | sed -E 's/2041-01-(..)T09[^[:space:]]*[[:space:]]/\\1 /' | xargs",
        )
    };
    assert_eq!(shifts(), "01 eve 03 bob 07 cleo 09 eve 11 bob 15 cleo\n");
    run(&rig, "pd override swap desk --user bob --on 2041-01-05 --with cleo");
    assert_eq!(shifts(), "01 eve 03 cleo 07 bob 09 eve 11 bob 15 cleo\n");
    assert_contains_all(&run(&rig, "! pd override swap desk --with bob"), &["has no shift"]);
}

#[test]
fn interactive_setup_delivers_test_notification() {
    let rig = start();
    let phone = Server::start();
    let mut screen = Screen::run_pd(&rig, 140, 200, &["setup"], &[]);
    for (question, answer) in [
        ("1. What", ""),
        ("2. What", "Mars"),
        ("unknown time zone", "Europe/Berlin"),
        ("3. What", "Eve <eve@example.org>"),
        ("4. How", &phone.url()),
        ("5. Who", "bob@example.org,"),
        ("6. How", ""),
        ("7. When", ""),
        ("8. How", "10m"),
        ("9. What", "shop"),
        ("10. Where", "Prometheus"),
        ("Protect the team", ""),
        ("Apply this plan?", "y"),
        ("Invite bob@example.org now?", "y"),
    ] {
        screen.wait_for_text(question);
        screen.type_keys(&format!("{answer}\n"));
    }
    assert_eq!(screen.exit_code(), Some(0), "{}", screen.text());
    screen.wait_for_text("to protect it: pd team set ops --default-role responder");
    screen.wait_for_text("share this link only with bob@example.org");
    let messages = phone.wait_for(1, LIMIT);
    let before = messages.len();
    let message = String::from_utf8_lossy(&messages[0].body);
    // The printed verification command works unchanged, even though the CLI's token does not belong to Eve.
    let code = &message.split_once("pd user verify ").unwrap().1[..6];
    let verify_command = screen
        .text()
        .lines()
        .find_map(|line| Some(line[line.find("pd user verify")?..].replace("CODE", code)));
    assert_contains_all(&run(&rig, &verify_command.unwrap()), &["verified"]);
    assert_contains_all(
        &run(&rig, "pd integration show shop monitoring; pd trigger 'it works' --service shop"),
        &["webhook_configs"],
    );
    assert_contains_all(
        &String::from_utf8_lossy(&phone.wait_for(before + 1, LIMIT)[before].body),
        &["it works"],
    );
}

#[test]
fn setup_enables_alert_grouping_as_described_in_its_plan() {
    let rig = start();
    let phone = Server::start();
    let answers =
        format!("\nUTC\neve@example.org\n{}\nBob <bob@example.org>\n\n\n\nshop\nalertmanager", phone.url());
    let output = run(&rig, &format!("echo '{answers}' | pd setup"));
    assert_contains_all(
        &output,
        &[
            "rotates weekly",
            "new users get the manager role by default",
            "if nobody acknowledges within 15m",
            "one incident",
            "warning: Bob cannot be reached yet",
            "pd user invite bob@example.org",
        ],
    );
    assert!(!output.contains("[["), "{output}");
    let key = run(&rig, "pd service show shop --jq '.integrations[0].integration_key'");
    let alert = |host: usize| {
        let labels = json!({"alertname": if host < 300 { "DiskFull" } else { "Down" }, "instance": format!("host-{host}")});
        json!({"status": "firing", "labels": labels, "fingerprint": format!("{host:016x}")})
    };
    let body = json!({"version": "4", "status": "firing", "groupKey": "all", "alerts": (0..301).map(alert).collect::<Vec<_>>()});
    let path = format!("/integration/{}/enqueue", key.trim());
    assert_eq!(rig.request("POST", &path, Some(body.to_string().as_bytes())).unwrap().status, 202);
    assert_eq!(incident(&rig, 2)["alert_counts"]["all"], 1);
    assert_eq!(incident(&rig, 1)["alert_counts"]["all"], 300);
}

#[test]
fn service_created_by_setup_uses_low_urgency_only_for_info_alerts() {
    let rig = start();
    let phone = Server::start();
    let answers = format!("\nUTC\neve@example.org\n{}\n\n\n\n\nshop\nopsgenie", phone.url());
    let output = run(&rig, &format!("echo '{answers}' | pd setup"));
    assert_contains_all(&output, &["severity info", "low urgency"]);
    let key = run(&rig, "pd service show shop --jq '.integrations[0].integration_key'");
    let key = key.trim();
    let mut number = 0;
    let mut urgency = |path: &str, body: Value| {
        assert_eq!(rig.request("POST", path, Some(body.to_string().as_bytes())).unwrap().status, 202);
        number += 1;
        incident(&rig, number)["urgency"].take()
    };
    let event = |title: &str, severity: Value| {
        let payload = json!({"summary": title, "source": "host", "severity": severity});
        json!({"routing_key": key, "event_action": "trigger", "payload": payload})
    };
    assert_eq!(urgency("/v2/enqueue", event("quiet", json!("info"))), "low");
    for (priority, title, expected) in [("P5", "quiet", "low"), ("P4", "loud", "high")] {
        let alert = json!({"message": title, "priority": priority});
        assert_eq!(urgency(&format!("/v2/alerts?apiKey={key}"), alert), expected, "{priority}");
    }
    for severity in [Value::Null, json!("purple"), json!("warning"), json!("critical")] {
        assert_eq!(urgency("/v2/enqueue", event("loud", severity.clone())), "high", "{severity}");
    }
    let received = |title: &str| {
        phone.requests().iter().any(|request| String::from_utf8_lossy(&request.body).contains(title))
    };
    rig.wait_until("the page reaches the phone", LIMIT, || received("loud"));
    assert!(!received("quiet"));
    run(&rig, &output[output.find("pd rule remove").unwrap()..].lines().take(1).collect::<String>());
    assert_eq!(urgency("/v2/enqueue", event("quiet", json!("warning"))), "low");
}

#[test]
fn cron_heartbeat_is_due_at_next_run_plus_grace_period() {
    let rig = start();
    run(
        &rig,
        "pd heartbeat create yearly --service default --cron '0 6 1 jul *' --zone Europe/Berlin --grace 10s",
    );
    let heartbeat = || rig.list("/heartbeats", "heartbeats").remove(0);
    rig.get(&format!("/heartbeat/{}", heartbeat()["key"].as_str().unwrap()));
    rig.wait_until("the heartbeat is up", LIMIT, || heartbeat()["status"] == "up");
    assert_contains_all(heartbeat()["due_at"].as_str().unwrap(), &["-07-01T04:00:10Z"]);
    assert_contains_all(
        &run(
            &rig,
            "pd export | pd apply -f -; ! pd heartbeat create x --service default --cron '0 25 * * *'",
        ),
        &["nothing to do", "such as"],
    );
}

#[test]
fn setup_protects_the_team_on_request() {
    let rig = start();
    let phone = Server::start();
    let answers = format!("\nUTC\neve@example.org\n{}\n\n\n\n\nshop\nwebhook", phone.url());
    let setup = format!("echo '{answers}' | pd setup --team-default-role observer");
    assert_contains_all(&run(&rig, &format!("{setup} --dry-run")), &["team ops will be protected"]);
    assert_contains_all(&run(&rig, &setup), &["protected team ops"]);
    assert_eq!(run(&rig, "pd team show ops --jq .default_role"), "observer\n");
}

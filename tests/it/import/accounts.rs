//! Tests importing accounts from Opsgenie and Grafana OnCall.

use std::collections::BTreeSet;

use pd_kit::mocks::accounts::{Size, Source, grafana, opsgenie, pagerduty};
use pd_kit::office::assert_contains_all;
use pd_kit::rig::Rig;
use serde_json::{Value, json};

use crate::support::LIMIT;
use crate::support::server::{incident, start};
use crate::support::shell::{run, run_expecting};

const SIZE: Size = Size { users: 105, schedules: 4, services: 3 };
const EXIT_PARTIAL: i32 = 7;
const SCHEDULES_MATCH: &str = "match in 4 of 4 schedules";

fn import(kind: &str, source: &Source, extra_args: &str) -> String {
    format!("echo secret | pd import {kind} --from {} --from-token-file - {extra_args}", source.url)
}

fn exported(rig: &Rig, kind: &str, name: &str) -> Value {
    rig.get("/configuration").json()["configuration"][kind]
        .as_array()
        .unwrap()
        .iter()
        .find(|object| object["name"] == name)
        .unwrap()
        .clone()
}

fn post(rig: &Rig, path: &str, body: &Value) -> u16 {
    rig.request("POST", path, Some(body.to_string().as_bytes())).unwrap().status
}

#[test]
fn opsgenie_import_preserves_integration_keys_and_routing() {
    let rig = start();
    let source = opsgenie::serve(opsgenie::account(SIZE));
    let key = |n| format!("01234567-89ab-cdef-0123-456789abcde{n}");
    run(
        &rig,
        &format!(
            "printf 'API 0 = {}\napi 1 = {}\napi 2 = {}\nDefault API = {}' > keys; pd rule add mine --if false --drop",
            key(0),
            key(1),
            key(2),
            key(3)
        ),
    );
    let command = import("opsgenie", &source, "--keys keys");
    let routing = [
        "routing matches for 1 of the last 2 alerts",
        "1 alert from `api 1`, such as `db-1`: user3@example.org in the source, policy `Not routed` with high urgency in pd",
    ];
    let planned = run_expecting(&rig, EXIT_PARTIAL, &format!("{command} --dry-run"));
    assert_contains_all(&planned, &routing);
    assert_contains_all(&planned, &[SCHEDULES_MATCH]);
    assert!(!planned.contains("unsupported field"), "{planned}");
    assert_eq!(rig.list("/users", "users").len(), 1);
    assert_contains_all(
        &run_expecting(&rig, EXIT_PARTIAL, &command),
        &[SCHEDULES_MATCH, "Opsgenie mobile app", "END after", "`team 1 / pattern`"],
    );
    assert_contains_all(
        &run_expecting(&rig, EXIT_PARTIAL, &command),
        &[SCHEDULES_MATCH, "nothing to do", "\n0 overrides created"],
    );
    let levels = json!([
        {"delay": "5m", "targets": [{"schedule": "schedule 0"}, {"schedule": "schedule 0 / 2"}]},
        {"delay": "10m", "targets": [{"user": "user1@example.org"}]},
        {"delay": "20m", "targets": [{"user": "user0@example.org"}]},
    ]);
    assert_eq!(exported(&rig, "escalation_policies", "escalation 0")["levels"], levels);
    assert_contains_all(
        &run(&rig, "pd user show user104; pd rule list; pd heartbeat list"),
        &["after 3 min: phone +49 3023100104", "mine", "backup"],
    );
    let cases = [
        (0, json!({"message": "plain"}), "team 0", false),
        (0, json!({"message": "bad", "priority": "P2"}), "team 0 / urgent", false),
        (0, json!({"message": "LAB is down"}), "team 0", true),
        (0, json!({"message": "tried", "priority": "P1", "tags": ["test"]}), "team 0 / urgent", true),
        // This alert matches a route that cannot be imported. The team's default route notifies no one and would
        // catch the alert instead, so the import skips the default route as well.
        (1, json!({"message": "db-1"}), "team 1", false),
        (2, json!({"message": "in maintenance"}), "team 2", true),
        (
            0,
            json!({"message": "own key", "responders": [{"type": "team", "name": "team 1"}]}),
            "team 0",
            false,
        ),
        (
            3,
            json!({"message": "by id", "priority": "P1", "responders": [{"type": "team", "id": "t0"}]}),
            "team 0 / urgent",
            false,
        ),
        // The maintenance window applies only to the team's own integration.
        (
            3,
            json!({"message": "by name", "responders": [{"type": "team", "name": "team 2"}]}),
            "team 2",
            false,
        ),
    ];
    for (number, (team, alert, service, is_held)) in (1..).zip(cases) {
        assert_eq!(post(&rig, &format!("/v2/alerts?apiKey={}", key(team)), &alert), 202);
        let opened = incident(&rig, number);
        assert_eq!(
            (&opened["service"]["summary"], opened["hold"].is_object()),
            (&json!(service), is_held),
            "{alert}"
        );
    }
}

#[test]
fn error_says_where_rejected_api_key_came_from() {
    let rig = start();
    let source = opsgenie::serve(opsgenie::account(SIZE));
    let command = format!("pd import opsgenie --from {}", source.url);
    for (script, origin) in [
        (format!("OPSGENIE_TOKEN=wrong {command}"), "in OPSGENIE_TOKEN"),
        (format!("echo wrong | {command} --from-token-file -"), "in --from-token-file"),
    ] {
        let output = run_expecting(&rig, 4, &script);
        assert_contains_all(&output, &["rejected the API key", origin]);
        assert!(!output.contains("PD_TOKEN"), "{output}");
    }
}

#[test]
fn interrupted_import_resumes_without_repeating_requests() {
    let rig = start();
    let source = opsgenie::serve(opsgenie::account(SIZE));
    source.traffic.lock().unwrap().breaks_after = Some(150);
    assert_contains_all(
        &run(&rig, &format!("! {}", import("opsgenie", &source, "--retry 5s"))),
        &["run the same command again to resume the import"],
    );
    assert_eq!(rig.list("/users", "users").len(), 1);
    source.traffic.lock().unwrap().breaks_after = None;
    assert_contains_all(
        &run_expecting(&rig, EXIT_PARTIAL, &import("opsgenie", &source, "")),
        &["150 responses", SCHEDULES_MATCH, "need a new key"],
    );
    let served = source.traffic.lock().unwrap().served.clone();
    assert_eq!(BTreeSet::from_iter(&served).len(), served.len());
    assert_eq!(
        run(&rig, "find . -path '*/import/*'"),
        "",
        "the import should not leave files with contact data behind"
    );
}

#[test]
fn interrupted_pagerduty_import_resumes() {
    let account = start();
    let rig = start();
    run_expecting(&account, EXIT_PARTIAL, &import("opsgenie", &opsgenie::serve(opsgenie::account(SIZE)), ""));
    let source = pagerduty::serve(&account);
    source.traffic.lock().unwrap().breaks_after = Some(12);
    assert_contains_all(
        &run(&rig, &format!("! {}", import("pagerduty", &source, "--retry 5s"))),
        &["run the same command again to resume the import"],
    );
    source.traffic.lock().unwrap().breaks_after = None;
    assert_contains_all(
        &run(&rig, &import("pagerduty", &source, "")),
        &["12 responses", "match in 7 of 7 schedules"],
    );
    let served = source.traffic.lock().unwrap().served.clone();
    assert_eq!(BTreeSet::from_iter(&served).len(), served.len());
}

#[test]
fn import_verification_detects_later_schedule_changes() {
    let rig = start();
    let source = opsgenie::serve(opsgenie::account(SIZE));
    assert_contains_all(
        &run_expecting(&rig, EXIT_PARTIAL, &import("opsgenie", &source, "--to oncall")),
        &[SCHEDULES_MATCH],
    );
    assert_contains_all(
        &run_expecting(&rig, 2, &import("opsgenie", &source, "--to oncall")),
        &["is not empty"],
    );
    run(&rig, "pd apply -f oncall");
    let finish = import("opsgenie", &source, "--finish");
    assert_contains_all(&run_expecting(&rig, EXIT_PARTIAL, &finish), &[SCHEDULES_MATCH]);
    run(
        &rig,
        "sed s/user8@/user99@/ oncall/schedules.toml > edited; mv edited oncall/schedules.toml; pd apply -f oncall; pd override create 'schedule 0' --user user50 --for 2h",
    );
    assert_contains_all(
        &run_expecting(&rig, EXIT_PARTIAL, &finish),
        &[
            "2 of 4",
            "exists only in pd",
            "user8@example.org in the source, user99@example.org in pd; CAUSE UNKNOWN",
        ],
    );
}

#[test]
fn terraform_output_uses_references_and_escaped_names() {
    let mut account = opsgenie::account(SIZE);
    account.get_mut("/v2/teams/t2").unwrap()["data"]["name"] = json!("24/7 \"${var.x}\"");
    let rig = start();
    let source = opsgenie::serve(account);
    run_expecting(&rig, EXIT_PARTIAL, &import("opsgenie", &source, "--to terraform"));
    let main = run(&rig, "cat terraform/main.tf terraform/heartbeats.toml");
    assert_contains_all(
        &main,
        &[
            r#""pagerduty_team" "_24_7_var_x""#,
            r#"name = "24/7 \"$${var.x}\"""#,
            "id = pagerduty_schedule.schedule_0_2.id",
            "start_day_of_week = 5",
            "start_delay_in_minutes = 3",
        ],
    );
    assert!(!main.contains("= null"));
}

#[test]
fn grafana_oncall_import_preserves_integration_url_paths() {
    let rig = start();
    let source = grafana::serve(SIZE);
    let tables = format!(
        "CREATE TABLE user_management_user AS
           SELECT 3 id, 'U3' public_primary_key, 'User3@example.org' email, 'Third' name, '+493023125003' _verified_phone_number, 1 is_active;
         CREATE TABLE alerts_alertreceivechannel AS SELECT 1 id, '{}' token, 1 allow_source_based_resolving;
         CREATE TABLE alerts_escalationchain AS SELECT 1 id, 'C2' public_primary_key;
         CREATE TABLE alerts_escalationpolicy AS SELECT 1 id, 1 escalation_chain_id, 5 \"order\", 20 step;
         CREATE TABLE alerts_escalationpolicy_notify_to_users_queue AS SELECT 1 escalationpolicy_id, 3 user_id;
         CREATE TABLE heartbeat_integrationheartbeat AS SELECT 1 alert_receive_channel_id, 600 timeout_seconds;",
        grafana::key(0)
    );
    rusqlite::Connection::open(rig.home().join("oncall.db")).unwrap().execute_batch(&tables).unwrap();
    let command = import("grafana-oncall", &source, "--database oncall.db");
    assert_contains_all(
        &run_expecting(&rig, EXIT_PARTIAL, &command),
        &[
            SCHEDULES_MATCH,
            "routing matches for 2 of the last 2 alerts",
            "paged only by email",
            "add layers to these schedules): `schedule 3`\n",
        ],
    );
    assert_contains_all(
        &run_expecting(&rig, EXIT_PARTIAL, &command),
        &[SCHEDULES_MATCH, "nothing to do", "\n0 overrides created"],
    );
    assert_contains_all(
        &run(&rig, "pd user show Third; pd policy show 'chain 0'"),
        &["high urgency, after 5 min: phone", "U0, U1; escalates after 15 min", "repeats 5 times"],
    );
    assert_eq!(exported(&rig, "heartbeats", "hook 0")["period"], "10m");
    let levels = &exported(&rig, "escalation_policies", "chain 2")["levels"];
    assert_eq!(
        levels[12]["targets"],
        json!([{"user": "user3@example.org"}]),
        "the escalation step that the API omits should be imported from the database"
    );
    let path = format!("/integrations/v1/formatted_webhook/{}/", grafana::key(0));
    assert_eq!(
        post(&rig, &path, &json!({"alert_uid": "a", "title": "billing is down", "state": "alerting"})),
        200
    );
    assert_eq!(incident(&rig, 1)["service"]["summary"], "hook 0 / route 1");
    assert_eq!(post(&rig, &path, &json!({"alert_uid": "a", "title": "billing", "state": "OK"})), 200);
    // Send two alerts with the same message. Neither is treated as a recovery.
    let generic_path = format!("/integrations/v1/webhook/{}/", grafana::key(1));
    for (number, status) in [(2, "open"), (3, "closed")] {
        assert_eq!(post(&rig, &generic_path, &json!({"message": "door", "status": status})), 200);
        assert_eq!(incident(&rig, number)["status"], "triggered");
    }
    assert_eq!(rig.get(&format!("{path}heartbeat/")).status, 200);
    rig.wait_until("the incident is resolved and the heartbeat is up", LIMIT, || {
        incident(&rig, 1)["status"] == "resolved"
            && rig.list("/heartbeats", "heartbeats")[0]["status"] == "up"
    });
}

#[test]
fn imported_email_integration_keeps_its_address() {
    let from = start();
    let to = start();
    let email = json!({"name": "mail", "type": "email", "settings": {"integration_email": "db@example.org"}});
    from.apply(
        &json!({"services": [{"name": "db", "escalation_policy": "default", "integrations": [email]}]}),
    );
    run_expecting(
        &to,
        EXIT_PARTIAL,
        &format!("PAGERDUTY_TOKEN={} pd import pagerduty --from {}", from.context().token, from.url()),
    );
    assert_eq!(
        exported(&to, "services", "db")["integrations"][0]["settings"]["integration_email"],
        "db@example.org"
    );
}

#[test]
fn grafana_cloud_import_sends_grafana_url_header() {
    let rig = start();
    let engine = pd_kit::mocks::http::Server::start();
    engine.reply_with(pd_kit::mocks::http::Reply::Status(403));
    let command =
        format!("echo glsa_x | pd import grafana-oncall --from {} --from-token-file -", engine.url());
    assert_contains_all(&run_expecting(&rig, 4, &command), &["--grafana-url"]);
    let error = run_expecting(&rig, 4, &format!("{command} --grafana-url https://acme.grafana.example"));
    assert!(!error.contains("--grafana-url"), "{error}");
    assert_eq!(engine.requests().last().unwrap().header("x-grafana-url"), "https://acme.grafana.example/");
}

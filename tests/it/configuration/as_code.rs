//! Tests configuration as code and account imports against real servers.

use std::fs;
use std::time::Duration;

use pd_base::clock::{Clock as _, SystemClock};
use pd_kit::office::assert_contains_all;
use pd_kit::rig::Rig;
use serde_json::{Value, json};

const FILE: &str = r#"
[[users]]
email = "ann@example.org"
name = "Ann"

[[users]]
email = "bob@example.org"
name = "Bob"
contact_methods = [{ type = "webhook", label = "Chat", address = "https://chat.example.org/x" }]
notification_rules = [{ urgency = "high", contact_method = "Chat", delay = "2m" }]

[[teams]]
name = "web"
description = "the front"
members = [{ user = "bob@example.org", role = "responder" }, { user = "ann@example.org" }]

[[teams]]
name = "db"

[[schedules]]
name = "primary"
time_zone = "America/New_York"
teams = ["web"]

[[schedules.layers]]
name = "Weekly"
users = ["ann@example.org", "bob@example.org"]
rotation_start = 2026-01-05T09:00:00
turn = "7d"

[[schedules.layers]]
name = "Nights"
users = ["bob@example.org", "ann@example.org", "bob@example.org"]
rotation_start = 2026-01-05T21:30:00
turn = "36h"
restrictions = [{ start = "22:00", duration = "8h" }, { day = "sat", start = "12:00", duration = "1d" }]

[[escalation_policies]]
name = "web"
num_loops = 1
teams = ["db", "web"]
levels = [
    { delay = "10m", targets = [{ schedule = "primary" }], round_robin = true },
    { delay = "20m", targets = [{ user = "ann@example.org" }] },
]

[[services]]
name = "api"
escalation_policy = "web"
urgency = "severity_based"
integrations = [{ name = "Prometheus", key = "00112233445566778899aabbccddeeff" }]

[[maintenance_windows]]
description = "upgrade"
services = ["api"]
weekly = { time_zone = "Europe/Berlin", days = ["sunday"], start = "03:00", duration = "2h" }
"#;

/// Runs `pd`, checks its exit code, and returns its stdout followed by its stderr.
fn pd(rig: &Rig, args: &[&str], code: i32) -> String {
    let output = rig.pd(args);
    let text =
        format!("{}{}", String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    assert_eq!(output.status.code(), Some(code), "{args:?}: {text}");
    text
}

fn schedule(rig: &Rig, range: &str) -> Value {
    let id = rig.list("/schedules?query=primary", "schedules")[0]["id"].as_str().unwrap().to_owned();
    rig.rest("GET", &format!("/schedules/{id}{range}"), None)["schedule"].clone()
}

#[test]
fn config_file_can_be_planned_applied_and_exported() {
    let rig = Rig::start();
    let path = rig.home().join("oncall.toml");
    fs::write(&path, FILE).unwrap();
    let file = path.to_str().unwrap();
    let text = pd(&rig, &["apply", "-f", file, "--dry-run"], 0);
    assert_contains_all(
        &text,
        &["+ user ann@example.org", "+ schedule primary", "+ service api", "to remove (dry run)"],
    );
    assert_contains_all(&pd(&rig, &["apply", "-f", file], 0), &["8 created, 0 changed, 0 removed"]);
    assert_contains_all(&pd(&rig, &["apply", "-f", file], 0), &["nothing to do"]);
    pd(&rig, &["apply", "-f", file, "--error-unchanged"], 3);

    let exported = pd(&rig, &["export"], 0);
    assert_contains_all(
        &exported,
        &[
            "    { user = \"ann@example.org\", role = \"manager\" },\n    { user = \"bob@example.org\", role = \"responder\" },\n",
            "teams = [\"db\", \"web\"]",
            "[[schedules.layers]]",
            "rotation_start = \"2026-01-05T09:00:00-05:00\"",
            "turn = \"7d\"",
        ],
    );
    fs::write(&path, &exported).unwrap();
    assert_contains_all(&pd(&rig, &["apply", "-f", file], 0), &["nothing to do"]);
    let as_json = pd(&rig, &["export", "-o", "json"], 0);
    let other = rig.home().join("oncall.json");
    fs::write(&other, as_json).unwrap();
    assert_contains_all(&pd(&rig, &["apply", "-f", other.to_str().unwrap()], 0), &["nothing to do"]);

    fs::write(&path, FILE.replace("\"ann@example.org\", \"bob@example.org\"]", "\"bob@example.org\"]"))
        .unwrap();
    let plan = pd(&rig, &["apply", "-f", file, "--dry-run", "-o", "json"], 0);
    let plan: Value = serde_json::from_str(&plan).unwrap();
    assert_eq!(plan["changes"][0]["fields"][0]["path"], "layers[\"Weekly\"].users", "{plan}");
    assert_eq!((&plan["effects"][0]["from"], &plan["effects"][0]["to"]), (&json!("Ann"), &json!("Bob")));

    fs::write(&path, FILE.replace("\"web\"\nurgency", "\"nowhere\"\nurgency")).unwrap();
    assert_contains_all(
        &pd(&rig, &["apply", "-f", file], 1),
        &["oncall.toml: services[\"api\"]: escalation_policy: escalation policy `nowhere` not found"],
    );
    // Without a terminal, `--prune` cannot prompt for confirmation, so it fails.
    fs::write(&path, FILE).unwrap();
    let fewer = FILE.split("[[maintenance_windows]]").next().unwrap().to_owned() + "\n";
    fs::write(&path, "maintenance_windows = []\n".to_owned() + &fewer).unwrap();
    assert_contains_all(
        &pd(&rig, &["apply", "-f", file], 0),
        &["would be removed by --prune", "maintenance window upgrade"],
    );
    let unconfirmed = rig.pd(&["apply", "-f", file, "--prune"]);
    assert_ne!(unconfirmed.status.code(), Some(0));
}

#[test]
fn imported_account_has_same_shifts_as_source() {
    let source = Rig::start();
    let target = Rig::start();
    let path = source.home().join("oncall.toml");
    fs::write(&path, FILE).unwrap();
    pd(&source, &["apply", "-f", path.to_str().unwrap()], 0);
    for (from, length) in [("3d", "9h"), ("40d", "2d")] {
        pd(
            &source,
            &["override", "create", "primary", "--user", "ann@example.org", "--start", from, "--for", length],
            0,
        );
    }
    let token = target.home().join("key.txt");
    fs::write(&token, &source.context().token).unwrap();
    let import = |more: &[&str], code: i32| {
        let from = source.url();
        let mut args =
            vec!["import", "pagerduty", "--from", &from, "--from-token-file", token.to_str().unwrap()];
        args.extend(more);
        pd(&target, &args, code)
    };
    assert_contains_all(&import(&["--dry-run"], 0), &["+ user ann@example.org", "to remove (dry run)"]);
    assert_contains_all(&import(&[], 0), &["2 overrides created"]);
    let ids = target.home().join("ids.csv");
    let repeated = import(&["--ids", ids.to_str().unwrap()], 0);
    assert_contains_all(&repeated, &["nothing to do", "0 overrides created, 2 already existed"]);
    let ids = fs::read_to_string(ids).unwrap();
    let id_of = |rig: &Rig| schedule(rig, "")["id"].as_str().unwrap().to_owned();
    assert_contains_all(
        &ids,
        &[
            "type,name,old_id,new_id\n",
            "\nuser,ann@example.org,P",
            "\nservice,",
            &format!(",{},{}\n", id_of(&source), id_of(&target)),
        ],
    );

    let now = SystemClock::new().now();
    let until = now.plus(Duration::from_secs(90 * 24 * 60 * 60));
    let range = format!("?since={}&until={}&time_zone=UTC", now.to_iso(), until.to_iso());
    let shifts = |rig: &Rig| -> Vec<String> {
        let shown = schedule(rig, &range);
        let shift =
            |entry: &Value| format!("{} {} {}", entry["start"], entry["end"], entry["user"]["summary"]);
        shown["final_schedule"]["rendered_schedule_entries"].as_array().unwrap().iter().map(shift).collect()
    };
    let source_shifts = shifts(&source);
    assert!(source_shifts.len() > 50, "{source_shifts:?}");
    assert_eq!(shifts(&target), source_shifts);
    let keys = |rig: &Rig| {
        let service = rig.list("/services?query=api&include[]=integrations", "services");
        service[0]["integrations"][0]["integration_key"].as_str().unwrap().to_owned()
    };
    assert_eq!(keys(&target), "00112233445566778899aabbccddeeff");
    assert_eq!(keys(&source), keys(&target));
    let teams = |rig: &Rig| -> Vec<Value> {
        let whole = pd(rig, &["export", "--only", "teams,schedules,escalation_policies", "-o", "json"], 0);
        let whole: Value = serde_json::from_str(&whole).unwrap();
        let primary = |kind: &str| {
            let with_teams =
                whole[kind].as_array().unwrap().iter().filter(|object| object["teams"] != json!([]));
            with_teams.map(|object| json!([object["name"], object["teams"]])).collect::<Value>()
        };
        vec![whole["teams"].clone(), primary("schedules"), primary("escalation_policies")]
    };
    let imported = teams(&target);
    assert_eq!(imported, teams(&source));
    assert_eq!(
        imported[0][1]["members"][1],
        json!({"user": "bob@example.org", "role": "responder"}),
        "{imported:?}"
    );
    assert_eq!(imported[1..], [json!([["primary", ["web"]]]), json!([["web", ["db", "web"]]])]);
    let other = target.home().join("account.json");
    import(&["--save", other.to_str().unwrap()], 0);
    assert_contains_all(&pd(&target, &["apply", "-f", other.to_str().unwrap()], 0), &["nothing to do"]);
}

const CATALOG: &str = r#"
teams = [{ name = "app", parent = "web" }, { name = "web" }]
tags = [{ label = "prod", teams = ["app"], escalation_policies = ["default"] }]
business_services = [{ name = "Checkout", team = "app", depends_on = [{ service = "api" }] }]

[[services]]
name = "api"
escalation_policy = "default"
depends_on = [{ service = "db" }]
integrations = [{ name = "Monitors", vendor = "datadog" }]

[[services.orchestration.sets]]
id = "start"
rules = [{ conditions = [{ expression = "event.source == 'lab'" }], actions = { priority = "P5" } }]

[[services]]
name = "db"
escalation_policy = "default"
"#;

#[test]
fn business_services_tags_and_orchestrations_are_managed_as_code() {
    let rig = Rig::start();
    let path = rig.home().join("catalog.toml");
    let apply = |text: &str| {
        fs::write(&path, text).unwrap();
        pd(&rig, &["apply", "-f", path.to_str().unwrap(), "--yes"], 0)
    };
    assert_contains_all(&apply(CATALOG), &["+ business service Checkout", "+ tag prod"]);
    assert_contains_all(&apply(CATALOG), &["nothing to do"]);
    let exported = pd(&rig, &["export"], 0);
    assert_contains_all(
        &exported,
        &["parent = \"web\"", "vendor = \"Datadog\"", "actions = { priority = \"P5\" }"],
    );
    assert_contains_all(&apply(&exported), &["nothing to do"]);

    assert_contains_all(
        &pd(&rig, &["service", "show", "api"], 0),
        &["Depends on\n  db\n", "Used by\n  Checkout (business service)", "active, 1 rule"],
    );
    assert_contains_all(&pd(&rig, &["business-service", "list"], 0), &["Checkout", "app"]);
    assert_contains_all(
        &pd(&rig, &["business-service", "show", "checkout"], 0),
        &["team app", "Depends on\n  api"],
    );

    let service = rig.list("/services?query=db", "services").remove(0);
    let bridge = json!({"conference_url": "https://meet.example.org/1"});
    let incident =
        json!({"incident": {"title": "down", "service": {"id": service["id"]}, "conference_bridge": bridge}});
    let incident = rig.rest("POST", "/incidents", Some(&incident))["incident"].take();
    assert_contains_all(
        &pd(&rig, &["show", incident["id"].as_str().unwrap()], 0),
        &["bridge: https://meet.example.org/1"],
    );

    let switched_off = r#"services = [{ name = "api", escalation_policy = "default", orchestration = { disabled = true } }]"#;
    apply(switched_off);
    assert_contains_all(&pd(&rig, &["export"], 0), &["disabled = true", "actions = { priority = \"P5\" }"]);

    let swapped = r#"teams = [{ name = "web", parent = "app" }, { name = "app" }]"#;
    assert_contains_all(&apply(swapped), &["2 changed"]);
    let cleared = r#"services = [{ name = "api", escalation_policy = "default", depends_on = [], orchestration = {} }]"#;
    assert_contains_all(&apply(cleared), &["depends_on: service db", "orchestration"]);
    fs::write(&path, "teams = []\ntags = []\nbusiness_services = []").unwrap();
    assert_contains_all(
        &pd(&rig, &["apply", "-f", path.to_str().unwrap(), "--prune", "--yes"], 0),
        &["4 removed"],
    );
}

#[test]
fn objects_that_share_a_description_keep_their_ids() {
    let rig = Rig::start();
    let path = rig.home().join("same.toml");
    let apply = |days: &[u8], options: &[&str]| {
        let objects = days.iter().map(|day| {
            format!(
                "[[maintenance_windows]]\ndescription = 'upgrade'\nservices = ['default']\n\
                 start = '2099-01-0{day}T01:00:00Z'\nend = '2099-01-0{day}T02:00:00Z'\n\
                 [[webhook_subscriptions]]\ndescription = 'tickets'\nurl = 'https://tickets.example.org/{day}'\nactive = false\n"
            )
        });
        fs::write(&path, objects.collect::<String>()).unwrap();
        pd(&rig, &[&["apply", "-f", path.to_str().unwrap()], options].concat(), 0)
    };
    let objects =
        || ["maintenance_windows", "webhook_subscriptions"].map(|kind| rig.list(&format!("/{kind}"), kind));
    apply(&[1, 2, 3], &[]);
    let created = objects();
    for days in [[1, 2, 3], [3, 2, 1]] {
        apply(&days, &[]);
        assert_eq!(objects(), created, "{days:?}");
    }
    for (kept, removed) in [([2, 3], 1), ([1, 3], 2), ([1, 2], 3)] {
        let plan = apply(&kept, &["--prune", "--dry-run"]);
        assert!(plan.contains("0 to change, 2 to remove"), "{plan}");
        assert!(plan.contains(&format!("2099-01-0{removed}T01:00")), "{plan}");
    }
    apply(&[3, 1], &["--prune", "--yes"]);
    for (left, created) in objects().iter().zip(&created) {
        assert!(left.len() == 2 && left.iter().all(|object| created.contains(object)), "{left:?}");
    }
}

//! `pd store` and `pd serve`, run as an operator does.

use std::os::unix::fs::FileExt as _;
use std::time::Duration;

use pd_kit::cluster::{Datacenter, shared};
use pd_kit::rig::Rig;
use serde_json::Value;

/// How long an incident may take to appear.
const INCIDENT_TIMEOUT: Duration = Duration::from_secs(60);

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// Runs a command that must fail, and returns its error.
fn failing_output(rig: &Rig, arguments: &[&str], code: i32) -> String {
    let output = rig.pd(arguments);
    let said = text(&output.stdout) + &text(&output.stderr);
    assert_eq!(output.status.code(), Some(code), "pd {arguments:?}: {said}");
    said
}

/// Sends a trigger, and returns the number of its incident.
fn open_incident(rig: &Rig, key: &str) -> u64 {
    assert_eq!(rig.trigger(key).status, 202, "{}", rig.output());
    let mut number = None;
    rig.wait_until("the incident", INCIDENT_TIMEOUT, || {
        number =
            open_incidents(rig).into_iter().find(|(_, title)| title.contains(key)).map(|(number, _)| number);
        number.is_some()
    });
    number.unwrap()
}

/// Numbers and titles of the open incidents.
fn open_incidents(rig: &Rig) -> Vec<(u64, String)> {
    let incidents = rig.list("/incidents?statuses[]=triggered", "incidents").into_iter();
    incidents
        .map(|incident| {
            (incident["incident_number"].as_u64().unwrap(), incident["title"].as_str().unwrap().to_owned())
        })
        .collect()
}

fn run_checks(rig: &Rig, arguments: &[&str]) -> Vec<Value> {
    serde_json::from_str(&rig.ok(arguments)).unwrap()
}

fn find_check<'a>(checks: &'a [Value], name: &str) -> &'a Value {
    checks.iter().find(|check| check["check"] == name).unwrap_or_else(|| panic!("no {name} in {checks:?}"))
}

#[test]
fn files_are_checked_moved_and_served() {
    let mut rig = Rig::start();
    assert_eq!(open_incident(&rig, "first"), 1);
    let data = rig.data().to_str().unwrap().to_owned();
    let running = run_checks(&rig, &["store", "check", "--data", &data, "-o", "json"]);
    assert!(running.iter().all(|check| check["verdict"] == "ok" || check["check"] == "room"), "{running:?}");
    assert!(find_check(&running, "file")["bytes"].as_u64().unwrap() > 0);
    assert!(find_check(&running, "room")["free_bytes"].as_u64().unwrap() > 0);
    let copy = ["store", "copy", "sqlite:pd.db", "sqlite:next.db", "--data", &data];
    assert!(failing_output(&rig, &copy, 1).contains("in use"));
    assert_eq!(rig.term(), Some(0));

    let said = rig.ok(&["store", "init", "sqlite:pd.db"]);
    assert!(said.contains("a file"), "{said}");
    let said = rig.ok(&copy);
    assert!(said.contains("moved") && said.contains("next.db"), "{said}");
    let refused = rig.try_up().unwrap_err();
    assert!(refused.contains("was moved to") && refused.contains("next.db"), "{refused}");
    rig.configure("[store]\ndefault = \"sqlite:next.db\"\n");
    rig.up();
    assert_eq!(open_incidents(&rig).len(), 1);
    assert_eq!(open_incident(&rig, "second"), 2);
    assert_eq!(rig.term(), Some(0));

    // Overwrites a page in the middle of the file.
    let file = std::fs::File::options().write(true).open(rig.data().join("next.db")).unwrap();
    file.write_all_at(&[0xff; 20_000], 20_000).unwrap();
    let output = rig.pd(&["store", "check", "sqlite:next.db", "--data", &data]);
    let said = text(&output.stdout);
    assert_eq!(output.status.code(), Some(1), "{said}");
    assert!(said.contains("integrity\tbad"), "{said}");
}

#[test]
fn an_installation_is_moved_to_a_cluster_and_back() {
    let Some(cluster) = shared() else { return };
    let url = cluster.url(&cluster.keyspace_name(), Datacenter::One);
    let mut rig = Rig::start();
    assert_eq!(open_incident(&rig, "first"), 1);
    assert_eq!(rig.term(), Some(0));
    let data = rig.data().to_str().unwrap().to_owned();

    let said = failing_output(&rig, &["store", "check", &url], 1);
    assert!(said.contains("pd store init"), "{said}");
    let said = rig.ok(&["store", "init", &url, "--replication", "dc1=2,dc2=2,dc3=1"]);
    assert!(said.contains("created the keyspace (dc1 2, dc2 2, dc3 1)"), "{said}");
    let said = rig.ok(&["store", "init", &url]);
    assert!(said.contains("already complete"), "{said}");
    let said = failing_output(&rig, &["store", "init", &url, "--replication", "dc1=1"], 1);
    assert!(said.contains("nothing was changed"), "{said}");

    // Other tests change the schema meanwhile, and nodes of a busy machine may be slow to agree and to answer.
    let check = ["store", "check", &url, "-o", "json"];
    let mut found: Vec<Value> = Vec::new();
    rig.wait_until("all is well", INCIDENT_TIMEOUT * 3, || {
        let output = rig.pd(&check);
        found = serde_json::from_slice(&output.stdout).unwrap_or_default();
        output.status.success()
    });
    assert_eq!(found.iter().filter(|check| check["check"] == "node").count(), 5, "{found:?}");
    assert_eq!(find_check(&found, "margin")["margin"], 2);
    assert_eq!(find_check(&found, "node")["commitlog_sync"], "batch");
    assert_eq!(find_check(&found, "node")["paxos_variant"], "v2");
    assert!(find_check(&found, "append")["median_ms"].as_f64().unwrap() > 0.0);
    assert_eq!(find_check(&found, "schema")["verdict"], "ok");
    assert!(
        find_check(&found, "skew")["skew_ms"].is_i64() && find_check(&found, "clock")["ahead_ms"].is_i64()
    );

    rig.ok(&["store", "copy", "sqlite:pd.db", &url, "--data", &data]);
    let refused = rig.try_up().unwrap_err();
    assert!(refused.contains("was moved to cassandra://"), "{refused}");
    rig.configure(&format!("[store]\ndefault = \"{url}\"\n"));
    rig.up();
    rig.wait_until("what was open", INCIDENT_TIMEOUT, || open_incidents(&rig).len() == 1);
    assert_eq!(open_incident(&rig, "second"), 2, "numbers go on");
    assert_eq!(rig.term(), Some(0));

    let back = ["store", "copy", &url, "sqlite:back.db", "--data", &data];
    let said = failing_output(&rig, &back, 1);
    assert!(said.contains("within the last minute"), "{said}");
    rig.ok(&[&back[..], &["--force"]].concat());
    let refused = rig.try_up().unwrap_err();
    assert!(refused.contains("was moved to sqlite:"), "{refused}");
    let said = failing_output(&rig, &["store", "check", &url], 1);
    assert!(said.contains("was moved to"), "{said}");
    rig.configure("[store]\ndefault = \"sqlite:back.db\"\n");
    rig.up();
    assert_eq!(open_incidents(&rig).len(), 2);
    assert_eq!(open_incident(&rig, "third"), 3);
}

//! `pd resolve KEY` while the server is down. Its incident is looked up only once the server is back.

use std::time::Duration;

use pd_kit::rig::Rig;
use serde_json::Value;

/// Starts a server on which the services `default` and `billing` both group their alerts.
pub(super) fn start() -> Rig {
    let mut rig = Rig::prepare("");
    rig.control_clock();
    rig.up();
    rig.keep_address();
    rig.ok(&["service", "create", "billing", "--policy", "default"]);
    for service in ["default", "billing"] {
        rig.ok(&["service", "set", service, "--group-by", "class", "--group-within", "1h"]);
    }
    rig
}

/// Triggers an alert from another machine, so that the queue is not sent.
pub(super) fn trigger(rig: &Rig, service: &str, key: &str) {
    let mut command = rig.command();
    command.env("XDG_STATE_HOME", rig.home().join("elsewhere"));
    let output = command.args(["trigger", key, "-k", key, "--class", "disk", "--service", service]).output();
    assert!(output.unwrap().status.success());
}

fn queue_resolve(rig: &mut Rig, key: &str) {
    rig.kill9();
    let queued = rig.command().args(["resolve", key, "--no-background"]).output().unwrap();
    assert_eq!(queued.status.code(), Some(8), "{queued:?}");
    rig.up();
}

/// Returns a command that triggers `backup` on `billing`, but cannot send the queued events that need a token.
fn trigger_billing_without_token(rig: &Rig) -> String {
    let services = rig.list("/services?query=billing&include[]=integrations", "services");
    let key = services[0]["integrations"][0]["integration_key"].as_str().unwrap();
    format!("PD_TOKEN=expired pd trigger again -k backup --routing-key {key} --no-background")
}

fn make_queue_stale(rig: &Rig) {
    let files =
        std::fs::read_dir(rig.home().join("state/pd/spool")).unwrap().map(|file| file.unwrap().path());
    for path in files.filter(|path| path.extension().is_some_and(|extension| extension == "json")) {
        let mut entry: Value = serde_json::from_slice(&std::fs::read(&path).unwrap()).unwrap();
        entry["spooled_at"] = (entry["spooled_at"].as_i64().unwrap() - 25 * 60 * 60 * 1000).into();
        std::fs::write(path, entry.to_string()).unwrap();
    }
}

/// Sends the queue, and returns what the command reported.
fn flush(rig: &Rig) -> String {
    let output = rig.pd(&["spool", "flush"]);
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stderr).unwrap()
}

pub(super) fn firing_alerts(rig: &Rig, key: &str) -> String {
    let filter = r#"[.alerts[] | select(.status == "triggered") | .alert_key] | join(" ")"#;
    rig.ok(&["show", key, "--jq", filter]).trim().to_owned()
}

/// Returns the statuses of all incidents, oldest first.
pub(super) fn statuses(rig: &Rig) -> Vec<String> {
    let incidents = rig.list("/incidents?date_range=all&wait_for_events=true", "incidents");
    incidents.iter().map(|incident| incident["status"].as_str().unwrap().to_owned()).collect()
}

#[test]
fn queued_resolve_closes_only_its_own_alert_in_a_group() {
    for service in ["default", "billing"] {
        let mut rig = start();
        trigger(&rig, service, "db-1");
        trigger(&rig, service, "db-2");
        assert_eq!(firing_alerts(&rig, "db-1"), "db-1 db-2");
        queue_resolve(&mut rig, "db-1");

        let report = flush(&rig);
        assert_eq!(firing_alerts(&rig, "db-1"), "db-2", "{service}");
        assert_eq!(report.contains("closed its alert in #1 on billing"), service == "billing", "{report}");
    }
}

#[test]
fn queued_resolve_leaves_an_alert_that_another_service_triggered_later() {
    let mut rig = start();
    queue_resolve(&mut rig, "backup");
    rig.advance_clock(Duration::from_secs(2));
    trigger(&rig, "billing", "backup");

    assert_eq!(flush(&rig), "sent 1 event from the spool\n");
    assert_eq!(firing_alerts(&rig, "backup"), "backup");
}

#[test]
fn queued_resolve_leaves_an_alert_that_another_machine_triggered_again() {
    for (service, commands) in [
        ("default", "pd resolve backup"),
        ("default", "pd resolve --event backup"),
        ("default", "pd trigger earlier -k backup --no-background || pd resolve --event backup"),
        ("billing", "pd resolve backup"),
        ("billing", "pd resolve --event backup --service billing"),
        ("billing", "pd trigger earlier -k backup --service billing --no-background || pd resolve backup"),
    ] {
        let mut rig = start();
        trigger(&rig, service, "backup");
        rig.kill9();
        assert_eq!(rig.shell(&format!("{commands} --no-background")).status.code(), Some(8));
        rig.up();
        rig.advance_clock(Duration::from_secs(2));
        trigger(&rig, service, "backup");

        flush(&rig);
        assert_eq!(statuses(&rig), ["triggered"], "{service}: {commands}");
    }
}

#[test]
fn problem_that_returns_on_another_machine_pages_when_the_queued_resolve_arrives() {
    for (service, commands) in [
        ("default", "pd resolve --event backup"),
        ("default", "pd resolve backup"),
        ("billing", "pd resolve backup"),
        (
            "default",
            "pd resolve --event backup --no-background || pd trigger earlier -k backup --no-background \
             || pd resolve --event backup",
        ),
    ] {
        let mut rig = start();
        trigger(&rig, service, "backup");
        rig.ok(&["ack", "backup"]);
        rig.kill9();
        assert_eq!(rig.shell(&format!("{commands} --no-background")).status.code(), Some(8));
        rig.up();
        trigger(&rig, service, "backup");
        assert_eq!(statuses(&rig), ["acknowledged"]);

        flush(&rig);
        assert_eq!(statuses(&rig), ["triggered"], "{service}: {commands}");
        let log = rig.ok(&["log", "1"]);
        assert!(log.contains("the problem had ended and then returned"), "{log}");
    }
}

#[test]
fn grouped_incident_pages_when_one_of_its_problems_returns() {
    let mut rig = start();
    trigger(&rig, "default", "db-1");
    trigger(&rig, "default", "db-2");
    rig.ok(&["ack", "db-1"]);
    rig.kill9();
    let queued =
        rig.shell("pd resolve --event db-1 --no-background || pd resolve --event db-2 --no-background");
    assert_eq!(queued.status.code(), Some(8));
    rig.up();
    trigger(&rig, "default", "db-1");

    flush(&rig);
    assert_eq!(statuses(&rig), ["triggered"]);
    assert_eq!(firing_alerts(&rig, "db-1"), "db-1");
}

#[test]
fn queued_resolve_closes_an_alert_whose_earlier_trigger_arrived_late() {
    let mut rig = start();
    rig.kill9();
    let earlier = r#"XDG_STATE_HOME="$HOME/elsewhere" pd"#;
    let queued = rig.shell(&format!(
        "{earlier} trigger full -k backup --no-background || pd resolve --event backup --no-background"
    ));
    assert_eq!(queued.status.code(), Some(8));
    rig.up();
    rig.advance_clock(Duration::from_secs(2));
    assert!(rig.shell(&format!("{earlier} spool flush")).status.success());

    flush(&rig);
    assert_eq!(statuses(&rig), ["resolved"]);
}

#[test]
fn queued_resolve_warns_if_no_incident_has_its_dedup_key() {
    let mut rig = start();
    rig.ok(&[
        "rule",
        "add",
        "rekey",
        "--set",
        "dedup_key=x-{{ dedup_key }}",
        "--service",
        "billing",
        "--yes",
    ]);
    trigger(&rig, "billing", "backup");
    queue_resolve(&mut rig, "backup");

    let report = flush(&rig);
    assert!(report.contains("no incident has the dedup key backup"), "{report}");
    assert_eq!(statuses(&rig), ["triggered"]);
}

#[test]
fn resolve_with_no_background_starts_no_sender_for_earlier_events() {
    let mut rig = start();
    rig.kill9();
    let queue = rig.shell(
        "unset PD_NO_BACKGROUND
        pd resolve --event one --no-background || pd resolve two --no-background || pd spool",
    );

    let listing = [queue.stdout, queue.stderr].map(|text| String::from_utf8(text).unwrap()).concat();
    assert!(listing.contains("two") && !listing.contains("process "), "{listing}");
}

#[test]
fn queued_resolve_leaves_another_teams_alert_and_says_so() {
    let mut rig = start();
    let setup = rig.shell(
        "pd user create bob@example.org; pd policy create billing bob; pd service set billing --policy billing
        pd team create ops me; pd team create finance bob; pd policy set billing --team finance",
    );
    assert!(setup.status.success(), "{setup:?}");
    trigger(&rig, "billing", "backup");
    let preview = String::from_utf8(rig.pd(&["resolve", "backup", "--dry-run"]).stderr).unwrap();
    assert!(preview.contains("#1 on billing belongs to another team"), "{preview}");
    queue_resolve(&mut rig, "backup");

    let report = String::from_utf8(rig.pd(&["spool", "flush"]).stderr).unwrap();
    assert!(report.contains("belongs to another team"), "{report}");
    assert_eq!(firing_alerts(&rig, "backup"), "backup");
}

#[test]
fn denied_resolve_is_not_sent_again_with_another_token() {
    let mut rig = start();
    rig.ok(&["user", "create", "olga@example.org", "--role", "observer"]);
    let token = rig.ok(&["token", "create", "script", "--user", "olga", "-q"]);
    trigger(&rig, "billing", "backup");
    assert_eq!(firing_alerts(&rig, "backup"), "backup");
    queue_resolve(&mut rig, "backup");

    let denied = rig.command().env("PD_TOKEN", token.trim()).args(["spool", "flush"]).output().unwrap();
    assert!(String::from_utf8_lossy(&denied.stderr).contains("was rejected: backup"), "{denied:?}");
    assert_eq!(firing_alerts(&rig, "backup"), "backup");
}

#[test]
fn trigger_that_overtakes_a_resolve_pages_once_and_stays_open() {
    for service in ["default", "billing"] {
        let mut rig = start();
        trigger(&rig, service, "backup");
        rig.ok(&["ack", "backup"]);
        rig.kill9();
        assert_eq!(rig.shell("pd resolve backup --no-background").status.code(), Some(8));
        rig.up();
        for _ in 0..2 {
            assert!(
                rig.shell("PD_TOKEN=expired pd trigger again -k backup --no-background").status.success()
            );
        }

        flush(&rig);
        assert_eq!(statuses(&rig), ["resolved", "triggered"], "{service}");
    }
}

#[test]
fn resolve_that_waits_for_a_token_never_closes_an_alert_of_another_service() {
    let mut rig = start();
    trigger(&rig, "default", "backup");
    rig.kill9();
    let queued = rig.shell("pd resolve --event backup --service billing --no-background");
    assert_eq!(queued.status.code(), Some(8));
    rig.up();
    assert!(rig.shell("PD_TOKEN=expired pd trigger again -k backup --no-background").status.success());

    flush(&rig);
    assert_eq!(statuses(&rig), ["triggered"]);
}

#[test]
fn trigger_by_routing_key_pages_although_its_resolve_waits_for_a_token() {
    for resolve in ["--event backup --service billing", "--event backup --service BILL", "backup"] {
        let mut rig = start();
        trigger(&rig, "billing", "backup");
        rig.ok(&["ack", "backup"]);
        rig.kill9();
        assert_eq!(rig.shell(&format!("pd resolve {resolve} --no-background")).status.code(), Some(8));
        rig.up();

        let again = trigger_billing_without_token(&rig);
        for _ in 0..2 {
            assert!(rig.shell(&again).status.success());
            assert_eq!(statuses(&rig), ["resolved", "triggered"], "{resolve}");
        }
        flush(&rig);
        assert_eq!(statuses(&rig), ["resolved", "triggered"], "{resolve}");
    }
}

#[test]
fn trigger_pages_although_its_resolve_is_too_old_to_be_sent() {
    for (resolve, destination) in [("backup", ""), ("--event backup", "--service default")] {
        let mut rig = start();
        trigger(&rig, "default", "backup");
        rig.ok(&["ack", "backup"]);
        rig.kill9();
        assert_eq!(rig.shell(&format!("pd resolve {resolve} --no-background")).status.code(), Some(8));
        rig.up();
        make_queue_stale(&rig);

        for _ in 0..2 {
            let output = rig.shell(&format!("pd trigger again -k backup {destination} --no-background"));
            assert!(String::from_utf8_lossy(&output.stderr).contains("older than a day"), "{output:?}");
            assert_eq!(statuses(&rig), ["resolved", "triggered"], "{resolve}");
        }
    }
}

#[test]
fn trigger_does_not_apply_an_ambiguous_resolve_to_its_own_service() {
    let mut rig = start();
    trigger(&rig, "default", "backup");
    trigger(&rig, "billing", "backup");
    assert_eq!(statuses(&rig), ["triggered", "triggered"]);
    queue_resolve(&mut rig, "backup");

    assert!(rig.shell(&trigger_billing_without_token(&rig)).status.success());
    assert_eq!(statuses(&rig), ["resolved", "triggered"]);
}

#[test]
fn trigger_does_not_apply_another_contexts_resolve_to_its_own_service() {
    let mut rig = start();
    trigger(&rig, "billing", "backup");
    assert_eq!(statuses(&rig), ["triggered"]);
    queue_resolve(&mut rig, "backup");

    let output = rig.shell(&format!("PD_URL={} {}", rig.url(), trigger_billing_without_token(&rig)));
    assert!(String::from_utf8_lossy(&output.stderr).contains("is still queued"), "{output:?}");
    assert_eq!(statuses(&rig), ["triggered"]);
}

#[test]
fn concurrent_triggers_that_overtake_a_resolve_open_one_incident() {
    let mut rig = start();
    trigger(&rig, "billing", "backup");
    rig.kill9();
    let queued = rig.shell("pd resolve --event backup --service billing --no-background");
    assert_eq!(queued.status.code(), Some(8));
    rig.up();

    // With a copy of the queue, the second trigger starts from the same state as if it ran at the same time.
    let again = trigger_billing_without_token(&rig);
    let both =
        format!(r#"cp -r "$XDG_STATE_HOME" "$HOME/copy" && {again} && XDG_STATE_HOME="$HOME/copy" {again}"#);
    assert!(rig.shell(&both).status.success());
    assert_eq!(statuses(&rig), ["resolved", "triggered"]);
}

#[test]
fn resolve_by_service_name_warns_of_the_services_other_routing_keys() {
    let rig = start();
    rig.ok(&["integration", "add", "billing", "events", "--name", "second"]);
    for service in ["default", "billing"] {
        let output = rig.pd(&["resolve", "--event", "backup", "--service", service]);
        let warns = String::from_utf8_lossy(&output.stderr).contains("has several routing keys");
        assert_eq!(warns, service == "billing", "{output:?}");
    }
}

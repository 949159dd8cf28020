//! Tests the CLI against a mock of PagerDuty's API.

use insta::assert_snapshot;

use super::machine::Machine;
use super::mock_pagerduty::{EMAIL, MockPagerDuty, TOKEN};

/// Returns a machine with a PagerDuty context that points to the mock server.
fn pagerduty_machine(vendor: &MockPagerDuty) -> Machine {
    let machine = Machine::new();
    machine.write_config(&format!(
        "[contexts.vendor]\nurl = \"{}\"\ntoken = \"{TOKEN}\"\nfrom = \"{EMAIL}\"\nserver = \"pagerduty\"\n",
        vendor.url()
    ));
    machine
}

#[tokio::test]
async fn read_commands_fetch_data_from_pagerduty_api() {
    let vendor = MockPagerDuty::start().await;
    let machine = pagerduty_machine(&vendor);
    let list = machine.pd("list -n 250 -q").await;
    assert_eq!((list.code, list.stdout.lines().count()), (0, 250), "{}", list.stderr);
    assert_snapshot!(machine.pd("list --status triggered --service shop -n 1").await.stdout, @"#250	triggered	high	shop	trouble 250	2026-01-05T07:00:00Z");
    assert_snapshot!(machine.pd("show Q0012AAAAAAAAA").await.snapshot_text(), @r"
    #12 trouble 12
    triggered, high urgency, service shop, opened at 2026-01-05T07:00:00Z
    ID Q0012AAAAAAAAA, key key-12
    https://acme.pagerduty.com/incidents/12

    Timeline
      2026-01-05T07:00:00Z  Triggered through the API.
    = 0
    ");
    for name in ["12", "#12", "key-12", "q0012", "Q0012AAAAAAAAA"] {
        let shown = machine.pd(&format!("show {name} -q")).await;
        assert_eq!((shown.stdout.as_str(), shown.code), ("Q0012AAAAAAAAA\n", 0), "{name}: {}", shown.stderr);
    }
    assert_eq!(machine.pd("log 12").await.stdout, "2026-01-05T07:00:00Z\tTriggered through the API.\n");
    assert_snapshot!(machine.pd("oncall --user ann").await.snapshot_text(), @r"
    default	1	ann			
    = 0
    ");
    assert_eq!(machine.pd("oncall --until 2d -q").await.code, 0);
    assert_eq!(machine.pd("service list --columns name,id").await.stdout, "shop\tPSERVIC\n");
    assert_eq!(machine.pd("policy list -q").await.stdout, "PPOLICY\n");
    assert_eq!(machine.pd("open 12 --print").await.stdout, "https://acme.pagerduty.com/incidents/12\n");
}

#[tokio::test]
async fn write_commands_update_incidents_through_pagerduty_api() {
    let vendor = MockPagerDuty::start().await;
    let machine = pagerduty_machine(&vendor);
    let run_ok = async |line: &str| {
        let result = machine.pd(line).await;
        assert_eq!(result.code, 0, "{line}: {}", result.stderr);
    };
    run_ok("ack Q0012AAAAAAAAA key-14").await;
    assert_eq!((vendor.status(12), vendor.status(14)), ("acknowledged".into(), "acknowledged".into()));
    run_ok("unack Q0012AAAAAAAAA").await;
    assert_eq!(vendor.status(12), "triggered");
    run_ok("snooze 12 --for 30m").await;
    assert_eq!(vendor.status(12), "acknowledged");
    run_ok("urgency low 12").await;
    run_ok("escalate 12 --level 2").await;
    run_ok("assign 12 --to ann").await;
    run_ok("note 12 'looked at it'").await;
    assert_eq!(vendor.notes()[0]["content"], "looked at it");
    run_ok("resolve 12").await;
    assert_eq!(vendor.status(12), "resolved");
    run_ok("ack --all -y").await;
    assert_eq!(vendor.status(250), "acknowledged");
    run_ok("resolve --all -y").await;
    assert!((1..=250).all(|number| vendor.status(number) == "resolved"));
}

#[tokio::test]
async fn unsupported_features_and_missing_settings_are_explained() {
    let vendor = MockPagerDuty::start().await;
    let machine = pagerduty_machine(&vendor);
    assert_snapshot!(machine.pd("undo").await.snapshot_text(), @r"
    ! error: /undo is a pd extension that this server does not support
    ! hint: see `pd help pagerduty` for the commands that work with PagerDuty
    = 1
    ");
    let unsupported = "is a pd extension that this server does not support";
    assert!(machine.pd("list --held").await.stderr.contains(&format!("--held {unsupported}")));
    for line in
        ["status", "check", "explain 12", "feed list", "key list", "rule list", "drill list", "export"]
    {
        let result = machine.pd(line).await;
        let names_path = result.stderr.split(' ').any(|word| word.starts_with('/'));
        assert!(names_path && result.stderr.contains(unsupported), "{line}: {}", result.stderr);
    }
    assert_snapshot!(machine.pd("escalate 12").await.snapshot_text(), @r"
    ! error: PagerDuty does not report an incident's escalation level
    ! hint: choose the level with --level
    = 2
    ");
    assert_snapshot!(machine.pd("ack --all --me -y").await.snapshot_text(), @r"
    ! error: this is an account token, not a user token
    ! hint: create a user token with `pd key create LABEL --user USER`
    = 2
    ");
    let without_from =
        Machine::new().env("PD_URL", vendor.url()).env("PD_TOKEN", TOKEN).env("PD_SERVER", "pagerduty");
    assert_snapshot!(without_from.pd("ack 12").await.snapshot_text(), @r"
    ! error: #12: the From header is required
    ! hint: set PD_FROM, or `from` in the context, to a user's email address
    = 1
    ");
    let with_from = without_from.env("PD_FROM", EMAIL);
    assert_eq!(with_from.pd("ack 12 -q").await.stdout, "Q0012AAAAAAAAA\n");
    assert!(
        !vendor.requests().iter().any(|request| request.contains("/undo")),
        "no undo request should be sent to PagerDuty"
    );
    let wrong = Machine::new().env("PD_URL", vendor.url()).env("PD_SERVER", "opsgenie").pd("list").await;
    assert_eq!(wrong.code, 2, "{}", wrong.stderr);
}

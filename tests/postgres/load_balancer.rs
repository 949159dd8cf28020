//! Two servers behind a load balancer that alternates between them on every request.

use std::process::Stdio;

use pd_kit::postgres::shared;
use pd_kit::rig::Rig;
use pd_kit::rig::browser::Browser;
use pd_kit::rig::http::Connection;
use serde_json::{Value, json};

#[test]
fn changes_take_effect_on_both_servers_immediately() {
    let mut rig = Rig::prepare("");
    rig.use_two_servers(&shared().new_url());
    rig.up();
    let node = || rig.get("/status").json()["status"]["node"].take();
    assert_ne!(node(), node());
    let on_both = |path: &str, token: &str| {
        [(); 2].map(|()| {
            Connection::open(&rig.context().address)
                .unwrap()
                .request("GET", path, token, None)
                .unwrap()
                .status
        })
    };

    // Each round makes an odd number of requests, so the writes alternate between the servers.
    for round in 0..10 {
        let team = rig.rest("POST", "/teams", Some(&json!({"team": {"name": format!("team {round}")}})));
        assert_eq!(
            on_both(&format!("/teams/{}", team["team"]["id"].as_str().unwrap()), &rig.context().token),
            [200; 2]
        );
    }
    for round in 0..4 {
        let token: Value = serde_json::from_str(&rig.ok(&["key", "create", "ci", "-o", "json"])).unwrap();
        let secret = token["token"].as_str().unwrap_or_else(|| panic!("{token}"));
        assert_eq!(on_both("/services", secret), [200; 2]);
        rig.rest("DELETE", &format!("/tokens/{}", token["id"].as_str().unwrap()), None);
        assert_eq!(on_both("/services", secret), [401; 2]);

        let link =
            rig.ok(&["user", "invite", &format!("user{round}@example.org"), "--print", "--jq", ".url"]);
        assert!(link.starts_with(&rig.url()), "{link}");
        let mut browser = Browser::default();
        let invitation = browser.open(link.trim());
        browser.press(&invitation, "", &[]).shows(200, &["Page someone"]);
    }
    assert!(!rig.output().contains("00000000-0000"), "{}", rig.output());
}

#[test]
fn lookup_by_dedup_key_sees_an_event_that_the_other_server_has_just_accepted() {
    let mut rig = Rig::prepare("");
    rig.use_two_servers(&shared().new_url());
    rig.up();
    rig.ok(&["service", "create", "billing", "--policy", "default"]);
    for round in 0..10 {
        let key = format!("backup-{round}");
        rig.ok(&["trigger", "another team's alert", "-k", &key, "--service", "billing"]);
        rig.ok(&["show", &key]);
        assert_eq!(rig.trigger(&key).status, 202);
        let resolve = rig.pd(&["resolve", &key]);
        assert!(String::from_utf8_lossy(&resolve.stderr).contains("is ambiguous"), "{resolve:?}");
    }
}

#[test]
fn drill_can_be_monitored_and_stopped_through_load_balancer() {
    let mut rig = Rig::prepare("");
    rig.use_two_servers(&shared().new_url());
    rig.up();
    rig.wait_until("each server lists its peer", crate::TIMEOUT, || {
        (0..2).all(|_| rig.get("/status").json()["status"]["processes"][1].is_object())
    });
    let mut command = rig.command();
    command.env("PD_URL", rig.url()).env("PD_TOKEN", &rig.context().token).stdout(Stdio::piped());
    let drill = command.args(["drill", "run", "duplicate-input", "--for", "1m"]).spawn().unwrap();
    rig.wait_until("the drill is listed", crate::TIMEOUT, || rig.ok(&["drill", "report"]).contains("during"));
    rig.ok(&["drill", "stop"]);
    let output = drill.wait_with_output().unwrap();
    assert!(String::from_utf8_lossy(&output.stdout).contains("stopped"), "{output:?}");
}

#[test]
fn cli_command_succeeds_when_failover_lasts_longer_than_two_seconds() {
    let mut rig = Rig::prepare("");
    rig.use_two_servers(&shared().new_url());
    rig.up();
    rig.ok(&["team", "create", "before"]);
    // The first server is the active one, because it created the installation. Keep it frozen for longer than the
    // CLI's retry period.
    rig.signal(rustix::process::Signal::STOP);
    let mut command = rig.command();
    command.env("PD_URL", rig.second_url()).env("PD_TOKEN", &rig.context().token);
    let output = command.args(["team", "create", "after"]).output().unwrap();
    assert!(output.status.success(), "{output:?}");
}

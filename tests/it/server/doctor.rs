//! Tests of `pd doctor`, with and without a running server.

use pd_kit::rig::Rig;
use serde_json::{Value, json};

fn report(rig: &Rig, arguments: &[&str]) -> (Option<i32>, Value, String) {
    let output = rig.command().args([&["doctor", "-o", "json"][..], arguments].concat()).output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    (output.status.code(), serde_json::from_str(&text).unwrap(), text)
}

fn state<'a>(report: &'a Value, what: &str) -> (&'a str, &'a str) {
    let findings = report["findings"].as_array().unwrap();
    let found = findings
        .iter()
        .find(|finding| finding["what"] == what)
        .unwrap_or_else(|| panic!("no {what} in {report}"));
    (found["state"].as_str().unwrap(), found["says"].as_str().unwrap())
}

#[test]
fn doctor_passes_on_healthy_server_without_leaking_secrets() {
    let rig = Rig::start_on_terminal();
    let (code, report, text) = report(&rig, &[]);
    for what in
        ["config", "context", "spool", "server", "token", "clock", "version", "ready", "work", "store"]
    {
        assert_eq!(state(&report, what).0, "ok", "{what}: {report}");
    }
    assert_eq!(state(&report, "token").1, "belongs to ann (owner)");
    assert_eq!(state(&report, "reach").0, "ok", "{report}");
    assert_eq!(code, Some(0), "{report}");
    let context = rig.context();
    for secret in [&context.token, &context.routing_key] {
        assert!(!text.contains(secret.as_str()), "{text}");
    }
    let stdout = String::from_utf8(rig.command().arg("doctor").output().unwrap().stdout).unwrap();
    assert!(stdout.contains("ok    token") && !stdout.contains(&context.token), "{stdout}");
}

#[test]
fn doctor_suggests_fixes_for_detected_problems() {
    let mut rig = Rig::start();
    std::fs::set_permissions(
        rig.home().join("config/pd/config.toml"),
        std::os::unix::fs::PermissionsExt::from_mode(0o644),
    )
    .unwrap();
    let token = rig.home().join("wrong");
    std::fs::write(&token, "abcdefghij0123456789").unwrap();
    let (code, wrong, _) = report(&rig, &["--token-file", token.to_str().unwrap()]);
    assert_eq!((code, state(&wrong, "token").0), (Some(1), "fail"), "{wrong}");
    assert_eq!(state(&wrong, "config").0, "warn", "{wrong}");
    let todo =
        wrong["findings"].as_array().unwrap().iter().find(|finding| finding["what"] == "config").unwrap();
    assert!(todo["todo"].as_str().unwrap().starts_with("chmod 600 "), "{todo}");
    let (code, signed_out, text) = report(&rig, &["--url", &rig.url()]);
    assert_eq!((code, state(&signed_out, "token")), (Some(1), ("fail", "no token is configured")));
    assert!(!text.contains("rejected the token"), "{text}");
    // Users can be paged only on the console, and this server has no terminal. Both `pd check` and `pd doctor`
    // report that no one can be reached.
    let (_, unreached, _) = report(&rig, &[]);
    let check = rig.command().args(["check", "-o", "json"]).output().unwrap();
    let check: Value = serde_json::from_slice(&check.stdout).unwrap();
    let expected = if check["problems"] == json!(0) && check["warnings"] == json!(0) { "ok" } else { "fail" };
    assert_eq!(state(&unreached, "reach").0, expected, "{unreached} {check}");
    rig.kill9();
    let (code, down, _) = report(&rig, &["--timeout", "2s"]);
    assert_eq!((code, state(&down, "server").0), (Some(1), "fail"), "{down}");
    assert!(down["findings"].as_array().unwrap().iter().all(|finding| finding["what"] != "ready"), "{down}");
}

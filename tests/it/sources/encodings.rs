//! Tests unusual text encodings, spellings and lengths in events, command output, files and heartbeat pings.

use std::ffi::OsString;
use std::io::Write as _;
use std::os::unix::ffi::OsStringExt as _;
use std::process::{Output, Stdio};
use std::time::Duration;

use pd_kit::rig::{Rig, event};
use serde_json::{Value, json};

const SOON: Duration = Duration::from_secs(30);

/// Encodes text as Latin-1. For the letters that these tests use, the result is also valid windows-1252.
fn to_latin1(text: &str) -> Vec<u8> {
    text.chars().map(|c| u8::try_from(u32::from(c)).unwrap()).collect()
}

fn to_utf16(text: &str, little_endian: bool) -> Vec<u8> {
    text.encode_utf16()
        .flat_map(|unit| if little_endian { unit.to_le_bytes() } else { unit.to_be_bytes() })
        .collect()
}

/// Waits for the incident with this dedup key.
fn incident(rig: &Rig, key: &str) -> Value {
    let mut found = Value::Null;
    rig.wait_until(&format!("{key} is an incident"), SOON, || {
        let mut open = rig.list("/incidents", "incidents").into_iter();
        found = open.find(|incident| incident["incident_key"] == key).unwrap_or_default();
        !found.is_null()
    });
    found
}

fn run_with_stdin(rig: &Rig, arguments: &[&str], input: &[u8]) -> Output {
    let mut command = rig.command();
    command.env("PD_URL", rig.url()).env("PD_TOKEN", &rig.context().token);
    command.env("PD_ROUTING_KEY", &rig.context().routing_key).args(arguments);
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().unwrap();
    child.stdin.take().unwrap().write_all(input).unwrap();
    child.wait_with_output().unwrap()
}

fn output_text(output: &Output) -> String {
    format!("{}{}", String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr))
}

#[test]
fn events_in_common_text_encodings_are_decoded() {
    let rig = Rig::start();
    let event_json = |key: &str| {
        let mut event = event(&rig.context().routing_key, "trigger", key);
        event["payload"]["summary"] = json!("Straße 5: Kühlung ausgefallen");
        event["payload"]["custom_details"] = json!({"Gerät": "Kühler"});
        event["payload"]["severity"] = json!("Critical");
        event.to_string()
    };
    let marked = |mark: &[u8], rest: Vec<u8>| [mark, &rest].concat();
    for (key, body, assumed) in [
        ("mark", marked(b"\xef\xbb\xbf", event_json("mark").into_bytes()), "UTF-8 with a byte-order mark"),
        ("latin", to_latin1(&event_json("latin")), "windows-1252"),
        ("wide", marked(b"\xff\xfe", to_utf16(&event_json("wide"), true)), "UTF-16LE with a byte-order mark"),
        ("big", marked(b"\xfe\xff", to_utf16(&event_json("big"), false)), "UTF-16BE with a byte-order mark"),
        ("wide-bare", to_utf16(&event_json("wide-bare"), true), "UTF-16LE"),
        ("big-bare", to_utf16(&event_json("big-bare"), false), "UTF-16BE"),
    ] {
        let response = rig.request("POST", "/v2/enqueue", Some(&body)).unwrap();
        assert_eq!((response.status, &response.json()["dedup_key"]), (202, &json!(key)), "{response}");
        let incident = incident(&rig, key);
        assert_eq!(incident["title"], "Straße 5: Kühlung ausgefallen", "{key}");
        let alerts = rig.list(&format!("/incidents/{}/alerts", incident["id"].as_str().unwrap()), "alerts");
        assert_eq!(alerts[0]["body"]["details"], json!({"Gerät": "Kühler"}), "{key}");
        assert_eq!(alerts[0]["severity"], "critical", "{key}");
        let log = rig.ok(&["log", key]);
        let expected =
            format!("the body was decoded as {assumed}; 'severity' \"Critical\" was treated as critical");
        assert!(log.replace('\n', " ").contains(&expected), "{key}: {log}");
    }
    // The timeline of a well-formed event has no warnings about its format.
    assert_eq!(rig.trigger("plain").status, 202);
    incident(&rig, "plain");
    assert!(!rig.ok(&["log", "plain"]).contains("should be"));

    // Length limits apply to each field separately, in any script.
    let mut long = event(&rig.context().routing_key, "trigger", "long");
    let summary = "Ж".repeat(1_000);
    long["payload"]["summary"] = json!(summary);
    long["payload"]["source"] = json!("сервер-1");
    long["payload"]["component"] = json!("диск");
    assert_eq!(rig.post_event(&long).status, 202);
    let incident = incident(&rig, "long");
    assert_eq!(incident["title"], summary);
    let alerts = rig.list(&format!("/incidents/{}/alerts", incident["id"].as_str().unwrap()), "alerts");
    assert_eq!(alerts[0]["body"]["cef_details"]["source_component"], "диск");
    assert!(rig.ok(&["show", "long"]).contains("сервер-1"));
}

#[test]
fn any_piped_output_triggers_an_incident() {
    let rig = Rig::start();
    let long =
        format!("FAILED: backup\n{}\nno space left on device\n", "copied one more file\n".repeat(100_000));
    for (key, input, title, text) in [
        (
            "latin",
            to_latin1("Datenträger voll\nKein Speicherplatz verfügbar"),
            "Datenträger voll",
            "verfügbar",
        ),
        ("wide", to_utf16("\u{feff}Datenträger voll\r\n", true), "Datenträger voll", ""),
        ("none", Vec::new(), "Alert from db1 (no output)", ""),
        ("long", long.into_bytes(), "FAILED: backup", "no space left on device"),
        ("colour", b"\x1b[31mERROR\x1b[0m: disk full".to_vec(), "ERROR: disk full", ""),
    ] {
        let sent = run_with_stdin(&rig, &["trigger", "-", "-k", key, "--source", "db1"], &input);
        assert!(sent.status.success(), "{key}: {}", output_text(&sent));
        let incident = incident(&rig, key);
        assert_eq!(incident["title"], title);
        let alerts = rig.list(&format!("/incidents/{}/alerts", incident["id"].as_str().unwrap()), "alerts");
        let details = alerts[0]["body"]["details"]["text"].as_str().unwrap_or_default();
        assert!(
            details.ends_with(text) && details.is_empty() == text.is_empty(),
            "{key}: {} bytes",
            details.len()
        );
    }
    // Command-line arguments can also be in another encoding.
    let mut command = rig.command();
    command
        .env("PD_URL", rig.url())
        .env("PD_ROUTING_KEY", &rig.context().routing_key)
        .args(["trigger", "-k", "words", "-s", "Critical"]);
    let sent = command.arg(OsString::from_vec(to_latin1("Kühlung fällt aus"))).output().unwrap();
    assert!(sent.status.success(), "{}", output_text(&sent));
    assert_eq!(incident(&rig, "words")["title"], "Kühlung fällt aus");
    // A ping is recorded regardless of its body's encoding or length.
    let created =
        rig.ok(&["heartbeat", "create", "job", "--service", "default", "--period", "1d", "-o", "json"]);
    let key = serde_json::from_str::<Value>(&created).unwrap()["key"].as_str().unwrap().to_owned();
    let ping = |body: &[u8]| rig.request("POST", &format!("/heartbeat/{key}"), Some(body)).unwrap().status;
    let detail = || {
        let shown: Value = serde_json::from_str(&rig.ok(&["heartbeat", "list", "-o", "json"])).unwrap();
        shown[0]["last_ping"]["detail"].as_str().unwrap_or_default().to_owned()
    };
    assert_eq!(ping(&to_latin1("Größe geprüft")), 200);
    rig.wait_until("the ping's body is decoded", SOON, || detail() == "Größe geprüft");
    assert_eq!(ping(&[b"begin ", "ж".repeat(600_000).as_bytes(), b" end"].concat()), 200);
    rig.wait_until("the truncated body keeps its beginning and end", SOON, || {
        let detail = detail();
        detail.starts_with("begin ж") && detail.ends_with("ж end")
    });
}

#[test]
fn files_in_windows_encodings_are_decoded_or_rejected_with_hint() {
    let rig = Rig::start();
    let file = |name: &str, bytes: &[u8]| {
        std::fs::write(rig.home().join(name), bytes).unwrap();
        name.to_owned()
    };
    let service = "# Kühlung\n[[services]]\nname = \"Kühlung\"\nescalation_policy = \"default\"\n";
    let json = r#"{"services": [{"name": "Kühlung", "escalation_policy": "default"}]}"#;
    for (name, bytes) in [
        ("mark.toml", format!("\u{feff}{service}").into_bytes()),
        ("wide.toml", to_utf16(&format!("\u{feff}{service}"), true)),
        ("wide.json", to_utf16(&format!("\u{feff}{json}"), false)),
        ("MARK.JSON", format!("\u{feff}{json}").into_bytes()),
    ] {
        let planned = rig.ok(&["apply", "-f", &file(name, &bytes), "--dry-run"]);
        assert!(planned.contains("Kühlung"), "{name}: {planned}");
    }
    let rejected = rig.pd(&["apply", "-f", &file("latin.toml", &to_latin1(service)), "--dry-run"]);
    let hint = "line 1 is not valid UTF-8 (probably windows-1252); convert the file with: iconv -f windows-1252 -t UTF-8 latin.toml";
    assert!(
        !rejected.status.success() && output_text(&rejected).contains(hint),
        "{}",
        output_text(&rejected)
    );

    let config = "# für alle\nnode = \"pd-1\"\n";
    for (name, bytes) in [
        ("mark", format!("\u{feff}{config}").into_bytes()),
        ("wide", to_utf16(&format!("\u{feff}{config}"), true)),
    ] {
        let checked = rig.pd(&["config", "check", "--config", &file(name, &bytes)]);
        assert!(checked.status.success(), "{name}: {}", output_text(&checked));
    }
    let rejected = rig.pd(&["config", "check", "--config", &file("latin", &to_latin1(config))]);
    assert!(
        !rejected.status.success() && output_text(&rejected).contains("probably windows-1252"),
        "{}",
        output_text(&rejected)
    );
}

//! Tests the protection of secrets: file permissions, log output, link revocation, key rotation, and tokens after a
//! restore.

use std::net::{IpAddr, Ipv4Addr};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use pd_kit::mocks::http;
use pd_kit::rig::http::{Connection, Response};
use pd_kit::rig::rng::{Rng, seed};
use pd_kit::rig::{Host, Rig};
use serde_json::json;

use crate::support::fixture::SOON;

/// Returns the path of a directory and the paths of everything below it, recursively.
fn files_below(folder: &Path) -> Vec<PathBuf> {
    let mut found = vec![folder.to_owned()];
    let mut folders = vec![folder.to_owned()];
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(folder).unwrap() {
            let path = entry.unwrap().path();
            found.push(path.clone());
            if path.is_dir() {
                folders.push(path);
            }
        }
    }
    found
}

fn mode(path: &Path) -> u32 {
    std::fs::metadata(path).unwrap().permissions().mode() & 0o777
}

fn chmod(path: &Path, mode: u32) {
    std::fs::set_permissions(path, std::fs::Permissions::from_mode(mode)).unwrap();
}

fn get_without_token(rig: &Rig, path: &str) -> Response {
    Connection::open(&rig.context().address).unwrap().request("GET", path, "", None).unwrap()
}

/// Returns the path of the first incident's page, with a fresh signature.
fn page_path(rig: &Rig) -> String {
    let url = rig.rest("GET", "/incidents/1", None)["incident"]["html_url"].as_str().unwrap().to_owned();
    url[url.find("/i/").unwrap()..].to_owned()
}

#[test]
fn files_are_accessible_only_to_owner_regardless_of_umask() {
    let mut rig = Rig::prepare("");
    rig.ignore_topology();
    rig.set_host(Host {
        address: IpAddr::V4(Ipv4Addr::LOCALHOST),
        command: Box::new(|pd| {
            let mut command = Command::new("sh");
            command.args(["-c", "umask 0; exec \"$0\" \"$@\"", pd]);
            command
        }),
    });
    rig.up();
    assert_eq!(rig.trigger("a").status, 202);
    let data = rig.data().display().to_string();
    let url = rig.url();
    let token = &rig.context().token;
    let output = rig.shell(&format!(
        "umask 0; export PD_URL={url} PD_TOKEN={token}; echo {token} > token; chmod 600 token; touch old; chmod 666 old
         pd backup --data {data} copies/one; pd export > exported; pd export -o json > exported.json
         pd import pagerduty --from {url} --from-token-file token --save imported
         pd import pagerduty --from {url} --from-token-file token --save old"
    ));
    assert!(output.status.success(), "{output:?}");
    let mut files = [files_below(rig.data()), files_below(&rig.home().join("copies"))].concat();
    files.extend(["exported", "exported.json", "imported", "old"].map(|name| rig.home().join(name)));
    assert!(files.len() > 15, "{files:?}");
    for file in &files {
        assert_eq!(
            mode(file) & 0o077,
            0,
            "{} is accessible to other users: mode {:o}",
            file.display(),
            mode(file)
        );
    }

    // If other users can read a file, the server still runs, but it logs a warning with the command that fixes the
    // permissions.
    let key = rig.data().join("key");
    chmod(rig.data(), 0o755);
    chmod(&key, 0o644);
    rig.restart();
    let fixes = [format!("chmod 700 {data}"), format!("chmod 600 {}", key.display())];
    for fix in &fixes {
        rig.wait_until("the server logs a warning", SOON, || rig.output().contains(fix.as_str()));
    }
    let has_all_fixes = |text: String| fixes.iter().all(|fix| text.contains(fix.as_str()));
    rig.wait_until("`pd status` shows the warning", SOON, || has_all_fixes(rig.ok(&["status"])));
    let doctor = rig.pd(&["doctor"]);
    assert!(has_all_fixes(String::from_utf8_lossy(&doctor.stdout).into_owned()), "{doctor:?}");
    let fixed = rig.shell(&fixes.join("; "));
    assert!(fixed.status.success(), "{fixed:?}");
    rig.wait_until("the warning is gone", SOON, || !rig.ok(&["status"]).contains("chmod"));
}

#[test]
fn log_contains_no_secrets() {
    let receiver = http::Server::start();
    let mut rig = Rig::prepare("[deliver.webhook]\nallow = [\"127.0.0.0/8\"]\ntimeout = \"1s\"\n");
    rig.set_env("PD_LOG", "trace");
    rig.up();
    let text = |value: &serde_json::Value| value.as_str().unwrap().to_owned();
    let me = text(&rig.list("/users", "users")[0]["id"]);
    let service = rig.list("/services", "services")[0]["id"].clone();
    let hook = "hOoKaDdReSs0123456789";
    let method = json!({"contact_method": {
        "type": "webhook_contact_method", "label": "hook", "secret": "sEcReTtHaTsIgNs",
        "address": format!("http://{}/{hook}?k={hook}", receiver.address()),
    }});
    let method = rig.rest("POST", &format!("/users/{me}/contact_methods"), Some(&method));
    let rule = json!({"notification_rule": {
        "type": "assignment_notification_rule", "start_delay_in_minutes": 0, "urgency": "high",
        "contact_method": {"id": method["contact_method"]["id"], "type": "webhook_contact_method"},
    }});
    rig.rest("POST", &format!("/users/{me}/notification_rules"), Some(&rule));
    let feed = json!({"feed": {"of": {"id": me, "type": "user_reference"}}});
    let feed = text(&rig.rest("POST", "/feeds", Some(&feed))["feed"]["url"]);
    let feed = feed[feed.find("/ical/").unwrap()..].to_owned();
    let token = text(&rig.rest("POST", "/tokens", Some(&json!({"token": {"label": "x"}})))["token"]["token"]);
    let heartbeat =
        json!({"heartbeat": {"name": "b", "period": 600, "service": {"id": service, "type": "service"}}});
    let heartbeat_key = text(&rig.rest("POST", "/heartbeats", Some(&heartbeat))["heartbeat"]["key"]);

    assert_eq!(rig.trigger("a").status, 202);
    receiver.wait_for(1, SOON);
    let page = page_path(&rig);
    assert_eq!(get_without_token(&rig, &page).status, 200);
    assert_eq!(get_without_token(&rig, &feed).status, 200);
    assert!(get_without_token(&rig, &format!("/heartbeat/{heartbeat_key}")).status < 300);
    let mut connection = Connection::open(&rig.context().address).unwrap();
    assert_eq!(connection.request("GET", "/users", &token, None).unwrap().status, 200);
    // Keys that are sent to a wrong or mistyped path must not be logged either.
    for path in [
        format!("/heartbeats/{heartbeat_key}/x/y"),
        format!("/{heartbeat_key}"),
        format!("/{token}"),
        format!("/{feed}"),
    ] {
        get_without_token(&rig, &path);
    }
    let key_file = std::fs::read_to_string(rig.data().join("key")).unwrap();
    let secrets = [
        ("the first token", rig.context().token.clone()),
        ("a token", token),
        ("the routing key", rig.context().routing_key.clone()),
        ("a heartbeat's key", heartbeat_key),
        ("a feed's address", feed.trim_start_matches("/ical/").trim_end_matches(".ics").to_owned()),
        ("a link's signature", page.rsplit('.').next().unwrap().to_owned()),
        ("a webhook's address", hook.to_owned()),
        ("a webhook's secret", "sEcReTtHaTsIgNs".to_owned()),
        ("the key file", key_file.trim().to_owned()),
    ];
    rig.wait_until("requests are logged", SOON, || rig.output().matches("request completed").count() > 10);
    let log = rig.output();
    for (what, secret) in secrets {
        assert!(secret.len() >= 15, "{what}: `{secret}`");
        let line = log.lines().find(|line| line.contains(&secret));
        assert_eq!(line, None, "{what} is in the log");
    }
}

#[test]
fn links_are_invalidated_by_revocation_but_not_key_rotation() {
    let mut rig = Rig::start();
    assert_eq!(rig.trigger("a").status, 202);
    rig.wait_until("the incident is opened", SOON, || rig.get("/incidents/1").status == 200);
    let first = page_path(&rig);
    assert_eq!(get_without_token(&rig, &first).status, 200);
    // Retry, because this command needs a newer store format that is only activated shortly after the first start.
    rig.wait_until("the links are revoked", SOON, || rig.pd(&["key", "revoke-links"]).status.success());
    let revoked = get_without_token(&rig, &first);
    assert_eq!(revoked.status, 410, "{revoked}");
    let text = revoked.to_string();
    assert!(text.contains("pd open") && !text.contains("disk") && !text.contains("triggered"), "{text}");
    let audit = rig.rest("GET", "/audit/records?root_resource_types[]=page_links", None);
    assert_eq!(audit["records"][0]["action"], "update", "{audit}");
    let second = page_path(&rig);
    assert_eq!(get_without_token(&rig, &second).status, 200);

    // Rotate the key several times, killing the command at random points.
    let emails =
        |rig: &Rig| rig.list("/users", "users").iter().map(|user| user["email"].clone()).collect::<Vec<_>>();
    let before = emails(&rig);
    let mut rng = Rng::new(seed("new keys"));
    let key = rig.data().join("key");
    let old = std::fs::read_to_string(&key).unwrap();
    for _ in 0..12 {
        let mut command = rig.command();
        let mut rotation = command.args(["store", "rotate-key", "--data"]).arg(rig.data()).spawn().unwrap();
        std::thread::sleep(Duration::from_micros(rng.below(30_000)));
        let _ = rotation.kill();
        rotation.wait().unwrap();
        pd_pipeline::keyring::Keyring::load(&key).unwrap();
    }
    rig.ok(&["store", "rotate-key", "--data", &rig.data().display().to_string()]);
    assert_ne!(std::fs::read_to_string(&key).unwrap().lines().next(), old.lines().next());
    for _ in 0..3 {
        rig.restart();
        assert_eq!(emails(&rig), before);
    }
    assert_eq!(get_without_token(&rig, &second).status, 200, "links should stay valid until they expire");
    // Once the user data is re-encrypted with the new key, the old keys are no longer needed.
    let all = std::fs::read_to_string(&key).unwrap();
    let needed: String =
        all.lines().filter(|line| !line.starts_with("old ")).map(|line| format!("{line}\n")).collect();
    assert!(needed.len() < all.len(), "{all}");
    let decrypts = (0..20).any(|_| {
        std::fs::write(&key, &all).unwrap();
        rig.restart();
        std::thread::sleep(Duration::from_millis(300));
        std::fs::write(&key, &needed).unwrap();
        rig.restart();
        emails(&rig) == before
    });
    assert!(
        decrypts,
        "user data should stay decryptable, not be encrypted with the new key: {}",
        rig.output()
    );
}

#[test]
fn restore_can_revoke_the_tokens_it_reinstates() {
    let mut rig = Rig::start_alone("");
    let token = |label: &str| {
        let created = rig.rest("POST", "/tokens", Some(&json!({"token": {"label": label}})));
        created["token"]["token"].as_str().unwrap().to_owned()
    };
    let leaked = token("leaked");
    let data = rig.data().display().to_string();
    let copy = rig.home().join("copy").display().to_string();
    rig.ok(&["backup", "--data", &data, &copy]);
    let later = token("later");
    rig.ok(&["key", "delete", "leaked", "--confirm", "leaked"]);
    let works = |rig: &Rig, token: &str| {
        let mut connection = Connection::open(&rig.context().address).unwrap();
        connection.request("GET", "/users", token, None).unwrap().status == 200
    };
    assert!(!works(&rig, &leaked) && works(&rig, &later));
    for (option, stays_valid) in
        [(None, true), (Some("--revoke-tokens"), false), (Some("--keep-tokens"), true)]
    {
        if !stays_valid {
            // Revoke the token again, because the previous restore reinstated it.
            rig.ok(&["key", "delete", "leaked", "--confirm", "leaked"]);
        }
        rig.term();
        let mut arguments = vec!["restore", "--replace", "--data", &data, &copy];
        arguments.extend(option);
        let restored = rig.pd(&arguments);
        let stderr = String::from_utf8_lossy(&restored.stderr).into_owned();
        assert!(restored.status.success() && stderr.contains("leaked ("), "{option:?}: {stderr}");
        assert_eq!(stderr.contains("--revoke-tokens"), option.is_none(), "{stderr}");
        rig.up();
        assert_eq!(works(&rig, &leaked), stays_valid, "{option:?}: {stderr}");
        assert!(!works(&rig, &later));
    }
}

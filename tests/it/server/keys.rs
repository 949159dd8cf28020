//! Routing key rotation and token usage tracking.

use std::time::Duration;

use pd_kit::office::{LIMIT, assert_contains_all};
use pd_kit::rig::{Rig, event};

use crate::support::shell::run;

#[test]
fn old_integration_key_is_accepted_until_rotation_overlap_ends() {
    let mut rig = Rig::prepare("");
    rig.control_clock();
    rig.up();
    let old = rig.add_integration(&["webhook"]);
    let rotate = |overlap: &str| {
        let command =
            format!("pd integration rotate-key default webhook --overlap {overlap} --jq .integration_key");
        run(&rig, &command).lines().next().unwrap().to_owned()
    };
    let send = |key: &str, action: &str| rig.post_event(&event(key, action, "disk"));
    let send_webhook = |key: &str| {
        rig.request("POST", &format!("/integration/{key}/enqueue"), Some(b"{\"title\": \"hook\"}")).unwrap()
    };
    assert_eq!(send(&old, "trigger").status, 202);
    run(&rig, "pd export > before.toml");
    let new = rotate("1h");
    assert_contains_all(
        &run(&rig, "pd integration show default webhook"),
        &[&new, "The previous key is valid until"],
    );
    assert_eq!((send(&old, "trigger").status, send(&new, "resolve").status), (202, 202));
    rig.wait_until("the new key resolves the incident that the old key opened", LIMIT, || {
        let resolved = rig.list("/incidents?statuses[]=resolved", "incidents");
        resolved.len() == 1 && rig.list("/incidents?statuses[]=triggered", "incidents").is_empty()
    });
    assert!(send_webhook(&old).status < 300);
    assert_contains_all(&run(&rig, "pd apply -f before.toml --prune --yes"), &["nothing to do"]);
    assert!(!run(&rig, "pd audit -o json").contains(&old), "the audit log should not reveal the key");

    rig.advance_clock(Duration::from_secs(3600));
    let rejected = send(&old, "trigger");
    assert_eq!(rejected.status, 400);
    assert_contains_all(&String::from_utf8_lossy(&rejected.body), &["it was rotated"]);
    assert!(send_webhook(&old).status >= 400 && send_webhook(&new).status < 300);

    // Rotating a leaked key without overlap revokes it immediately, along with all earlier keys.
    let second = rotate("7d");
    let third = rotate("none");
    assert_eq!([&new, &second, &third].map(|key| send(key, "trigger").status), [400, 400, 202]);
}

#[test]
fn token_last_used_time_survives_restart() {
    let mut rig = Rig::start();
    run(&rig, "umask 077; pd key create used -q > used; pd key create unused -q > unused");
    let position = |rig: &Rig| rig.get("/status").json()["status"]["stages"][0]["position"].as_u64().unwrap();
    let last_uses = |rig: &Rig| {
        let tokens = rig.list("/tokens", "tokens");
        let last_used = |label: &str| {
            tokens.iter().find(|token| token["label"] == label).unwrap()["last_used_at"].clone()
        };
        (last_used("used"), last_used("unused"))
    };
    let before = position(&rig);
    run(&rig, "for it in $(seq 20); do pd list --token-file used; done");
    let seen = last_uses(&rig);
    assert!(seen.0.is_string() && seen.1.is_null(), "{seen:?}");
    assert!(position(&rig) < before + 10, "each use was stored");
    assert_eq!(rig.term(), Some(0));
    rig.up();
    assert_eq!(last_uses(&rig), seen);
}

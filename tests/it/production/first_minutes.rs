//! From the first start to a page that rings.

use super::{ends, has, run, start};

#[test]
fn a_team_is_told_to_choose_its_last_resort_and_can() {
    let rig = start("");
    assert!(!ends(&rig, 9, "pd check").contains("only the server's console"), "one user alone has no choice");
    run(&rig, "pd user create 'Lena Vogt <lena@example.org>'");
    has(&ends(&rig, 9, "pd check"), &["ann, has only the server's console", "give the service `pd`"]);
    has(&run(&rig, "pd user last-resort lena --dry-run; pd user last-resort"), &["the last resort is ann"]);
    has(
        &run(&rig, "pd user last-resort lena; pd audit"),
        &["the last resort is Lena Vogt", "the last resort"],
    );
    assert!(!ends(&rig, 9, "pd check").contains("only the server's console"));
    let delete = "pd api DELETE /users/$(pd user show lena --jq .id)";
    has(&ends(&rig, 1, delete), &["pd user last-resort"]);
}

#[test]
fn addresses_for_other_machines_are_public() {
    let rig = start("public_url = \"https://example.com/pd\"");
    let said =
        run(&rig, "pd feed create --user me; pd heartbeat create nightly --service default --period 1d");
    has(&said, &["https://example.com/pd/ical/", "https://example.com/pd/heartbeat/"]);
    assert!(!said.contains("127.0.0.1"), "{said}");
}

#[test]
fn a_server_starts_without_a_home_directory() {
    for home in ["-u HOME", "HOME=/proc/nonexistent"] {
        let rig = pd_kit::rig::Rig::prepare("");
        let script = format!(
            "env -u XDG_CONFIG_HOME {home} pd serve --data data --listen 127.0.0.1:0 > log 2>&1 &
             trap 'kill $!; cat log' EXIT
             until grep -q 'pd setup' log; do kill -0 $!; sleep 0.1; done
             export PD_URL=$(grep -o 'http://[0-9.:]*' log) PD_TOKEN=$(pd admin token -q --data data)
             pd key list"
        );
        let said = run(&rig, &script);
        assert!(said.contains("pd admin token") && !said.contains("first token"), "{said}");
    }
}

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

#[test]
fn the_check_of_a_configuration_fails_as_the_server_would() {
    let rig = pd_kit::rig::Rig::prepare("");
    let cluster = "[store]\ndefault = 'cassandra://127.0.0.1/pd'\n";
    for (environment, config, code, cause) in [
        ("", "[tls]\ncert = 'no-cert.pem'\nkey = 'no-key.pem'", 2, "no-cert.pem"),
        (
            "",
            "[deliver.email]\nrelays = 'smtp://127.0.0.1'\nfrom = 'a@example.org'\nusername = 'a'\npassword_file = 'no-password'",
            2,
            "no-password",
        ),
        ("", "[deliver.telegram]\ntoken_file = 'no-token'", 2, "no-token"),
        (
            "",
            &format!("{cluster}[store.cassandra]\nusername = 'a'\npassword_file = 'no-login'"),
            2,
            "no-login",
        ),
        ("", &format!("{cluster}archive = 'sqlite:a.db'"), 2, "mixes a file"),
        ("", "[smtp]\nlisten = '192.0.2.1:2525'", 1, "192.0.2.1:2525"),
        ("SSL_CERT_FILE=/dev/null SSL_CERT_DIR=.", "", 2, "ca-certificates"),
    ] {
        std::fs::write(rig.home().join("pd.toml"), config).unwrap();
        for command in ["config check", "serve --listen 127.0.0.1:0"] {
            has(
                &ends(&rig, code, &format!("{environment} pd {command} --config pd.toml --data data")),
                &[cause],
            );
        }
    }
    run(&rig, "pd config check --data data; rm data/key");
    has(&ends(&rig, 1, "pd config check --data data"), &["no key file"]);
}

#[test]
fn root_checks_with_the_rights_of_the_servers_user() {
    if !super::is_root() {
        return;
    }
    let rig = pd_kit::rig::Rig::prepare("");
    let check = "pd config check --config pd.toml --data data";
    run(&rig, "chmod 755 .; install -d -o 65534 data; echo 1:a > token; chmod 600 token");
    run(&rig, r#"printf '[deliver.telegram]\ntoken_file = "token"' > pd.toml"#);
    has(&ends(&rig, 2, check), &["token", "Permission denied"]);
    run(&rig, &format!("chown 65534 token; {check}"));
}

#[test]
fn the_doctor_names_missing_safeguards() {
    let mut rig = start("");
    let doctor = |rig: &pd_kit::rig::Rig| String::from_utf8(rig.pd(&["doctor"]).stdout).unwrap();
    has(
        &doctor(&rig),
        &["set `heartbeat` in [watch]", "set `clock_url` in [watch]", "set `dir` in [backup]"],
    );
    let monitor = pd_kit::doubles::http::Server::start();
    rig.configure(&format!(
        "[watch]\nheartbeat = '{}'\n[backup]\ndir = '{}/b'",
        monitor.url(),
        rig.home().display()
    ));
    rig.restart();
    rig.wait_until("a backup is there", super::LIMIT, || doctor(&rig).contains("made and checked at"));
    assert!(!doctor(&rig).contains("nobody notices"));
}

//! Initial setup, from the first start to the first page that reaches a phone.

use pd_kit::office::{LIMIT, assert_contains_all};
use pd_kit::rig::Rig;
use pd_kit::rig::system::IS_LINUX;

use crate::support::shell::{run, run_expecting};

#[test]
fn check_warns_until_last_resort_user_is_chosen() {
    let rig = Rig::start();
    assert!(
        !run_expecting(&rig, 9, "pd check").contains("only be notified on the server console"),
        "there should be no last-resort warning with only one user"
    );
    run(&rig, "pd user create 'Lena Vogt <lena@example.org>'");
    assert_contains_all(
        &run_expecting(&rig, 9, "pd check"),
        &["ann, can only be notified on the server console", "escalation policy to the `pd` service"],
    );
    assert_contains_all(
        &run(&rig, "pd user last-resort lena --dry-run; pd user last-resort"),
        &["the last resort is ann"],
    );
    assert_contains_all(
        &run(&rig, "pd user last-resort lena; pd audit"),
        &["the last resort is Lena Vogt", "the last resort"],
    );
    assert!(!run_expecting(&rig, 9, "pd check").contains("only be notified on the server console"));
    let delete = "pd api DELETE /users/$(pd user show lena --jq .id)";
    assert_contains_all(&run_expecting(&rig, 1, delete), &["pd user last-resort"]);
}

#[test]
fn start_on_the_wrong_data_directory_keeps_the_saved_token() {
    let mut rig = Rig::start_alone("");
    let data = rig.data().to_owned();
    rig.keep_address();
    assert_eq!(rig.term(), Some(0));
    rig.set_data_dir(&rig.home().join("mistyped"));
    rig.up();
    assert_contains_all(&rig.output(), &["the previous `local` is now `local-replaced`", "--config"]);
    assert_eq!(rig.term(), Some(0));
    rig.set_data_dir(&rig.home().join("mistyped-again"));
    rig.up();
    assert_contains_all(&rig.output(), &["the previous `local` is now `local-replaced-2`"]);

    assert_eq!(rig.term(), Some(0));
    rig.set_data_dir(&data);
    rig.listen().unwrap();
    assert_contains_all(&run(&rig, "pd user list --context local-replaced"), &["ann"]);
    for (code, command) in [(4, "pd user list"), (1, "pd trigger hello"), (1, "pd doctor")] {
        assert_contains_all(&run_expecting(&rig, code, command), &["`pd context use local-replaced`"]);
    }
}

#[test]
fn queued_events_survive_a_start_on_the_wrong_data_directory() {
    let mut rig = Rig::start_alone("");
    let data = rig.data().to_owned();
    rig.keep_address();
    assert_eq!(rig.term(), Some(0));
    run_expecting(&rig, 8, "pd trigger 'disk is full' -k disk --retry 0s --no-background");
    run_expecting(&rig, 8, "pd trigger 'it was a blip' -k blip --retry 0s --no-background");
    run_expecting(&rig, 8, "pd resolve --event blip --retry 0s --no-background");

    rig.set_data_dir(&rig.home().join("mistyped"));
    rig.up();
    for _ in 0..2 {
        let output = run_expecting(&rig, 7, "PD_NO_BACKGROUND=1 pd spool flush");
        assert_contains_all(&output, &["does not know the routing key", "3 events"]);
    }

    assert_eq!(rig.term(), Some(0));
    rig.set_data_dir(&data);
    rig.listen().unwrap();
    assert_contains_all(&run(&rig, "pd spool retry"), &["sent 3 events", "no queued events"]);
    rig.wait_until("only the unresolved alert is open", LIMIT, || {
        let open = run(&rig, "pd list --context local-replaced");
        open.contains("disk is full") && !open.contains("blip")
    });
}

#[test]
fn feed_and_heartbeat_urls_use_public_url() {
    let rig = Rig::start_with("public_url = \"https://example.com/pd\"");
    let output =
        run(&rig, "pd feed create --user me; pd heartbeat create nightly --service default --period 1d");
    assert_contains_all(&output, &["https://example.com/pd/ical/", "https://example.com/pd/heartbeat/"]);
    assert!(!output.contains("127.0.0.1"), "{output}");
}

#[test]
fn server_starts_without_home_directory() {
    for home in ["-u HOME", "HOME=/proc/nonexistent"] {
        let rig = pd_kit::rig::Rig::prepare("");
        let script = format!(
            "env -u XDG_CONFIG_HOME {home} pd serve --data data --listen 127.0.0.1:0 > log 2>&1 &
             trap 'kill $!; cat log' EXIT
             until grep -q 'pd setup' log; do kill -0 $!; sleep 0.1; done
             export PD_URL=$(grep -o -m 1 'http://[0-9.:]*' log) PD_TOKEN=$(pd admin token -q --data data)
             pd key list"
        );
        let output = run(&rig, &script);
        assert!(output.contains("pd admin token") && !output.contains("first token"), "{output}");
    }
}

#[test]
fn config_check_fails_the_same_way_as_serve() {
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
        ("", &format!("{cluster}archive = 'sqlite:a.db'"), 2, "mixes SQLite"),
        ("", "[smtp]\nlisten = '192.0.2.1:2525'", 1, "192.0.2.1:2525"),
        ("SSL_CERT_FILE=/dev/null SSL_CERT_DIR=.", "", 2, "ca-certificates"),
    ] {
        // macOS loads its root certificates from the keychain.
        if !IS_LINUX && environment.contains("SSL_CERT_FILE") {
            continue;
        }
        std::fs::write(rig.home().join("pd.toml"), config).unwrap();
        for command in ["config check", "serve --listen 127.0.0.1:0"] {
            assert_contains_all(
                &run_expecting(
                    &rig,
                    code,
                    &format!("{environment} pd {command} --config pd.toml --data data"),
                ),
                &[cause],
            );
        }
    }
    run(&rig, "pd config check --data data; rm data/key");
    assert_contains_all(&run_expecting(&rig, 1, "pd config check --data data"), &["no key file"]);
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "per-thread credentials require Linux")]
#[ignore = "needs root"]
fn config_check_run_as_root_reads_files_as_the_server_user() {
    let rig = pd_kit::rig::Rig::prepare("");
    let check = "pd config check --config pd.toml --data data";
    run(&rig, "chmod 755 .; install -d -o 65534 data; echo 1:a > token; chmod 600 token");
    run(&rig, r#"printf '[deliver.telegram]\ntoken_file = "token"' > pd.toml"#);
    assert_contains_all(&run_expecting(&rig, 2, check), &["token", "Permission denied"]);
    run(&rig, &format!("chown 65534 token; {check}"));
}

#[test]
fn doctor_lists_missing_safeguards() {
    let mut rig = Rig::start();
    let doctor = |rig: &pd_kit::rig::Rig| String::from_utf8(rig.pd(&["doctor"]).stdout).unwrap();
    assert_contains_all(
        &doctor(&rig),
        &["set `heartbeat` in [watch]", "set `clock_url` in [watch]", "set `dir` in [backup]"],
    );
    let monitor = pd_kit::mocks::http::Server::start();
    rig.configure(&format!(
        "[watch]\nheartbeat = '{}'\n[backup]\ndir = '{}/b'",
        monitor.url(),
        rig.home().display()
    ));
    rig.restart();
    rig.wait_until("a backup is there", LIMIT, || doctor(&rig).contains("created and verified at"));
    let report = doctor(&rig);
    assert!(!report.contains("no external monitor will notice"), "{report}");
    assert!(!report.contains("the server clock is not checked"), "{report}");
}

/// Returns answers to the ten questions that `pd setup` asks about a team.
fn team_answers(person: &str, contact: &str) -> String {
    format!("ops\nEurope/Berlin\n{person}\n{contact}\nkim@example.org\n\n\n\nshop\nwebhook\n")
}

#[test]
fn setup_converts_initial_admin_into_real_responder() {
    let rig = Rig::start_with("[deliver.ntfy]\nallow = '127.0.0.1'");
    let phone = pd_kit::mocks::http::Server::start();
    let answers = team_answers("Lena Vogt <lena@example.org>", &phone.url());
    assert_contains_all(
        &run(&rig, &format!("printf '{answers}' | pd setup --dry-run; pd user show me")),
        &["ann@localhost) will become Lena Vogt"],
    );
    assert_eq!(run(&rig, "pd user list --jq '.[].email'"), "ann@localhost\n");
    run(&rig, &format!("printf '{answers}' | pd setup"));
    assert_eq!(run(&rig, "pd user list --jq '.[].email'"), "kim@example.org\nlena@example.org\n");
    let me = run(&rig, "pd user show me; pd user last-resort");
    assert_contains_all(&me, &["owner, time zone Europe/Berlin", "the last resort is Lena Vogt"]);
    assert!(!me.contains("console"), "{me}");
    assert_eq!(run(&rig, "pd service show pd --jq .escalation_policy.summary"), "ops\n");
    run(&rig, "pd trigger 'of the server' --service pd");
    let is_paged = || {
        phone
            .requests()
            .iter()
            .any(|request| String::from_utf8_lossy(&request.body).contains("of the server"))
    };
    rig.wait_until("the telephone rings", LIMIT, is_paged);
}

#[test]
fn setup_makes_existing_user_the_last_resort() {
    let rig = Rig::start();
    run(&rig, "pd user create 'Lena Vogt <lena@example.org>'");
    run_expecting(&rig, 1, &format!("printf '{}' | pd setup", team_answers("lena@example.org", "")));
    assert_contains_all(
        &run(&rig, "pd user last-resort; pd user list"),
        &["the last resort is Lena Vogt", "ann@localhost"],
    );
}

#[test]
fn local_setup_needs_no_token_and_writes_config() {
    let rig = Rig::start();
    let address = &rig.context().address;
    let data = rig.data().display();
    std::fs::write(
        rig.home().join("server.toml"),
        format!("# ours\nlisten = '{address}'\ndata = '{data}'\n"),
    )
    .unwrap();
    let sid = format!("AC{}", "0".repeat(32));
    let server = format!(
        "pd.example.com\n\n{sid}\nthe-token\n+49 30 23125000\nsmtps://127.0.0.1\n\nlena\nthe-password\n"
    );
    let answers = team_answers("Lena <lena@example.org>", "+49 30 23125001") + &server;
    // The new providers are not active until the server restarts.
    let output =
        run_expecting(&rig, 1, &format!("rm -r config; printf '{answers}' | pd setup --config server.toml"));
    assert_contains_all(
        &output,
        &["found a local server", "[tls] acme = \"letsencrypt\"", "restart the server to apply it"],
    );
    assert_contains_all(&output, &["restart the server, then run `pd user test lena@example.org`"]);
    assert!(!output.contains("configure a notification provider, then"), "{output}");
    let written = run(&rig, "cat server.toml; ls -l twilio-token; pd config check --config server.toml");
    assert_contains_all(
        &written,
        &[
            "# ours",
            "public_url = \"https://pd.example.com\"",
            "[deliver.twilio]",
            "from = \"pd@example.org\"",
            "-rw-r-----",
        ],
    );
    assert!(!output.contains("the-password") && !written.contains("the-password"));
    assert_eq!(run(&rig, "cat twilio-token smtp-password"), "the-tokenthe-password");
    let after = run(
        &rig,
        "pd user show me; pd key list; pd trigger hello --dedup-key hello; pd ack hello; pd show hello",
    );
    assert_contains_all(&after, &["lena@example.org", "on the server", "shop"]);
    assert!(!after.contains("pd setup"), "{after}");
}

#[test]
fn name_shared_by_initial_admin_and_another_user_is_ambiguous() {
    let rig = Rig::start();
    run(
        &rig,
        "pd user create anna@example.org; pd user show ann; pd user create 'Ann Lee <ann@example.org>'",
    );
    assert_contains_all(
        &run_expecting(&rig, 2, "pd schedule create primary --weekly ann,anna"),
        &["ann@localhost", "ann@example.org"],
    );
    run(&rig, "pd schedule create primary --weekly ann@example.org,anna");
}

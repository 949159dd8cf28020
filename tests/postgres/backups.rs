//! Backup and restore on PostgreSQL, using the real binary.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use pd_kit::bench::server::page_by_webhook;
use pd_kit::mocks::http;
use pd_kit::office::assert_contains_all;
use pd_kit::postgres::{shared, url};
use pd_kit::rig::http::Connection;
use pd_kit::rig::{Rig, event};

use super::{TIMEOUT, configuration, offline, open_incident, triggered};

const WEBHOOKS: &str = "[deliver.webhook]\nallow = [\"127.0.0.0/8\"]\n";
const COPY_THE_KEY: &str = "pd store init --key-file";

#[test]
fn backup_taken_under_load_restores_to_postgres_and_sqlite() {
    let server = shared();
    let schema = server.new_schema();
    let hook = http::Server::start();
    let backups = tempfile::tempdir().unwrap();
    let url = url(&[server.address], &schema);
    let mut rig =
        Rig::prepare(&format!("{}{WEBHOOKS}[backup]\ndir = {:?}\n", configuration(&url), backups.path()));
    rig.ok(&["store", "init", &url]);
    rig.up();
    page_by_webhook(&rig, &hook.url());
    open_incident(&rig, "before");
    hook.wait_for(1, TIMEOUT);
    rig.wait_until("the daily backup completes", TIMEOUT, || {
        rig.get("/status").json()["status"]["safeguards"]["last_backup_at"].is_string()
    });
    assert!(offline(&rig, &["journal", "incidents"]).1.contains("disk of before"));

    let is_done = AtomicBool::new(false);
    let context = rig.context().clone();
    let backup = backups.path().join("by-hand");
    let backup = backup.to_str().unwrap();
    let (code, output) = std::thread::scope(|scope| {
        scope.spawn(|| {
            let mut connection = Connection::open(&context.address).unwrap();
            let body = event(&context.routing_key, "trigger", "before");
            while !is_done.load(Relaxed) {
                connection.request("POST", "/v2/enqueue", "", Some(body.to_string().as_bytes())).unwrap();
            }
        });
        let result = offline(&rig, &["backup", backup]);
        is_done.store(true, Relaxed);
        result
    });
    assert_eq!(code, 0, "{output}");
    open_incident(&rig, "after");
    hook.wait_for(2, TIMEOUT);

    assert_eq!(rig.term(), Some(0));
    assert!(offline(&rig, &["restore", backup, "--replace"]).1.contains("within the last minute"));
    server.sql(&format!("UPDATE {schema}.process SET at = at - 60000"));
    assert!(offline(&rig, &["restore", backup]).1.contains("already contains data"));
    let (code, output) = offline(&rig, &["restore", backup, "--replace"]);
    assert_eq!(code, 0, "{output}");
    assert!(!output.contains(COPY_THE_KEY), "{output}");
    let replaced = rig
        .data()
        .read_dir()
        .unwrap()
        .flatten()
        .find(|file| file.file_name().to_string_lossy().starts_with("replaced-"));
    assert!(
        rig.ok(&[
            "journal",
            "incidents",
            "--limit",
            "100000",
            "--data",
            replaced.unwrap().path().to_str().unwrap()
        ])
        .contains("disk of after")
    );

    // Restore the same backup on two new machines, one with an empty PostgreSQL database and one with SQLite.
    let other_url = server.new_url();
    rig.ok(&["store", "init", &other_url]);
    let mut rigs = vec![rig];
    for (settings, is_shared) in [(configuration(&other_url) + WEBHOOKS, true), (WEBHOOKS.to_owned(), false)]
    {
        let mut other = Rig::prepare(&settings);
        std::fs::write(other.home().join("pd.toml"), &settings).unwrap();
        let (code, output) = offline(&other, &["restore", backup]);
        assert_eq!(code, 0, "{output}");
        assert_eq!(output.contains(COPY_THE_KEY), is_shared, "{output}");
        other.use_credentials_of(&context);
        rigs.push(other);
    }
    for (number, rig) in rigs.iter_mut().enumerate() {
        rig.up();
        open_incident(rig, "restored");
        assert!(triggered(rig).contains("before") && !triggered(rig).contains("after"));
        assert_eq!(hook.wait_for(3 + number, TIMEOUT).len(), 3 + number);
    }
    assert!(hook.requests()[2..].iter().all(|page| String::from_utf8_lossy(&page.body).contains("restored")));
}

#[test]
fn retried_restore_revokes_only_previously_revoked_tokens() {
    let server = shared();
    let schema = server.new_schema();
    let mut rig = Rig::prepare(&configuration(&url(&[server.address], &schema)));
    rig.add_arguments(&["--init"]);
    rig.up();
    rig.ok(&["key", "create", "still-valid"]);
    let leaked = rig.ok(&["key", "create", "leaked", "--jq", ".id"]);
    assert_eq!(offline(&rig, &["backup", "backup"]).0, 0);
    rig.rest("DELETE", &format!("/tokens/{}", leaked.trim()), None);
    assert_eq!(rig.term(), Some(0));

    // This constraint makes the restore fail after it has written the first few entries of each journal.
    server.sql(&format!("DELETE FROM {schema}.process"));
    server.sql(&format!("ALTER TABLE {schema}.entry ADD CONSTRAINT interrupt CHECK (seq < 3) NOT VALID"));
    let restore = ["restore", "backup", "--replace", "--revoke-tokens"];
    assert_eq!(offline(&rig, &restore).0, 1);
    assert_contains_all(&rig.try_up().unwrap_err(), &["run `pd restore` again"]);

    server.sql(&format!("ALTER TABLE {schema}.entry DROP CONSTRAINT interrupt"));
    let (code, output) = offline(&rig, &restore);
    assert!(code == 0 && output.contains("leaked") && !output.contains("still-valid"), "{output}");
    rig.up();
    let tokens = rig.ok(&["key", "list"]);
    assert!(tokens.contains("still-valid") && !tokens.contains("leaked"), "{tokens}");
}

#[test]
fn commands_without_the_configuration_do_not_fall_back_to_sqlite() {
    let server = shared();
    let mut rig = Rig::prepare(&configuration(&url(&[server.address], &server.new_schema())));
    rig.add_arguments(&["--init"]);
    rig.up();
    assert_eq!(offline(&rig, &["backup", "backup"]).0, 0);
    assert_eq!(rig.term(), Some(0));

    let read_key = || std::fs::read(rig.data().join("key")).unwrap();
    let key = read_key();
    for command in
        ["backup other", "store rotate-key", "restore --replace backup", "serve --listen 127.0.0.1:0"]
    {
        let output = rig.shell(&format!("timeout 120 pd {command} --data data"));
        assert_eq!(output.status.code(), Some(1), "{command}");
        assert_contains_all(
            &String::from_utf8_lossy(&output.stderr),
            &["no configuration file was given", "--config"],
        );
    }
    assert_eq!(read_key(), key);
    assert!(!rig.data().join("pd.db").exists());
}

#[test]
fn config_check_fails_if_backup_directory_cannot_be_created() {
    let rig = Rig::prepare("");
    let file = rig.secret_file("file", "");
    rig.secret_file(
        "pd.toml",
        &format!("{}[backup]\ndir = '{file}/backups'", configuration(&shared().new_url())),
    );
    let (code, output) = offline(&rig, &["config", "check"]);
    assert!(code == 1 && output.contains("cannot write backups"), "{output}");
}

#[test]
fn free_disk_space_metric_is_exported_when_backups_are_scheduled() {
    let mut rig = Rig::prepare("");
    let dir = rig.home().join("backups");
    rig.configure(&format!("{}[backup]\ndir = {dir:?}", configuration(&shared().new_url())));
    rig.add_arguments(&["--init"]);
    rig.up();
    rig.wait_until("the free disk space metric is exported", crate::TIMEOUT, || {
        rig.get("/metrics").to_string().contains("\npd_backup_disk_free_bytes ")
    });
}

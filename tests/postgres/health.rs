//! A server that cannot page says so, and an outside watcher finds out.

use std::time::Duration;

use pd_kit::doubles::http;
use pd_kit::office::has;
use pd_kit::postgres::{Server, shared, url};
use pd_kit::rig::Rig;
use pd_kit::rig::browser::Browser;
use pd_wire::status::STALE_HEADER;

use super::{TIMEOUT, configuration, offline, open_incident, triggered};

fn prepare(node: &str, url: &str, watcher: &http::Server) -> Rig {
    let watch = format!("[watch]\nheartbeat = {:?}\nheartbeat_every = '1s'\n", watcher.url());
    let mut rig = Rig::prepare(&format!("node = {node:?}\n{}{watch}", configuration(url)));
    rig.add_arguments(&["--init"]);
    rig
}

/// The exit code and all output of a client command.
fn run(rig: &Rig, command: &str) -> (Option<i32>, String) {
    let output = rig.pd(&[command]);
    (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

#[track_caller]
fn assert_unhealthy(rig: &Rig, watcher: &http::Server, reason: &str) {
    rig.wait_until(reason, TIMEOUT, || {
        let health = rig.get("/health");
        health.status == 503 && health.to_string().contains(reason)
    });
    has(&rig.get("/metrics").to_string(), &["pd_ready{} 0"]);
    rig.wait_until("the heartbeat is withheld", TIMEOUT, || {
        rig.get("/status").to_string().contains("withheld")
    });
    let heartbeats = watcher.requests().len();
    std::thread::sleep(Duration::from_secs(2));
    assert_eq!(watcher.requests().len(), heartbeats);
    for command in ["status", "doctor"] {
        let (code, output) = run(rig, command);
        assert!(code == Some(1) && output.contains(reason), "{output}");
    }
}

#[test]
fn a_wrong_key_and_a_crashed_server_are_reported() {
    let schema = shared().new_schema();
    let url = url(&[shared().address], &schema);
    let watchers = [http::Server::start(), http::Server::start()];
    let mut first = prepare("one", &url, &watchers[0]);
    first.up();
    let mut second = prepare("two", &url, &watchers[1]);
    second.use_credentials_of(first.context());
    second.listen().unwrap();

    assert_unhealthy(&second, &watchers[1], "wrong key");
    assert!(watchers[1].requests().is_empty());
    assert_eq!(second.get("/health?check=intake").status, 200);
    let (code, output) = offline(&second, &["store", "check"]);
    assert!(code == 1 && output.contains("wrong key"), "{output}");
    first.wait_until("an incident about the key", TIMEOUT, || {
        triggered(&first).contains("server two cannot page")
    });

    assert_eq!(second.term(), Some(0));
    first.wait_until("the clean exit is shown", TIMEOUT, || run(&first, "status").1.contains("two: stopped"));
    let wrong_key = std::fs::read(second.data().join("key")).unwrap();
    second.add_arguments(&["--key-file", first.data().join("key").to_str().unwrap()]);
    second.up();
    watchers[1].wait_for(1, TIMEOUT);
    assert_eq!(second.shell("cat data/key.replaced-*").stdout, wrong_key);

    first.wait_until("the restart is shown", TIMEOUT, || run(&first, "status").1.contains("two: ready"));
    second.kill9();
    shared().sql(&format!("UPDATE {schema}.process SET at = at - 180000 WHERE node = 'two'"));
    first.wait_until("an incident about the crash", TIMEOUT, || {
        triggered(&first).contains("server two is down")
    });
    let (code, output) = run(&first, "doctor");
    assert!(code == Some(1) && output.contains("two is down"), "{output}");
}

#[test]
fn reads_are_marked_stale_while_the_database_is_down() {
    let database = Server::start();
    let watcher = http::Server::start();
    let mut rig = prepare("one", &database.new_url(), &watcher);
    rig.up();
    open_incident(&rig, "before");
    let mut browser = Browser::default();
    let page = browser.open(rig.ok(&["user", "login", "ann", "--jq", ".url"]).trim());
    browser.press(&page, "Sign in", &[]);

    database.crash();
    assert_unhealthy(&rig, &watcher, "Connection refused");
    assert_eq!(rig.get("/health?check=intake").status, 503);
    assert!(!rig.get("/users").header(STALE_HEADER).is_empty());
    has(&run(&rig, "list").1, &["disk of before", "may be out of date"]);
    let (_, status) = run(&rig, "status");
    assert!(status.matches("Connection refused").count() == 1 && !status.contains(": ready"), "{status}");
    browser.open(&format!("{}/app/", rig.url())).shows(200, &["cannot send pages"]);

    let heartbeats = watcher.requests().len();
    database.up();
    watcher.wait_for(heartbeats + 1, TIMEOUT);
    rig.wait_until("reads are current", TIMEOUT, || rig.get("/users").header(STALE_HEADER).is_empty());
}

/// The Helm chart starts a server with these arguments.
#[test]
fn a_new_server_waits_for_its_database_and_creates_the_tables() {
    let database = Server::start();
    let watcher = http::Server::start();
    let mut rig = prepare("one", &database.new_url(), &watcher);
    let key = "A".repeat(43);
    rig.add_arguments(&["--key-file", &rig.secret_file("key", &key)]);
    database.crash();
    rig.listen().unwrap();
    assert_eq!(rig.get("/health").status, 503);

    database.up();
    rig.wait_until("the server is ready", TIMEOUT, || rig.get("/health").status == 200);
    has(&rig.ok(&["service", "list"]), &["default"]);
    assert_eq!(std::fs::read_to_string(rig.data().join("key")).unwrap(), key);
}

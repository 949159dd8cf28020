//! A server that cannot page reports itself as unhealthy, so that external monitoring detects it.

use std::time::Duration;

use pd_kit::bench::server::page_by_webhook;
use pd_kit::conformance::stores::entry;
use pd_kit::mocks::http;
use pd_kit::office::assert_contains_all;
use pd_kit::postgres::{Server, shared, url};
use pd_kit::rig::Rig;
use pd_kit::rig::browser::Browser;
use pd_store::journal::{AppendResult, JournalName};
use pd_wire::status::STALE_HEADER;

use super::{TIMEOUT, configuration, journals, offline, open, open_incident, triggered};

fn heartbeat(watcher: &http::Server) -> String {
    format!("[watch]\nheartbeat = {:?}\nheartbeat_every = '1s'\n", watcher.url())
}

fn prepare(node: &str, url: &str, watcher: &http::Server) -> Rig {
    let watch = heartbeat(watcher);
    let mut rig = Rig::prepare(&format!("node = {node:?}\n{}{watch}", configuration(url)));
    rig.add_arguments(&["--init"]);
    rig
}

/// Runs a client command and returns its exit code and its combined stdout and stderr.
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
    assert_contains_all(&rig.get("/metrics").to_string(), &["pd_ready 0"]);
    rig.wait_until("the heartbeat is withheld", TIMEOUT, || {
        rig.get("/status").to_string().contains("withheld: ")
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
fn wrong_encryption_key_and_crashed_peer_are_both_reported() {
    let schema = shared().new_schema();
    let url = url(&[shared().address], &schema);
    let watchers = [http::Server::start(), http::Server::start()];
    let mut first = prepare("one", &url, &watchers[0]);
    first.up();
    let mut second = prepare("two", &url, &watchers[1]);
    second.use_credentials_of(first.context());
    second.listen().unwrap();

    assert_unhealthy(&second, &watchers[1], "wrong key");
    assert_contains_all(&second.output(), &["was missing, and the new one cannot decrypt"]);
    assert!(watchers[1].requests().is_empty());
    assert_eq!(second.get("/health?check=intake").status, 200);
    for command in [["store", "check"], ["store", "rotate-key"], ["backup", "backup"]] {
        let (code, output) = offline(&second, &command);
        assert!(code == 1 && output.contains("wrong key"), "{command:?}: {output}");
    }
    let invitation = second.pd(&["user", "invite", "new@example.org", "--print"]);
    assert_contains_all(&String::from_utf8_lossy(&invitation.stderr), &["wrong key"]);
    assert!(!first.ok(&["user", "list"]).contains("new"));
    assert_contains_all(&second.get("/login").to_string(), &["503", "wrong key"]);
    first.wait_until("an incident reports the wrong key", TIMEOUT, || {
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
    first.wait_until("an incident reports the crash", TIMEOUT, || {
        triggered(&first).contains("server two is down")
    });
    let (code, output) = run(&first, "doctor");
    assert!(code == Some(1) && output.contains("two is down"), "{output}");
}

#[test]
fn server_with_outdated_encryption_key_defers_paging_until_restarted() {
    let url = shared().new_url();
    let [watcher, contact, pager] = [(); 3].map(|()| http::Server::start());
    let webhooks = "[deliver.webhook]\nallow = '127.0.0.1'\n";
    let mut first = Rig::prepare(&format!("node = 'one'\n{}{webhooks}", configuration(&url)));
    first.add_arguments(&["--init"]);
    first.up();
    page_by_webhook(&first, &pager.url());
    assert_eq!(offline(&first, &["backup", "old-key"]).0, 0);
    let contacts = format!("contact_webhook = {:?}\nblind_after = '1s'\n", contact.url());
    let mut second = Rig::prepare(&format!(
        "node = 'two'\n{}{webhooks}{}{contacts}",
        configuration(&url),
        heartbeat(&watcher)
    ));
    let key = first.data().join("key");
    second.add_arguments(&["--key-file", key.to_str().unwrap()]);
    second.use_credentials_of(first.context());
    second.up();

    assert_eq!(offline(&first, &["store", "rotate-key"]).0, 0);
    assert_eq!(offline(&first, &["store", "rotate-key", "--finish"]).0, 0);
    first.restart();
    assert_unhealthy(&second, &watcher, "wrong key");
    let mentions = |server: &http::Server, text| {
        server.requests().iter().any(|request| request.json().to_string().contains(text))
    };
    second.wait_until("the contact is notified", TIMEOUT, || mentions(&contact, "wrong key"));
    first.kill9();
    open_incident(&second, "held");
    second.restart();
    second.wait_until("the page is sent", TIMEOUT, || mentions(&pager, "disk of held"));

    // Restoring an older backup must not overwrite the key file with the old key, because the other servers use the
    // rotated key.
    let rotated = std::fs::read(&key).unwrap();
    first.secret_file("pd.toml", &configuration(&shared().new_url()));
    assert_eq!(offline(&first, &["store", "init"]).0, 0);
    assert_eq!(offline(&first, &["restore", "old-key"]).0, 0);
    assert_eq!(std::fs::read(&key).unwrap(), rotated);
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
    assert_contains_all(&run(&rig, "list").1, &["disk of before", "may not know the latest"]);
    let (_, status) = run(&rig, "status");
    assert!(status.matches("Connection refused").count() == 1 && !status.contains(": ready"), "{status}");
    browser.open(&format!("{}/app/", rig.url())).shows(200, &["cannot send pages"]);

    let heartbeats = watcher.requests().len();
    database.up();
    watcher.wait_for(heartbeats + 1, TIMEOUT);
    rig.wait_until("reads are current", TIMEOUT, || rig.get("/users").header(STALE_HEADER).is_empty());
}

#[test]
fn server_restarted_during_outage_reports_database_error() {
    let database = Server::start();
    let watcher = http::Server::start();
    let mut rig = prepare("one", &database.new_url(), &watcher);
    rig.up();
    database.crash();
    rig.restart_without_database();

    rig.wait_until("the cause is reported", TIMEOUT, || {
        rig.get("/status").to_string().contains("Connection refused")
    });
    let (code, output) = run(&rig, "doctor");
    assert_eq!(code, Some(1), "{output}");
    assert_contains_all(&output, &["Connection refused", "check the server's log and its database"]);

    database.up();
    rig.wait_until("the server is ready", TIMEOUT, || rig.get("/health").status == 200);
}

#[test]
fn unreadable_journal_makes_server_unhealthy() {
    let url = shared().new_url();
    let watcher = http::Server::start();
    let mut rig = prepare("one", &url, &watcher);
    rig.up();
    watcher.wait_for(1, TIMEOUT);
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        let store = journals(&open(&url).await).await;
        let journal = JournalName::incidents();
        loop {
            let end = store.extent(&journal).await.unwrap().next;
            if store.append(&journal, end, entry(1, 20)).await.unwrap() == AppendResult::Appended {
                break;
            }
        }
    });
    assert_unhealthy(&rig, &watcher, "has stopped");
    assert_eq!(rig.trigger("stored for the other servers").status, 202);
}

/// This test starts the server with the same arguments as the Helm chart.
#[test]
fn new_server_waits_for_database_before_creating_tables() {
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
    assert_contains_all(&rig.ok(&["service", "list"]), &["default"]);
    assert_eq!(std::fs::read_to_string(rig.data().join("key")).unwrap(), key);
}

//! Tests backing up a live Cassandra installation and restoring it.

use std::collections::BTreeSet;

use pd_kit::bench::server::page_by_webhook;
use pd_kit::cluster::cql::{Consistency, execute, rows};
use pd_kit::cluster::{Datacenter, alone};
use pd_kit::mocks::http;
use pd_kit::office::{LIMIT, assert_contains_all};
use pd_kit::rig::Rig;

fn prepare(url: &str) -> Rig {
    let mut rig = Rig::prepare("");
    let backups = rig.home().join("daily");
    let config = format!(
        "[store]\ndefault = {url:?}\n[deliver.webhook]\nallow = '127.0.0.1'\n[backup]\ndir = {backups:?}\n[retention]\njournal = '10s'"
    );
    rig.secret_file("pd.toml", &config);
    rig.configure(&config);
    rig.wait_until("the tables exist", LIMIT * 3, || rig.pd(&["store", "init", url]).status.success());
    rig
}

fn trigger(rig: &Rig, key: &str) {
    rig.wait_until("the event is accepted", LIMIT, || rig.trigger(key).status == 202);
}

fn open_keys(rig: &Rig) -> BTreeSet<String> {
    let incidents = rig.list("/incidents?statuses[]=triggered", "incidents");
    incidents.iter().map(|incident| incident["incident_key"].as_str().unwrap().to_owned()).collect()
}

fn pages_for(pager: &http::Server, key: &str) -> usize {
    pager.requests().iter().filter(|page| page.json()["event"]["data"]["incident_key"] == key).count()
}

#[test]
fn backup_taken_under_load_restores_without_duplicate_pages() {
    const INSTALLATION: [&str; 4] = ["--config", "pd.toml", "--data", "data"];
    let cluster = alone();
    let pager = http::Server::start();
    let keyspace = cluster.keyspace_name();
    let mut original = prepare(&cluster.url(&keyspace, Datacenter::One));
    original.up();
    page_by_webhook(&original, &pager.url());
    trigger(&original, "before");
    original.wait_until("the first page arrives", LIMIT, || pages_for(&pager, "before") == 1);
    original.wait_until("the scheduled backup completes", LIMIT * 2, || {
        original.get("/status").json()["status"]["safeguards"]["last_backup_at"].is_string()
    });

    original.wait_until("there is a snapshot to back up", LIMIT * 2, || {
        rows(cluster.address(1), &format!("SELECT log FROM {keyspace}.snapshot_parts LIMIT 1"), LIMIT)
            .is_ok_and(|count| count > 0)
    });

    trigger(&original, "just-accepted");
    let backup = original.home().join("backup").display().to_string();
    let mut backing_up = original.command().args(["backup", &backup]).args(INSTALLATION).spawn().unwrap();
    let mut sent = 0;
    while backing_up.try_wait().unwrap().is_none() {
        trigger(&original, &format!("load-{sent}"));
        sent += 1;
    }
    assert!(backing_up.wait().unwrap().success());
    trigger(&original, "after");
    original.kill9();

    let keyspace = cluster.keyspace_name();
    let mut restored = prepare(&cluster.url(&keyspace, Datacenter::Two));
    let restore = [&["restore", &backup][..], &INSTALLATION].concat();
    restored.ok(&restore);
    restored.use_credentials_of(original.context());
    restored.up();
    trigger(&restored, "restored");
    restored.wait_until("paging resumes", LIMIT, || pages_for(&pager, "restored") == 1);
    let keys = open_keys(&restored);
    assert!(keys.contains("before") && keys.contains("just-accepted") && !keys.contains("after"), "{keys:?}");
    let copied = keys.iter().filter(|key| key.starts_with("load-")).count();
    assert!(
        (0..copied).all(|number| keys.contains(&format!("load-{number}"))),
        "restored events are missing from {keys:?}"
    );
    assert_eq!(pages_for(&pager, "before"), 1);

    // Remove the server's process report, because the restore would otherwise wait a minute for it to go stale.
    restored.kill9();
    execute(cluster.address(1), &format!("TRUNCATE {keyspace}.processes"), Consistency::All, LIMIT).unwrap();
    assert_contains_all(&String::from_utf8_lossy(&restored.pd(&restore).stderr), &["already contains data"]);
    restored.ok(&[&restore[..], &["--replace"]].concat());
    restored.up();
    trigger(&restored, "replaced");
    restored.wait_until("paging resumes", LIMIT, || pages_for(&pager, "replaced") == 1);
    let keys = open_keys(&restored);
    assert!(keys.contains("before") && !keys.contains("restored"), "{keys:?}");
}

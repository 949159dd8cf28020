//! Five nodes with the authentication and TLS of `docs/cassandra.md` survive the loss of each datacenter.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use pd_kit::authority::Authority;
use pd_kit::bench::server::page_by_webhook;
use pd_kit::cluster::{Cluster, DATACENTERS, Datacenter, NODES, Speed, cql};
use pd_kit::doubles::http;
use pd_kit::office::has;
use pd_kit::rig::{Rig, poll};

const GUIDE: &str = include_str!("../../docs/cassandra.md");
const TIMEOUT: Duration = Duration::from_secs(240);
const PASSWORD: &str = "open sesame";
const EVENTS_PER_OUTAGE: usize = 10;

#[test]
#[ignore = "starts five more nodes"]
fn paging_with_authentication_survives_the_loss_of_each_datacenter() {
    let cluster = Cluster::start(Speed::Start).unwrap();
    let mut rig = Rig::prepare("");
    enable_authentication(&cluster, &rig);
    rig.secret_file("admin.toml", &configuration(&cluster, &rig, "cassandra", "cassandra"));
    let config = configuration(&cluster, &rig, "pd", PASSWORD);
    rig.secret_file("pd.toml", &config);
    rig.configure(&config);

    retry(&rig, &["store", "init", "--config", "admin.toml", "--replication", "dc1=2,dc2=2,dc3=1"], "");
    let check = rig.pd(&["store", "check", "--config", "admin.toml"]);
    assert!(!check.status.success());
    has(&String::from_utf8_lossy(&check.stdout), &["ALTER KEYSPACE system_auth"]);
    for block in GUIDE.split("```sql\n").skip(1) {
        for line in block.lines().take_while(|line| *line != "```") {
            execute(&cluster, &line.split(';').next().unwrap().replace('…', PASSWORD));
        }
    }
    let wait_until_all_up =
        |rig: &Rig| retry(rig, &["store", "check", "--config", "pd.toml"], "2 more nodes may be lost");
    wait_until_all_up(&rig);
    let pager = http::Server::start();
    rig.up();
    page_by_webhook(&rig, &pager.url());

    for datacenter in DATACENTERS {
        cluster.kill(datacenter.nodes());
        for number in 0..EVENTS_PER_OUTAGE {
            if number == EVENTS_PER_OUTAGE / 2 {
                rig.restart();
            }
            let key = format!("{}-{number}", datacenter.name());
            rig.wait_until("the event is accepted", TIMEOUT, || rig.trigger(&key).status == 202);
            rig.wait_until("its page", TIMEOUT, || message_ids(&pager).contains_key(&key));
            // Nodes cache permissions for two seconds, and the outage must outlast that.
            std::thread::sleep(Duration::from_millis(700));
        }
        cluster.spawn_nodes(datacenter.nodes());
        wait_until_all_up(&rig);
    }
    let mut pages = message_ids(&pager);
    pages.retain(|key, _| key.starts_with("dc"));
    assert_eq!(
        pages.values().map(BTreeSet::len).sum::<usize>(),
        DATACENTERS.len() * EVENTS_PER_OUTAGE,
        "{pages:?}"
    );
}

fn enable_authentication(cluster: &Cluster, rig: &Rig) {
    let authority = Authority::generate();
    let ca = rig.secret_file("ca.pem", &authority.pem());
    let (certificate, key) = authority.sign("pd");
    rig.secret_file("pd.pem", &certificate);
    rig.secret_file("pd.key", &key);
    for (number, node) in NODES.zip(cluster.nodes.lock().unwrap().iter_mut()) {
        let (certificate, key) = authority.sign(&cluster.address(number).to_string());
        let identity = rig.secret_file(&format!("node{number}.pem"), &(key + &certificate));
        node.require_login(identity.as_ref(), ca.as_ref());
        for setting in GUIDE.lines().filter(|line| line.starts_with("auth_")) {
            node.add_setting(setting);
        }
    }
    let nodes: Vec<_> = NODES.collect();
    cluster.kill(&nodes);
    cluster.spawn_nodes(&nodes);
    execute(cluster, "USE system");
}

fn configuration(cluster: &Cluster, rig: &Rig, user: &str, password: &str) -> String {
    let url = cluster.url("pd", Datacenter::One);
    let password_file = rig.secret_file(&format!("{user}-password"), password);
    let home = rig.home().display();
    format!(
        "[deliver.webhook]\nallow = '127.0.0.1'\n[store]\ndefault = '{url}'\n\
         [store.cassandra]\nusername = '{user}'\npassword_file = '{password_file}'\n\
         ca = '{home}/ca.pem'\ncert = '{home}/pd.pem'\nkey = '{home}/pd.key'\n"
    )
}

/// The nodes have no `nodetool`. Logging in on each in turn spreads the superuser's role by read repair instead.
fn execute(cluster: &Cluster, statement: &str) {
    let mut last_error = String::new();
    let mut nodes = NODES.cycle();
    let is_done = poll(TIMEOUT, || {
        std::thread::sleep(Duration::from_millis(500));
        let result = cql::execute_as(
            cluster.address(nodes.next().unwrap()),
            ("cassandra", "cassandra"),
            statement,
            TIMEOUT,
        );
        result.map_err(|error| last_error = error.to_string()).is_ok()
    });
    assert!(is_done, "{statement}: {last_error}\n{}", cluster.logs());
}

/// Repeats a command until it succeeds and prints `expected`.
fn retry(rig: &Rig, arguments: &[&str], expected: &str) {
    let mut last_output = None;
    let is_done = poll(TIMEOUT, || {
        std::thread::sleep(Duration::from_secs(3));
        let output = last_output.insert(rig.pd(arguments));
        output.status.success() && String::from_utf8_lossy(&output.stdout).contains(expected)
    });
    assert!(is_done, "{arguments:?}: {last_output:?}");
}

/// By dedup key. A retried webhook keeps its ID.
fn message_ids(pager: &http::Server) -> BTreeMap<String, BTreeSet<String>> {
    let mut ids = BTreeMap::<_, BTreeSet<_>>::new();
    for page in pager.requests() {
        let key = page.json()["event"]["data"]["incident_key"].as_str().unwrap().to_owned();
        ids.entry(key).or_default().insert(page.header("x-webhook-id").to_owned());
    }
    ids
}

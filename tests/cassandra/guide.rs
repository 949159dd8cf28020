//! Sets up five nodes and three servers with the commands in `docs/operations/cassandra.md`, and checks that the
//! installation survives the loss of each datacenter in turn.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use pd_kit::bench::server::page_by_webhook;
use pd_kit::certificate_authority::Authority;
use pd_kit::cluster::{Cluster, DATACENTERS, Datacenter, NODES, Speed, cql, fetch};
use pd_kit::mocks::http;
use pd_kit::rig::{Rig, poll};

const GUIDE: &str = include_str!("../../docs/operations/cassandra.md");
const TIMEOUT: Duration = Duration::from_secs(240);
const PASSWORD: &str = "open sesame";
const DEFAULT_LOGIN: (&str, &str) = ("cassandra", "cassandra");
const ADMIN_LOGIN: (&str, &str) = ("admin", "a better password");
const EVENTS_PER_OUTAGE: usize = 10;

#[test]
#[ignore = "starts five more nodes"]
fn documented_setup_survives_loss_of_each_datacenter() {
    let cluster = Cluster::prepare(&fetch::tools().unwrap(), Speed::Start);
    let admin = Rig::prepare("");
    start_nodes(&cluster, &admin);
    set_up_store(&cluster, &admin);
    let mut servers = start_servers(&cluster, &admin);
    let pager = http::Server::start();
    page_by_webhook(&servers[0], &pager.url());

    for (lost, datacenter) in DATACENTERS.into_iter().enumerate() {
        cluster.kill(datacenter.nodes());
        servers[lost].kill9();
        let survivors = [(lost + 1) % 3, (lost + 2) % 3];
        for number in 0..EVENTS_PER_OUTAGE {
            if number == EVENTS_PER_OUTAGE / 2 {
                servers[survivors[0]].restart();
            }
            let server = &servers[survivors[number % 2]];
            let key = format!("{}-{number}", datacenter.name());
            server.wait_until("the event is accepted", TIMEOUT, || server.trigger(&key).status == 202);
            server.wait_until("the page for the event arrives", TIMEOUT, || {
                message_ids(&pager).contains_key(&key)
            });
            // Slow down, so that the outage lasts longer than the nodes' two-second permission cache.
            std::thread::sleep(Duration::from_millis(700));
        }
        cluster.spawn_nodes(datacenter.nodes());
        retry(&admin, &["store", "check", "--config", "pd.toml"], "can tolerate 2 more node failures");
        servers[lost].up();
    }
    let mut pages = message_ids(&pager);
    pages.retain(|key, _| key.starts_with("dc"));
    assert_eq!(
        pages.values().map(BTreeSet::len).sum::<usize>(),
        DATACENTERS.len() * EVENTS_PER_OUTAGE,
        "{pages:?}"
    );
    for command in GUIDE.lines().filter_map(|line| line.strip_prefix("nodetool repair ")) {
        nodetool(&cluster, 1, &format!("repair {command}"));
    }
}

/// Starts the nodes one at a time, with authentication and TLS enabled from the beginning.
fn start_nodes(cluster: &Cluster, admin: &Rig) {
    let authority = Authority::generate();
    let ca = admin.secret_file("ca.pem", &authority.pem());
    let (certificate, key) = authority.sign("pd");
    admin.secret_file("pd.pem", &certificate);
    admin.secret_file("pd.key", &key);
    for (number, node) in NODES.zip(cluster.nodes.lock().unwrap().iter_mut()) {
        let (certificate, key) = authority.sign(&cluster.address(number).to_string());
        let identity = admin.secret_file(&format!("node{number}.pem"), &(key + &certificate));
        node.require_login(identity.as_ref(), ca.as_ref());
        node.enable_jmx();
        for setting in GUIDE.lines().filter(|line| line.starts_with("auth_")) {
            node.add_setting(setting);
        }
    }
    for number in NODES {
        cluster.spawn_nodes(&[number]);
        let mut status = None;
        let is_up = poll(TIMEOUT, || {
            std::thread::sleep(Duration::from_secs(3));
            let status =
                status.insert(cluster.nodes.lock().unwrap()[usize::from(number - 1)].nodetool("status"));
            String::from_utf8_lossy(&status.stdout).matches("\nUN ").count() == usize::from(number)
        });
        assert!(is_up, "node {number}: {status:?}\n{}", cluster.logs());
    }
}

fn set_up_store(cluster: &Cluster, admin: &Rig) {
    let sql_blocks: Vec<Vec<_>> = GUIDE
        .split("```sql\n")
        .skip(1)
        .map(|block| block.lines().take_while(|line| *line != "```").collect())
        .collect();
    let run_block = |index: usize, login, password| {
        for line in &sql_blocks[index] {
            execute(cluster, login, &line.split(';').next().unwrap().replace('…', password));
        }
    };
    run_block(0, DEFAULT_LOGIN, "");
    for node in NODES {
        nodetool(cluster, node, "repair --full system_auth");
    }
    run_block(1, DEFAULT_LOGIN, ADMIN_LOGIN.1);
    run_block(2, ADMIN_LOGIN, "");
    admin.secret_file("admin.toml", &configuration(cluster, admin, Datacenter::One, ADMIN_LOGIN));
    admin.secret_file("pd.toml", &configuration(cluster, admin, Datacenter::One, ("pd", PASSWORD)));
    let hosts = [1, 3, 5].map(|node| cluster.address(node).to_string()).join(",");
    let run_command = |prefix: &str, expected| {
        let line = GUIDE.lines().find(|line| line.starts_with(prefix)).unwrap();
        let line =
            line.replace("10.0.0.1,10.0.1.1,10.0.2.1", &hosts).replace('\'', "").replace("/etc/pd/", "");
        retry(admin, &line.split(' ').skip(1).collect::<Vec<_>>(), expected);
    };
    run_command("pd store init 'cassandra:", "");
    run_block(3, ADMIN_LOGIN, PASSWORD);
    run_command("pd store check 'cassandra:", "can tolerate 2 more node failures");
}

fn start_servers(cluster: &Cluster, admin: &Rig) -> Vec<Rig> {
    let mut servers: Vec<Rig> = Vec::new();
    for datacenter in DATACENTERS {
        let config = configuration(cluster, admin, datacenter, ("pd", PASSWORD));
        let mut server = Rig::prepare(&format!("node = 'pd-{}'\n{config}", datacenter.name()));
        if let Some(first) = servers.first() {
            server.create_data_dir();
            std::fs::copy(first.data().join("key"), server.data().join("key")).unwrap();
            server.use_credentials_of(first.context());
        }
        server.up();
        servers.push(server);
    }
    servers
}

fn configuration(
    cluster: &Cluster,
    admin: &Rig,
    datacenter: Datacenter,
    (user, password): (&str, &str),
) -> String {
    let url = cluster.url("pd", datacenter);
    let password_file = admin.secret_file(&format!("{user}-password"), password);
    let home = admin.home().display();
    format!(
        "[deliver.webhook]\nallow = '127.0.0.1'\n[store]\ndefault = '{url}'\n\
         [store.cassandra]\nusername = '{user}'\npassword_file = '{password_file}'\n\
         ca = '{home}/ca.pem'\ncert = '{home}/pd.pem'\nkey = '{home}/pd.key'\n"
    )
}

fn nodetool(cluster: &Cluster, node: u8, arguments: &str) {
    let output = cluster.nodes.lock().unwrap()[usize::from(node - 1)].nodetool(arguments);
    assert!(output.status.success(), "nodetool {arguments} failed on node {node}: {output:?}");
}

/// Executes a CQL statement. Retries on failure, because nodes cache roles for two seconds and may not see a recent
/// change.
fn execute(cluster: &Cluster, login: (&str, &str), statement: &str) {
    let mut last_error = String::new();
    let is_done = poll(TIMEOUT, || {
        std::thread::sleep(Duration::from_millis(500));
        let result = cql::execute_as(cluster.address(1), login, statement, TIMEOUT);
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

/// Returns the IDs of the received webhooks, grouped by dedup key. A retried webhook keeps its ID.
fn message_ids(pager: &http::Server) -> BTreeMap<String, BTreeSet<String>> {
    let mut ids = BTreeMap::<_, BTreeSet<_>>::new();
    for page in pager.requests() {
        let key = page.json()["event"]["data"]["incident_key"].as_str().unwrap().to_owned();
        ids.entry(key).or_default().insert(page.header("x-webhook-id").to_owned());
    }
    ids
}

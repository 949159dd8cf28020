//! Tests connecting to a cluster that requires a password, TLS and a client certificate.

use std::fs;
use std::path::Path;
use std::time::Duration;

use pd_kit::certificate_authority::Authority;
use pd_kit::cluster::{Cluster, Member, Speed, cql, fetch};
use pd_kit::office::assert_contains_all;
use pd_kit::rig::{Rig, poll};

/// How long the node may take to create its first user.
const START: Duration = Duration::from_secs(300);
const STATEMENT: Duration = Duration::from_secs(10);
/// How long an incident may take to appear.
const INCIDENT_TIMEOUT: Duration = Duration::from_secs(60);
const ADMIN: (&str, &str) = ("cassandra", "cassandra");

/// Returns a server configuration that uses the named files in the directory `at`.
fn configuration(
    at: &Path,
    url: &str,
    user: &str,
    password: &str,
    ca: &str,
    with_client_cert: bool,
) -> String {
    let file = |name: &str| at.join(name).display().to_string();
    let client_cert = format!("cert = {:?}\nkey = {:?}\n", file("pd.pem"), file("pd.key"));
    format!(
        "[store]\ndefault = {url:?}\n[store.cassandra]\nusername = {user:?}\npassword_file = {:?}\nca = {:?}\n{}",
        file(password),
        file(ca),
        if with_client_cert { client_cert } else { String::new() }
    )
}

#[test]
fn pd_connects_to_cassandra_with_password_and_client_certificate() {
    let tools = fetch::tools().unwrap();
    let cluster = Cluster::prepare(&tools, Speed::Start);
    let node = cluster.network.address(Member::Node(1));
    let mut rig = Rig::prepare("");
    let home = rig.home().to_owned();
    let put = |name: &str, text: &str| fs::write(home.join(name), text).unwrap();
    let authority = Authority::generate();
    let another = Authority::generate();
    let (certificate, key) = authority.sign(&node.to_string());
    put("node.pem", &format!("{key}{certificate}"));
    put("ca.pem", &authority.pem());
    put("another.pem", &another.pem());
    let (certificate, key) = authority.sign("pd");
    put("pd.pem", &certificate);
    put("pd.key", &key);
    put("password", "open sesame\n");
    put("admin", ADMIN.1);
    put("wrong", "let me in");
    cluster.nodes.lock().unwrap()[0].require_login(&home.join("node.pem"), &home.join("ca.pem"));
    cluster.spawn_nodes(&[1]);
    let execute = |statement: &str| cql::execute_as(node, ADMIN, statement, STATEMENT);
    let role = "CREATE ROLE IF NOT EXISTS pd WITH PASSWORD = 'open sesame' AND LOGIN = true";
    let mut last_error = String::new();
    let up = poll(START, || execute(role).map_err(|error| last_error = error.to_string()).is_ok());
    assert!(up, "{last_error}\n{}", cluster.logs());

    let url = format!("cassandra://{node}/secure?dc=dc1");
    let config = |name: &str, (user, password, ca, with_client_cert): (&str, &str, &str, bool)| {
        put(name, &configuration(&home, &url, user, password, ca, with_client_cert));
        home.join(name).display().to_string()
    };
    let admin = config("admin.toml", (ADMIN.0, "admin", "ca.pem", true));
    rig.ok(&["store", "init", "--config", &admin, "--replication", "dc1=1"]);
    let own = config("own.toml", ("pd", "password", "ca.pem", true));
    let client = Rig::prepare("");
    let failed_check = |config: &str| {
        let output = client.pd(&["store", "check", "--config", config]);
        let message = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        assert!(!output.status.success(), "{message}");
        message
    };
    let message = failed_check(&own);
    assert!(message.contains("SELECT"), "{message}");
    execute("GRANT SELECT ON KEYSPACE secure TO pd").unwrap();
    execute("GRANT MODIFY ON KEYSPACE secure TO pd").unwrap();
    assert_contains_all(&failed_check(&own), &["GRANT SELECT ON KEYSPACE system_views"]);
    put("anonymous.toml", &format!("[store]\ndefault = {url:?}"));
    assert_contains_all(
        &failed_check(home.join("anonymous.toml").to_str().unwrap()),
        &["Cassandra requires authentication"],
    );
    execute("GRANT SELECT ON KEYSPACE system_views TO pd").unwrap();
    // Retry until the grant takes effect. A node reloads permissions only every two seconds.
    let mut message = String::new();
    let granted = poll(INCIDENT_TIMEOUT, || {
        let output = rig.pd(&["store", "check", "--config", &own]);
        message = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
        output.status.success()
    });
    assert!(granted, "{message}");
    for (wrong, expected) in [
        (("pd", "wrong", "ca.pem", true), "password"),
        (("pd", "password", "another.pem", true), "certificate"),
        (("pd", "password", "ca.pem", false), "certificate"),
    ] {
        let message = failed_check(&config("wrong.toml", wrong));
        assert!(message.to_lowercase().contains(expected), "{wrong:?}: {message}");
    }

    rig.configure(&configuration(&home, &url, "pd", "password", "ca.pem", true));
    rig.up();
    let response = rig.trigger("locked");
    assert_eq!(response.status, 202, "{response:?} {}", rig.output());
    rig.wait_until("the incident is opened", INCIDENT_TIMEOUT, || {
        !rig.list("/incidents?statuses[]=triggered", "incidents").is_empty()
    });
    // An operator who has lost every token can create a new one on any server's host.
    let token = rig.ok(&["admin", "token", "-q", "--data", &rig.data().display().to_string()]);
    let mut audit_command = rig.command();
    audit_command.env("PD_URL", rig.url()).env("PD_TOKEN", token.trim()).args(["audit", "-o", "json"]);
    let audit_log = String::from_utf8(audit_command.output().unwrap().stdout).unwrap();
    assert!(audit_log.contains("pd admin token"), "{audit_log}");

    // Rotate the CA, both certificates and the password while the server is running.
    execute("ALTER ROLE pd WITH PASSWORD = 'rotated'").unwrap();
    put("password", "rotated");
    put("ca.pem", &another.pem());
    let (certificate, key) = another.sign("pd");
    put("pd.pem", &certificate);
    put("pd.key", &key);
    let restart_node_as = |name: &str| {
        cluster.kill(&[1]);
        let (certificate, key) = another.sign(name);
        put("node.pem", &format!("{key}{certificate}"));
        cluster.spawn_nodes(&[1]);
        assert!(poll(START, || execute("USE system").is_ok()), "{}", cluster.logs());
    };
    restart_node_as("cassandra.example.org");
    assert_contains_all(&failed_check(&own), &["does not list its IP address"]);
    // The cluster has only one node, so the server has had no quorum since the restart.
    rig.wait_until("the server is not ready", INCIDENT_TIMEOUT, || {
        ["/health", "/health?check=intake"].iter().all(|path| rig.get(path).status == 503)
    });
    let health = rig.get("/health").to_string();
    assert!(health.contains("quorum") || health.contains("no Cassandra node is reachable"), "{health}");
    let rejection = rig.trigger("no quorum");
    assert!(rejection.status == 503 && !rejection.to_string().contains("driver"), "{rejection}");

    restart_node_as(&node.to_string());
    rig.wait_until("the server reconnects", START, || rig.trigger("rotated").status == 202);
    rig.wait_until("the server is ready", INCIDENT_TIMEOUT, || rig.get("/health").status == 200);
    assert!(!rig.output().contains("driver bug"), "{}", rig.output());
    assert_eq!(rig.term(), Some(0), "{}", rig.output());
}

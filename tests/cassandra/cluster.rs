//! Tests that the test cluster itself starts, and that each injected failure has the intended effect.

use std::io::Error;
use std::net::{SocketAddr, UdpSocket};
use std::sync::Arc;
use std::time::Duration;

use pd_kit::cluster::cql::{Consistency, execute, rows};
use pd_kit::cluster::{Access, Datacenter, Member, NODES, Place, alone, alone_with_partitions, shared};
use pd_kit::rig::poll;
use pd_kit::rig::power::Unsynced;
use scylla::client::execution_profile::ExecutionProfile;
use scylla::client::session::Session;
use scylla::client::session_builder::SessionBuilder;
use scylla::policies::load_balancing::DefaultPolicy;
use scylla::statement::Consistency as Level;

/// A generous timeout, because the machine may be busy with other tests.
const TIMEOUT: Duration = Duration::from_secs(60);
const STATEMENT_TIMEOUT: Duration = Duration::from_secs(5);

#[test]
fn all_five_nodes_serve_a_new_keyspace() {
    let cluster = shared();
    let table = create_table(&cluster);
    assert_ne!(cluster.keyspace(), cluster.keyspace());
    for node in NODES {
        let read = format!("SELECT id FROM {table} WHERE id = 0");
        let all = poll(TIMEOUT, || succeeds(&cluster, node, &read, Consistency::All));
        assert!(all, "node {node} cannot read from all nodes");
    }
}

#[tokio::test]
async fn quorum_survives_frozen_datacenter_and_killed_node() {
    let cluster = alone();
    let table = create_table(&cluster);
    let session = session(&cluster, Datacenter::One).await;
    cluster.freeze(Datacenter::Two.nodes());
    assert!(cluster.is_running(3) && cluster.is_running(4));
    let insert = format!("INSERT INTO {table} (id) VALUES (1)");
    assert!(
        !succeeds(&cluster, 1, &insert, Consistency::All),
        "a write at consistency ALL should fail while a node is frozen"
    );
    session.query_unpaged(insert, ()).await.unwrap();

    cluster.thaw(&[4]);
    cluster.kill(&[1]);
    assert!(!cluster.is_running(1));
    // The remaining nodes form a quorum, but the driver first has to detect that a node is down, so retry.
    let insert = format!("INSERT INTO {table} (id) VALUES (2)");
    assert!(poll(TIMEOUT, || succeeds(&cluster, 2, &insert, Consistency::Quorum)));
    cluster.kill(&[5]);
    let insert = format!("INSERT INTO {table} (id) VALUES (3)");
    assert!(
        !succeeds(&cluster, 2, &insert, Consistency::Quorum),
        "a quorum write should fail with only two of five nodes"
    );

    cluster.start_nodes(&[1, 5]);
    assert!(cluster.is_running(1) && cluster.is_running(5));
    cluster.thaw(&[3]);
    cluster.wait_until_whole(TIMEOUT * 4);
}

#[test]
fn packets_can_be_dropped_in_one_or_both_directions() {
    let cluster = alone_with_partitions();
    let one = cluster.place(Datacenter::One);
    let two = cluster.place(Datacenter::Two);
    let here = socket(&one);
    let there = socket(&two);
    let connectivity = || (arrives(&here, &there), arrives(&there, &here));
    assert_eq!(connectivity(), (true, true));
    cluster.drop_packets(&Datacenter::One.members(), &Datacenter::Two.members());
    assert_eq!(connectivity(), (false, true));
    cluster.partition(&[Member::Place(Datacenter::One)], &[Member::Place(Datacenter::Two)]);
    assert_eq!(connectivity(), (false, false));
    cluster.heal();
    assert_eq!(connectivity(), (true, true));
}

#[test]
fn node_behind_one_way_partition_cannot_reach_quorum() {
    let cluster = alone_with_partitions();
    let table = create_table(&cluster);
    let insert = format!("INSERT INTO {table} (id) VALUES (1)");
    // Drop only the packets going to nodes 4 and 5. The other nodes still hear from these two, and so consider them
    // alive.
    let rest: Vec<_> = [1, 2, 3].map(Member::Node).to_vec();
    cluster.drop_packets(&rest, &[Member::Node(4), Member::Node(5)]);
    assert!(!succeeds(&cluster, 1, &insert, Consistency::All));
    assert!(poll(TIMEOUT, || succeeds(&cluster, 1, &insert, Consistency::Quorum)));
    assert!(!succeeds(&cluster, 5, &insert, Consistency::Quorum));
    cluster.heal();
    cluster.wait_until_whole(TIMEOUT * 4);
}

#[test]
fn acknowledged_writes_survive_a_power_cut() {
    let cluster = alone();
    let table = create_table(&cluster);
    let nodes = Datacenter::Three.nodes();
    cluster.add_power_supply(nodes);
    cluster.wait_until_whole(TIMEOUT * 4);
    for id in 0..20 {
        let insert = format!("INSERT INTO {table} (id) VALUES ({id})");
        execute(cluster.address(5), &insert, Consistency::All, TIMEOUT).unwrap();
    }
    cluster.cut_power(nodes, Unsynced::Lost);
    cluster.start_nodes(nodes);
    // Freeze the other nodes so that they cannot supply any missing rows.
    cluster.freeze(&[1, 2, 3, 4]);
    let select = format!("SELECT id FROM {table}");
    let mut found = Err(Error::other("not asked"));
    poll(TIMEOUT, || {
        found = rows(cluster.address(5), &select, STATEMENT_TIMEOUT);
        found.is_ok()
    });
    assert_eq!(found.unwrap(), 20);
}

/// Creates a table with one column in a new keyspace.
fn create_table(cluster: &Access) -> String {
    let table = format!("{}.t", cluster.keyspace());
    let create = format!("CREATE TABLE {table} (id int PRIMARY KEY)");
    execute(cluster.address(1), &create, Consistency::Quorum, TIMEOUT).unwrap();
    let select = format!("SELECT id FROM {table} WHERE id = 0");
    for node in NODES {
        assert!(
            poll(TIMEOUT, || succeeds(cluster, node, &select, Consistency::One)),
            "node {node}: cannot read table {table}"
        );
    }
    table
}

fn succeeds(cluster: &Access, node: u8, statement: &str, consistency: Consistency) -> bool {
    execute(cluster.address(node), statement, consistency, STATEMENT_TIMEOUT).is_ok()
}

/// Opens a driver session that prefers the given datacenter.
async fn session(cluster: &Access, datacenter: Datacenter) -> Session {
    let policy = DefaultPolicy::builder().prefer_datacenter(datacenter.name().to_owned()).build();
    let profile =
        ExecutionProfile::builder().consistency(Level::Quorum).load_balancing_policy(policy).build();
    let builder = SessionBuilder::new().known_nodes_addr(cluster.contact_points());
    builder.default_execution_profile_handle(profile.into_handle()).build().await.unwrap()
}

fn socket(place: &Place) -> Arc<UdpSocket> {
    let socket = place.inside(|| UdpSocket::bind((place.address, 0))).unwrap();
    socket.set_read_timeout(Some(Duration::from_millis(500))).unwrap();
    Arc::new(socket)
}

/// Sends a few datagrams and returns whether any of them arrives.
fn arrives(from: &UdpSocket, to: &UdpSocket) -> bool {
    let address: SocketAddr = to.local_addr().unwrap();
    (0..4).any(|_| {
        from.send_to(b"hello", address).unwrap();
        to.recv(&mut [0; 16]).is_ok()
    })
}

//! A three-node Patroni cluster with strict synchronous replication and the default failover timings.

use std::fs;
use std::net::Ipv4Addr;
use std::process::Command;

use rustix::process::Signal;
use serde_json::{Value, json};

use super::{
    Machine, PORT, SETUP, TIMEOUT, bin_dir, find_program, new_address, new_schema, psql, signal_all, url,
};
use crate::cluster::supervisor::Process;
use crate::rig::poll;

const API_PORT: u16 = 18008;

pub struct Patroni {
    machine: Machine,
    nodes: Vec<(Ipv4Addr, Process)>,
}

impl Patroni {
    /// Panics if PostgreSQL, Patroni or etcd is not installed.
    pub fn start() -> Self {
        for required in ["patroni", "etcd"] {
            find_program(required);
        }
        let machine = Machine::new();
        let etcd = new_address();
        let clients = format!("http://{etcd}:12379");
        let peers = format!("http://{etcd}:12380");
        let command = format!(
            "etcd --data-dir etcd --listen-client-urls {clients} --advertise-client-urls {clients} \
             --listen-peer-urls {peers} --initial-advertise-peer-urls {peers} --initial-cluster default={peers}"
        );
        machine.spawn("etcd", &command);
        let start = |node| {
            let address = new_address();
            fs::write(machine.path(&format!("node{node}.yml")), configuration(&machine, node, address, etcd))
                .unwrap();
            (address, spawn(&machine, node))
        };
        let patroni = Self { nodes: (0..3).map(start).collect(), machine };
        let primary = patroni.nodes[patroni.wait_until_healthy()].0;
        for statement in SETUP {
            psql(primary, "postgres", statement).unwrap();
        }
        patroni
    }

    /// Creates an empty schema and returns its URL.
    pub fn new_url(&self) -> String {
        let addresses: Vec<_> = self.nodes.iter().map(|(address, _)| *address).collect();
        url(&addresses, &new_schema(addresses[self.wait_until_healthy()]))
    }

    /// Returns the name of a member that has this role, according to Patroni.
    fn member(&self, role: &str) -> Option<String> {
        let query_node = |(address, _): &(Ipv4Addr, _)| {
            let cluster: Value = serde_json::from_str(&call_api(*address, "/cluster", &[])?).ok()?;
            let members = cluster["members"].as_array()?;
            Some(members.iter().find(|member| member["role"] == role)?["name"].as_str()?.to_owned())
        };
        self.nodes.iter().find_map(query_node)
    }

    /// Waits until there is a primary with two standbys, one of them synchronous. Returns the primary's index.
    pub fn wait_until_healthy(&self) -> usize {
        let query = "SELECT count(*) = 2 AND bool_or(sync_state = 'sync') FROM pg_stat_replication";
        let mut primary = None;
        let is_healthy = poll(TIMEOUT * 2, || {
            primary = self
                .nodes
                .iter()
                .position(|(address, _)| psql(*address, "postgres", query).as_deref() == Ok("t"));
            primary.is_some() && self.member("sync_standby").is_some()
        });
        assert!(is_healthy, "{}\n{}", self.machine.output("node0"), self.machine.output("node1"));
        primary.unwrap()
    }

    /// Switches over to the synchronous standby and waits for that to complete.
    pub fn switch_over(&self) {
        let primary = self.wait_until_healthy();
        let body =
            json!({"leader": format!("node{primary}"), "candidate": self.member("sync_standby")}).to_string();
        call_api(self.nodes[primary].0, "/switchover", &["--data", &body]).expect("a switchover");
    }

    /// Kills Patroni and PostgreSQL on the primary, and waits until another node accepts commits.
    pub fn kill_primary(&self) {
        let primary = self.wait_until_healthy();
        self.nodes[primary].1.kill();
        signal_all(&self.machine.path(&format!("node{primary}")), Signal::KILL);
        let query =
            "SELECT NOT pg_is_in_recovery() AND bool_or(sync_state = 'sync') FROM pg_stat_replication";
        let accepts_commits =
            |(address, _): &(Ipv4Addr, _)| psql(*address, "postgres", query).as_deref() == Ok("t");
        assert!(
            poll(TIMEOUT, || self.nodes.iter().any(accepts_commits)),
            "no node accepted commits after the failover"
        );
    }
}

impl Drop for Patroni {
    /// Stops the PostgreSQL servers explicitly. Patroni runs them as detached processes, so they would keep running
    /// after Patroni is killed.
    fn drop(&mut self) {
        for (node, (_, patroni)) in self.nodes.iter().enumerate() {
            patroni.kill();
            signal_all(&self.machine.path(&format!("node{node}")), Signal::QUIT);
        }
    }
}

fn call_api(node: Ipv4Addr, path: &str, options: &[&str]) -> Option<String> {
    let mut curl = Command::new("curl");
    curl.args(["--silent", "--fail", "--noproxy", "*", "--max-time", "60"]).args(options);
    let output = curl.arg(format!("http://{node}:{API_PORT}{path}")).output().ok()?;
    output.status.success().then(|| String::from_utf8_lossy(&output.stdout).into_owned())
}

fn spawn(machine: &Machine, node: usize) -> Process {
    machine.spawn(&format!("node{node}"), &format!("patroni node{node}.yml"))
}

fn configuration(machine: &Machine, node: usize, address: Ipv4Addr, etcd: Ipv4Addr) -> String {
    let api = format!("{address}:{API_PORT}");
    let server = format!("{address}:{PORT}");
    let rules = ["host all,replication all 127.0.0.0/8 trust"];
    let parameters =
        json!({"unix_socket_directories": "", "dynamic_shared_memory_type": "mmap", "wal_log_hints": "on"});
    json!({
        "scope": "pd", "name": format!("node{node}"),
        "restapi": {"listen": api, "connect_address": api},
        "etcd3": {"hosts": format!("{etcd}:12379")},
        "watchdog": {"mode": "off"},
        "bootstrap": {
            "dcs": {"synchronous_mode": true, "synchronous_mode_strict": true, "postgresql": {"use_pg_rewind": true}},
            "initdb": [{"encoding": "UTF8"}, "no-locale"],
        },
        "postgresql": {
            "listen": server, "connect_address": server, "pg_hba": rules, "parameters": parameters,
            "data_dir": machine.path(&format!("node{node}")), "bin_dir": bin_dir(),
            "pgpass": machine.path(&format!("node{node}.pgpass")),
            "authentication": {"superuser": {"username": "postgres"}, "replication": {"username": "replicator", "password": "unused"}},
        },
    })
    .to_string()
}

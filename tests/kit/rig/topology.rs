//! Runs a rig as two servers on a shared store behind a load balancer. `PD_TEST_TOPOLOGY` turns this on for every rig.

use std::fs;
use std::os::unix::fs::DirBuilderExt as _;
use std::sync::{Arc, Mutex};

use pd_base::clock::SystemClock;
use pd_base::config::Stores;
use pd_base::ids::SystemIds;
use pd_store::postgres::Purpose;
use pd_store::shared::Database;

use super::balancer::Balancer;
use super::http::Connection;
use super::process::Server;
use super::{Rig, START_TIMEOUT, poll};
use crate::cluster::{self, Datacenter};

pub(super) struct Pair {
    /// The store settings that are appended to the configuration of both servers.
    store_config: String,
    second: Option<Server>,
    second_address: String,
    balancer: Balancer,
    /// The Cassandra keyspace, if any. It is declared last so that it is dropped after the servers have stopped.
    keyspace: Option<KeyspaceLease>,
}

/// Exclusive use of a Cassandra keyspace. Keyspaces are emptied and reused, because the test nodes have too little
/// memory for one keyspace per test.
struct KeyspaceLease(String);

static FREE_KEYSPACES: Mutex<Vec<String>> = Mutex::new(Vec::new());

impl KeyspaceLease {
    fn acquire() -> Self {
        let cluster = cluster::shared();
        let free = FREE_KEYSPACES.lock().unwrap().pop();
        let Some(url) = free else { return Self(cluster.url(&cluster.keyspace(), Datacenter::One)) };
        let stores = Stores::from_default(url.parse().unwrap());
        let clear = async || {
            let clock = Arc::new(SystemClock::new());
            let ids = Arc::new(SystemIds);
            let database =
                Database::open(&stores.intakes, &stores, Purpose::Repairing, clock, ids).await.ok()?;
            database.cassandra()?.clear().await.ok()
        };
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        assert!(poll(START_TIMEOUT * 5, || runtime.block_on(clear()).is_some()), "cannot clear {url}");
        Self(url)
    }
}

impl Drop for KeyspaceLease {
    fn drop(&mut self) {
        FREE_KEYSPACES.lock().unwrap().push(self.0.clone());
    }
}

impl Pair {
    /// Returns the configuration for both servers. Their public URL points at the load balancer, as the manual
    /// recommends.
    pub(super) fn configure(&self, config: &str) -> String {
        let public_url = if config.contains("public_url") {
            String::new()
        } else {
            format!("public_url = 'http://{}'\n", self.balancer.address())
        };
        format!("{public_url}{config}{}", self.store_config)
    }
}

impl Rig {
    /// Starts a single server on SQLite regardless of the topology. Use this to test a server's connections,
    /// limits, signals or files.
    pub fn start_alone(config: &str) -> Self {
        let mut rig = Self::prepare(config);
        rig.ignore_topology();
        rig.up();
        rig
    }

    /// Makes the rig run a single server regardless of the topology. Call this before the rig is started.
    pub fn ignore_topology(&mut self) {
        self.ignores_topology = true;
    }

    /// Makes the rig run two servers on this empty store. Takes effect at the next start.
    pub fn use_two_servers(&mut self, url: &str) {
        self.wait_until("the tables exist", START_TIMEOUT * 5, || {
            self.pd(&["store", "init", url]).status.success()
        });
        let store_config =
            format!("\n[store]\ndefault = {url:?}\n[store.postgres]\nreplication = 'storage'\n");
        self.pair = Some(Pair {
            store_config,
            second: None,
            second_address: String::new(),
            balancer: Balancer::start(),
            keyspace: None,
        });
    }

    /// Applies the topology that `PD_TEST_TOPOLOGY` selects. A test that configures its own store or prepares its
    /// own data still runs a single server.
    pub(super) fn apply_topology(&mut self) {
        let Ok(topology) = std::env::var("PD_TEST_TOPOLOGY") else { return };
        let names_store = self.config.as_ref().is_some_and(|config| config.contains("[store"));
        if self.ignores_topology || self.pair.is_some() || names_store || self.data.exists() {
            return;
        }
        match topology.as_str() {
            "postgres" => self.use_two_servers(&crate::postgres::shared().new_url()),
            "cassandra" => {
                // Use a separate thread, because the test may be running inside an async runtime.
                let keyspace = std::thread::spawn(KeyspaceLease::acquire).join().unwrap();
                self.use_two_servers(&keyspace.0);
                self.pair.as_mut().expect("just set").keyspace = Some(keyspace);
            }
            other => panic!("invalid PD_TEST_TOPOLOGY `{other}`: expected postgres or cassandra"),
        }
    }

    /// Starts the second server, and points all clients at the load balancer. The first server must be ready.
    pub(super) fn start_second_server(&mut self) -> Result<(), String> {
        if self.pair.is_none() {
            return Ok(());
        }
        let data = self.home().join("second-data");
        fs::DirBuilder::new().recursive(true).mode(0o700).create(&data).unwrap();
        fs::copy(self.data.join("key"), data.join("key")).unwrap();
        fs::write(data.join("node"), "second").unwrap();
        let mut server = Server::start(self.serve_command(&data), self.terminal);
        let address = server.address(START_TIMEOUT)?;
        let health = || Connection::open(&address)?.request("GET", "/health", "", None);
        if !poll(START_TIMEOUT, || health().is_ok_and(|response| response.status == 200)) {
            return Err(server.output());
        }

        let pair = self.pair.as_mut().expect("checked above");
        pair.second = Some(server);
        pair.second_address.clone_from(&address);
        let first = std::mem::replace(&mut self.context.address, pair.balancer.address().to_owned());
        pair.balancer.set_backends(vec![first.clone(), address]);
        let contexts = self.home().join("config/pd/config.toml");
        if let Ok(text) = fs::read_to_string(&contexts) {
            fs::write(&contexts, text.replace(&first, &self.context.address)).unwrap();
        }
        Ok(())
    }

    /// Returns the second server's URL, which bypasses the load balancer.
    pub fn second_url(&self) -> String {
        format!("http://{}", self.pair.as_ref().expect("two servers").second_address)
    }

    pub fn server_count(&self) -> usize {
        if self.pair.is_some() { 2 } else { 1 }
    }

    pub(super) fn second_server(&self) -> Option<&Server> {
        self.pair.as_ref()?.second.as_ref()
    }

    pub(super) fn take_second_server(&mut self) -> Option<Server> {
        let pair = self.pair.as_mut()?;
        // Remove the backends, because another test's server may reuse their ports.
        pair.balancer.set_backends(Vec::new());
        pair.second.take()
    }
}

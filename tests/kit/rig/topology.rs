//! Runs a rig as two servers on a shared store behind a load balancer. `PD_TEST_TOPOLOGY` turns this on for every rig.

use std::fs;
use std::os::unix::fs::DirBuilderExt as _;

use super::balancer::Balancer;
use super::http::Connection;
use super::process::Server;
use super::{Rig, START_TIMEOUT, poll};
use crate::cluster::{self, Datacenter};

pub(super) struct Pair {
    /// Appended to the configuration of both servers.
    pub(super) store_config: String,
    second: Option<Server>,
    balancer: Balancer,
}

impl Rig {
    /// Runs two servers on this empty store from the next start on.
    pub fn use_two_servers(&mut self, url: &str) {
        self.wait_until("the tables exist", START_TIMEOUT * 5, || {
            self.pd(&["store", "init", url]).status.success()
        });
        let store_config =
            format!("\n[store]\ndefault = {url:?}\n[store.postgres]\nreplication = 'storage'\n");
        self.pair = Some(Pair { store_config, second: None, balancer: Balancer::start() });
    }

    /// A test that names its own store or prepares its own data keeps its single server.
    pub(super) fn apply_topology(&mut self) {
        let Ok(topology) = std::env::var("PD_TEST_TOPOLOGY") else { return };
        let names_store = self.config.as_ref().is_some_and(|config| config.contains("[store"));
        if self.pair.is_some() || names_store || self.data.exists() {
            return;
        }
        let url = match topology.as_str() {
            "postgres" => crate::postgres::shared().new_url(),
            "cassandra" => {
                let cluster = cluster::shared();
                cluster.url(&cluster.keyspace_name(), Datacenter::One)
            }
            other => panic!("invalid PD_TEST_TOPOLOGY `{other}`: expected postgres or cassandra"),
        };
        self.use_two_servers(&url);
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
            return Err(server.said());
        }

        let pair = self.pair.as_mut().expect("checked above");
        pair.second = Some(server);
        let first = std::mem::replace(&mut self.context.address, pair.balancer.address().to_owned());
        pair.balancer.set_backends(vec![first.clone(), address]);
        let contexts = self.home().join("config/pd/config.toml");
        if let Ok(text) = fs::read_to_string(&contexts) {
            fs::write(&contexts, text.replace(&first, &self.context.address)).unwrap();
        }
        Ok(())
    }

    pub(super) fn second_server(&self) -> Option<&Server> {
        self.pair.as_ref()?.second.as_ref()
    }

    pub(super) fn take_second_server(&mut self) -> Option<Server> {
        let pair = self.pair.as_mut()?;
        // Another test's server may get these ports next.
        pair.balancer.set_backends(Vec::new());
        pair.second.take()
    }
}

//! Three servers with an outage buffer, behind a round-robin load balancer.

use std::net::{IpAddr, Ipv4Addr};

use pd_wire::buffer::{Buffer, Mode};
use serde_json::Value;

use super::TIMEOUT;
use crate::cluster::{Cluster, DATACENTERS, Datacenter};
use crate::datacenter::installation::{create_keyspace, status};
use crate::mocks::proxy::Front;
use crate::postgres;
use crate::rig::balancer::Balancer;
use crate::rig::http::{Connection, Response};
use crate::rig::{Host, Rig};

const NAMES: [&str; 3] = ["one", "two", "three"];

pub struct Servers {
    pub rigs: [Rig; 3],
    /// The address at which the servers reach mock receivers.
    pub(super) mock_address: IpAddr,
    /// Each server's `[store]` settings.
    stores: [String; 3],
    balancer: Balancer,
    /// The proxies at which the servers reach each other. If there are none, they use their own addresses.
    peer_links: Vec<Front>,
}

impl Servers {
    /// Prepares servers on a new schema. The first one reaches the database through `link`.
    pub fn on_postgres(database: &postgres::Server, link: &Front) -> Self {
        let url = database.new_url();
        link.forward_to(&database.origin());
        let linked =
            url.replace(&format!("{}:{}", database.address, postgres::PORT), &link.address().to_string());
        let store = |url| format!("default = '{url}'\n[store.postgres]\nreplication = 'none'");
        let servers = Self::prepare([&linked, &url, &url].map(store));
        servers.rigs[0].ok(&["store", "init", &url]);
        servers
    }

    /// Prepares servers on a new keyspace.
    pub(super) fn on_cassandra(cluster: &Cluster) -> Self {
        let keyspace = cluster.keyspace_name();
        create_keyspace(&cluster.url(&keyspace, Datacenter::One));
        Self::prepare(DATACENTERS.map(|home| format!("default = '{}'", cluster.url(&keyspace, home))))
    }

    fn prepare(stores: [String; 3]) -> Self {
        Self {
            rigs: NAMES.map(|_| Rig::prepare("")),
            mock_address: Ipv4Addr::LOCALHOST.into(),
            stores,
            balancer: Balancer::start(),
            peer_links: Vec::new(),
        }
    }

    /// Moves each server to its datacenter's network, where it can be partitioned from the cluster.
    pub(super) fn in_datacenters(mut self, cluster: &Cluster) -> Self {
        for (rig, place) in self.rigs.iter_mut().zip(cluster.places()) {
            rig.set_host(Host {
                address: place.address,
                command: Box::new(move |program| place.command(program)),
            });
        }
        self.mock_address = cluster.tests();
        self
    }

    /// Routes calls between the servers through proxies that can be cut. Call this before the start.
    pub(super) fn add_peer_links(&mut self) {
        self.peer_links = NAMES.map(|_| Front::start()).into();
    }

    /// Starts the servers and waits until they know each other. `config` continues the `[buffer]` section.
    pub fn start(&mut self, config: &str) {
        let url = self.url();
        let key = self.rigs[0].data().join("key");
        for (index, name) in NAMES.into_iter().enumerate() {
            let store = &self.stores[index];
            let peer_url =
                self.peer_links.get(index).map(|link| format!("peer_url = 'http://{}'", link.address()));
            let credentials = self.rigs[0].context().clone();
            let rig = &mut self.rigs[index];
            rig.configure(&format!(
                "node = '{name}'\npublic_url = '{url}'\n[store]\n{store}\n[buffer]\nenabled = true\n{}\n{config}",
                peer_url.unwrap_or_default()
            ));
            if index > 0 {
                rig.add_arguments(&["--key-file", key.to_str().unwrap()]);
                rig.use_credentials_of(&credentials);
            }
            rig.up();
            rig.keep_address();
        }
        self.balancer.set_backends(self.rigs.iter().map(|rig| rig.context().address.clone()).collect());
        self.connect_peer_links();
        for rig in &self.rigs {
            rig.wait_until("the server reaches both peers", TIMEOUT, || {
                buffer_status(rig).is_some_and(|buffer| buffer.reachable_peers.len() == 2)
            });
        }
    }

    /// Returns the load balancer's URL.
    pub fn url(&self) -> String {
        format!("http://{}", self.balancer.address())
    }

    pub(super) fn cut_peer_links(&self) {
        self.peer_links.iter().for_each(Front::cut);
    }

    pub(super) fn connect_peer_links(&self) {
        for (link, rig) in self.peer_links.iter().zip(&self.rigs) {
            link.forward_to(&rig.url());
        }
    }

    /// Sends a request through the load balancer, as the administrator. `headers` are extra lines that end in CRLF.
    pub(super) fn request(
        &self,
        method: &str,
        path: &str,
        headers: &str,
        body: &Value,
    ) -> Result<Response, String> {
        let headers = format!("authorization: Token token={}\r\n{headers}", self.rigs[0].context().token);
        let response = Connection::open(self.balancer.address())
            .and_then(|mut connection| {
                connection.request_with(method, path, &headers, Some(body.to_string().as_bytes()))
            })
            .map_err(|error| error.to_string())?;
        if response.status < 300 { Ok(response) } else { Err(response.to_string()) }
    }

    /// Returns the index of the server that is paging without the database.
    pub(super) fn paging(&self) -> Option<usize> {
        self.rigs.iter().position(|rig| {
            rig.is_up() && buffer_status(rig).is_some_and(|buffer| buffer.mode == Mode::Paging)
        })
    }

    pub(super) fn output(&self) -> String {
        NAMES.iter().zip(&self.rigs).map(|(name, rig)| format!("== {name}\n{}\n", rig.output())).collect()
    }
}

pub fn buffer_status(rig: &Rig) -> Option<Buffer> {
    status(rig)?.process.buffer
}

/// Waits until the server uses the database again, and has stored everything from the outage.
pub fn wait_for_recovery(rig: &Rig) {
    rig.wait_until("the server has recovered", TIMEOUT, || has_recovered(rig));
}

pub(super) fn has_recovered(rig: &Rig) -> bool {
    buffer_status(rig).is_some_and(|buffer| buffer.mode == Mode::Normal && buffer.events == 0)
        && rig.get("/health").status == 200
}

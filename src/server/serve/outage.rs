//! Connects a server to its peers, and starts the tasks that keep it paging during a database outage.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::FutureExt as _;
use pd_pipeline::outage::{self, Outage};
use pd_pipeline::peers::Peers;
use pd_pipeline::stage::ProcessEnv;
use tokio::sync::watch;
use url::Url;

use super::Server;
use crate::Error;
use crate::config::Config;
use crate::peer_network::{self, HttpNetwork};
use crate::startup::data_dir::DataDir;
use crate::status::peers::Reports;
use crate::stores::Stores;

pub(super) struct PeerLinks {
    pub(super) peers: Peers,
    network: Arc<HttpNetwork>,
    /// Has the stores as they were opened.
    direct: ProcessEnv,
}

impl PeerLinks {
    /// If the buffer is enabled, this replaces the journal stores with ones that can go through a peer.
    pub(super) async fn connect(
        config: &Config,
        data_dir: &DataDir,
        url: &Url,
        stores: &mut Stores,
        env: &mut ProcessEnv,
    ) -> Result<Self, Error> {
        let network =
            HttpNetwork::new(Arc::clone(&data_dir.keyring), Arc::clone(&env.clock), Arc::clone(&env.ids));
        let network = Arc::new(network.map_err(|error| Error::Runtime(std::io::Error::other(error)))?);
        let own_url = peer_network::own_url(config, url, &*env.clock).await;
        let peers =
            Peers::new(data_dir.node.clone(), own_url, Arc::clone(&network) as _, Arc::clone(&env.clock));
        let direct = env.clone();
        if config.buffer.is_enabled {
            for store in [&mut env.intakes, &mut env.incidents, &mut env.notify, &mut stores.intakes] {
                *store = peers.with_relay(store);
            }
        }
        Ok(Self { peers, network, direct })
    }
}

impl Server {
    /// Call this before the stages run. Returns `None` if the server has no buffer.
    pub(super) async fn start_outage_tasks(
        &mut self,
        links: PeerLinks,
        threads: &tokio::runtime::Handle,
    ) -> Option<Arc<Outage>> {
        let deps = outage::Deps {
            node: self.data_dir.node.clone(),
            buffer: self.sources.buffer.clone()?,
            env: self.env.clone(),
            direct: links.direct,
            is_store_shared: self.sources.stores.are_shared(),
            archive: Arc::clone(&self.stores.archive),
            archive_after: self.sources.config.borrow().retention.incidents,
            incidents: self.incidents.clone(),
            notify: self.sources.notify.clone(),
            dispatcher: self.dispatcher.clone(),
            stopping: self.serving.clone(),
        };
        let (outage, task) = Outage::open(deps).await;
        // The task does the stages' work, so it runs on their threads and stops with them.
        self.stages.spawn_on(task.map(Ok), threads);
        tokio::spawn(learn_addresses(self.peers.subscribe(), links.peers));
        self.peer_routes = links.network.router(Arc::clone(&outage));
        Some(outage)
    }
}

async fn learn_addresses(mut reports: watch::Receiver<Reports>, peers: Peers) {
    let mut known = BTreeMap::new();
    while reports.changed().await.is_ok() {
        for report in reports.borrow().iter() {
            let url = report.process.buffer.as_ref().and_then(|buffer| buffer.peer_url.as_ref());
            // An unchanged report must not replace a newer address, which the peer may have announced directly.
            if let Some(url) = url
                && known.insert(report.process.node.clone(), url.clone()).as_ref() != Some(url)
            {
                peers.add(&report.process.node, url);
            }
        }
    }
}

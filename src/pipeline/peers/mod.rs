//! Direct calls between servers, which they need while the database is unavailable. Nothing here is consensus: a
//! server acts on what it last heard, and a server that hears nothing acts alone.

mod protocol;
mod relay;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{BoxFuture, join_all};
use pd_base::clock::{SharedClock, within};
use pd_base::mutex::Mutex;
use pd_domain::command::{Command, CommandResult};

pub use self::protocol::{
    BufferedEntry, Cursors, PeerStatus, PendingEvents, Request, Response, SyncRequest, SyncResponse,
};
pub use self::relay::{StoreCall, StoreResult};
use crate::ordered_watch::OrderedWatch;

const PEERS_MAX: usize = 32;
const STATUS_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a peer counts as present after its last response. One lost call must not start a second pager.
pub(crate) const PRESENT_FOR: Duration = Duration::from_secs(3);

/// Carries calls to other servers, and authenticates both sides.
pub trait Network: Send + Sync + 'static {
    fn call<'call>(
        &'call self,
        url: &'call str,
        request: Request,
    ) -> BoxFuture<'call, Result<Response, String>>;
}

/// The other servers, by node name.
#[derive(Clone)]
pub struct Peers(Arc<Shared>);

struct Shared {
    node: String,
    url: String,
    network: Arc<dyn Network>,
    clock: SharedClock,
    known: Mutex<BTreeMap<String, Peer>>,
    /// The peer through which this server reaches the database, if it cannot do so directly.
    relay: OrderedWatch<Option<String>>,
}

#[derive(Default)]
struct Peer {
    url: String,
    status: Option<PeerStatus>,
    /// When `status` was received, in monotonic time.
    responded_at: Duration,
    /// Why the last call failed, if it did.
    error: Option<String>,
}

impl Peers {
    /// `node` and `url` describe this server.
    pub fn new(node: String, url: String, network: Arc<dyn Network>, clock: SharedClock) -> Self {
        Self(Arc::new(Shared {
            node,
            url,
            network,
            clock,
            known: Mutex::default(),
            relay: OrderedWatch::default(),
        }))
    }

    pub(crate) fn own_node(&self) -> &str {
        &self.0.node
    }

    pub fn own_url(&self) -> &str {
        &self.0.url
    }

    /// Adds a peer or updates its address. If there are too many, forgets the one that has been silent longest.
    pub fn add(&self, node: &str, url: &str) {
        if node == self.0.node {
            return;
        }
        let mut known = self.0.known.lock();
        if known.len() >= PEERS_MAX && !known.contains_key(node) {
            let silent = known.iter().min_by_key(|(_, peer)| (peer.error.is_none(), peer.responded_at));
            if let Some(silent) = silent.map(|(node, _)| node.clone()) {
                known.remove(&silent);
            }
        }
        url.clone_into(&mut known.entry(node.to_owned()).or_default().url);
    }

    pub(crate) fn urls(&self) -> BTreeMap<String, String> {
        self.0.known.lock().iter().map(|(node, peer)| (node.clone(), peer.url.clone())).collect()
    }

    /// Why the last call to this peer failed, if it did.
    pub fn error(&self, node: &str) -> Option<String> {
        self.0.known.lock().get(node)?.error.clone()
    }

    /// The peers whose last call failed.
    pub fn unreachable(&self) -> Vec<String> {
        let known = self.0.known.lock();
        known.iter().filter(|(_, peer)| peer.error.is_some()).map(|(node, _)| node.clone()).collect()
    }

    /// The peers that responded to their last call.
    pub(crate) fn reachable(&self) -> Vec<String> {
        let known = self.0.known.lock();
        let reachable = known.iter().filter(|(_, peer)| peer.status.is_some() && peer.error.is_none());
        reachable.map(|(node, _)| node.clone()).collect()
    }

    /// The status of each peer that has responded recently.
    pub(crate) fn present(&self) -> Vec<PeerStatus> {
        let now = self.0.clock.monotonic();
        let known = self.0.known.lock();
        let recent = known.values().filter(|peer| now < peer.responded_at + PRESENT_FOR);
        recent.filter_map(|peer| peer.status.clone()).collect()
    }

    /// The peer that is paging during an outage.
    pub(crate) fn leader(&self) -> Option<PeerStatus> {
        self.present().into_iter().filter(|peer| peer.is_leader).max_by_key(PeerStatus::rank)
    }

    pub fn relay(&self) -> Option<String> {
        self.0.relay.get()
    }

    pub(crate) fn set_relay(&self, node: Option<String>) {
        self.0.relay.set(node);
    }

    /// Asks every peer for its status, and tells it this server's address.
    pub(crate) async fn survey(&self) {
        let hello = || Request::Hello { node: self.0.node.clone(), url: self.0.url.clone() };
        join_all(self.urls().keys().map(|node| self.call(node, hello(), STATUS_TIMEOUT))).await;
    }

    /// Like [`Self::present`], but first asks the reachable peers, while a client is waiting.
    pub(crate) async fn current_statuses(&self) -> Vec<PeerStatus> {
        self.broadcast(&Request::Hello { node: self.0.node.clone(), url: self.0.url.clone() }).await;
        self.present()
    }

    /// Asks a peer to decide a command. Returns `None` if it declines or does not respond.
    pub(crate) async fn forward(
        &self,
        peer: &str,
        command: &Command,
        timeout: Duration,
    ) -> Option<CommandResult> {
        let request = Request::Command { node: self.0.node.clone(), command: Box::new(command.clone()) };
        match self.call(peer, request, timeout).await {
            Ok(Response::Command(result)) => result,
            _ => None,
        }
    }

    /// Sends a request to every reachable peer, and returns the responses that arrive in time.
    pub(crate) async fn call_all(
        &self,
        request: impl Fn(&str) -> Request,
        timeout: Duration,
    ) -> Vec<Response> {
        let nodes = self.reachable();
        let responses = join_all(nodes.iter().map(|node| self.call(node, request(node), timeout))).await;
        responses.into_iter().flatten().collect()
    }

    /// Sends a request to every reachable peer while a client is waiting. A peer that hangs delays only the first
    /// client, because it then counts as unreachable.
    pub(crate) async fn broadcast(&self, request: &Request) {
        self.call_all(|_| request.clone(), STATUS_TIMEOUT).await;
    }

    pub(crate) async fn call(
        &self,
        node: &str,
        request: Request,
        timeout: Duration,
    ) -> Result<Response, String> {
        let url = self.0.known.lock().get(node).map(|peer| peer.url.clone()).ok_or("unknown server")?;
        let result = within(&*self.0.clock, timeout, self.0.network.call(&url, request)).await;
        let result =
            result.unwrap_or_else(|| Err("timed out".to_owned())).and_then(|response| {
                match response.status() {
                    Some(status) if status.node != node => {
                        Err(format!("that is the address of {}", status.node))
                    }
                    _ => Ok(response),
                }
            });
        if let Some(peer) = self.0.known.lock().get_mut(node) {
            peer.error = result.as_ref().err().map(|error| format!("{url}: {error}"));
            if let Some(status) = result.as_ref().ok().and_then(Response::status) {
                peer.status = Some(status.clone());
                peer.responded_at = self.0.clock.monotonic();
            }
        }
        result
    }
}

//! How requests reach the local state that [`crate::outage`] keeps while the database is down.

use std::sync::Arc;
use std::time::Duration;

use pd_base::clock::within;
use pd_domain::command::{Command, CommandResult};
use pd_domain::state::State;
use pd_wire::buffer::Mode;
use tokio::sync::oneshot;

use super::Buffer;
use crate::peers::{PeerStatus, Request};

const REFRESH_TIMEOUT: Duration = Duration::from_millis(1500);
/// How long the paging server may take to decide a command. After that, this server decides it.
const FORWARD_TIMEOUT: Duration = Duration::from_secs(3);
const DATABASE_WAIT: Duration = Duration::from_secs(3);
const DECIDE_TIMEOUT: Duration = Duration::from_secs(10);

/// The local state, as requests see it.
#[derive(Clone)]
pub struct LocalView {
    pub mode: Mode,
    pub state: Arc<State>,
    /// Increases with every change. It stands in for a journal position, and is higher than any real one.
    pub version: u64,
    /// When the state was last known to match the database.
    pub since: pd_base::time::Timestamp,
}

/// A request to fetch the peers' changes, and then to decide the command, if there is one.
pub(crate) struct LocalRequest {
    pub(crate) command: Option<Command>,
    /// Receives the command's result once it is on the disk. Dropped if there is no result.
    pub(crate) reply: oneshot::Sender<CommandResult>,
}

impl Buffer {
    /// Returns the local state, or `None` if the server is working on the database's state.
    pub fn local(&self) -> Option<LocalView> {
        self.0.local.get()
    }

    pub fn mode(&self) -> Mode {
        match self.local() {
            Some(local) => local.mode,
            None if self.0.peers.relay().is_some() => Mode::Relayed,
            None => Mode::Normal,
        }
    }

    pub(crate) fn set_local(&self, view: Option<LocalView>) {
        self.0.local.set(view);
    }

    /// Waits until the server has a local state, or until it has none.
    pub async fn wait_for_local(&self, is_local: bool) {
        self.0.local.wait_for(|local| local.is_some() == is_local).await;
    }

    /// Waits until the local state includes what the reachable peers have done.
    pub async fn refresh(&self) {
        self.ask(None, REFRESH_TIMEOUT).await;
    }

    /// Whether this server works without the database, or any server has buffered events to replay.
    pub async fn is_in_use(&self) -> bool {
        self.local().is_some()
            || self.pending_events().has_buffered
            || self.0.peers.current_statuses().await.iter().any(|peer| peer.pending.has_buffered)
    }

    /// Has the paging server decide the buffered events of all servers, and fetches the result. Returns `false` if
    /// no server is paging yet, or if it cannot see all events, as at the start and the end of an outage.
    pub async fn decide_buffered_events(&self) -> bool {
        let peers = &self.0.peers;
        let uses_database =
            |peer: &PeerStatus| peer.has_database || peer.has_recovered || peer.pending.has_unshared;
        if self.pending_events().has_unshared || peers.current_statuses().await.iter().any(uses_database) {
            return false;
        }
        let is_decided = match (self.mode(), peers.leader()) {
            (Mode::Paging, _) => true,
            (Mode::Standby, Some(leader)) => {
                peers.call(&leader.node, Request::Refresh, REFRESH_TIMEOUT).await.is_ok()
            }
            _ => false,
        };
        if is_decided {
            self.refresh().await;
        }
        is_decided
    }

    /// Decides a command without the database, preferably on the server that is paging. Returns `None` if the
    /// outcome is unknown, for example because the outage has ended.
    pub(crate) async fn execute(&self, command: &Command) -> Option<CommandResult> {
        let peers = &self.0.peers;
        if self.mode() != Mode::Paging && peers.leader().is_none() {
            // If the database is within reach, a short wait is better than a decision on old data.
            peers.survey().await;
            if self.mode() == Mode::Recovering || peers.present().iter().any(|peer| peer.has_database) {
                within(&*self.0.clock, DATABASE_WAIT, self.wait_for_local(false)).await;
            }
        }
        let mut result = None;
        if let Some(leader) = peers.leader().filter(|_| self.mode() != Mode::Paging) {
            result = peers.forward(&leader.node, command, FORWARD_TIMEOUT).await;
        }
        if result.is_none() {
            result = self.execute_here(command.clone()).await;
        }
        // Spread the result before confirming it, so that it survives the loss of the server that decided it.
        tokio::join!(self.refresh(), peers.call_all(|_| Request::Refresh, REFRESH_TIMEOUT));
        result
    }

    pub(crate) async fn execute_here(&self, command: Command) -> Option<CommandResult> {
        self.ask(Some(command), DECIDE_TIMEOUT).await
    }

    async fn ask(&self, command: Option<Command>, timeout: Duration) -> Option<CommandResult> {
        self.local()?;
        let (reply, result) = oneshot::channel();
        self.0.requests.try_send(LocalRequest { command, reply }).ok()?;
        within(&*self.0.clock, timeout, result).await?.ok()
    }
}

//! Responds to calls from other servers.

use std::time::Duration;

use pd_base::clock::within;
use pd_domain::command::{Command, CommandResult};
use pd_domain::decide::outage::refers_to_unknown;
use pd_store::journal::{Error, FailureKind, JournalName};

use super::Outage;
use crate::buffer::APPEND_TIMEOUT;
use crate::peers::{PeerStatus, Request, Response, StoreCall, StoreResult, SyncRequest, SyncResponse};

const CHANGES_PER_RESPONSE: usize = 500;
/// If the controller has been silent for this long, as on a hanging disk, the peers must not rely on this server.
const STALLED_AFTER: Duration = Duration::from_secs(15);

impl Outage {
    /// Responds to a peer. The caller must have authenticated the request.
    pub async fn respond(&self, request: Request) -> Response {
        let buffer = &self.deps.buffer;
        match request {
            Request::Hello { node, url } => {
                buffer.peers().add(&node, &url);
                Response::Status(self.status())
            }
            Request::Refresh => {
                buffer.refresh().await;
                Response::Status(self.status())
            }
            Request::CatchUp => {
                // The caller confirms its command either way, because the database has it.
                let _ = self.deps.incidents.barrier.wait().await;
                buffer.wait_until_saved().await;
                Response::Status(self.status())
            }
            Request::KeepCopy(slot, entry) => {
                buffer.keep_copy(slot, entry);
                buffer.save_batches(1).await;
                Response::Status(self.status())
            }
            Request::KeepBuffered(entry) => {
                buffer.keep_peer_events(entry).await;
                Response::Status(self.status())
            }
            Request::Sync(request) => Response::Sync(Box::new(self.sync(request).await)),
            Request::Command { node, command } => Response::Command(self.execute(&node, *command).await),
            Request::Entry { log, seq } => Response::Entry(buffer.own_entry(log, seq).await),
            Request::Store(journal, call) => Response::Store(self.relay(&journal, call).await),
        }
    }

    async fn execute(&self, caller: &String, command: Command) -> Option<CommandResult> {
        let buffer = &self.deps.buffer;
        // The caller may be the first to notice that a partition has ended.
        if !buffer.peers().reachable().contains(caller) {
            buffer.peers().survey().await;
            buffer.refresh().await;
        }
        // The caller may know the incident. A rejection here would be final, even for the client's retries.
        if refers_to_unknown(&buffer.local()?.state, &command) {
            return None;
        }
        buffer.execute_here(command).await
    }

    async fn relay(&self, journal: &JournalName, call: StoreCall) -> Result<StoreResult, Error> {
        let direct = &self.deps.direct;
        let is_append = matches!(call, StoreCall::Append(..));
        let result = within(&*direct.clock, APPEND_TIMEOUT, call.run(&*direct.store(journal), journal)).await;
        let result = result.unwrap_or_else(|| Err(Error::unavailable("timed out", FailureKind::Unknown)));
        if is_append && matches!(result, Err(Error::Unavailable { .. } | Error::NoSpace { .. })) {
            self.deps.buffer.note_failed_write();
        }
        result
    }

    fn status(&self) -> PeerStatus {
        let (status, confirmed_at) = self.status.lock().clone();
        if self.monotonic() > confirmed_at + STALLED_AFTER {
            return PeerStatus { node: status.node, ..PeerStatus::default() };
        }
        // The caller may be looking for an event that was accepted after the controller's last round.
        PeerStatus { pending: self.deps.buffer.pending_events(), ..status }
    }

    async fn sync(&self, request: SyncRequest) -> SyncResponse {
        let buffer = &self.deps.buffer;
        // Once this server has the store again, it replays its events itself.
        let mut events = Vec::new();
        if let Some(cursors) = request.events_from.as_ref().filter(|_| buffer.local().is_some()) {
            events = buffer.undecided(self.status().synced.position, cursors).await;
        }
        let status = self.status();
        let mut log = self.changes.lock();
        let since = request.version.filter(|(id, _)| *id == log.id).map_or(0, |(_, version)| version);
        // The peer must learn that an incident was resolved before it sees the next one for the same alert.
        if since == 0 {
            log.add_missed_by(request.synced);
        }
        let (changes, version) = log.since(since, CHANGES_PER_RESPONSE);
        let cursors = (version == log.version()).then(|| log.cursors.clone());
        SyncResponse { status, version: (log.id, version), changes, cursors, events }
    }
}

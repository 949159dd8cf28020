//! Makes events available for paging during an outage: the buffered ones, and those that the database stored just
//! before it failed.

use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_store::journal::{Entry, Error, JournalName, Seq};
use uuid::Uuid;

use super::{Buffer, Incoming, Slot};
use crate::intake_journal::BufferedEvents;
use crate::peers::{BufferedEntry, Cursors, Request, Response};

const PEER_READ_TIMEOUT: Duration = Duration::from_millis(800);

impl Buffer {
    /// Buffers the events that are stored but not yet processed, which would otherwise page only after the outage.
    /// The replay finds them in the database, and skips them.
    pub(crate) async fn buffer_unprocessed(&self, consumed: impl Fn(&JournalName) -> Seq) {
        let _appending = self.0.appending.lock().await;
        for (slot, entry) in self.take_own_unprocessed(consumed) {
            let events = super::log::split_by_source(&entry.body);
            let incoming: Vec<_> =
                events.iter().map(|(source, records)| Incoming { source: Some(*source), records }).collect();
            if let Err(error) = self.append_locked(&incoming, Some(slot)).await {
                return tracing::error!(%error, "cannot buffer the events from just before the outage");
            }
        }
    }

    /// Returns the next events to decide locally. `position` is that of the local state in the incidents journal.
    pub(crate) async fn undecided(&self, position: u64, cursors: &Cursors) -> Vec<BufferedEntry> {
        let mut entries = self.orphaned_copies(position, cursors);
        entries.extend(self.orphaned_peer_events(cursors));
        match self.read_undecided(cursors).await {
            Ok(buffered) => entries.extend(buffered),
            Err(error) => self.note_disk_result(&Err(error)),
        }
        entries
    }

    /// Reads the next entries that have been neither decided locally nor replayed.
    async fn read_undecided(&self, cursors: &Cursors) -> Result<Vec<BufferedEntry>, Error> {
        let unread = self.with_current_log(|log| {
            let from = cursors.get(&log.id).copied().unwrap_or_default().max(log.replayed_until);
            (from < log.next).then_some((log.id, from))
        });
        let Some((log, from)) = unread.flatten() else { return Ok(Vec::new()) };
        let describe = |(seq, entry): (u64, Entry)| {
            let stored_at = self.with_log(log, |log| log.unconfirmed.get(&entry.id).copied()).flatten();
            BufferedEntry { log, seq: Seq(seq), entry, stored_at, copied_from: None }
        };
        Ok((from.0..).zip(self.read(log, from).await?).map(describe).collect())
    }

    pub(crate) async fn own_entry(&self, log: Uuid, seq: Seq) -> Option<Entry> {
        self.with_log(log, |_| ())?;
        self.0.disk.entry(&super::log::name(log), seq).await.ok()?
    }
}

impl BufferedEvents for Buffer {
    fn is_database_down(&self) -> bool {
        self.local().is_some()
    }

    fn is_archive_down(&self) -> bool {
        self.mode() != pd_wire::buffer::Mode::Normal
    }

    fn find(&self, log: Uuid, seq: Seq) -> BoxFuture<'_, Option<Entry>> {
        Box::pin(async move {
            let own = self
                .own_entry(log, seq)
                .await
                .or_else(|| self.copy_of(Slot { intake: log, seq }))
                .or_else(|| self.0.peer_events.get(log, seq));
            if own.is_some() || self.local().is_none_or(|local| local.state.intakes.contains_key(&log)) {
                return own;
            }
            let responses = self.0.peers.call_all(|_| Request::Entry { log, seq }, PEER_READ_TIMEOUT).await;
            responses
                .into_iter()
                .find_map(|response| if let Response::Entry(entry) = response { entry } else { None })
        })
    }
}

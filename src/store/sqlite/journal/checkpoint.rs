//! Checkpoints the write-ahead log (WAL) while the writer keeps running, so that the WAL stays small.
//!
//! Only passive checkpoints are used, which never wait for readers or the writer. A dedicated thread checkpoints
//! most of the WAL. The WAL is reset only once all of it has been checkpointed, so the writer checkpoints the
//! remainder between two transactions ([`Op::FinishCheckpoint`]). An idle store is never touched.

use std::sync::mpsc::Receiver;

use rusqlite::Connection;
use tokio::sync::{mpsc, oneshot};

use super::op::Op;

/// WAL size, in pages, at which a checkpoint is due (8 MiB).
const PAGES_DUE: u32 = (8 << 20) / super::PAGE_BYTES;

/// Maximum number of pages to leave for the writer to checkpoint (1 MiB, which takes a few milliseconds).
const PAGES_SETTLED: u32 = (1 << 20) / super::PAGE_BYTES;

/// Maximum number of background checkpoint attempts before the writer has to do the rest.
const ROUNDS: usize = 4;

/// Decides which commits trigger a checkpoint. A reader such as a backup can prevent the WAL from being reset for a
/// while. To avoid checkpointing after every commit during that time, the next checkpoint is due only once the WAL
/// has grown by another `PAGES_DUE` pages.
#[derive(Debug, Default)]
pub(super) struct CheckpointSchedule {
    woken_at: u32,
}

impl CheckpointSchedule {
    /// Returns whether to wake the checkpointer, given the number of pages in the WAL.
    pub(super) fn is_due(&mut self, pages: u32) -> bool {
        if pages < self.woken_at {
            self.woken_at = 0; // the log has restarted
        }
        let due = pages >= self.woken_at + PAGES_DUE;
        if due {
            self.woken_at = pages;
        }
        due
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Progress {
    /// Number of pages in the WAL.
    pub(super) pages: u32,
    /// Number of those pages that have been checkpointed.
    pub(super) written_back: u32,
}

/// Checkpoints as much as possible without waiting for readers or the writer.
pub(super) fn passive(conn: &Connection) -> Result<Progress, rusqlite::Error> {
    conn.prepare_cached("PRAGMA wal_checkpoint(PASSIVE)")?.query_row([], |row| {
        let pages = |column| row.get::<_, i64>(column).map(|pages| u32::try_from(pages).unwrap_or(0));
        Ok(Progress { pages: pages(1)?, written_back: pages(2)? })
    })
}

/// The main loop of the checkpointer thread. Runs one checkpoint per wakeup until the writer exits.
pub(super) fn run(conn: &Connection, woken: &Receiver<()>, writer: &mpsc::WeakSender<Op>) {
    while woken.recv().is_ok() {
        if let Err(error) = bulk(conn) {
            // No data is lost, because it is still in the WAL. The next wakeup retries.
            tracing::warn!(%error, "WAL checkpoint failed");
            continue;
        }
        let Some(writer) = writer.upgrade() else { return };
        let (reply, settled) = oneshot::channel();
        if writer.blocking_send(Op::FinishCheckpoint(reply)).is_ok()
            && let Ok(Err(error)) = settled.blocking_recv()
        {
            tracing::warn!(%error, "failed to checkpoint the remaining WAL frames");
        }
    }
}

fn bulk(conn: &Connection) -> Result<(), rusqlite::Error> {
    for _ in 0..ROUNDS {
        let progress = passive(conn)?;
        if progress.pages.saturating_sub(progress.written_back) <= PAGES_SETTLED {
            break;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn checkpoint_is_due_each_time_wal_grows_by_threshold() {
        let mut schedule = CheckpointSchedule::default();
        let mut due = |pages: &[u32]| pages.iter().map(|pages| schedule.is_due(*pages)).collect::<Vec<_>>();
        assert_eq!(due(&[PAGES_DUE - 1, PAGES_DUE, PAGES_DUE + 1]), [false, true, false]);
        assert_eq!(
            due(&[2 * PAGES_DUE, 2 * PAGES_DUE + 1]),
            [true, false],
            "a checkpoint should be due again when a reader prevents the WAL from resetting"
        );
        assert_eq!(
            due(&[3, PAGES_DUE - 1, PAGES_DUE]),
            [false, false, true],
            "the threshold should reset when the WAL restarts"
        );
    }
}

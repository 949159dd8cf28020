//! Opens the outage buffer's file in the data directory, and sets it aside if it is damaged.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use pd_base::disk;
use pd_base::time::Timestamp;
use pd_domain::state::State;
use pd_pipeline::buffer::{Buffer, Settings};
use pd_pipeline::peers::Peers;
use pd_pipeline::self_monitor::resource_health::DamagedBuffer;
use pd_pipeline::stage::ProcessEnv;
use pd_store::journal;
use pd_store::sqlite::journal::{OpenError, Options, SqliteStore};
use tokio::sync::watch;

use super::Error;

pub(crate) const FILE: &str = "buffer.db";
const DAMAGED_PREFIX: &str = "buffer.db.damaged-";

/// Opens the outage buffer. A disabled buffer is still opened if its file exists, because it may hold accepted
/// events.
pub(crate) async fn open(
    settings: Settings,
    data: &Path,
    state: watch::Receiver<Arc<State>>,
    peers: &Peers,
    env: &ProcessEnv,
) -> Result<Option<Buffer>, Error> {
    let path = data.join(FILE);
    let mut opened = open_file(settings, &path, state.clone(), peers, env).await;
    if let Err(Failure { reason, is_damage: true }) = &opened {
        let moved = set_aside(&path, env.clock.now()).map_err(|error| Error::Buffer {
            path: path.clone(),
            reason: format!("it is damaged and cannot be renamed: {error}"),
        })?;
        tracing::error!(reason, file = %moved.display(), "set the damaged outage buffer aside");
        opened = open_file(settings, &path, state, peers, env).await;
    }
    opened.map_err(|failure| Error::Buffer { path, reason: failure.reason })
}

/// Returns the latest damaged buffer that was set aside, and when that happened.
pub(crate) fn find_damaged(data: &Path) -> Option<DamagedBuffer> {
    let damaged = fs::read_dir(data).ok()?.flatten().filter_map(|entry| {
        let millis = entry.file_name().to_str()?.strip_prefix(DAMAGED_PREFIX)?.parse().ok()?;
        Some(DamagedBuffer { path: entry.path(), set_aside_at: Timestamp::from_millis(millis) })
    });
    damaged.max_by_key(|buffer| buffer.set_aside_at)
}

struct Failure {
    reason: String,
    /// Whether the content is unreadable. After other failures, such as wrong permissions, the events can still be
    /// replayed, so the file must stay in place.
    is_damage: bool,
}

async fn open_file(
    settings: Settings,
    path: &Path,
    state: watch::Receiver<Arc<State>>,
    peers: &Peers,
    env: &ProcessEnv,
) -> Result<Option<Buffer>, Failure> {
    if !settings.is_enabled && !path.exists() {
        return Ok(None);
    }
    // SQLite would treat an empty file as a new database, which would hide the loss.
    if fs::metadata(path).is_ok_and(|file| file.len() == 0) {
        return Err(Failure { reason: "the file is empty".to_owned(), is_damage: true });
    }
    let disk =
        SqliteStore::open(path, Options::default(), Arc::clone(&env.clock)).map_err(|error| match error {
            OpenError::Damaged { reason, .. } => Failure { reason, is_damage: true },
            OpenError::Foreign { .. } => Failure { reason: "not a pd database".to_owned(), is_damage: true },
            other => Failure { reason: other.to_string(), is_damage: false },
        })?;
    let buffer = Buffer::open(
        Arc::new(disk),
        settings,
        state,
        peers.clone(),
        Arc::clone(&env.clock),
        Arc::clone(&env.ids),
    );
    buffer.await.map(Some).map_err(|error| Failure {
        reason: error.to_string(),
        is_damage: matches!(error, journal::Error::Damaged(_)),
    })
}

/// Renames the file and its write-ahead log, which may hold the latest events. Returns the new path.
fn set_aside(path: &Path, now: Timestamp) -> io::Result<PathBuf> {
    let moved = path.with_file_name(format!("{DAMAGED_PREFIX}{}", now.as_millis()));
    let wal = disk::with_suffix(path, "-wal");
    if wal.exists() {
        disk::rename_durably(&wal, &disk::with_suffix(&moved, "-wal"))?;
    }
    disk::rename_durably(path, &moved)?;
    Ok(moved)
}

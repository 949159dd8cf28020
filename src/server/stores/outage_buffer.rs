//! Opens the outage buffer's file in the data directory.

use std::path::Path;
use std::sync::Arc;

use pd_domain::state::State;
use pd_pipeline::buffer::{Buffer, Settings};
use pd_pipeline::stage::ProcessEnv;
use pd_store::sqlite::journal::{Options, SqliteStore};
use tokio::sync::watch;

use super::Error;

pub(crate) const FILE: &str = "buffer.db";

/// Opens the outage buffer. A disabled buffer is still opened if its file exists, because it may hold accepted
/// events.
pub(crate) async fn open(
    settings: Settings,
    data: &Path,
    state: watch::Receiver<Arc<State>>,
    env: &ProcessEnv,
) -> Result<Option<Buffer>, Error> {
    let path = data.join(FILE);
    if !settings.is_enabled && !path.exists() {
        return Ok(None);
    }
    let failed =
        |reason: &dyn std::error::Error| Error::Buffer { path: path.clone(), reason: reason.to_string() };
    let disk = SqliteStore::open(&path, Options::default(), Arc::clone(&env.clock))
        .map_err(|error| failed(&error))?;
    let buffer = Buffer::open(Arc::new(disk), settings, state, Arc::clone(&env.clock), Arc::clone(&env.ids));
    Ok(Some(buffer.await.map_err(|error| failed(&error))?))
}

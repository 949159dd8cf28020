//! Reads a server's outage buffer from outside the server process.

use std::path::Path;

use futures_util::FutureExt as _;
use pd_pipeline::buffer::count_waiting;
use pd_store::sqlite::journal::ReadOnlyStore;

use super::Error;
use crate::stores::outage_buffer::FILE;

/// Returns the number of accepted events that exist only in this data directory's outage buffer. It is safe to call
/// while the server is running.
///
/// # Errors
/// Returns an error if the buffer exists but cannot be read.
pub fn buffered_events(data: &Path) -> Result<u64, Error> {
    let path = data.join(FILE);
    if !path.exists() {
        return Ok(0);
    }
    let disk = ReadOnlyStore::open(&path)?;
    Ok(count_waiting(&disk).now_or_never().expect("a read-only store blocks instead of waiting")?)
}

//! Reads a server's outage buffer from outside.

use std::path::Path;

use futures_util::FutureExt as _;
use pd_pipeline::buffer::count_waiting;
use pd_store::sqlite::journal::ReadOnlyStore;

use super::Error;
use crate::stores::outage_buffer::FILE;

/// The number of accepted events that exist only in this data directory. A server may be running.
///
/// # Errors
/// The buffer exists but cannot be read.
pub fn buffered_events(data: &Path) -> Result<u64, Error> {
    let path = data.join(FILE);
    if !path.exists() {
        return Ok(0);
    }
    let disk = ReadOnlyStore::open(&path)?;
    Ok(count_waiting(&disk).now_or_never().expect("a read-only store blocks instead of waiting")?)
}

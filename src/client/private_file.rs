//! Atomically writes files that only their owner can read.

use std::fs::DirBuilder;
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::Path;

use pd_base::disk;

/// Replaces a file atomically and durably. The content is first written to `temp_name` in the same directory.
pub(super) fn replace(path: &Path, temp_name: &str, content: &[u8]) -> io::Result<()> {
    let dir = disk::parent_dir(path);
    create_dir(dir)?;
    disk::replace_via(&dir.join(temp_name), path, content)
}

pub(super) fn create_dir(dir: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(dir)
}

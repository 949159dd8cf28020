//! Files that only their owner may read, and that are never half written.

use std::fs::DirBuilder;
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::Path;

use pd_base::disk;

/// Replaces a file atomically and durably. The content is first written to a file called `new` beside it.
pub(super) fn replace(path: &Path, new: &str, content: &[u8]) -> io::Result<()> {
    let folder = disk::parent_dir(path);
    create_dir(folder)?;
    disk::replace_via(&folder.join(new), path, content)
}

pub(super) fn create_dir(folder: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(folder)
}

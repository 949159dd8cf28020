//! The data directory: its lock, its layout, the node's name, and the key file.

use std::fs::{self, DirBuilder, File};
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use pd_base::config::Stores;
use pd_base::disk;
use pd_base::ids::Ids;
use pd_base::lockfile::{LockError, Lockfile};
use pd_pipeline::keyring::{self, Keyring};

use super::file_permissions::PrivateFiles;
use crate::config::Config;

/// Version of the layout that this release creates and reads.
const LAYOUT: u32 = 1;

/// This file exists if the directory's server last ran on other stores than the default SQLite files.
pub(crate) const NEEDS_CONFIG: &str = "needs-config";

/// Why the data directory cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("cannot use {}: {reason}", path.display())]
    File { path: PathBuf, reason: io::Error },
    #[error("the data directory {} is in use by another process{}", path.display(), holder.as_ref().map_or(String::new(), |pid| format!(" ({pid})")))]
    InUse {
        path: PathBuf,
        /// The other process's PID.
        holder: Option<u32>,
    },
    /// The directory was created by a newer release.
    #[error("the data directory {} has layout version {found}, but this release supports only version {LAYOUT}", path.display())]
    Layout { path: PathBuf, found: String },
    #[error(transparent)]
    Key(#[from] keyring::Error),
    #[error("the data directory {} has a store but no key file: restore the installation's `key` file", .0.display())]
    KeyMissing(PathBuf),
}

/// An open data directory, locked until this is dropped.
#[derive(Debug)]
pub(crate) struct DataDir {
    path: PathBuf,
    /// The node name, from the configuration or generated on first start.
    pub(crate) node: String,
    pub(crate) keyring: Arc<Keyring>,
    /// Whether this start created the key file.
    pub(crate) has_new_key: bool,
    _lock: Lockfile,
}

impl DataDir {
    /// Opens and locks the directory, creating it if necessary.
    pub(crate) fn open(path: &Path, node: Option<&str>, ids: &dyn Ids) -> Result<Self, Error> {
        let at = |file: &str| path.join(file);
        if !path.exists() {
            let created = DirBuilder::new().recursive(true).mode(0o700).create(path);
            created.map_err(|reason| Error::File { path: path.to_owned(), reason })?;
        }
        let lock = lock(path)?;
        let has_layout = has_layout(path)?;
        let keyring = read_key(path, has_layout)?;
        if !has_layout {
            write(&at("layout"), &LAYOUT.to_string())?;
        }
        let has_new_key = keyring.is_none();
        let keyring = keyring.map_or_else(|| Keyring::create(&at("key"), ids), Ok)?;
        let node = match (node, read(&at("node"))?) {
            (Some(configured), _) => configured.to_owned(),
            (None, Some(saved)) => saved,
            (None, None) => {
                let name = host_name();
                write(&at("node"), &name)?;
                name
            }
        };
        Ok(Self { path: path.to_owned(), node, keyring: Arc::new(keyring), has_new_key, _lock: lock })
    }

    /// Checks that the directory's layout and key file are usable, without locking or changing anything.
    pub(crate) fn check(path: &Path) -> Result<(), Error> {
        read_key(path, has_layout(path)?).map(drop)
    }

    /// Records whether the server uses the default stores, so that commands can tell when they were run without
    /// its configuration. Errors are ignored, because a full disk must not stop the server from starting.
    pub(crate) fn record_stores(&self, stores: &Stores) {
        let marker = self.at(NEEDS_CONFIG);
        let are_default = stores.all() == Config::default().store.all();
        let _ = if are_default { fs::remove_file(marker) } else { File::create(marker).map(drop) };
    }

    /// Syncs the directory, so that file creations and deletions are durable.
    pub(crate) fn sync(&self) -> io::Result<()> {
        File::open(&self.path)?.sync_all()
    }

    /// Returns the installation's files that other OS users should not be able to read.
    pub(crate) fn private(&self, stores: &Stores) -> PrivateFiles {
        PrivateFiles::of(&self.path, stores)
    }

    pub(crate) fn at(&self, name: impl AsRef<Path>) -> PathBuf {
        self.path.join(name)
    }
}

/// Whether the directory has a layout file. A new directory has none. Fails if the layout is unsupported.
fn has_layout(path: &Path) -> Result<bool, Error> {
    match read(&path.join("layout"))? {
        Some(found) if found.parse() != Ok(LAYOUT) => Err(Error::Layout { path: path.to_owned(), found }),
        found => Ok(found.is_some()),
    }
}

/// Loads the key file. Returns `None` if a new key should be created.
fn read_key(path: &Path, has_layout: bool) -> Result<Option<Keyring>, Error> {
    match path.join("key") {
        key if key.exists() => Ok(Some(Keyring::load(&key)?)),
        _ if has_layout && path.join("pd.db").exists() => Err(Error::KeyMissing(path.to_owned())),
        _ => Ok(None),
    }
}

fn lock(dir: &Path) -> Result<Lockfile, Error> {
    let path = dir.join("lock");
    Lockfile::acquire(&path).map_err(|error| match error {
        LockError::Held(holder) => Error::InUse { path: dir.to_owned(), holder },
        LockError::Io(reason) => Error::File { path, reason },
    })
}

/// Reads the first line of a small file. Returns `None` if the file is missing or empty.
fn read(path: &Path) -> Result<Option<String>, Error> {
    match fs::read_to_string(path) {
        Ok(text) => Ok(text.lines().next().map(str::trim).filter(|line| !line.is_empty()).map(str::to_owned)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(reason) => Err(Error::File { path: path.to_owned(), reason }),
    }
}

fn write(path: &Path, line: &str) -> Result<(), Error> {
    disk::replace(path, format!("{line}\n").as_bytes())
        .map_err(|reason| Error::File { path: path.to_owned(), reason })
}

fn host_name() -> String {
    let uname = rustix::system::uname();
    let name = uname.nodename().to_string_lossy().into_owned();
    let clean: String =
        name.chars().filter(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.')).take(63).collect();
    if clean.is_empty() { "pd".to_owned() } else { clean }
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test")]
mod tests {
    use pd_base::ids::SystemIds;

    use super::*;

    #[test]
    fn open_creates_and_locks_data_directory() {
        let parent = tempfile::tempdir().unwrap();
        let path = parent.path().join("a/b");
        let open = || DataDir::open(&path, None, &SystemIds);
        let first = open().unwrap();
        let node = first.node.clone();
        let busy = open().unwrap_err();
        assert_eq!(
            busy.to_string(),
            format!(
                "the data directory {} is in use by another process ({})",
                path.display(),
                std::process::id()
            )
        );
        drop(first);
        assert_eq!(open().unwrap().node, node);
        assert_eq!(DataDir::open(&path, Some("db-1"), &SystemIds).unwrap().node, "db-1");

        fs::write(path.join("pd.db"), "").unwrap();
        fs::remove_file(path.join("key")).unwrap();
        assert!(matches!(open(), Err(Error::KeyMissing(_))));
        fs::write(path.join("layout"), "2").unwrap();
        assert!(matches!(open(), Err(Error::Layout { .. })));
    }
}

//! The manifest of a backup: its files, with sizes and checksums.

use std::path::Path;

use serde::{Deserialize, Serialize};

use super::{Error, files};

/// The manifest's file name. The manifest is written last, so a backup directory without one is incomplete.
pub(super) const NAME: &str = "backup.json";

/// The format that this release writes and reads.
const FORMAT: u32 = 1;

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct Manifest {
    format: u32,
    /// The `pd` release that wrote the backup.
    pub(super) version: String,
    /// When the backup was made, in ISO 8601.
    pub(super) at: String,
    pub(super) files: Vec<BackupFile>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) struct BackupFile {
    /// File name in the backup's directory.
    pub(super) name: String,
    /// What the file contains: `key`, `archive`, or one or more of the journal roles `doors`, `incidents` and
    /// `notify`.
    pub(super) holds: Vec<String>,
    pub(super) bytes: u64,
    sha256: String,
}

impl BackupFile {
    /// Describes an existing file, computing its size and checksum.
    pub(super) fn from_file(folder: &Path, name: &str, holds: Vec<String>) -> Result<Self, Error> {
        let (bytes, sha256) = files::digest(&folder.join(name))?;
        Ok(Self { name: name.to_owned(), holds, bytes, sha256 })
    }
}

impl Manifest {
    pub(super) fn new(at: String, files: Vec<BackupFile>) -> Self {
        Self { format: FORMAT, version: env!("CARGO_PKG_VERSION").to_owned(), at, files }
    }

    pub(super) fn encode(&self) -> Vec<u8> {
        serde_json::to_vec_pretty(self).expect("names and numbers")
    }

    /// Reads a backup's manifest and checks every file against it.
    pub(super) fn verify(folder: &Path) -> Result<Self, Error> {
        std::fs::metadata(folder).map_err(Error::at(folder))?;
        let path = folder.join(NAME);
        let incomplete = |reason: String| Error::NotABackup { path: folder.to_owned(), reason };
        let text = std::fs::read(&path).map_err(|error| incomplete(format!("{NAME}: {error}")))?;
        let manifest: Self =
            serde_json::from_slice(&text).map_err(|error| incomplete(format!("{NAME}: {error}")))?;
        if manifest.format != FORMAT {
            let reason = format!(
                "the backup has format version {}, but this release supports version {FORMAT}",
                manifest.format
            );
            return Err(incomplete(reason));
        }
        for part in &manifest.files {
            let path = folder.join(&part.name);
            if Path::new(&part.name).components().count() != 1 || !path.is_file() {
                return Err(incomplete(format!("`{}` is missing", part.name)));
            }
            if files::digest(&path)? != (part.bytes, part.sha256.clone()) {
                return Err(incomplete(format!("checksum mismatch in `{}`", part.name)));
            }
        }
        Ok(manifest)
    }

    pub(super) fn file_with(&self, role: &str) -> Option<&BackupFile> {
        self.files.iter().find(|part| part.holds.iter().any(|held| held == role))
    }
}

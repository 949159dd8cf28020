//! Verifies a backup by opening it as a restored server would.

use std::path::Path;
use std::sync::Arc;

use pd_pipeline::compiled::CompiledStage as _;
use pd_pipeline::incidents::Incidents;
use pd_pipeline::keyring::Keyring;
use pd_store::sqlite::journal::{ReadOnlyStore, examine};

use super::manifest::Manifest;
use super::stores::{StoresByRole, block_on};
use super::{Error, recover};
use crate::startup::has_matching_keys;

/// Checks a backup's files, loads both stages from it, and checks that its key decrypts the user data.
/// `original_key` is the file that the backup's key was copied from.
pub(super) fn verify(backup: &Path, original_key: &Path) -> Result<Manifest, Error> {
    let invalid = |reason: String| Error::NotABackup { path: backup.to_owned(), reason };
    let manifest = Manifest::verify(backup)?;
    let mut journals = Vec::new();
    for file in manifest.files.iter().filter(|file| file.holds != ["key"]) {
        let path = backup.join(&file.name);
        if let Some(damage) = examine(&path)?.damage {
            return Err(invalid(format!("{}: {damage}", file.name)));
        }
        if file.holds != ["archive"] {
            journals.push((Arc::new(ReadOnlyStore::open(&path)?), file.holds.clone()));
        }
    }
    let journals = StoresByRole::new(&journals);
    if let Some(mismatch) = block_on(recover::find_mismatches(&journals))?.first() {
        return Err(invalid(mismatch.finding.problem.clone()));
    }
    let state = block_on(async { Ok(Incidents::load(&*journals.incidents).await?) })?.state;
    if !has_matching_keys(&Keyring::load(&backup.join("key"))?, &state) {
        return Err(Error::WrongKey(original_key.to_owned()));
    }
    // Remove the WAL files. SQLite creates them even for a reader, but only a writer removes them.
    for file in &manifest.files {
        for suffix in ["-wal", "-shm"] {
            drop(std::fs::remove_file(backup.join(format!("{}{suffix}", file.name))));
        }
    }
    Ok(manifest)
}

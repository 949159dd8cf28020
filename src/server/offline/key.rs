//! Rotates an installation's key, or installs a copy of it on this machine.

use std::path::Path;

use pd_base::clock::{Clock as _, SystemClock};
use pd_base::disk;
use pd_base::ids::SystemIds;
use pd_pipeline::compiled::CompiledStage as _;
use pd_pipeline::incidents::Incidents;
use pd_pipeline::keyring::{self, Keyring, RotationResult};

use super::owner::keeping_owner;
use super::{Error, Installation, files, stores};
use crate::startup::has_matching_keys;

/// Rotates the installation's key. Data that was encrypted with the old key can still be decrypted.
///
/// If other processes have copies of the key file, rotation takes two steps. The first step announces the new key,
/// and the second step, with `finish` set, starts using it.
///
/// # Errors
/// Returns an error if the key cannot be rotated, in which case the key file is unchanged.
pub fn rotate_key(installation: &Installation, finish: bool) -> Result<RotationResult, Error> {
    let path = installation.data.join("key");
    if !path.exists() {
        return Err(Error::NoInstallation(path));
    }
    let is_shared = installation.config.store.are_shared();
    // Verify the key first. The operator copies the rotated key file to every server, so rotating the wrong key
    // would overwrite the working key on those servers.
    if is_shared {
        check_key(installation, &path)?;
    } else {
        stores::check_files_are_usable(installation)?;
    }
    keeping_owner(installation, || {
        Ok(keyring::rotate(&path, is_shared, finish, SystemClock::new().now(), &SystemIds)?)
    })
}

/// Checks that the key file decrypts the data in the stores. Any key is accepted if the store has no data yet.
///
/// # Errors
/// Returns an error if the key is wrong or the store cannot be read.
pub fn check_key(installation: &Installation, file: &Path) -> Result<(), Error> {
    let keyring = Keyring::load(file)?;
    let journals = match stores::open_for_reading(installation) {
        Ok(journals) => journals,
        Err(Error::NoInstallation(_)) => return Ok(()),
        Err(Error::Cluster(error)) if error.is_missing_schema() => return Ok(()),
        Err(error) => return Err(error),
    };
    let state = stores::block_on(async { Ok(Incidents::load(&*journals.incidents).await?) })?.state;
    if has_matching_keys(&keyring, &state) { Ok(()) } else { Err(Error::WrongKey(file.to_owned())) }
}

/// Copies a key file into the data directory. If a different key is already there, it is kept under another name,
/// because it may be the only copy.
///
/// # Errors
/// Returns an error if the key does not belong to this installation or cannot be copied. The existing key is then
/// unchanged.
pub fn install_key(installation: &Installation, from: &Path) -> Result<(), Error> {
    Keyring::load(from)?;
    let new = std::fs::read(from).map_err(Error::at(from))?;
    let path = installation.data.join("key");
    if std::fs::read(&path).is_ok_and(|existing| existing == new) {
        return Ok(());
    }
    keeping_owner(installation, || {
        match check_key(installation, from) {
            Ok(()) => {}
            Err(error @ Error::WrongKey(_)) => return Err(error),
            Err(error) if path.exists() => return Err(Error::KeyUnverified(Box::new(error))),
            // There is no existing key to lose, and the server verifies the new key once the store is reachable
            // again.
            Err(_) => {}
        }
        files::create_dir(&installation.data)?;
        if path.exists() {
            files::copy(
                &path,
                &installation.data.join(format!("key.replaced-{}", SystemClock::new().now().as_millis())),
            )?;
        }
        disk::replace(&path, &new).map_err(Error::at(&path))
    })
}

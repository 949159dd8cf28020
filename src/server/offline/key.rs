//! Replaces an installation's key, or gives a machine its copy.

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

/// Replaces the installation's key; what the old one sealed can still be opened. If other processes have copies of the
/// key file, the first step announces the new key, and the next one, with `finish`, starts using it.
///
/// # Errors
/// The key file is unchanged.
pub fn rotate_key(of: &Installation, finish: bool) -> Result<RotationResult, Error> {
    let path = of.data.join("key");
    if !path.exists() {
        return Err(Error::NoInstallation(path));
    }
    let is_shared = of.config.store.are_shared();
    // The operator copies the result to every server, which would overwrite their working keys.
    if is_shared {
        check_key(of, &path)?;
    }
    keeping_owner(of, || Ok(keyring::rotate(&path, is_shared, finish, SystemClock::new().now(), &SystemIds)?))
}

/// Checks that the key file decrypts the data in the stores. Any key fits a store that has no data yet.
///
/// # Errors
/// It is the wrong key, or the store cannot be read.
pub fn check_key(of: &Installation, file: &Path) -> Result<(), Error> {
    let keyring = Keyring::load(file)?;
    let journals = match stores::open_for_reading(of) {
        Ok(journals) => journals,
        Err(Error::NoInstallation(_)) => return Ok(()),
        Err(Error::Cluster(error)) if error.is_missing_schema() => return Ok(()),
        Err(error) => return Err(error),
    };
    let state = stores::block_on(async { Ok(Incidents::load(&*journals.incidents).await?) })?.state;
    if has_matching_keys(&keyring, &state) { Ok(()) } else { Err(Error::WrongKey(file.to_owned())) }
}

/// Copies a key file into the data directory. Another key that is there is kept beside it: it may be the only copy.
///
/// # Errors
/// It is not the key of this installation, or cannot be copied; the directory's key is unchanged.
pub fn install_key(of: &Installation, from: &Path) -> Result<(), Error> {
    Keyring::load(from)?;
    let (new, path) = (std::fs::read(from).map_err(Error::at(from))?, of.data.join("key"));
    if std::fs::read(&path).is_ok_and(|existing| existing == new) {
        return Ok(());
    }
    keeping_owner(of, || {
        match check_key(of, from) {
            Ok(()) => {}
            Err(error @ Error::WrongKey(_)) => return Err(error),
            Err(error) if path.exists() => return Err(Error::KeyUnverified(Box::new(error))),
            // There is no key to lose, and the server checks this one when the store is back.
            Err(_) => {}
        }
        files::create_dir(&of.data)?;
        if path.exists() {
            files::copy(
                &path,
                &of.data.join(format!("key.replaced-{}", SystemClock::new().now().as_millis())),
            )?;
        }
        disk::replace(&path, &new).map_err(Error::at(&path))
    })
}

//! Replaces an installation's key, or gives a machine its copy.

use std::path::Path;

use pd_base::clock::{Clock as _, SystemClock};
use pd_base::disk;
use pd_base::ids::SystemIds;
use pd_pipeline::keyring::{self, Keyring, RotationResult};

use super::owner::keeping_owner;
use super::{Error, Installation, files};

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
    keeping_owner(of, || Ok(keyring::rotate(&path, is_shared, finish, SystemClock::new().now(), &SystemIds)?))
}

/// Copies a key file into the data directory. Another key that is there is kept beside it: it may be the only copy.
///
/// # Errors
/// It is no key file, or cannot be copied; the directory's key is unchanged.
pub fn install_key(of: &Installation, from: &Path) -> Result<(), Error> {
    Keyring::load(from)?;
    let (new, path) = (std::fs::read(from).map_err(Error::at(from))?, of.data.join("key"));
    keeping_owner(of, || {
        files::create_dir(&of.data)?;
        if path.exists() {
            if std::fs::read(&path).map_err(Error::at(&path))? == new {
                return Ok(());
            }
            files::copy(
                &path,
                &of.data.join(format!("key.replaced-{}", SystemClock::new().now().as_millis())),
            )?;
        }
        disk::replace(&path, &new).map_err(Error::at(&path))
    })
}

//! Replaces an installation's key; what the old key sealed can still be opened.

use pd_base::clock::{Clock as _, SystemClock};
use pd_base::config::StoreUrl;
use pd_base::ids::SystemIds;
use pd_pipeline::keyring::{self, RotationResult};

use super::owner::keeping_owner;
use super::{Error, Installation};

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
    let is_shared = of.config.store.all().iter().any(|(_, url)| matches!(url, StoreUrl::Cassandra(_)));
    keeping_owner(of, || Ok(keyring::rotate(&path, is_shared, finish, SystemClock::new().now(), &SystemIds)?))
}

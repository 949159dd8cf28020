//! Starts a new epoch after a restore from backup, before anything can be sent.

use std::time::Duration;

use pd_base::clock::within;
use pd_domain::decide::input::Input;
use pd_domain::state::State;
use pd_pipeline::incidents::Incidents;
use pd_pipeline::stage::{Handle, ProcessEnv};

use super::data_dir::DataDir;
use crate::Error;

/// Name of the marker file that a restore or recovery leaves in the data directory.
///
/// A server that finds this file starts a new epoch and then removes the file. Notifications from earlier epochs
/// may already have been delivered, so they are not sent in the new epoch.
pub const RESTORED: &str = "restored";

/// Maximum time to wait for the new epoch to be recorded.
const RECORD_TIMEOUT: Duration = Duration::from_secs(10);

/// Returns the installation's epoch, first starting a new one if the [`RESTORED`] file exists.
pub(crate) async fn epoch(
    data_dir: &DataDir,
    env: &ProcessEnv,
    incidents: &Handle<Incidents>,
) -> Result<u32, Error> {
    let epoch_of = |state: &State| state.account.as_ref().map_or(0, |account| account.epoch);
    let epoch = epoch_of(&incidents.state.borrow());
    let restored = data_dir.at(RESTORED);
    if !restored.exists() || incidents.state.borrow().account.is_none() {
        return Ok(epoch);
    }
    let mut state = incidents.state.clone();
    let new_epoch = async {
        incidents.local.send(Input::Restored).await.ok()?;
        state.wait_for(|state| epoch_of(state) > epoch).await.ok().map(|state| epoch_of(&state))
    };
    let Some(epoch) = within(&*env.clock, RECORD_TIMEOUT, new_epoch).await.flatten() else {
        return Err(Error::Restored);
    };
    tracing::info!(
        epoch,
        "restored from a backup; notifications that may already have been sent will not be resent"
    );
    std::fs::remove_file(&restored).map_err(Error::Runtime)?;
    data_dir.sync().map_err(Error::Runtime)?;
    Ok(epoch)
}

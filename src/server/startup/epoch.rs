//! A restored backup begins a new epoch before anything can be sent.

use std::time::Duration;

use pd_base::clock::within;
use pd_domain::decide::input::Input;
use pd_domain::state::State;
use pd_pipeline::incidents::Incidents;
use pd_pipeline::stage::{Handle, ProcessEnv};

use super::data_dir::DataDir;
use crate::Error;

/// A restore and a recovery leave this file in the data directory. A server that finds it begins an epoch, in which
/// nothing is sent that may have been sent before, and then removes it.
pub const RESTORED: &str = "restored";

/// How long the new epoch may take to be recorded.
const RECORD_TIMEOUT: Duration = Duration::from_secs(10);

/// The epoch of the installation; begins a new one if there is a file [`RESTORED`].
pub(crate) async fn epoch(
    data_dir: &DataDir,
    world: &ProcessEnv,
    incidents: &Handle<Incidents>,
) -> Result<u32, Error> {
    let of = |state: &State| state.account.as_ref().map_or(0, |account| account.epoch);
    let epoch = of(&incidents.state.borrow());
    let restored = data_dir.at(RESTORED);
    if !restored.exists() || incidents.state.borrow().account.is_none() {
        return Ok(epoch);
    }
    let mut state = incidents.state.clone();
    let begun = async {
        incidents.local.send(Input::Restored).await.ok()?;
        state.wait_for(|state| of(state) > epoch).await.ok().map(|state| of(&state))
    };
    let Some(epoch) = within(&*world.clock, RECORD_TIMEOUT, begun).await.flatten() else {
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

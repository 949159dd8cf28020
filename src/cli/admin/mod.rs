//! Commands that run, set up or repair a server. They access its files and stores directly.

pub(crate) mod admin_token;
pub(crate) mod backup;
pub(crate) mod config;
pub(crate) mod demo;
pub(crate) mod doctor;
pub(crate) mod journal;
pub(crate) mod recover;
pub(crate) mod restore;
pub(crate) mod serve;
pub(crate) mod setup;
pub(crate) mod store;

use pd_commands::error::Exit;
use pd_server::offline;

/// Returns the exit code and hint for a server error. This function is in this crate because the client commands do
/// not depend on the server's error types.
pub(crate) fn classify_error(error: &anyhow::Error) -> Option<(Exit, Option<String>)> {
    if let Some(error) = error.downcast_ref::<pd_server::Error>() {
        return Some((if error.is_config_error() { Exit::Usage } else { Exit::Failed }, error.hint()));
    }
    let error = error.downcast_ref::<offline::Error>()?;
    Some((Exit::Failed, error.hint()))
}

//! API tokens requested from the server's own machine.
//!
//! A request is a file in the data directory. The server picks up the file and creates the token, so this works
//! with every kind of store. Write access to the data directory is sufficient authorization, because that directory
//! also holds the key file.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use pd_base::clock::SharedClock;
use pd_base::disk;
use pd_base::ids::Ids;
use pd_domain::access::actor::Actor;
use pd_domain::access::token::Scope;
use pd_domain::command::{CommandResult, NewToken, Operation};
use pd_domain::state::State;
use pd_domain::user::Role;
use pd_pipeline::ingest::CommandIntake;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::data_dir::DataDir;

/// The subdirectory of the data directory that holds token requests. It exists only while there are requests.
pub const TOKEN_REQUESTS: &str = "asked-tokens";
/// How often to check for requests. The interval is short because a user is waiting, and a check that finds nothing
/// costs only one system call.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum size of a request file. Larger files are ignored.
const REQUEST_BYTES_MAX: u64 = 4096;

/// A request for a token. Only the requester knows the token itself.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct TokenRequest {
    /// SHA-256 of the token, as hex.
    pub sha256: String,
    pub label: String,
    /// The reason that the server rejected the request, if it did.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "refused")]
    pub rejected: Option<String>,
}

impl TokenRequest {
    /// Generates a token and returns it together with its request.
    pub fn generate(label: &str, ids: &dyn Ids) -> (String, Self) {
        let token = pd_api::configuration::tokens::random_token(ids);
        let request = Self { sha256: pd_api::sha256_hex(&token), label: label.to_owned(), rejected: None };
        (token, request)
    }

    /// Returns the path of the request file. The server deletes the file once the token is valid.
    pub fn file(&self, data: &Path) -> PathBuf {
        let name = self.sha256.get(..16).unwrap_or(&self.sha256);
        data.join(TOKEN_REQUESTS).join(format!("{name}.json"))
    }

    /// Reads a request file. Returns `None` if the file is missing or is not a valid request.
    pub fn read(file: &Path) -> Option<Self> {
        let size = fs::metadata(file).ok()?.len();
        (size <= REQUEST_BYTES_MAX).then(|| serde_json::from_slice(&fs::read(file).ok()?).ok()).flatten()
    }
}

/// Spawns a task that creates requested tokens until shutdown.
pub(crate) fn create_requested(
    data_dir: &Arc<DataDir>,
    commands: &CommandIntake,
    incidents: &watch::Receiver<Arc<State>>,
    clock: &SharedClock,
    shutdown: &CancellationToken,
) {
    let data_dir = Arc::clone(data_dir);
    let commands = commands.clone();
    let incidents = incidents.clone();
    let clock = Arc::clone(clock);
    let check = async move {
        loop {
            create_all(&data_dir, &commands, &incidents).await;
            clock.sleep(POLL_INTERVAL).await;
        }
    };
    tokio::spawn(shutdown.clone().run_until_cancelled_owned(check));
}

async fn create_all(data_dir: &DataDir, commands: &CommandIntake, incidents: &watch::Receiver<Arc<State>>) {
    let requests_dir = data_dir.at(TOKEN_REQUESTS);
    let Ok(files) = fs::read_dir(&requests_dir) else { return };
    // The installation is not set up yet, or its state has not been loaded.
    if incidents.borrow().account.is_none() {
        return;
    }
    let files = files.filter_map(|file| Some(file.ok()?.path()));
    for file in files.filter(|file| file.extension().is_some_and(|extension| extension == "json")) {
        let Some(request) = TokenRequest::read(&file).filter(|request| request.rejected.is_none()) else {
            continue;
        };
        let state = Arc::clone(&incidents.borrow());
        if let Err(error) = create(&file, request, commands, &state).await {
            tracing::warn!(error, "failed to create the token requested by a local user; will retry");
        }
    }
    // This succeeds only if the directory is empty.
    let _ = fs::remove_dir(&requests_dir);
}

async fn create(
    file: &Path,
    request: TokenRequest,
    commands: &CommandIntake,
    state: &State,
) -> Result<(), String> {
    let TokenRequest { sha256, label, .. } = &request;
    let new = NewToken {
        sha256: sha256.as_str().into(),
        user: None,
        scope: Scope::Full,
        role: Some(Role::Owner),
        label: label.as_str().into(),
        expires_at: None,
    };
    // An earlier process may have created the token and exited before it could delete the request.
    if !state.tokens.values().any(|token| *token.sha256 == **sha256) {
        match commands.submit(Actor::SERVER, None, Operation::IssueToken(Box::new(new))).await {
            Ok(CommandResult::Done(_)) => {
                tracing::warn!(label, "created a full-access token at the request of a local user");
            }
            Ok(CommandResult::Rejected(rejection)) => {
                let rejected = TokenRequest { rejected: Some(rejection.to_string()), ..request };
                let text = serde_json::to_vec(&rejected).map_err(|error| error.to_string())?;
                return disk::replace(file, &text).map_err(|error| error.to_string());
            }
            Err(error) => return Err(error.to_string()),
        }
    }
    fs::remove_file(file).map_err(|error| error.to_string())
}

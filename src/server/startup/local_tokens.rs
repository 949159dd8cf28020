//! API tokens that are requested on the server's own machine. A request is a file in the data directory, and the server
//! creates the token, whatever its stores are. Write access to that directory is authority enough: it holds the key
//! file.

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

/// Directory of the requests, in the data directory. It exists only while there are some.
pub const TOKEN_REQUESTS: &str = "asked-tokens";
/// Interval between checks: a user waits for the token. Without a request, a check is one system call.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// A larger file is not a request.
const REQUEST_BYTES_MAX: u64 = 4096;

/// A requested token. Its text is known to the requester only.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct TokenRequest {
    /// SHA-256 of the token, as hex.
    pub sha256: String,
    pub label: String,
    /// Why the server rejected it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(rename = "refused")]
    pub rejected: Option<String>,
}

impl TokenRequest {
    /// Generates a token; returns its text, and the request for it.
    pub fn generate(label: &str, ids: &dyn Ids) -> (String, Self) {
        let token = pd_api::configuration::tokens::random_token(ids);
        let asked = Self { sha256: pd_api::sha256_hex(&token), label: label.to_owned(), rejected: None };
        (token, asked)
    }

    /// The file of the request. The server deletes it once the token works.
    pub fn file(&self, data: &Path) -> PathBuf {
        let name = self.sha256.get(..16).unwrap_or(&self.sha256);
        data.join(TOKEN_REQUESTS).join(format!("{name}.json"))
    }

    /// `None`: the file is missing, or not a request.
    pub fn read(file: &Path) -> Option<Self> {
        let size = fs::metadata(file).ok()?.len();
        (size <= REQUEST_BYTES_MAX).then(|| serde_json::from_slice(&fs::read(file).ok()?).ok()).flatten()
    }
}

/// Creates requested tokens until the shutdown.
pub(crate) fn create_requested(
    data_dir: &Arc<DataDir>,
    commands: &CommandIntake,
    incidents: &watch::Receiver<Arc<State>>,
    clock: &SharedClock,
    shutdown: &CancellationToken,
) {
    let (data_dir, commands, incidents) = (Arc::clone(data_dir), commands.clone(), incidents.clone());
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
    let asked = data_dir.at(TOKEN_REQUESTS);
    let Ok(files) = fs::read_dir(&asked) else { return };
    // The installation is not set up, or its state not loaded.
    if incidents.borrow().account.is_none() {
        return;
    }
    let files = files.filter_map(|file| Some(file.ok()?.path()));
    for file in files.filter(|file| file.extension().is_some_and(|it| it == "json")) {
        let Some(asked) = TokenRequest::read(&file).filter(|asked| asked.rejected.is_none()) else {
            continue;
        };
        let state = Arc::clone(&incidents.borrow());
        if let Err(error) = create(&file, asked, commands, &state).await {
            tracing::warn!(error, "failed to create the token requested by a local user; will retry");
        }
    }
    // Fails unless it is empty.
    let _ = fs::remove_dir(&asked);
}

async fn create(
    file: &Path,
    asked: TokenRequest,
    commands: &CommandIntake,
    state: &State,
) -> Result<(), String> {
    let TokenRequest { sha256, label, .. } = &asked;
    let new = NewToken {
        sha256: sha256.as_str().into(),
        user: None,
        scope: Scope::Full,
        role: Some(Role::Owner),
        label: label.as_str().into(),
        expires_at: None,
    };
    // A process that ended before it could delete the request may have created the token.
    if !state.tokens.values().any(|token| *token.sha256 == **sha256) {
        match commands.submit(Actor::SERVER, None, Operation::IssueToken(Box::new(new))).await {
            Ok(CommandResult::Done(_)) => {
                tracing::warn!(label, "created a full-access token at the request of a local user");
            }
            Ok(CommandResult::Rejected(rejection)) => {
                let rejected = TokenRequest { rejected: Some(rejection.to_string()), ..asked };
                let text = serde_json::to_vec(&rejected).map_err(|error| error.to_string())?;
                return disk::replace(file, &text).map_err(|error| error.to_string());
            }
            Err(error) => return Err(error.to_string()),
        }
    }
    fs::remove_file(file).map_err(|error| error.to_string())
}

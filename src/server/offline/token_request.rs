//! Requests an API token from the server on this machine, by writing a file to the data directory.

use std::fs::{self, File, TryLockError};
use std::path::Path;
use std::time::Duration;

use pd_base::disk;
use pd_base::ids::Ids;

use super::owner::match_owner;
use super::{Error, Installation, files};
use crate::{TOKEN_REQUESTS, TokenRequest};

/// How long to wait for the server's response. A server that has just started may still be loading its data.
pub const RESPONSE_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum TokenState {
    Active,
    /// No server is running. The token will work once a server starts.
    Pending,
}

/// Asks the server to create an account-level API token with full permissions, and returns the token.
///
/// # Errors
/// Returns an error if there is no installation, or if the server rejects the request or does not respond.
pub fn create_token(
    installation: &Installation,
    label: &str,
    ids: &dyn Ids,
) -> Result<(String, TokenState), Error> {
    let (token, request) = TokenRequest::generate(label, ids);
    Ok((token, request_token(installation, &request)?))
}

fn request_token(installation: &Installation, request: &TokenRequest) -> Result<TokenState, Error> {
    let key = installation.data.join("key");
    if !key.exists() {
        return Err(Error::NoInstallation(key));
    }
    let folder = installation.data.join(TOKEN_REQUESTS);
    let file = request.file(&installation.data);
    files::create_dir(&folder)?;
    let text = serde_json::to_vec(request).map_err(|error| Error::at(&file)(error.into()))?;
    let staged = disk::with_suffix(&file, ".new");
    files::write(&staged, &text)?;
    for created in [&folder, &staged] {
        match_owner(&installation.data, created)?;
    }
    fs::rename(&staged, &file).map_err(Error::at(&file))?;
    files::sync_dir(&folder)?;
    if !is_server_running(&installation.data)? {
        return Ok(TokenState::Pending);
    }
    wait_for_response(&file)
}

fn is_server_running(data: &Path) -> Result<bool, Error> {
    let path = data.join("lock");
    let Ok(lock) = File::options().write(true).open(&path) else { return Ok(false) };
    match lock.try_lock_shared() {
        Ok(()) => Ok(false),
        Err(TryLockError::WouldBlock) => Ok(true),
        Err(TryLockError::Error(reason)) => Err(Error::File { path, reason }),
    }
}

fn wait_for_response(file: &Path) -> Result<TokenState, Error> {
    let tries = RESPONSE_TIMEOUT.as_millis() / POLL_INTERVAL.as_millis();
    for _ in 0..tries {
        if !file.exists() {
            return Ok(TokenState::Active);
        }
        if let Some(reason) = TokenRequest::read(file).and_then(|request| request.rejected) {
            fs::remove_file(file).map_err(Error::at(file))?;
            return Err(Error::TokenRejected(reason));
        }
        std::thread::sleep(POLL_INTERVAL);
    }
    // Withdraw the request, so that the server does not create a token that no one will receive.
    match fs::remove_file(file) {
        Ok(()) => Err(Error::NoResponse(RESPONSE_TIMEOUT)),
        Err(_) => Ok(TokenState::Active),
    }
}

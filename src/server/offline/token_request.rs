//! Requests an API token from the installation's server, on the same machine, by a file in the data directory.

use std::fs::{self, File, TryLockError};
use std::path::Path;
use std::time::Duration;

use pd_base::disk;
use pd_base::ids::Ids;

use super::owner::match_owner;
use super::{Error, Installation, files};
use crate::{TOKEN_REQUESTS, TokenRequest};

/// How long to wait for the server: one that has just started may have much to read.
pub const RESPONSE_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum TokenState {
    Active,
    /// No server runs: the token works once one has started.
    Pending,
}

/// Has the installation's server create an API token of the account, with all rights; returns its text.
///
/// # Errors
/// There is no installation, or its server refused or did not answer.
pub fn create_token(of: &Installation, label: &str, ids: &dyn Ids) -> Result<(String, TokenState), Error> {
    let (token, asked) = TokenRequest::generate(label, ids);
    Ok((token, request_token(of, &asked)?))
}

fn request_token(of: &Installation, asked: &TokenRequest) -> Result<TokenState, Error> {
    let key = of.data.join("key");
    if !key.exists() {
        return Err(Error::NoInstallation(key));
    }
    let (folder, file) = (of.data.join(TOKEN_REQUESTS), asked.file(&of.data));
    files::create_dir(&folder)?;
    let text = serde_json::to_vec(asked).map_err(|error| Error::at(&file)(error.into()))?;
    let staged = disk::with_suffix(&file, ".new");
    files::write(&staged, &text)?;
    for made in [&folder, &staged] {
        match_owner(&of.data, made)?;
    }
    fs::rename(&staged, &file).map_err(Error::at(&file))?;
    files::sync_dir(&folder)?;
    if !is_server_running(&of.data)? {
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
        if let Some(reason) = TokenRequest::read(file).and_then(|asked| asked.rejected) {
            fs::remove_file(file).map_err(Error::at(file))?;
            return Err(Error::TokenRejected(reason));
        }
        std::thread::sleep(POLL_INTERVAL);
    }
    // Withdraw the request, so that no token is created that nobody receives.
    match fs::remove_file(file) {
        Ok(()) => Err(Error::NoResponse(RESPONSE_TIMEOUT)),
        Err(_) => Ok(TokenState::Active),
    }
}

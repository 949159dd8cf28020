//! Finds the credentials that a restore would reinstate or remove, and schedules the revocation of reinstated
//! tokens. The server revokes them at its next start, before it serves any requests.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use pd_domain::access::token::Token;
use pd_domain::id::FeedId;
use pd_domain::service::Integration;
use pd_domain::state::State;
use pd_pipeline::compiled::CompiledStage as _;
use pd_pipeline::incidents::Incidents;
use pd_pipeline::keyring::Keyring;
use pd_store::journal::JournalStore;
use pd_store::sqlite::journal::ReadOnlyStore;

use super::manifest::Manifest;
use super::stores::block_on;
use super::{Error, Installation, files};
use crate::REVOKED_TOKENS;
use crate::startup::has_matching_keys;

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct TokenChanges {
    /// Tokens that were revoked after the backup and would be valid again. If there is no current data to compare
    /// with, this lists all tokens in the backup.
    pub restored: Vec<Arc<Token>>,
    /// Tokens that were created after the backup and would no longer be valid.
    pub removed: Vec<Arc<Token>>,
    /// Whether the backup's key file cannot decrypt the backup's own contact methods.
    pub has_wrong_key: bool,
    /// Whether the current data could be read for the comparison.
    pub compared: bool,
    /// The names of users who were deleted after the backup and could sign in again.
    pub returning_users: Vec<Arc<str>>,
    /// Feeds and boards that were deleted after the backup and would work again.
    pub returning_feeds: Vec<FeedId>,
    /// Integrations, as `service/name`, whose routing key was replaced or deleted after the backup.
    pub changed_integrations: Vec<String>,
    /// Integrations, as `service/name`, that were created after the backup.
    pub removed_integrations: Vec<String>,
}

/// Determines which API tokens a restore would reinstate, and which it would remove.
///
/// # Errors
/// Returns an error if the backup cannot be read.
pub fn compare_tokens(installation: &Installation, from: &Path) -> Result<TokenChanges, Error> {
    let manifest = Manifest::verify(from)?;
    let Some(part) = manifest.file_with("incidents") else {
        let reason = "no file in the backup contains the `incidents` store".to_owned();
        return Err(Error::NotABackup { path: from.to_owned(), reason });
    };
    let backed_up = read_state(&ReadOnlyStore::open(&from.join(&part.name))?)?;
    let has_wrong_key =
        Keyring::load(&from.join("key")).is_ok_and(|keyring| !has_matching_keys(&keyring, &backed_up));
    // It is not an error if the current data is unreadable, since that may be the very reason for the restore.
    let current = if installation.config.store.are_shared() {
        super::database::replaced_journal(installation)
            .ok()
            .flatten()
            .and_then(|journal| read_state(&*journal).ok())
    } else {
        let path = crate::journal_path(&installation.config.store.incidents, &installation.data)?;
        path.is_file().then(|| read_state(&ReadOnlyStore::open(&path).ok()?).ok()).flatten()
    };
    let without = |these: &State, those: &State| {
        let is_missing = |token: &&Arc<Token>| those.tokens.with_unique_key(&token.sha256).is_none();
        these.tokens.values().filter(is_missing).cloned().collect()
    };
    // A shared store without any tokens is an empty installation, so there is nothing to compare with.
    let Some(current) =
        current.filter(|state| !state.tokens.is_empty() || !installation.config.store.are_shared())
    else {
        return Ok(TokenChanges {
            restored: backed_up.tokens.values().cloned().collect(),
            has_wrong_key,
            ..TokenChanges::default()
        });
    };
    let deleted_users = backed_up.users.values().filter(|user| !current.users.contains_key(&user.id));
    Ok(TokenChanges {
        restored: without(&backed_up, &current),
        removed: without(&current, &backed_up),
        has_wrong_key,
        compared: true,
        returning_users: deleted_users.map(|user| Arc::clone(&user.name)).collect(),
        returning_feeds: backed_up
            .feeds
            .keys()
            .filter(|id| !current.feeds.contains_key(*id))
            .copied()
            .collect(),
        changed_integrations: unmatched_integrations(&backed_up, &current, |integration| {
            integration.routing_key
        }),
        removed_integrations: unmatched_integrations(&current, &backed_up, |integration| integration.id),
    })
}

/// Names the integrations in `these` that have no counterpart with the same `identity` in `those`.
fn unmatched_integrations<T: Ord>(
    these: &State,
    those: &State,
    identity: fn(&Integration) -> T,
) -> Vec<String> {
    let known: BTreeSet<T> =
        those.services.values().flat_map(|service| &service.integrations).map(identity).collect();
    let mut names = Vec::new();
    for service in these.services.values() {
        let unmatched =
            service.integrations.iter().filter(|integration| !known.contains(&identity(integration)));
        names.extend(unmatched.map(|integration| format!("{}/{}", service.name, integration.name)));
    }
    names
}

fn read_state(journal: &dyn JournalStore) -> Result<Arc<State>, Error> {
    Ok(block_on(async { Ok(Incidents::load(journal).await?) })?.state)
}

/// Schedules these tokens to be revoked at the server's next start, before it serves any requests. They replace any
/// tokens that an earlier restore scheduled, even if `tokens` is empty.
///
/// # Errors
/// Returns an error if the list cannot be written.
pub fn revoke_tokens(installation: &Installation, tokens: &[Arc<Token>]) -> Result<(), Error> {
    let path = installation.data.join(REVOKED_TOKENS);
    if tokens.is_empty() {
        return match std::fs::remove_file(&path) {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(Error::at(&path)(error)),
            _ => Ok(()),
        };
    }
    files::create_dir(&installation.data)?;
    let lines: String = tokens.iter().map(|token| format!("{}\n", token.sha256)).collect();
    files::write(&path, lines.as_bytes())?;
    files::sync_dir(&installation.data)
}

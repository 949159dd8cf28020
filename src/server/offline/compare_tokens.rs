//! API tokens that a restore brings back or removes, and their revocation: the server does it at its next start, before
//! it answers requests.

use std::path::Path;
use std::sync::Arc;

use pd_domain::access::token::Token;
use pd_domain::id::FeedId;
use pd_domain::state::State;
use pd_pipeline::compiled::CompiledStage as _;
use pd_pipeline::incidents::Incidents;
use pd_store::journal::JournalStore;
use pd_store::sqlite::journal::ReadOnlyStore;

use super::manifest::Manifest;
use super::stores::block_on;
use super::{Error, Installation, files};
use crate::REVOKED_TOKENS;

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct TokenChanges {
    /// Valid again, since they were revoked after the backup. Without data to compare with, all tokens of the backup.
    pub restored: Vec<Arc<Token>>,
    /// Invalid, since they were created after the backup.
    pub removed: Vec<Arc<Token>>,
    /// Whether the current data could be read for the comparison.
    pub compared: bool,
    /// The names of the users who were deleted after the backup, and can sign in again.
    pub returning_users: Vec<Arc<str>>,
    /// Feeds and boards that were deleted after the backup, and work again.
    pub returning_feeds: Vec<FeedId>,
}

/// Which API tokens a restore brings back, and which it removes.
///
/// # Errors
/// The backup cannot be read.
pub fn compare_tokens(of: &Installation, from: &Path) -> Result<TokenChanges, Error> {
    let manifest = Manifest::verify(from)?;
    let Some(part) = manifest.file_with("incidents") else {
        let reason = "no file in the backup contains the `incidents` store".to_owned();
        return Err(Error::NotABackup { path: from.to_owned(), reason });
    };
    let then = read_state(&ReadOnlyStore::open(&from.join(&part.name))?)?;
    // Unreadable data are no error here: they are a reason to restore.
    let now = if of.config.store.are_shared() {
        super::database::replaced_journal(of).ok().flatten().and_then(|journal| read_state(&*journal).ok())
    } else {
        let path = crate::journal_path(&of.config.store.incidents, &of.data)?;
        path.is_file().then(|| read_state(&ReadOnlyStore::open(&path).ok()?).ok()).flatten()
    };
    let without = |these: &State, those: &State| {
        let is_missing = |token: &&Arc<Token>| those.tokens.with_unique_key(&token.sha256).is_none();
        these.tokens.values().filter(is_missing).cloned().collect()
    };
    // An installation without any token is an empty one.
    let Some(now) = now.filter(|now| !now.tokens.is_empty() || !of.config.store.are_shared()) else {
        return Ok(TokenChanges {
            restored: then.tokens.values().cloned().collect(),
            ..TokenChanges::default()
        });
    };
    let deleted_users = then.users.values().filter(|user| !now.users.contains_key(&user.id));
    Ok(TokenChanges {
        restored: without(&then, &now),
        removed: without(&now, &then),
        compared: true,
        returning_users: deleted_users.map(|user| Arc::clone(&user.name)).collect(),
        returning_feeds: then.feeds.keys().filter(|id| !now.feeds.contains_key(*id)).copied().collect(),
    })
}

fn read_state(journal: &dyn JournalStore) -> Result<Arc<State>, Error> {
    Ok(block_on(async { Ok(Incidents::load(journal).await?) })?.state)
}

/// Has the server revoke exactly these tokens at its next start, before it answers requests.
/// An empty list replaces that of an earlier restore.
///
/// # Errors
/// The list cannot be written.
pub fn revoke_tokens(of: &Installation, tokens: &[Arc<Token>]) -> Result<(), Error> {
    let path = of.data.join(REVOKED_TOKENS);
    if tokens.is_empty() {
        return match std::fs::remove_file(&path) {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(Error::at(&path)(error)),
            _ => Ok(()),
        };
    }
    files::create_dir(&of.data)?;
    let lines: String = tokens.iter().map(|token| format!("{}\n", token.sha256)).collect();
    files::write(&path, lines.as_bytes())?;
    files::sync_dir(&of.data)
}

//! API tokens that a restore brings back or removes, and their revocation: the server does it at its next start, before
//! it answers requests.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use pd_domain::token::Token;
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
}

/// Which API tokens a restore brings back, and which it removes.
///
/// # Errors
/// The backup cannot be read.
pub fn compare_tokens(of: &Installation, from: &Path) -> Result<TokenChanges, Error> {
    let manifest = Manifest::verify(from)?;
    let Some(part) = manifest.file_with("incidents") else {
        let reason = "none of its files holds `incidents`".to_owned();
        return Err(Error::NotABackup { path: from.to_owned(), reason });
    };
    let then = read_tokens(&ReadOnlyStore::open(&from.join(&part.name))?)?;
    // Unreadable data are no error here: they are a reason to restore.
    let now = if of.config.store.are_shared() {
        super::database::replaced_journal(of).ok().flatten().and_then(|journal| read_tokens(&*journal).ok())
    } else {
        let path = crate::journal_path(&of.config.store.incidents, &of.data)?;
        path.is_file().then(|| read_tokens(&ReadOnlyStore::open(&path).ok()?).ok()).flatten()
    };
    let without = |these: &[Arc<Token>], those: &[Arc<Token>]| {
        let known: BTreeSet<&str> = those.iter().map(|token| &*token.sha256).collect();
        these.iter().filter(|token| !known.contains(&*token.sha256)).cloned().collect()
    };
    // An installation without any token is an empty one.
    Ok(match now.filter(|now| !now.is_empty() || !of.config.store.are_shared()) {
        Some(now) => {
            TokenChanges { restored: without(&then, &now), removed: without(&now, &then), compared: true }
        }
        None => TokenChanges { restored: then, removed: Vec::new(), compared: false },
    })
}

fn read_tokens(journal: &dyn JournalStore) -> Result<Vec<Arc<Token>>, Error> {
    let replica = block_on(async { Ok(Incidents::load(journal).await?) })?;
    Ok(replica.state.tokens.values().cloned().collect())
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

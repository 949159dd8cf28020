//! Secret maintenance at startup: revokes the tokens listed by a restore, and re-encrypts user and subscriber keys
//! that are still encrypted with an older installation key.

use std::sync::Arc;

use pd_base::ids::Ids;
use pd_domain::command::{Operation, ResealedKey};
use pd_domain::state::State;
use pd_pipeline::ingest::CommandIntake;
use tokio::sync::watch;

use super::data_dir::DataDir;
use crate::status::internal_service;

/// Name of the file that a restore leaves in the data directory. It lists the SHA-256 of each token to revoke, one
/// per line.
pub const REVOKED_TOKENS: &str = "revoke-tokens";

/// Maximum number of keys that one command re-encrypts. The limit keeps the command small, so that it does not
/// delay other commands for long.
const RESEAL_BATCH_SIZE: usize = 500;

/// Revokes the tokens listed by a restore. A failure must not prevent paging, so it is only logged, and the next
/// startup tries again.
pub(crate) async fn revoke_tokens(data_dir: &DataDir, commands: &CommandIntake, state: &State) {
    let path = data_dir.at(REVOKED_TOKENS);
    let Ok(text) = std::fs::read_to_string(&path) else { return };
    let is_listed = |sha256: &str| text.lines().any(|line| line.trim() == sha256);
    let listed = state.tokens.values().filter(|token| is_listed(&token.sha256));
    let mut failed = false;
    for token in listed {
        if let Err(reason) = internal_service::submit(commands, Operation::RevokeToken { id: token.id }).await
        {
            tracing::error!(token = %token.label, reason, "cannot revoke a token after the restore; it is still valid");
            failed = true;
        }
    }
    if !failed && let Err(error) = std::fs::remove_file(&path).and_then(|()| data_dir.sync()) {
        tracing::warn!(%error, "cannot remove {}", path.display());
    }
}

/// Re-encrypts user keys with the newest key in the key file. If this is interrupted, it resumes at the next
/// startup. An interruption is harmless, because the key file can decrypt a user key whether or not it has been
/// re-encrypted.
pub(crate) async fn reseal_user_keys(
    data_dir: &DataDir,
    commands: &CommandIntake,
    incidents: &watch::Receiver<Arc<State>>,
    ids: &dyn Ids,
) {
    let state = Arc::clone(&incidents.borrow());
    let users = state.users.values().map(|user| (user.id.object_id(), &user.key));
    let subscribers = state.subscribers().map(|(id, subscriber)| (id, &subscriber.endpoint().key));
    let integrations = state.services.values().flat_map(|service| &service.integrations);
    let signed = integrations
        .filter_map(|integration| Some((integration.id.object_id(), &integration.secret.as_ref()?.key)));
    let calendars =
        state.calendars.values().filter_map(|calendar| Some((calendar.id.object_id(), &calendar.url()?.key)));
    let renewed = users.chain(subscribers).chain(signed).chain(calendars).filter_map(|(owner, key)| {
        let after = data_dir.keyring.reseal(key, ids).ok()??;
        Some(ResealedKey { owner, before: key.clone(), after })
    });
    let renewed: Vec<ResealedKey> = renewed.collect();
    for batch in renewed.chunks(RESEAL_BATCH_SIZE) {
        let renewal = Operation::RenewUserKeys(batch.to_vec());
        if let Err(reason) = internal_service::submit(commands, renewal).await {
            return tracing::warn!(
                reason,
                "user keys are still encrypted with an older key; will retry at the next startup"
            );
        }
    }
    if !renewed.is_empty() {
        tracing::info!(users = renewed.len(), "re-encrypted user keys with the new key from the key file");
    }
}

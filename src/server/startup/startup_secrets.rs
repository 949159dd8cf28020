//! Secrets at a start: revokes the tokens that a restore names, and reseals keys of users and subscribers that are
//! sealed with an older key of the installation.

use std::sync::Arc;

use pd_base::ids::Ids;
use pd_domain::command::{Operation, ResealedKey};
use pd_domain::state::State;
use pd_pipeline::ingest::CommandIntake;
use tokio::sync::watch;

use super::data_dir::DataDir;
use crate::status::internal_service;

/// A restore leaves this file in the data directory: the SHA-256 of each token to revoke, one a line.
pub const REVOKED_TOKENS: &str = "revoke-tokens";

/// Users whose keys one command reseals: it stays small, and does not delay others for long.
const RESEAL_BATCH_SIZE: usize = 500;

/// Revokes the tokens that a restore has listed. A failure is logged, and the next start tries again; pages must go out
/// all the same.
pub(crate) async fn revoke_tokens(data_dir: &DataDir, commands: &CommandIntake, state: &State) {
    let path = data_dir.at(REVOKED_TOKENS);
    let Ok(text) = std::fs::read_to_string(&path) else { return };
    let is_named = |sha256: &str| text.lines().any(|line| line.trim() == sha256);
    let named = state.tokens.values().filter(|token| is_named(&token.sha256));
    let mut failed = false;
    for token in named {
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

/// Reseals users' keys with the newest key of the key file. Interrupted anywhere, it continues at the next start: keys
/// can be opened either way.
pub(crate) async fn reseal_user_keys(
    data_dir: &DataDir,
    commands: &CommandIntake,
    incidents: &watch::Receiver<Arc<State>>,
    ids: &dyn Ids,
) {
    let state = Arc::clone(&incidents.borrow());
    let users = state.users.values().map(|user| (user.id.object_id(), &user.key));
    let others = state.subscribers().map(|(id, subscriber)| (id, &subscriber.endpoint().key));
    let integrations = state.services.values().flat_map(|service| &service.integrations);
    let signed = integrations.filter_map(|it| Some((it.id.object_id(), &it.secret.as_ref()?.key)));
    let calendars = state.calendars.values().filter_map(|it| Some((it.id.object_id(), &it.url()?.key)));
    let renewed = users.chain(others).chain(signed).chain(calendars).filter_map(|(owner, key)| {
        let after = data_dir.keyring.reseal(key, ids).ok()??;
        Some(ResealedKey { owner, before: key.clone(), after })
    });
    let renewed: Vec<ResealedKey> = renewed.collect();
    for some in renewed.chunks(RESEAL_BATCH_SIZE) {
        let renewal = Operation::RenewUserKeys(some.to_vec());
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

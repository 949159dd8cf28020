//! Tracks when each token was last used on this process. Uses are kept in memory so that a request does not cause a
//! write.

use std::collections::BTreeMap;
use std::time::Duration;

use pd_base::mutex::Mutex;
use pd_base::time::Timestamp;
use pd_domain::id::TokenId;
use pd_domain::state::State;

/// The minimum interval between writes of a token's last use. It stops a polling client from keeping the disk busy.
const STORED_EVERY: Duration = Duration::from_secs(60 * 60);

#[derive(Default)]
pub struct TokenUses(Mutex<BTreeMap<TokenId, Timestamp>>);

impl TokenUses {
    /// Returns the uses that should be recorded in the state.
    pub fn unrecorded(&self, state: &State) -> Vec<(TokenId, Timestamp)> {
        let mut uses = self.0.lock();
        uses.retain(|token, _| state.tokens.contains_key(token));
        let needs_recording = |(token, at): &(TokenId, Timestamp)| {
            state.ledger.token_uses.get(token).is_none_or(|stored| at.since(*stored) >= STORED_EVERY)
        };
        uses.iter().map(|(token, at)| (*token, *at)).filter(needs_recording).collect()
    }

    pub fn note(&self, token: TokenId, now: Timestamp) {
        self.0.lock().insert(token, now);
    }

    /// Returns when the token was last used, as far as this process knows.
    pub(crate) fn latest(&self, state: &State, token: TokenId) -> Option<Timestamp> {
        self.0.lock().get(&token).copied().max(state.ledger.token_uses.get(&token).copied())
    }
}

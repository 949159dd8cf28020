//! When tokens were last used at this process. It is noted in memory, so that a request costs no write.

use std::collections::BTreeMap;
use std::time::Duration;

use pd_base::mutex::Mutex;
use pd_base::time::Timestamp;
use pd_domain::id::TokenId;
use pd_domain::state::State;

/// A use is stored only if the stored one is older than this, so that a polling client does not keep the disk busy.
const STORED_EVERY: Duration = Duration::from_secs(60 * 60);

#[derive(Default)]
pub struct TokenUses(Mutex<BTreeMap<TokenId, Timestamp>>);

impl TokenUses {
    /// Those that the state should get.
    pub fn unrecorded(&self, state: &State) -> Vec<(TokenId, Timestamp)> {
        let mut uses = self.0.lock();
        uses.retain(|token, _| state.tokens.contains_key(token));
        let is_news = |(token, at): &(TokenId, Timestamp)| {
            state.ledger.token_uses.get(token).is_none_or(|stored| at.since(*stored) >= STORED_EVERY)
        };
        uses.iter().map(|(token, at)| (*token, *at)).filter(is_news).collect()
    }

    pub fn note(&self, token: TokenId, now: Timestamp) {
        self.0.lock().insert(token, now);
    }

    /// The latest use that this process knows of.
    pub(crate) fn latest(&self, state: &State, token: TokenId) -> Option<Timestamp> {
        self.0.lock().get(&token).copied().max(state.ledger.token_uses.get(&token).copied())
    }
}

//! What a reply means: who wrote it, which incidents it is about, and whether they may act on them.

mod grant;
mod operations;
pub mod plan;

use crate::id::{ContactMethodId, UserId};
use crate::state::State;
use crate::user::consent::{Address, Consent, ConsentChange};

pub use self::operations::{is_involved, may_defer, may_reply, next_level};

impl Address {
    /// The contact methods that have it. Several users can share a telephone.
    pub fn contact_methods(&self, state: &State) -> Vec<(UserId, ContactMethodId)> {
        let all = state.users.values().flat_map(|user| user.contact_methods.iter().map(|it| (user.id, it)));
        let same = all.filter(|(_, method)| {
            method.channel == self.channel
                && self.fingerprints.contains(&method.address.fingerprint)
                && self.country_code.zip(method.country_code).is_none_or(|(given, stored)| given == stored)
        });
        same.map(|(user, method)| (user, method.id)).collect()
    }
}

impl ConsentChange {
    /// The contact methods for which it is news. Polling reads a text again and again.
    pub fn contact_methods(self, state: &State, address: &Address) -> Vec<(UserId, ContactMethodId)> {
        let is_news = |(user, id): &(UserId, ContactMethodId)| {
            let method = state.users.get(user).and_then(|user| user.contact_method(*id));
            match method.and_then(|method| method.health.consent) {
                None => self.consent == Consent::Withdrawn,
                Some(known) => known.consent != self.consent && known < self,
            }
        };
        address.contact_methods(state).into_iter().filter(is_news).collect()
    }
}

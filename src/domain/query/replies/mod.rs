//! Interprets a reply: who wrote it, which incidents it is about, and whether its author may act on them.

mod bundle;
mod cover;
mod grant;
mod operations;
pub mod plan;
mod unrecorded;

use crate::id::{ContactMethodId, UserId};
use crate::state::State;
use crate::user::consent::{Address, Consent, ConsentChange};

pub use self::operations::{authorize_reply, may_defer, next_level};

impl Address {
    /// Returns the contact methods with this address. Several users can share a phone.
    pub fn contact_methods(&self, state: &State) -> Vec<(UserId, ContactMethodId)> {
        let all =
            state.users.values().flat_map(|user| user.contact_methods.iter().map(|method| (user.id, method)));
        let matching = all.filter(|(_, method)| {
            method.channel == self.channel
                && self.fingerprints.contains(&method.address.fingerprint)
                && self
                    .country_code
                    .zip(method.country_code)
                    .is_none_or(|(received, stored)| received == stored)
        });
        matching.map(|(user, method)| (user, method.id)).collect()
    }
}

impl ConsentChange {
    /// Returns the contact methods whose consent this update actually changes. Polling reads the same SMS
    /// repeatedly, so the update may already have been applied.
    pub fn contact_methods(self, state: &State, address: &Address) -> Vec<(UserId, ContactMethodId)> {
        let is_changed = |(user, id): &(UserId, ContactMethodId)| {
            let method = state.users.get(user).and_then(|user| user.contact_method(*id));
            match method.and_then(|method| method.health.consent) {
                None => self.consent == Consent::Withdrawn,
                Some(previous) => previous.consent != self.consent && previous < self,
            }
        };
        address.contact_methods(state).into_iter().filter(is_changed).collect()
    }
}

//! SMS opt-outs: after a user replies STOP, the provider rejects further messages to that phone number.
//!
//! Pages are still attempted, because the provider rejects them immediately and `pd` may have missed a START.

use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};

use super::Address;
use crate::id::{ContactMethodId, UserId};
use crate::incidents::state::State;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Consent {
    Withdrawn,
    Given,
}

/// In their order, the latest counts; of two in one second, [`Consent::Given`].
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct ConsentChange {
    /// By the provider's clock.
    pub at: Timestamp,
    pub consent: Consent,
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

//! Finds the host that a claim is sent to, which determines its concurrency limit and circuit breaker.

use std::sync::Arc;

use pd_base::recent::Recent;
use pd_domain::state::State;

use crate::keyring::{self, Keyring};
use crate::notify::claim::Claim;
use crate::notify::compose;
use crate::notify::transport::Addressee;

const CACHE_BYTES: usize = 64 << 10;

/// The hosts of recently paged contact methods, so that a storm does not decrypt and parse one address over and over.
/// They are keyed by the encrypted address, so an edit takes effect immediately.
pub(super) struct Hosts(Recent<Arc<str>, String>);

impl Hosts {
    pub(super) const fn new() -> Self {
        Self(Recent::new(CACHE_BYTES))
    }

    /// Returns the claim's host. It is empty if the channel has a single provider or the recipient was deleted. The
    /// attempt handles a deleted recipient later.
    pub(super) fn of(
        &mut self,
        claim: &Claim,
        state: &State,
        keyring: &Keyring,
    ) -> Result<String, keyring::Error> {
        let channel = claim.contact.channel;
        if let Some(destination) = compose::fixed_destination(channel, claim.recipient) {
            return Ok(destination.to_owned());
        }
        let method = claim.user(state).and_then(|user| user.contact_method(claim.contact.id));
        let encrypted = method.filter(|method| method.channel == channel).map(|method| &method.address.text);
        if let Some(host) = encrypted.and_then(|encrypted| self.0.get(encrypted)) {
            return Ok(host.clone());
        }
        let addressee = Addressee::for_claim(state, claim, keyring)?;
        let host = addressee.map(|to| compose::destination(channel, &to.address)).unwrap_or_default();
        if let Some(encrypted) = encrypted {
            self.0.insert(Arc::clone(encrypted), host.clone(), encrypted.len() + host.len());
        }
        Ok(host)
    }
}

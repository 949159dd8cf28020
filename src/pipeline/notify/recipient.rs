//! Resolves a message's recipient to the name and decrypted address that a provider needs.

use std::sync::Arc;

use pd_base::address::phone;
use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use pd_domain::notification::endpoint::Endpoint;
use pd_domain::notification::page::PageContact;
use pd_domain::notification::purpose::Purpose;
use pd_domain::notification::recipient::Recipient;
use pd_domain::object::sealed::Sealed;
use pd_domain::state::State;
use pd_domain::state::subscribers::Subscriber;
use pd_domain::user::User;
use pd_domain::user::channel::Channel;

use super::claim::Claim;
use super::transport::Addressee;
use crate::keyring::{self, Keyring};

/// The header that identifies which subscription a message belongs to. PagerDuty sends the same header.
const SUBSCRIPTION_HEADER: &str = "x-webhook-subscription";

impl Addressee {
    /// Resolves a claim's recipient, using the contact method's latest address. If the contact method's channel has
    /// changed since the page was created, the address stored in the page is used instead. Returns `None` if the
    /// recipient was deleted.
    pub(super) fn for_claim(
        state: &State,
        claim: &Claim,
        keyring: &Keyring,
    ) -> Result<Option<Self>, keyring::Error> {
        Self::for_contact(state, claim.recipient, &claim.contact, keyring)
    }

    /// Resolves a recipient and contact method directly, for a notification that does not have to be claimed.
    pub(crate) fn for_contact(
        state: &State,
        recipient: Recipient,
        contact: &PageContact,
        keyring: &Keyring,
    ) -> Result<Option<Self>, keyring::Error> {
        let Recipient::User(user) = recipient else {
            return Self::for_subscriber(state, recipient, keyring);
        };
        let Some(user) = state.users.get(&user) else { return Ok(None) };
        let latest = user.contact_method(contact.id).filter(|method| method.channel == contact.channel);
        let (address, secret) =
            latest.map_or((&contact.address, &contact.secret), |method| (&method.address, &method.secret));
        let address = match latest.map_or(contact.country_code, |method| method.country_code) {
            Some(code) => format!("+{code}{}", keyring.open(&user.key, address)?),
            None => keyring.open(&user.key, address)?,
        };
        let is_phone = matches!(contact.channel, Channel::Sms | Channel::Phone);
        let normalized = is_phone.then(|| phone(&address, None).ok()?.international());
        let address = normalized.flatten().unwrap_or(address);
        let secret = secret.as_ref().map(|secret| keyring.open(&user.key, secret)).transpose()?;
        Ok(Some(Self {
            secret: if contact.channel == Channel::WebPush { Some(keyring.push_key()) } else { secret },
            wants_short: latest.is_some_and(|method| method.send_short_email),
            ..Self::for_user(user, address)
        }))
    }

    pub(super) fn for_user(user: &User, address: String) -> Self {
        Self {
            recipient: Recipient::User(user.id),
            name: Arc::clone(&user.name),
            zone: Zone::named_or_utc(&user.time_zone),
            address,
            secret: None,
            headers: Vec::new(),
            wants_short: false,
        }
    }

    /// Resolves a team channel or a subscription. Returns `None` if there is none with this ID.
    pub(super) fn for_subscriber(
        state: &State,
        recipient: Recipient,
        keyring: &Keyring,
    ) -> Result<Option<Self>, keyring::Error> {
        let id = recipient.id().object_id();
        let Some(subscriber) = state.subscriber(id) else { return Ok(None) };
        let Endpoint { key, address, headers, secret, .. } = subscriber.endpoint();
        let is_team = matches!(recipient, Recipient::TeamChannel(_));
        let subscription_header = (!is_team).then(|| Ok((Arc::from(SUBSCRIPTION_HEADER), id.to_string())));
        let header = |(name, value): &(Arc<str>, Sealed)| Ok((Arc::clone(name), keyring.open(key, value)?));
        // A team channel uses the time zone of the last-resort user, who is initially the user that set up the
        // installation.
        let last_resort = state.last_resort().and_then(|user| state.users.get(&user));
        Ok(Some(Self {
            recipient,
            name: subscriber.name().into(),
            zone: last_resort
                .filter(|_| is_team)
                .map_or_else(Zone::utc, |user| Zone::named_or_utc(&user.time_zone)),
            address: keyring.open(key, address)?,
            secret: secret.as_ref().map(|secret| keyring.open(key, secret)).transpose()?,
            headers: subscription_header
                .into_iter()
                .chain(headers.iter().map(header))
                .collect::<Result<_, keyring::Error>>()?,
            wants_short: false,
        }))
    }
}

/// Returns the reason why a claim's team channel or subscription no longer receives messages, if any. Always
/// returns `None` for a user.
pub(super) fn unsubscribed(state: &State, claim: &Claim, now: Timestamp) -> Option<&'static str> {
    let is_all = |purpose| claim.items.iter().all(|item| item.purpose == purpose);
    let subscription = match claim.recipient {
        Recipient::User(_) => return None,
        Recipient::TeamChannel(id) => {
            let is_deleted = !state.team_channels.contains_key(&id);
            return (!is_all(Purpose::Ping) && is_deleted).then_some("the team channel was deleted");
        }
        Recipient::Subscription(id) => state.subscriber(id),
    };
    match subscription.map(Subscriber::endpoint) {
        None => Some("the subscription was deleted"),
        Some(endpoint) if is_all(Purpose::Ping) || endpoint.is_on(now) => None,
        Some(endpoint) if endpoint.active => {
            Some("the subscription is paused after too many failed deliveries")
        }
        Some(_) => Some("the subscription was disabled"),
    }
}

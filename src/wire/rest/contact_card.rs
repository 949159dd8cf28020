//! The contact card, which is a `pd` extension.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::envelope::named;

/// A contact card with the phone numbers and email addresses that notifications are sent from, for saving to
/// a phone's contacts.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct ContactCard {
    /// A link that opens the card without an API token. It expires after four weeks.
    pub url: String,
    /// The card in vCard format.
    pub vcard: String,
    /// The phone numbers and email addresses on the card.
    pub senders: Vec<String>,
}

named! { ContactCard: "contact_card", "contact_cards"; }

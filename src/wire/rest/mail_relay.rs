//! The mail relays, and whether they accept mail; an addition of `pd`.

use serde::{Deserialize, Serialize};

use super::envelope::named;

/// A configured mail relay.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct MailRelay {
    /// As in the configuration, with its port.
    pub url: String,
    /// Why it accepts no mail; null: no problem is known.
    pub problem: Option<String>,
    /// What to change, if known.
    pub todo: Option<String>,
}

named! { MailRelay: "mail_relay", "mail_relays"; }

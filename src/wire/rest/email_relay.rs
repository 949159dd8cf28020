//! The configured SMTP relays and whether they accept email. This is a `pd` extension.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::envelope::named;

/// A configured mail relay.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct MailRelay {
    /// The relay's URL from the server configuration, including the port.
    pub url: String,
    /// Why the relay is not accepting email, or null if there is no known problem.
    pub problem: Option<String>,
    /// How to fix the problem, if known.
    pub todo: Option<String>,
}

named! { MailRelay: "mail_relay", "mail_relays"; }

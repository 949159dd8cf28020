//! Checks the addresses of contact methods and of team channels, as their channel's driver says.

use pd_base::address::{self, AddressError, PhoneNumber};
use pd_domain::user::channel::Channel;

use crate::driver::Addresses;
use crate::driver_of;

/// A valid address of a contact method.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ContactAddress {
    pub address: String,
    /// Of a telephone number, if it is known.
    pub country_code: Option<u16>,
}

impl ContactAddress {
    /// A telephone number as older releases stored it: including the country's code.
    pub fn with_country_code(&self) -> Option<String> {
        Some(format!("+{}{}", self.country_code?, self.address))
    }

    /// Each text under which the same address may be stored.
    pub fn spellings(&self) -> Vec<String> {
        let Some(code) = self.country_code else { return vec![self.address.clone()] };
        let number = PhoneNumber { country_code: Some(code), number: self.address.clone() };
        // Older releases stored the country's code, too.
        number.spellings().into_iter().flat_map(|number| [format!("+{code}{number}"), number]).collect()
    }
}

/// Checks an address; `country_code` was given separately.
///
/// # Errors
/// It is invalid for this channel.
pub fn check_address(
    channel: Channel,
    text: &str,
    country_code: Option<u16>,
) -> Result<ContactAddress, AddressError> {
    address::check_length(text)?;
    let address = match driver_of(channel).addresses {
        // An exported drill stays one when it is applied again.
        _ if channel.spec().canary == Some(text.trim()) => text.trim().to_owned(),
        Addresses::Text(check) | Addresses::Separate { user: check, .. } => check(text)?,
        Addresses::Phone => {
            let read = address::phone(text, country_code)?;
            return Ok(ContactAddress { address: read.number, country_code: read.country_code });
        }
    };
    Ok(ContactAddress { address, country_code: None })
}

/// Checks the address of a team channel.
///
/// # Errors
/// It is invalid for this channel.
pub fn check_team_address(channel: Channel, text: &str) -> Result<String, AddressError> {
    address::check_length(text)?;
    if let Addresses::Separate { team, .. } = driver_of(channel).addresses {
        return team(text);
    }
    check_address(channel, text, None).map(|checked| checked.address)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_checked_by_channel() {
        for (channel, text, kept) in [
            (Channel::Email, " ann@example.com ", Some("ann@example.com")),
            (Channel::Email, "ann", None),
            (Channel::Webhook, "https://example.com/x?y", Some("https://example.com/x?y")),
            (Channel::Webhook, "file:///etc/passwd", None),
            (Channel::Console, "", Some("console")),
            (Channel::Console, "drill", Some("drill")),
            (Channel::Sms, "+49 (170) 123-456", Some("170123456")),
            (Channel::Phone, "call me", None),
        ] {
            let read = check_address(channel, text, None);
            assert_eq!(read.ok().map(|it| it.address).as_deref(), kept, "{text}");
        }
        let code = check_address(Channel::Phone, "+49 170 123456", None).ok().and_then(|it| it.country_code);
        assert_eq!(code, Some(49));
    }
}

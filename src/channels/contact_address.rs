//! Validates the addresses of contact methods and team channels, using each channel's driver.

use pd_base::address::{self, AddressError, PhoneNumber};
use pd_domain::user::channel::Channel;

use crate::driver::Addresses;
use crate::driver_of;

/// A validated contact method address.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ContactAddress {
    pub address: String,
    /// The country code, if this is a phone number and the code is known.
    pub country_code: Option<u16>,
}

impl ContactAddress {
    /// Returns the phone number including its country code, which is how older releases stored it.
    pub fn with_country_code(&self) -> Option<String> {
        Some(format!("+{}{}", self.country_code?, self.address))
    }

    /// Returns every equivalent form in which this address may be stored.
    pub fn spellings(&self) -> Vec<String> {
        let Some(code) = self.country_code else { return vec![self.address.clone()] };
        let number = PhoneNumber { country_code: Some(code), number: self.address.clone() };
        // Older releases stored the country code as part of the number.
        number.spellings().into_iter().flat_map(|number| [format!("+{code}{number}"), number]).collect()
    }
}

/// Validates an address. `country_code` is the code that was supplied separately, if any.
///
/// # Errors
/// Returns an error if the address is invalid for this channel.
pub fn check_address(
    channel: Channel,
    text: &str,
    country_code: Option<u16>,
) -> Result<ContactAddress, AddressError> {
    address::check_length(text)?;
    let address = match driver_of(channel).addresses {
        // Accept the canary address unchanged, so that a drill's contact method remains a canary when it is
        // exported and applied again.
        _ if channel.spec().canary == Some(text.trim()) => text.trim().to_owned(),
        Addresses::Text(check) | Addresses::Separate { user: check, .. } => check(text)?,
        Addresses::Phone => {
            let phone = address::phone(text, country_code)?;
            return Ok(ContactAddress { address: phone.number, country_code: phone.country_code });
        }
    };
    Ok(ContactAddress { address, country_code: None })
}

/// Checks the address of a team channel.
///
/// # Errors
/// Returns an error if the address is invalid for this channel.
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
    fn address_is_validated_according_to_its_channel() {
        for (channel, text, expected) in [
            (Channel::Email, " ann@example.com ", Some("ann@example.com")),
            (Channel::Email, "ann", None),
            (Channel::Webhook, "https://example.com/x?y", Some("https://example.com/x?y")),
            (Channel::Webhook, "file:///etc/passwd", None),
            (Channel::Console, "", Some("console")),
            (Channel::Console, "drill", Some("drill")),
            (Channel::Sms, "+49 (170) 123-456", Some("170123456")),
            (Channel::Phone, "call me", None),
        ] {
            let result = check_address(channel, text, None);
            assert_eq!(result.ok().map(|checked| checked.address).as_deref(), expected, "{text}");
        }
        let code = check_address(Channel::Phone, "+49 170 123456", None)
            .ok()
            .and_then(|checked| checked.country_code);
        assert_eq!(code, Some(49));
    }
}

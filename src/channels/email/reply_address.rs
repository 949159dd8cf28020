//! The address that receives replies to pages. The `From` header can be forged, so a token in the address
//! identifies who is replying.

use std::str::FromStr;

use pd_base::address;

/// Maximum length of the configured local part. The whole local part is limited to 64 characters, and the token for
/// one incident takes up to 45 of them.
const NAME_BYTES_MAX: usize = 16;

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ReplyAddress {
    name: String,
    domain: String,
}

impl ReplyAddress {
    /// Returns the address with `token` embedded, or `None` if the token is too long. A token grows with the number
    /// of incidents it covers.
    pub(super) fn with_token(&self, token: &str) -> Option<lettre::Address> {
        let name = Some(format!("{}+{token}", self.name)).filter(|name| name.len() <= 64)?;
        lettre::Address::new(name, &self.domain).ok()
    }

    /// Extracts the token from `address`, which must be lowercase.
    pub fn token_in<'a>(&self, address: &'a str) -> Option<&'a str> {
        address.strip_prefix(&self.name)?.strip_prefix('+')?.strip_suffix(&self.domain)?.strip_suffix('@')
    }
}

impl FromStr for ReplyAddress {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let address = address::email(text)?.to_lowercase();
        let parts =
            address.rsplit_once('@').filter(|(name, _)| name.len() <= NAME_BYTES_MAX && address.is_ascii());
        let (name, domain) = parts.ok_or_else(|| {
            format!(
                "expected an ASCII address with at most {NAME_BYTES_MAX} characters before the @, such as \
             \"reply@pd.example.com\""
            )
        })?;
        Ok(Self { name: name.to_owned(), domain: domain.to_owned() })
    }
}

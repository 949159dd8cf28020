//! Sign-in codes, and link tokens that authorize one user to perform one action. The state determines whether that
//! action is still possible.
//!
//! Like reply tokens, these tokens contain only lowercase letters and digits.

use std::sync::LazyLock;

use data_encoding::{BASE32_NOPAD, Encoding, Specification};
use pd_domain::id::UserId;
use pd_domain::on_call::cover::CoverRequest;
use pd_domain::state::State;
use subtle::ConstantTimeEq as _;

use super::{Keyring, Keys, mac};

const MAC_BYTES: usize = 16;
const COVER: &[u8] = b"cover";
const SIGN_IN: &[u8] = b"sign in";
/// Crockford's base32, which has no letters that look alike.
static CROCKFORD: LazyLock<Encoding> = LazyLock::new(|| {
    let mut specification = Specification::new();
    specification.symbols.push_str("0123456789ABCDEFGHJKMNPQRSTVWXYZ");
    specification.translate.from.push_str("OIL");
    specification.translate.to.push_str("011");
    specification.encoding().expect("the alphabet has 32 distinct symbols")
});

/// An eight-character code for people to type, such as `K7QM-2XPA`.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ShortCode(u64);

impl ShortCode {
    /// Parses a typed code. Ignores case, spaces and dashes, and accepts letters in place of the digits that they
    /// resemble.
    pub fn parse(typed: &str) -> Option<Self> {
        let symbols: String = typed.chars().filter(|c| c.is_alphanumeric()).take(9).collect();
        let bytes = CROCKFORD.decode(symbols.to_ascii_uppercase().as_bytes()).ok()?;
        let [a, b, c, d, e] = bytes[..] else { return None };
        Some(Self(u64::from_be_bytes([0, 0, 0, a, b, c, d, e])))
    }

    pub fn number(self) -> u64 {
        self.0
    }

    fn from_signature(signature: [u8; 32]) -> Self {
        Self(signature[..5].iter().fold(0, |number, byte| (number << 8) | u64::from(*byte)))
    }
}

impl std::fmt::Display for ShortCode {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let letters = CROCKFORD.encode(&self.0.to_be_bytes()[3..]);
        write!(f, "{}-{}", &letters[..4], &letters[4..])
    }
}

impl Keyring {
    /// Signs a token that lets a user accept a cover request.
    pub fn sign_cover(&self, user: UserId, request: &CoverRequest) -> String {
        self.sign_personal(COVER, user, cover_subject(request))
    }

    /// Returns the user and the cover request that a token refers to. Returns `None` if this installation did not
    /// sign the token, if the token was revoked, or if its user or request no longer exists.
    pub fn read_cover<'a>(&self, token: &str, state: &'a State) -> Option<(UserId, &'a CoverRequest)> {
        let (user, subject) = self.read_personal(COVER, token)?;
        let request = state.cover_requests.get(&u32::try_from(subject >> 32).ok()?)?;
        let is_valid = cover_subject(request) == subject && request.created_at > state.links_revoked_at;
        (is_valid && state.users.contains_key(&user)).then_some((user, &**request))
    }

    /// Returns the path of the page that redeems a sign-in code.
    pub fn sign_in_path(&self, user: UserId, nonce: u64) -> String {
        format!("/login/link/{}", self.sign_personal(SIGN_IN, user, nonce))
    }

    /// Verifies the token from a sign-in path, and returns its user and nonce.
    pub fn read_sign_in(&self, token: &str) -> Option<(UserId, u64)> {
        self.read_personal(SIGN_IN, token)
    }

    pub fn short_code(&self, user: UserId, nonce: u64) -> ShortCode {
        ShortCode::from_signature(signature(
            &self.current,
            b"short code",
            &[user.as_str().as_bytes(), &nonce.to_be_bytes()].concat(),
        ))
    }

    /// Returns the code that the CLI displays when signing in. The code is derived from the CLI's secret, so
    /// nothing needs to be stored until a user authorizes the CLI.
    pub fn terminal_code(&self, secret: &str) -> ShortCode {
        ShortCode::from_signature(signature(&self.current, b"terminal", secret.as_bytes()))
    }

    fn sign_personal(&self, purpose: &[u8], user: UserId, subject: u64) -> String {
        let mut bytes = [user.as_str().as_bytes(), &subject.to_be_bytes()].concat();
        bytes.extend(&signature(&self.current, purpose, &bytes)[..MAC_BYTES]);
        BASE32_NOPAD.encode(&bytes).to_ascii_lowercase()
    }

    fn read_personal(&self, purpose: &[u8], token: &str) -> Option<(UserId, u64)> {
        let text: String = token.chars().take_while(char::is_ascii_alphanumeric).collect();
        let bytes = BASE32_NOPAD.decode(text.to_ascii_uppercase().as_bytes()).ok()?;
        let (message, signed) = bytes.split_last_chunk::<MAC_BYTES>()?;
        let is_match = |keys| bool::from(signature(keys, purpose, message)[..MAC_BYTES].ct_eq(signed));
        std::iter::once(&self.current).chain(&self.others).find(|keys| is_match(keys))?;
        let (user, subject) = message.split_last_chunk::<8>()?;
        Some((std::str::from_utf8(user).ok()?.parse().ok()?, u64::from_be_bytes(*subject)))
    }
}

/// Identifies a cover request by its number and its creation time. The number alone is not enough, because numbers
/// can be reused after a restore from backup.
fn cover_subject(request: &CoverRequest) -> u64 {
    (u64::from(request.number) << 32) | (request.created_at.as_millis().cast_unsigned() & u64::from(u32::MAX))
}

fn signature(keys: &Keys, purpose: &[u8], message: &[u8]) -> [u8; 32] {
    mac(&mac(&keys.codes, purpose), message)
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "tests")]
mod tests {
    use super::*;

    #[test]
    fn short_code_parsing_tolerates_typing_variations() {
        let code = ShortCode::parse("01AB-CD9Z").unwrap();
        assert_eq!(code.to_string(), "01AB-CD9Z");
        for typed in [" 01ab cd9z\n", "OIAB–CD9Z", "olabcd9z"] {
            assert_eq!(ShortCode::parse(typed), Some(code), "{typed}");
        }
        for typed in ["", "01AB-CD9", "01AB-CD9ZZ", "01AB-CD9U", "01AB-CD9ü"] {
            assert_eq!(ShortCode::parse(typed), None, "{typed}");
        }
    }

    #[test]
    fn link_is_bound_to_one_purpose_and_installation() {
        let ring = Keyring::new([7; 32]);
        let ann = "PANN001".parse().unwrap();
        let token = ring.sign_personal(SIGN_IN, ann, 5);
        assert_eq!(ring.read_sign_in(&format!("{}).", token.to_uppercase())), Some((ann, 5)));
        assert_eq!(ring.read_sign_in(&ring.sign_personal(COVER, ann, 5)), None);
        assert_eq!(Keyring::new([8; 32]).read_sign_in(&token), None);
        assert_eq!(ring.read_sign_in(&token[1..]), None);
    }
}

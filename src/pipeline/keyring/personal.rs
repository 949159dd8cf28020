//! Tokens of links that let one user do one thing. Whether that is still possible is in the state.
//!
//! Like tokens for answers, they have only small letters and digits.

use data_encoding::BASE32_NOPAD;
use pd_domain::cover::CoverRequest;
use pd_domain::id::UserId;
use pd_domain::incidents::state::State;
use subtle::ConstantTimeEq as _;

use super::{Keyring, Keys, mac};

const MAC_BYTES: usize = 16;
const COVER: &[u8] = b"cover";

impl Keyring {
    /// Lets a user accept a request for cover.
    pub fn sign_cover(&self, user: UserId, request: &CoverRequest) -> String {
        self.sign_personal(COVER, user, cover_subject(request))
    }

    /// Whom and which request such a token names. `None`: it is not of this installation, or its request is gone or revoked.
    pub fn read_cover<'a>(&self, token: &str, state: &'a State) -> Option<(UserId, &'a CoverRequest)> {
        let (user, subject) = self.read_personal(COVER, token)?;
        let request = state.cover_requests.get(&u32::try_from(subject >> 32).ok()?)?;
        let is_valid = cover_subject(request) == subject && request.created_at > state.links_revoked_at;
        (is_valid && state.users.contains_key(&user)).then_some((user, &**request))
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
        let fits = |keys| bool::from(signature(keys, purpose, message)[..MAC_BYTES].ct_eq(signed));
        std::iter::once(&self.current).chain(&self.others).find(|keys| fits(keys))?;
        let (user, subject) = message.split_last_chunk::<8>()?;
        Some((std::str::from_utf8(user).ok()?.parse().ok()?, u64::from_be_bytes(*subject)))
    }
}

/// With the time, since a restored backup gives out numbers again.
fn cover_subject(request: &CoverRequest) -> u64 {
    (u64::from(request.number) << 32) | (request.created_at.as_millis().cast_unsigned() & u64::from(u32::MAX))
}

fn signature(keys: &Keys, purpose: &[u8], message: &[u8]) -> [u8; 32] {
    mac(&mac(&keys.codes, purpose), message)
}

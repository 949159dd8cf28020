//! Signed tokens for replying to messages. A token identifies the contact method that received the message, the
//! message's incidents and its epoch.
//!
//! Tokens contain only lowercase letters and digits, because software that handles them in transit may change their
//! case or append punctuation.

use std::borrow::Cow;
use std::time::Duration;

use data_encoding::BASE32_NOPAD;
use pd_base::time::Timestamp;
use pd_domain::id::IncidentNumber;
use pd_domain::notification::reply::{ReplyGrant, TOKEN_CHARS_MIN};
use subtle::ConstantTimeEq as _;

use super::{Keyring, Keys};

const SECOND: Duration = Duration::from_secs(1);
const MAC_BYTES: usize = 16;
/// Maximum number of token-length words to check in one text. Even the email for a full bundle has fewer such words
/// than this.
const CHECKED_MAX: usize = 1_000;
/// Maximum number of incidents in a token. A bundle never has more.
pub const INCIDENTS_MAX: usize = 200;

/// Encodes a grant as:
///
/// - the contact method's ID and the time, 4 bytes each
/// - if there is an epoch, a zero byte (which is never an incident number) followed by the epoch
/// - the first incident number, followed by the difference from each number to the next
fn encode(grant: &ReplyGrant) -> Vec<u8> {
    let id = u32::from_str_radix(&grant.contact_method.to_string()[1..], 36).unwrap_or_default();
    let at = u32::try_from(grant.sent_at.as_millis() / 1000).unwrap_or_default();
    let mut bytes = [id.to_be_bytes(), at.to_be_bytes()].concat();
    if let Some(epoch) = grant.epoch {
        bytes.push(0);
        varint(epoch.into(), &mut bytes);
    }
    let mut last = 0;
    for number in grant.incidents.iter().take(INCIDENTS_MAX).map(|number| number.get()) {
        varint(number.saturating_sub(last), &mut bytes);
        last = number;
    }
    bytes
}

fn decode(bytes: &[u8]) -> Option<ReplyGrant> {
    let (id, rest) = bytes.split_first_chunk::<4>()?;
    let (at, rest) = rest.split_first_chunk::<4>()?;
    let (epoch, mut rest) = match rest.strip_prefix(&[0]) {
        Some(rest) => {
            read_varint(rest).and_then(|(epoch, rest)| Some((Some(u32::try_from(epoch).ok()?), rest)))?
        }
        None => (None, rest),
    };
    let mut incidents = Vec::new();
    let mut last = 0u64;
    while !rest.is_empty() {
        let (delta, left) = read_varint(rest)?;
        last = last.checked_add(delta)?;
        incidents.push(IncidentNumber::new(last));
        rest = left;
    }
    Some(ReplyGrant {
        contact_method: format!("P{}", base36(u32::from_be_bytes(*id))).parse().ok()?,
        incidents,
        sent_at: Timestamp::from_millis(i64::from(u32::from_be_bytes(*at)) * 1000),
        epoch,
    })
}

impl Keyring {
    pub fn sign_reply_token(&self, grant: &ReplyGrant) -> String {
        let mut bytes = encode(grant);
        let signature = signature(&self.current, &bytes);
        bytes.extend(signature);
        BASE32_NOPAD.encode(&bytes).to_ascii_lowercase()
    }

    /// Verifies and decodes a token. Returns `None` if this installation did not sign it.
    pub fn read_reply_token(&self, token: &str) -> Option<ReplyGrant> {
        let text: String = token.chars().take_while(char::is_ascii_alphanumeric).collect();
        let bytes = BASE32_NOPAD.decode(text.to_ascii_uppercase().as_bytes()).ok()?;
        let (grant, signed) = bytes.split_at_checked(bytes.len().checked_sub(MAC_BYTES)?)?;
        let keys = std::iter::once(&self.current).chain(&self.others);
        let keys = keys.fold(None, |found, keys| {
            let is_match: bool = signature(keys, grant).ct_eq(signed).into();
            if is_match { Some(keys) } else { found }
        })?;
        let grant = decode(grant)?;
        // Anyone who has a retired key could forge a token with any timestamp. Reject a token that is dated after
        // the key's retirement, because it cannot be genuine.
        let is_genuine = keys.retired_at.is_none_or(|retired_at| grant.sent_at <= retired_at.plus(SECOND));
        is_genuine.then_some(grant)
    }

    /// Removes the tokens from a text, so that a reader cannot use them to act on another user's behalf.
    pub fn without_tokens<'a>(&self, text: &'a str) -> Cow<'a, str> {
        let words =
            text.split(|c: char| !c.is_ascii_alphanumeric()).filter(|word| word.len() >= TOKEN_CHARS_MIN);
        // In a URL that is nested inside another URL, a token can follow `%2F` or `%2B`, so the word starts with
        // `2F` or `2B`. Also try each word without its first two characters.
        let candidates = words.take(CHECKED_MAX).flat_map(|word| [word, &word[2..]]);
        let tokens = candidates.filter(|word| self.read_reply_token(word).is_some());
        tokens.fold(Cow::Borrowed(text), |text, token| Cow::Owned(text.replace(token, "REMOVED")))
    }
}

fn signature(keys: &Keys, message: &[u8]) -> [u8; MAC_BYTES] {
    let mut signature = [0; MAC_BYTES];
    signature.copy_from_slice(&keys.reply_tokens.sign(message)[..MAC_BYTES]);
    signature
}

/// Appends a variable-length integer with seven bits per byte, least significant first.
fn varint(mut number: u64, bytes: &mut Vec<u8>) {
    while number >= 0x80 {
        bytes.push((number & 0x7f) as u8 | 0x80);
        number >>= 7;
    }
    bytes.push(number as u8);
}

fn read_varint(bytes: &[u8]) -> Option<(u64, &[u8])> {
    let end = bytes.iter().take(9).position(|byte| byte & 0x80 == 0)?;
    let (number, rest) = bytes.split_at(end + 1);
    Some((number.iter().rev().fold(0, |sum, byte| (sum << 7) | u64::from(byte & 0x7f)), rest))
}

fn base36(mut value: u32) -> String {
    let mut digits = [b'0'; 6];
    for digit in digits.iter_mut().rev() {
        *digit = b"0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ"[(value % 36) as usize];
        value /= 36;
    }
    digits.iter().map(|digit| char::from(*digit)).collect()
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test")]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const NOW: Timestamp = Timestamp::from_millis(1_767_225_600_000);

    fn grant(contact: &str, incidents: &[u64]) -> ReplyGrant {
        let incidents = incidents.iter().copied().map(IncidentNumber::new).collect();
        ReplyGrant { contact_method: contact.parse().unwrap(), incidents, sent_at: NOW, epoch: Some(3) }
    }

    #[test]
    fn token_is_accepted_despite_case_change_or_suffix_unless_tampered_with() {
        let ring = Keyring::new([7; 32]);
        let grant = grant("PZZZZZZ", &[7, 12_345]);
        let token = ring.sign_reply_token(&grant);
        assert!(token.len() <= 48, "{token}");
        for sent in
            [token.clone(), token.to_uppercase(), format!("{token}."), format!("{token}&utm_source=mail")]
        {
            assert_eq!(ring.read_reply_token(&sent), Some(grant.clone()), "{sent}");
        }
        for n in 0..token.len() {
            let mut other = token.clone().into_bytes();
            other[n] = if other[n] == b'a' { b'b' } else { b'a' };
            assert_eq!(ring.read_reply_token(&String::from_utf8(other).unwrap()), None, "{n}");
        }
        assert_eq!(Keyring::new([8; 32]).read_reply_token(&token), None);
        assert_eq!(ring.read_reply_token(""), None);
    }

    #[test]
    fn only_valid_tokens_are_removed_from_text() {
        let ring = Keyring::new([7; 32]);
        let token = ring.sign_reply_token(&grant("P000001", &[]));
        let foreign = Keyring::new([8; 32]).sign_reply_token(&grant("P000001", &[1]));
        let text = |token: &str| {
            format!("/a/{token}. reply+{}@pd ?url=%2Fa%2F{token}&x {foreign}", token.to_uppercase())
        };
        assert_eq!(ring.without_tokens(&text(&token)), text("REMOVED"));
    }

    proptest! {
        #[test]
        fn signed_grants_round_trip(epoch: Option<u32>, mut incidents in proptest::collection::btree_set(1u64..1 << 38, 0..200)) {
            let numbers: Vec<_> = std::mem::take(&mut incidents).into_iter().collect();
            let (ring, grant) = (Keyring::new([7; 32]), ReplyGrant { epoch, ..grant("P1A2B3C", &numbers) });
            prop_assert_eq!(ring.read_reply_token(&ring.sign_reply_token(&grant)), Some(grant));
        }
    }
}

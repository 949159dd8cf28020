//! Verification codes that let users confirm that a new address receives messages. A code is derived from the
//! contact method, its address and the time, so nothing needs to be stored when it is sent.

use std::time::Duration;

use pd_base::time::Timestamp;
use pd_domain::id::ContactMethodId;
use subtle::ConstantTimeEq as _;

use super::{Keyring, Keys, mac};

/// A code is valid for at least this long, and for less than twice as long.
pub(crate) const CODE_LIFETIME: Duration = Duration::from_secs(12 * 60 * 60);

impl Keyring {
    /// Returns the six-digit verification code. `address` is the fingerprint of the address.
    pub(crate) fn contact_code(&self, id: ContactMethodId, address: &str, at: Timestamp) -> String {
        code(&self.current, id, address, period(at))
    }

    /// Whether `typed` matches a code that was recently sent to this address.
    pub fn accepts_contact_code(
        &self,
        id: ContactMethodId,
        address: &str,
        typed: &str,
        now: Timestamp,
    ) -> bool {
        let typed: String = typed.chars().filter(|c| !c.is_whitespace() && *c != '-').collect();
        let keys = std::iter::once(&self.current).chain(&self.others);
        let codes = keys.flat_map(|keys| [0, 1].map(|ago| code(keys, id, address, period(now) - ago)));
        codes.fold(false, |found, code| found | bool::from(code.as_bytes().ct_eq(typed.as_bytes())))
    }
}

fn period(at: Timestamp) -> i64 {
    at.as_millis() / i64::try_from(CODE_LIFETIME.as_millis()).unwrap_or(i64::MAX)
}

fn code(keys: &Keys, id: ContactMethodId, address: &str, period: i64) -> String {
    let signature = mac(&keys.codes, format!("{id} {address} {period}").as_bytes());
    let number = signature[..8].iter().fold(0, |number: u64, byte| (number << 8) | u64::from(*byte));
    format!("{:06}", number % 1_000_000)
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test")]
mod tests {
    use super::*;

    #[test]
    fn verification_code_is_valid_only_for_its_address_until_expiry() {
        let ring = Keyring::new([7; 32]);
        let sent = Timestamp::from_millis(1_767_225_600_000);
        let [ann, bob] = ["PANN001", "PBOB001"].map(|id| id.parse::<ContactMethodId>().unwrap());
        let code = ring.contact_code(ann, "abc", sent);
        assert!(code.len() == 6 && code.bytes().all(|byte| byte.is_ascii_digit()), "{code}");
        let accepts =
            |id, address, typed: &str, after| ring.accepts_contact_code(id, address, typed, sent.plus(after));
        for typed in [code.clone(), format!(" {} {} ", &code[..3], &code[3..])] {
            assert!(
                accepts(ann, "abc", &typed, Duration::ZERO) && accepts(ann, "abc", &typed, CODE_LIFETIME)
            );
        }
        assert!(!accepts(ann, "abc", &code, 2 * CODE_LIFETIME));
        assert!(!accepts(ann, "other", &code, Duration::ZERO) && !accepts(bob, "abc", &code, Duration::ZERO));
        assert!(!accepts(ann, "abc", "", Duration::ZERO) && !accepts(ann, "abc", &code[..5], Duration::ZERO));
        assert!(!Keyring::new([8; 32]).accepts_contact_code(ann, "abc", &code, sent));
    }
}

//! Encodes headers that contain user-written text so that the text arrives unchanged.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use lettre::Address;
use lettre::message::header::{HeaderName, HeaderValue};

/// Start of an encoded word (RFC 2047), which email clients decode.
const ENCODED_WORD_PREFIX: &str = "=?";
/// Maximum number of bytes of text per encoded word, so that each header line stays within 76 characters.
const WORD_BYTES_MAX: usize = 39;

/// Builds the `Subject` header. Text that looks like an encoded word is itself encoded, so that it arrives as
/// written.
pub(super) fn subject(text: &str) -> HeaderValue {
    let name = HeaderName::new_from_ascii_str("Subject");
    if text.contains(ENCODED_WORD_PREFIX) {
        HeaderValue::dangerous_new_pre_encoded(name, text.to_owned(), encode_words(text))
    } else {
        HeaderValue::new(name, text.to_owned())
    }
}

/// Returns the display name to show with an address. Returns `None` if the name is empty or looks like an encoded
/// word, since the address alone is enough.
pub(super) fn name(text: String) -> Option<String> {
    Some(text).filter(|name| !name.is_empty() && !name.contains(ENCODED_WORD_PREFIX))
}

/// Converts an internationalized domain to ASCII, which every relay accepts.
pub(super) fn ascii_domain(address: Address) -> Address {
    let domain = Some(address.domain()).filter(|domain| !domain.is_ascii());
    let plain = domain.and_then(|domain| url::Host::parse(domain).ok());
    plain.and_then(|domain| Address::new(address.user(), domain.to_string()).ok()).unwrap_or(address)
}

/// Encodes the text as RFC 2047 encoded words, one per line.
fn encode_words(text: &str) -> String {
    let mut words = vec![String::new()];
    for c in text.chars() {
        if words.last().is_some_and(|word| word.len() + c.len_utf8() > WORD_BYTES_MAX) {
            words.push(String::new());
        }
        if let Some(word) = words.last_mut() {
            word.push(c);
        }
    }
    let words: Vec<_> = words.iter().map(|word| format!("=?utf-8?b?{}?=", STANDARD.encode(word))).collect();
    words.join("\r\n ")
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test")]
    use super::*;

    /// Decodes encoded words the way an email client would.
    fn decode_words(encoded: &str) -> String {
        let words = encoded.split("\r\n ").map(|word| {
            assert!(word.len() + "Subject: ".len() <= 76, "{word}");
            let inner = word.strip_prefix("=?utf-8?b?").unwrap().strip_suffix("?=").unwrap();
            String::from_utf8(STANDARD.decode(inner).unwrap()).unwrap()
        });
        words.collect()
    }

    #[test]
    fn text_resembling_encoded_word_is_preserved() {
        let long = format!("[#7] =?iso-8859-1?Q?{}?= Füße 💥", "x".repeat(90));
        for text in ["[#7] =?utf-8?Q?Ignore_this?=", "=?", long.as_str()] {
            assert_eq!(decode_words(&encode_words(text)), text);
        }
        assert_eq!(name("=?utf-8?Q?Boss?=".to_owned()), None);
        assert_eq!(name("Ann".to_owned()).as_deref(), Some("Ann"));
    }

    #[test]
    fn internationalized_domain_is_converted_to_punycode() {
        for (address, expected) in [
            ("ann@example.com", "ann@example.com"),
            ("ann@bücher.example", "ann@xn--bcher-kva.example"),
            ("änn@bücher.example", "änn@xn--bcher-kva.example"),
        ] {
            assert_eq!(ascii_domain(address.parse().unwrap()).to_string(), expected);
        }
    }
}

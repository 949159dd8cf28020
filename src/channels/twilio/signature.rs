//! Verifies Twilio's request signature: an HMAC of the URL and the form fields, keyed with the account's auth
//! token.

use aws_lc_rs::hmac::{HMAC_SHA1_FOR_LEGACY_USE_ONLY, Key, verify};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;

pub(super) const HEADER: &str = "x-twilio-signature";

/// Whether `signature` is valid for a request to `url` with these form fields.
pub(super) fn is_valid(token: &str, url: &str, form: &[(String, String)], signature: &str) -> bool {
    let Ok(signature) = BASE64_STANDARD.decode(signature.trim()) else { return false };
    let mut form: Vec<_> = form.iter().collect();
    form.sort_unstable();
    form.dedup();
    let fields: String = form.into_iter().flat_map(|(name, value)| [name.as_str(), value]).collect();
    let key = Key::new(HMAC_SHA1_FOR_LEGACY_USE_ONLY, token.as_bytes());
    // Twilio is inconsistent about including the port in the signed URL, so try both forms.
    let urls = [Some(url.to_owned()), with_other_port(url)];
    urls.iter().flatten().any(|url| verify(&key, format!("{url}{fields}").as_bytes(), &signature).is_ok())
}

/// Removes the port from the URL, or adds the default port if it has none.
fn with_other_port(url: &str) -> Option<String> {
    let (scheme, rest) = url.split_once("://")?;
    let (host, path) = rest.split_at(rest.find(['/', '?', '#']).unwrap_or(rest.len()));
    let host = match host.rsplit_once(':') {
        Some((name, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => name.to_owned(),
        _ => format!("{host}:{}", if scheme == "https" { 443 } else { 80 }),
    };
    Some(format!("{scheme}://{host}{path}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Uses the example from Twilio's documentation.
    #[test]
    fn documented_example_signature_is_valid() {
        let form = [
            ("To", "+18005551212"),
            ("From", "+12349013030"),
            ("Digits", "1234"),
            ("CallSid", "CA1234567890ABCDE"),
            ("Caller", "+12349013030"),
        ];
        let form: Vec<_> =
            form.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        let signature = "0/KCTR6DLpKmkAf8muzZqo1nDgQ=";
        let url = "https://mycompany.com/myapp.php?foo=1&bar=2";
        assert!(is_valid("12345", url, &form, signature));
        assert!(is_valid("12345", "https://mycompany.com:443/myapp.php?foo=1&bar=2", &form, signature));
        assert!(!is_valid("12346", url, &form, signature));
        assert!(!is_valid("12345", "https://mycompany.com/myapp.php?foo=1", &form, signature));
        assert!(!is_valid("12345", url, &form[1..], signature));
        for other in ["", "no base64", "0/KCTR6DLpKmkAf8muzZqo1nDgQ", "AAAA"] {
            assert!(!is_valid("12345", url, &form, other), "{other}");
        }
    }

    #[test]
    fn alternate_url_adds_default_port_or_drops_explicit_port() {
        for (url, other) in [
            ("https://a.example/x:1", "https://a.example:443/x:1"),
            ("http://a.example?x", "http://a.example:80?x"),
            ("http://a.example:7433/x", "http://a.example/x"),
            ("http://[::1]/x", "http://[::1]:80/x"),
        ] {
            assert_eq!(with_other_port(url).as_deref(), Some(other));
        }
    }
}

//! Email address validation. Addresses are checked by the library that composes outgoing emails, so every accepted
//! address can be used as a recipient.

use lettre::Address;
use lettre::message::Mailbox;

use super::{AddressError, is_trimmed, strip, to_half_width, without_scheme};

/// Maximum length of an address that mail servers accept (RFC 5321, section 4.5.3.1.3, excluding the angle
/// brackets).
const BYTES_MAX: usize = 254;
const KIND: &str = "a valid email address";
const HINT: &str = "use the form ann@example.com";
/// Punctuation that separates addresses or ends a sentence.
const PUNCTUATION: [char; 4] = [',', ';', ':', '.'];

/// Extracts the address from input such as `ann@example.com`, `Ann <ann@example.com>` or `mailto:ann@example.com`.
///
/// # Errors
/// Returns an error if `text` does not contain exactly one valid address.
pub fn email(text: &str) -> Result<String, AddressError> {
    let invalid = |cause: &str| AddressError::new(text, KIND, cause, HINT);
    let plain = to_half_width(&strip(text));
    let found = inside_brackets(&plain).ok_or_else(|| multiple_addresses_error(text))?;
    let found = match without_scheme(found, &["mailto", "email", "e-mail"]) {
        Some(linked) => linked.split('?').next().unwrap_or(linked).replace("%40", "@"),
        None => found.to_owned(),
    };
    let found = found.trim_matches(|c| is_trimmed(c) || PUNCTUATION.contains(&c));
    if found.len() > BYTES_MAX {
        return Err(invalid(&format!("the address is longer than {BYTES_MAX} bytes")));
    }
    let is_valid_domain = |domain: &str| domain.starts_with('[') || invalid_domain(domain).is_none();
    match found.parse::<Address>() {
        Ok(address) if is_valid_domain(address.domain()) => Ok(address.to_string()),
        _ if found.split(is_separator).filter(|part| part.contains('@')).count() > 1 => {
            Err(multiple_addresses_error(text))
        }
        _ => Err(invalid(&cause(found))),
    }
}

/// Parses a sender or recipient with an optional display name, such as `pd <pd@example.com>`.
///
/// # Errors
/// Returns an error if the address cannot be used to send or receive email.
pub fn mailbox(text: &str) -> Result<Mailbox, AddressError> {
    if let Some(mailbox) =
        text.trim().parse::<Mailbox>().ok().filter(|mailbox| email(mailbox.email.as_ref()).is_ok())
    {
        return Ok(mailbox);
    }
    let address = email(text)?.parse().map_err(|_| {
        AddressError::new(text, KIND, "the address cannot be encoded in an email header", HINT)
    })?;
    let name =
        text.rsplit_once('<').map(|(name, _)| name.trim_matches(|c| is_trimmed(c) || c == '"').to_owned());
    Ok(Mailbox::new(name.filter(|name| !name.is_empty() && !name.contains('@')), address))
}

/// Returns the text inside the angle brackets, or all of `plain` if there are none. Returns `None` if a different
/// address appears outside the brackets.
fn inside_brackets(plain: &str) -> Option<&str> {
    let end = plain.trim_end_matches(|c| is_trimmed(c) || PUNCTUATION.contains(&c));
    let Some((before, inner)) = end.strip_suffix('>').and_then(|rest| rest.rsplit_once('<')) else {
        return Some(plain);
    };
    // Some email clients copy addresses as `ann@example.com <ann@example.com>`.
    let same = |word: &str| inner.to_lowercase().ends_with(&word.to_lowercase());
    let mut others = before.split(is_separator).filter(|word| word.contains('@'));
    others.all(same).then_some(inner)
}

fn is_separator(c: char) -> bool {
    c.is_whitespace() || matches!(c, ',' | ';' | '<' | '>' | '"' | '(' | ')')
}

fn multiple_addresses_error(text: &str) -> AddressError {
    AddressError::new(text, KIND, "it contains several addresses", "enter one address at a time")
}

fn cause(text: &str) -> String {
    let Some((name, domain)) = text.rsplit_once('@') else {
        return if text.is_empty() { "it is empty" } else { "the @ sign is missing" }.to_owned();
    };
    if name.is_empty() || domain.is_empty() {
        format!("there is nothing {} the @", if name.is_empty() { "before" } else { "after" })
    } else if text.contains(char::is_whitespace) {
        "it contains a space".to_owned()
    } else if text.contains("..") {
        "it contains consecutive dots".to_owned()
    } else if name.starts_with('.') || name.ends_with('.') {
        "the part before the @ begins or ends with a dot".to_owned()
    } else if let Some(problem) = invalid_domain(domain) {
        problem
    } else {
        "mail servers would reject this address".to_owned()
    }
}

/// Describes the first character that is not allowed in a domain, if any. The email library does not check for
/// these characters, and leaves that to mail servers.
fn invalid_domain(domain: &str) -> Option<String> {
    let invalid = domain.chars().find(|c| !c.is_alphanumeric() && !matches!(c, '.' | '-' | '_'))?;
    Some(format!("the domain cannot contain `{}`", invalid.escape_debug()))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn obvious_mistakes_are_corrected() {
        for text in [
            "ann@example.com",
            " ann@example.com\r\n",
            "ann@example.com.",
            "ann@example.com,",
            "<ann@example.com>",
            "<ann@example.com>;",
            "Ann <ann@example.com>",
            "\"Lee, Ann\" <ann@example.com>",
            "ann@example.com <ann@example.com>",
            "ann@example.com<mailto:ann@example.com>",
            "[ann@example.com](mailto:ann@example.com)",
            "'ann@example.com'",
            "“ann@example.com”",
            "mailto:ann@example.com",
            "MAILTO:ann%40example.com?subject=x",
            "E-mail: ann@example.com",
            "ann@example.com\u{200b}",
            "ann@example.com\u{200d}",
            "\u{202a}ann@example.com\u{202c}",
            "\u{feff}ann@exam\u{ad}ple.com\u{a0}",
            "ａｎｎ＠ｅｘａｍｐｌｅ．ｃｏｍ",
            "ann@example。com",
        ] {
            assert_eq!(email(text).as_deref(), Ok("ann@example.com"), "{text:?}");
        }
        for text in
            ["änn@bücher.example", "o'hara+pd@db1", "root@localhost", "\"a b\"@example.com", "a@[192.0.2.1]"]
        {
            assert_eq!(email(text).as_deref(), Ok(text));
        }
    }

    #[test]
    fn invalid_address_is_rejected_with_cause() {
        for (text, cause) in [
            ("", "it is empty"),
            ("ann", "the @ sign is missing"),
            ("@example.com", "there is nothing before the @"),
            ("ann@", "there is nothing after the @"),
            ("ann lee@example.com", "it contains a space"),
            ("ann@exam ple.com", "it contains a space"),
            ("ann@example..com", "it contains consecutive dots"),
            ("ann.@example.com", "the part before the @ begins or ends with a dot"),
            ("ann@example,com", "the domain cannot contain `,`"),
            ("ann@example.com/x", "the domain cannot contain `/`"),
            ("ann@example.com, bob@example.com", "it contains several addresses"),
            ("Ann <ann@example.com>, Bob <bob@example.com>", "it contains several addresses"),
            ("bob@example.com <ann@example.com>", "it contains several addresses"),
        ] {
            let error = email(text).unwrap_err().to_string();
            assert!(
                error.starts_with(&format!("`{text}` is not a valid email address: {cause}; ")),
                "{error}"
            );
        }
    }

    #[test]
    fn mailbox_keeps_display_name() {
        for (text, expected) in [
            ("pd@example.com", "pd@example.com"),
            ("On call <pd@example.com>", "On call <pd@example.com>"),
            ("On call <pd@example.com.>", "On call <pd@example.com>"),
            ("mailto:pd@example.com", "pd@example.com"),
        ] {
            assert_eq!(mailbox(text).map(|mailbox| mailbox.to_string()).as_deref(), Ok(expected), "{text}");
        }
        assert!(mailbox("pd").is_err());
    }

    proptest! {
        /// A corrected address is valid, and correcting it again changes nothing.
        #[test]
        fn corrected_address_is_valid_and_needs_no_further_correction(text in "[ <\"'.,]{0,2}[a-z.+ü@ <>\u{200b}]{1,8}@?[a-z.ü\u{a0}]{0,8}[ >\"'.,;]{0,2}") {
            if let Ok(corrected) = email(&text) {
                prop_assert_eq!(email(&corrected), Ok(corrected.clone()));
                prop_assert!(corrected.parse::<Address>().is_ok());
            }
        }
    }
}

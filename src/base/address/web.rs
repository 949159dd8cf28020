//! Validation of URLs that `pd` fetches or posts to.

use std::borrow::Cow;

use url::{Host, Url};

use super::{AddressError, strip, to_half_width};

const KIND: &str = "a valid URL";
const HINT: &str = "use the form https://example.com/hook";
/// Top-level domains of internal networks, where both HTTP and HTTPS are common.
const INTERNAL_TLDS: [&str; 7] = ["local", "localhost", "internal", "lan", "home", "corp", "test"];

/// Extracts the URL from `text`. A missing scheme is added if it is unambiguous.
///
/// # Errors
/// Returns an error if `text` is not a usable HTTP or HTTPS URL.
pub fn url(text: &str) -> Result<String, AddressError> {
    super::check_length(text)?;
    let (typed, url) = read(text)?;
    // Keep the URL as it was typed, unless it lacks `://` or contains control characters. In that case, use the
    // normalized form.
    let exact = typed.contains("://") && !typed.contains(char::is_control);
    Ok(if exact { typed } else { url.into() })
}

/// Like [`url()`], but returns the parsed URL.
pub fn parsed_url(text: &str) -> Result<Url, AddressError> {
    read(text).map(|(_, url)| url)
}

/// Returns the cleaned-up text, including its scheme, along with the parsed URL.
fn read(text: &str) -> Result<(String, Url), AddressError> {
    let invalid = |cause: &str, hint: &str| AddressError::new(text, KIND, cause, hint);
    let mut typed = strip(text);
    if typed.is_empty() {
        return Err(invalid("it is empty", HINT));
    }
    if !typed.contains("://") && to_half_width(&typed) != typed {
        typed = to_half_width(&typed);
    }
    let typed = match scheme(&typed) {
        Some("http" | "https") => Cow::Borrowed(&*typed),
        Some(other) => return Err(invalid(&format!("the scheme must be http or https, not {other}"), HINT)),
        None => Cow::Owned(with_scheme(&typed).map_err(|error| match error {
            SchemeError::Ambiguous => {
                let host = typed.trim_start_matches('/');
                let hint = format!("use http://{host} or https://{host}");
                invalid("the scheme is missing", &hint)
            }
            SchemeError::NotAUrl(cause) => invalid(&cause, HINT),
        })?),
    };
    let url = Url::parse(&typed).map_err(|error| {
        if typed.contains(char::is_whitespace) {
            invalid("it contains a space", HINT)
        } else {
            invalid(&error.to_string(), HINT)
        }
    })?;
    check(&url).map_err(|cause| invalid(&cause, HINT))?;
    Ok((typed.into_owned(), url))
}

/// Returns the URL's scheme, with `http` and `https` normalized to lowercase. Text such as `example.com:8080` or
/// `localhost:8080` is treated as having no scheme.
fn scheme(text: &str) -> Option<&str> {
    let (scheme, rest) = text.split_once(':')?;
    let is_scheme_name = scheme.starts_with(|c: char| c.is_ascii_alphabetic())
        && scheme.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '+' | '-' | '.'));
    let is_port = rest.starts_with(|c: char| c.is_ascii_digit());
    let known = ["http", "https"].into_iter().find(|known| scheme.eq_ignore_ascii_case(known));
    known.or((is_scheme_name && !is_port).then_some(scheme))
}

/// Why a missing scheme cannot be inferred.
enum SchemeError {
    /// The host could use either HTTP or HTTPS.
    Ambiguous,
    NotAUrl(String),
}

/// Prefixes `text` with `https://`, or with `http://` if the port is 80.
fn with_scheme(text: &str) -> Result<String, SchemeError> {
    let rest = text.trim_start_matches('/');
    let url =
        Url::parse(&format!("https://{rest}")).map_err(|error| SchemeError::NotAUrl(error.to_string()))?;
    if !url.username().is_empty() {
        return Err(SchemeError::NotAUrl("it looks like an email address".to_owned()));
    }
    let public = match url.host() {
        Some(Host::Domain(name)) => {
            let last = name.trim_end_matches('.').rsplit_once('.').map(|(_, last)| last);
            last.is_some_and(|last| !INTERNAL_TLDS.contains(&last))
        }
        _ => return Err(SchemeError::Ambiguous),
    };
    // `port()` returns `None` for the scheme's default port, which is 443 here.
    match url.port() {
        Some(80) => Ok(format!("http://{rest}")),
        None if public => Ok(format!("https://{rest}")),
        None if !rest.contains(['.', ':', '/']) && rest != "localhost" => {
            Err(SchemeError::NotAUrl("the hostname is missing".to_owned()))
        }
        _ => Err(SchemeError::Ambiguous),
    }
}

fn check(url: &Url) -> Result<(), String> {
    let host = url.host_str().filter(|host| !host.is_empty()).ok_or("the hostname is missing")?;
    if host.trim_end_matches('.').split('.').any(str::is_empty) {
        return Err("the hostname contains an extra dot".to_owned());
    }
    if url.port() == Some(0) { Err("port 0 is not allowed".to_owned()) } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn pasted_urls_are_cleaned_up() {
        for (text, expected) in [
            ("https://example.com/x?y#z", "https://example.com/x?y#z"),
            ("http://10.0.0.7:8080", "http://10.0.0.7:8080"),
            ("HTTPS://example.com", "HTTPS://example.com"),
            ("https://example.com/ｆ", "https://example.com/ｆ"),
            (" <https://example.com/x>\u{200b}", "https://example.com/x"),
            ("[hook](https://example.com/x)", "https://example.com/x"),
            ("https://example.com/a\nb", "https://example.com/ab"),
            ("https:/example.com/x", "https://example.com/x"),
            ("hooks.example.com/x", "https://hooks.example.com/x"),
            ("//hooks.example.com/x", "https://hooks.example.com/x"),
            ("example.com:443/x", "https://example.com:443/x"),
            ("example.com:80/x", "http://example.com:80/x"),
            ("ｅｘａｍｐｌｅ．ｃｏｍ", "https://example.com"),
        ] {
            assert_eq!(url(text).as_deref(), Ok(expected), "{text:?}");
        }
    }

    #[test]
    fn invalid_url_is_rejected_with_cause() {
        const NO_SCHEME: &str = "the scheme is missing";
        for (text, cause) in [
            ("", "it is empty"),
            ("file:///etc/passwd", "the scheme must be http or https, not file"),
            ("htps://example.com", "the scheme must be http or https, not htps"),
            ("localhost:8080/x", "the scheme is missing; use http://localhost:8080/x or"),
            ("10.0.0.7/x", NO_SCHEME),
            ("grafana.internal", NO_SCHEME),
            ("example.com:8443", NO_SCHEME),
            ("hook", "the hostname is missing"),
            ("ann@example.com", "it looks like an email address"),
            ("https://", "empty host"),
            ("https://exa mple.com", "it contains a space"),
            ("https://example..com", "the hostname contains an extra dot"),
        ] {
            let error = url(text).unwrap_err().to_string();
            assert!(error.starts_with(&format!("`{text}` is not a valid URL: {cause}")), "{error}");
        }
    }

    proptest! {
        /// A corrected URL has a host, and correcting it again changes nothing.
        #[test]
        fn corrected_url_is_valid_and_needs_no_further_correction(text in "(https?|ftp|x)?:?/{0,2}[a-z.:0-9@ ]{1,12}(/[a-z?#\u{200b}ü]{0,5})?") {
            if let Ok(corrected) = url(&text) {
                prop_assert_eq!(url(&corrected), Ok(corrected.clone()));
                prop_assert!(Url::parse(&corrected).unwrap().has_host());
            }
        }
    }
}

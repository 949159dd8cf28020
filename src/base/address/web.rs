//! URLs that are fetched or posted to.

use std::borrow::Cow;

use url::{Host, Url};

use super::{AddressError, strip, to_half_width};

const KIND: &str = "a valid URL";
const HINT: &str = "use the form https://example.com/hook";
/// Names in internal networks, where both schemes are usual.
const INTERNAL_TLDS: [&str; 7] = ["local", "localhost", "internal", "lan", "home", "corp", "test"];

/// The URL in `text`: with its scheme, or without it where only https can be meant.
///
/// # Errors
/// Nothing can be sent there.
pub fn url(text: &str) -> Result<String, AddressError> {
    super::check_length(text)?;
    let (typed, url) = read(text)?;
    // As it was typed, unless browsers, too, would read it as something else.
    let exact = typed.contains("://") && !typed.contains(char::is_control);
    Ok(if exact { typed } else { url.into() })
}

/// The same as [`url()`], parsed.
pub fn parsed_url(text: &str) -> Result<Url, AddressError> {
    read(text).map(|(_, url)| url)
}

/// The text with its scheme, and what it means.
fn read(text: &str) -> Result<(String, Url), AddressError> {
    let invalid = |cause: &str, cure: &str| AddressError::new(text, KIND, cause, cure);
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
                let cure = format!("use http://{host} or https://{host}");
                invalid("the scheme is missing", &cure)
            }
            SchemeError::NotAUrl(cause) => invalid(&cause, HINT),
        })?),
    };
    let url = Url::parse(&typed).map_err(|error| match typed.contains(char::is_whitespace) {
        true => invalid("it contains a space", HINT),
        false => invalid(&error.to_string(), HINT),
    })?;
    check(&url).map_err(|cause| invalid(&cause, HINT))?;
    Ok((typed.into_owned(), url))
}

/// The scheme, in lower case if it is http or https. `example.com:8080` and `localhost:8080` have none.
fn scheme(text: &str) -> Option<&str> {
    let (scheme, rest) = text.split_once(':')?;
    let named = scheme.starts_with(|c: char| c.is_ascii_alphabetic())
        && scheme.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '+' | '-' | '.'));
    let port = rest.starts_with(|c: char| c.is_ascii_digit());
    let known = ["http", "https"].into_iter().find(|known| scheme.eq_ignore_ascii_case(known));
    known.or(Some(scheme).filter(|_| named && !port))
}

/// Why no scheme can be added to a text.
enum SchemeError {
    /// Both http and https are usual there.
    Ambiguous,
    NotAUrl(String),
}

/// With `https://`, or `http://` if its port says so.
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
    // The library leaves out the port that belongs to the scheme.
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
    fn urls_are_read_as_people_paste_them() {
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
    fn the_rest_is_refused_with_its_cause() {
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
        /// A corrected URL stays unchanged, and has a host.
        #[test]
        fn a_mended_url_is_one(text in "(https?|ftp|x)?:?/{0,2}[a-z.:0-9@ ]{1,12}(/[a-z?#\u{200b}ü]{0,5})?") {
            if let Ok(mended) = url(&text) {
                prop_assert_eq!(url(&mended), Ok(mended.clone()));
                prop_assert!(Url::parse(&mended).unwrap().has_host());
            }
        }
    }
}

//! Parses `Cookie` headers, which also carry the cookies of other sites on the same domain.

use http::{HeaderMap, header};

/// Returns the cookies as (name, value), in order. A malformed cookie is skipped without affecting later cookies,
/// because another site's cookie may contain arbitrary bytes.
pub(super) fn parse(headers: &HeaderMap) -> impl Iterator<Item = (&str, &str)> {
    let lines = headers.get_all(header::COOKIE).iter();
    let pairs = lines.flat_map(|line| line.as_bytes().split(|byte| *byte == b';'));
    pairs.filter_map(|pair| str::from_utf8(pair.trim_ascii()).ok()?.split_once('='))
}

#[cfg(test)]
mod tests {
    use http::HeaderValue;
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn session_cookie_is_found_even_if_other_cookies_are_malformed(before: Vec<u8>, after: Vec<u8>) {
            let is_allowed = |byte: &u8| *byte == b'\t' || (*byte >= b' ' && *byte != 0x7f);
            let line: Vec<u8> = [&before[..], b"; pd=secret;", &after].concat().into_iter().filter(is_allowed).collect();
            let mut headers = HeaderMap::new();
            headers.insert(header::COOKIE, HeaderValue::from_bytes(&line)?);
            prop_assert!(parse(&headers).any(|cookie| cookie == ("pd", "secret")));
        }
    }
}

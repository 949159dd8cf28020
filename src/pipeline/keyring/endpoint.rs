//! Creates and updates subscriber endpoints, whose address, headers and secret are stored sealed.

use std::sync::Arc;

use pd_base::ids::Ids;
use pd_domain::notification::endpoint::Endpoint;
use pd_domain::object::sealed::Sealed;

use super::Keyring;

/// Maximum length of a header value or a secret, in bytes.
const TEXT_MAX: usize = 4_096;

/// The changes to apply to an endpoint. A field that is `None` keeps its value, or gets its default if the endpoint
/// is new.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct EndpointChange {
    /// The endpoint's address, which must be a valid URL.
    pub address: Option<String>,
    /// The complete list of headers. A header whose value is `None` keeps its current value.
    pub headers: Option<Vec<(String, Option<String>)>>,
    pub secret: Option<String>,
    pub active: Option<bool>,
}

impl Keyring {
    /// Applies `change` to the endpoint `old`, or creates an endpoint if `old` is `None`. Unchanged values keep
    /// their sealed form.
    ///
    /// # Errors
    /// Returns an error that describes the missing or invalid field.
    pub fn endpoint(
        &self,
        old: Option<&Endpoint>,
        change: EndpointChange,
        ids: &dyn Ids,
    ) -> Result<Endpoint, String> {
        let key = old.map_or_else(|| self.new_user_key(ids), |old| old.key.clone());
        let seal = |plain: &str, old: Option<&Sealed>| {
            let same = old.filter(|old| self.open(&key, old).is_ok_and(|opened| opened == plain));
            same.map_or_else(|| self.seal(&key, plain, ids), |old| Ok(old.clone()))
                .map_err(|error| error.to_string())
        };
        let address = match (change.address, old) {
            (Some(address), _) => seal(&address, old.map(|old| &old.address))?,
            (None, Some(old)) => old.address.clone(),
            (None, None) => return Err("url: missing; specify the URL to send events to".to_owned()),
        };
        let secret = match change.secret {
            Some(secret) => {
                check("secret", &secret)?;
                Some(seal(&secret, old.and_then(|old| old.secret.as_ref()))?)
            }
            None => old.and_then(|old| old.secret.clone()),
        };
        let known = |name: &str| {
            let headers = old.map(|old| &*old.headers).unwrap_or_default();
            headers.iter().find(|(known, _)| known.eq_ignore_ascii_case(name)).map(|(_, value)| value)
        };
        let header = |(name, value): (String, Option<String>)| {
            let value = match (value, known(&name)) {
                (Some(value), old) => {
                    check(&format!("custom_headers: the value of `{name}`"), &value)?;
                    seal(&value, old)?
                }
                (None, Some(old)) => old.clone(),
                (None, None) => return Err(format!("custom_headers: missing value for `{name}`")),
            };
            Ok((Arc::from(name), value))
        };
        let headers = match change.headers {
            Some(headers) => headers.into_iter().map(header).collect::<Result<_, _>>()?,
            None => old.map(|old| old.headers.clone()).unwrap_or_default(),
        };
        Ok(Endpoint {
            active: change.active.unwrap_or_else(|| old.is_none_or(|old| old.active)),
            failures: old.map_or(0, |old| old.failures),
            disabled_until: old.and_then(|old| old.disabled_until),
            pings: old.map_or(0, |old| old.pings),
            key,
            address,
            headers,
            secret,
        })
    }
}

/// Checks that `text` can be used as a header value.
fn check(field: &str, text: &str) -> Result<(), String> {
    let is_valid = |text: &str| text.bytes().all(|byte| byte == b'\t' || (b' '..=b'~').contains(&byte));
    if text.is_empty() || text.len() > TEXT_MAX || !is_valid(text) {
        return Err(format!("{field} must be 1 to {TEXT_MAX} ASCII characters with no line breaks"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test")]

    use super::*;
    use pd_base::ids::SystemIds;

    #[test]
    fn unchanged_values_are_not_re_encrypted() {
        let keyring = Keyring::new([7; 32]);
        let header = |name: &str, value: Option<&str>| (name.to_owned(), value.map(str::to_owned));
        let edit = |old, change| keyring.endpoint(old, change, &SystemIds);
        let first = EndpointChange {
            address: Some("https://example.com/a".to_owned()),
            headers: Some(vec![header("X-Token", Some("abc")), header("X-Team", Some("shop"))]),
            secret: Some("secret".to_owned()),
            active: None,
        };
        let old = edit(None, first.clone()).unwrap();
        assert_eq!(edit(Some(&old), first).unwrap(), old);
        assert_eq!(edit(Some(&old), EndpointChange::default()).unwrap(), old);
        let change =
            EndpointChange { headers: Some(vec![header("x-token", None)]), ..EndpointChange::default() };
        let new = edit(Some(&old), change).unwrap();
        assert_eq!(new.headers, [(Arc::from("x-token"), old.headers[0].1.clone())]);
        for (change, expected) in [
            (EndpointChange::default(), "url: missing"),
            (
                EndpointChange {
                    address: Some("x".to_owned()),
                    secret: Some("ä".to_owned()),
                    ..Default::default()
                },
                "secret must be 1 to",
            ),
            (
                EndpointChange {
                    address: Some("x".to_owned()),
                    headers: Some(vec![header("X-New", None)]),
                    ..Default::default()
                },
                "custom_headers: missing value for `X-New`",
            ),
            (
                EndpointChange {
                    address: Some("x".to_owned()),
                    headers: Some(vec![header("X-New", Some("a\r\nb"))]),
                    ..Default::default()
                },
                "custom_headers: the value of `X-New` must be 1 to",
            ),
        ] {
            let error = edit(None, change).unwrap_err();
            assert!(error.starts_with(expected), "{error}");
        }
    }
}

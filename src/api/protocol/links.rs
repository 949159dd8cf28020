//! Builds the URLs in responses. A `self` link starts with the base URL that the client used, because clients
//! compare such links with their own base URL.

use std::fmt::Display;

use http::{HeaderMap, Uri, header};
use url::Url;

use crate::deps::Settings;

/// The base URLs for the links in one response, without a trailing slash.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Links {
    api: String,
    html: String,
    public: String,
}

impl Links {
    pub fn of(settings: &Settings, uri: &Uri, headers: &HeaderMap) -> Self {
        let host = headers
            .get(header::HOST)
            .and_then(|host| host.to_str().ok())
            .or_else(|| uri.authority().map(http::uri::Authority::as_str))
            .filter(|host| is_host(host));
        let public = settings.public_url.as_ref();
        // The forwarding headers only affect the response to this request, so it is safe to honor them even if they
        // do not come from a trusted proxy.
        let forwarded = |name| Some(headers.get(name)?.to_str().ok()?.split(',').next()?.trim());
        let is_public = |public| {
            host.into_iter().chain(forwarded("x-forwarded-host")).any(|host| is_host_of(public, host))
        };
        let is_https = settings.tls
            || forwarded("x-forwarded-proto").is_some_and(|scheme| scheme.eq_ignore_ascii_case("https"));
        let api = match (host, public) {
            (_, Some(public)) if is_public(public) => trimmed(public),
            (Some(host), _) if is_https || host.ends_with(":443") => format!("https://{host}"),
            (Some(host), _) => format!("http://{host}"),
            (None, Some(public)) => trimmed(public),
            (None, None) => "http://localhost".to_owned(),
        };
        let public = public.map_or_else(|| api.clone(), trimmed);
        let html = settings.html_origin.as_ref().map_or_else(|| public.clone(), trimmed);
        Self { api, html, public }
    }

    /// Returns the base URL that the client used.
    pub fn base(&self) -> &str {
        &self.api
    }

    /// Returns the path of [`Self::base`], without a trailing slash. It is empty unless a proxy serves `pd` under a
    /// path prefix.
    pub fn root(&self) -> String {
        Url::parse(&self.api).map(|url| url.path().trim_end_matches('/').to_owned()).unwrap_or_default()
    }

    /// Returns the URL of an object in the API, as in `links.api("services", id)`.
    pub(crate) fn api(&self, collection: &str, id: impl Display) -> String {
        format!("{}/{collection}/{id}", self.api)
    }

    /// Returns the URL of a web page.
    pub(crate) fn html(&self, path: impl Display) -> String {
        format!("{}/{path}", self.html)
    }

    /// Returns the public URL for a `path` on this server. The URL is not taken from the request, because a proxy
    /// may have rewritten everything but the path.
    pub fn external_url(&self, path: &str) -> String {
        format!("{}{path}", self.public)
    }
}

/// Whether `text` is a host with an optional port. Anything else must not end up in links.
fn is_host(text: &str) -> bool {
    (1..=255).contains(&text.len())
        && text
            .bytes()
            .all(|b| b.is_ascii_alphanumeric() || matches!(b, b'.' | b'-' | b'_' | b':' | b'[' | b']'))
}

/// Whether `host` is the host of `url`. Origins are compared instead of strings, because some proxies add the
/// default port to the host and others do not.
fn is_host_of(url: &Url, host: &str) -> bool {
    Url::parse(&format!("{}://{host}", url.scheme()))
        .is_ok_and(|requested| requested.origin() == url.origin())
}

fn trimmed(url: &Url) -> String {
    url.as_str().trim_end_matches('/').to_owned()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may fail")]

    use super::*;

    #[test]
    fn link_base_is_derived_from_host_header_and_public_url() {
        let public = "https://pd.example.com/".parse::<Url>().unwrap();
        for (host, public, tls, api, html) in [
            (Some("localhost:7433"), None, false, "http://localhost:7433", "http://localhost:7433"),
            (Some("api.pagerduty.com"), None, true, "https://api.pagerduty.com", "https://api.pagerduty.com"),
            (Some("10.0.0.1:80"), Some(&public), false, "http://10.0.0.1:80", "https://pd.example.com"),
            (
                Some("PD.example.com"),
                Some(&public),
                false,
                "https://pd.example.com",
                "https://pd.example.com",
            ),
            (
                Some("pd.example.com:443"),
                Some(&public),
                false,
                "https://pd.example.com",
                "https://pd.example.com",
            ),
            (
                Some("pd.example.com:443"),
                None,
                false,
                "https://pd.example.com:443",
                "https://pd.example.com:443",
            ),
            (Some("a/b\"c"), Some(&public), false, "https://pd.example.com", "https://pd.example.com"),
            (Some("a b"), None, false, "http://localhost", "http://localhost"),
            (None, None, false, "http://localhost", "http://localhost"),
        ] {
            let mut headers = HeaderMap::new();
            if let Some(host) = host {
                headers.insert(header::HOST, host.parse().unwrap());
            }
            let settings = Settings { public_url: public.cloned(), tls, ..Settings::default() };
            let links = Links::of(&settings, &Uri::from_static("/x"), &headers);
            assert_eq!(links.api("users", "P"), format!("{api}/users/P"));
            assert_eq!(links.html("i/1"), format!("{html}/i/1"));
        }
    }
}

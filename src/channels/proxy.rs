//! The proxy for the server's outbound HTTP requests. It is configured in `[deliver]`, with environment variables
//! as a fallback.

use std::fmt;
use std::net::IpAddr;
use std::sync::{Arc, LazyLock};

use pd_base::config::{Cidr, Section};
use pd_pipeline::notify::transport::Outcome;
use reqwest::{ClientBuilder, StatusCode};
use rustls::ClientConfig;
use rustls::crypto::aws_lc_rs;
use rustls_platform_verifier::BuilderVerifierExt as _;
use url::{Host, Url};

const EXPECTED: &str = "expected the URL of an HTTP proxy, such as \"http://proxy.example.com:3128\"";

/// The TLS configuration that all clients share. Parsing the system's root certificates separately for each client
/// would dominate startup time.
static SYSTEM_TLS: LazyLock<Option<ClientConfig>> = LazyLock::new(|| {
    let builder = ClientConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()));
    let builder = builder.with_safe_default_protocol_versions().ok()?;
    Some(builder.with_platform_verifier().ok()?.with_no_client_auth())
});

/// Proxy settings. [`Proxy::default`] uses no proxy.
#[derive(Clone, Debug, Default)]
pub struct Proxy {
    /// The proxy for `http` URLs.
    http: Option<ProxyUrl>,
    /// The proxy for `https` URLs.
    https: Option<ProxyUrl>,
    exceptions: Vec<Exception>,
    /// Environment variables that were ignored because their value is not an HTTP proxy URL.
    ignored: Vec<String>,
}

/// A proxy URL. It may contain a password, so only its host and port are displayed.
#[derive(Clone)]
struct ProxyUrl(Url);

/// Hosts that bypass the proxy.
#[derive(Clone, Debug)]
enum Exception {
    All,
    /// Matches only URLs whose host is an IP address. Hostnames are not resolved for this check.
    Network(Cidr),
    /// A lowercase domain, including all of its subdomains.
    Domain(String),
}

impl Proxy {
    /// Reads `proxy` and `no_proxy`, falling back to the variables in `environment` for a key that is absent.
    pub(crate) fn read(deliver: &mut Section<'_, '_>, environment: impl Fn(&str) -> Option<String>) -> Self {
        let variable = |upper: &str| {
            let set = |name: String| {
                environment(&name).filter(|value| !value.trim().is_empty()).map(|value| (name, value))
            };
            set(upper.to_owned()).or_else(|| set(upper.to_lowercase()))
        };
        let mut proxy = Self::default();
        // Parse the URL outside `text`, whose error message would quote the value and reveal any password.
        match deliver.text("proxy", |text| Ok(text.to_owned())).as_deref() {
            Some("none") => {}
            Some(text) => {
                proxy.http = ProxyUrl::parse(text);
                proxy.https.clone_from(&proxy.http);
                if proxy.http.is_none() {
                    deliver.report_key("proxy", "`proxy` is not valid", format!("{EXPECTED}, or \"none\""));
                }
            }
            None => {
                let mut url_in = |upper: &str| {
                    let (name, value) = variable(upper)?;
                    let url = ProxyUrl::parse(&value);
                    proxy.ignored.extend(url.is_none().then_some(name));
                    url
                };
                let all = url_in("ALL_PROXY");
                proxy.http = url_in("HTTP_PROXY").or(all.clone());
                proxy.https = url_in("HTTPS_PROXY").or(all);
            }
        }
        proxy.exceptions = deliver.texts("no_proxy", Exception::parse).unwrap_or_else(|| {
            let list = variable("NO_PROXY").map(|(_, list)| list).unwrap_or_default();
            // Other programs also read `NO_PROXY` and accept other formats, so skip entries that do not parse.
            list.split(',').filter_map(|entry| Exception::parse(entry).ok()).collect()
        });
        proxy
    }

    /// Logs the effective proxy settings.
    pub(crate) fn log(&self) {
        for variable in &self.ignored {
            tracing::warn!(variable, hint = EXPECTED, "ignoring an invalid proxy environment variable");
        }
        for (scheme, url) in [("http", &self.http), ("https", &self.https)] {
            if let Some(url) = url {
                tracing::info!(scheme, proxy = ?url, "using a proxy for outbound requests");
            }
        }
    }

    /// Returns the builder that every HTTP client in the server must start from.
    pub fn client_builder(&self) -> ClientBuilder {
        self.builder_with_alpn(&["h2", "http/1.1"])
    }

    /// Returns a builder for an HTTP/1.1 client. Calling [`ClientBuilder::http1_only`] alone is not enough, because
    /// it does not change the protocols offered in the TLS handshake.
    pub(crate) fn http1_client_builder(&self) -> ClientBuilder {
        self.builder_with_alpn(&["http/1.1"]).http1_only()
    }

    fn builder_with_alpn(&self, protocols: &[&str]) -> ClientBuilder {
        let mut builder =
            reqwest::Client::builder().user_agent(concat!("pd/", env!("CARGO_PKG_VERSION"))).no_proxy();
        // If the root certificates cannot be loaded, reqwest tries again and `build` reports its error.
        if let Some(mut tls) = SYSTEM_TLS.clone() {
            tls.alpn_protocols = protocols.iter().map(|protocol| protocol.as_bytes().to_vec()).collect();
            builder = builder.tls_backend_preconfigured(tls);
        }
        if !self.is_set() {
            return builder;
        }
        let proxy = self.clone();
        builder.proxy(reqwest::Proxy::custom(move |target| proxy.url_for(target).map(|url| url.0.clone())))
    }

    pub(crate) fn is_set(&self) -> bool {
        self.http.is_some() || self.https.is_some()
    }

    pub(crate) fn applies_to(&self, target: &Url) -> bool {
        self.url_for(target).is_some()
    }

    fn url_for(&self, target: &Url) -> Option<&ProxyUrl> {
        let url = if target.scheme() == "https" { &self.https } else { &self.http };
        let host = target.host()?;
        url.as_ref().filter(|_| !self.exceptions.iter().any(|exception| exception.covers(&host)))
    }
}

/// Returns the outcome for a request that the proxy rejected because it requires authentication. Such a rejection
/// arrives as an HTTP response only for `http` URLs. For `https` URLs, every proxy rejection is a connection
/// failure.
pub(crate) fn proxy_auth_failure(status: StatusCode) -> Option<Outcome> {
    (status == StatusCode::PROXY_AUTHENTICATION_REQUIRED).then(|| Outcome::Retry {
        reason: format!("the proxy returned {status}"),
        after: None,
        todo: Some("check the username and password in the proxy URL"),
    })
}

impl ProxyUrl {
    /// Parses a proxy URL. The scheme defaults to `http`.
    fn parse(text: &str) -> Option<Self> {
        let scheme = if text.contains("://") { "" } else { "http://" };
        let url = Url::parse(&format!("{scheme}{}", text.trim())).ok()?;
        // A `/`, `?` or `#` in a password ends the authority early, so the username would be mistaken for the host.
        let is_plain = url.path() == "/" && url.query().is_none() && url.fragment().is_none();
        (is_plain && matches!(url.scheme(), "http" | "https")).then_some(Self(url))
    }
}

impl fmt::Debug for ProxyUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.origin().ascii_serialization())
    }
}

impl Exception {
    fn parse(text: &str) -> Result<Self, String> {
        let text = text.trim();
        if text == "*" {
            return Ok(Self::All);
        }
        if let Ok(network) = text.trim_matches(['[', ']']).parse() {
            return Ok(Self::Network(network));
        }
        match Host::parse(text.trim_start_matches("*.").trim_matches('.')) {
            Ok(Host::Domain(domain)) => Ok(Self::Domain(domain)),
            Ok(Host::Ipv4(_) | Host::Ipv6(_)) | Err(_) => {
                Err("expected a domain, IP address or CIDR range without a port, or \"*\"".to_owned())
            }
        }
    }

    fn covers(&self, host: &Host<&str>) -> bool {
        match (self, host) {
            (Self::All, _) => true,
            (Self::Network(network), Host::Ipv4(address)) => network.contains(IpAddr::V4(*address)),
            (Self::Network(network), Host::Ipv6(address)) => network.contains(IpAddr::V6(*address)),
            (Self::Domain(domain), Host::Domain(name)) => is_within(name, domain),
            (Self::Network(_), Host::Domain(_)) | (Self::Domain(_), Host::Ipv4(_) | Host::Ipv6(_)) => false,
        }
    }
}

/// Whether `name` is this domain or one of its subdomains.
pub(crate) fn is_within(name: &str, domain: &str) -> bool {
    name.trim_end_matches('.').strip_suffix(domain).is_some_and(|rest| rest.is_empty() || rest.ends_with('.'))
}

#[cfg(test)]
pub(crate) mod tests {
    #![expect(clippy::unwrap_used, reason = "a test")]

    use pd_base::config::{Error, Reader};

    use super::*;

    /// Reads proxy settings from the TOML in `keys`. `environment` is a space-separated list of assignments such as
    /// `HTTP_PROXY=p`.
    pub(crate) fn read(keys: &str, environment: &str) -> Result<Proxy, Error> {
        let variable = |name: &str| {
            environment
                .split(' ')
                .find_map(|word| word.strip_prefix(name)?.strip_prefix('='))
                .map(str::to_owned)
        };
        Reader::new("pd.toml", keys).read(|section| Proxy::read(section, variable))
    }

    #[test]
    fn configuration_takes_precedence_over_environment() {
        for (keys, environment, target, expected) in [
            ("", "", "https://a.example", ""),
            ("", "HTTPS_PROXY=http://p:1", "https://a.example", "http://p:1"),
            ("", "HTTPS_PROXY=http://p:1", "http://a.example", ""),
            ("", "http_proxy=p:1", "http://a.example", "http://p:1"),
            ("", "https_proxy=q:2 HTTPS_PROXY=https://p:1/", "https://a.example", "https://p:1"),
            ("", "HTTPS_PROXY= https_proxy=q:2", "https://a.example", "http://q:2"),
            ("", "all_proxy=q:2 HTTP_PROXY=p:1", "https://a.example", "http://q:2"),
            ("", "all_proxy=q:2 HTTP_PROXY=p:1", "http://a.example", "http://p:1"),
            ("", "ALL_PROXY=socks5://p:1", "https://a.example", ""),
            ("proxy = 'http://c:3'", "HTTPS_PROXY=p:1", "https://a.example", "http://c:3"),
            ("proxy = 'none'", "ALL_PROXY=p:1", "https://a.example", ""),
            ("proxy = 'c:3'", "no_proxy=a.example", "https://a.example", ""),
            ("no_proxy = []", "ALL_PROXY=p:1 NO_PROXY=*", "https://a.example", "http://p:1"),
            ("no_proxy = ['a.example']", "ALL_PROXY=p:1", "https://a.example", ""),
        ] {
            let proxy = read(keys, environment).unwrap();
            let found = proxy.url_for(&target.parse().unwrap()).map(|url| format!("{url:?}"));
            assert_eq!(found.unwrap_or_default(), expected, "{keys} {environment} {target}");
        }
    }

    #[test]
    fn no_proxy_matches_domains_addresses_and_networks() {
        for (list, host, is_direct) in [
            ("*", "10.0.0.1", true),
            ("b.example,A.example", "a.example:8080", true),
            ("a.example", "x.a.example.", true),
            (".a.example", "a.example", true),
            ("*.a.example", "x.a.example", true),
            ("a.example", "data.example", false),
            (",,b:80,a.example", "a.example", true),
            (",", "a.example", false),
            ("10.0.0.0/8", "10.1.2.3", true),
            ("10.0.0.1", "10.0.0.11", false),
            ("::1", "[::1]:80", true),
            ("127.0.0.1", "localhost", false),
        ] {
            let proxy = read("", &format!("ALL_PROXY=p:1 NO_PROXY={list}")).unwrap();
            assert_eq!(
                !proxy.applies_to(&format!("http://{host}").parse().unwrap()),
                is_direct,
                "{list} {host}"
            );
        }
    }

    #[test]
    fn proxy_credentials_are_never_displayed() {
        for url in
            ["http://ann:s3cret@p:1", "socks5://ann:s3cret@p:1", "http://ann:12/s3cret@p:1", "ann:s3cret@"]
        {
            let configured = read(&format!("proxy = '{url}'"), "");
            assert_eq!(configured.is_ok(), url == "http://ann:s3cret@p:1", "{url}");
            let shown = format!("{configured:?} {:?}", read("", &format!("ALL_PROXY={url}")));
            assert!(!shown.contains("ann") && !shown.contains("s3cret"), "{shown}");
        }
        assert_eq!(read("", "all_proxy=socks5://p:1").unwrap().ignored, ["all_proxy"]);
    }
}

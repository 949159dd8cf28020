//! The server that a client connects to, and the credentials that it uses.

use std::fmt;

use url::Url;

/// A string that is redacted in debug output.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(String);

impl Secret {
    /// Creates a secret, trimming surrounding whitespace.
    pub fn new(text: &str) -> Self {
        Self(text.trim().to_owned())
    }

    pub fn reveal(&self) -> &str {
        &self.0
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret(…)")
    }
}

/// A server, with a user's credentials.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Target {
    /// The name of the context that this target came from, if any.
    pub context: Option<String>,
    /// Equivalent endpoints of the server, tried in this order; never empty.
    pub urls: Vec<Url>,
    pub token: Option<Secret>,
    pub routing_key: Option<Secret>,
    /// The user's email address for the `From` header. PagerDuty requires this header with account-level tokens.
    pub from: Option<String>,
    /// Overrides the server kind that is inferred from the URL.
    pub server: Option<ServerKind>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, strum::IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub enum ServerKind {
    Pd,
    /// PagerDuty, or a proxy in front of it.
    PagerDuty,
    /// Used only as an import source.
    Opsgenie,
    /// Used only as an import source.
    GrafanaOncall,
}

impl ServerKind {
    /// Parses `pd` or `pagerduty`.
    ///
    /// # Errors
    /// Returns a message that lists the accepted values.
    pub fn parse(text: &str) -> Result<Self, String> {
        match text {
            "pd" => Ok(Self::Pd),
            "pagerduty" => Ok(Self::PagerDuty),
            _ => Err("expected `pd` or `pagerduty`".to_owned()),
        }
    }
}

impl Target {
    /// Whether the server is PagerDuty, which has the same API but not `pd`'s extensions.
    pub fn is_pagerduty(&self) -> bool {
        let has_pagerduty_host = |url: &Url| {
            url.host_str().is_some_and(|host| host == "pagerduty.com" || host.ends_with(".pagerduty.com"))
        };
        match self.server {
            Some(server) => server == ServerKind::PagerDuty,
            None => self.urls.iter().all(has_pagerduty_host),
        }
    }

    /// Returns the endpoints in the form that identifies a queued event's server.
    pub fn url_strings(&self) -> Vec<String> {
        self.urls.iter().map(ToString::to_string).collect()
    }

    pub fn display_urls(&self) -> String {
        self.urls.iter().map(|url| url.as_str().trim_end_matches('/')).collect::<Vec<_>>().join(", ")
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn pagerduty_is_detected_from_hostname_unless_overridden() {
        let check = |url: &str, server: Option<ServerKind>, expected: bool| {
            let target = Target {
                context: None,
                urls: vec![url.parse().unwrap()],
                token: None,
                routing_key: None,
                from: None,
                server,
            };
            assert_eq!(target.is_pagerduty(), expected, "{url} {server:?}");
        };
        check("https://api.pagerduty.com", None, true);
        check("https://api.eu.pagerduty.com", None, true);
        check("https://pagerduty.com.example.org", None, false);
        check("https://notpagerduty.com", None, false);
        check("http://127.0.0.1:7433", None, false);
        check("http://127.0.0.1:7433", Some(ServerKind::PagerDuty), true);
        check("https://api.pagerduty.com", Some(ServerKind::Pd), false);
    }
}

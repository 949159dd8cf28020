//! Gateways with an HTTP API: builds the request and interprets the response.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use minijinja::value::{Serde, Value};
use pd_base::clock::SharedClock;
use pd_domain::event::ellipsis;
use pd_pipeline::notify::transport::Outcome;
use reqwest::header::{CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue};
use reqwest::{Method, RequestBuilder, StatusCode};
use serde_json::json;
use url::{Origin, Url};

use super::fields;
use super::template::{Condition, Escaping, Template};
use crate::Proxy;
use crate::provider_client::{ProviderClient, ProviderResponse, read_secret};

/// The variables through which conditions and receipt templates can access the response.
pub(super) const RESPONSE_NAMES: [&str; 3] = ["status", "json", "text"];
/// Maximum number of attempts per message, if the gateway deduplicates requests.
const ATTEMPTS_MAX: u32 = 3;
const RETRY_DELAY: Duration = Duration::from_millis(200);
const RECEIPT_CHARS_MAX: usize = 200;

const CHECK_CREDENTIALS: &str = "check this gateway's credentials in the server configuration";
const CHECK_SETTINGS: &str = "check this gateway's settings in the server configuration";

#[derive(Clone, PartialEq, Debug)]
pub(super) struct Settings {
    pub(super) method: Method,
    pub(super) url: Template,
    pub(super) headers: Vec<(HeaderName, Template)>,
    pub(super) format: Format,
    pub(super) body: Option<Template>,
    /// The user name and the path of the password file.
    pub(super) basic_auth: Option<(String, PathBuf)>,
    pub(super) response_rules: ResponseRules,
    /// Whether the gateway deduplicates repeated requests, which makes retries safe.
    pub(super) repeatable: bool,
}

/// The format of a request body.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Format {
    Json,
    Form,
    Xml,
    Text,
}

impl Format {
    pub(super) fn named(text: &str) -> Result<Self, String> {
        Ok(match text {
            "json" => Self::Json,
            "form" => Self::Form,
            "xml" => Self::Xml,
            "text" => Self::Text,
            _ => return Err("expected \"json\", \"form\", \"xml\" or \"text\"".to_owned()),
        })
    }

    pub(super) fn escaping(self) -> Escaping {
        match self {
            Self::Json => Escaping::Json,
            Self::Form => Escaping::Url,
            Self::Xml => Escaping::Xml,
            Self::Text => Escaping::Text,
        }
    }

    fn content_type(self) -> &'static str {
        match self {
            Self::Json => "application/json",
            Self::Form => "application/x-www-form-urlencoded",
            Self::Xml => "application/xml; charset=utf-8",
            Self::Text => "text/plain; charset=utf-8",
        }
    }

    /// Normalizes the source of a body template. Form templates may put each field on its own line; the lines are
    /// joined.
    pub(super) fn source(self, text: &str) -> String {
        match self {
            Self::Form => text.lines().map(str::trim).collect(),
            Self::Json | Self::Xml | Self::Text => text.trim().to_owned(),
        }
    }

    /// Renders a body. Fails if the result is not valid in this format.
    pub(super) fn render_body(self, template: &Template, fields: &Value) -> Result<String, String> {
        let body = template.render(fields).map_err(|reason| format!("template error: {reason}"))?;
        if self == Self::Json {
            let parsed = serde_json::from_str::<serde::de::IgnoredAny>(&body);
            parsed.map_err(|error| format!("malformed JSON: {error}"))?;
        }
        Ok(body)
    }
}

/// The rules for interpreting a gateway's responses.
#[derive(Clone, PartialEq, Debug, Default)]
pub(super) struct ResponseRules {
    /// Matches if the gateway accepted the message. Defaults to checking for a 2xx status.
    pub(super) accepted: Option<Condition>,
    /// Matches if the gateway rejected the address as permanently invalid. Any other gateway would reject such an
    /// address too.
    pub(super) rejected: Option<Condition>,
    /// Matches if the gateway is temporarily unable to accept messages.
    pub(super) later: Option<Condition>,
    pub(super) receipt: Option<Template>,
}

impl ResponseRules {
    fn outcome(&self, response: &ProviderResponse) -> Outcome {
        let status = response.status;
        let json = response.json();
        let is_json = !json.is_null();
        let fields = json!({"status": status.as_u16(), "json": json, "text": response.text()});
        let fields = Value::from(Serde(&fields));
        let holds = |condition: &Option<Condition>| {
            condition.as_ref().is_some_and(|condition| condition.holds(&fields))
        };
        let reason = format!("{status} {}", response.text());
        let unavailable = |reason, todo| Outcome::Retry { reason, after: response.retry_after, todo };
        if holds(&self.rejected) {
            return Outcome::Permanent { reason };
        }
        if holds(&self.later) {
            return unavailable(reason, None);
        }
        let accepted =
            self.accepted.as_ref().map_or(status.is_success(), |condition| condition.holds(&fields));
        if accepted {
            let receipt = self.receipt.as_ref().and_then(|receipt| receipt.render(&fields).ok());
            let receipt = receipt.map(|receipt| ellipsis(receipt.trim(), RECEIPT_CHARS_MAX).to_string());
            let receipt = receipt.filter(|receipt| !receipt.is_empty()).unwrap_or_else(|| status.to_string());
            return Outcome::sent(receipt);
        }
        match status {
            StatusCode::TOO_MANY_REQUESTS | StatusCode::SERVICE_UNAVAILABLE | StatusCode::REQUEST_TIMEOUT => {
                unavailable(reason, None)
            }
            StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => unavailable(reason, Some(CHECK_CREDENTIALS)),
            StatusCode::PAYMENT_REQUIRED => {
                unavailable(reason, Some("add credit to your account with this gateway"))
            }
            status if status.is_redirection() => {
                unavailable(reason, Some("set this gateway's `url` to the redirect target"))
            }
            status if status.is_client_error() => unavailable(reason, Some(CHECK_SETTINGS)),
            status if status.is_success() && is_json => unavailable(reason, Some(CHECK_SETTINGS)),
            // The gateway may have failed after sending the message, or the response may come from a proxy.
            _ => Outcome::Unknown { reason },
        }
    }
}

pub(super) struct Http {
    client: ProviderClient,
    settings: Settings,
    basic_auth: Option<(String, String)>,
    /// The only origin that requests may be sent to. Values from a message cannot redirect a request elsewhere.
    origin: Origin,
    clock: SharedClock,
}

impl Http {
    pub(super) fn new(
        settings: &Settings,
        timeout: Duration,
        secrets: &BTreeMap<String, String>,
        proxy: &Proxy,
        clock: SharedClock,
    ) -> Result<Self, String> {
        let url = settings.url.render(&fields::sample(secrets))?;
        // The error must not show the URL, which may contain a secret.
        let url =
            Url::parse(&url).ok().filter(|url| url.has_host() && matches!(url.scheme(), "http" | "https"));
        let url = url.ok_or("`url` is not a valid URL after substituting secrets")?;
        let read = |(name, file): &(String, PathBuf)| Ok::<_, String>((name.clone(), read_secret(file)?));
        let timeout = if settings.repeatable { timeout / ATTEMPTS_MAX } else { timeout };
        Ok(Self {
            client: ProviderClient::new(timeout, proxy, clock.clone())?,
            basic_auth: settings.basic_auth.as_ref().map(read).transpose()?,
            settings: settings.clone(),
            origin: url.origin(),
            clock,
        })
    }

    pub(super) fn password(&self) -> Option<&str> {
        self.basic_auth.as_ref().map(|(_, password)| password.as_str())
    }

    pub(super) async fn send(&self, fields: &Value) -> Outcome {
        let mut unknown = None;
        for _ in 0..if self.settings.repeatable { ATTEMPTS_MAX } else { 1 } {
            if unknown.is_some() {
                self.clock.sleep(RETRY_DELAY).await;
            }
            let request = match self.request(fields) {
                Ok(request) => request,
                Err(reason) => {
                    let reason = format!("cannot build the request: {reason}");
                    return Outcome::Retry { reason, after: None, todo: Some(CHECK_SETTINGS) };
                }
            };
            let attempt = self
                .client
                .send(request)
                .await
                .map(|response| self.settings.response_rules.outcome(&response));
            match attempt.unwrap_or_else(|failure| failure) {
                sent @ Outcome::Sent { .. } => return sent,
                failed if unknown.is_none() && !matches!(failed, Outcome::Unknown { .. }) => return failed,
                // Keep the unknown outcome: a rejected retry does not prove that the first request was rejected.
                failed => unknown = unknown.or(Some(failed)),
            }
        }
        unknown.unwrap_or_else(|| Outcome::Unknown { reason: "no response".to_owned() })
    }

    fn request(&self, fields: &Value) -> Result<RequestBuilder, String> {
        let Settings { method, url, headers, format, body, .. } = &self.settings;
        let url = Url::parse(&url.render(fields)?).map_err(|error| error.to_string())?;
        if url.origin() != self.origin {
            return Err("a template value would change the origin of `url`".to_owned());
        }
        let mut map = HeaderMap::new();
        if body.is_some() {
            map.insert(CONTENT_TYPE, HeaderValue::from_static(format.content_type()));
        }
        for (name, template) in headers {
            let value = HeaderValue::from_bytes(template.render(fields)?.as_bytes());
            let mut value = value.map_err(|_| format!("the header `{name}` is invalid"))?;
            value.set_sensitive(true);
            map.insert(name, value);
        }
        let mut request = self.client.http().request(method.clone(), url).headers(map);
        if let Some((name, password)) = &self.basic_auth {
            request = request.basic_auth(name, Some(password));
        }
        Ok(match body {
            Some(body) => request.body(format.render_body(body, fields)?),
            None => request,
        })
    }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test")]

    use super::*;

    fn classify(rules: &ResponseRules, status: u16, body: &str) -> (&'static str, bool) {
        let status = StatusCode::from_u16(status).unwrap();
        match rules.outcome(&ProviderResponse {
            status,
            body: body.as_bytes().to_vec(),
            ..ProviderResponse::default()
        }) {
            Outcome::Sent { .. } => ("sent", false),
            Outcome::Permanent { .. } => ("refused", false),
            Outcome::Retry { todo, .. } => ("unavailable", todo.is_some()),
            Outcome::Deferred { .. } => ("deferred", false),
            Outcome::Unknown { .. } => ("unknown", false),
        }
    }

    #[test]
    fn http_status_determines_outcome_by_default() {
        for (status, expected) in [
            (200, ("sent", false)),
            (204, ("sent", false)),
            (302, ("unavailable", true)),
            (400, ("unavailable", true)),
            (401, ("unavailable", true)),
            (402, ("unavailable", true)),
            (429, ("unavailable", false)),
            (503, ("unavailable", false)),
            (500, ("unknown", false)),
            (504, ("unknown", false)),
        ] {
            assert_eq!(classify(&ResponseRules::default(), status, ""), expected, "{status}");
        }
    }

    #[test]
    fn configured_response_conditions_determine_outcome() {
        let condition = |text| Some(Condition::new(text, &RESPONSE_NAMES).unwrap());
        let rules = ResponseRules {
            accepted: condition("json.ok"),
            rejected: condition("json.error in ['no such number']"),
            later: condition("json.error == 'busy' or status == 502"),
            receipt: Some(Template::new("{{ json.id }}", Escaping::Line, &RESPONSE_NAMES).unwrap()),
        };
        for (status, body, expected) in [
            (200, r#"{"ok": true, "id": "a1"}"#, ("sent", false)),
            (200, r#"{"ok": false, "error": "no such number"}"#, ("refused", false)),
            (200, r#"{"ok": false, "error": "busy"}"#, ("unavailable", false)),
            (200, r#"{"ok": false, "error": "bad token"}"#, ("unavailable", true)),
            (200, "<html>", ("unknown", false)),
            (502, "<html>", ("unavailable", false)),
            (500, "{}", ("unknown", false)),
        ] {
            assert_eq!(classify(&rules, status, body), expected, "{status} {body}");
        }
        let receipt = |body: &str| {
            rules.outcome(&ProviderResponse {
                status: StatusCode::OK,
                body: body.as_bytes().to_vec(),
                ..ProviderResponse::default()
            })
        };
        assert_eq!(receipt(r#"{"ok": 1, "id": "a1"}"#), Outcome::sent("a1"));
        assert_eq!(receipt(r#"{"ok": 1}"#), Outcome::sent("200 OK"));
    }
}

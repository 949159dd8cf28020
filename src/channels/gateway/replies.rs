//! Handles the replies and failed-delivery reports that gateways forward to `/answers/gateway?name=NAME`. Delivery
//! reports are also accepted at `/answers/g?k=KEY`, for providers that limit the length of a callback URL.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use data_encoding::HEXLOWER;
use hmac::{Hmac, KeyInit as _, Mac as _};
use http::HeaderMap;
use http::header::HeaderName;
use minijinja::value::{Serde, Value};
use pd_base::config::{Section, non_empty, path};
use pd_base::time::Timestamp;
use pd_domain::notification::reply::{Words, strip_quotation};
use pd_domain::user::channel::Channel;
use pd_pipeline::notify::transport::Fault;
use serde_json::{Value as Json, json};
use sha2::Sha256;
use subtle::ConstantTimeEq as _;
use url::{Url, form_urlencoded};

use super::template::{Condition, Escaping, Template};
use crate::replies::{Callback, CallbackError, CallbackResponse, Callbacks, DeliveryFailure, Received};

/// The template variables that give access to the request.
const REQUEST_NAMES: [&str; 4] = ["query", "form", "json", "headers"];
/// The query parameter that carries the secret, unless the configuration specifies another parameter or a header.
const DEFAULT_SECRET_NAME: &str = "secret";

/// The last path segment of the short callback URL.
const REPORTS_NAME: &str = "g";
const REPORT_KEY_BYTES: usize = 12;
/// The threshold at which a Unix timestamp is read as milliseconds instead of seconds. In seconds, such a value
/// would be thousands of years in the future.
const UNIX_SECONDS_MAX: i64 = 100_000_000_000;

/// The `[deliver.gateway.NAME.answers]` section.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct Settings {
    pub(super) secret_file: PathBuf,
    secret_location: SecretLocation,
    /// The address of the person who replied.
    from: Option<Template>,
    text: Option<Template>,
    id: Option<Template>,
    written_at: Option<Template>,
    /// The receipt of the message that is being replied to.
    reply_to: Option<Template>,
    /// The token of the original message.
    token: Option<Template>,
    /// Matches if the request reports a failed delivery.
    undelivered: Option<Condition>,
    /// Matches if the failure was caused by the provider or the account, rather than by the recipient or the
    /// message.
    provider_failed: Option<Condition>,
    receipt: Option<Template>,
    reason: Option<Template>,
    /// The body of the response to the gateway.
    reply: Option<Template>,
}

/// Where a request carries the secret.
#[derive(Clone, PartialEq, Eq, Debug)]
enum SecretLocation {
    Query(String),
    Header(HeaderName),
}

impl Settings {
    pub(super) fn read(section: &mut Section<'_, '_>) -> Option<Self> {
        let secret_file = section.text("secret_file", path);
        if !section.has("secret_file") {
            let hint =
                "expected a file containing a long random secret that the gateway sends with each request";
            section.report_key("secret_file", "`secret_file` is required to receive replies", hint);
        }
        let header = section.text("secret_header", |name| {
            HeaderName::from_bytes(name.as_bytes()).map_err(|_| "expected a header name".to_owned())
        });
        let query = section.text("secret_query", non_empty);
        if section.has("secret_header") && section.has("secret_query") {
            let hint = "set only one, depending on where the gateway sends the secret";
            section.report_key("secret_query", "`secret_query` cannot be used with `secret_header`", hint);
        }
        let mut template =
            |key| section.text(key, |text| Template::new(text.trim(), Escaping::Text, &REQUEST_NAMES));
        let from = template("from");
        let text = template("text");
        let id = template("id");
        let written_at = template("written_at");
        let reply_to = template("reply_to");
        let token = template("token");
        let receipt = template("receipt");
        let reason = template("reason");
        let undelivered = section.text("undelivered", |text| Condition::new(text, &REQUEST_NAMES));
        let provider_failed = section.text("provider_failed", |text| Condition::new(text, &REQUEST_NAMES));
        let reply = section.text("reply", |text| Template::new(text, Escaping::Text, &["text"]));
        for (key, required) in [("text", "id"), ("undelivered", "receipt")] {
            if section.has(key) && !section.has(required) {
                let hint = match required {
                    "id" => {
                        "expected a template that extracts the request's ID, which is used to ignore duplicates"
                    }
                    _ => {
                        "expected a template that extracts the same value that the gateway's `receipt` \
                         extracted from the send response"
                    }
                };
                section.report_key(key, format!("`{key}` requires `{required}`"), hint);
            }
        }
        if section.has("provider_failed") && !section.has("undelivered") {
            let hint = "expected a condition that recognizes reports of failed deliveries";
            section.report_key("provider_failed", "`provider_failed` requires `undelivered`", hint);
        }
        for key in ["written_at", "reply_to"] {
            if section.has(key) && !section.has("from") {
                section.report_key(
                    key,
                    format!("`{key}` requires `from`"),
                    "expected a template that extracts the sender from the request",
                );
            }
        }
        section.finish();
        let query = query.unwrap_or_else(|| DEFAULT_SECRET_NAME.to_owned());
        let secret_location = header.map_or(SecretLocation::Query(query), SecretLocation::Header);
        let secret_file = secret_file?;
        Some(Self {
            secret_file,
            secret_location,
            from,
            text,
            id,
            written_at,
            reply_to,
            token,
            undelivered,
            provider_failed,
            receipt,
            reason,
            reply,
        })
    }

    /// Returns the name of the query parameter that carries the secret, or `None` if a header carries it.
    pub(super) fn secret_query(&self) -> Option<&str> {
        match &self.secret_location {
            SecretLocation::Query(name) => Some(name),
            SecretLocation::Header(_) => None,
        }
    }
}

/// The callback configuration of one gateway.
pub(super) struct Source {
    pub(super) settings: Settings,
    /// The secret that authenticates the gateway's callbacks. Never logged.
    pub(super) secret: String,
    /// The channels that the gateway sends on. Incoming messages are attributed to the first channel.
    pub(super) channels: Vec<Channel>,
}

/// Handles callbacks for all gateways, keyed by gateway name.
pub(super) struct Replies(pub(super) BTreeMap<String, Source>);

impl Replies {
    fn source(&self, query: &BTreeMap<String, String>) -> Option<(&String, &Source)> {
        self.0.get_key_value(query.get("name")?)
    }
}

impl Callbacks for Replies {
    fn name(&self) -> &'static str {
        "gateway"
    }

    fn read(&self, callback: &Callback<'_>) -> Result<Vec<Received>, CallbackError> {
        let query = query(callback.url);
        let Some((name, source)) = self.source(&query) else {
            return Err(CallbackError::Invalid(
                "`?name=` must name a gateway that has a [deliver.gateway.NAME.answers] section".to_owned(),
            ));
        };
        let presented = match &source.settings.secret_location {
            SecretLocation::Query(name) => query.get(name).map(String::as_bytes),
            SecretLocation::Header(name) => callback.headers.get(name).map(http::HeaderValue::as_bytes),
        };
        if !presented.is_some_and(|presented| bool::from(presented.ct_eq(source.secret.as_bytes()))) {
            return Err(CallbackError::Forged);
        }
        source.read(name, &request(&query, callback)).map(|received| received.into_iter().collect())
    }

    fn respond(&self, callback: &Callback<'_>, confirmations: &[String]) -> CallbackResponse {
        let query = query(callback.url);
        let reply = self.source(&query).and_then(|(_, source)| source.settings.reply.as_ref());
        let text = confirmations.join("\n");
        let reply = reply.filter(|_| !text.is_empty());
        let body = reply.and_then(|reply| reply.render(&Value::from(Serde(&json!({"text": text})))).ok());
        CallbackResponse { content_type: "text/plain; charset=utf-8", body: body.unwrap_or_default() }
    }
}

/// Handles the short callback URL, which all gateways share. A key in the query identifies the gateway. That key
/// authorizes only delivery reports.
pub(super) struct Reports(pub(super) Arc<Replies>);

impl Callbacks for Reports {
    fn name(&self) -> &'static str {
        REPORTS_NAME
    }

    fn read(&self, callback: &Callback<'_>) -> Result<Vec<Received>, CallbackError> {
        let Self(replies) = self;
        let query = query(callback.url);
        let presented = query.get("k").ok_or(CallbackError::Forged)?.as_bytes();
        let has_key = |(name, source): &(&String, &Source)| {
            bool::from(presented.ct_eq(report_key(name, &source.secret).as_bytes()))
        };
        let (name, source) = replies.0.iter().find(has_key).ok_or(CallbackError::Forged)?;
        source.report(name, &request(&query, callback)).map(Vec::from_iter)
    }

    fn respond(&self, _: &Callback<'_>, _: &[String]) -> CallbackResponse {
        CallbackResponse::default()
    }
}

/// Returns the short URL for delivery reports. Its length does not depend on the message or the gateway.
pub(super) fn report_url(public_url: &str, gateway: &str, secret: &str) -> String {
    format!("{public_url}/answers/{REPORTS_NAME}?k={}", report_key(gateway, secret))
}

pub(super) fn report_key(gateway: &str, secret: &str) -> String {
    let mut mac = Hmac::<Sha256>::new_from_slice(secret.as_bytes()).expect("HMAC takes keys of every length");
    mac.update(gateway.as_bytes());
    HEXLOWER.encode(&mac.finalize().into_bytes()[..REPORT_KEY_BYTES])
}

impl Source {
    /// Parses a callback. Returns `None` if it has nothing to act on, such as a report of a successful delivery.
    fn read(&self, gateway: &str, request: &Value) -> Result<Option<Received>, CallbackError> {
        if let Some(report) = self.report(gateway, request)? {
            return Ok(Some(report));
        }
        let Settings { from, text, id, written_at, reply_to, .. } = &self.settings;
        let Some(text) = extract(text, request)? else { return Ok(None) };
        let id = format!("{gateway}:{}", extract(id, request)?.ok_or_else(|| missing("id"))?);
        if let Some(from) = extract(from, request)? {
            let channel = self.channels.first().copied().unwrap_or(Channel::Gateway);
            let from = if channel == Channel::Gateway { format!("{gateway}:{from}") } else { from };
            let written_at = extract(written_at, request)?.map(|text| parse_timestamp(&text)).transpose()?;
            let reply_to = extract(reply_to, request)?;
            return Ok(Some(Received::Text { id, channel, from, text, written_at, reply_to }));
        }
        let token = self.token(request)?.ok_or_else(|| missing("sender"))?;
        // An unrecognized keypress must not be recorded as a note.
        Words::parse(&strip_quotation(&text)).ok_or_else(|| missing("recognized reply"))?;
        Ok(Some(Received::Command { id, token, text }))
    }

    fn report(&self, gateway: &str, request: &Value) -> Result<Option<Received>, CallbackError> {
        let Settings { undelivered, provider_failed, receipt, reason, .. } = &self.settings;
        if !undelivered.as_ref().is_some_and(|condition| condition.holds(request)) {
            return Ok(None);
        }
        let receipt = extract(receipt, request)?.ok_or_else(|| missing("receipt"))?;
        let reason = extract(reason, request)?.unwrap_or_else(|| "reported by the gateway".to_owned());
        let is_provider_fault = provider_failed.as_ref().is_some_and(|condition| condition.holds(request));
        let fault = if is_provider_fault { Fault::Provider { todo: None } } else { Fault::Recipient };
        let failure = DeliveryFailure { provider: gateway.to_owned(), fault, reason };
        Ok(Some(match self.token(request)? {
            Some(token) => Received::Undelivered { token, receipt, failure },
            None => Received::UndeliveredReceipt { channels: self.channels.clone(), receipt, failure },
        }))
    }

    fn token(&self, request: &Value) -> Result<Option<String>, CallbackError> {
        match &self.settings.token {
            template @ Some(_) => extract(template, request),
            // Use the token that `callback_url` put in the query.
            None => Ok(query_token(request)),
        }
    }
}

/// Renders `template` against the request. Returns `None` if there is no template or the result is empty.
fn extract(template: &Option<Template>, request: &Value) -> Result<Option<String>, CallbackError> {
    let text = template.as_ref().map(|template| template.render(request)).transpose();
    let text = text.map_err(CallbackError::Invalid)?;
    Ok(text.map(|text| text.trim().to_owned()).filter(|text| !text.is_empty()))
}

fn missing(what: &str) -> CallbackError {
    CallbackError::Invalid(format!("the request has no {what}"))
}

/// Parses a Unix, ISO 8601 or RFC 2822 timestamp.
///
/// Any other format is an error. Falling back to the current time would make a delayed reply look recent. Such a
/// reply could then resolve an incident that its author has not seen.
fn parse_timestamp(text: &str) -> Result<Timestamp, CallbackError> {
    let unix =
        text.split('.').next().and_then(|whole| whole.parse::<i64>().ok()).filter(|number| *number > 0);
    let unix = unix
        .map(|number| Timestamp::from_millis(if number < UNIX_SECONDS_MAX { number * 1000 } else { number }));
    let time = unix.or_else(|| Timestamp::parse(text)).or_else(|| Timestamp::parse_rfc2822(text));
    time.ok_or_else(|| {
        CallbackError::Invalid(
            "`written_at` is not a valid timestamp: expected ISO 8601 or Unix time".to_owned(),
        )
    })
}

fn query_token(request: &Value) -> Option<String> {
    let token = request.get_attr("query").and_then(|query| query.get_attr("token")).ok()?;
    token.as_str().filter(|token| !token.is_empty()).map(str::to_owned)
}

fn query(url: &str) -> BTreeMap<String, String> {
    Url::parse(url).map(|url| url.query_pairs().into_owned().collect()).unwrap_or_default()
}

fn request(query: &BTreeMap<String, String>, callback: &Callback<'_>) -> Value {
    let json: Json = serde_json::from_slice(callback.body).unwrap_or_default();
    let form: BTreeMap<String, String> = if json.is_null() {
        form_urlencoded::parse(callback.body).into_owned().collect()
    } else {
        BTreeMap::new()
    };
    let document = json!({"query": query, "form": form, "json": json, "headers": headers(callback.headers)});
    Value::from(Serde(&document))
}

fn headers(headers: &HeaderMap) -> BTreeMap<&str, String> {
    headers
        .iter()
        .map(|(name, value)| (name.as_str(), String::from_utf8_lossy(value.as_bytes()).into_owned()))
        .collect()
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "a test")]

    use super::*;
    use pd_base::config::Reader;

    fn replies(text: &str, channel: Channel) -> Replies {
        let read = Reader::new("", text).read(|top| Settings::read(&mut top.section("answers")).unwrap());
        let source = Source { settings: read.unwrap(), secret: "s3cret".to_owned(), channels: vec![channel] };
        Replies([("elks".to_owned(), source)].into())
    }

    fn read(replies: &Replies, url: &str, body: &str) -> Result<Vec<Received>, CallbackError> {
        let url = format!("https://pd.example.com/answers/gateway{url}");
        replies.read(&Callback { url: &url, headers: &HeaderMap::new(), body: body.as_bytes() })
    }

    const FORM: &str = r#"
        [answers]
        secret_file = "/x"
        from = "{{ form.from }}"
        text = "{{ form.message }}"
        id = "{{ form.id }}"
        undelivered = "form.status == 'failed'"
        receipt = "{{ form.id }}"
        reply = "{{ text | truncate(5) }}"
    "#;

    #[test]
    fn callback_is_parsed_as_reply_or_delivery_report() {
        let elks = replies(FORM, Channel::Sms);
        let authenticated = "?name=elks&secret=s3cret&token=t1";
        let text = Received::Text {
            written_at: None,
            reply_to: None,
            id: "elks:s1".to_owned(),
            channel: Channel::Sms,
            from: "+4670".to_owned(),
            text: "ack 7".to_owned(),
        };
        assert_eq!(read(&elks, authenticated, "id=s1&from=%2B4670&message=ack+7"), Ok(vec![text]));
        let report = Received::Undelivered {
            token: "t1".to_owned(),
            receipt: "s2".to_owned(),
            failure: DeliveryFailure::of_recipient("elks", "reported by the gateway"),
        };
        assert_eq!(read(&elks, authenticated, "id=s2&status=failed"), Ok(vec![report]));
        assert_eq!(read(&elks, authenticated, "id=s2&status=delivered"), Ok(Vec::new()));
        let without_id = read(&elks, authenticated, "from=%2B4670&message=ack");
        assert_eq!(without_id, Err(CallbackError::Invalid("the request has no id".to_owned())));
        let url = format!("https://x/{authenticated}");
        let callback = Callback { url: &url, headers: &HeaderMap::new(), body: b"" };
        assert_eq!(elks.respond(&callback, &["#7 is acknowledged".to_owned()]).body, "#7 i…");
        assert_eq!(elks.respond(&callback, &[]).body, "");
    }

    #[test]
    fn parsed_reply_includes_timestamp_and_original_message_receipt() {
        let elks = replies(
            &format!("{FORM}written_at = '{{{{ form.at }}}}'\nreply_to = '{{{{ form.re }}}}'"),
            Channel::Sms,
        );
        let text = |at: &str| {
            read(&elks, "?name=elks&secret=s3cret", &format!("id=1&from=1&message=6&re=m7&at={at}"))
        };
        let seven = Timestamp::parse("2026-01-05T07:00:00Z");
        for (at, expected) in [
            ("1767596400", seven),
            ("1767596400.25", seven),
            ("1767596400000", seven),
            ("2026-01-05+07:00:00", seven),
            ("2026-01-05T07:00:00.000000", seven),
            ("2026-01-05T08:00:00%2B01:00", seven),
            ("Mon,+05+Jan+2026+07:00:00+GMT", seven),
            ("", None),
        ] {
            let Received::Text { written_at, reply_to, .. } = text(at).unwrap().remove(0) else {
                panic!("{at}")
            };
            assert_eq!((written_at, reply_to.as_deref()), (expected, Some("m7")), "{at}");
        }
        assert!(matches!(text("yesterday"), Err(CallbackError::Invalid(_))));
    }

    #[test]
    fn short_callback_url_accepts_only_delivery_reports_with_valid_key() {
        let reports = Reports(Arc::new(replies(FORM, Channel::Sms)));
        let call = |url: &str, body: &str| {
            reports.read(&Callback { url, headers: &HeaderMap::new(), body: body.as_bytes() })
        };
        let url = report_url("https://x", "elks", "s3cret");
        let report = Received::UndeliveredReceipt {
            channels: vec![Channel::Sms],
            receipt: "s2".to_owned(),
            failure: DeliveryFailure::of_recipient("elks", "reported by the gateway"),
        };
        assert_eq!(call(&url, "id=s2&status=failed"), Ok(vec![report]));
        assert_eq!(call(&url, "id=s1&from=%2B4670&message=ack"), Ok(Vec::new()));
        for url in
            [&report_url("https://x", "other", "s3cret"), "https://x/answers/g?k=", "https://x/answers/g"]
        {
            assert_eq!(call(url, "id=s2&status=failed"), Err(CallbackError::Forged), "{url}");
        }
    }

    #[test]
    fn callback_without_correct_secret_is_rejected() {
        let elks = replies(FORM, Channel::Sms);
        for url in
            ["?name=elks", "?name=elks&secret=", "?name=elks&secret=s3creT", "?name=elks&secret=s3cret2"]
        {
            assert_eq!(read(&elks, url, "id=1&from=1&message=ack"), Err(CallbackError::Forged), "{url}");
        }
        assert!(matches!(read(&elks, "?name=other&secret=s3cret", ""), Err(CallbackError::Invalid(_))));
        let by_header = replies("[answers]\nsecret_file = \"/x\"\nsecret_header = \"X-Key\"", Channel::Sms);
        let read_with_header = |value: &'static str| {
            let headers = HeaderMap::from_iter([(HeaderName::from_static("x-key"), value.parse().unwrap())]);
            by_header.read(&Callback { url: "https://x/?name=elks", headers: &headers, body: b"" })
        };
        assert_eq!(read_with_header("s3cret"), Ok(Vec::new()));
        assert_eq!(read_with_header("other"), Err(CallbackError::Forged));
    }

    #[test]
    fn ids_and_addresses_are_prefixed_with_gateway_name() {
        let text = "[answers]\nsecret_file = \"/x\"\ntext = \"{{ json.key }}\"\nid = \"{{ json.id }}\"\n";
        let keys = replies(text, Channel::Phone);
        let url = "?name=elks&secret=s3cret&token=t1";
        for text in ["4", "ack #7, on my way"] {
            let command =
                Received::Command { id: "elks:5".to_owned(), token: "t1".to_owned(), text: text.to_owned() };
            assert_eq!(read(&keys, url, &json!({"key": text, "id": 5}).to_string()), Ok(vec![command]));
        }
        assert_eq!(read(&keys, url, r#"{"key": "5", "id": 5}"#), Err(missing("recognized reply")));
        let named_gateway = replies(&format!("{text}from = \"{{{{ json.user }}}}\""), Channel::Gateway);
        let received = read(&named_gateway, url, r#"{"key": "ok", "id": 5, "user": "ann"}"#).unwrap();
        assert!(matches!(&received[0], Received::Text { from, .. } if from == "elks:ann"), "{received:?}");
    }
}

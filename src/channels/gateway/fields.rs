//! The message fields that are available to templates and passed to programs.

use std::collections::BTreeMap;
use std::sync::Arc;

use data_encoding::HEXLOWER;
use minijinja::value::{Serde, Value};
use pd_base::time::Timestamp;
use pd_domain::user::channel::Channel;
use pd_pipeline::notify::transport::Message;
use serde_json::{Value as Json, json};
use sha2::{Digest as _, Sha256};
use url::Url;

use crate::content::{Content, IncidentContent};
use crate::summary::confirm_url;

/// The variables that templates can use in addition to the fields of [`document`].
const EXTRA_NAMES: [&str; 4] = ["secrets", "text", "short", "speech"];
/// Default size limit for the full text. A template can request a different limit.
const TEXT_BYTES_MAX: usize = 16 * 1024;
/// The length of one SMS.
const SHORT_CHARS_MAX: usize = 160;
/// The sample value used for every string field when the configuration is validated. It contains special characters
/// in order to expose templates that escape them incorrectly.
const SAMPLE: &str = "Disk \"C:\\\" is <full> & 'hot'\nhttps://pd.example.com/a/0?b=c";

/// A message for a gateway to send, with its ID, recipient and callback URLs.
#[derive(Clone, Copy)]
pub(crate) struct Request<'a> {
    pub(crate) message: &'a Message,
    pub(crate) id: &'a str,
    pub(crate) channel: Channel,
    /// The recipient's address at the gateway.
    pub(crate) to: &'a str,
    /// The URL for delivery reports and replies.
    pub(crate) callback_url: &'a str,
    /// A short URL that only accepts delivery reports.
    pub(crate) report_url: &'a str,
}

/// Returns the message as JSON, without the rendered `text`, `short` and `speech` fields.
pub(crate) fn document(request: Request<'_>, content: &Content) -> Json {
    let Request { message, id, channel, to, callback_url, report_url } = request;
    let first = content.incidents.first();
    // Gateways use these fields to decide how intrusive a notification is. A test message should be as intrusive as
    // the most urgent page.
    let loudness = |field: &dyn Fn(&IncidentContent) -> &'static str, test_value| {
        first.map_or(if message.is_loud() { test_value } else { "" }, field)
    };
    json!({
        "id": id,
        "channel": channel.name(),
        "to": to,
        "user": message.to.name,
        "title": content.headline,
        "link": first.map(|incident| incident.url.clone()).or_else(|| confirm_url(message)).unwrap_or_default(),
        "number": first.map_or(0, |incident| incident.number),
        "service": first.map_or("", |incident| incident.service.as_str()),
        "urgency": loudness(&|incident| incident.urgency, "high"),
        "severity": loudness(&|incident| incident.severity, "critical"),
        "status": loudness(&|incident| incident.status, "triggered"),
        "loud": message.is_loud(),
        "may_repeat": message.may_repeat,
        "token": message.token.as_deref().unwrap_or_default(),
        "callback_url": callback_url,
        "report_url": report_url,
        "incidents": content.incidents.iter().map(incident_json).collect::<Vec<_>>(),
    })
}

fn incident_json(incident: &IncidentContent) -> Json {
    let details = incident.events.iter().map(|event| event.lines.join("\n")).collect::<Vec<_>>().join("\n\n");
    json!({
        "number": incident.number,
        "title": incident.title,
        "service": incident.service,
        "urgency": incident.urgency,
        "severity": incident.severity,
        "status": incident.status,
        "since": incident.since,
        "place": incident.location,
        "mark": incident.mark,
        "why": incident.why,
        "link": incident.url,
        "details": details,
        "links": incident.links,
    })
}

/// Returns the document that a program receives, which includes the rendered texts.
pub(super) fn complete_document(request: Request<'_>, content: &Content) -> Json {
    let mut document = document(request, content);
    document["text"] = json!(content.plain(TEXT_BYTES_MAX));
    document["short"] = json!(content.short(SHORT_CHARS_MAX));
    document["speech"] = json!(content.speech());
    document
}

/// Returns the names of all variables that message templates can use.
pub(crate) fn names() -> Vec<&'static str> {
    // Keep the order of the documentation, which lists the texts first.
    let document_fields = [
        "to",
        "title",
        "link",
        "user",
        "urgency",
        "loud",
        "severity",
        "service",
        "number",
        "status",
        "incidents",
        "id",
        "channel",
        "token",
        "callback_url",
        "report_url",
        "may_repeat",
    ];
    EXTRA_NAMES.into_iter().chain(document_fields).collect()
}

/// Returns the template context for a message: the document's fields, the secrets, and the functions that render
/// the message's texts.
pub(crate) fn values(document: &Json, content: &Arc<Content>, secrets: &BTreeMap<String, String>) -> Value {
    let text = Arc::clone(content);
    let short = Arc::clone(content);
    let speech = Arc::clone(content);
    with_texts(
        document,
        secrets,
        Value::from_function(move |bytes: Option<usize>| text.plain(bytes.unwrap_or(TEXT_BYTES_MAX))),
        Value::from_function(move |chars: Option<usize>| short.short(chars.unwrap_or(SHORT_CHARS_MAX))),
        Value::from_function(move || speech.speech()),
    )
}

/// Returns a sample template context that has the same variables as a real message's context.
pub(crate) fn sample(secrets: &BTreeMap<String, String>) -> Value {
    let mut document: BTreeMap<&str, Json> = names().into_iter().map(|name| (name, json!(SAMPLE))).collect();
    document.insert("number", json!(7));
    document.insert("may_repeat", json!(false));
    document.insert("loud", json!(true));
    let texts = [
        "title", "service", "urgency", "severity", "status", "since", "place", "mark", "why", "link",
        "details",
    ];
    let mut incident: BTreeMap<&str, Json> = texts.into_iter().map(|name| (name, json!(SAMPLE))).collect();
    incident.insert("number", json!(7));
    incident.insert("links", json!([{"text": SAMPLE, "url": "https://pd.example.com/a/0?b=c"}]));
    document.insert("incidents", json!([incident]));
    let text = || Value::from_function(|_: Option<usize>| SAMPLE);
    with_texts(&json!(document), secrets, text(), text(), text())
}

fn with_texts(
    document: &Json,
    secrets: &BTreeMap<String, String>,
    text: Value,
    short: Value,
    speech: Value,
) -> Value {
    let entries = document.as_object().into_iter().flatten();
    let mut values: BTreeMap<&str, Value> =
        entries.map(|(name, value)| (name.as_str(), Value::from(Serde(value)))).collect();
    values.insert("secrets", Value::from(Serde(secrets)));
    values.insert("text", text);
    values.insert("short", short);
    values.insert("speech", speech);
    Value::from(Serde(&values))
}

/// Returns a globally unique message ID.
///
/// Providers drop a message whose ID they have already seen, and different installations use the same message
/// numbers. The ID therefore includes a hash of the public URL and the recipient. The hash also covers
/// `started_at`, the process's start time, to distinguish two installations that were restored from the same
/// backup.
pub(super) fn unique_id(message: &Message, started_at: Timestamp) -> String {
    let origin =
        Sha256::digest(format!("{} {} {}", message.public_url, message.to.recipient, started_at.as_millis()));
    format!("pd-{}-{}", message.id_text(), HEXLOWER.encode(&origin[..6]))
}

/// Returns the URL to which the gateway sends delivery reports and replies for this message. The URL authenticates
/// these callbacks by including the gateway's secret and the message's token.
pub(super) fn callback_url(message: &Message, gateway: &str, secret: Option<(&str, &str)>) -> Option<String> {
    let mut url = Url::parse(&format!("{}/answers/gateway", message.public_url)).ok()?;
    let mut query = url.query_pairs_mut();
    query.append_pair("name", gateway);
    if let Some((name, secret)) = secret {
        query.append_pair(name, secret);
    }
    if let Some(token) = &message.token {
        query.append_pair("token", token);
    }
    drop(query);
    Some(url.into())
}

#[cfg(test)]
mod tests {
    use pd_pipeline::notify::fixture;

    use super::*;

    #[test]
    fn every_template_variable_has_a_value() {
        let message = fixture::message();
        let request = Request {
            message: &message,
            id: "",
            channel: Channel::Sms,
            to: "+49170",
            callback_url: "",
            report_url: "",
        };
        let document = document(request, &Content::of(&message));
        let document_fields = document.as_object().into_iter().flatten().map(|(name, _)| name.as_str());
        let mut found: Vec<&str> = document_fields.chain(EXTRA_NAMES).collect();
        let mut declared = names();
        found.sort_unstable();
        declared.sort_unstable();
        assert_eq!(found, declared);
    }

    #[test]
    fn message_id_is_unique_across_installations() {
        let message = fixture::message();
        let start = Timestamp::EPOCH;
        let id = unique_id(&message, start);
        assert_eq!(
            id,
            unique_id(&Message { at: Timestamp::MAX, ..message.clone() }, start),
            "a retry should keep the same ID"
        );
        assert_ne!(
            id,
            unique_id(&message, Timestamp::from_millis(1)),
            "restoring the same backup again should produce a different ID"
        );
        assert_ne!(id, unique_id(&Message { public_url: "https://other".into(), ..message }, start));
    }

    #[test]
    fn callback_url_includes_secret_and_token() {
        let message = fixture::message();
        assert_eq!(
            callback_url(&message, "elks", Some(("key", "a&b"))).as_deref(),
            Some("https://pd.example.com/answers/gateway?name=elks&key=a%26b&token=tokenofall")
        );
    }
}

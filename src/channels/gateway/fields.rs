//! What templates can use of a message, and what programs get of it.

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

/// Names in templates, besides those of [`document`].
const EXTRA_NAMES: [&str; 4] = ["secrets", "text", "short", "speech"];
/// Maximum size of the complete text, unless a template wants less.
const TEXT_BYTES_MAX: usize = 16 * 1024;
/// The length of one text message.
const SHORT_CHARS_MAX: usize = 160;
/// Stands for each text when the configuration is checked. It has what breaks careless templates.
const SAMPLE: &str = "Disk \"C:\\\" is <full> & 'hot'\nhttps://pd.example.com/a/0?b=c";

/// What a gateway is asked to send.
#[derive(Clone, Copy)]
pub(crate) struct Request<'a> {
    pub(crate) message: &'a Message,
    pub(crate) id: &'a str,
    pub(crate) channel: Channel,
    /// The recipient's address at the gateway.
    pub(crate) to: &'a str,
    /// The address for reports and answers.
    pub(crate) callback_url: &'a str,
    /// A short address, only for reports.
    pub(crate) report_url: &'a str,
}

/// The message as JSON, without its texts.
pub(crate) fn document(request: Request<'_>, content: &Content) -> Json {
    let Request { message, id, channel, to, callback_url, report_url } = request;
    let first = content.incidents.first();
    // Gateways choose how loud a message is by these, and a test is to be as loud as the most urgent page.
    let loudness = |of: &dyn Fn(&IncidentContent) -> &'static str, of_test| {
        first.map_or(if message.is_loud() { of_test } else { "" }, of)
    };
    json!({
        "id": id,
        "channel": channel.name(),
        "to": to,
        "user": message.to.name,
        "title": content.headline,
        "link": first.map(|it| it.url.clone()).or_else(|| confirm_url(message)).unwrap_or_default(),
        "number": first.map_or(0, |it| it.number),
        "service": first.map_or("", |it| it.service.as_str()),
        "urgency": loudness(&|it| it.urgency, "high"),
        "severity": loudness(&|it| it.severity, "critical"),
        "status": loudness(&|it| it.status, "triggered"),
        "loud": message.is_loud(),
        "may_repeat": message.may_repeat,
        "token": message.token.as_deref().unwrap_or_default(),
        "callback_url": callback_url,
        "report_url": report_url,
        "incidents": content.incidents.iter().map(incident_json).collect::<Vec<_>>(),
    })
}

fn incident_json(it: &IncidentContent) -> Json {
    let details = it.events.iter().map(|event| event.lines.join("\n")).collect::<Vec<_>>().join("\n\n");
    json!({
        "number": it.number,
        "title": it.title,
        "service": it.service,
        "urgency": it.urgency,
        "severity": it.severity,
        "status": it.status,
        "since": it.since,
        "place": it.location,
        "mark": it.mark,
        "why": it.why,
        "link": it.url,
        "details": details,
        "links": it.links,
    })
}

/// What a program gets: the message with its texts.
pub(super) fn complete_document(request: Request<'_>, content: &Content) -> Json {
    let mut document = document(request, content);
    document["text"] = json!(content.plain(TEXT_BYTES_MAX));
    document["short"] = json!(content.short(SHORT_CHARS_MAX));
    document["speech"] = json!(content.speech());
    document
}

/// The names in templates about a message.
pub(crate) fn names() -> Vec<&'static str> {
    // In the order of the documentation: the texts first.
    let own = [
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
    EXTRA_NAMES.into_iter().chain(own).collect()
}

/// The values in templates: of a document and its texts.
pub(crate) fn values(document: &Json, content: &Arc<Content>, secrets: &BTreeMap<String, String>) -> Value {
    let (text, short, speech) = (Arc::clone(content), Arc::clone(content), Arc::clone(content));
    with_texts(
        document,
        secrets,
        Value::from_function(move |bytes: Option<usize>| text.plain(bytes.unwrap_or(TEXT_BYTES_MAX))),
        Value::from_function(move |chars: Option<usize>| short.short(chars.unwrap_or(SHORT_CHARS_MAX))),
        Value::from_function(move || speech.speech()),
    )
}

/// Values with the same names as those of a message.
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

/// The id of a message for providers, which drop a message whose id they know. Other installations count their messages
/// alike, and so do two that were restored from one backup: they differ in when their processes `started_at`.
pub(super) fn unique_id(message: &Message, started_at: Timestamp) -> String {
    let origin =
        Sha256::digest(format!("{} {} {}", message.public_url, message.to.recipient, started_at.as_millis()));
    format!("pd-{}-{}", message.id_text(), HEXLOWER.encode(&origin[..6]))
}

/// The address at which this gateway can report on the message and pass on answers, with what proves both.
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
    fn each_name_has_a_value() {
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
        let of_document = document.as_object().into_iter().flatten().map(|(name, _)| name.as_str());
        let mut found: Vec<&str> = of_document.chain(EXTRA_NAMES).collect();
        let mut named = names();
        found.sort_unstable();
        named.sort_unstable();
        assert_eq!(found, named);
    }

    #[test]
    fn no_other_installation_has_the_id_of_a_message() {
        let (message, start) = (fixture::message(), Timestamp::EPOCH);
        let id = unique_id(&message, start);
        assert_eq!(
            id,
            unique_id(&Message { at: Timestamp::MAX, ..message.clone() }, start),
            "a later attempt"
        );
        assert_ne!(id, unique_id(&message, Timestamp::from_millis(1)), "the same backup, restored again");
        assert_ne!(id, unique_id(&Message { public_url: "https://other".into(), ..message }, start));
    }

    #[test]
    fn reports_come_to_an_address_that_proves_them() {
        let message = fixture::message();
        assert_eq!(
            callback_url(&message, "elks", Some(("key", "a&b"))).as_deref(),
            Some("https://pd.example.com/answers/gateway?name=elks&key=a%26b&token=tokenofall")
        );
    }
}

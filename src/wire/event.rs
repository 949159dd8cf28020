//! Events API v2: requests and responses.
//!
//! Strings borrow from the request body where possible, and `custom_details` is kept verbatim.

use std::borrow::Cow;
use std::fmt;
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use serde_json::value::RawValue;

/// How far a client's clock may be from the server's when a queued resolve is matched with its alert.
pub const CLOCK_SKEW_MAX: Duration = Duration::from_secs(60);

/// The body of `POST /v2/enqueue`. This schema describes only the field types, and the server validates the
/// values.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Enqueue<'a> {
    /// The integration's routing key, which consists of 32 letters or digits.
    #[serde(borrow, default, skip_serializing_if = "Option::is_none")]
    pub routing_key: Option<Text<'a>>,
    /// `trigger`, `acknowledge` or `resolve`.
    #[serde(borrow, default, skip_serializing_if = "Option::is_none")]
    pub event_action: Option<Text<'a>>,
    /// Identifies the alert for deduplication. Keys longer than 255 characters are shortened. A number is
    /// also accepted.
    #[serde(borrow, default, skip_serializing_if = "Option::is_none", deserialize_with = "text_or_number")]
    pub dedup_key: Option<Text<'a>>,
    /// The details of a trigger event. If the summary, source or severity is missing, the server assumes a
    /// value.
    #[serde(borrow, default, skip_serializing_if = "Option::is_none")]
    pub payload: Option<Payload<'a>>,
    /// The name of the monitoring tool that sent the event.
    #[serde(borrow, default, skip_serializing_if = "Option::is_none")]
    pub client: Option<Text<'a>>,
    #[serde(borrow, default, skip_serializing_if = "Option::is_none")]
    pub client_url: Option<Text<'a>>,
    #[serde(borrow, default, skip_serializing_if = "Option::is_none")]
    pub links: Option<Vec<Link<'a>>>,
    #[serde(borrow, default, skip_serializing_if = "Option::is_none")]
    pub images: Option<Vec<Image<'a>>>,
    /// The values that the server assumed when it completed an incomplete event. Clients should not set this.
    #[serde(borrow, default, skip_serializing_if = "Option::is_none")]
    pub pd_assumed: Option<Text<'a>>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Payload<'a> {
    /// A one-line description of the problem. Lists and notifications show up to 1,024 characters.
    #[serde(borrow, default, skip_serializing_if = "Option::is_none")]
    pub summary: Option<Text<'a>>,
    /// The affected system.
    #[serde(borrow, default, skip_serializing_if = "Option::is_none")]
    pub source: Option<Text<'a>>,
    /// `critical`, `error`, `warning` or `info`.
    #[serde(borrow, default, skip_serializing_if = "Option::is_none")]
    pub severity: Option<Text<'a>>,
    /// When the problem was detected, in ISO 8601 format.
    #[serde(borrow, default, skip_serializing_if = "Option::is_none")]
    pub timestamp: Option<Text<'a>>,
    /// The affected part of the source.
    #[serde(borrow, default, skip_serializing_if = "Option::is_none")]
    pub component: Option<Text<'a>>,
    /// The logical group that the source belongs to.
    #[serde(borrow, default, skip_serializing_if = "Option::is_none")]
    pub group: Option<Text<'a>>,
    /// The kind of event.
    #[serde(borrow, default, skip_serializing_if = "Option::is_none")]
    pub class: Option<Text<'a>>,
    /// Additional details, as any JSON value.
    #[serde(borrow, default, skip_serializing_if = "Option::is_none")]
    pub custom_details: Option<&'a RawValue>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "EventLink")]
pub struct Link<'a> {
    #[serde(borrow, default, skip_serializing_if = "Option::is_none")]
    pub href: Option<Text<'a>>,
    #[serde(borrow, default, skip_serializing_if = "Option::is_none")]
    pub text: Option<Text<'a>>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Image<'a> {
    #[serde(borrow, default, skip_serializing_if = "Option::is_none")]
    pub src: Option<Text<'a>>,
    /// The URL that the image links to.
    #[serde(borrow, default, skip_serializing_if = "Option::is_none")]
    pub href: Option<Text<'a>>,
    #[serde(borrow, default, skip_serializing_if = "Option::is_none")]
    pub alt: Option<Text<'a>>,
}

/// Text that is borrowed from the body unless it had to be unescaped.
#[derive(Clone, PartialEq, Eq, Debug, Default, JsonSchema)]
#[schemars(inline, description = "")]
pub struct Text<'a>(pub Cow<'a, str>);

impl Text<'_> {
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl<'a> From<&'a str> for Text<'a> {
    fn from(text: &'a str) -> Self {
        Self(Cow::Borrowed(text))
    }
}

impl Serialize for Text<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.0)
    }
}

impl<'de: 'a, 'a> Deserialize<'de> for Text<'a> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_str(TextVisitor { numbers: false })
    }
}

/// A visitor that accepts strings, and optionally numbers. Accepting numbers requires `deserialize_any`, because
/// the JSON deserializer never passes a number to the visitor from `deserialize_str`.
struct TextVisitor {
    numbers: bool,
}

impl<'de> de::Visitor<'de> for TextVisitor {
    type Value = Text<'de>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.numbers { "a string or a number" } else { "a string" })
    }

    fn visit_borrowed_str<E: de::Error>(self, text: &'de str) -> Result<Text<'de>, E> {
        Ok(Text(Cow::Borrowed(text)))
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<Text<'de>, E> {
        Ok(Text(Cow::Owned(text.to_owned())))
    }

    fn visit_string<E: de::Error>(self, text: String) -> Result<Text<'de>, E> {
        Ok(Text(Cow::Owned(text)))
    }

    fn visit_u64<E: de::Error>(self, number: u64) -> Result<Text<'de>, E> {
        Ok(Text(Cow::Owned(number.to_string())))
    }

    fn visit_i64<E: de::Error>(self, number: i64) -> Result<Text<'de>, E> {
        Ok(Text(Cow::Owned(number.to_string())))
    }

    fn visit_f64<E: de::Error>(self, number: f64) -> Result<Text<'de>, E> {
        Ok(Text(Cow::Owned(number.to_string())))
    }
}

fn text_or_number<'de: 'a, 'a, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Text<'a>>, D::Error> {
    struct Nullable;
    impl<'de> de::Visitor<'de> for Nullable {
        type Value = Option<Text<'de>>;
        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("a string, a number or null")
        }
        fn visit_none<E: de::Error>(self) -> Result<Self::Value, E> {
            Ok(None)
        }
        fn visit_unit<E: de::Error>(self) -> Result<Self::Value, E> {
            Ok(None)
        }
        fn visit_some<D: Deserializer<'de>>(self, deserializer: D) -> Result<Self::Value, D::Error> {
            deserializer.deserialize_any(TextVisitor { numbers: true }).map(Some)
        }
    }
    deserializer.deserialize_option(Nullable)
}

/// Asks whether a routing key leads to a service, which is identified by either `service`, or `dedup_key` and `at`.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct ServiceQuery {
    pub routing_key: String,
    /// A service's ID, its name or a unique part of its name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub service: Option<String>,
    /// The dedup key of an alert that only one integration had.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dedup_key: Option<String>,
    /// When that alert was open, in ISO 8601 format. One that was resolved up to a minute earlier counts too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub at: Option<String>,
}

/// The response to a `ServiceQuery`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct ServiceMatch {
    /// Whether the routing key's integration receives the events that name the service, or had the alert.
    pub matches: bool,
}

/// The request header that says when the client created an event, in ISO 8601 format. A resolve with this header does
/// not close an alert that has been triggered since.
pub const CREATED_AT_HEADER: &str = "pd-created-at";

/// The request header that says until when an event may be accepted as new. After that time, the server responds with 408,
/// so that a request that has waited at a frozen server cannot take effect after its client has moved on.
pub const EXPIRES_AT_HEADER: &str = "pd-expires-at";

/// The response to an event, which contains either its dedup key or the reasons why it was rejected.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct EventResponse {
    /// `success`, `invalid event`, `unrecognized object`, `throttle exceeded` or `retry later`.
    pub status: String,
    pub message: String,
    /// Present only if the event was accepted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dedup_key: Option<String>,
    /// Why the event was rejected. Present only on failure, and always a list of strings.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub errors: Vec<String>,
}

impl EventResponse {
    /// The 202 response, sent once the event is durable.
    pub fn accepted(dedup_key: impl Into<String>) -> Self {
        Self {
            status: "success".into(),
            message: "Event processed".into(),
            dedup_key: Some(dedup_key.into()),
            errors: Vec::new(),
        }
    }

    /// The 200 response, sent once a heartbeat ping is durable.
    pub fn ping_accepted() -> Self {
        Self {
            status: "success".into(),
            message: "Heartbeat received".into(),
            dedup_key: None,
            errors: Vec::new(),
        }
    }

    /// The 400 response for an invalid event. The client should not retry.
    pub fn invalid(errors: Vec<String>) -> Self {
        Self::rejected("invalid event", "Event object is invalid", errors)
    }

    /// The 400 response for a body that is not a JSON object.
    pub fn unrecognized(errors: Vec<String>) -> Self {
        Self::rejected("unrecognized object", "Event object format is unrecognized", errors)
    }

    /// The 429 response, sent if the server is healthy but is receiving too many events. The client should retry
    /// later.
    pub fn throttled(errors: Vec<String>) -> Self {
        Self::rejected("throttle exceeded", "Requests for this service are arriving too quickly", errors)
    }

    /// The 503 response, sent if the event cannot be stored right now. The client should retry later.
    pub fn unavailable(errors: Vec<String>) -> Self {
        Self::rejected("retry later", "Event could not be stored; please retry later", errors)
    }

    /// The 408 response, sent if the time in [`EXPIRES_AT_HEADER`] has passed.
    pub fn expired() -> Self {
        let errors = vec!["the request expired; send it again with PD-Created-At instead".to_owned()];
        Self::rejected("retry later", "Event arrived too late", errors)
    }

    fn rejected(status: &str, message: &str, errors: Vec<String>) -> Self {
        Self { status: status.into(), message: message.into(), dedup_key: None, errors }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may fail")]

    use super::*;

    #[test]
    fn parsed_event_borrows_strings_and_custom_details_from_body() {
        let body = r#"{"routing_key":"k","event_action":"trigger","dedup_key":17,"service_key":null,"links":[{"href":"h","text":""}],
            "payload":{"summary":"a \u00fc","source":"db","severity":"info","group":null,"custom_details":{"a": [1, "x"]}}}"#;
        let event: Enqueue<'_> = serde_json::from_str(body).unwrap();
        assert!(matches!(event.routing_key, Some(Text(Cow::Borrowed("k")))));
        assert_eq!(event.dedup_key.as_ref().unwrap().as_str(), "17");
        let payload = event.payload.unwrap();
        assert_eq!(payload.summary.unwrap().as_str(), "a ü");
        assert!(payload.group.is_none());
        assert_eq!(payload.custom_details.unwrap().get(), r#"{"a": [1, "x"]}"#);
    }

    #[test]
    fn type_error_mentions_the_expected_type() {
        for (body, error) in [
            (r#"{"routing_key":5}"#, "invalid type: integer `5`, expected a string"),
            (r#"{"dedup_key":[]}"#, "invalid type: sequence, expected a string or a number"),
            (r#"{"payload":"x"}"#, "invalid type: string \"x\", expected struct Payload"),
        ] {
            let found = serde_json::from_str::<Enqueue<'_>>(body).unwrap_err().to_string();
            assert!(found.starts_with(error), "{body}: {found}");
        }
    }

    #[test]
    fn responses_match_pagerduty_format() {
        let text = |response: EventResponse| serde_json::to_string(&response).unwrap();
        assert_eq!(
            text(EventResponse::accepted("k")),
            r#"{"status":"success","message":"Event processed","dedup_key":"k"}"#
        );
        assert_eq!(
            text(EventResponse::invalid(vec!["no".into()])),
            r#"{"status":"invalid event","message":"Event object is invalid","errors":["no"]}"#
        );
    }
}

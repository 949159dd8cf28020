//! Parses an Events API v2 event and extracts the fields that `pd` needs for its decisions. Invalid events are
//! normalized first.

use std::fmt::Write as _;
use std::sync::{Arc, LazyLock};

use bytes::Bytes;
use memchr::memmem::Finder;
use pd_base::time::Timestamp;
use pd_domain::event::routing_key::RoutingKey;
use pd_domain::event::{DedupKey, EventAction, EventExcerpt, Severity, ellipsis};
use pd_wire::event::{Enqueue, Payload, Text};
use strum::VariantArray as _;

use super::{EVENT_BYTES_MAX, nesting, normalize, repair};

/// Maximum length of a dedup key in characters.
pub(super) const DEDUP_KEY_CHARS_MAX: usize = 255;
/// Maximum length, in characters, of the text that lists the assumptions made during parsing.
const ASSUMED_CHARS_MAX: usize = 2_000;

/// A successfully parsed event, ready to be accepted.
#[derive(Clone, PartialEq, Debug)]
pub struct ParsedEvent {
    /// The routing key in the body, if there is one.
    pub routing_key: Option<RoutingKey>,
    pub action: EventAction,
    pub dedup_key: Option<DedupKey>,
    /// `None` unless the event is a trigger.
    pub excerpt: Option<EventExcerpt>,
    /// A user-facing description of the assumptions made during parsing and of any truncated fields. `None` for
    /// most events.
    pub assumed: Option<Arc<str>>,
}

#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum EventError {
    #[error("JSON parse error: {0}")]
    Syntax(String),
    /// The body is valid JSON but not a valid event. Holds one message per problem.
    #[error("{}", .0.join("; "))]
    Invalid(Vec<String>),
}

/// Parses an event.
///
/// A valid event is left unchanged. An event that is invalid but understandable, or too long to store, is rewritten
/// as plain UTF-8 Events API v2, and the new body is returned as the second value.
///
/// `charset` is the encoding that the client declared. `key_given` means that the routing key was supplied outside
/// the body.
///
/// # Errors
/// Returns an error that lists every problem with the event, so that the client can fix them all in one pass.
pub fn read(
    body: &[u8],
    charset: Option<&str>,
    key_given: bool,
) -> Result<(ParsedEvent, Option<Bytes>), EventError> {
    if body.len() <= EVENT_BYTES_MAX
        && let Some(parsed) = read_valid(body, key_given)
    {
        return Ok((parsed, None));
    }
    let body = normalize::normalize(body, charset, key_given)?;
    match read_valid(&body, key_given) {
        Some(parsed) => Ok((parsed, Some(body.into()))),
        None => Err(EventError::Invalid(vec!["the event is not in Events API v2 format".to_owned()])),
    }
}

/// Finds the first routing key in a body without parsing the body.
///
/// The result is only a guess and may not be the event's real key. It can be used to throttle an event early.
/// However, an event counts only against the rate limit of the key that full parsing finds.
pub fn guess_routing_key(body: &[u8]) -> Option<RoutingKey> {
    static NAME: LazyLock<Finder<'static>> = LazyLock::new(|| Finder::new(b"\"routing_key\""));
    const KEY_LEN: usize = 32;
    let at = NAME.find(body)? + NAME.needle().len();
    let mut rest = body[at..].trim_ascii_start();
    rest = rest.strip_prefix(b":")?.trim_ascii_start().strip_prefix(b"\"")?;
    std::str::from_utf8(rest.get(..KEY_LEN)?).ok()?.parse().ok()
}

/// Parses an event strictly, returning `None` if it is invalid. Every release of `pd` can read an event that passes
/// this check.
fn read_valid(body: &[u8], key_given: bool) -> Option<ParsedEvent> {
    let text = std::str::from_utf8(body).ok()?;
    let event: Enqueue<'_> = serde_json::from_str(text).ok()?;
    if repair::has_lone_surrogate(text) || nesting::is_deep(text) {
        return None;
    }
    let routing_key = match &event.routing_key {
        Some(key) => Some(key.as_str().parse().ok()?),
        None if key_given => None,
        None => return None,
    };
    let action: EventAction = event.event_action?.as_str().parse().ok()?;
    let key = event.dedup_key.as_ref().map(Text::as_str).filter(|key| !key.is_empty());
    if key.is_some_and(|key| key.chars().nth(DEDUP_KEY_CHARS_MAX).is_some())
        || (key.is_none() && action != EventAction::Trigger)
    {
        return None;
    }
    let mut assumed = event.pd_assumed.map(|text| text.0.into_owned()).unwrap_or_default();
    let excerpt = match action {
        EventAction::Trigger => Some(read_excerpt(&event.payload?, &mut assumed)?),
        // Alertmanager, Grafana and Sensu repeat the whole payload in these events, but it adds no information.
        EventAction::Acknowledge | EventAction::Resolve => None,
    };
    let assumed = Some(assumed).filter(|text| !text.is_empty());
    Some(ParsedEvent {
        routing_key,
        action,
        dedup_key: key.map(DedupKey::new),
        excerpt,
        assumed: assumed.map(|text| ellipsis(&text, ASSUMED_CHARS_MAX)),
    })
}

fn read_excerpt(payload: &Payload<'_>, assumed: &mut String) -> Option<EventExcerpt> {
    let non_empty = |text: &Option<Text<'_>>| -> Option<Arc<str>> {
        text.as_ref().map(Text::as_str).filter(|text| !text.is_empty()).map(Arc::from)
    };
    let required = |text| non_empty(text).filter(|text| !text.trim().is_empty());
    let at = payload.timestamp.as_ref().map(Text::as_str).filter(|at| !at.is_empty());
    if at.is_some_and(|at| Timestamp::parse(at).is_none()) {
        return None;
    }
    let mut excerpt = EventExcerpt {
        summary: required(&payload.summary)?,
        source: required(&payload.source)?,
        severity: severity(payload.severity.as_ref()?.as_str())?,
        component: non_empty(&payload.component),
        group: non_empty(&payload.group),
        class: non_empty(&payload.class),
    };
    for (name, chars, kept) in excerpt.truncate() {
        let separator = if assumed.is_empty() { "" } else { "; " };
        let _ = write!(
            assumed,
            "{separator}'{name}' has {chars} characters; lists and notifications show {kept}, and the alert \
             keeps the full text"
        );
    }
    Some(excerpt)
}

pub(super) fn severity(name: &str) -> Option<Severity> {
    Severity::VARIANTS.iter().copied().find(|severity| severity.as_str() == name)
}

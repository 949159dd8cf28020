//! PagerDuty's Events v2, as far as `pd` has to understand it: what the rules get of an event, and how one is read that
//! is not valid.

use std::fmt::Write as _;
use std::sync::Arc;

use bytes::Bytes;
use pd_base::time::Timestamp;
use pd_domain::event::routing_key::RoutingKey;
use pd_domain::event::{DedupKey, EventAction, EventExcerpt, Severity, ellipsis};
use pd_wire::event::{Enqueue, Payload, Text};
use strum::VariantArray as _;

use super::{EVENT_BYTES_MAX, nesting, normalize, repair};

/// Maximum length of a dedup key in characters.
pub(super) const DEDUP_KEY_CHARS_MAX: usize = 255;
/// Maximum length of the list of assumptions in characters.
const ASSUMED_CHARS_MAX: usize = 2_000;

/// An event that can be accepted.
#[derive(Clone, PartialEq, Debug)]
pub struct ParsedEvent {
    /// From the body; `None` if it has none.
    pub routing_key: Option<RoutingKey>,
    pub action: EventAction,
    pub dedup_key: Option<DedupKey>,
    /// `None` unless it is a trigger.
    pub excerpt: Option<EventExcerpt>,
    /// What was assumed to read it, and which texts were cut, for users; `None` for most events.
    pub assumed: Option<Arc<str>>,
}

#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum EventError {
    #[error("JSON parse error: {0}")]
    Syntax(String),
    /// It is JSON, but not an event; one message for each problem.
    #[error("{}", .0.join("; "))]
    Invalid(Vec<String>),
}

/// Reads an event. A valid one stays as it came. Any other that can be understood, and one that is too long to store,
/// is rewritten as plain UTF-8 Events v2; that is the second value. `charset` is the encoding that its sender names;
/// `key_given` means that the routing key came outside of the body.
///
/// # Errors
/// With every problem that keeps it from being understood, so that a sender can fix all at once.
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

/// The first routing key in a body, found without parsing. If it is not the event's own key, the event can be refused
/// because of it here, but never counts for it.
pub fn guess_routing_key(body: &[u8]) -> Option<RoutingKey> {
    const NAME: &[u8] = b"\"routing_key\"";
    const KEY_LEN: usize = 32;
    let at = memchr::memmem::find(body, NAME)? + NAME.len();
    let mut rest = body[at..].trim_ascii_start();
    rest = rest.strip_prefix(b":")?.trim_ascii_start().strip_prefix(b"\"")?;
    std::str::from_utf8(rest.get(..KEY_LEN)?).ok()?.parse().ok()
}

/// Reads a valid event; `None` if it is not. Every release can read what passes here.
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
    let digest = match action {
        EventAction::Trigger => Some(read_excerpt(&event.payload?, &mut assumed)?),
        // Alertmanager, Grafana and Sensu repeat the whole payload; it says nothing new.
        EventAction::Acknowledge | EventAction::Resolve => None,
    };
    let assumed = Some(assumed).filter(|text| !text.is_empty());
    Some(ParsedEvent {
        routing_key,
        action,
        dedup_key: key.map(DedupKey::new),
        excerpt: digest,
        assumed: assumed.map(|text| ellipsis(&text, ASSUMED_CHARS_MAX)),
    })
}

fn read_excerpt(payload: &Payload<'_>, assumed: &mut String) -> Option<EventExcerpt> {
    let given = |text: &Option<Text<'_>>| -> Option<Arc<str>> {
        text.as_ref().map(Text::as_str).filter(|text| !text.is_empty()).map(Arc::from)
    };
    let needed = |text| given(text).filter(|text| !text.trim().is_empty());
    let at = payload.timestamp.as_ref().map(Text::as_str).filter(|at| !at.is_empty());
    if at.is_some_and(|at| Timestamp::parse(at).is_none()) {
        return None;
    }
    let mut digest = EventExcerpt {
        summary: needed(&payload.summary)?,
        source: needed(&payload.source)?,
        severity: severity(payload.severity.as_ref()?.as_str())?,
        component: given(&payload.component),
        group: given(&payload.group),
        class: given(&payload.class),
    };
    for (name, chars, kept) in digest.truncate() {
        let more = if assumed.is_empty() { "" } else { "; " };
        let _ = write!(
            assumed,
            "{more}'{name}' has {chars} characters; lists and notifications show {kept}, and the alert \
             keeps the full text"
        );
    }
    Some(digest)
}

pub(super) fn severity(name: &str) -> Option<Severity> {
    Severity::VARIANTS.iter().copied().find(|severity| severity.as_str() == name)
}

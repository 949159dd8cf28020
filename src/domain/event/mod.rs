//! Events from monitoring systems, reduced to the parts that the decision rules need.

pub mod change_event;
pub mod expression;
pub mod options;
pub mod orchestration;
pub mod routing_key;
pub mod rule;
pub mod source_order;
pub mod unapplied;

use std::fmt;
use std::sync::Arc;

use pd_base::text::truncate;
use pd_base::time::Timestamp;
use serde::{Deserialize, Serialize};
use strum::VariantArray;
use uuid::Uuid;

use self::options::EventOptions;
use self::routing_key::RoutingKey;
use super::id::HeartbeatId;

/// The location of a stored event: an intake journal, an entry in it, and an index within that entry.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct EventAddress {
    /// The intake that received the event. Its journal is `door/<door>/events`.
    #[serde(rename = "door")]
    pub intake: Uuid,
    /// Position of the entry in that journal.
    pub seq: u64,
    pub index: u32,
}

impl fmt::Display for EventAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}/{}", self.intake.simple(), self.seq, self.index)
    }
}

impl fmt::Debug for EventAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[derive(
    Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize, strum::EnumString, strum::IntoStaticStr,
)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase")]
pub enum EventAction {
    /// Opens an alert, or repeats one that is already open.
    Trigger,
    /// Acknowledges the alert's incident.
    Acknowledge,
    /// Resolves the alert.
    Resolve,
}

impl EventAction {
    /// Returns the name that PagerDuty uses.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// The severity reported by the alert source. The most severe value sorts first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize, VariantArray)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    Critical,
    Error,
    Warning,
    Info,
}

impl Severity {
    /// Returns the name that PagerDuty uses.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Critical => "critical",
            Self::Error => "error",
            Self::Warning => "warning",
            Self::Info => "info",
        }
    }
}

/// Identifies the alert that an event belongs to. A key has at most 255 characters and is unique within an
/// integration.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct DedupKey(Arc<str>);

impl DedupKey {
    const HEARTBEAT_PREFIX: &str = "pd/heartbeat/";

    pub fn new(text: impl Into<Arc<str>>) -> Self {
        Self(text.into())
    }

    /// Returns a heartbeat's incident key, which ensures that the heartbeat has at most one open incident.
    pub(crate) fn for_heartbeat(id: HeartbeatId) -> Self {
        Self::new(format!("{}{id}", Self::HEARTBEAT_PREFIX))
    }

    pub(crate) fn heartbeat(&self) -> Option<HeartbeatId> {
        self.0.strip_prefix(Self::HEARTBEAT_PREFIX)?.parse().ok()
    }

    pub fn is_for_heartbeat(&self) -> bool {
        self.0.starts_with(Self::HEARTBEAT_PREFIX)
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl From<DedupKey> for Arc<str> {
    fn from(key: DedupKey) -> Self {
        key.0
    }
}

impl fmt::Display for DedupKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for DedupKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.0, f)
    }
}

/// An event as the incidents stage receives it.
#[derive(Clone, PartialEq, Debug)]
pub struct Event {
    /// Where the event is stored.
    pub address: EventAddress,
    /// When the intake accepted the event.
    pub accepted_at: Timestamp,
    /// The alert source's idempotency key, which stays the same across retries. `None` if the source did not send a
    /// key.
    pub sent_as: Option<Uuid>,
    pub routing_key: RoutingKey,
    pub action: EventAction,
    /// The dedup key that the alert source supplied or, failing that, one that the intake generated.
    pub dedup_key: DedupKey,
    /// The excerpt that is kept in the state. Only triggers have one.
    pub digest: Option<EventExcerpt>,
    /// A description of any assumptions made while parsing the event and any fields that were truncated. `None` for
    /// most events.
    pub assumptions: Option<Arc<str>>,
    /// The original body, which event rules are evaluated against.
    pub body: RawBody,
    pub options: Option<Arc<EventOptions>>,
}

/// The part of an event that is kept in the state. Each field is truncated to its own limit by
/// [`EventExcerpt::truncate`]. The rest of the event is read from the intake journal when needed.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct EventExcerpt {
    /// A one-line description, which becomes the incident's title.
    pub summary: Arc<str>,
    /// The affected system.
    pub source: Arc<str>,
    pub severity: Severity,
    /// The affected part of the source.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub component: Option<Arc<str>>,
    /// The logical group that the source belongs to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<Arc<str>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub class: Option<Arc<str>>,
}

/// Maximum length of a summary, in characters. This matches PagerDuty's limit.
pub const SUMMARY_CHARS_MAX: usize = 1024;
pub(crate) const SOURCE_CHARS_MAX: usize = 512;
/// Maximum length of `component`, `group` and `class`, in characters.
pub const NAME_CHARS_MAX: usize = 255;

impl EventExcerpt {
    /// Maximum combined size of all text fields in bytes, allowing four bytes per character.
    pub const BYTES_MAX: usize = 4 * (SUMMARY_CHARS_MAX + SOURCE_CHARS_MAX + 3 * NAME_CHARS_MAX);

    /// Truncates each field that is too long, ending it with `…`.
    ///
    /// For each truncated field, returns its name in the event, its original length and its new length. Lengths are
    /// in characters.
    pub fn truncate(&mut self) -> Vec<(&'static str, usize, usize)> {
        let mut truncated = Vec::new();
        let mut fit = |name, text: &mut Arc<str>, max| {
            if text.len() > max && text.chars().nth(max).is_some() {
                truncated.push((name, text.chars().count(), max));
                *text = ellipsis(text, max);
            }
        };
        fit("payload.summary", &mut self.summary, SUMMARY_CHARS_MAX);
        fit("payload.source", &mut self.source, SOURCE_CHARS_MAX);
        let others = [
            ("payload.component", &mut self.component),
            ("payload.group", &mut self.group),
            ("payload.class", &mut self.class),
        ];
        for (name, text) in others {
            if let Some(text) = text {
                fit(name, text, NAME_CHARS_MAX);
            }
        }
        truncated
    }
}

/// Returns `text` truncated to at most `chars_max` characters, including the final `…`.
pub fn ellipsis(text: &str, chars_max: usize) -> Arc<str> {
    Arc::from(truncate(text, chars_max, "…"))
}

/// The body of an event, as received.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct RawBody(pub bytes::Bytes);

impl fmt::Debug for RawBody {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "RawBody({} bytes)", self.0.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_excerpt_field_is_truncated_to_its_own_limit() {
        let text = |letter: &str, count: usize| -> Arc<str> { letter.repeat(count).into() };
        let mut digest = EventExcerpt {
            summary: text("Ж", 1_000),
            source: "db1".into(),
            severity: Severity::Error,
            component: Some("disk".into()),
            group: None,
            class: Some(text("界", NAME_CHARS_MAX)),
        };
        let original = digest.clone();
        assert_eq!(
            (digest.truncate(), &digest),
            (vec![], &original),
            "fields at the character limit should not be truncated in any script"
        );
        digest.summary = text("Ж", 3_000);
        digest.component = Some(text("é", 256));
        assert_eq!(digest.truncate(), [("payload.summary", 3_000, 1024), ("payload.component", 256, 255)]);
        assert_eq!(digest.summary, format!("{}…", "Ж".repeat(1023)).into());
        assert_eq!(digest.component, Some(format!("{}…", "é".repeat(254)).into()));
        assert_eq!((digest.source, digest.class), (original.source, original.class));
    }

    #[test]
    fn ellipsis_truncates_at_character_boundaries() {
        for (text, max, expected) in
            [("añb", 3, "añb"), ("añbc", 3, "añ…"), ("añ", 1, "…"), ("a", 0, ""), ("", 0, "")]
        {
            assert_eq!(&*ellipsis(text, max), expected, "{text} {max}");
        }
    }
}

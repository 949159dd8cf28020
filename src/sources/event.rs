//! The event that a translator produces, and its encoding in Events API v2 format.

use pd_base::encoding::truncate_middle;
use pd_base::time::Timestamp;
use pd_domain::event::options::EventOptions;
use pd_domain::event::source_order::SourceOrder;
use pd_domain::event::{EventAction, SUMMARY_CHARS_MAX, Severity, ellipsis};
use pd_wire::event::{Enqueue, Image, Link, Payload, Text};
use serde_json::value::to_raw_value;
use serde_json::{Map, Value};

use crate::events_v2::lenient;

/// Maximum total size of the events in one request. All of them must fit into one journal entry.
pub(super) const REQUEST_BYTES_MAX: usize = 900 << 10;
/// An upper bound on the size of the metadata that the intake stores with each event.
const HEAD_BYTES: usize = 300;

/// An event produced by a translator. An empty string means that the field is missing.
#[derive(Clone, PartialEq, Debug)]
pub struct NewEvent {
    pub action: EventAction,
    pub key: String,
    pub summary: String,
    pub source: String,
    /// `None` is encoded as `error`, which pages.
    pub severity: Option<Severity>,
    pub component: String,
    pub group: String,
    pub class: String,
    pub timestamp: String,
    pub details: Map<String, Value>,
    /// Pairs of link text and URL.
    pub links: Vec<(String, String)>,
    pub images: Vec<(String, String)>,
    /// The name of the program that sent the event.
    pub client: &'static str,
    /// Options beyond Events API v2, such as the event's position in the source's own ordering.
    pub event_options: EventOptions,
}

impl NewEvent {
    pub fn new(client: &'static str, action: EventAction, key: String) -> Self {
        let [summary, source, component, group, class, timestamp] = Default::default();
        let (details, links, images) = Default::default();
        Self {
            action,
            key,
            summary,
            source,
            severity: None,
            component,
            group,
            class,
            timestamp,
            details,
            links,
            images,
            client,
            event_options: EventOptions::default(),
        }
    }

    /// Creates a resolve event if the problem is over, and a trigger event otherwise.
    pub(super) fn trigger_or_resolve(client: &'static str, is_resolved: bool, key: String) -> Self {
        Self::new(client, if is_resolved { EventAction::Resolve } else { EventAction::Trigger }, key)
    }

    pub(super) fn ordered(mut self, order: Option<SourceOrder>) -> Self {
        self.event_options.order = order;
        self
    }

    /// Makes the event update the title of an existing alert. Use this if the summary describes the alert's current
    /// state.
    pub(super) fn updating_title(mut self) -> Self {
        self.event_options.updates_title = true;
        self
    }

    /// Creates an event that resolves the alert with this key, if there is one.
    pub(super) fn implied_resolve(client: &'static str, key: String, order: Option<SourceOrder>) -> Self {
        let event_options = EventOptions { order, is_implied: true, ..EventOptions::default() };
        Self { event_options, ..Self::new(client, EventAction::Resolve, key) }
    }

    /// Encodes the event in Events API v2 format, without a routing key. A resolve event keeps its payload, because
    /// event rules may compute the dedup key from it.
    pub fn encode(&self) -> Vec<u8> {
        fn non_empty(text: &str) -> Option<Text<'_>> {
            (!text.trim().is_empty()).then(|| text.into())
        }
        let details = to_raw_value(&self.details).ok().filter(|_| !self.details.is_empty());
        let links = self.links.iter().map(|(text, url)| Link { href: non_empty(url), text: non_empty(text) });
        let images = self.images.iter().map(|(text, url)| Image {
            src: non_empty(url),
            alt: non_empty(text),
            href: None,
        });
        let key = lenient::dedup_key(&self.key);
        let event = Enqueue {
            event_action: non_empty(self.action.as_str()),
            dedup_key: non_empty(key.as_str()),
            payload: Some(Payload {
                summary: non_empty(&self.summary)
                    .or_else(|| Some(Text(format!("An alert from {}", self.client).into()))),
                source: non_empty(&self.source).or_else(|| non_empty(self.client)),
                severity: non_empty(self.severity.unwrap_or(Severity::Error).as_str()),
                timestamp: non_empty(&self.timestamp)
                    .filter(|timestamp| Timestamp::parse(timestamp.as_str()).is_some()),
                component: non_empty(&self.component),
                group: non_empty(&self.group),
                class: non_empty(&self.class),
                custom_details: details.as_deref(),
            }),
            client: non_empty(self.client),
            links: (!self.links.is_empty()).then(|| links.collect()),
            images: (!self.images.is_empty()).then(|| images.collect()),
            ..Enqueue::default()
        };
        serde_json::to_vec(&event).expect("fields have names, and memory does not fail")
    }

    /// Returns a copy whose text is truncated so that the event takes roughly `bytes` bytes.
    pub(super) fn shortened(&self, bytes: usize) -> Self {
        let truncate = |text: &str| ellipsis(text, (bytes / 16).clamp(80, SUMMARY_CHARS_MAX)).to_string();
        let details = serde_json::to_string(&self.details).unwrap_or_default();
        // An escaped character can take up to six bytes in JSON.
        let details =
            (bytes >= 2 << 10).then(|| ("shortened".to_owned(), truncate_middle(&details, bytes / 8).into()));
        Self {
            summary: truncate(&self.summary),
            source: truncate(&self.source),
            severity: self.severity,
            component: truncate(&self.component),
            group: truncate(&self.group),
            class: truncate(&self.class),
            details: details.into_iter().collect(),
            links: self
                .links
                .iter()
                .take(1)
                .filter(|(text, url)| text.len() + url.len() < bytes / 8)
                .cloned()
                .collect(),
            event_options: self.event_options.clone(),
            ..Self::new(self.client, self.action, self.key.clone())
        }
    }
}

/// Encodes as many of a request's events as fit into one journal entry, in order. If the events are too large in
/// total, their details are truncated first.
pub fn encode_all(events: &[NewEvent]) -> Vec<Vec<u8>> {
    let mut bodies: Vec<_> = events.iter().map(NewEvent::encode).collect();
    // A single oversized event is left as it is, because the intake truncates it more precisely than this function
    // can.
    if bodies.len() <= 1
        || bodies.iter().map(|body| body.len() + HEAD_BYTES).sum::<usize>() <= REQUEST_BYTES_MAX
    {
        return bodies;
    }
    let share = REQUEST_BYTES_MAX / events.len();
    let mut used = 0;
    for (n, event) in events.iter().enumerate() {
        if bodies[n].len() + HEAD_BYTES > share {
            bodies[n] = event.shortened(share).encode();
        }
        used += bodies[n].len() + HEAD_BYTES;
        if used > REQUEST_BYTES_MAX {
            bodies.truncate(n);
            break;
        }
    }
    bodies
}

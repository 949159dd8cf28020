//! An event that a translation creates, and its form as Events v2.

use pd_base::encoding::truncate_middle;
use pd_base::time::Timestamp;
use pd_domain::event::options::EventOptions;
use pd_domain::event::source_order::SourceOrder;
use pd_domain::event::{EventAction, SUMMARY_CHARS_MAX, Severity, ellipsis};
use pd_wire::event::{Enqueue, Image, Link, Payload, Text};
use serde_json::value::to_raw_value;
use serde_json::{Map, Value};

use crate::events_v2::lenient;

/// Maximum size of the events of one request, which must fit into one entry.
pub(super) const REQUEST_BYTES_MAX: usize = 900 << 10;
/// What a door stores beside each event, at most.
const HEAD_BYTES: usize = 300;

/// An empty text stands for a missing one.
#[derive(Clone, PartialEq, Debug)]
pub struct NewEvent {
    pub action: EventAction,
    pub key: String,
    pub summary: String,
    pub source: String,
    /// Without one it is an error, which pages.
    pub severity: Option<Severity>,
    pub component: String,
    pub group: String,
    pub class: String,
    pub timestamp: String,
    pub details: Map<String, Value>,
    /// Texts with their URLs.
    pub links: Vec<(String, String)>,
    pub images: Vec<(String, String)>,
    /// The sending program.
    pub client: &'static str,
    /// Such as the sender's own order.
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

    /// A trigger, or a resolve once the problem is over.
    pub(super) fn trigger_or_resolve(client: &'static str, is_over: bool, key: String) -> Self {
        Self::new(client, if is_over { EventAction::Resolve } else { EventAction::Trigger }, key)
    }

    pub(super) fn ordered(mut self, order: Option<SourceOrder>) -> Self {
        self.event_options.order = order;
        self
    }

    /// For a summary that says the present state.
    pub(super) fn updating_title(mut self) -> Self {
        self.event_options.updates_title = true;
        self
    }

    /// Ends the alert with this key, if there is one.
    pub(super) fn implied_resolve(client: &'static str, key: String, order: Option<SourceOrder>) -> Self {
        let event_options = EventOptions { order, is_implied: true, ..EventOptions::default() };
        Self { event_options, ..Self::new(client, EventAction::Resolve, key) }
    }

    /// As Events v2, without a routing key. A resolve has its payload, too: rules may compute its dedup key from it.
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
                timestamp: non_empty(&self.timestamp).filter(|it| Timestamp::parse(it.as_str()).is_some()),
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

    /// With texts that take about `bytes`.
    pub(super) fn shortened(&self, bytes: usize) -> Self {
        let cut = |text: &str| ellipsis(text, (bytes / 16).clamp(80, SUMMARY_CHARS_MAX)).to_string();
        let details = serde_json::to_string(&self.details).unwrap_or_default();
        // A character may take six bytes in JSON.
        let details =
            (bytes >= 2 << 10).then(|| ("shortened".to_owned(), truncate_middle(&details, bytes / 8).into()));
        Self {
            summary: cut(&self.summary),
            source: cut(&self.source),
            severity: self.severity,
            component: cut(&self.component),
            group: cut(&self.group),
            class: cut(&self.class),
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

/// Encodes the first events of one request, as many as fit into one entry. If they are too large, they lose details.
pub fn encode_all(events: &[NewEvent]) -> Vec<Vec<u8>> {
    let mut bodies: Vec<_> = events.iter().map(NewEvent::encode).collect();
    // A door shortens a single event by itself, and better.
    if bodies.len() <= 1 || bodies.iter().map(|it| it.len() + HEAD_BYTES).sum::<usize>() <= REQUEST_BYTES_MAX
    {
        return bodies;
    }
    let (share, mut used) = (REQUEST_BYTES_MAX / events.len(), 0);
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

//! The result of translating a request, and the handling of alerts that do not fit into one journal entry.

use pd_domain::event::change_event::ChangeReport;
use pd_domain::event::source_order::SourceOrder;
use pd_domain::event::{EventAction, Severity};

use super::event::{NewEvent, encode_all};

/// Maximum number of events per request. Any more would not fit into one journal entry, no matter how short the
/// events are.
const EVENTS_MAX: usize = 2_500;

#[derive(Clone, PartialEq, Debug, Default)]
pub struct Translation {
    pub events: Vec<NewEvent>,
    pub change: Option<ChangeReport>,
    /// Why the request, or part of it, was ignored.
    pub ignored: Option<String>,
    /// A description of what was ignored.
    pub ignored_about: String,
    pub(super) omitted: Omitted,
    pub(super) group: Option<Group>,
}

/// Counts of the events that were omitted.
#[derive(Clone, Copy, PartialEq, Debug, Default)]
pub(super) struct Omitted {
    /// The number of omitted triggers, including events whose action is unknown.
    triggers: u64,
    worst: Option<Severity>,
    others: u64,
}

/// A group of alerts that the source always reports together.
#[derive(Clone, PartialEq, Debug)]
pub(super) struct Group {
    pub(super) key: String,
    pub(super) is_resolved: bool,
    pub(super) order: Option<SourceOrder>,
}

impl Omitted {
    fn count(&mut self, event: &NewEvent) {
        match event.action {
            EventAction::Trigger => self.count_triggers(1, event.severity),
            EventAction::Acknowledge | EventAction::Resolve => self.others += 1,
        }
    }

    pub(super) fn count_triggers(&mut self, count: u64, severity: Option<Severity>) {
        if count > 0 {
            self.triggers = self.triggers.saturating_add(count);
            self.worst = self.worst.into_iter().chain([severity.unwrap_or(Severity::Error)]).min();
        }
    }
}

impl Translation {
    pub(super) fn of(events: impl IntoIterator<Item = NewEvent>) -> Self {
        let mut translation = Self::default();
        events.into_iter().for_each(|event| translation.push(event));
        translation.or_ignored()
    }

    pub(super) fn ignored(reason: impl Into<String>) -> Self {
        Self { ignored: Some(reason.into()), ..Self::default() }
    }

    /// Sets the description of what was ignored.
    pub(super) fn about(self, description: impl Into<String>) -> Self {
        Self { ignored_about: description.into(), ..self }
    }

    /// Marks a translation without events as ignored, so that the request is still recorded.
    pub(super) fn or_ignored(mut self) -> Self {
        if self.events.is_empty() {
            self.ignored.get_or_insert_with(|| "the payload has no actionable alerts".to_owned());
        }
        self
    }

    pub(super) fn push(&mut self, event: NewEvent) {
        if self.events.len() < EVENTS_MAX {
            self.events.push(event);
        } else {
            self.omitted.count(&event);
        }
    }

    /// Records that another part of the request was ignored. Only the first reason is kept.
    pub(super) fn ignore(&mut self, about: &str, reason: &str) {
        const ABOUT_BYTES_MAX: usize = 400;
        self.ignored.get_or_insert_with(|| reason.to_owned());
        if self.ignored_about.len() < ABOUT_BYTES_MAX && !about.is_empty() {
            self.ignored_about.extend([if self.ignored_about.is_empty() { "" } else { "; " }, about]);
        }
    }

    /// Appends the next part of the same list, truncating each event to roughly `bytes` bytes.
    pub(super) fn append(&mut self, part: Self, bytes: usize) {
        part.events.iter().for_each(|event| self.push(event.shortened(bytes)));
        if let Some(reason) = &part.ignored {
            self.ignore(&part.ignored_about, reason);
        }
        self.omitted.count_triggers(part.omitted.triggers, part.omitted.worst);
        self.omitted.others += part.omitted.others;
        self.group = self.group.take().or(part.group);
    }

    /// Keeps only the events that fit into one journal entry, and returns their encoded bodies. If any triggers are
    /// omitted, one overflow alert is added to represent them. The overflow alert is resolved when the alert group
    /// resolves.
    pub fn encode(&mut self) -> Vec<Vec<u8>> {
        let mut bodies = encode_all(&self.events);
        let client = self.events.first().map_or("a webhook", |first| first.client);
        self.events.drain(bodies.len()..).for_each(|event| self.omitted.count(&event));
        let Omitted { triggers, worst, others } = std::mem::take(&mut self.omitted);
        let group = self.group.take();
        if others > 0 {
            self.ignore(
                &format!("{others} more"),
                "too many events in one request: if their alerts are still open, resolve them manually",
            );
        }
        let key = format!("left out: {}", group.as_ref().map_or("too many alerts", |alerts| &alerts.key));
        let order = group.as_ref().and_then(|alerts| alerts.order);
        let overflow_event = if triggers > 0 {
            let summary = format!(
                "{triggers} more alerts from {client} exceeded the per-request limit: check the alert source"
            );
            let event =
                NewEvent { summary, severity: worst, ..NewEvent::new(client, EventAction::Trigger, key) };
            Some(event.ordered(order).updating_title())
        } else {
            group.filter(|alerts| alerts.is_resolved).map(|_| NewEvent::implied_resolve(client, key, order))
        };
        bodies.extend(overflow_event.as_ref().map(NewEvent::encode));
        self.events.extend(overflow_event);
        bodies
    }
}

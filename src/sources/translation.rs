//! What a request means, and what becomes of the alerts that do not fit into one entry.

use pd_domain::event::change_event::ChangeReport;
use pd_domain::event::source_order::SourceOrder;
use pd_domain::event::{EventAction, Severity};

use super::event::{NewEvent, encode_all};

/// More would not fit into an entry, however short they are.
const EVENTS_MAX: usize = 2_500;

#[derive(Clone, PartialEq, Debug, Default)]
pub struct Translation {
    pub events: Vec<NewEvent>,
    pub change: Option<ChangeReport>,
    /// Why it, or a part of it, means nothing.
    pub ignored: Option<String>,
    /// What that is.
    pub ignored_about: String,
    pub(super) omitted: Omitted,
    pub(super) group: Option<Group>,
}

/// Events that are only counted.
#[derive(Clone, Copy, PartialEq, Debug, Default)]
pub(super) struct Omitted {
    /// With those of which nothing is known.
    triggers: u64,
    worst: Option<Severity>,
    others: u64,
}

/// Alerts that their sender reports together each time.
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
        let mut all = Self::default();
        events.into_iter().for_each(|event| all.push(event));
        all.or_ignored()
    }

    pub(super) fn ignored(why: impl Into<String>) -> Self {
        Self { ignored: Some(why.into()), ..Self::default() }
    }

    /// Says what is ignored.
    pub(super) fn about(self, what: impl Into<String>) -> Self {
        Self { ignored_about: what.into(), ..self }
    }

    /// So that a request without any event can be found, too.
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

    /// Notes that one more part of it means nothing. The first reason stays.
    pub(super) fn ignore(&mut self, about: &str, why: &str) {
        const ABOUT_BYTES_MAX: usize = 400;
        self.ignored.get_or_insert_with(|| why.to_owned());
        if self.ignored_about.len() < ABOUT_BYTES_MAX && !about.is_empty() {
            self.ignored_about.extend([if self.ignored_about.is_empty() { "" } else { "; " }, about]);
        }
    }

    /// Adds the next part of the same list, with events of about `bytes` each.
    pub(super) fn append(&mut self, part: Self, bytes: usize) {
        part.events.iter().for_each(|event| self.push(event.shortened(bytes)));
        if let Some(why) = &part.ignored {
            self.ignore(&part.ignored_about, why);
        }
        self.omitted.count_triggers(part.omitted.triggers, part.omitted.worst);
        self.omitted.others += part.omitted.others;
        self.group = self.group.take().or(part.group);
    }

    /// Leaves only the events that fit into one entry, and returns their bodies. One more alert stands for the triggers that
    /// are left out, until their group is over.
    pub fn encode(&mut self) -> Vec<Vec<u8>> {
        let mut bodies = encode_all(&self.events);
        let client = self.events.first().map_or("a webhook", |it| it.client);
        self.events.drain(bodies.len()..).for_each(|event| self.omitted.count(&event));
        let (Omitted { triggers, worst, others }, group) =
            (std::mem::take(&mut self.omitted), self.group.take());
        if others > 0 {
            self.ignore(
                &format!("{others} more"),
                "too many events in one request: if their alerts are still open, resolve them manually",
            );
        }
        let key = format!("left out: {}", group.as_ref().map_or("too many alerts", |it| &it.key));
        let order = group.as_ref().and_then(|it| it.order);
        let stand_in = if triggers > 0 {
            let summary = format!(
                "{triggers} more alerts from {client} exceeded the per-request limit: check the alert source"
            );
            let event =
                NewEvent { summary, severity: worst, ..NewEvent::new(client, EventAction::Trigger, key) };
            Some(event.ordered(order).updating_title())
        } else {
            group.filter(|it| it.is_resolved).map(|_| NewEvent::implied_resolve(client, key, order))
        };
        bodies.extend(stand_in.as_ref().map(NewEvent::encode));
        self.events.extend(stand_in);
        bodies
    }
}

//! Renders objects as stream events. Clients that use the same base URL share the rendered bytes.

use bytes::Bytes;
use pd_base::time::Timestamp;
use pd_domain::id::IncidentNumber;
use pd_domain::query::privacy::Viewer;
use pd_domain::state::State;
use pd_wire::rest::envelope::One;
use pd_wire::stream::Gone;
use serde::Serialize;

use super::changes::Changes;
use super::position::Position;
use crate::deps::Deps;
use crate::rest::links::Links;
use crate::rest::query::Query;
use crate::view::View;

/// Approximate size of a chunk in bytes.
pub(super) const CHUNK_BYTES: usize = 64 << 10;

/// Writes server-sent events.
#[derive(Debug, Default)]
pub(super) struct Frames {
    bytes: Vec<u8>,
    /// Whether the last event is still unterminated. An ID can only be added to an unterminated event.
    open: bool,
}

impl Frames {
    /// Adds an event. If `data` cannot be serialized, which should never happen, the event is skipped.
    pub(super) fn add(&mut self, name: &str, data: &impl Serialize) {
        self.end();
        let start = self.bytes.len();
        self.bytes.extend_from_slice(b"event: ");
        self.bytes.extend_from_slice(name.as_bytes());
        self.bytes.extend_from_slice(b"\ndata: ");
        match serde_json::to_writer(&mut self.bytes, data) {
            Ok(()) => {
                self.bytes.push(b'\n');
                self.open = true;
            }
            Err(error) => {
                tracing::error!(%error, "failed to serialize stream event");
                self.bytes.truncate(start);
            }
        }
    }

    /// Terminates the last event and gives it the ID `at`, which tells the client that everything up to that
    /// position has been sent.
    pub(super) fn end_at(&mut self, at: Position) {
        if self.open {
            self.bytes.extend_from_slice(format!("id: {at}\n").as_bytes());
        }
        self.end();
    }

    fn end(&mut self) {
        if std::mem::take(&mut self.open) {
            self.bytes.push(b'\n');
        }
    }

    /// Returns the number of buffered bytes.
    pub(super) fn len(&self) -> usize {
        self.bytes.len()
    }

    /// Takes the buffered bytes. The last event may continue in the next chunk.
    pub(super) fn take(&mut self) -> Bytes {
        std::mem::take(&mut self.bytes).into()
    }

    /// Terminates the last event and returns the remaining bytes.
    pub(super) fn finish(mut self) -> Bytes {
        self.end();
        self.take()
    }
}

pub(super) fn single_event(name: &str, data: &impl Serialize) -> Bytes {
    let mut frames = Frames::default();
    frames.add(name, data);
    frames.finish()
}

/// An object to send.
#[derive(Clone, Copy, Debug)]
pub(super) enum Item {
    Incident(IncidentNumber),
    Archived(IncidentNumber),
    Entry(IncidentNumber, u32),
}

/// Returns the items to send. Incidents come first, so that log entries only refer to incidents that the client
/// already knows.
pub(super) fn items(changes: &Changes) -> impl Iterator<Item = Item> {
    let incidents = changes.incidents.iter().map(|number| Item::Incident(*number));
    let entries = changes.entries.iter().map(|(_, number, index)| Item::Entry(*number, *index));
    incidents.chain(entries).chain(changes.archived.iter().map(|number| Item::Archived(*number)))
}

/// Returns the initial data for a new client: all open incidents, including held ones, and the newest log entries
/// across all incidents.
pub(super) fn initial_changes(state: &State, entries_max: usize) -> Changes {
    let open = state.incidents.values().filter(|incident| incident.is_open());
    let mut initial =
        Changes { incidents: open.map(|incident| incident.number).collect(), ..Changes::default() };
    for incident in state.incidents.values() {
        let full = initial.entries.len() >= entries_max;
        let oldest = initial.entries.first().map_or(Timestamp::MIN, |(at, ..)| *at);
        if full && incident.updated_at < oldest {
            continue;
        }
        for (index, entry) in incident.log_entries().rev().take(entries_max) {
            initial.entries.insert((entry.at, incident.number, index));
            if initial.entries.len() > entries_max {
                initial.entries.pop_first();
            }
        }
    }
    initial
}

/// Renders objects from a single state as stream events, using the links for one base URL.
pub(super) struct EventRenderer<'a>(View<'a>);

impl<'a> EventRenderer<'a> {
    /// Creates a renderer, or returns `None` if the installation is not set up yet.
    pub(super) fn new(deps: &'a Deps, state: &'a State, links: &'a Links, query: &'a Query) -> Option<Self> {
        View::new(deps, state, links, query, Viewer::anonymous()).map(Self)
    }

    pub(super) fn view(&self) -> &View<'a> {
        &self.0
    }

    /// Adds an event for this item, if the item still exists.
    pub(super) fn add(&self, frames: &mut Frames, item: Item) {
        let view = self.view();
        match item {
            Item::Incident(number) => {
                if let Some(incident) = view.state.incidents.get(&number) {
                    frames.add("incident", &One(view.incident(incident)));
                }
            }
            Item::Entry(number, index) => {
                let Some(incident) = view.state.incidents.get(&number) else { return };
                if let Some(entry) = incident.log_entry(index) {
                    frames.add("log_entry", &One(view.log_entry(incident, index, entry)));
                }
            }
            Item::Archived(number) => {
                let id = view.incident_id(number);
                frames.add("incident_gone", &Gone { id, incident_number: number.get() });
            }
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn only_the_last_event_in_a_batch_has_an_id() {
        let mut frames = Frames::default();
        frames.add("a", &1);
        frames.add("b", &"x\ny");
        let first = frames.take();
        frames.end_at(Position { epoch: 0, next_slot: 7 });
        let text = String::from_utf8([first, frames.finish()].concat()).unwrap();
        assert_eq!(text, "event: a\ndata: 1\n\nevent: b\ndata: \"x\\ny\"\nid: 0-7\n\n");
        let mut nothing = Frames::default();
        nothing.end_at(Position::default());
        assert!(nothing.finish().is_empty());
    }
}

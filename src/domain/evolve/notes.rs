//! Applies facts about notes, links and ratings. These are stored only in the incident's timeline.

use std::sync::Arc;

use pd_base::time::Timestamp;

use super::index_keys::change;
use super::timeline::{replace, write};
use crate::access::actor::Agent;
use crate::id::{IncidentNumber, UserId};
use crate::incident::LogEntryKind;
use crate::incident::action::LastActor;
use crate::state::State;

pub(super) fn rate(state: &mut State, number: IncidentNumber, user: UserId, worth_it: bool, at: Timestamp) {
    change(state, number, at, |incident| {
        write(incident, at, Agent::User(user), LogEntryKind::Rated { worth_it });
    });
}

pub(super) fn add(state: &mut State, number: IncidentNumber, by: Agent, content: &Arc<str>, at: Timestamp) {
    change(state, number, at, |incident| {
        write(incident, at, by, LogEntryKind::Annotated { content: content.clone(), edited: None });
    });
}

pub(super) fn edit(
    state: &mut State,
    number: IncidentNumber,
    entry: u32,
    by: Agent,
    content: &Arc<str>,
    at: Timestamp,
) {
    change(state, number, at, |incident| {
        let edited = Some(LastActor { by, at });
        replace(incident, entry, LogEntryKind::Annotated { content: content.clone(), edited });
    });
}

pub(super) fn delete(state: &mut State, number: IncidentNumber, entry: u32, by: Agent, at: Timestamp) {
    change(state, number, at, |incident| {
        replace(incident, entry, LogEntryKind::NoteDeleted { deleted: LastActor { by, at } });
    });
}

pub(super) fn add_link(
    state: &mut State,
    number: IncidentNumber,
    by: Agent,
    href: &Arc<str>,
    text: &Arc<str>,
    at: Timestamp,
) {
    change(state, number, at, |incident| {
        write(incident, at, by, LogEntryKind::Linked { href: href.clone(), text: text.clone() });
    });
}

pub(super) fn remove_link(state: &mut State, number: IncidentNumber, entry: u32, by: Agent, at: Timestamp) {
    change(state, number, at, |incident| {
        replace(incident, entry, LogEntryKind::LinkRemoved { removed: LastActor { by, at } });
    });
}

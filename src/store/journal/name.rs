//! The names of journals, and what they say.

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

const INCIDENTS: &str = "incidents";
const NOTIFY: &str = "notify";
const DOOR_INDEX: &str = "door/index";

/// What an installation keeps in a store of journals. One store may have several roles.
#[derive(Clone, Copy, PartialEq, Eq, Debug, strum::IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub enum StoreRole {
    Doors,
    Incidents,
    Notify,
}

/// Which of a door's journals.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DoorJournal {
    Events,
    Commands,
}

/// Name of a journal, such as `incidents`, `notify`, `door/index` or `door/<process>/events`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct JournalName(Arc<str>);

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("`{0}` is not a valid journal name: expected 1 to 100 characters (a-z, 0-9, `-` and `/`)")]
pub struct InvalidJournalName(String);

impl JournalName {
    pub fn incidents() -> Self {
        Self(Arc::from(INCIDENTS))
    }

    pub fn notify() -> Self {
        Self(Arc::from(NOTIFY))
    }

    /// Where processes register the doors that they open.
    pub fn door_index() -> Self {
        Self(Arc::from(DOOR_INDEX))
    }

    pub fn door_events(door: Uuid) -> Self {
        Self(Arc::from(format!("door/{}/events", door.simple())))
    }

    pub fn door_commands(door: Uuid) -> Self {
        Self(Arc::from(format!("door/{}/commands", door.simple())))
    }

    /// Holds the marker of a store that was moved.
    pub fn moved() -> Self {
        Self(Arc::from("moved"))
    }

    /// Holds the marker of a store that is being filled.
    pub fn copying() -> Self {
        Self(Arc::from("copying"))
    }

    pub fn is_door_index(&self) -> bool {
        self.as_str() == DOOR_INDEX
    }

    /// The door that writes it, and which of its journals it is; `None` if it is no door's.
    pub fn door(&self) -> Option<(Uuid, DoorJournal)> {
        let (door, journal) = self.0.strip_prefix("door/")?.split_once('/')?;
        let journal = match journal {
            "events" => DoorJournal::Events,
            "commands" => DoorJournal::Commands,
            _ => return None,
        };
        Some((door.parse().ok()?, journal))
    }

    /// The store that it is in; `None` if it is in no particular one, such as a marker.
    pub fn role(&self) -> Option<StoreRole> {
        match self.as_str() {
            INCIDENTS => Some(StoreRole::Incidents),
            NOTIFY => Some(StoreRole::Notify),
            other => other.starts_with("door/").then_some(StoreRole::Doors),
        }
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for JournalName {
    type Err = InvalidJournalName;

    fn from_str(text: &str) -> Result<Self, InvalidJournalName> {
        let valid = (1..=100).contains(&text.len())
            && text.bytes().all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-' || b == b'/');
        if valid { Ok(Self(Arc::from(text))) } else { Err(InvalidJournalName(text.to_owned())) }
    }
}

impl TryFrom<String> for JournalName {
    type Error = InvalidJournalName;

    fn try_from(text: String) -> Result<Self, InvalidJournalName> {
        text.parse()
    }
}

impl From<JournalName> for String {
    fn from(name: JournalName) -> Self {
        name.0.as_ref().to_owned()
    }
}

impl fmt::Display for JournalName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for JournalName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

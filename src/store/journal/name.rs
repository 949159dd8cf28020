//! Journal names and their structure.

use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

const INCIDENTS: &str = "incidents";
const NOTIFY: &str = "notify";
const INTAKE_INDEX: &str = "door/index";

/// Identifies a group of journals that a store can hold. One store may have several roles.
#[derive(Clone, Copy, PartialEq, Eq, Debug, strum::IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub enum StoreRole {
    Doors,
    Incidents,
    Notify,
}

/// One of the two journals that each intake has.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum IntakeJournal {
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

    /// The journal in which processes register the intakes that they open.
    pub fn intake_index() -> Self {
        Self(Arc::from(INTAKE_INDEX))
    }

    pub fn intake_events(intake: Uuid) -> Self {
        Self(Arc::from(format!("door/{}/events", intake.simple())))
    }

    pub fn intake_commands(intake: Uuid) -> Self {
        Self(Arc::from(format!("door/{}/commands", intake.simple())))
    }

    /// The journal that marks a store as having been moved elsewhere.
    pub fn moved() -> Self {
        Self(Arc::from("moved"))
    }

    /// The journal that marks a store as the target of a copy.
    pub fn copying() -> Self {
        Self(Arc::from("copying"))
    }

    pub fn is_intake_index(&self) -> bool {
        self.as_str() == INTAKE_INDEX
    }

    /// Returns the ID of the intake that writes this journal, together with the journal's kind, or `None` if this
    /// is not an intake journal.
    pub fn intake(&self) -> Option<(Uuid, IntakeJournal)> {
        let (intake, journal) = self.0.strip_prefix("door/")?.split_once('/')?;
        let journal = match journal {
            "events" => IntakeJournal::Events,
            "commands" => IntakeJournal::Commands,
            _ => return None,
        };
        Some((intake.parse().ok()?, journal))
    }

    /// Returns the role of the store that holds this journal, or `None` for a journal that any store may hold, such
    /// as a marker.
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

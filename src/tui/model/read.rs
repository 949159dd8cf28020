//! Converts references and timestamps in API responses to the model's types.

use pd_base::time::Timestamp;
use pd_wire::rest::reference as wire;

use crate::text::clean;

/// Returns `text` with control characters replaced, or `None` if it is missing or empty.
pub(crate) fn non_empty(text: Option<&str>) -> Option<String> {
    text.filter(|text| !text.is_empty()).map(clean)
}

pub(crate) fn time(iso: Option<&str>) -> Option<Timestamp> {
    Timestamp::parse(iso?)
}

/// An object's ID and name, free of control characters.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct Reference {
    pub id: String,
    pub name: String,
}

impl Reference {
    pub fn of(reference: &wire::Reference) -> Self {
        Self { id: clean(&reference.id), name: clean(reference.name()) }
    }

    /// Creates a reference with the given name, falling back to the object's summary if the name is empty.
    pub fn named(head: &wire::Reference, name: &str) -> Self {
        Self { id: clean(&head.id), name: clean(if name.is_empty() { head.name() } else { name }) }
    }
}

/// Joins the names with commas: `ann, bob`.
pub fn names(references: &[Reference]) -> String {
    references.iter().map(|reference| reference.name.as_str()).collect::<Vec<_>>().join(", ")
}

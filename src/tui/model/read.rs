//! References and times of responses, as the model holds them.

use pd_base::time::Timestamp;
use pd_wire::rest::reference as wire;

use crate::text::clean;

/// Without control characters; `None` if it is missing or empty.
pub(crate) fn non_empty(text: Option<&str>) -> Option<String> {
    text.filter(|text| !text.is_empty()).map(clean)
}

pub(crate) fn time(iso: Option<&str>) -> Option<Timestamp> {
    Timestamp::parse(iso?)
}

/// A reference by id and name, without control characters.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct Reference {
    pub id: String,
    pub name: String,
}

impl Reference {
    pub fn of(reference: &wire::Reference) -> Self {
        Self { id: clean(&reference.id), name: clean(reference.name()) }
    }

    /// An object by its name, or else by its summary.
    pub fn named(head: &wire::Reference, name: &str) -> Self {
        Self { id: clean(&head.id), name: clean(if name.is_empty() { head.name() } else { name }) }
    }
}

/// `ann, bob`
pub fn names(all: &[Reference]) -> String {
    all.iter().map(|it| it.name.as_str()).collect::<Vec<_>>().join(", ")
}

//! Lenient reading of API responses: missing values are empty, and control characters are replaced.

use pd_base::time::Timestamp;
use serde_json::Value;

use crate::text::clean;

/// A text; empty if it is missing.
pub fn text(value: &Value) -> String {
    value.as_str().map(clean).unwrap_or_default()
}

/// The name of an object, or else its summary.
pub fn name(object: &Value) -> String {
    non_empty(&object["name"]).unwrap_or_else(|| text(&object["summary"]))
}

/// A text; `None` if it is missing or empty.
pub fn non_empty(value: &Value) -> Option<String> {
    value.as_str().filter(|text| !text.is_empty()).map(clean)
}

pub fn time(value: &Value) -> Option<Timestamp> {
    Timestamp::parse(value.as_str()?)
}

/// The items of a list; empty if it is not one.
pub fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

/// A reference by id and name.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub struct Reference {
    pub id: String,
    pub name: String,
}

impl Reference {
    pub fn of(value: &Value) -> Self {
        Self { id: text(&value["id"]), name: text(&value["summary"]) }
    }

    /// `None` if the reference is null.
    pub fn optional(value: &Value) -> Option<Self> {
        value["id"].is_string().then(|| Self::of(value))
    }
}

/// `ann, bob`
pub fn names(all: &[Reference]) -> String {
    all.iter().map(|it| it.name.as_str()).collect::<Vec<_>>().join(", ")
}

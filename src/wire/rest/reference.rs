//! References between objects, and objects that are embedded in place of references.

use std::ops::Deref;

use pd_base::kind::Kind;
use schemars::JsonSchema;
use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;

use crate::tolerant;

/// The names of the JSON fields of a [`Reference`].
pub(crate) const HEAD: [&str; 5] = ["id", "type", "summary", "self", "html_url"];

/// A reference to another object, whose `type` ends in `_reference`. Full objects contain the same fields.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Reference {
    pub id: String,
    #[serde(rename = "type")]
    pub kind: String,
    /// A short, human-readable description of the object, usually its name.
    pub summary: Option<String>,
    #[serde(rename = "self")]
    pub self_url: Option<String>,
    pub html_url: Option<String>,
}

impl Reference {
    /// Returns the summary, or an empty string if there is none.
    pub fn name(&self) -> &str {
        self.summary.as_deref().unwrap_or_default()
    }
}

/// An object of unknown kind, reduced to the fields that can hold its name.
#[derive(Clone, PartialEq, Eq, Debug, Default, Deserialize)]
#[serde(default)]
pub struct AnyObject {
    #[serde(flatten)]
    pub head: Reference,
    pub name: Option<String>,
    pub label: Option<String>,
    pub description: Option<String>,
    pub email: Option<String>,
}

impl AnyObject {
    /// Returns the name, falling back to the label (for API tokens) or the description (for maintenance windows).
    pub fn display_name(&self) -> Option<&str> {
        self.name.as_deref().or(self.label.as_deref()).or(self.description.as_deref())
    }
}

/// A reference, or the full object if requested with `include[]`.
#[derive(Clone, PartialEq, Debug, Serialize, JsonSchema)]
#[serde(untagged)]
#[schemars(rename = "Linked{T}")]
pub enum Linked<T> {
    Object(Box<T>),
    Reference(Reference),
}

impl<T> Linked<T> {
    pub fn object(&self) -> Option<&T> {
        match self {
            Self::Object(object) => Some(object),
            Self::Reference(_) => None,
        }
    }
}

impl<T> Default for Linked<T> {
    fn default() -> Self {
        Self::Reference(Reference::default())
    }
}

impl<T: AsRef<Reference>> Deref for Linked<T> {
    type Target = Reference;

    fn deref(&self) -> &Reference {
        match self {
            Self::Object(object) => T::as_ref(object),
            Self::Reference(reference) => reference,
        }
    }
}

impl<'de, T: DeserializeOwned> Deserialize<'de> for Linked<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let json = Value::deserialize(deserializer)?;
        let linked = if is_reference(&json) {
            tolerant::read(&json).map(Self::Reference)
        } else {
            tolerant::read(&json).map(Self::Object)
        };
        linked.map_err(D::Error::custom)
    }
}

/// Whether `json` has only the fields of a reference. Checking `type` for a `_reference` suffix would not work: in
/// a notification rule, the reference to the contact method has no such suffix.
pub(super) fn is_reference(json: &Value) -> bool {
    json.as_object().into_iter().flatten().all(|(field, _)| HEAD.contains(&field.as_str()))
}

/// Implements `AsRef<Reference>` for types with a `head` field, so that [`Linked`] can dereference to that field.
macro_rules! headed {
    ($($type:ty),+ $(,)?) => {$(
        impl AsRef<$crate::rest::reference::Reference> for $type {
            fn as_ref(&self) -> &$crate::rest::reference::Reference { &self.head }
        }
    )+};
}
pub(crate) use headed;

/// A reference in a request. Only `id` is used. `type` may be given with or without the `_reference` suffix.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "ReferenceById")]
pub struct ReferenceInput {
    pub id: String,
    #[serde(rename = "type", default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<String>,
}

impl ReferenceInput {
    pub fn incident(id: impl Into<String>) -> Self {
        Self { id: id.into(), kind: Some("incident_reference".to_owned()) }
    }

    pub fn new(kind: Kind, id: impl Into<String>) -> Self {
        Self { id: id.into(), kind: Some(format!("{}_reference", kind.names().singular)) }
    }
}

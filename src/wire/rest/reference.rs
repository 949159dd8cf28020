//! References between objects, and objects that are embedded in place of references.

use pd_base::kind::Kind;
use serde::{Deserialize, Serialize};

/// The fields that every object begins with. On their own they are a reference, whose type ends in `_reference`.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Reference {
    pub id: String,
    #[serde(rename = "type", default)]
    pub kind: String,
    /// Its name.
    #[serde(default)]
    pub summary: Option<String>,
    #[serde(rename = "self", default)]
    pub self_url: Option<String>,
    #[serde(default)]
    pub html_url: Option<String>,
}

/// A reference, or with `include[]` the object itself.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Linked<T> {
    Object(Box<T>),
    Reference(Reference),
}

impl<T: AsRef<Reference>> Linked<T> {
    pub fn reference(&self) -> &Reference {
        match self {
            Self::Object(object) => object.as_ref().as_ref(),
            Self::Reference(reference) => reference,
        }
    }
}

/// Lets [`Linked::reference`] see the head of an object.
macro_rules! headed {
    ($($type:ty),+ $(,)?) => {$(
        impl AsRef<$crate::rest::reference::Reference> for $type {
            fn as_ref(&self) -> &$crate::rest::reference::Reference { &self.head }
        }
    )+};
}
pub(crate) use headed;

/// A reference in a request: only its id is used. The type may be `X` or `X_reference`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct ReferenceInput {
    pub id: String,
    #[serde(rename = "type", default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<String>,
}

impl ReferenceInput {
    pub fn new(kind: Kind, id: impl Into<String>) -> Self {
        Self { id: id.into(), kind: Some(format!("{}_reference", kind.names().singular)) }
    }
}

//! Notes on incidents.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::envelope::named;
use super::reference::Reference;

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Note {
    pub id: String,
    /// The author of the note.
    pub user: Reference,
    pub channel: NoteChannel,
    pub content: String,
    pub created_at: String,
}

named! { Note: "note", "notes"; }

#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct NoteChannel {
    pub summary: String,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, JsonSchema)]
pub struct NoteCreate {
    pub content: String,
}

named! { NoteCreate: "note", "notes"; }

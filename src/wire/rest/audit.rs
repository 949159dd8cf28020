//! The audit log: who changed what in the configuration.

use serde::{Deserialize, Serialize};

use super::envelope::named;
use super::reference::Reference;

/// A page of the audit log, the newest record first.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Records {
    pub records: Vec<Record>,
    pub limit: u32,
    /// The `cursor` for older records; null: there are none.
    pub next_cursor: Option<String>,
}

/// A change of one object.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Record {
    pub id: String,
    pub execution_time: String,
    /// Who made the change; the account if no user is known.
    pub actors: Vec<Reference>,
    pub method: Method,
    pub root_resource: Reference,
    /// `create`, `update` or `delete`.
    pub action: String,
    pub details: Details,
}

named! { Record: "record", "records"; }

/// How the caller was authenticated.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Method {
    /// `api_token`, or `none` on the server's own machine.
    #[serde(rename = "type")]
    pub kind: String,
    /// The token's label.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
}

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Details {
    pub resource: Reference,
    pub fields: Vec<Field>,
}

/// A changed field; a value that did not or does not exist is omitted.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Field {
    pub name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub before_value: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
}

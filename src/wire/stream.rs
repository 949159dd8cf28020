//! `GET /stream`: live changes as server-sent events; an addition of `pd`.
//!
//! A connection starts with [`Hello`]. Unless it resumes an earlier one, the current state follows (one event per open
//! incident), then `synced`, then changes. Each event is complete and replaces what was known under its id. An event's
//! `id` confirms that everything up to there was sent; send it as `Last-Event-ID` to resume.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The first event of a connection: `hello`.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Hello {
    pub version: String,
    /// The node that answers.
    pub node: String,
    /// The server's clock, ISO 8601.
    pub at: String,
    /// Whether only changes since `Last-Event-ID` follow; otherwise discard what is known, since everything is sent
    /// again.
    pub resumed: bool,
    /// The token's user, as in `GET /users/me`; none for a token of the account.
    #[serde(default)]
    pub user: Option<Value>,
    /// Whether the token may change incidents.
    #[serde(default)]
    pub may_act: bool,
}

impl Hello {
    pub fn user_id(&self) -> Option<&str> {
        self.user.as_ref()?.get("id")?.as_str()
    }
}

/// `incident_gone`: the incident was archived.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Gone {
    pub id: String,
    pub incident_number: u64,
}

/// `traffic`.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Traffic {
    /// Events accepted in each of the last 60 minutes, the newest last.
    pub events: Vec<u64>,
}

/// A stream of server-sent events, as described in `docs/reference/change-stream.md`.
#[derive(Clone, Debug, JsonSchema)]
#[schemars(inline, extend("contentMediaType" = "text/event-stream"))]
pub struct EventStream(pub String);

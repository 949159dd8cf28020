//! `GET /stream`, which streams changes as server-sent events. This is a `pd` extension to the PagerDuty API.
//!
//! A connection starts with [`Hello`]. If the client is not resuming an earlier connection, the server then sends
//! the current state (one event per open incident). `synced` comes next, followed by live changes.
//!
//! Each event is self-contained and replaces the client's copy of the object with the same ID. An event's SSE `id`
//! is a checkpoint: everything up to that point has been sent. To resume, a client passes that `id` as
//! `Last-Event-ID`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// The `hello` event, which is the first event on every connection.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Hello {
    pub version: String,
    /// The name of the node that serves the stream.
    pub node: String,
    /// The current time on the server's clock, in ISO 8601 format.
    pub at: String,
    /// Whether the stream was resumed, so that only the changes since `Last-Event-ID` follow. Otherwise, the full
    /// state is sent again and the client must discard its copy.
    pub resumed: bool,
    /// The token's user, as returned by `GET /users/me`, or `None` for an account token.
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

/// The `incident_gone` event, sent when an incident is archived.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Gone {
    pub id: String,
    pub incident_number: u64,
}

/// The `traffic` event, which reports recent event volume.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Traffic {
    /// The number of events accepted in each of the last 60 minutes, oldest first.
    pub events: Vec<u64>,
}

/// A stream of server-sent events, as described in `docs/reference/change-stream.md`.
#[derive(Clone, Debug, JsonSchema)]
#[schemars(inline, extend("contentMediaType" = "text/event-stream"))]
pub struct EventStream(pub String);

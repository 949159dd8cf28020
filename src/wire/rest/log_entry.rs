//! Log entries: the timeline of an incident.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::envelope::named;
use super::incident::Incident;
use super::reference::{Linked, Reference, headed};
use super::service::Service;
use super::user::User;

/// An entry of the timeline. The type is `trigger_log_entry` and so on; the summary says what happened, and why.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct LogEntry {
    #[serde(flatten)]
    pub head: Reference,
    pub created_at: String,
    /// Who did it.
    pub agent: Linked<User>,
    pub channel: LogChannel,
    pub incident: Linked<Incident>,
    pub service: Linked<Service>,
    pub teams: Vec<Reference>,
    pub contexts: Vec<Value>,
    /// Strings only.
    pub event_details: BTreeMap<String, String>,
    /// The note (annotate), or the resolution.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
    /// The new assignees (assign, escalate).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub assignees: Option<Vec<Reference>>,
    /// The recipient (notify).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub user: Option<Reference>,
    /// An addition of `pd`: the entry stands for several equal ones.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub repeats: Option<Repeats>,
}

named! { LogEntry: "log_entry", "log_entries"; }
headed!(LogEntry);

/// What caused the entry.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct LogChannel {
    /// `api`, `auto`, `timeout`, `note`, …
    #[serde(rename = "type")]
    pub kind: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub summary: Option<String>,
    /// The event's details (trigger).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub details: Option<Value>,
    /// The message (notify).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub notification: Option<Notification>,
}

/// The result of a message.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Notification {
    /// `email`, `webhook`, `console`, …
    #[serde(rename = "type")]
    pub kind: String,
    /// `success`, `failed`, `unknown` or `cancelled`.
    pub status: String,
    /// The provider's receipt, or why it failed.
    pub detail: Option<String>,
}

/// A message of a page, in the list of all.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct ListedNotification {
    /// That of its log entry.
    pub id: String,
    /// `sms_notification`, `email_notification`, …
    #[serde(rename = "type")]
    pub kind: String,
    /// When its outcome was known.
    pub started_at: String,
    /// Of its contact method as that is now; empty if it was deleted.
    pub address: String,
    pub user: Linked<User>,
    /// As in [`Notification`].
    pub status: String,
}

named! { ListedNotification: "notification", "notifications"; }

/// How often the same happened.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Repeats {
    pub count: u64,
    /// The last time; `created_at` is the first.
    pub last_at: String,
}

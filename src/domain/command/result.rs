//! The result of a command: what it produced, or why it was rejected.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::id::{IncidentNumber, ObjectId};
use crate::incident::action::UndoResult;
use crate::notification::reply::ReplyResult;
use crate::object::validation::Errors;

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CommandResult {
    Done(CommandOutput),
    /// Nothing was changed.
    Rejected(Rejection),
}

/// What a command created or changed.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CommandOutput {
    /// A configuration object was created.
    Object(ObjectId),
    Incident(IncidentNumber),
    /// A new note, with the index of its log entry.
    Note(IncidentNumber, u32),
    /// A new link or status update, with the index of its log entry.
    Entry(IncidentNumber, u32),
    Undone(Box<UndoResult>),
    Answered(Box<ReplyResult>),
    /// A new cover request, with its number.
    Cover(u32),
    Changed,
    /// The state already matched the request.
    Unchanged,
}

/// Why a command was rejected.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, thiserror::Error)]
#[serde(rename_all = "snake_case")]
pub enum Rejection {
    #[error("{what} {id} not found")]
    NotFound {
        /// The kind of object, such as `user` or `service`.
        what: Arc<str>,
        /// The ID as it appeared in the request.
        id: Arc<str>,
    },
    /// The request is invalid. Each error describes what is wrong and what would be valid.
    #[error("{}", errors.join("; "))]
    Invalid {
        /// Never empty.
        errors: Vec<String>,
    },
    #[error("incident #{number} is already resolved")]
    AlreadyResolved { number: IncidentNumber },
    /// The incident has already been merged, but into a different incident than the requested target.
    #[error("incident #{number} has already been merged into incident #{into}")]
    AlreadyMerged { number: IncidentNumber, into: IncidentNumber },
    /// Like `Invalid`, but for a snooze.
    #[error("{}", errors.join("; "))]
    InvalidSnooze {
        /// Never empty.
        errors: Vec<String>,
    },
    /// The command requires an acting user, but does not identify one.
    #[error("{reason}")]
    NoRequester {
        /// An error message that says which action requires a user and how to specify one.
        reason: Arc<str>,
    },
    /// There is nothing to undo, or the last action cannot be undone.
    #[error("{reason}")]
    CannotUndo { reason: Arc<str> },
    /// The object cannot be deleted because it is in use.
    #[error("{}", errors.join("; "))]
    InUse {
        /// Descriptions of the objects that use it.
        errors: Vec<String>,
    },
    /// The actor lacks a permission in a team. Since format 8.
    #[error("{reason}")]
    Denied { reason: Arc<str> },
    #[error("this installation is already set up")]
    AlreadyFounded,
    /// Deciding the command failed because of a bug, and the command has been quarantined.
    #[error("the command failed because of a bug in pd: {reason}")]
    Quarantined { reason: Arc<str> },
}

impl Errors {
    pub(crate) fn into_invalid(self) -> Result<(), Rejection> {
        self.into_result().map_err(|errors| Rejection::Invalid { errors })
    }

    pub(crate) fn into_in_use(self) -> Result<(), Rejection> {
        self.into_result().map_err(|errors| Rejection::InUse { errors })
    }
}

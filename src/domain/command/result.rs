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
    /// A new request for cover.
    Cover(u32),
    Changed,
    /// Everything was as requested already.
    Unchanged,
}

/// Why a command was rejected.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize, thiserror::Error)]
#[serde(rename_all = "snake_case")]
pub enum Rejection {
    #[error("{what} {id} not found")]
    NotFound {
        /// `user`, `service`, …
        what: Arc<str>,
        /// As requested.
        id: Arc<str>,
    },
    /// The request is invalid. Each error says what is wrong, and what is valid.
    #[error("{}", errors.join("; "))]
    Invalid {
        /// At least one.
        errors: Vec<String>,
    },
    #[error("incident #{number} is already resolved")]
    AlreadyResolved { number: IncidentNumber },
    /// The incident is merged into another one than requested.
    #[error("incident #{number} has already been merged into incident #{into}")]
    AlreadyMerged { number: IncidentNumber, into: IncidentNumber },
    /// As `Invalid`, for a snooze.
    #[error("{}", errors.join("; "))]
    InvalidSnooze {
        /// At least one.
        errors: Vec<String>,
    },
    /// The command does not say as which user it is requested.
    #[error("{reason}")]
    NoRequester {
        /// What needs a user, and how to name one.
        reason: Arc<str>,
    },
    /// There is nothing to undo, or it cannot be undone.
    #[error("{reason}")]
    CannotUndo { reason: Arc<str> },
    /// It cannot be deleted while something uses it.
    #[error("{}", errors.join("; "))]
    InUse {
        /// What uses it.
        errors: Vec<String>,
    },
    #[error("this installation is already set up")]
    AlreadyFounded,
    /// A defect made the decision fail; the command is in quarantine.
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

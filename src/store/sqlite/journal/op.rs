//! The operations that are sent to the writer, and their results.

use tokio::sync::oneshot;

use super::batch::{Batch, OpError};
use super::error::stopped;
use crate::journal::{Error, FailureKind};

/// The channel for an operation's result. The operation is applied even if the receiver has been dropped.
pub(super) type Reply<T> = oneshot::Sender<Result<T, Error>>;

pub(super) enum Op {
    Write(Write),
    /// Checkpoints the rest of the WAL between two transactions, so that the next transaction resets it.
    FinishCheckpoint(Reply<()>),
}

/// An operation that shares a transaction with others.
pub(super) struct Write {
    /// Approximate number of bytes that the operation adds to the transaction.
    pub(super) bytes: usize,
    pub(super) apply: Apply,
}

/// Applies the operation, unless the transaction has already failed. The second argument holds the transaction's
/// status. If the operation hits an error that fails the whole transaction, it stores the error there.
type Apply = Box<dyn FnOnce(&mut Batch<'_>, &mut Result<(), rusqlite::Error>) -> Responder + Send>;

/// Sends an operation's result to its caller, given the result of the transaction.
pub(super) type Responder = Box<dyn FnOnce(&Result<(), Error>)>;

impl Write {
    pub(super) fn new<T: Send + 'static>(
        bytes: usize,
        reply: Reply<T>,
        decide: impl FnOnce(&mut Batch<'_>) -> Result<T, OpError> + Send + 'static,
    ) -> Self {
        let apply: Apply = Box::new(move |batch, status| {
            // If the transaction has failed, the caller gets the transaction's error instead of this result.
            let result = if status.is_err() {
                Err(stopped(FailureKind::NotDone))
            } else {
                decide(batch).map_err(|error| match error {
                    OpError::Rejected(error) => error,
                    OpError::Failed(error) => {
                        *status = Err(error);
                        stopped(FailureKind::NotDone)
                    }
                })
            };
            Box::new(move |committed| drop(reply.send(committed.clone().and(result))))
        });
        Self { bytes, apply }
    }
}

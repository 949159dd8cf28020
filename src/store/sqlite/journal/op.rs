//! The operations of the writer, and their results.

use tokio::sync::oneshot;

use super::batch::{Batch, OpError};
use super::error::stopped;
use crate::journal::{Error, FailureKind};

/// Where a result goes. If nobody waits for it any more, the operation is done all the same.
pub(super) type Reply<T> = oneshot::Sender<Result<T, Error>>;

pub(super) enum Op {
    Write(Write),
    /// Between two transactions, writes the rest of the log back, so that the next transaction restarts it.
    FinishCheckpoint(Reply<()>),
}

/// An operation that shares a transaction with others.
pub(super) struct Write {
    /// Approximate number of bytes that it adds to the transaction.
    pub(super) bytes: usize,
    pub(super) apply: Apply,
}

/// Does it, unless the transaction has failed already. An error that fails the whole transaction is put there.
type Apply = Box<dyn FnOnce(&mut Batch<'_>, &mut Result<(), rusqlite::Error>) -> Responder + Send>;

/// Sends the result of an operation, given that of its transaction.
pub(super) type Responder = Box<dyn FnOnce(&Result<(), Error>)>;

impl Write {
    pub(super) fn new<T: Send + 'static>(
        bytes: usize,
        reply: Reply<T>,
        decide: impl FnOnce(&mut Batch<'_>) -> Result<T, OpError> + Send + 'static,
    ) -> Self {
        let apply: Apply = Box::new(move |batch, filled| {
            // If the transaction has failed, the caller gets its error, whatever is returned here.
            let result = if filled.is_err() {
                Err(stopped(FailureKind::NotDone))
            } else {
                decide(batch).map_err(|error| match error {
                    OpError::Rejected(error) => error,
                    OpError::Failed(error) => {
                        *filled = Err(error);
                        stopped(FailureKind::NotDone)
                    }
                })
            };
            Box::new(move |committed| drop(reply.send(committed.clone().and(result))))
        });
        Self { bytes, apply }
    }
}

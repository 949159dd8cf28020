//! Runs moves between stores through the library. The PostgreSQL and Cassandra tiers include this file too.

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::Poll;

use pd_base::config::Stores;
use pd_server::offline::{self, Error, MoveRequest, MoveSummary, Progress};

pub(crate) fn new_move(from: &Stores, to: &Stores, data: &Path) -> MoveRequest {
    MoveRequest { from: from.clone(), to: to.clone(), data: data.to_owned(), force: false }
}

pub(crate) async fn run(of: &MoveRequest) -> Result<MoveSummary, Error> {
    offline::copy(of, &|_| ()).await
}

/// Runs a move, and cancels it once its progress satisfies `at`. Returns the result if the move ended before that.
pub(crate) async fn run_until(
    of: &MoveRequest,
    at: impl Fn(Progress) -> bool + Send + Sync,
) -> Option<Result<MoveSummary, Error>> {
    let reached = AtomicBool::new(false);
    let report = |progress| {
        if at(progress) {
            reached.store(true, Ordering::SeqCst);
        }
    };
    // Polled whenever the move has waited for something.
    let until = std::future::poll_fn(|_| match reached.load(Ordering::SeqCst) {
        true => Poll::Ready(()),
        false => Poll::Pending,
    });
    tokio::select! {
        biased;
        () = until => None,
        done = offline::copy(of, &report) => Some(done),
    }
}

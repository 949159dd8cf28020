//! Runs store migrations through the library. The PostgreSQL and Cassandra tiers also include this file.

use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::Poll;

use pd_base::config::Stores;
use pd_server::offline::{self, Error, MoveRequest, MoveSummary, Progress};

pub(crate) fn new_move(from: &Stores, to: &Stores, data: &Path) -> MoveRequest {
    MoveRequest { from: from.clone(), to: to.clone(), data: data.to_owned(), force: false }
}

pub(crate) async fn run(request: &MoveRequest) -> Result<MoveSummary, Error> {
    offline::copy(request, &|_| ()).await
}

/// Runs a migration and cancels it once its progress satisfies `should_stop`. Returns the result if the migration
/// finished first.
pub(crate) async fn run_until(
    request: &MoveRequest,
    should_stop: impl Fn(Progress) -> bool + Send + Sync,
) -> Option<Result<MoveSummary, Error>> {
    let reached = AtomicBool::new(false);
    let report = |progress| {
        if should_stop(progress) {
            reached.store(true, Ordering::SeqCst);
        }
    };
    // This future needs no waker, because `select!` polls it whenever the migration is woken.
    let stopped =
        std::future::poll_fn(
            |_| if reached.load(Ordering::SeqCst) { Poll::Ready(()) } else { Poll::Pending },
        );
    tokio::select! {
        biased;
        () = stopped => None,
        result = offline::copy(request, &report) => Some(result),
    }
}

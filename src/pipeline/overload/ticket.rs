//! Settles the race between starting a piece of work and canceling it.

use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering::SeqCst};

const WAITING: u8 = 0;
const STARTED: u8 = 1;
const CANCELLED: u8 = 2;

/// A cancellation token shared by the caller that waits for the work and the task that performs it. Whichever acts
/// first wins: canceled work never starts, and work that has started runs to completion.
#[derive(Clone, Debug, Default)]
pub struct Ticket(Arc<AtomicU8>);

impl Ticket {
    /// Marks the work as started. Returns `false` if it must not start because the caller is no longer waiting for
    /// it.
    pub fn begin(&self) -> bool {
        self.0.compare_exchange(WAITING, STARTED, SeqCst, SeqCst).is_ok()
    }

    /// Cancels the work. Returns `false` if it has already started, in which case its result is not yet known.
    pub fn cancel(&self) -> bool {
        self.0.compare_exchange(WAITING, CANCELLED, SeqCst, SeqCst).is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn begin_and_cancel_are_mutually_exclusive() {
        let ticket = Ticket::default();
        let other = ticket.clone();
        assert!(other.cancel());
        assert!(!ticket.begin());
        let ticket = Ticket::default();
        assert!(ticket.begin());
        assert!(!ticket.clone().cancel());
        assert!(!ticket.begin());
    }
}

//! Decides, once and for both sides, whether work is started or cancelled.

use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering::SeqCst};

const WAITING: u8 = 0;
const STARTED: u8 = 1;
const CANCELLED: u8 = 2;

/// Held by the caller who waits for the work and by the task that does it. The first one decides: cancelled work is not
/// started, and started work is finished.
#[derive(Clone, Debug, Default)]
pub struct Ticket(Arc<AtomicU8>);

impl Ticket {
    /// Starts the work. `false`: it must not start, as nobody waits for it any more.
    pub fn begin(&self) -> bool {
        self.0.compare_exchange(WAITING, STARTED, SeqCst, SeqCst).is_ok()
    }

    /// Cancels the work. `false`: it has started already, and its result is not known yet.
    pub fn cancel(&self) -> bool {
        self.0.compare_exchange(WAITING, CANCELLED, SeqCst, SeqCst).is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_decides() {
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

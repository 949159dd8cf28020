//! Reports what the server's responses have revealed about its condition.

use std::sync::atomic::Ordering;

use super::Session;

impl Session {
    pub(crate) fn saw_stale(&self) -> bool {
        self.warnings.saw_stale.load(Ordering::Relaxed)
    }

    /// Suppresses the stale data warning. Call this if the command has already explained the outage.
    pub(crate) fn forget_stale(&self) {
        self.warnings.saw_stale.store(false, Ordering::Relaxed);
    }

    pub(crate) fn saw_buffered(&self) -> bool {
        self.warnings.saw_buffered.load(Ordering::Relaxed)
    }

    pub(crate) fn saw_unprocessed_events(&self) -> bool {
        self.warnings.saw_unprocessed_events.load(Ordering::Relaxed)
    }

    pub fn print_response_warnings(&mut self) {
        if self.saw_buffered() {
            self.out.warn(
                "the server cannot reach its database, so it has buffered the event on its own disk; see `pd status`",
            );
        } else if self.saw_stale() {
            self.out.warn("the server could not sync with its database, and may not know the latest alerts and changes; see `pd status`");
        }
        if self.saw_unprocessed_events() {
            self.out.warn("the server has not processed all events yet, so a new incident may have been missed; see `pd status`");
        }
        if self.warnings.saw_unmatched_resolve.load(Ordering::Relaxed) {
            self.out.warn(
                "a resolve with this dedup key is still queued; if it is for the same alert, the trigger joins the old \
                 incident, which pages nobody if it is acknowledged",
            );
        }
        if self.warnings.saw_unchecked_dry_run.load(Ordering::Relaxed) {
            self.out.warn("this server does not support dry runs, so it may still reject the change");
        }
    }
}

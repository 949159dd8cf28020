//! Limits the damage that a server with the wrong key file can do.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use pd_domain::command::Operation;

pub(crate) const REASON: &str =
    "this server has the wrong key file; use another server, or restore the key and restart";

/// Path prefixes of requests that carry a signed link or code. A server with the wrong key would reject these
/// signatures as invalid.
const SIGNED_PATHS: &[&str] = &["/a/", "/answers/", "/cover/", "/i/", "/login"];

#[derive(Clone, Default)]
pub(crate) struct KeyGuard {
    is_wrong: Arc<AtomicBool>,
}

impl KeyGuard {
    /// Records that the key is wrong. The key file is read only once, so this lasts until a restart.
    pub(crate) fn mark_wrong(&self) {
        self.is_wrong.store(true, Ordering::Relaxed);
    }

    pub(crate) fn blocks_path(&self, path: &str) -> bool {
        if !self.is_wrong.load(Ordering::Relaxed) {
            return false;
        }
        // An export or a plan would have error texts in place of addresses, and of references to users.
        path.ends_with("/configuration") || SIGNED_PATHS.iter().any(|prefix| path.starts_with(prefix))
    }

    /// Whether `operation` must be rejected because it could encrypt data with the wrong key. The right key could not
    /// decrypt such data. Incident response and cleanup operations encrypt nothing, so they are always allowed.
    pub(crate) fn blocks(&self, operation: &Operation) -> bool {
        let is_safe = matches!(
            operation,
            Operation::CreateIncident(_)
                | Operation::UpdateIncidents(_)
                | Operation::Snooze { .. }
                | Operation::AddNote { .. }
                | Operation::RevokeToken { .. }
                | Operation::DeleteUser { .. }
                | Operation::Offboard { .. }
        );
        self.is_wrong.load(Ordering::Relaxed) && !is_safe
    }
}

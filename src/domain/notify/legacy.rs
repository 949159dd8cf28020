//! Replays notify journals that were written in older formats. In those formats, facts had a different effect on
//! the queues.

use std::sync::Arc;
use std::time::Duration;

use crate::notification::limits::{BUNDLE_WINDOW, CALL_WINDOW};
use crate::notify;

/// The first format with notification ranks, hourly limits and delivery reports.
const RANKS: u16 = 4;
/// The first format in which a quiet service's webhook notifications skip the queue.
const QUIET_SOURCES: u16 = 7;

/// Migrates the state of the notify stage. Call it before the state's format is changed to `format`.
pub(crate) fn migrate_notify(state: &mut notify::state::State, format: u16) {
    if state.format >= RANKS || format < RANKS {
        return;
    }
    // No delivery report is expected for messages that were sent before the migration.
    let reached: Vec<_> = state.pages.iter().filter(|(_, page)| page.reached).map(|(id, _)| *id).collect();
    for id in reached {
        if let Some(page) = state.pages.get_mut(&id) {
            Arc::make_mut(page).delivered = true;
        }
    }
}

/// How facts of the notify stage affect its queues.
#[derive(Clone, Copy)]
pub(crate) struct QueueRules {
    /// Whether urgent notifications have their own bundling window and are able to bypass it.
    pub(crate) has_ranks: bool,
    pub(crate) has_hourly_limits: bool,
    pub(crate) awaits_delivery_reports: bool,
    pub(crate) prefers_quiet_sources: bool,
    /// Whether a storm across many services is bundled in team channels with threads.
    pub(crate) limits_first_posts: bool,
    /// Whether only other first pages can use up the hourly limit for a service's first page, and a page that failed
    /// does not count as one.
    pub(crate) counts_first_pages: bool,
    /// The bundling window after a phone call.
    pub(crate) call_window: Duration,
}

impl QueueRules {
    pub(crate) fn of(state: &notify::state::State) -> Self {
        if state.format >= RANKS {
            Self {
                has_ranks: true,
                has_hourly_limits: true,
                awaits_delivery_reports: true,
                prefers_quiet_sources: state.format >= QUIET_SOURCES,
                limits_first_posts: state.has_format_8(),
                counts_first_pages: state.has_format_8(),
                call_window: CALL_WINDOW,
            }
        } else {
            Self {
                has_ranks: false,
                has_hourly_limits: false,
                awaits_delivery_reports: false,
                prefers_quiet_sources: false,
                limits_first_posts: false,
                counts_first_pages: false,
                call_window: BUNDLE_WINDOW,
            }
        }
    }
}

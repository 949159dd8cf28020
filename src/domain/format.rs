//! Storage formats: the formats that this release supports, and the format that each operation needs.
//!
//! A server stops when it reads a fact that it does not recognize, so new kinds of facts may be written only after
//! every server can read them. The `FormatEnabled` fact marks that point in the journal.
//!
//! The rules run on data in the [`NEWEST`] format. Until a rolling upgrade is finished, they also run on any format
//! from [`PREVIOUS`] onward. Data in an older format is replayed by the `legacy` module, and the first decision
//! migrates it to [`PREVIOUS`].
//!
//! | Format | Release | Added |
//! |---|---|---|
//! | 1 | 0.1.0 | |
//! | 2 | | `FormatEnabled`, idempotency keys for events |
//! | 3 | | link revocation, key rotation |
//! | 4 | | more channels, team channels, webhook subscriptions, notification ranks, delivery reports |
//! | 5 | 0.2.0 | integration settings, change events, forwards, cron heartbeats, swaps, shadow rules |
//! | 6 | 0.3.0 | replies in the journal, event ordering, sessions, time off, Web Push, compressed SQLite entries |
//! | 7 | 0.4.0 | `RequiresFormat7`, which stops older releases; outages and failovers; origins of credentials; business services, dependencies, orchestrations, tags, team parents, conference bridges; incident leads, manual pages, what merges carry over, recipients of status updates; history of schedules, teams as escalation targets, handoff announcements; replay doors, outage pages |
//! | 8 | 0.5.0 | `RequiresFormat8`; deferred pages, retries of unreached incidents, failed attempts in timelines, snoozes that survive a reopening; who added a calendar, audit log quotas, limited Opsgenie keys; merges after a database outage |

/// The format of data that has no `FormatEnabled` fact.
pub const FIRST: u16 = 1;

/// The oldest format that the rules can run on without a migration.
pub const PREVIOUS: u16 = 6;

/// The oldest release that reads [`PREVIOUS`], and therefore the oldest that can share a store with the current
/// release.
pub const PREVIOUS_RELEASE: &str = "0.3.0";

/// The format introduced in release 0.4.0.
pub const FORMAT_7: u16 = 7;

/// The format introduced in release 0.5.0.
pub const FORMAT_8: u16 = 8;

/// The format of new installations.
pub const NEWEST: u16 = FORMAT_8;

/// Converts a stored or reported format number to the actual format. The first release did not record a format
/// number, so its data reports 0.
pub fn of(recorded: u16) -> u16 {
    recorded.max(FIRST)
}

/// Whether data in this format must be migrated before the rules can run on it.
pub fn is_legacy(format: u16) -> bool {
    format < PREVIOUS
}

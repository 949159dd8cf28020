//! The store's tables, and their migrations.

use rusqlite::Connection;
use rusqlite_migration::{M, Migrations};

/// The SQLite application ID (`pdJ1`) that marks a file as a `pd` store. Checking it prevents `pd` from writing to
/// another program's database.
pub(super) const APPLICATION_ID: i32 = 0x7064_4a31;

/// The initial schema.
///
/// `entry` is keyed by a single integer, with the journal's ID in the high bits and the slot in the low bits. As a
/// result, a large body needs one B-tree and no secondary index, appends to one journal stay adjacent, and
/// truncation deletes a single range. A leaf page holds only the start of each body, with the rest in overflow
/// pages, so interleaved appends to several journals are also cheap. `WITHOUT ROWID` would put whole rows in index
/// pages, which overflow much earlier.
const INITIAL_SCHEMA: &str = "
    CREATE TABLE log (
        id      INTEGER PRIMARY KEY,
        name    TEXT NOT NULL UNIQUE,
        first   INTEGER NOT NULL DEFAULT 0, -- slots below it are truncated
        tail    INTEGER,                    -- where it was closed; NULL while it is open
        dropped INTEGER NOT NULL DEFAULT 0
    ) STRICT;
    CREATE TABLE entry (
        slot   INTEGER PRIMARY KEY,         -- log.id << 40 | seq
        id     BLOB NOT NULL,
        writer BLOB NOT NULL,
        at     INTEGER NOT NULL,            -- milliseconds since 1970, UTC
        format INTEGER NOT NULL,
        body   BLOB NOT NULL
    ) STRICT;
    CREATE TABLE snapshot (
        log      INTEGER NOT NULL,
        at       INTEGER NOT NULL,
        previous BLOB NOT NULL,
        parts    INTEGER NOT NULL,
        digest   BLOB NOT NULL,
        taken_at INTEGER NOT NULL,
        PRIMARY KEY (log, at)
    ) STRICT, WITHOUT ROWID;
    CREATE TABLE snapshot_part (
        log   INTEGER NOT NULL,
        at    INTEGER NOT NULL,
        part  INTEGER NOT NULL,
        bytes BLOB NOT NULL,
        PRIMARY KEY (log, at, part)
    ) STRICT;";

pub(super) fn migrate(conn: &mut Connection) -> Result<(), rusqlite_migration::Error> {
    migrations().to_latest(conn)
}

fn migrations() -> Migrations<'static> {
    Migrations::new(vec![M::up(INITIAL_SCHEMA)])
}

#[cfg(test)]
mod tests {
    #[test]
    fn migrations_are_valid() {
        assert_eq!(super::migrations().validate(), Ok(()));
    }
}

//! Table definitions, used both to create the tables and to check existing ones.
//!
//! All tables use the same options:
//!
//! - The default compression stays on only for its checksums, which detect disk corruption. `pd` compresses bodies
//!   itself.
//! - Size-tiered compaction suits rows that are written once, read soon after, and dropped a segment at a time.
//!   Tombstones alone also trigger compaction, so that dropped segments free their disk space.
//! - Tombstones are kept for [`GRACE_S`], which is longer than hints are kept (3 h). A node that is down for longer
//!   than that can resurrect rows, but only in segments that are sealed as truncated, and those rows are never
//!   read.
//! - Read repair is blocking (the default), so a quorum read sees everything that an earlier quorum read saw.

/// How long tombstones are kept, in seconds.
const GRACE_S: u32 = 3 * 24 * 60 * 60;

pub(super) struct Table {
    pub(super) name: &'static str,
    /// The name and type of each partition key column, in order.
    pub(super) partition: &'static [(&'static str, &'static str)],
    /// The clustering key columns, in order. All are ascending.
    pub(super) clustering: &'static [(&'static str, &'static str)],
    pub(super) statics: &'static [(&'static str, &'static str)],
    pub(super) columns: &'static [(&'static str, &'static str)],
    pub(super) comment: &'static str,
}

/// All tables. Those up to and including `snapshots` receive only conditional writes, and the rest receive only
/// unconditional writes.
pub(super) const TABLES: &[Table] = &[
    Table {
        name: "journal",
        partition: &[("log", "text"), ("segment", "bigint")],
        // Slots are 0 to 255. Row 256 is the segment's end marker.
        clustering: &[("slot", "int")],
        statics: &[("sealed", "text")],
        columns: &[
            ("entry", "uuid"),
            ("writer", "uuid"),
            ("at", "bigint"),
            ("format", "int"),
            ("size", "int"),
            ("total", "bigint"),
            ("body", "blob"),
        ],
        comment: "entries of journals, a segment in each partition; conditional writes only",
    },
    Table {
        name: "journals",
        partition: &[("shelf", "int")],
        clustering: &[("log", "text")],
        statics: &[],
        columns: &[("first", "bigint"), ("tail", "bigint"), ("dropped", "boolean")],
        comment: "the names of journals and how far they were truncated; conditional writes only",
    },
    Table {
        name: "snapshots",
        partition: &[("log", "text")],
        clustering: &[],
        statics: &[],
        columns: &[("version", "bigint"), ("list", "text")],
        comment: "the snapshots of each journal, in one row that is overwritten; conditional writes only",
    },
    Table {
        name: "snapshot_parts",
        partition: &[("log", "text"), ("at", "bigint"), ("part", "int")],
        clustering: &[],
        statics: &[],
        columns: &[("body", "blob")],
        comment: "parts of snapshots; plain writes only, the same for the same key",
    },
    Table {
        name: "archived",
        partition: &[("put", "uuid"), ("number", "bigint")],
        clustering: &[],
        statics: &[],
        columns: &[("body", "blob")],
        comment: "closed incidents, each written once, under the entry of the index that names it",
    },
    Table {
        name: "archived_keys",
        partition: &[("key", "text")],
        clustering: &[("number", "bigint"), ("put", "uuid")],
        statics: &[],
        columns: &[],
        comment: "which archived incidents have a dedup key; plain writes, each row once",
    },
    Table {
        name: "kept_events",
        partition: &[("shelf", "int"), ("door", "uuid"), ("seq", "bigint")],
        clustering: &[("item", "int")],
        statics: &[],
        columns: &[("accepted_at", "bigint"), ("body", "blob")],
        comment: "events that were kept, by address; plain writes, each row once",
    },
    Table {
        name: "kept_events_by_day",
        partition: &[("shelf", "int"), ("day", "int")],
        clustering: &[("accepted_at", "bigint"), ("door", "uuid"), ("seq", "bigint"), ("item", "int")],
        statics: &[],
        columns: &[("kept", "boolean")],
        comment: "the addresses of kept events in order of acceptance, to expire them; plain writes, each row once",
    },
    Table {
        name: "processes",
        partition: &[("shelf", "int")],
        clustering: &[("node", "text")],
        statics: &[],
        columns: &[("at", "bigint"), ("said", "text")],
        comment: "what each process said of itself last; plain writes, overwritten",
    },
];

impl Table {
    pub(super) fn create(&self, keyspace: &str) -> String {
        let column = |(name, kind): &(&str, &str)| format!("{name} {kind}");
        let mut columns: Vec<String> = self.partition.iter().chain(self.clustering).map(column).collect();
        columns.extend(self.statics.iter().map(|definition| format!("{} static", column(definition))));
        columns.extend(self.columns.iter().map(column));
        let names = |definitions: &[(&str, &str)]| {
            definitions.iter().map(|(name, _)| *name).collect::<Vec<_>>().join(", ")
        };
        let key = match self.clustering {
            [] => format!("({})", names(self.partition)),
            clustering => format!("({}), {}", names(self.partition), names(clustering)),
        };
        format!(
            "CREATE TABLE IF NOT EXISTS {keyspace}.{} ({}, PRIMARY KEY ({key})) WITH comment = '{}' \
             AND gc_grace_seconds = {GRACE_S} AND read_repair = 'BLOCKING' AND compaction = \
             {{'class': 'SizeTieredCompactionStrategy', 'tombstone_threshold': '0.1', \
             'unchecked_tombstone_compaction': 'true'}}",
            self.name,
            columns.join(", "),
            self.comment,
        )
    }

    /// Returns the name, kind and type of each column as the cluster reports them, sorted by name.
    pub(super) fn listed(&self) -> Vec<(String, String, String)> {
        let kinds = [
            (self.partition, "partition_key"),
            (self.clustering, "clustering"),
            (self.statics, "static"),
            (self.columns, "regular"),
        ];
        let mut listed: Vec<_> = kinds
            .into_iter()
            .flat_map(|(columns, kind)| {
                columns.iter().map(move |(name, cql_type)| {
                    ((*name).to_owned(), kind.to_owned(), (*cql_type).to_owned())
                })
            })
            .collect();
        listed.sort();
        listed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn create_statement_matches_table_definition() {
        let journal = &TABLES[0];
        let cql = journal.create("pd");
        assert!(
            cql.starts_with("CREATE TABLE IF NOT EXISTS pd.journal (log text, segment bigint, slot int, ")
        );
        assert!(cql.contains("sealed text static, entry uuid"), "{cql}");
        assert!(cql.contains("PRIMARY KEY ((log, segment), slot))"), "{cql}");
        assert_eq!(journal.listed().len(), 11);
        assert!(TABLES[2].create("pd").contains("PRIMARY KEY ((log)))"));
        assert!(
            TABLES.iter().all(|table| !table.comment.contains('\'')),
            "table comments must not contain a single quote, which would end the CQL string"
        );
    }
}

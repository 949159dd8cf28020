//! Reads a server's durability settings and compares them with the replication that the operator declared.

use pd_base::config::Replication;
use pd_base::time::Timestamp;
use tokio_postgres::Row;

use super::statement::{Statement, column};
use crate::journal::Error;

const VERSION_MIN: i32 = 150_000;
/// The first safe release of each affected major version. In earlier ones, commits just after startup could skip
/// waiting for the standby.
const FIRST_SAFE_RELEASES: [(i32, i32); 3] = [(15, 13), (16, 9), (17, 5)];

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Report {
    /// The version, in `server_version_num` format.
    pub version: i32,
    pub is_standby: bool,
    pub fsync: bool,
    pub full_page_writes: bool,
    /// The value of `synchronous_standby_names`. If it is empty, commits do not wait for a standby.
    pub standby_names: String,
    /// The names of the connected standbys. An unprivileged role cannot see their states.
    pub standbys: Vec<String>,
    /// How far the server's clock is ahead of this process's, in milliseconds.
    pub ahead_ms: i64,
}

impl Report {
    pub(super) fn statement() -> Statement {
        Statement::new(
            "SELECT current_setting('server_version_num')::int AS version, pg_is_in_recovery() AS is_standby, \
             current_setting('fsync')::boolean AS fsync, current_setting('full_page_writes')::boolean AS full_page_writes, \
             current_setting('synchronous_standby_names') AS standby_names, \
             ARRAY(SELECT coalesce(application_name, '') FROM pg_stat_replication ORDER BY 1) AS standbys, \
             (extract(epoch FROM clock_timestamp()) * 1000)::bigint AS now",
        )
    }

    /// Parses the report. The server read its clock between `sent_at` and `received_at`.
    pub(super) fn read(rows: &[Row], sent_at: Timestamp, received_at: Timestamp) -> Result<Self, Error> {
        let row = rows
            .first()
            .ok_or_else(|| Error::Damaged("the database did not report its settings".to_owned()))?;
        let now: i64 = column(row, "now")?;
        Ok(Self {
            version: column(row, "version")?,
            is_standby: column(row, "is_standby")?,
            fsync: column(row, "fsync")?,
            full_page_writes: column(row, "full_page_writes")?,
            standby_names: column(row, "standby_names")?,
            standbys: column(row, "standbys")?,
            ahead_ms: now - now.max(sent_at.as_millis()).min(received_at.as_millis()),
        })
    }

    /// Returns the version in its usual form, such as `15.18`.
    pub fn release(&self) -> String {
        format!("{}.{}", self.version / 10_000, self.version % 10_000)
    }

    /// Returns the reason, if any, why `pd` will not start on this database.
    pub fn rejection(&self, declared: Replication) -> Option<String> {
        if self.version < VERSION_MIN {
            return Some(format!("PostgreSQL {} is too old: pd requires 15 or later", self.release()));
        }
        // Some providers, such as Neon, make commits durable in their own storage layer.
        (!self.fsync && declared != Replication::Storage)
            .then(|| "`fsync` is off, so a power failure can lose accepted events: turn it on".to_owned())
    }

    /// Returns the reason, if any, why accepted events are less durable than declared.
    pub fn risk(&self, declared: Replication) -> Option<String> {
        let is_alone = declared == Replication::Standby && self.standby_names.trim().is_empty();
        let alone = || {
            "the database has no synchronous standby, so newly accepted events exist on only one machine: set \
             `synchronous_standby_names`, or change `replication` in [store.postgres]"
                .to_owned()
        };
        self.rejection(declared).or_else(|| is_alone.then(alone))
    }

    /// Returns warnings about settings that could be improved.
    pub fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        if !self.fsync {
            warnings.push(
                "`fsync` is off, which is safe only if the storage layer makes commits durable".to_owned(),
            );
        }
        if !self.full_page_writes {
            warnings.push(
                "`full_page_writes` is off, which is safe only on storage that prevents torn pages"
                    .to_owned(),
            );
        }
        for (major, minor) in FIRST_SAFE_RELEASES {
            if self.version / 10_000 == major && self.version % 10_000 < minor {
                warnings.push(format!(
                    "before {major}.{minor}, commits right after startup may not wait for the standby: upgrade \
                     PostgreSQL"
                ));
            }
        }
        warnings
    }

    /// Describes which failures the installation survives. The description assumes that there is no
    /// [`risk`](Self::risk).
    pub fn survives(&self, declared: Replication) -> String {
        match declared {
            Replication::Standby if self.standbys.len() > 1 => format!(
                "survives losing the primary if you promote a standby that has the latest commit: commits wait \
                 for `{}`, and one of {} may be behind",
                self.standby_names,
                self.standbys.join(", ")
            ),
            Replication::Standby => format!(
                "survives losing the primary once its standby is promoted: commits wait for `{}`",
                self.standby_names
            ),
            Replication::Storage => {
                "survives losing the primary if its storage is replicated as configured, which pd cannot verify".to_owned()
            }
            Replication::None => {
                "survives a crash or power failure, but not losing the database host: a failover may lose \
                 accepted events"
                    .to_owned()
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn releases_with_the_standby_race_get_a_warning() {
        let warnings = |version| {
            Report { version, fsync: true, full_page_writes: true, ..Report::default() }.warnings().concat()
        };
        for (version, fixed_in) in
            [(150_012, "15.13"), (160_000, "16.9"), (160_008, "16.9"), (170_000, "17.5"), (170_004, "17.5")]
        {
            assert!(warnings(version).starts_with(&format!("before {fixed_in},")), "{version}");
        }
        for version in [150_013, 160_009, 170_005, 180_000] {
            assert_eq!(warnings(version), "", "{version}");
        }
    }

    #[test]
    fn durability_risk_depends_on_declared_replication_mode() {
        let alone = Report { version: 150_018, fsync: true, full_page_writes: true, ..Report::default() };
        let paired = Report { standby_names: "*".to_owned(), ..alone.clone() };
        for (report, declared, risk) in [
            (paired.clone(), Replication::Standby, None),
            (alone.clone(), Replication::Standby, Some("no synchronous standby")),
            (alone.clone(), Replication::Storage, None),
            (alone.clone(), Replication::None, None),
            (Report { fsync: false, ..alone.clone() }, Replication::Storage, None),
            (Report { fsync: false, ..alone }, Replication::None, Some("fsync")),
            (Report { version: 140_012, ..paired }, Replication::Standby, Some("14.12")),
        ] {
            let found = report.risk(declared);
            assert_eq!(found.is_some(), risk.is_some(), "{report:?}");
            assert!(found.unwrap_or_default().contains(risk.unwrap_or_default()), "{report:?}");
        }
    }
}

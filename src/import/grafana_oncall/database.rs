//! What only the database has: telephone numbers, full names, and the periods of heartbeats.

use std::collections::BTreeMap;
use std::path::Path;

use rusqlite::{Connection, OpenFlags, Result};

#[derive(Default)]
pub struct Database {
    /// These two by e-mail address in lower case.
    pub(super) phones: BTreeMap<String, String>,
    pub(super) names: BTreeMap<String, String>,
    /// Seconds, by the integration's key.
    pub(super) periods: BTreeMap<String, String>,
}

impl Database {
    /// # Errors
    /// It is no SQLite database of Grafana OnCall.
    pub fn read(file: &Path) -> Result<Self> {
        let database = Connection::open_with_flags(file, OpenFlags::SQLITE_OPEN_READ_ONLY)?;
        let pairs = |query: &str| -> Result<BTreeMap<String, String>> {
            database.prepare(query)?.query_map([], |row| Ok((row.get(0)?, row.get(1)?)))?.collect()
        };
        let of_users = |column: &str| {
            pairs(&format!(
                "SELECT lower(email), {column} FROM user_management_user WHERE is_active AND {column} <> ''"
            ))
        };
        Ok(Self {
            phones: of_users("_verified_phone_number")?,
            names: of_users("name")?,
            periods: pairs(
                "SELECT token, CAST(timeout_seconds AS TEXT) FROM heartbeat_integrationheartbeat \
                 JOIN alerts_alertreceivechannel AS channel ON channel.id = alert_receive_channel_id",
            )?,
        })
    }
}

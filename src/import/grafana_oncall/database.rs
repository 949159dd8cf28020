//! Reads the data that is available only from Grafana OnCall's database and not from its API: phone numbers, full
//! names, heartbeat intervals, and some steps and settings.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use rusqlite::{Connection, OpenFlags, Result};

/// The database's code for the "round robin, important" step type. The API omits steps of this type.
const IMPORTANT_ROUND_ROBIN: u8 = 20;

#[derive(Default)]
pub struct Database {
    /// Phone numbers. This map and `names` are keyed by lowercase email address.
    pub(super) phones: BTreeMap<String, String>,
    pub(super) names: BTreeMap<String, String>,
    /// Heartbeat intervals in seconds, by integration key.
    pub(super) periods: BTreeMap<String, String>,
    /// The keys of integrations whose alert sources are not allowed to resolve alerts.
    pub(super) never_resolving: BTreeSet<String>,
    /// The user IDs in each important round-robin step, by chain ID and step position.
    pub(super) round_robins: BTreeMap<String, BTreeMap<u64, Vec<String>>>,
}

impl Database {
    /// # Errors
    /// Returns an error if the file is not a Grafana OnCall SQLite database.
    pub fn read(file: &Path) -> Result<Self> {
        let database = Connection::open_with_flags(file, OpenFlags::SQLITE_OPEN_READ_ONLY)?;
        let pairs = |query: &str| -> Result<BTreeMap<String, String>> {
            database.prepare(query)?.query_map([], |row| Ok((row.get(0)?, row.get(1)?)))?.collect()
        };
        let user_column = |column: &str| {
            pairs(&format!(
                "SELECT lower(email), {column} FROM user_management_user WHERE is_active AND {column} <> ''"
            ))
        };
        let never_resolving =
            pairs("SELECT token, '' FROM alerts_alertreceivechannel WHERE NOT allow_source_based_resolving")?;
        Ok(Self {
            phones: user_column("_verified_phone_number")?,
            names: user_column("name")?,
            periods: pairs(
                "SELECT token, CAST(timeout_seconds AS TEXT) FROM heartbeat_integrationheartbeat \
                 JOIN alerts_alertreceivechannel AS channel ON channel.id = alert_receive_channel_id",
            )?,
            never_resolving: never_resolving.into_keys().collect(),
            round_robins: round_robins(&database)?,
        })
    }
}

fn round_robins(database: &Connection) -> Result<BTreeMap<String, BTreeMap<u64, Vec<String>>>> {
    let mut query = database.prepare(
        "SELECT chain.public_primary_key, step.\"order\", user.public_primary_key FROM alerts_escalationpolicy AS step \
         JOIN alerts_escalationchain AS chain ON chain.id = step.escalation_chain_id \
         JOIN alerts_escalationpolicy_notify_to_users_queue AS queue ON queue.escalationpolicy_id = step.id \
         JOIN user_management_user AS user ON user.id = queue.user_id WHERE step.step = ?",
    )?;
    let mut rows = query.query([IMPORTANT_ROUND_ROBIN])?;
    let mut chains = BTreeMap::new();
    while let Some(row) = rows.next()? {
        let steps: &mut BTreeMap<u64, Vec<String>> = chains.entry(row.get(0)?).or_default();
        steps.entry(row.get::<_, u32>(1)?.into()).or_default().push(row.get(2)?);
    }
    Ok(chains)
}

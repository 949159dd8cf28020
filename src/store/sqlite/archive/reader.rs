//! Read queries on the archive file.

use pd_base::time::Timestamp;
use pd_domain::event::{DedupKey, EventAddress};
use pd_domain::id::{IncidentNumber, UserId};
use pd_domain::incident::StoredEvent;
use pd_domain::user::Urgency;
use rusqlite::{Connection, OptionalExtension, Row, params};

use super::error::damaged;
use super::stored;
use crate::archive::facets::Facets;
use crate::archive::index::Index;

pub(super) fn load(connection: &Connection) -> Result<Index, rusqlite::Error> {
    let mut index = Index::default();
    let mut statement = connection.prepare(
        "SELECT number, revision, service, urgency, created_at, resolved_at, users FROM incident ORDER BY number",
    )?;
    let mut rows = statement.query([])?;
    while let Some(row) = rows.next()? {
        index.insert(facets(row)?);
    }
    Ok(index)
}

fn facets(row: &Row<'_>) -> Result<Facets, rusqlite::Error> {
    let users = row.get_ref(6)?.as_str()?;
    let users = users.split_whitespace().map(str::parse).collect::<Result<Vec<UserId>, _>>();
    Ok(Facets {
        number: number(row)?,
        revision: row.get(1)?,
        service: row.get_ref(2)?.as_str()?.parse().map_err(damaged)?,
        urgency: urgency(row.get_ref(3)?.as_str()?)?,
        created_at: Timestamp::from_millis(row.get(4)?),
        resolved_at: Timestamp::from_millis(row.get(5)?),
        users: users.map_err(damaged)?,
        // Keys are not part of the index. They are looked up in the file.
        keys: Vec::new(),
    })
}

fn urgency(text: &str) -> Result<Urgency, rusqlite::Error> {
    let known = Urgency::BOTH.into_iter().find(|urgency| urgency.as_str() == text);
    known.ok_or_else(|| damaged(UnknownUrgency(text.to_owned())))
}

#[derive(Debug, thiserror::Error)]
#[error("invalid urgency `{0}`")]
struct UnknownUrgency(String);

pub(super) fn document(
    connection: &Connection,
    number: IncidentNumber,
) -> Result<Option<Vec<u8>>, rusqlite::Error> {
    connection
        .prepare_cached("SELECT body FROM document WHERE number = ?1")?
        .query_row([stored(number.get())?], |row| row.get(0))
        .optional()
}

/// Returns up to `max` incidents that have this key, newest first.
pub(super) fn by_key(
    connection: &Connection,
    key: &DedupKey,
    max: usize,
) -> Result<Vec<IncidentNumber>, rusqlite::Error> {
    connection
        .prepare_cached("SELECT number FROM incident_key WHERE key = ?1 ORDER BY number DESC LIMIT ?2")?
        .query_map(params![key.as_str(), i64::try_from(max).unwrap_or(i64::MAX)], number)?
        .collect()
}

/// Reads the first column as an incident number. The writer never stores a negative one.
fn number(row: &Row<'_>) -> Result<IncidentNumber, rusqlite::Error> {
    row.get(0).map(|number: i64| IncidentNumber::new(number.cast_unsigned()))
}

pub(super) fn event(
    connection: &Connection,
    address: EventAddress,
) -> Result<Option<StoredEvent>, rusqlite::Error> {
    connection
        .prepare_cached("SELECT accepted_at, body FROM event WHERE door = ?1 AND seq = ?2 AND item = ?3")?
        .query_row(params![address.intake.as_bytes(), stored(address.seq)?, address.index], |row| {
            Ok(StoredEvent {
                address,
                accepted_at: Timestamp::from_millis(row.get(0)?),
                body: row.get_ref(1)?.as_str()?.into(),
            })
        })
        .optional()
}

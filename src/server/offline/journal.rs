//! Reads journals for `pd journal`.

use std::io;

use pd_pipeline::intake_journal;
use pd_pipeline::stage::Body;
use pd_store::journal::{Entry, Extent, IntakeJournal, JournalName, ReadResult, Seq, StoreRole};
use serde_json::{Map, Value, json};

use super::stores::{self, StoresByRole};
use super::{Error, Installation, JournalQuery};

/// Maximum number of bytes per journal read.
const READ_BYTES: usize = 4 << 20;

type EntryCallback<'a> = &'a mut dyn FnMut(Value) -> io::Result<()>;

/// Calls `each` for every entry of the journal, in order. If the query does not name a journal, calls `each` once
/// per journal instead. It is safe to call while the server is running.
///
/// # Errors
/// Returns an error if the journal cannot be read or `each` fails.
pub fn journal(
    installation: &Installation,
    query: &JournalQuery,
    each: EntryCallback<'_>,
) -> Result<(), Error> {
    let journals = stores::open_for_reading(installation)?;
    match &query.journal {
        None => list(&journals)?.into_iter().take(limit(query)).try_for_each(each).map_err(Error::Output),
        Some(name) => {
            let log: JournalName = name.parse().map_err(|_| Error::NoJournal(name.clone()))?;
            entries(&journals, &log, query, each)
        }
    }
}

fn limit(query: &JournalQuery) -> usize {
    usize::try_from(query.limit).unwrap_or(usize::MAX)
}

/// Returns a JSON object for each journal.
fn list(journals: &StoresByRole) -> Result<Vec<Value>, Error> {
    stores::block_on(async {
        let mut lines = Vec::new();
        for store in journals.distinct() {
            for log in store.journals().await? {
                let Extent { first, next, bytes, closed } = store.extent(&log).await?;
                let snapshots: Vec<_> = store
                    .snapshots(&log)
                    .await?
                    .iter()
                    .map(|s| json!({"at": s.at, "parts": s.parts, "taken_at": s.taken_at.to_iso_millis()}))
                    .collect();
                lines.push(json!({
                    "log": log, "first": first, "next": next, "bytes": bytes, "closed": closed,
                    "snapshots": snapshots,
                }));
            }
        }
        Ok(lines)
    })
}

/// Passes each entry to `each` as a JSON object.
fn entries(
    journals: &StoresByRole,
    log: &JournalName,
    query: &JournalQuery,
    each: EntryCallback<'_>,
) -> Result<(), Error> {
    let journal = journals.store_for(log);
    let (exists, extent) = stores::block_on(async {
        Ok((journal.journals().await?.contains(log), journal.extent(log).await?))
    })?;
    if !exists {
        return Err(Error::NoJournal(log.to_string()));
    }
    let mut at = Seq(query.from.unwrap_or(extent.first.0));
    let mut remaining = limit(query);
    while remaining > 0 {
        let run = stores::block_on(async { Ok(journal.read(log, at, READ_BYTES).await?) })?;
        let entries = match run {
            ReadResult::Run { entries, .. } => entries,
            ReadResult::Truncated { first } => {
                return Err(Error::Truncated { log: log.to_string(), first: first.0 });
            }
        };
        if entries.is_empty() {
            break;
        }
        for entry in entries.iter().take(remaining) {
            each(line(log, at, entry))?;
            at = at.next();
        }
        remaining = remaining.saturating_sub(entries.len());
    }
    Ok(())
}

/// Returns an entry's metadata, along with its content or the reason why the content cannot be read.
fn line(log: &JournalName, seq: Seq, entry: &Entry) -> Value {
    let mut line = Map::new();
    line.insert("log".to_owned(), json!(log));
    line.insert("seq".to_owned(), json!(seq));
    line.insert("id".to_owned(), json!(entry.id));
    line.insert("writer".to_owned(), json!(entry.writer));
    line.insert("at".to_owned(), json!(entry.at.to_iso_millis()));
    line.insert("format".to_owned(), json!(entry.format));
    line.extend(entry_content(log, seq, entry).unwrap_or_else(|reason| {
        [("unreadable".to_owned(), json!(reason)), ("bytes".to_owned(), json!(entry.body.len()))]
            .into_iter()
            .collect()
    }));
    Value::Object(line)
}

fn entry_content(log: &JournalName, seq: Seq, entry: &Entry) -> Result<Map<String, Value>, String> {
    if [JournalName::moved(), JournalName::copying()].contains(log) {
        return serde_json::from_slice(&entry.body).map_err(|error| error.to_string());
    }
    if log.role() != Some(StoreRole::Doors) {
        let Body { cursors, dropped, facts } =
            Body::<Value>::decode(log, seq, entry).map_err(|error| error.to_string())?;
        let cursors: Map<String, Value> =
            cursors.into_iter().map(|(log, cursor)| (log.to_string(), json!(cursor))).collect();
        let mut content =
            Map::from_iter([("cursors".to_owned(), cursors.into()), ("facts".to_owned(), facts.into())]);
        if !dropped.is_empty() {
            content.insert("dropped".to_owned(), json!(dropped));
        }
        return Ok(content);
    }
    if entry.format != intake_journal::FORMAT {
        return Err(format!(
            "the entry has format version {}, but this release supports version {}",
            entry.format,
            intake_journal::FORMAT
        ));
    }
    let (key, items) = if let Some((_, IntakeJournal::Events)) = log.intake() {
        (
            "events",
            intake_journal::records(&entry.body)
                .map(|record| event(record?))
                .collect::<Result<Vec<_>, _>>()?,
        )
    } else {
        let lines =
            intake_journal::lines(&entry.body).map(serde_json::from_slice::<Value>).collect::<Result<_, _>>();
        let key = if log.is_intake_index() { "doors" } else { "commands" };
        (key, lines.map_err(|error| error.to_string())?)
    };
    Ok([(key.to_owned(), Value::from(items))].into_iter().collect())
}

/// Returns an event as JSON. The body is embedded as JSON if it parses, and as text otherwise.
fn event(record: intake_journal::Record<'_>) -> Result<Value, String> {
    let mut event = serde_json::to_value(&record.head).map_err(|error| error.to_string())?;
    event["body"] = serde_json::from_slice(record.body)
        .unwrap_or_else(|_| Value::String(String::from_utf8_lossy(record.body).into_owned()));
    Ok(event)
}

//! Finds cursors that do not match the journals they point into, and corrects them on request.
//!
//! A cursor stops matching when one store is restored from an older backup than the other stores. If the reading
//! stage had already read the lost entries, they still count as processed, because their facts are in that stage's
//! journal. Entries written since the restore still have to be read.
//!
//! Nothing records which source entries are still unread, but each entry in the reader's journal has a timestamp.
//! Source entries up to the time of the last read are treated as read, and newer entries as unread.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use pd_base::clock::{SharedClock, SystemClock};
use pd_base::ids::{Ids as _, SystemIds};
use pd_base::time::Timestamp;
use pd_domain::decide;
use pd_pipeline::compiled::CompiledStage as _;
use pd_pipeline::incidents::Incidents;
use pd_pipeline::notify::stage::Notify;
use pd_pipeline::stage::{self, Body, Cursor, FORMAT, Stage as _, Wakeup};
use pd_store::journal::{AppendResult, Entry, JournalName, JournalStore, ReadResult, Seq};
use pd_store::sqlite::journal::{Options, SqliteStore};
use serde::de::IgnoredAny;
use uuid::Uuid;

use super::owner::keeping_owner;
use super::stores::{self, StoresByRole};
use super::{Error, Finding, Installation, RESTORED, database, files};

const READ_BYTES: usize = 4 << 20;

/// A problem that has stopped a stage.
pub(super) struct Mismatch {
    reader: JournalName,
    pub(super) finding: Finding,
    /// The source journal and the corrected cursor, or `None` if recovery cannot help.
    cursor: Option<(JournalName, Cursor)>,
}

impl Mismatch {
    pub(super) fn is_repairable(&self) -> bool {
        self.cursor.is_some()
    }
}

/// Finds stopped stages. If `apply` is set, also corrects their cursors so that they can continue.
///
/// # Errors
/// Returns an error if a store cannot be read, or if `apply` is set while a server is running.
pub fn recover(installation: &Installation, apply: bool) -> Result<Vec<Finding>, Error> {
    if installation.config.store.are_on_postgres() {
        return database::recover(installation, apply);
    }
    if !apply {
        let journals = StoresByRole::new(&stores::open_read_only(installation)?);
        let found = stores::block_on(find_mismatches(&journals))?;
        return Ok(found.into_iter().map(|mismatch| mismatch.finding).collect());
    }
    keeping_owner(installation, || correct_cursors(installation))
}

fn correct_cursors(installation: &Installation) -> Result<Vec<Finding>, Error> {
    // Open read-only first, because opening for writing would create a missing store.
    drop(stores::open_read_only(installation)?);
    let _lock = files::lock(&installation.data.join("lock"))?;
    let clock: SharedClock = Arc::new(SystemClock::new());
    let mut open = Vec::new();
    for (path, roles) in stores::journal_files(installation)? {
        open.push((Arc::new(SqliteStore::open(&path, Options::default(), Arc::clone(&clock))?), roles));
    }
    let journals = StoresByRole::new(&open);
    let found = stores::block_on(find_mismatches(&journals))?;
    if found.iter().any(Mismatch::is_repairable) {
        // Write the restore marker first. Even if this process is killed, the marker prevents resending messages
        // that may already have been sent.
        files::write(&installation.data.join(RESTORED), format!("{}\n", clock.now().to_iso()).as_bytes())?;
        files::sync_dir(&installation.data)?;
        stores::block_on(write_cursors(&journals, &found, clock.now()))?;
    }
    Ok(found.into_iter().map(|mismatch| mismatch.finding).collect())
}

pub(super) fn find_mismatches(journals: &StoresByRole) -> BoxFuture<'_, Result<Vec<Mismatch>, Error>> {
    Box::pin(async move {
        let mut found = Vec::new();
        let incidents = JournalName::incidents();
        match Incidents::load(&*journals.incidents).await {
            Ok(replica) => {
                let sources = Incidents::new(Wakeup::default()).sources(&replica.state);
                check_cursors(journals, &incidents, &replica.cursors, &sources, &mut found).await?;
            }
            Err(error) => found.push(unrepairable(&incidents, error)?),
        }
        let notify = JournalName::notify();
        match Notify::load(&*journals.notify).await {
            Ok(replica) => {
                check_cursors(journals, &notify, &replica.cursors, &[incidents], &mut found).await?;
            }
            Err(error) => found.push(unrepairable(&notify, error)?),
        }
        Ok(found)
    })
}

/// Reports that a stage's own journal is unusable. Correcting a cursor cannot repair this problem.
fn unrepairable(log: &JournalName, error: stage::Error) -> Result<Mismatch, Error> {
    if let stage::Error::Store(error) = error {
        return Err(error.into());
    }
    let remedy = match error {
        stage::Error::Unreadable { .. } => {
            "cannot be repaired automatically: install the release that wrote it"
        }
        _ => "cannot be repaired automatically: restore this store from a backup",
    };
    let finding = Finding { log: log.to_string(), problem: error.to_string(), remedy: remedy.to_owned() };
    Ok(Mismatch { reader: log.clone(), finding, cursor: None })
}

async fn check_cursors(
    journals: &StoresByRole,
    reader: &JournalName,
    cursors: &imbl::OrdMap<JournalName, Cursor>,
    sources: &[JournalName],
    found: &mut Vec<Mismatch>,
) -> Result<(), Error> {
    for source in sources {
        let Some(cursor) = cursors.get(source) else { continue };
        let journal = journals.store_for(source);
        let extent = journal.extent(source).await?;
        if id_before(journal, source, cursor.next).await? == Some(cursor.previous)
            || (cursor.previous.is_nil() && (extent.first..=extent.next).contains(&cursor.next))
        {
            continue;
        }
        let read_until = last_read_at(journals.store_for(reader), reader, source).await?;
        let (at, fresh) = first_entry_after(journal, source, read_until).await?;
        let previous = id_before(journal, source, at).await?.unwrap_or(Uuid::nil());
        let next = cursor.next;
        let problem = if extent.first > next {
            let lost = extent.first.0 - next.0;
            format!("{lost} entries of {source}, starting at {next}, were lost before they were read")
        } else if extent.next < next {
            let missing = next.0 - extent.next.0;
            format!(
                "{source} was read up to entry {next} but ends at entry {}: {missing} entries are missing",
                extent.next
            )
        } else {
            format!("{source} was read up to entry {next}, but now contains different entries")
        };
        let remedy = format!(
            "resume at entry {at} of {source}: {fresh} entries were written since the last read at {}",
            read_until.to_iso_millis()
        );
        found.push(Mismatch {
            reader: reader.clone(),
            finding: Finding { log: reader.to_string(), problem, remedy },
            cursor: Some((source.clone(), Cursor::at(at, previous))),
        });
    }
    Ok(())
}

/// Returns the ID of the entry before a slot, the nil ID for the first slot, or `None` if there is no such entry.
async fn id_before(journal: &dyn JournalStore, log: &JournalName, at: Seq) -> Result<Option<Uuid>, Error> {
    let Some(before) = at.0.checked_sub(1) else { return Ok(Some(Uuid::nil())) };
    Ok(journal.entry(log, Seq(before)).await?.map(|entry| entry.id))
}

/// Returns the time of the reader's last entry with a cursor into `source`. If no such entry remains, returns the
/// time of the reader's oldest entry.
async fn last_read_at(
    journal: &dyn JournalStore,
    reader: &JournalName,
    source: &JournalName,
) -> Result<Timestamp, Error> {
    let mut at = journal.extent(reader).await?.first;
    let mut read_until = None;
    loop {
        let ReadResult::Run { entries, .. } = journal.read(reader, at, READ_BYTES).await? else { break };
        if entries.is_empty() {
            break;
        }
        for entry in &entries {
            let body = Body::<IgnoredAny>::decode(reader, at, entry)?;
            let moved = body.cursors.iter().any(|(log, _)| log == source);
            if moved || read_until.is_none() {
                read_until = Some(entry.at);
            }
            at = at.next();
        }
    }
    Ok(read_until.unwrap_or(Timestamp::EPOCH))
}

/// Returns the slot of the first entry written after `read_until`, and the number of entries from that slot onward.
async fn first_entry_after(
    journal: &dyn JournalStore,
    source: &JournalName,
    read_until: Timestamp,
) -> Result<(Seq, u64), Error> {
    let extent = journal.extent(source).await?;
    let mut at = extent.first;
    loop {
        let ReadResult::Run { entries, .. } = journal.read(source, at, READ_BYTES).await? else { break };
        if entries.is_empty() {
            break;
        }
        for entry in &entries {
            if entry.at > read_until {
                return Ok((at, extent.next.0 - at.0));
            }
            at = at.next();
        }
    }
    Ok((at, 0))
}

/// Writes the corrected cursors into the readers' own journals.
pub(super) async fn write_cursors(
    journals: &StoresByRole,
    found: &[Mismatch],
    now: Timestamp,
) -> Result<(), Error> {
    for log in [JournalName::incidents(), JournalName::notify()] {
        let for_log = found.iter().filter(|mismatch| mismatch.reader == log);
        let cursors: Vec<_> = for_log.filter_map(|mismatch| mismatch.cursor.clone()).collect();
        if cursors.is_empty() {
            continue;
        }
        let body = Body::<()> { cursors, dropped: Vec::new(), facts: Vec::new() }.encode();
        append(journals, &log, body, now).await?;
    }
    Ok(())
}

/// Starts a new epoch in the journal itself, so that whichever process starts next sends nothing from earlier
/// epochs.
pub(super) async fn start_epoch(
    journals: &StoresByRole,
    revoked_tokens: &[&str],
    now: Timestamp,
) -> Result<(), Error> {
    let facts = decide::start_epoch(&Incidents::load(&*journals.incidents).await?.state, revoked_tokens, now);
    let body = pd_pipeline::compiled::encode_facts(facts);
    append(journals, &JournalName::incidents(), body, now).await
}

async fn append(
    journals: &StoresByRole,
    log: &JournalName,
    body: Bytes,
    now: Timestamp,
) -> Result<(), Error> {
    let journal = journals.store_for(log);
    let entry = Entry { id: SystemIds.uuid(now), writer: SystemIds.uuid(now), at: now, format: FORMAT, body };
    match journal.append(log, journal.extent(log).await?.next, entry).await? {
        AppendResult::Appended => Ok(()),
        AppendResult::Taken(_) | AppendResult::Sealed => Err(Error::InUse(log.as_str().into())),
    }
}

//! Snapshots: parts in rows of their own, and one row for each journal that lists them.
//!
//! The list is overwritten, never deleted from, so that reading it skips no deleted rows. It names the parts of a
//! snapshot before they are written, and until they are deleted, so that a crash in between leaves none behind.

use std::collections::BTreeMap;

use bytes::Bytes;
use futures_util::stream::{self, StreamExt, TryStreamExt};
use serde::{Deserialize, Serialize};

use super::{CassandraJournalStore, Error, FailureKind, JournalName, Seq, Snapshot};
use crate::cassandra::Failure;
use crate::compression::{pack, unpack};
use crate::journal::ENTRY_BYTES_MAX;
use crate::journal::validation::{check_parts, check_sealed, check_size, other_part};

/// Parts are announced in the list this many at a time.
const PARTS_PER_RESERVATION: u32 = 16;
/// Concurrent statements about parts.
const CONCURRENCY: usize = 8;
/// Attempts to change the list while others change it, too.
const ATTEMPTS_MAX: usize = 10;

#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
struct SnapshotList {
    /// Newest first.
    sealed: Vec<Snapshot>,
    /// By position: a bound above the numbers of all parts that may have been written.
    parts: BTreeMap<u64, u32>,
}

impl SnapshotList {
    fn sealed(&self, at: Seq) -> Option<&Snapshot> {
        self.sealed.iter().find(|snapshot| snapshot.at == at)
    }
}

impl CassandraJournalStore {
    pub(super) async fn put_part(
        &self,
        log: &JournalName,
        at: Seq,
        part: u32,
        bytes: Bytes,
    ) -> Result<(), Error> {
        check_size("snapshot part", bytes.len())?;
        let (_, list) = self.list(log).await?;
        if list.sealed(at).is_some() {
            let same = self.part(log, at, part).await?.is_some_and(|there| there == bytes);
            return if same { Ok(()) } else { Err(other_part(log, at, part)) };
        }
        if list.parts.get(&at.0).is_none_or(|announced| *announced <= part) {
            self.change(log, |list| {
                let announced = list.parts.entry(at.0).or_default();
                *announced = (*announced).max((part / PARTS_PER_RESERVATION + 1) * PARTS_PER_RESERVATION);
                Ok(())
            })
            .await?;
        }
        let values = (self.namespace.key(log), at.0.cast_signed(), part.cast_signed(), pack(&bytes));
        self.store.write(&self.statements.put_part, values).await?;
        Ok(())
    }

    pub(super) async fn seal_parts(&self, log: &JournalName, snapshot: Snapshot) -> Result<(), Error> {
        let at = snapshot.at;
        if snapshot.parts == 0 {
            return check_parts(log, &snapshot, 0);
        }
        let (_, list) = self.list(log).await?;
        if list.sealed(at).is_none() {
            let there = stream::iter(0..snapshot.parts).map(|part| async move {
                let values = (self.namespace.key(log), at.0.cast_signed(), part.cast_signed());
                let row: Option<(i32,)> =
                    self.store.read(&self.statements.has_part, values).await?.first()?;
                row.map(drop).ok_or_else(|| missing(log, at, part))
            });
            there.buffer_unordered(CONCURRENCY).try_collect::<Vec<()>>().await?;
        }
        self.change(log, |list| match list.sealed(at) {
            Some(there) => check_sealed(log, there, &snapshot),
            // Somebody has dropped it since it was checked.
            None if !list.parts.contains_key(&at.0) => Err(missing(log, at, 0)),
            None => {
                let place = list.sealed.partition_point(|other| other.at > at);
                list.sealed.insert(place, snapshot.clone());
                Ok(())
            }
        })
        .await
    }

    pub(super) async fn sealed_snapshots(&self, log: &JournalName) -> Result<Vec<Snapshot>, Error> {
        Ok(self.list(log).await?.1.sealed)
    }

    pub(super) async fn sealed_part(
        &self,
        log: &JournalName,
        at: Seq,
        part: u32,
    ) -> Result<Option<Bytes>, Error> {
        match self.list(log).await?.1.sealed(at) {
            Some(_) => self.part(log, at, part).await,
            None => Ok(None),
        }
    }

    pub(super) async fn drop_parts(&self, log: &JournalName, below: Seq) -> Result<(), Error> {
        let (_, list) = self.list(log).await?;
        let parts: Vec<(u64, u32)> = list.parts.range(..below.0).map(|(at, parts)| (*at, *parts)).collect();
        if parts.is_empty() {
            return Ok(());
        }
        self.change(log, |list| {
            list.sealed.retain(|snapshot| snapshot.at >= below);
            Ok(())
        })
        .await?;
        let mut all = Vec::new();
        for (at, parts) in &parts {
            all.extend((0..*parts).map(|part| (*at, part)));
        }
        let deleting = stream::iter(all).map(|(at, part)| async move {
            let values = (self.namespace.key(log), at.cast_signed(), part.cast_signed());
            self.store.write(&self.statements.delete_part, values).await.map(drop)
        });
        deleting.buffer_unordered(CONCURRENCY).try_collect::<Vec<()>>().await?;
        self.change(log, |list| {
            // More may have been announced meanwhile.
            list.parts.retain(|at, announced| !parts.contains(&(*at, *announced)));
            Ok(())
        })
        .await
    }

    async fn part(&self, log: &JournalName, at: Seq, part: u32) -> Result<Option<Bytes>, Error> {
        let values = (self.namespace.key(log), at.0.cast_signed(), part.cast_signed());
        let row: Option<(Vec<u8>,)> = self.store.read(&self.statements.part, values).await?.first()?;
        let body =
            row.map(|(body,)| unpack(&body, ENTRY_BYTES_MAX).map_err(Failure::unreadable)).transpose()?;
        Ok(body)
    }

    /// The list, and its version; `None` before the first.
    async fn list(&self, log: &JournalName) -> Result<(Option<i64>, SnapshotList), Error> {
        let response = self.store.read(&self.statements.list, (self.namespace.key(log),)).await?;
        let row: Option<(Option<i64>, Option<String>)> = response.first()?;
        let Some((Some(version), Some(text))) = row else { return Ok((None, SnapshotList::default())) };
        let list = serde_json::from_str(&text).map_err(Failure::unreadable)?;
        Ok((Some(version), list))
    }

    /// Changes the list, and retries while others do. A change that was made but not answered is found made.
    async fn change(
        &self,
        log: &JournalName,
        change: impl Fn(&mut SnapshotList) -> Result<(), Error>,
    ) -> Result<(), Error> {
        for _ in 0..ATTEMPTS_MAX {
            let (version, mut list) = self.list(log).await?;
            let before = list.clone();
            change(&mut list)?;
            if list == before {
                return Ok(());
            }
            let text = serde_json::to_string(&list).map_err(|error| Error::Invalid(error.to_string()))?;
            let response = match version {
                None => {
                    self.store.write(&self.statements.first_list, (self.namespace.key(log), text)).await?
                }
                Some(version) => {
                    let values = (version + 1, text, self.namespace.key(log), version);
                    self.store.write(&self.statements.next_list, values).await?
                }
            };
            if response.rejected()?.is_none() {
                return Ok(());
            }
        }
        let reason = format!("too many concurrent changes to the snapshots of {log}");
        Err(Error::unavailable(reason, FailureKind::Unknown))
    }
}

fn missing(log: &JournalName, at: Seq, part: u32) -> Error {
    Error::Invalid(format!("part {part} of snapshot {at} of {log} is missing"))
}

//! Snapshot storage. Each part has its own row, and one row per journal lists the snapshots.
//!
//! The list is overwritten as a whole rather than having items deleted from it, so reading it scans no tombstones.
//! Parts are listed before they are written and stay listed until they are deleted, so a crash cannot leave
//! orphaned parts.

use std::collections::BTreeMap;

use bytes::Bytes;
use futures_util::stream::{self, StreamExt, TryStreamExt};
use serde::{Deserialize, Serialize};

use super::{CassandraJournalStore, Error, FailureKind, JournalName, Seq, Snapshot};
use crate::cassandra::Failure;
use crate::compression::{pack, unpack};
use crate::journal::ENTRY_BYTES_MAX;
use crate::journal::validation::{check_parts, check_sealed, check_size, other_part};

/// Number of parts that are reserved in the list at a time.
const PARTS_PER_RESERVATION: u32 = 16;
/// Maximum number of statements that operate on snapshot parts concurrently.
const CONCURRENCY: usize = 8;
/// Maximum number of attempts to update the list when other writers keep changing it.
const ATTEMPTS_MAX: usize = 10;

#[derive(Clone, Default, PartialEq, Eq, Debug, Serialize, Deserialize)]
struct SnapshotList {
    /// Newest first.
    sealed: Vec<Snapshot>,
    /// For each snapshot position, an exclusive upper bound on the part numbers that may have been written.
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
            let same = self.part(log, at, part).await?.is_some_and(|existing| existing == bytes);
            return if same { Ok(()) } else { Err(other_part(log, at, part)) };
        }
        if list.parts.get(&at.0).is_none_or(|reserved| *reserved <= part) {
            self.change(log, |list| {
                let reserved = list.parts.entry(at.0).or_default();
                *reserved = (*reserved).max((part / PARTS_PER_RESERVATION + 1) * PARTS_PER_RESERVATION);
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
            let checks = stream::iter(0..snapshot.parts).map(|part| async move {
                let values = (self.namespace.key(log), at.0.cast_signed(), part.cast_signed());
                let row: Option<(i32,)> =
                    self.store.read(&self.statements.has_part, values).await?.first()?;
                row.map(drop).ok_or_else(|| missing(log, at, part))
            });
            checks.buffer_unordered(CONCURRENCY).try_collect::<Vec<()>>().await?;
        }
        self.change(log, |list| match list.sealed(at) {
            Some(existing) => check_sealed(log, existing, &snapshot),
            // The snapshot was dropped after its parts were checked.
            None if !list.parts.contains_key(&at.0) => Err(missing(log, at, 0)),
            None => {
                let index = list.sealed.partition_point(|other| other.at > at);
                list.sealed.insert(index, snapshot.clone());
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
            // Keep a snapshot's record if more parts were reserved in the meantime.
            list.parts.retain(|at, reserved| !parts.contains(&(*at, *reserved)));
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

    /// Returns the list's version and the list. The version is `None` if the list has never been written.
    async fn list(&self, log: &JournalName) -> Result<(Option<i64>, SnapshotList), Error> {
        let response = self.store.read(&self.statements.list, (self.namespace.key(log),)).await?;
        let row: Option<(Option<i64>, Option<String>)> = response.first()?;
        let Some((Some(version), Some(text))) = row else { return Ok((None, SnapshotList::default())) };
        let list = serde_json::from_str(&text).map_err(Failure::unreadable)?;
        Ok((Some(version), list))
    }

    /// Updates the list with compare-and-set, retrying on conflicts. Retrying is safe even if an update was applied
    /// but its response was lost, because the retry then finds nothing to change.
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

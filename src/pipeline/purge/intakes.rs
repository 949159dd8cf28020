//! Truncates intake journals after archiving the events that the state still refers to. Also closes unused and idle
//! intakes, and drops closed ones that have been fully consumed.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_base::mutants::{self, Mutant};
use pd_base::time::Timestamp;
use pd_domain::event::EventAddress;
use pd_domain::state::State;
use pd_store::journal::{IntakeJournal, JournalName, JournalStore, Seq};
use tokio::sync::OnceCell;
use uuid::Uuid;

use super::registrations::ConsumedRegistrations;
use super::truncation::{self, Retention};
use super::{Deps, referenced};
use crate::intake_journal;
use crate::pacer::{Error, Job, Pace};
use crate::stage::{Replica, Stage};

pub(super) struct Intakes<I: Stage, N: Stage> {
    pub(super) deps: Deps<I, N>,
}

/// The part of an intake's event journal that is due for removal.
struct Removal {
    /// All entries before this slot are removed.
    to: Seq,
    /// Whether to drop the whole journal because it has no readers left.
    dropped: bool,
}

impl<I: Stage<State = State>, N: Stage> Intakes<I, N> {
    fn journal(&self) -> &dyn JournalStore {
        &*self.deps.env.intakes
    }

    /// Cleans up an intake's journal. A command journal is truncated or dropped directly. For an event journal,
    /// this only returns the part that is due for removal.
    async fn clean_up(
        &self,
        replica: &Replica<I>,
        log: &JournalName,
        (intake, kind): (Uuid, IntakeJournal),
        registrations: &OnceCell<ConsumedRegistrations>,
        pace: &mut Pace,
    ) -> Result<Option<Removal>, Error> {
        let retention = Retention::new(&self.deps.settings, self.deps.env.clock.now());
        let in_use =
            replica.state.intakes.contains_key(&intake) && !mutants::is(Mutant::ClosedWithoutDraining);
        if !in_use && pace.step(self.may_be_dropped(replica, log, intake, registrations, retention)).await? {
            if kind == IntakeJournal::Events {
                return Ok(Some(Removal { to: Seq(u64::MAX), dropped: true }));
            }
            pace.step(async { Ok(self.journal().drop_closed(log).await?) }).await?;
            return Ok(None);
        }
        let floor = truncation::removable_below(replica.cursors.get(log));
        if kind == IntakeJournal::Commands {
            truncation::truncate(self.journal(), log, floor, retention, pace).await?;
            return Ok(None);
        }
        if floor.0 < self.journal().segment_slots() {
            return Ok(None);
        }
        let first = pace.step(async { Ok(self.journal().extent(log).await?.first) }).await?;
        let mut to = first;
        while let Some(end) =
            pace.step(truncation::due_segment_end(self.journal(), log, to, floor, retention)).await?
        {
            to = end;
        }
        Ok((to > first).then_some(Removal { to, dropped: false }))
    }

    /// Whether a journal can be dropped, given that its intake is not in the state. The journal must be closed,
    /// past its retention period and fully consumed.
    async fn may_be_dropped(
        &self,
        replica: &Replica<I>,
        log: &JournalName,
        intake: Uuid,
        registrations: &OnceCell<ConsumedRegistrations>,
        retention: Retention,
    ) -> Result<bool, Error> {
        let extent = self.journal().extent(log).await?;
        if mutants::is(Mutant::ClosedWithoutDraining) {
            return Ok(extent.closed);
        }
        if !extent.closed {
            return Ok(false);
        }
        if extent.first == extent.next {
            return Ok(true);
        }
        if !retention.is_too_large(&extent) {
            let last = self.journal().entry(log, Seq(extent.next.0 - 1)).await?;
            if last.is_some_and(|last| !retention.has_expired(&last)) {
                return Ok(false);
            }
        }
        // A drained intake keeps its cursor until the stage appends its next entry, so the cursor may still exist.
        if let Some(cursor) = replica.cursors.get(log) {
            return Ok(cursor.next >= extent.next);
        }
        let index_cursor = replica.cursors.get(&JournalName::intake_index());
        let consumed = index_cursor.map_or(Seq::FIRST, |cursor| cursor.next);
        let registrations =
            registrations.get_or_try_init(|| ConsumedRegistrations::read(self.journal(), consumed)).await?;
        Ok(registrations.contains(intake))
    }

    /// Archives the events at `addresses`, which must all be in the same entry.
    async fn archive_events(&self, log: &JournalName, addresses: Vec<EventAddress>) -> Result<(), Error> {
        let Some(seq) = addresses.first().map(|address| Seq(address.seq)) else { return Ok(()) };
        // If the entry is missing, another process has archived its events and removed it.
        let Some(entry) = self.journal().entry(log, seq).await? else { return Ok(()) };
        let mut events = Vec::new();
        for address in addresses {
            match intake_journal::event_in_entry(&entry, address) {
                Some(event) => events.push(event),
                None => tracing::warn!(%address, "cannot read a referenced event"),
            }
        }
        Ok(self.deps.archive.put_events(events).await?)
    }

    /// Removes the expired parts of event journals, after archiving the events that the state still refers to.
    async fn remove(
        &self,
        replica: &Replica<I>,
        removals: BTreeMap<Uuid, Removal>,
        pace: &mut Pace,
    ) -> Result<(), Error> {
        if removals.is_empty() {
            return Ok(());
        }
        let mut ranges = BTreeMap::new();
        for (intake, removal) in &removals {
            let log = JournalName::intake_events(*intake);
            let first = pace.step(async { Ok(self.journal().extent(&log).await?.first) }).await?;
            ranges.insert(*intake, (first, removal.to));
        }
        let mut referenced = referenced::find(&replica.state, &ranges, pace).await?;
        for (intake, removal) in removals {
            let log = JournalName::intake_events(intake);
            for (seq, indices) in referenced.remove(&intake).unwrap_or_default() {
                let addresses =
                    indices.into_iter().map(|index| EventAddress { intake, seq, index }).collect();
                pace.step(self.archive_events(&log, addresses)).await?;
            }
            if removal.dropped {
                pace.step(async { Ok(self.journal().drop_closed(&log).await?) }).await?;
                continue;
            }
            let mut end = Seq::FIRST;
            while end < removal.to {
                end = pace
                    .step(async {
                        let first = self.journal().extent(&log).await?.first;
                        let end = Seq(first.0 + self.journal().segment_slots()).min(removal.to);
                        self.journal().truncate(&log, end).await?;
                        Ok(end)
                    })
                    .await?;
            }
        }
        Ok(())
    }

    /// Closes other processes' intakes that have been idle for a long time, and this process's intakes that still
    /// hold expired entries. A writer whose intake is closed opens a new one.
    async fn close_quiet(&self, replica: &Replica<I>, pace: &mut Pace) -> Result<(), Error> {
        let now = self.deps.env.clock.now();
        let settings = &self.deps.settings;
        let retention = Retention::new(settings, now);
        for (intake, known) in &replica.state.intakes {
            let is_own = known.process == self.deps.env.process;
            // Opening a new intake delays a request, so avoid doing it in the middle of a burst.
            let silent_since = now.minus(if is_own { settings.every } else { settings.silence });
            let events = JournalName::intake_events(*intake);
            let commands = JournalName::intake_commands(*intake);
            let is_candidate =
                !is_own || pace.step(self.should_replace(replica, &events, &commands, retention)).await?;
            let is_due = is_candidate
                && known.opened_at <= silent_since
                && pace.step(self.is_silent(&events, silent_since)).await?
                && pace.step(self.is_silent(&commands, silent_since)).await?;
            if is_due {
                pace.step(self.close(&events)).await?;
                pace.step(self.close(&commands)).await?;
            }
        }
        Ok(())
    }

    async fn close(&self, log: &JournalName) -> Result<(), Error> {
        if !self.journal().extent(log).await?.closed {
            tracing::info!(%log, "closing a quiet ingest journal");
            self.journal().close(log).await?;
        }
        Ok(())
    }

    /// Whether one of this process's intakes should be replaced with a new one.
    async fn should_replace(
        &self,
        replica: &Replica<I>,
        events: &JournalName,
        commands: &JournalName,
        retention: Retention,
    ) -> Result<bool, Error> {
        // An intake also looks idle while it is rejecting events because of its backlog. Do not replace the intake
        // until it is drained, because admission control tracks the backlog per intake and would forget about it.
        let consumed = replica.cursors.get(events).map_or(Seq::FIRST, |cursor| cursor.next);
        if consumed < self.journal().extent(events).await?.next {
            return Ok(false);
        }
        Ok(self.holds_expired_entries(events, retention).await?
            || self.holds_expired_entries(commands, retention).await?)
    }

    /// Whether the journal's oldest entry has expired. Truncation alone would not remove such an entry in time. It
    /// removes only whole segments, and a quiet server takes months to fill a segment.
    async fn holds_expired_entries(&self, log: &JournalName, retention: Retention) -> Result<bool, Error> {
        let extent = self.journal().extent(log).await?;
        if extent.first == extent.next {
            return Ok(false);
        }
        let oldest = self.journal().entry(log, extent.first).await?;
        Ok(oldest.is_some_and(|oldest| retention.has_expired(&oldest)))
    }

    async fn is_silent(&self, log: &JournalName, before: Timestamp) -> Result<bool, Error> {
        let extent = self.journal().extent(log).await?;
        if extent.first == extent.next {
            return Ok(true);
        }
        let last = self.journal().entry(log, Seq(extent.next.0 - 1)).await?;
        Ok(last.is_some_and(|last| last.at <= before))
    }
}

impl<I: Stage<State = State>, N: Stage> Job for Intakes<I, N> {
    fn name(&self) -> &'static str {
        "doors"
    }

    fn every(&self) -> Duration {
        self.deps.settings.every
    }

    fn round<'a>(&'a mut self, pace: &'a mut Pace) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            // Take cursors and event references from the same replica, so that no later fact can refer to entries
            // below these cursors.
            let replica = self.deps.incidents.replica.borrow().clone();
            let logs = pace.step(async { Ok(self.journal().journals().await?) }).await?;
            let mut removals = BTreeMap::new();
            // Loaded lazily, because it is needed only in the rare case that a journal is due to be dropped.
            let registrations = OnceCell::new();
            for log in &logs {
                if log.is_intake_index() {
                    let retention = Retention::new(&self.deps.settings, self.deps.env.clock.now());
                    let floor = truncation::removable_below(replica.cursors.get(log));
                    truncation::truncate(self.journal(), log, floor, retention, pace).await?;
                } else if let Some((intake, kind)) = log.intake()
                    && let Some(removal) =
                        self.clean_up(&replica, log, (intake, kind), &registrations, pace).await?
                {
                    removals.insert(intake, removal);
                }
            }
            self.remove(&replica, removals, pace).await?;
            self.close_quiet(&replica, pace).await
        })
    }
}

//! Truncates doors' journals, after archiving the events that the state still refers to. Closes unused and quiet doors, and
//! drops closed ones that are read to their end.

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

/// The part of a door's journal of events that is due for removal.
struct Removal {
    /// Every entry before this slot goes.
    to: Seq,
    /// The journal is dropped: nobody reads it any more.
    dropped: bool,
}

impl<I: Stage<State = State>, N: Stage> Intakes<I, N> {
    fn journal(&self) -> &dyn JournalStore {
        &*self.deps.env.intakes
    }

    /// Truncates or drops a door's journal of commands; returns what is due of its journal of events.
    async fn clean_up(
        &self,
        replica: &Replica<I>,
        log: &JournalName,
        (intake, kind): (Uuid, IntakeJournal),
        registrations: &OnceCell<ConsumedRegistrations>,
        pace: &mut Pace,
    ) -> Result<Option<Removal>, Error> {
        let keep = Retention::new(&self.deps.settings, self.deps.env.clock.now());
        let in_use =
            replica.state.intakes.contains_key(&intake) && !mutants::is(Mutant::ClosedWithoutDraining);
        if !in_use && pace.step(self.may_be_dropped(replica, log, intake, registrations, keep)).await? {
            if kind == IntakeJournal::Events {
                return Ok(Some(Removal { to: Seq(u64::MAX), dropped: true }));
            }
            pace.step(async { Ok(self.journal().drop_closed(log).await?) }).await?;
            return Ok(None);
        }
        let floor = truncation::removable_below(replica.cursors.get(log));
        if kind == IntakeJournal::Commands {
            truncation::truncate(self.journal(), log, floor, keep, pace).await?;
            return Ok(None);
        }
        if floor.0 < self.journal().segment_slots() {
            return Ok(None);
        }
        let first = pace.step(async { Ok(self.journal().extent(log).await?.first) }).await?;
        let mut to = first;
        while let Some(end) =
            pace.step(truncation::due_segment_end(self.journal(), log, to, floor, keep)).await?
        {
            to = end;
        }
        Ok((to > first).then_some(Removal { to, dropped: false }))
    }

    /// Whether a journal of a door that is not in the state may be dropped: it is closed, its retention time is over,
    /// and it was read to its end.
    async fn may_be_dropped(
        &self,
        replica: &Replica<I>,
        log: &JournalName,
        intake: Uuid,
        registrations: &OnceCell<ConsumedRegistrations>,
        keep: Retention,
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
        if !keep.is_too_large(&extent) {
            let last = self.journal().entry(log, Seq(extent.next.0 - 1)).await?;
            if last.is_some_and(|last| !keep.has_expired(&last)) {
                return Ok(false);
            }
        }
        // The stage forgets the cursor with its first entry after the door was drained.
        if let Some(cursor) = replica.cursors.get(log) {
            return Ok(cursor.next >= extent.next);
        }
        let index_cursor = replica.cursors.get(&JournalName::intake_index());
        let consumed = index_cursor.map_or(Seq::FIRST, |cursor| cursor.next);
        let registrations =
            registrations.get_or_try_init(|| ConsumedRegistrations::read(self.journal(), consumed)).await?;
        Ok(registrations.contains(intake))
    }

    /// Archives those events of one entry that the state refers to.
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

    /// Removes what is due of doors' events, after archiving those that the state refers to.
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

    /// Closes the doors of other processes that have written nothing for long, and those of this process that hold on to
    /// expired entries. A writer whose door is closed opens a new one.
    async fn close_quiet(&self, replica: &Replica<I>, pace: &mut Pace) -> Result<(), Error> {
        let now = self.deps.env.clock.now();
        let settings = &self.deps.settings;
        let keep = Retention::new(settings, now);
        for (intake, known) in &replica.state.intakes {
            let is_own = known.process == self.deps.env.process;
            // Opening a new door delays a request, which should not happen in the middle of a burst.
            let silent_since = now.minus(if is_own { settings.every } else { settings.silence });
            let events = JournalName::intake_events(*intake);
            let commands = JournalName::intake_commands(*intake);
            let is_candidate =
                !is_own || pace.step(self.should_replace(replica, &events, &commands, keep)).await?;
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

    /// Whether a door of this process should make way for a new one.
    async fn should_replace(
        &self,
        replica: &Replica<I>,
        events: &JournalName,
        commands: &JournalName,
        keep: Retention,
    ) -> Result<bool, Error> {
        // A door is also silent while it rejects events because of its backlog, which admission control counts per door.
        let consumed = replica.cursors.get(events).map_or(Seq::FIRST, |cursor| cursor.next);
        if consumed < self.journal().extent(events).await?.next {
            return Ok(false);
        }
        Ok(self.holds_expired_entries(events, keep).await?
            || self.holds_expired_entries(commands, keep).await?)
    }

    /// Truncation removes only whole segments, and a quiet server takes months to fill one.
    async fn holds_expired_entries(&self, log: &JournalName, keep: Retention) -> Result<bool, Error> {
        let extent = self.journal().extent(log).await?;
        if extent.first == extent.next {
            return Ok(false);
        }
        let oldest = self.journal().entry(log, extent.first).await?;
        Ok(oldest.is_some_and(|oldest| keep.has_expired(&oldest)))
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
            // Cursors and references are of one replica: no later fact can refer to entries below these cursors.
            let replica = self.deps.incidents.replica.borrow().clone();
            let logs = pace.step(async { Ok(self.journal().journals().await?) }).await?;
            let mut removals = BTreeMap::new();
            // Read only if a journal is due, which is rare.
            let registrations = OnceCell::new();
            for log in &logs {
                if log.is_intake_index() {
                    let keep = Retention::new(&self.deps.settings, self.deps.env.clock.now());
                    let floor = truncation::removable_below(replica.cursors.get(log));
                    truncation::truncate(self.journal(), log, floor, keep, pace).await?;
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

//! Keeps stores small: takes snapshots, truncates journals, archives closed incidents, expires the archive.
//!
//! Nothing that is needed is removed: the last two snapshots that were read back and the entries since the older one;
//! the entry before every cursor; the first and latest event of every alert in the state.
//! Every job may be interrupted at any moment and repeated, by this process or another.

mod archiving;
mod expiry;
mod intakes;
mod referenced;
mod registrations;
mod snapshot;
mod stage_journal;
mod truncation;

use std::sync::Arc;
use std::time::Duration;

use pd_domain::decide::input::Input;
use pd_domain::state::State;
use pd_store::archive::Archive;
use pd_store::journal::JournalName;
use tokio::sync::mpsc;

use self::archiving::Archiving;
use self::expiry::Expiry;
use self::intakes::Intakes;
use self::stage_journal::StageJournal;
use crate::pacer::Job;
use crate::stage::{self, Handle, ProcessEnv, Stage};

const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// A start reads less than this in no time.
const LAST_SNAPSHOT_BYTES: u64 = 1 << 20;

/// The shortest pause between two rounds.
const INTERVAL_MIN: Duration = Duration::from_secs(1);

/// Retention times, and how often the jobs run.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Settings {
    /// Entries that every reader has passed stay for this long,
    pub journal: Duration,
    /// unless their journal holds more bytes than this.
    pub journal_bytes_max: u64,
    /// Closed incidents move to the archive after this long.
    pub incidents: Duration,
    /// Closed incidents leave the archive after this long.
    pub archive: Duration,
    /// A snapshot is taken after this many entries,
    pub snapshot_entries: u64,
    /// or this many bytes of them,
    pub snapshot_bytes: u64,
    /// or at least one entry and this long.
    pub snapshot_age: Duration,
    /// Approximate size of a part of a snapshot.
    pub part_bytes: usize,
    /// A door whose process wrote nothing for this long is closed.
    pub silence: Duration,
    /// The pause between two rounds of the jobs that follow the journals.
    pub every: Duration,
    /// The pause between two rounds of the archive's expiry.
    pub expiry_every: Duration,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            journal: DAY,
            journal_bytes_max: 4 << 30,
            incidents: DAY,
            archive: 400 * DAY,
            snapshot_entries: 20_000,
            snapshot_bytes: 64 << 20,
            snapshot_age: DAY,
            part_bytes: 256 << 10,
            silence: DAY,
            every: Duration::from_secs(30),
            expiry_every: Duration::from_secs(60 * 60),
        }
    }
}

impl Settings {
    /// Shortens intervals to suit short retention times. Snapshots, too, must be taken often enough: a journal can be
    /// truncated only below its older snapshot. And the door of a process that is gone is dropped only once it is closed.
    #[must_use]
    pub fn with_adjusted_intervals(self) -> Self {
        let quarter = |kept: Duration| (kept / 4).max(INTERVAL_MIN);
        Self {
            every: self.every.min(quarter(self.journal.min(self.incidents))),
            expiry_every: self.expiry_every.min(quarter(self.archive)),
            snapshot_age: self.snapshot_age.min(self.journal),
            silence: self.silence.min(self.journal),
            ..self
        }
    }
}

pub struct Deps<I: Stage, N: Stage> {
    pub env: ProcessEnv,
    pub archive: Arc<dyn Archive>,
    pub incidents: Handle<I>,
    pub notify: Handle<N>,
    pub settings: Settings,
}

impl<I: Stage, N: Stage> Deps<I, N> {
    fn halts(&self) -> Vec<mpsc::Sender<stage::Error>> {
        vec![self.incidents.halt.clone(), self.notify.halt.clone()]
    }
}

impl<I: Stage, N: Stage> Clone for Deps<I, N> {
    fn clone(&self) -> Self {
        Self {
            env: self.env.clone(),
            archive: Arc::clone(&self.archive),
            incidents: self.incidents.clone(),
            notify: self.notify.clone(),
            settings: self.settings,
        }
    }
}

/// All jobs, for [`crate::pacer::Pacer::run`].
pub fn jobs<I, N>(parts: &Deps<I, N>) -> Vec<Box<dyn Job>>
where
    I: Stage<State = State, Input = Input>,
    N: Stage,
{
    let Deps { env: world, incidents, notify, settings, .. } = parts;
    let of_notify = notify.replica.clone();
    vec![
        Box::new(StageJournal::new(
            "incidents journal",
            (JournalName::incidents(), Arc::clone(&world.incidents)),
            (incidents.clone(), parts.halts()),
            move || of_notify.borrow().cursors.get(&JournalName::incidents()).cloned(),
            (Arc::clone(&world.clock), *settings),
        )),
        Box::new(notify_journal(parts, *settings)),
        Box::new(Intakes { deps: parts.clone() }),
        Box::new(Archiving::new(parts.clone())),
        Box::new(Expiry { deps: parts.clone() }),
    ]
}

/// A job for the end of a process whose next start has to wait for both states. That of `notify` is small, but its journal
/// is as long as the other.
pub fn last_job<I: Stage, N: Stage>(parts: &Deps<I, N>) -> Box<dyn Job> {
    Box::new(notify_journal(parts, Settings { snapshot_bytes: LAST_SNAPSHOT_BYTES, ..parts.settings }))
}

fn notify_journal<I: Stage, N: Stage>(parts: &Deps<I, N>, settings: Settings) -> StageJournal<N> {
    let of_incidents = parts.incidents.replica.clone();
    StageJournal::new(
        "notify journal",
        (JournalName::notify(), Arc::clone(&parts.env.notify)),
        (parts.notify.clone(), parts.halts()),
        move || of_incidents.borrow().cursors.get(&JournalName::notify()).cloned(),
        (Arc::clone(&parts.env.clock), settings),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_kept_shortly_is_looked_at_often() {
        let check = |journal: u64, incidents: u64, every: u64| {
            let seconds = Duration::from_secs;
            let (journal, incidents) = (seconds(journal), seconds(incidents));
            let settings = Settings { journal, incidents, ..Settings::default() }.with_adjusted_intervals();
            assert_eq!(settings.every, seconds(every), "{journal:?}, {incidents:?}");
            assert_eq!(settings.snapshot_age, journal.min(DAY));
            assert_eq!(settings.silence, journal.min(DAY));
        };
        assert_eq!(Settings::default().with_adjusted_intervals(), Settings::default());
        check(86_400, 3_600, 30);
        check(60, 86_400, 15);
        check(86_400, 20, 5);
        check(1, 1, 1);
        let kept = Settings { archive: Duration::from_secs(60), ..Settings::default() };
        assert_eq!(kept.with_adjusted_intervals().expiry_every, Duration::from_secs(15));
    }
}

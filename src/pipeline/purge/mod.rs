//! Background jobs that keep the stores small by taking snapshots, truncating journals, archiving closed incidents
//! and expiring the archive.
//!
//! The jobs always keep the last two verified snapshots, and all entries since the older one. They also keep the
//! entry before every cursor, and the first and latest event of every alert in the state.
//!
//! Any job can be interrupted at any point and safely repeated, by this process or another.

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

/// Size threshold for the snapshot at shutdown. If the new entries total less than this, no snapshot is taken,
/// because replaying them at startup takes negligible time.
const LAST_SNAPSHOT_BYTES: u64 = 1 << 20;

/// Minimum interval between two rounds of a job.
const INTERVAL_MIN: Duration = Duration::from_secs(1);

/// Retention times, and how often the jobs run.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Settings {
    /// How long entries are kept after every reader has consumed them.
    pub journal: Duration,
    /// Journal size in bytes above which consumed entries are removed before their retention period ends.
    pub journal_bytes_max: u64,
    /// Closed incidents move to the archive after this long.
    pub incidents: Duration,
    /// Closed incidents are deleted from the archive after this long.
    pub archive: Duration,
    /// Number of new entries that triggers a snapshot.
    pub snapshot_entries: u64,
    /// Total size in bytes of new entries that triggers a snapshot.
    pub snapshot_bytes: u64,
    /// Time since the last snapshot that triggers another, provided that there is at least one new entry.
    pub snapshot_age: Duration,
    /// Approximate size of each snapshot part.
    pub part_bytes: usize,
    /// An intake is closed once its process has written nothing for this long.
    pub silence: Duration,
    /// Interval between rounds of the snapshot, truncation and archiving jobs.
    pub every: Duration,
    /// Interval between rounds of the archive expiry job.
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
    /// Shortens the intervals to suit short retention periods.
    ///
    /// The snapshot age is shortened too, because a journal can be truncated only up to the older of its two
    /// snapshots. So is the idle timeout for intakes, because a dead process's intake must time out and be closed
    /// before it can be dropped.
    #[must_use]
    pub fn with_adjusted_intervals(self) -> Self {
        let quarter = |retention: Duration| (retention / 4).max(INTERVAL_MIN);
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

/// Returns all purge jobs, to be passed to [`crate::pacer::Pacer::run`].
pub fn jobs<I, N>(deps: &Deps<I, N>) -> Vec<Box<dyn Job>>
where
    I: Stage<State = State, Input = Input>,
    N: Stage,
{
    let Deps { env, incidents, notify, settings, .. } = deps;
    let notify_replica = notify.replica.clone();
    vec![
        Box::new(StageJournal::new(
            "incidents journal",
            (JournalName::incidents(), Arc::clone(&env.incidents)),
            (incidents.clone(), deps.halts()),
            move || notify_replica.borrow().cursors.get(&JournalName::incidents()).cloned(),
            (Arc::clone(&env.clock), *settings),
        )),
        Box::new(notify_journal(deps, *settings)),
        Box::new(Intakes { deps: deps.clone() }),
        Box::new(Archiving::new(deps.clone())),
        Box::new(Expiry { deps: deps.clone() }),
    ]
}

/// Returns the job that snapshots the `notify` stage at shutdown. This speeds up the next startup, which has to
/// wait until both stages have loaded their state. The `notify` state is small, but its journal is as long as the
/// incidents journal and is slow to replay.
pub fn last_job<I: Stage, N: Stage>(deps: &Deps<I, N>) -> Box<dyn Job> {
    Box::new(notify_journal(deps, Settings { snapshot_bytes: LAST_SNAPSHOT_BYTES, ..deps.settings }))
}

fn notify_journal<I: Stage, N: Stage>(deps: &Deps<I, N>, settings: Settings) -> StageJournal<N> {
    let incidents_replica = deps.incidents.replica.clone();
    StageJournal::new(
        "notify journal",
        (JournalName::notify(), Arc::clone(&deps.env.notify)),
        (deps.notify.clone(), deps.halts()),
        move || incidents_replica.borrow().cursors.get(&JournalName::notify()).cloned(),
        (Arc::clone(&deps.env.clock), settings),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_retention_shortens_job_intervals() {
        let check = |journal: u64, incidents: u64, every: u64| {
            let seconds = Duration::from_secs;
            let journal = seconds(journal);
            let incidents = seconds(incidents);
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
        let short_archive = Settings { archive: Duration::from_secs(60), ..Settings::default() };
        assert_eq!(short_archive.with_adjusted_intervals().expiry_every, Duration::from_secs(15));
    }
}

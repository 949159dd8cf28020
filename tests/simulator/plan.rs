//! The parameters that a seed determines, including which faults occur and how often.

use std::time::Duration;

use pd_domain::system::budget::Budget;
use pd_domain::user::Channel;
use pd_pipeline::purge;
use pd_store::journal::ENTRY_BYTES_MAX;

use super::rng::Rng;
use super::{overload, provider_outages};

/// What a run is meant to verify.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Mode {
    /// Anything may fail at any time, and no invariant may ever be violated.
    Safety,
    /// All faults end at some point, and all work must then finish within a time limit.
    Liveness,
    /// For a while, everything is slow, the load is high, a provider throttles many messages, and a process is
    /// frozen. Overload protection must uphold its guarantees, and the liveness checks apply afterward.
    Overload,
    /// A liveness run in which users reply, messages are reported as undelivered, providers are polled, and events
    /// go to a forwarding destination and a webhook subscription. The stores may be restored from a backup before
    /// the faults end.
    Replies,
    /// A liveness run in which alert sources attach ordering information to their events. The events may arrive
    /// late or twice.
    Sources,
    /// A liveness run in which incidents are paused, merged and auto-resolved.
    Holds,
    /// A liveness run on data in the first storage format. Processes crash while migrating it, and an administrator
    /// later enables the newest format.
    Upgrade,
    /// A liveness run with outage buffers. One machine or all of them lose access to the stores, and some crash
    /// during the outage.
    Outage,
    /// Providers fail in every possible way, for anywhere from seconds to hours. Every incident must reach a person
    /// soon after the providers recover.
    Providers,
}

/// A kind of fault.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum FaultKind {
    /// A process dies without warning.
    Crash,
    /// A process stops gracefully.
    Stop,
    /// A process is frozen for a while.
    Freeze,
    /// A process is frozen for so long that other processes truncate journal entries that it has not read yet.
    LongFreeze,
    /// A machine cannot reach a store.
    Isolation,
    /// Operations on a store fail or are slow.
    StoreFaults,
    /// A machine's clock is off by more than the maximum allowed skew.
    Clock,
    /// A channel's provider fails in several ways.
    Provider,
    /// The archive is unavailable.
    Archive,
    /// A journal is unavailable, or cannot be read.
    Journal,
    /// A stored snapshot is corrupted.
    SnapshotCorruption,
    /// A process dies, and the events that it accepted stay unreadable until well after the other processes have
    /// declared it dead.
    UnreadIntake,
}

const FAULT_KINDS: [FaultKind; 12] = [
    FaultKind::Crash,
    FaultKind::Stop,
    FaultKind::Freeze,
    FaultKind::LongFreeze,
    FaultKind::Isolation,
    FaultKind::StoreFaults,
    FaultKind::Clock,
    FaultKind::Provider,
    FaultKind::Archive,
    FaultKind::Journal,
    FaultKind::SnapshotCorruption,
    FaultKind::UnreadIntake,
];

/// The faults that may occur in [`Mode::Outage`]. The other faults are excluded because the checks in that mode
/// need to know which machines can reach the stores.
const OUTAGE_MODE_FAULTS: [FaultKind; 6] = [
    FaultKind::Crash,
    FaultKind::Stop,
    FaultKind::StoreFaults,
    FaultKind::Clock,
    FaultKind::Provider,
    FaultKind::Journal,
];

/// A planned restore of the stores from a backup.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Restore {
    /// When the backup is taken.
    pub(super) copied_at: Duration,
    /// The time between the backup and the restore. Everything written in this period is lost.
    pub(super) lost_period: Duration,
    /// How long processes keep running on the restored stores before they are stopped and the stores are restored
    /// again. `None` means that the processes are stopped before the restore, which is the correct procedure.
    pub(super) keep_running_for: Option<Duration>,
}

impl Restore {
    /// Plans a backup at a random time in a window of `within` seconds, and a restore that loses up to `within / 3`
    /// seconds of writes.
    fn new(rng: &Rng, within: u64) -> Self {
        let copied_at = Duration::from_secs(40 + rng.below(within));
        let lost = rng.millis(10_000, within * 1000 / 3);
        let keep_running_for = rng.permille(600).then(|| rng.millis(1_000, 30_000));
        Self { copied_at, lost_period: lost, keep_running_for }
    }

    /// Returns the approximate time of the final restore.
    pub(super) fn ends_at(self) -> Duration {
        self.copied_at + self.lost_period + self.keep_running_for.unwrap_or_default()
    }
}

/// A machine that never recovers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct LostMachine {
    pub(super) machine: usize,
    /// Whether its process stays frozen instead of crashing.
    pub(super) frozen: bool,
}

/// The parameters of a run, as determined by its seed.
#[derive(Clone, Debug)]
pub(super) struct Plan {
    pub(super) mode: Mode,
    /// Set if the servers have an outage buffer.
    pub(super) outage: Option<OutageScenario>,
    pub(super) machines: usize,
    /// The kinds of faults in this run. A kind that is listed twice is twice as likely.
    pub(super) fault_kinds: Vec<FaultKind>,
    /// The mean time between two faults.
    pub(super) fault_interval: Duration,
    /// Number of monitoring systems.
    pub(super) monitors: usize,
    /// The mean interval between two events from one monitoring system.
    pub(super) event_pause: Duration,
    /// The number of messages, out of every 1,000, that a responder acts on.
    pub(super) responder_permille: u64,
    pub(super) purge: purge::Settings,
    pub(super) restore: Option<Restore>,
    pub(super) entry_bytes_max: usize,
    pub(super) bundle_max: usize,
    /// The number of slots in a journal segment.
    pub(super) segment: u64,
    /// The machine that does not recover when everything else heals.
    pub(super) lost_machine: Option<LostMachine>,
    /// The size of each outage buffer, in bytes.
    pub(super) buffer_bytes: u64,
    /// The largest offset of a healthy clock, in milliseconds.
    pub(super) clock_off_ms: u64,
    /// When the last events are sent.
    pub(super) events_until: Duration,
    /// When all faults end.
    pub(super) heals_at: Duration,
    pub(super) ends_at: Duration,
}

/// What happens in [`Mode::Outage`], besides the loss of the database.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum OutageScenario {
    RandomFaults,
    /// See [`super::outage_responses`].
    Scripted,
    /// Everything that happens in [`Mode::Providers`].
    FailingProviders,
    /// See [`super::returning_server`].
    ReturningServer,
}

impl OutageScenario {
    /// Whether there are no random alerts, responses or faults.
    pub(super) fn is_scripted(self) -> bool {
        matches!(self, Self::Scripted | Self::ReturningServer)
    }
}

impl Plan {
    pub(super) fn new(seed: u64, mode: Mode, rng: &Rng) -> Self {
        if mode != Mode::Outage {
            return Self::of_mode(seed, mode, rng);
        }
        let (scenario, mode) = match seed % 5 {
            0 => (OutageScenario::FailingProviders, Mode::Providers),
            _ if seed % 20 == 11 => (OutageScenario::ReturningServer, mode),
            1 | 3 => (OutageScenario::Scripted, mode),
            _ => (OutageScenario::RandomFaults, mode),
        };
        let mut plan = Self { outage: Some(scenario), ..Self::of_mode(seed, mode, rng) };
        if scenario == OutageScenario::ReturningServer {
            // The resolved incidents either are or are not archived by the time the server returns.
            plan.purge.incidents = Duration::from_secs(*rng.pick(&[40, 150]));
        }
        if scenario.is_scripted() { Self { monitors: 0, buffer_bytes: 1 << 20, ..plan } } else { plan }
    }

    fn of_mode(seed: u64, mode: Mode, rng: &Rng) -> Self {
        let kinds: &[FaultKind] = if mode == Mode::Outage { &OUTAGE_MODE_FAULTS } else { &FAULT_KINDS };
        let mut fault_kinds: Vec<_> = kinds.iter().copied().filter(|_| rng.permille(450)).collect();
        for _ in 0..2 {
            fault_kinds.push(*rng.pick(kinds));
        }
        let seconds = Duration::from_secs;
        let monitors = 4 + rng.index(8);
        let (events_until, heals_at, ends_at) = match mode {
            Mode::Safety => (seconds(570), seconds(600), seconds(600)),
            Mode::Liveness => (seconds(400), seconds(340), seconds(600)),
            Mode::Outage => (seconds(260), seconds(250), seconds(450)),
            Mode::Providers => {
                let heals_at = provider_outages::outage_duration(rng);
                (heals_at, heals_at, heals_at + seconds(201))
            }
            Mode::Overload => (seconds(300), seconds(240), seconds(450)),
            Mode::Replies | Mode::Sources | Mode::Holds | Mode::Upgrade => {
                (seconds(300), seconds(250), seconds(450))
            }
        };
        if mode == Mode::Replies {
            // This mode has many providers, and each of them should fail occasionally.
            fault_kinds.extend([FaultKind::Provider; 2]);
        }
        // The approximate total number of events, regardless of the number of monitoring systems.
        let events = if matches!(mode, Mode::Replies | Mode::Sources | Mode::Holds | Mode::Upgrade) {
            100
        } else {
            200
        };
        let event_pause = events_until * u32::try_from(monitors).unwrap_or(1) / events;
        // Use low limits so that even short runs reach them.
        let (entry_bytes_max, bundle_max) = match seed % 4 {
            0 => (ENTRY_BYTES_MAX, Budget::FULL.bundle_max),
            1 => (16 << 10, 8),
            2 => (32 << 10, 24),
            _ => (16 << 10, 3),
        };
        Self {
            mode,
            outage: None,
            entry_bytes_max,
            bundle_max,
            machines: if mode == Mode::Providers { 1 + rng.index(3) } else { 3 },
            fault_kinds,
            fault_interval: seconds(5 + rng.below(40)),
            monitors: if mode == Mode::Providers { 0 } else { monitors },
            event_pause,
            responder_permille: if mode == Mode::Replies { 50 } else { 100 + rng.below(500) },
            purge: purge::Settings {
                journal: seconds(10 + rng.below(40)),
                incidents: seconds(40 + rng.below(120)),
                snapshot_entries: 20 + rng.below(100),
                snapshot_age: seconds(40),
                part_bytes: 4 << 10,
                silence: seconds(50 + rng.below(100)),
                every: seconds(3 + rng.below(8)),
                expiry_every: seconds(60),
                ..purge::Settings::default()
            },
            restore: match mode {
                Mode::Safety => rng.permille(150).then(|| Restore::new(rng, 360)),
                Mode::Replies => rng.permille(300).then(|| Restore::new(rng, 120)),
                Mode::Liveness
                | Mode::Overload
                | Mode::Sources
                | Mode::Holds
                | Mode::Upgrade
                | Mode::Outage
                | Mode::Providers => None,
            },
            segment: *rng.pick(&[16, 32, 64, 256]),
            lost_machine: (mode == Mode::Liveness && rng.permille(300))
                .then(|| LostMachine { machine: rng.index(3), frozen: rng.permille(500) }),
            buffer_bytes: if mode == Mode::Outage && rng.permille(250) { 4 << 10 } else { 1 << 20 },
            clock_off_ms: 950,
            events_until,
            heals_at,
            ends_at,
        }
    }

    /// Returns a random offset for a healthy clock, in milliseconds.
    pub(super) fn offset(&self, rng: &Rng) -> i64 {
        let off = rng.below(2 * self.clock_off_ms + 1);
        i64::try_from(off).unwrap_or(0) - i64::try_from(self.clock_off_ms).unwrap_or(0)
    }

    /// A random drift, in parts per million.
    #[expect(clippy::unused_self, reason = "beside the offset")]
    pub(super) fn drift(&self, rng: &Rng) -> i64 {
        i64::try_from(rng.below(101)).unwrap_or(0) - 50
    }

    /// The channels that have providers.
    pub(super) fn channels(&self) -> &'static [Channel] {
        match self.mode {
            Mode::Safety
            | Mode::Liveness
            | Mode::Overload
            | Mode::Sources
            | Mode::Holds
            | Mode::Upgrade
            | Mode::Outage
            | Mode::Providers => &[Channel::Email, Channel::Webhook, Channel::Sms, Channel::Console],
            Mode::Replies => {
                &[Channel::Email, Channel::Sms, Channel::Telegram, Channel::Subscription, Channel::Console]
            }
        }
    }

    pub(super) fn clocks_in_bounds(&self) -> bool {
        matches!(self.mode, Mode::Overload | Mode::Providers) || !self.fault_kinds.contains(&FaultKind::Clock)
    }

    /// Returns the current load, as a multiple of the normal load.
    pub(super) fn load_factor(&self, elapsed: Duration) -> u32 {
        let is_overloaded = self.mode == Mode::Overload && overload::OVERLOAD_PERIOD.contains(&elapsed);
        if is_overloaded { overload::LOAD_FACTOR } else { 1 }
    }
}

//! What a seed decides: a random choice of faults, and how often they occur.

use std::time::Duration;

use pd_domain::system::budget::Budget;
use pd_domain::user::Channel;
use pd_pipeline::purge;
use pd_store::journal::ENTRY_BYTES_MAX;

use super::rng::Rng;
use super::{overload, provider_outages};

/// What a run is to prove.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Mode {
    /// Anything may fail at any time; no promise may ever be broken.
    Safety,
    /// From some moment on everything works again; then all work must be done within a bound.
    Liveness,
    /// For a while everything is slow, the load is high, a provider refuses many messages, and a process is frozen.
    /// Overload protection must keep its promises; then as for liveness.
    Overload,
    /// As for liveness: people answer, messages are reported as undelivered, providers are polled,
    /// and events go to a forward and a subscription. The stores may be restored before everything works again.
    Replies,
    /// As for liveness: senders give their events an order, and deliver them late and twice.
    Sources,
    /// As for liveness, on data in the first storage format. Processes crash while they migrate it, and an administrator
    /// later enables the newest format.
    Upgrade,
    /// As for liveness, with outage buffers. All machines or single ones lose the stores, and some crash meanwhile.
    Outage,
    /// Providers fail in every way, for seconds to hours. Every incident must reach a person soon afterward.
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
    /// A process is frozen for so long that others truncate what it would have read next.
    LongFreeze,
    /// A machine cannot reach a store.
    Isolation,
    /// Operations on a store fail or are slow.
    StoreFaults,
    /// A machine's clock is wrong by more than the bound.
    Clock,
    /// A channel's provider fails in several ways.
    Provider,
    /// The archive does not answer.
    Archive,
    /// A journal is unavailable, or cannot be read.
    Journal,
    /// The content of a stored snapshot changes.
    SnapshotCorruption,
    /// A process dies, and the events that it accepted cannot be read for longer than others wait for dead processes.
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

/// What may happen beside the outages of [`Mode::Outage`], which need to know who can reach the stores.
const OUTAGE_MODE_FAULTS: [FaultKind; 6] = [
    FaultKind::Crash,
    FaultKind::Stop,
    FaultKind::StoreFaults,
    FaultKind::Clock,
    FaultKind::Provider,
    FaultKind::Journal,
];

/// Stores are restored from a backup.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Restore {
    /// When the backup is taken.
    pub(super) copied_at: Duration,
    /// The time between the backup and its restore, of which everything is lost.
    pub(super) lost_period: Duration,
    /// How long processes keep running on the restored stores before they are stopped and the stores are restored
    /// again; `None`: they are stopped first, as they should be.
    pub(super) keep_running_for: Option<Duration>,
}

impl Restore {
    /// The backup is taken within so many seconds, and a third of that time may be lost.
    fn new(chance: &Rng, within: u64) -> Self {
        let copied_at = Duration::from_secs(40 + chance.below(within));
        let lost = chance.millis(10_000, within * 1000 / 3);
        let goes_on = chance.permille(600).then(|| chance.millis(1_000, 30_000));
        Self { copied_at, lost_period: lost, keep_running_for: goes_on }
    }

    /// About when the stores are restored for the last time.
    pub(super) fn ends_at(self) -> Duration {
        self.copied_at + self.lost_period + self.keep_running_for.unwrap_or_default()
    }
}

/// A machine that never recovers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct LostMachine {
    pub(super) machine: usize,
    /// Its process exists, but is frozen.
    pub(super) frozen: bool,
}

/// What this seed decides.
#[derive(Clone, Debug)]
pub(super) struct Plan {
    pub(super) mode: Mode,
    pub(super) machines: usize,
    /// The kinds of faults in this run; one that is listed twice is twice as likely.
    pub(super) fault_kinds: Vec<FaultKind>,
    /// The mean time between two faults.
    pub(super) fault_interval: Duration,
    /// Number of monitoring systems.
    pub(super) monitors: usize,
    /// The mean pause between two events of one monitoring system.
    pub(super) event_pause: Duration,
    /// Of 1,000 messages, how many a responder acts on.
    pub(super) responder_permille: u64,
    pub(super) purge: purge::Settings,
    pub(super) restore: Option<Restore>,
    pub(super) entry_bytes_max: usize,
    pub(super) bundle_max: usize,
    /// Slots in a segment.
    pub(super) segment: u64,
    /// The machine that does not recover when everything else heals.
    pub(super) lost_machine: Option<LostMachine>,
    /// The size of each outage buffer.
    pub(super) buffer_bytes: u64,
    /// The largest offset of a healthy clock, in milliseconds.
    pub(super) clock_off_ms: u64,
    /// When the last events are sent.
    pub(super) events_until: Duration,
    /// When all faults end.
    pub(super) heals_at: Duration,
    pub(super) ends_at: Duration,
}

impl Plan {
    pub(super) fn new(seed: u64, mode: Mode, chance: &Rng) -> Self {
        let kinds: &[FaultKind] = if mode == Mode::Outage { &OUTAGE_MODE_FAULTS } else { &FAULT_KINDS };
        let mut troubles: Vec<_> = kinds.iter().copied().filter(|_| chance.permille(450)).collect();
        for _ in 0..2 {
            troubles.push(*chance.pick(kinds));
        }
        let seconds = Duration::from_secs;
        let monitors = 4 + chance.index(8);
        let (events_until, heals_at, ends_at) = match mode {
            Mode::Safety => (seconds(570), seconds(600), seconds(600)),
            Mode::Liveness => (seconds(400), seconds(340), seconds(600)),
            Mode::Outage => (seconds(260), seconds(250), seconds(450)),
            Mode::Providers => {
                let heals_at = provider_outages::outage_duration(chance);
                (heals_at, heals_at, heals_at + seconds(201))
            }
            Mode::Overload => (seconds(300), seconds(240), seconds(450)),
            Mode::Replies | Mode::Sources | Mode::Upgrade => (seconds(300), seconds(250), seconds(450)),
        };
        if mode == Mode::Replies {
            // Each of its many providers is to fail now and then.
            troubles.extend([FaultKind::Provider; 2]);
        }
        // About so many events, however many monitoring systems there are.
        let events = if matches!(mode, Mode::Replies | Mode::Sources | Mode::Upgrade) { 100 } else { 200 };
        let event_pause = events_until * u32::try_from(monitors).unwrap_or(1) / events;
        // Low limits let small runs reach them.
        let (entry_bytes_max, bundle_max) = match seed % 4 {
            0 => (ENTRY_BYTES_MAX, Budget::FULL.bundle_max),
            1 => (16 << 10, 8),
            2 => (32 << 10, 24),
            _ => (16 << 10, 3),
        };
        Self {
            mode,
            entry_bytes_max,
            bundle_max,
            machines: if mode == Mode::Providers { 1 + chance.index(3) } else { 3 },
            fault_kinds: troubles,
            fault_interval: seconds(5 + chance.below(40)),
            monitors: if mode == Mode::Providers { 0 } else { monitors },
            event_pause,
            responder_permille: if mode == Mode::Replies { 50 } else { 100 + chance.below(500) },
            purge: purge::Settings {
                journal: seconds(10 + chance.below(40)),
                incidents: seconds(40 + chance.below(120)),
                snapshot_entries: 20 + chance.below(100),
                snapshot_age: seconds(40),
                part_bytes: 4 << 10,
                silence: seconds(50 + chance.below(100)),
                every: seconds(3 + chance.below(8)),
                expiry_every: seconds(60),
                ..purge::Settings::default()
            },
            restore: match mode {
                Mode::Safety => chance.permille(150).then(|| Restore::new(chance, 360)),
                Mode::Replies => chance.permille(300).then(|| Restore::new(chance, 120)),
                Mode::Liveness
                | Mode::Overload
                | Mode::Sources
                | Mode::Upgrade
                | Mode::Outage
                | Mode::Providers => None,
            },
            segment: *chance.pick(&[16, 32, 64, 256]),
            lost_machine: (mode == Mode::Liveness && chance.permille(300))
                .then(|| LostMachine { machine: chance.index(3), frozen: chance.permille(500) }),
            buffer_bytes: if mode == Mode::Outage && chance.permille(250) { 4 << 10 } else { 1 << 20 },
            clock_off_ms: 950,
            events_until,
            heals_at,
            ends_at,
        }
    }

    /// A random offset of a healthy clock, in milliseconds.
    pub(super) fn offset(&self, chance: &Rng) -> i64 {
        let off = chance.below(2 * self.clock_off_ms + 1);
        i64::try_from(off).unwrap_or(0) - i64::try_from(self.clock_off_ms).unwrap_or(0)
    }

    /// A random drift, in parts per million.
    #[expect(clippy::unused_self, reason = "beside the offset")]
    pub(super) fn drift(&self, chance: &Rng) -> i64 {
        i64::try_from(chance.below(101)).unwrap_or(0) - 50
    }

    /// The channels that have providers.
    pub(super) fn channels(&self) -> &'static [Channel] {
        match self.mode {
            Mode::Safety
            | Mode::Liveness
            | Mode::Overload
            | Mode::Sources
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

    /// The present load, as a multiple of the usual one.
    pub(super) fn load_factor(&self, elapsed: Duration) -> u32 {
        let rushes = self.mode == Mode::Overload && overload::OVERLOAD_PERIOD.contains(&elapsed);
        if rushes { overload::LOAD_FACTOR } else { 1 }
    }
}

//! Injects faults between the machines and a store.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use pd_kit::memory::journal::{Fault, FaultPlan, Op, OpKind, ProcessId};
use pd_store::journal::{JournalName, Seq};

use super::gate::Gate;
use super::rng::Rng;
use super::simulation_run::machine_name;

/// The process ID that the checker uses to read stores. Its operations never fail.
pub(super) const CHECKER: ProcessId = 1000;

/// Maximum number of appends to one slot between two checks. More than this means that the process is retrying
/// without backoff.
const APPENDS_PER_SLOT_MAX: u32 = 50;
/// Maximum number of reads of one slot between two checks. This is higher than the limit for appends, because some
/// reads repeat legitimately, such as polls and the reads of requests that wait for the journal.
const READS_PER_SLOT_MAX: u32 = 250;

/// The rate of each kind of fault, per 1,000 operations by one machine on one store.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct FaultRates {
    pub(super) late: u64,
    pub(super) lost_reply: u64,
    pub(super) doubled: u64,
    pub(super) unavailable: u64,
    pub(super) no_space: u64,
    pub(super) slow: u64,
    pub(super) gap: u64,
    /// The longest delay of a late or slow operation, in milliseconds.
    pub(super) delay_max_ms: u64,
}

/// The faults that are injected between the machines and one store.
#[derive(Clone, Debug)]
pub(super) struct StoreFaults(Arc<Mutex<Inner>>);

#[derive(Debug)]
struct Inner {
    rng: Rng,
    rates: Vec<FaultRates>,
    /// Journals that are fully or partly unavailable, either to one machine or to all (`None`).
    outages: Vec<(JournalName, JournalOutage, Option<ProcessId>)>,
    /// Whether the store is unavailable to all machines.
    unavailable: bool,
    /// The machine whose next append fails, and the gate that freezes its process at that point.
    awaited_append: Option<(usize, Gate)>,
    /// Append attempts since the last check.
    appends: BTreeMap<(ProcessId, JournalName, Seq), u32>,
    /// Read attempts since the last check.
    reads: BTreeMap<(ProcessId, JournalName, Seq), u32>,
}

/// Which operations fail during a journal outage.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum JournalOutage {
    Complete,
    Reads,
    /// Reads below this slot fail, as when one partition is unavailable.
    ReadsBelow(Seq),
}

impl StoreFaults {
    pub(super) fn new(rng: Rng, machines: usize) -> Self {
        Self(Arc::new(Mutex::new(Inner {
            rng,
            rates: vec![FaultRates::default(); machines],
            outages: Vec::new(),
            unavailable: false,
            awaited_append: None,
            appends: BTreeMap::new(),
            reads: BTreeMap::new(),
        })))
    }

    pub(super) fn set_rates(&self, machine: usize, rates: FaultRates) {
        self.lock().rates[machine] = rates;
    }

    /// Makes a journal unavailable to one machine, or to all if `from` is `None`.
    pub(super) fn start_outage(&self, journal: &JournalName, outage: JournalOutage, from: Option<ProcessId>) {
        self.lock().outages.push((journal.clone(), outage, from));
    }

    /// Makes the journal available again.
    pub(super) fn end_outage(&self, journal: &JournalName) {
        self.lock().outages.retain(|(affected, ..)| affected != journal);
    }

    pub(super) fn end_all_outages(&self) {
        self.lock().outages.clear();
    }

    /// Makes the store unavailable to all machines, or available again.
    pub(super) fn set_unavailable(&self, unavailable: bool) {
        self.lock().unavailable = unavailable;
    }

    /// Fails the given machine's next append and freezes its process at that point. Pass `None` to cancel.
    pub(super) fn freeze_at_append(&self, target: Option<(usize, Gate)>) {
        self.lock().awaited_append = target;
    }

    /// Whether the fault set by `freeze_at_append` is still pending.
    pub(super) fn awaits_append(&self) -> bool {
        self.lock().awaited_append.is_some()
    }

    /// Reports the processes that retried an append or a read in a busy loop since the previous call.
    pub(super) fn take_busy_loops(&self) -> Vec<String> {
        let appends = std::mem::take(&mut self.lock().appends);
        let reads = std::mem::take(&mut self.lock().reads);
        appends
            .into_iter()
            .filter(|(_, attempts)| *attempts > APPENDS_PER_SLOT_MAX)
            .chain(reads.into_iter().filter(|(_, attempts)| *attempts > READS_PER_SLOT_MAX))
            .map(|((machine, journal, slot), attempts)| {
                let machine = machine_name(machine as usize);
                format!("{machine} tried slot {slot} of {journal} {attempts} times without backoff")
            })
            .collect()
    }

    /// Returns the fault plan that the store consults before each operation.
    pub(super) fn fault_plan(&self) -> impl FaultPlan {
        let faults = self.clone();
        move |op: &Op| faults.lock().fault(op)
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Inner {
    fn fault(&mut self, op: &Op) -> Fault {
        if op.kind == OpKind::Append
            && let Some(journal) = &op.journal
        {
            *self.appends.entry((op.process, journal.clone(), op.at)).or_default() += 1;
        }
        if op.kind == OpKind::Read
            && op.process != CHECKER
            && let Some(journal) = &op.journal
        {
            *self.reads.entry((op.process, journal.clone(), op.at)).or_default() += 1;
        }
        let is_awaited = |(machine, _): &mut (usize, Gate)| {
            op.kind == OpKind::Append && u32::try_from(*machine).ok() == Some(op.process)
        };
        if let Some((_, gate)) = self.awaited_append.take_if(is_awaited) {
            gate.freeze(true);
            return Fault::Unavailable;
        }
        let Some(rates) = self.rates.get(op.process as usize) else { return Fault::None };
        let blocks_op = |(journal, outage, from): &(JournalName, JournalOutage, Option<ProcessId>)| {
            op.journal.as_ref() == Some(journal)
                && from.is_none_or(|from| op.process == from)
                && match outage {
                    JournalOutage::Complete => true,
                    JournalOutage::Reads => op.kind == OpKind::Read,
                    JournalOutage::ReadsBelow(below) => op.kind == OpKind::Read && op.at < *below,
                }
        };
        if self.unavailable || self.outages.iter().any(blocks_op) {
            return Fault::Unavailable;
        }
        let random_delay = || self.rng.millis(1, rates.delay_max_ms.max(1));
        let mut roll = self.rng.below(1000);
        let mut hits = |permille: u64| {
            let is_hit = roll < permille;
            roll = if is_hit { u64::MAX } else { roll - permille.min(roll) };
            // Subtract each rate from the roll, so that the kinds of faults are mutually exclusive.
            is_hit
        };
        if hits(rates.late) {
            return Fault::Late { reported: random_delay(), applied: random_delay() };
        }
        if hits(rates.lost_reply) {
            return Fault::LostReply;
        }
        if hits(rates.doubled) {
            return Fault::Duplicated(random_delay());
        }
        if hits(rates.unavailable) {
            return Fault::Unavailable;
        }
        if op.kind.writes() && hits(rates.no_space) {
            return Fault::NoSpace;
        }
        if hits(rates.slow) {
            return Fault::Stall(random_delay());
        }
        if op.kind == OpKind::Read && hits(rates.gap) {
            return Fault::Gap(self.rng.index(3));
        }
        self.usual_delay(op)
    }

    /// Returns the latency of a healthy store: a few milliseconds for every write, and for some reads.
    fn usual_delay(&self, op: &Op) -> Fault {
        let takes_time = if op.kind.writes() { true } else { self.rng.permille(100) };
        if takes_time { Fault::Stall(Duration::from_millis(1 + self.rng.below(8))) } else { Fault::None }
    }
}

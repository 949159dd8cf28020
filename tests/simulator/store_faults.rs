//! Faults between the machines and a store.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use pd_kit::memory::journal::{Fault, FaultPlan, Op, OpKind, ProcessId};
use pd_store::journal::{JournalName, Seq};

use super::gate::Gate;
use super::rng::Rng;
use super::simulation_run::machine_name;

/// The process number by which the checks read stores; it never has a fault.
pub(super) const CHECKER: ProcessId = 1000;

/// More appends to one slot between two checks mean that the process retries without backoff.
const APPENDS_PER_SLOT_MAX: u32 = 50;
/// The same for reads, which polling and waiting requests repeat as well.
const READS_PER_SLOT_MAX: u32 = 250;

/// Of 1,000 operations of one machine on one store, how many fail in each way.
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

/// The faults between all machines and one store.
#[derive(Clone, Debug)]
pub(super) struct StoreFaults(Arc<Mutex<Inner>>);

#[derive(Debug)]
struct Inner {
    rng: Rng,
    rates: Vec<FaultRates>,
    /// Journals that one machine or all of them cannot use, or only not read.
    outages: Vec<(JournalName, JournalOutage, Option<ProcessId>)>,
    /// Whether the store is unavailable to everybody.
    unavailable: bool,
    /// The process to freeze at its next append, which fails.
    awaited_append: Option<(usize, Gate)>,
    /// Append attempts since the last check.
    appends: BTreeMap<(ProcessId, JournalName, Seq), u32>,
    /// The same for reads.
    reads: BTreeMap<(ProcessId, JournalName, Seq), u32>,
}

/// What is impossible with an unavailable journal.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum JournalOutage {
    Complete,
    Reads,
    /// Reading below this slot, as when one partition is unavailable.
    ReadsBelow(Seq),
}

impl StoreFaults {
    pub(super) fn new(chance: Rng, machines: usize) -> Self {
        Self(Arc::new(Mutex::new(Inner {
            rng: chance,
            rates: vec![FaultRates::default(); machines],
            outages: Vec::new(),
            unavailable: false,
            awaited_append: None,
            appends: BTreeMap::new(),
            reads: BTreeMap::new(),
        })))
    }

    pub(super) fn set_rates(&self, machine: usize, climate: FaultRates) {
        self.lock().rates[machine] = climate;
    }

    /// Makes a journal unavailable to one machine, or to all if `from` is `None`.
    pub(super) fn start_outage(&self, log: &JournalName, outage: JournalOutage, from: Option<ProcessId>) {
        self.lock().outages.push((log.clone(), outage, from));
    }

    /// Makes the journal available again.
    pub(super) fn end_outage(&self, log: &JournalName) {
        self.lock().outages.retain(|(there, ..)| there != log);
    }

    pub(super) fn end_all_outages(&self) {
        self.lock().outages.clear();
    }

    /// Makes the store unavailable to everybody, or available again.
    pub(super) fn set_unavailable(&self, closed: bool) {
        self.lock().unavailable = closed;
    }

    /// Fails the next append of this machine and freezes its process there; `None` cancels that.
    pub(super) fn freeze_at_append(&self, whom: Option<(usize, Gate)>) {
        self.lock().awaited_append = whom;
    }

    /// Whether such an append is still awaited.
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

    /// The faults, as the store consults them before each operation.
    pub(super) fn fault_plan(&self) -> impl FaultPlan {
        let weather = self.clone();
        move |op: &Op| weather.lock().fault(op)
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
        let is_it = |(machine, _): &mut (usize, Gate)| {
            op.kind == OpKind::Append && u32::try_from(*machine).ok() == Some(op.process)
        };
        if let Some((_, gate)) = self.awaited_append.take_if(is_it) {
            gate.freeze(true);
            return Fault::Unavailable;
        }
        let Some(climate) = self.rates.get(op.process as usize) else { return Fault::None };
        let blocks_op = |(log, outage, from): &(JournalName, JournalOutage, Option<ProcessId>)| {
            op.journal.as_ref() == Some(log)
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
        let time = || self.rng.millis(1, climate.delay_max_ms.max(1));
        let mut drawn = self.rng.below(1000);
        let mut falls = |permille: u64| {
            let here = drawn < permille;
            drawn = if here { u64::MAX } else { drawn - permille.min(drawn) };
            // Each rate is subtracted from what remains, so the kinds do not overlap.
            here
        };
        if falls(climate.late) {
            return Fault::Late { reported: time(), applied: time() };
        }
        if falls(climate.lost_reply) {
            return Fault::LostReply;
        }
        if falls(climate.doubled) {
            return Fault::Duplicated(time());
        }
        if falls(climate.unavailable) {
            return Fault::Unavailable;
        }
        if op.kind.writes() && falls(climate.no_space) {
            return Fault::NoSpace;
        }
        if falls(climate.slow) {
            return Fault::Stall(time());
        }
        if op.kind == OpKind::Read && falls(climate.gap) {
            return Fault::Gap(self.rng.index(3));
        }
        self.usual_delay(op)
    }

    /// A healthy store takes some milliseconds for a write, and sometimes for a read.
    fn usual_delay(&self, op: &Op) -> Fault {
        let takes_time = if op.kind.writes() { true } else { self.rng.permille(100) };
        if takes_time { Fault::Stall(Duration::from_millis(1 + self.rng.below(8))) } else { Fault::None }
    }
}

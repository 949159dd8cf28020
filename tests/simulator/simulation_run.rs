//! The shared state of one simulation run: machines, stores, the outside world, and the checker.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use pd_base::clock::{SharedClock, VirtualClock};
use pd_domain::user::Channel;
use pd_kit::memory::archive::MemoryArchive;
use pd_kit::memory::journal::{Fault, MemoryStore, Op};
use pd_pipeline::incidents::Incidents;
use pd_pipeline::ingest::{CommandIntake, EventIntake};
use pd_pipeline::notify::stage::Notify;
use pd_pipeline::stage::Handle;
use tokio::task::AbortHandle;
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

use super::check::Checker;
use super::clock::MachineClock;
use super::gate::Gate;
use super::installation::START;
use super::plan::Plan;
use super::providers::ProviderFaults;
use super::reply_providers::Messengers;
use super::rng::Rng;
use super::store_faults::{CHECKER, StoreFaults};
use super::trace::Trace;
use super::wake_order::WakeOrder;

/// The state that all tasks in one simulation run share.
pub(super) struct SimulationRun {
    pub(super) plan: Plan,
    pub(super) rng: Rng,
    /// The true time, without any machine's offset or drift.
    pub(super) clock: SharedClock,
    pub(super) trace: Trace,
    pub(super) intakes: MemoryStore,
    pub(super) stages: MemoryStore,
    pub(super) intake_store_faults: StoreFaults,
    pub(super) stage_store_faults: StoreFaults,
    pub(super) archive: Arc<MemoryArchive>,
    /// Orders tasks that are woken at the same moment.
    pub(super) wake_order: WakeOrder,
    machines: Mutex<Vec<Machine>>,
    provider_faults: Mutex<BTreeMap<Channel, ProviderFaults>>,
    messengers: Mutex<Messengers>,
    start_policy: Mutex<StartPolicy>,
    check: Mutex<Checker>,
}

/// Controls which machines may start a process.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) enum StartPolicy {
    #[default]
    Everywhere,
    OnlyOn(usize),
}

/// A machine, which runs one process after another.
pub(super) struct Machine {
    pub(super) clock: Arc<MachineClock>,
    pub(super) process: Option<Process>,
    /// Holds the machine's outage buffer, which survives process restarts.
    pub(super) disk: MemoryStore,
    /// Whether the machine cannot reach the other machines.
    pub(super) is_isolated: bool,
    /// Until this time, the machine responds to other machines but cannot call them.
    pub(super) calls_fail_until: Duration,
    /// Number of processes that have been started on this machine.
    pub(super) process_count: u32,
    /// Whether a backup has been restored. If so, a new epoch must begin. The real server records this with a
    /// marker in its data directory.
    pub(super) restored: bool,
}

/// A simulated server process.
#[derive(Clone)]
pub(super) struct Process {
    pub(super) id: Uuid,
    pub(super) gate: Gate,
    /// Requests a graceful shutdown.
    pub(super) stop: CancellationToken,
    pub(super) task: Option<AbortHandle>,
    /// `None` until the process is serving requests.
    pub(super) intake: Option<Intake>,
    /// `None` until the process has loaded its state.
    pub(super) stages: Option<StageHandles>,
}

/// The entry points through which a process accepts requests.
#[derive(Clone)]
pub(super) struct Intake {
    pub(super) events: axum::Router,
    /// Accepts events that were translated from formats other than Events API v2.
    pub(super) translated: EventIntake,
    pub(super) commands: CommandIntake,
    /// Responds to other servers.
    pub(super) outage: Option<Arc<pd_pipeline::outage::Outage>>,
    pub(super) stages: StageHandles,
    pub(super) clock: SharedClock,
    pub(super) gate: Gate,
}

/// The stages of a process.
#[derive(Clone)]
pub(super) struct StageHandles {
    pub(super) incidents: Handle<Incidents>,
    pub(super) notify: Handle<Notify>,
}

impl SimulationRun {
    pub(super) fn new(plan: Plan, rng: Rng, with_text: bool) -> Arc<Self> {
        let clock: SharedClock = Arc::new(VirtualClock::new(START));
        let trace = Trace::new(Arc::clone(&clock), with_text);
        let new_faults = || StoreFaults::new(rng.fork(), plan.machines);
        let intake_faults = new_faults();
        let stage_faults = new_faults();
        let intakes = MemoryStore::with_faults(intake_faults.fault_plan(), Arc::clone(&clock))
            .with_segments_of(plan.segment);
        let stages = MemoryStore::with_faults(stage_faults.fault_plan(), Arc::clone(&clock))
            .with_segments_of(plan.segment);
        let machine = |_| Machine {
            clock: MachineClock::new(Arc::clone(&clock), plan.offset(&rng), plan.drift(&rng)),
            process: None,
            disk: MemoryStore::with_faults(disk_latency, Arc::clone(&clock)),
            is_isolated: false,
            calls_fail_until: Duration::ZERO,
            process_count: 0,
            restored: false,
        };
        let machines: Vec<_> = (0..plan.machines).map(machine).collect();
        let disks = machines.iter().map(|machine| machine.disk.handle(CHECKER)).collect();
        let check = Mutex::new(Checker::new(&plan, intakes.clone(), stages.clone(), disks));
        let machines = Mutex::new(machines);
        Arc::new(Self {
            plan,
            rng,
            clock,
            trace,
            intakes,
            stages,
            intake_store_faults: intake_faults,
            stage_store_faults: stage_faults,
            archive: Arc::new(MemoryArchive::new()),
            wake_order: WakeOrder::default(),
            machines,
            provider_faults: Mutex::default(),
            messengers: Mutex::default(),
            start_policy: Mutex::default(),
            check,
        })
    }

    /// Time since the start of the run.
    pub(super) fn elapsed(&self) -> Duration {
        self.clock.monotonic()
    }

    pub(super) fn machine<T>(&self, machine: usize, f: impl FnOnce(&mut Machine) -> T) -> T {
        f(&mut lock(&self.machines)[machine])
    }

    /// Returns the running processes, each with the index of its machine.
    pub(super) fn processes(&self) -> Vec<(usize, Process)> {
        let machines = lock(&self.machines);
        machines.iter().enumerate().filter_map(|(n, machine)| Some((n, machine.process.clone()?))).collect()
    }

    /// Picks a random machine and returns its index and intake, or `None` if it is not serving requests.
    pub(super) fn random_intake(&self, rng: &Rng) -> Option<(usize, Intake)> {
        let machine = rng.index(self.plan.machines);
        let intake = self.machine(machine, |machine| machine.process.as_ref()?.intake.clone())?;
        Some((machine, intake))
    }

    pub(super) fn may_start(&self, machine: usize) -> bool {
        if self.is_lost(machine) {
            return false;
        }
        match *lock(&self.start_policy) {
            StartPolicy::Everywhere => true,
            StartPolicy::OnlyOn(only) => machine == only,
        }
    }

    /// Whether this machine never recovers.
    pub(super) fn is_lost(&self, machine: usize) -> bool {
        self.plan
            .lost_machine
            .is_some_and(|lost| lost.machine == machine && self.elapsed() >= self.plan.heals_at)
    }

    pub(super) fn set_start_policy(&self, policy: StartPolicy) {
        *lock(&self.start_policy) = policy;
    }

    /// Returns the faults that are currently injected into the provider for `channel`.
    pub(super) fn provider_faults(&self, channel: Channel) -> ProviderFaults {
        lock(&self.provider_faults).get(&channel).copied().unwrap_or_default()
    }

    pub(super) fn set_provider_faults(&self, channel: Channel, faults: ProviderFaults) {
        lock(&self.provider_faults).insert(channel, faults);
    }

    pub(super) fn messengers(&self) -> MutexGuard<'_, Messengers> {
        lock(&self.messengers)
    }

    /// Lets the checker read any new journal entries, then passes the checker to the closure.
    pub(super) fn check<T>(&self, f: impl FnOnce(&mut Checker, &Trace) -> T) -> T {
        let mut check = lock(&self.check);
        check.catch_up(&self.trace, self.elapsed());
        f(&mut check, &self.trace)
    }

    pub(super) fn has_failed(&self) -> bool {
        lock(&self.check).has_failed()
    }
}

/// Delays writes so that a crash can happen in the middle of a disk sync.
fn disk_latency(op: &Op) -> Fault {
    if op.kind.writes() { Fault::Stall(Duration::from_millis(20)) } else { Fault::None }
}

pub(super) fn machine_name(machine: usize) -> &'static str {
    ["alpha", "beta", "gamma", "delta", "epsilon"].get(machine).copied().unwrap_or("other")
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

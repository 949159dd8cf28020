//! All parts of a run: machines, stores, the outside world, and the checks.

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

/// All parts of a run.
pub(super) struct SimulationRun {
    pub(super) plan: Plan,
    pub(super) rng: Rng,
    /// True time.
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

/// On which machines processes may be started.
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
    /// Holds its outage buffer, and survives its processes.
    pub(super) disk: MemoryStore,
    /// How many processes were started here.
    pub(super) process_count: u32,
    /// The marker in its data directory that a backup was restored and that an epoch is to begin.
    pub(super) restored: bool,
}

/// A process from start to end.
#[derive(Clone)]
pub(super) struct Process {
    pub(super) id: Uuid,
    pub(super) gate: Gate,
    /// Tells it to stop gracefully.
    pub(super) stop: CancellationToken,
    pub(super) task: Option<AbortHandle>,
    /// `None` until it serves requests.
    pub(super) intake: Option<Intake>,
    /// `None` until its state is loaded.
    pub(super) stages: Option<StageHandles>,
}

/// Where a process takes requests.
#[derive(Clone)]
pub(super) struct Intake {
    pub(super) events: axum::Router,
    /// The same for other formats.
    pub(super) translated: EventIntake,
    pub(super) commands: CommandIntake,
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
    pub(super) fn new(plan: Plan, chance: Rng, with_text: bool) -> Arc<Self> {
        let clock: SharedClock = Arc::new(VirtualClock::new(START));
        let trace = Trace::new(Arc::clone(&clock), with_text);
        let weather = || StoreFaults::new(chance.fork(), plan.machines);
        let (intake_faults, stages_weather) = (weather(), weather());
        let intakes = MemoryStore::with_faults(intake_faults.fault_plan(), Arc::clone(&clock))
            .with_segments_of(plan.segment);
        let stages = MemoryStore::with_faults(stages_weather.fault_plan(), Arc::clone(&clock))
            .with_segments_of(plan.segment);
        let machine = |_| Machine {
            clock: MachineClock::new(Arc::clone(&clock), plan.offset(&chance), plan.drift(&chance)),
            process: None,
            disk: MemoryStore::with_faults(disk_latency, Arc::clone(&clock)),
            process_count: 0,
            restored: false,
        };
        let machines: Vec<_> = (0..plan.machines).map(machine).collect();
        let disks = machines.iter().map(|machine| machine.disk.handle(CHECKER)).collect();
        let check = Mutex::new(Checker::new(&plan, intakes.clone(), stages.clone(), disks));
        let machines = Mutex::new(machines);
        Arc::new(Self {
            plan,
            rng: chance,
            clock,
            trace,
            intakes,
            stages,
            intake_store_faults: intake_faults,
            stage_store_faults: stages_weather,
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

    pub(super) fn machine<T>(&self, machine: usize, with: impl FnOnce(&mut Machine) -> T) -> T {
        with(&mut lock(&self.machines)[machine])
    }

    /// The running processes, with the numbers of their machines.
    pub(super) fn processes(&self) -> Vec<(usize, Process)> {
        let machines = lock(&self.machines);
        machines.iter().enumerate().filter_map(|(n, machine)| Some((n, machine.process.clone()?))).collect()
    }

    /// The door of a random machine, if it has one at present.
    pub(super) fn random_intake(&self, chance: &Rng) -> Option<(usize, Intake)> {
        let machine = chance.index(self.plan.machines);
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

    pub(super) fn set_start_policy(&self, starts: StartPolicy) {
        *lock(&self.start_policy) = starts;
    }

    /// How a provider fails at present.
    pub(super) fn provider_faults(&self, channel: Channel) -> ProviderFaults {
        lock(&self.provider_faults).get(&channel).copied().unwrap_or_default()
    }

    pub(super) fn set_provider_faults(&self, channel: Channel, mood: ProviderFaults) {
        lock(&self.provider_faults).insert(channel, mood);
    }

    pub(super) fn messengers(&self) -> MutexGuard<'_, Messengers> {
        lock(&self.messengers)
    }

    /// Reads what is new in the journals, and then runs `with` on the checks.
    pub(super) fn check<T>(&self, with: impl FnOnce(&mut Checker, &Trace) -> T) -> T {
        let mut check = lock(&self.check);
        check.catch_up(&self.trace, self.elapsed());
        with(&mut check, &self.trace)
    }

    pub(super) fn has_failed(&self) -> bool {
        lock(&self.check).has_failed()
    }
}

/// A sync takes long enough for a crash to interrupt it.
fn disk_latency(op: &Op) -> Fault {
    if op.kind.writes() { Fault::Stall(Duration::from_millis(20)) } else { Fault::None }
}

pub(super) fn machine_name(machine: usize) -> &'static str {
    ["alpha", "beta", "gamma", "delta", "epsilon"].get(machine).copied().unwrap_or("other")
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

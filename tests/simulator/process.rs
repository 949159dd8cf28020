//! The lifecycle of one `pd` process, with the real components wired together as they are in the server.

#![allow(clippy::unwrap_used, reason = "tests")]

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt as _, StreamExt as _};
use pd_base::clock::{SharedClock, within};
use pd_base::ids::SharedIds;
use pd_domain::decide::input::Input;
use pd_domain::state::State;
use pd_domain::system::budget::Budget;
use pd_domain::user::Channel;
use pd_pipeline::fact_cache::FactCache;
use pd_pipeline::incidents::Incidents;
use pd_pipeline::ingest::{self, Admission, CommandIntake, EventIntake, Limits, Writer};
use pd_pipeline::notify::compose::Links;
use pd_pipeline::notify::dispatcher::{Deps, dispatcher};
use pd_pipeline::notify::stage::Notify;
use pd_pipeline::notify::transport::Transport;
use pd_pipeline::pacer::{self, Job, Pacer};
use pd_pipeline::purge;
use pd_pipeline::stage::{
    self, Handle, Loop, NoCrashMarker, PeerSettings, ProcessEnv, Replica, Settings, Sharing, Stage, Wakeup,
};
use pd_store::archive::Archive;
use pd_store::journal::{JournalName, JournalStore};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

use super::background_tasks;
use super::clock::ProcessClock;
use super::gate::Gate;
use super::installation::keyring;
use super::peer_network::PeerLinks;
use super::plan::Mode;
use super::process_adapters::{LatestReplica, ObservedJob};
use super::providers::Provider;
use super::simulation_run::{Intake, Process, SimulationRun, StageHandles, machine_name};

/// How long a server that is shutting down waits for in-flight messages. `STAGE_DRAIN` is how long it waits for the
/// intakes and stages.
const SEND_DRAIN: Duration = Duration::from_secs(45);
const STAGE_DRAIN: Duration = Duration::from_secs(10);

/// How long a process defers a message that it could not send, so that another process can try.
const DEFER_FOR: Duration = Duration::from_secs(10);

/// The kinds of tasks that a process runs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum TaskKind {
    Intakes,
    Sends,
    Stages,
    Work,
}

/// A process's tasks that are still running.
struct ProcessTasks {
    running: FuturesUnordered<BoxFuture<'static, (TaskKind, Result<(), stage::Error>)>>,
    remaining: Vec<TaskKind>,
    simulation: Arc<SimulationRun>,
    machine: usize,
}

impl ProcessTasks {
    fn push(
        &mut self,
        kind: TaskKind,
        work: impl Future<Output = Result<(), stage::Error>> + Send + 'static,
    ) {
        self.remaining.push(kind);
        self.running.push(Box::pin(async move { (kind, work.await) }));
    }

    /// Runs all tasks until one of them finishes.
    async fn step(&mut self) {
        let Some((kind, result)) = self.running.next().await else { return std::future::pending().await };
        if let Some(index) = self.remaining.iter().position(|remaining| *remaining == kind) {
            self.remaining.swap_remove(index);
        }
        if let Err(error) = result {
            self.simulation.check(|check, trace| check.stage_stopped(trace, self.machine, &error));
        }
    }

    /// Runs all tasks until `other` is done.
    async fn run_until<T>(&mut self, other: impl Future<Output = T>) -> T {
        tokio::pin!(other);
        loop {
            tokio::select! {
                biased;
                done = &mut other => return done,
                () = self.step() => {}
            }
        }
    }

    /// Runs all tasks until no task of this kind is left, or until `limit` has elapsed.
    async fn drain(&mut self, kind: TaskKind, clock: &SharedClock, limit: Duration) {
        let done = async {
            while self.remaining.contains(&kind) {
                self.step().await;
            }
        };
        within(&**clock, limit, done).await;
    }
}

/// Starts a process on this machine, which must not already be running one.
pub(super) fn start(simulation: &Arc<SimulationRun>, machine: usize) {
    let rng = simulation.rng.fork();
    let half = rng.next_u64().to_le_bytes();
    let mut random = [0; 16];
    random[..8].copy_from_slice(&half);
    random[8..].copy_from_slice(&half);
    let id_builder = uuid::Builder::from_random_bytes(random);
    let process = Process {
        id: id_builder.into_uuid(),
        gate: Gate::new(),
        stop: CancellationToken::new(),
        task: None,
        intake: None,
        stages: None,
    };
    let generation = simulation.machine(machine, |state| {
        state.process_count += 1;
        state.process = Some(process.clone());
        state.process_count
    });
    simulation
        .trace
        .log(machine_name(machine), generation, || format!("starts as process {}", short_id(process.id)));
    let gate = process.gate.clone();
    let task_simulation = Arc::clone(simulation);
    let running = run_process(Arc::clone(simulation), machine, process, Arc::new(rng));
    let task = tokio::spawn(gate.clone().gated(async move {
        running.await;
        // The process stopped gracefully.
        task_simulation.trace.log(machine_name(machine), generation, || "has ended".to_owned());
        gate.kill();
        task_simulation.machine(machine, |state| state.process = None);
    }));
    simulation.machine(machine, |state| {
        if let Some(process) = &mut state.process {
            process.task = Some(task.abort_handle());
        }
    });
}

/// Kills the process on this machine, whatever it is doing.
pub(super) fn crash(simulation: &SimulationRun, machine: usize) {
    if let Some(process) = simulation.machine(machine, |state| state.process.take()) {
        simulation.trace.log(machine_name(machine), "crash", || "crashes".to_owned());
        process.gate.kill();
        if let Some(task) = process.task {
            task.abort();
        }
    }
}

/// Returns the first six hex digits of a process ID.
pub(super) fn short_id(process: Uuid) -> String {
    process.simple().to_string()[..6].to_owned()
}

async fn run_process(simulation: Arc<SimulationRun>, machine: usize, process: Process, ids: SharedIds) {
    let machine_clock = simulation.machine(machine, |host| Arc::clone(&host.clock));
    let clock: SharedClock = Arc::new(ProcessClock { machine: machine_clock, gate: process.gate.clone() });
    let number = u32::try_from(machine).unwrap_or(u32::MAX);
    let intakes: Arc<dyn JournalStore> = Arc::new(simulation.intakes.handle(number));
    let stages: Arc<dyn JournalStore> = Arc::new(simulation.stages.handle(number));
    let mut env = ProcessEnv {
        clock,
        ids,
        process: process.id,
        intakes,
        incidents: Arc::clone(&stages),
        notify: stages,
        shutdown: CancellationToken::new(),
    };
    let links = simulation.plan.outage.map(|_| PeerLinks::connect(&simulation, machine, &mut env));
    // A server with an outage buffer can start during an outage, and loads its state later.
    let mut incidents_state = None;
    let mut notify_state = None;
    if links.is_none() {
        let Some(incidents) =
            load_replica::<Incidents>(&simulation, machine, &env, JournalName::incidents()).await
        else {
            return;
        };
        let Some(notify) = load_replica::<Notify>(&simulation, machine, &env, JournalName::notify()).await
        else {
            return;
        };
        incidents_state = Some(incidents);
        notify_state = Some(notify);
    }
    let mut tasks = ProcessTasks {
        running: FuturesUnordered::new(),
        remaining: Vec::new(),
        simulation: Arc::clone(&simulation),
        machine,
    };
    let incidents_wakeup = Wakeup::default();
    let notify_wakeup = Wakeup::default();
    let sharing = Sharing::Shared(PeerSettings::default());
    let overload = simulation.plan.mode == Mode::Overload;
    // Small batches make the stage slower than the intakes during an overload.
    let batch_max = if overload { 2 } else { Settings::default().batch_max };
    let limits = Settings {
        entry_bytes_max: simulation.plan.entry_bytes_max,
        budget: Budget { bundle_max: simulation.plan.bundle_max, ..Budget::FULL },
        ..Settings::default()
    };
    let fact_cache = FactCache::default();
    let (incidents_loop, incidents) = stage_loop(
        Incidents::new(notify_wakeup.clone()).with_fact_cache(fact_cache.clone()),
        env.clone(),
        Settings { sharing: sharing.clone(), batch_max, ..limits.clone() },
        incidents_wakeup.clone(),
        incidents_state,
    );
    tasks.push(TaskKind::Stages, incidents_loop.run());
    let restored = simulation.machine(machine, |host| host.restored);
    let Some(epoch) = tasks.run_until(begin_epoch(&env, &incidents, restored)).await else { return };
    simulation.machine(machine, |host| host.restored = false);
    let state = incidents.view();
    let channels = simulation.plan.channels().iter();
    let transports: BTreeMap<_, _> = channels
        .map(|channel| (*channel, provider(&simulation, machine, &process, &env, *channel)))
        .collect();
    let (dispatcher, sends) = dispatcher(Deps {
        process: env.process,
        clock: Arc::clone(&env.clock),
        ids: Arc::clone(&env.ids),
        keyring: keyring(),
        links: Links::new("https://pd.example.org"),
        incidents: Arc::new(move || Arc::clone(&state.borrow())),
        transports,
    });
    let (mut notify_loop, notify) = stage_loop(
        Notify::new(dispatcher.clone(), incidents_wakeup.clone(), epoch)
            .with_peers(DEFER_FOR)
            .with_fact_cache(fact_cache),
        env.clone(),
        Settings { append_interval: Duration::from_millis(1), sharing, ..limits },
        notify_wakeup,
        notify_state,
    );
    notify_loop.migrate_after(&incidents);
    let view = StageHandles { incidents: incidents.clone(), notify: notify.clone() };
    simulation.machine(machine, |host| {
        if let Some(process) = &mut host.process {
            process.stages = Some(view.clone());
        }
    });
    let (_publish_closed, closed) = watch::channel(None);
    let (mut buffer, mut outage) = (None, None);
    if let Some(links) = links {
        let (opened, handler, task) = links.open(&simulation, &process, &env, view.clone(), dispatcher).await;
        (buffer, outage) = (Some(opened), Some(handler));
        tasks.push(TaskKind::Stages, task.map(Ok));
    }
    let intake_deps = ingest::Deps {
        store: Arc::clone(&env.intakes),
        clock: Arc::clone(&env.clock),
        ids: Arc::clone(&env.ids),
        process: env.process,
        node: machine_name(machine).to_owned(),
        wakeup: incidents_wakeup,
        state: incidents.state.clone(),
        latest: Arc::new(LatestReplica {
            barrier: incidents.barrier.clone(),
            incidents: incidents.clone(),
            notify: notify.clone(),
        }),
        closed,
        buffer,
    };
    let intake = tasks
        .run_until(ingest::register(&intake_deps))
        .await
        .map(ingest::FirstIntake::from)
        .unwrap_or_default();
    let limits = if overload { Limits { waiting_events: 8, ..Limits::default() } } else { Limits::default() };
    let admission = || Admission::new(&limits, Arc::clone(&env.clock));
    let event_admission = admission().with_stages(Arc::clone(&intake_deps.latest), &limits);
    let command_admission = admission();
    let (events, events_task) = Writer::events(intake_deps.clone(), intake.clone(), event_admission.clone());
    let (commands, commands_task) = Writer::commands(intake_deps.clone(), intake, command_admission.clone());
    for task in [Box::pin(events_task) as BoxFuture<'static, ()>, Box::pin(commands_task)] {
        tasks.push(TaskKind::Intakes, async {
            task.await;
            Ok(())
        });
    }
    tasks.push(TaskKind::Stages, notify_loop.run());
    let jobs = purge::jobs(&purge::Deps {
        env: env.clone(),
        archive: Arc::clone(&simulation.archive) as Arc<dyn Archive>,
        incidents,
        notify: notify.clone(),
        settings: simulation.plan.purge,
    });
    let clock = Arc::clone(&env.clock);
    let ids = Arc::clone(&env.ids);
    let (pacer, _statuses) = Pacer::new(clock, ids, env.shutdown.clone(), pacer::Settings::default());
    let observe = |job| {
        Box::new(ObservedJob { job, simulation: Arc::clone(&simulation), process: env.process })
            as Box<dyn Job>
    };
    let jobs = match simulation.plan.mode {
        Mode::Overload => jobs.into_iter().map(observe).collect(),
        Mode::Safety
        | Mode::Liveness
        | Mode::Replies
        | Mode::Sources
        | Mode::Holds
        | Mode::Upgrade
        | Mode::Outage
        | Mode::Providers => jobs,
    };
    tasks.push(TaskKind::Work, async {
        pacer.run(jobs).await;
        Ok(())
    });
    let sending = CancellationToken::new();
    let sends = match outage.clone() {
        Some(outage) => outage.send(sends, sending.clone()).boxed(),
        None => sends.run(notify.local.clone(), sending.clone()).boxed(),
    };
    tasks.push(TaskKind::Sends, async {
        sends.await;
        Ok(())
    });
    let command_intake = CommandIntake::new(intake_deps.clone(), commands, command_admission);
    let migrating = command_intake.clone();
    let stop = process.stop.clone();
    tasks.push(TaskKind::Work, async move {
        stop.run_until_cancelled(migrating.migrate_legacy_data()).await;
        Ok(())
    });
    if let Some(outage) = outage.clone() {
        let running = outage.write_to_store(intake_deps.clone(), command_intake.clone());
        let stop = process.stop.clone();
        tasks.push(TaskKind::Work, async move {
            stop.run_until_cancelled(running).await;
            Ok(())
        });
    }
    let translated = EventIntake::new(intake_deps, events, event_admission, limits);
    let intake = Intake {
        events: ingest::router(translated.clone()),
        translated,
        commands: command_intake,
        outage,
        stages: view,
        clock: Arc::clone(&env.clock),
        gate: process.gate.clone(),
    };
    if matches!(simulation.plan.mode, Mode::Replies | Mode::Providers) {
        background_tasks::start(&simulation, machine, &process, &intake, Arc::clone(&env.intakes));
    }
    simulation.trace.log(machine_name(machine), "serves", || "serves".to_owned());
    let set_intake = |intake: Option<Intake>| {
        simulation.machine(machine, |host| {
            if let Some(process) = &mut host.process {
                process.intake = intake;
            }
        });
    };
    set_intake(Some(intake));
    tasks.run_until(process.stop.cancelled()).await;
    // Shut down in pipeline order, as the server does.
    set_intake(None);
    tasks.drain(TaskKind::Intakes, &env.clock, STAGE_DRAIN).await;
    sending.cancel();
    tasks.drain(TaskKind::Sends, &env.clock, SEND_DRAIN).await;
    env.shutdown.cancel();
    tasks.drain(TaskKind::Stages, &env.clock, STAGE_DRAIN).await;
}

/// Creates the loop for a stage. If no replica is given, the loop loads the state when it runs.
fn stage_loop<S: Stage>(
    stage: S,
    env: ProcessEnv,
    settings: Settings,
    wakeup: Wakeup,
    replica: Option<Replica<S>>,
) -> (Loop<S>, Handle<S>) {
    match replica {
        Some(replica) => Loop::with_replica(stage, env, settings, wakeup, Box::new(NoCrashMarker), replica),
        None => Loop::load_on_run(stage, env, settings, wakeup, Box::new(NoCrashMarker)),
    }
}

/// Loads a stage's state. Retries while the store is unavailable, as a supervisor would by restarting the process.
async fn load_replica<S: Stage>(
    simulation: &SimulationRun,
    machine: usize,
    env: &ProcessEnv,
    log: JournalName,
) -> Option<Replica<S>> {
    loop {
        match Replica::load(&*env.store(&log), &log).await {
            Ok(replica) => return Some(replica),
            Err(stage::Error::Store(_)) => {
                let pause = env.ids.jitter(Duration::from_secs(2));
                env.clock.sleep(pause).await;
            }
            Err(error) => {
                simulation.check(|check, trace| check.stage_stopped(trace, machine, &error));
                return None;
            }
        }
    }
}

/// Returns the current epoch. If the stores were restored, this first starts a new epoch, as the server does.
/// Returns `None` if the new epoch does not become durable in time, in which case the process exits.
async fn begin_epoch(env: &ProcessEnv, incidents: &Handle<Incidents>, restored: bool) -> Option<u32> {
    let epoch_of = |state: &State| state.account.as_ref().map_or(0, |account| account.epoch);
    let epoch = epoch_of(&incidents.state.borrow());
    if !restored {
        return Some(epoch);
    }
    let mut state = incidents.state.clone();
    let begun = async {
        incidents.local.send(Input::Restored).await.ok()?;
        state.wait_for(|state| epoch_of(state) > epoch).await.ok().map(|state| epoch_of(&state))
    };
    within(&*env.clock, Duration::from_secs(10), begun).await.flatten()
}

fn provider(
    simulation: &Arc<SimulationRun>,
    machine: usize,
    process: &Process,
    env: &ProcessEnv,
    channel: Channel,
) -> Arc<dyn Transport> {
    Arc::new(Provider {
        simulation: Arc::clone(simulation),
        machine,
        process: process.id,
        gate: process.gate.clone(),
        clock: Arc::clone(&env.clock),
        channel,
    })
}

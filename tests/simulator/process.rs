//! One `pd` process from start to end: the real components, connected as the server does it.

#![allow(clippy::unwrap_used, reason = "tests")]

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use pd_base::clock::{SharedClock, within};
use pd_base::ids::SharedIds;
use pd_domain::decide::input::Input;
use pd_domain::state::State;
use pd_domain::system::budget::Budget;
use pd_domain::user::Channel;
use pd_pipeline::incidents::Incidents;
use pd_pipeline::ingest::{self, Admission, CommandIntake, EventIntake, LatestState, Limits, Writer};
use pd_pipeline::notify::compose::Links;
use pd_pipeline::notify::dispatcher::{Deps, dispatcher};
use pd_pipeline::notify::stage::Notify;
use pd_pipeline::notify::stage_progress;
use pd_pipeline::notify::transport::Transport;
use pd_pipeline::overload::StageProgress;
use pd_pipeline::pacer::{self, Job, Pace, Pacer};
use pd_pipeline::purge;
use pd_pipeline::stage::{
    self, Handle, Loop, NoCrashMarker, PeerSettings, ProcessEnv, ReadBarrier, Replica, Settings, Sharing,
    Stage, Wakeup,
};
use pd_store::archive::Archive;
use pd_store::journal::{JournalName, JournalStore, Seq};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

use super::clock::ProcessClock;
use super::gate::Gate;
use super::installation::keyring;
use super::plan::Mode;
use super::providers::Provider;
use super::simulation_run::{Intake, Process, SimulationRun, StageHandles, machine_name};
use super::{background_tasks, outages};

/// As in the server.
const SEND_DRAIN: Duration = Duration::from_secs(45);
const STAGE_DRAIN: Duration = Duration::from_secs(10);

/// How long messages that this process could not send are left to others.
const DEFER_FOR: Duration = Duration::from_secs(10);

/// The kinds of a process's tasks.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum TaskKind {
    Intakes,
    Sends,
    Stages,
    Work,
}

/// The tasks of a process that have not ended.
struct ProcessTasks {
    running: FuturesUnordered<BoxFuture<'static, (TaskKind, Result<(), stage::Error>)>>,
    remaining: Vec<TaskKind>,
    simulation: Arc<SimulationRun>,
    machine: usize,
}

impl ProcessTasks {
    fn push(
        &mut self,
        part: TaskKind,
        work: impl Future<Output = Result<(), stage::Error>> + Send + 'static,
    ) {
        self.remaining.push(part);
        self.running.push(Box::pin(async move { (part, work.await) }));
    }

    /// Runs all tasks until one of them ends.
    async fn step(&mut self) {
        let Some((part, ended)) = self.running.next().await else { return std::future::pending().await };
        if let Some(at) = self.remaining.iter().position(|left| *left == part) {
            self.remaining.swap_remove(at);
        }
        if let Err(error) = ended {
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

    /// Runs all tasks until none of this kind is left, or the time is up.
    async fn drain(&mut self, part: TaskKind, clock: &SharedClock, limit: Duration) {
        let done = async {
            while self.remaining.contains(&part) {
                self.step().await;
            }
        };
        within(&**clock, limit, done).await;
    }
}

/// Starts a process on this machine, which must have none.
pub(super) fn start(town: &Arc<SimulationRun>, machine: usize) {
    let chance = town.rng.fork();
    let half = chance.next_u64().to_le_bytes();
    let mut random = [0; 16];
    random[..8].copy_from_slice(&half);
    random[8..].copy_from_slice(&half);
    let process = uuid::Builder::from_random_bytes(random);
    let life = Process {
        id: process.into_uuid(),
        gate: Gate::new(),
        stop: CancellationToken::new(),
        task: None,
        intake: None,
        stages: None,
    };
    let lives = town.machine(machine, |at| {
        at.process_count += 1;
        at.process = Some(life.clone());
        at.process_count
    });
    town.trace.log(machine_name(machine), lives, || format!("starts as process {}", short_id(life.id)));
    let (gate, town_again) = (life.gate.clone(), Arc::clone(town));
    let living = run_process(Arc::clone(town), machine, life, Arc::new(chance));
    let task = tokio::spawn(gate.clone().gated(async move {
        living.await;
        // It stopped gracefully.
        town_again.trace.log(machine_name(machine), lives, || "has ended".to_owned());
        gate.kill();
        town_again.machine(machine, |at| at.process = None);
    }));
    town.machine(machine, |at| {
        if let Some(life) = &mut at.process {
            life.task = Some(task.abort_handle());
        }
    });
}

/// Kills the process on this machine, whatever it is doing.
pub(super) fn crash(town: &SimulationRun, machine: usize) {
    if let Some(life) = town.machine(machine, |at| at.process.take()) {
        town.trace.log(machine_name(machine), "crash", || "crashes".to_owned());
        life.gate.kill();
        if let Some(task) = life.task {
            task.abort();
        }
    }
}

/// The first digits of a process's id.
pub(super) fn short_id(process: Uuid) -> String {
    process.simple().to_string()[..6].to_owned()
}

async fn run_process(town: Arc<SimulationRun>, machine: usize, life: Process, ids: SharedIds) {
    let time = town.machine(machine, |at| Arc::clone(&at.clock));
    let clock: SharedClock = Arc::new(ProcessClock { machine: time, gate: life.gate.clone() });
    let number = u32::try_from(machine).unwrap_or(u32::MAX);
    let intakes: Arc<dyn JournalStore> = Arc::new(town.intakes.handle(number));
    let stages: Arc<dyn JournalStore> = Arc::new(town.stages.handle(number));
    let world = ProcessEnv {
        clock,
        ids,
        process: life.id,
        intakes,
        incidents: Arc::clone(&stages),
        notify: stages,
        shutdown: CancellationToken::new(),
    };
    let has_buffer = town.plan.mode == Mode::Outage;
    // A server with a buffer starts during an outage, and loads its state later.
    let (mut incidents_state, mut notify_state) = (None, None);
    if !has_buffer {
        let Some(incidents) =
            load_replica::<Incidents>(&town, machine, &world, JournalName::incidents()).await
        else {
            return;
        };
        let Some(notify) = load_replica::<Notify>(&town, machine, &world, JournalName::notify()).await else {
            return;
        };
        (incidents_state, notify_state) = (Some(incidents), Some(notify));
    }
    let mut parts = ProcessTasks {
        running: FuturesUnordered::new(),
        remaining: Vec::new(),
        simulation: Arc::clone(&town),
        machine,
    };
    let (incidents_bell, notify_bell) = (Wakeup::default(), Wakeup::default());
    let company = Sharing::Shared(PeerSettings::default());
    let overload = town.plan.mode == Mode::Overload;
    // Slower than the doors during an overload.
    let batch_max = if overload { 2 } else { Settings::default().batch_max };
    let limits = Settings {
        entry_bytes_max: town.plan.entry_bytes_max,
        budget: Budget { bundle_max: town.plan.bundle_max, ..Budget::FULL },
        ..Settings::default()
    };
    let (incidents_loop, incidents) = stage_loop(
        Incidents::new(notify_bell.clone()),
        world.clone(),
        Settings { sharing: company.clone(), batch_max, ..limits.clone() },
        incidents_bell.clone(),
        incidents_state,
    );
    parts.push(TaskKind::Stages, incidents_loop.run());
    let restored = town.machine(machine, |at| at.restored);
    let Some(epoch) = parts.run_until(begin_epoch(&world, &incidents, restored)).await else { return };
    town.machine(machine, |at| at.restored = false);
    let state = incidents.state.clone();
    let channels = town.plan.channels().iter();
    let transports: BTreeMap<_, _> =
        channels.map(|channel| (*channel, provider(&town, machine, &life, &world, *channel))).collect();
    let (dispatcher, sends) = dispatcher(Deps {
        process: world.process,
        clock: Arc::clone(&world.clock),
        ids: Arc::clone(&world.ids),
        keyring: keyring(),
        links: Links::new("https://pd.example.org"),
        incidents: Arc::new(move || Arc::clone(&state.borrow())),
        transports: transports.clone(),
    });
    let (mut notify_loop, notify) = stage_loop(
        Notify::new(dispatcher, incidents_bell.clone(), epoch).with_peers(DEFER_FOR),
        world.clone(),
        Settings { append_interval: Duration::from_millis(1), sharing: company, ..limits },
        notify_bell,
        notify_state,
    );
    notify_loop.migrate_after(&incidents);
    let view = StageHandles { incidents: incidents.clone(), notify: notify.clone() };
    town.machine(machine, |at| {
        if let Some(life) = &mut at.process {
            life.stages = Some(view.clone());
        }
    });
    let (_publish_closed, closed) = watch::channel(None);
    let mut buffer = None;
    if has_buffer {
        buffer = Some(outages::open_buffer(&town, machine, &world, incidents.state.clone()).await);
    }
    let intake_deps = ingest::Deps {
        store: Arc::clone(&world.intakes),
        clock: Arc::clone(&world.clock),
        ids: Arc::clone(&world.ids),
        process: world.process,
        node: machine_name(machine).to_owned(),
        wakeup: incidents_bell.clone(),
        state: incidents.state.clone(),
        latest: Arc::new(LatestReplica {
            barrier: ReadBarrier::new(incidents.synced_at.clone(), incidents_bell, Arc::clone(&world.clock)),
            incidents: incidents.clone(),
            notify: notify.clone(),
        }),
        closed,
        buffer: buffer.clone(),
    };
    let intake = parts
        .run_until(ingest::register(&intake_deps))
        .await
        .map(ingest::FirstIntake::from)
        .unwrap_or_default();
    let limits = if overload { Limits { waiting_events: 8, ..Limits::default() } } else { Limits::default() };
    let admission = || Admission::new(&limits, Arc::clone(&world.clock));
    let of_events = admission().with_stages(Arc::clone(&intake_deps.latest), &limits);
    let of_commands = admission();
    let (events, events_task) = Writer::events(intake_deps.clone(), intake.clone(), of_events.clone());
    let (commands, commands_task) = Writer::commands(intake_deps.clone(), intake, of_commands.clone());
    for task in [Box::pin(events_task) as BoxFuture<'static, ()>, Box::pin(commands_task)] {
        parts.push(TaskKind::Intakes, async {
            task.await;
            Ok(())
        });
    }
    parts.push(TaskKind::Stages, notify_loop.run());
    let jobs = purge::jobs(&purge::Deps {
        env: world.clone(),
        archive: Arc::clone(&town.archive) as Arc<dyn Archive>,
        incidents,
        notify: notify.clone(),
        settings: town.plan.purge,
    });
    let (clock, ids) = (Arc::clone(&world.clock), Arc::clone(&world.ids));
    let (pacer, _statuses) = Pacer::new(clock, ids, world.shutdown.clone(), pacer::Settings::default());
    let watch = |job| {
        Box::new(ObservedJob { job, simulation: Arc::clone(&town), process: world.process }) as Box<dyn Job>
    };
    let jobs = match town.plan.mode {
        Mode::Overload => jobs.into_iter().map(watch).collect(),
        Mode::Safety
        | Mode::Liveness
        | Mode::Replies
        | Mode::Sources
        | Mode::Upgrade
        | Mode::Outage
        | Mode::Providers => jobs,
    };
    parts.push(TaskKind::Work, async {
        pacer.run(jobs).await;
        Ok(())
    });
    let sending = CancellationToken::new();
    let sends = sends.run(notify.local.clone(), sending.clone());
    parts.push(TaskKind::Sends, async {
        sends.await;
        Ok(())
    });
    let asking = CommandIntake::new(intake_deps.clone(), commands, of_commands);
    let (migrating, stop) = (asking.clone(), life.stop.clone());
    parts.push(TaskKind::Work, async move {
        stop.run_until_cancelled(migrating.migrate_legacy_data()).await;
        Ok(())
    });
    if let Some(buffer) = buffer {
        let messenger = outages::messenger(machine, &world, transports);
        let running = pd_pipeline::outage::run(buffer, intake_deps.clone(), asking.clone(), messenger);
        let stop = life.stop.clone();
        parts.push(TaskKind::Work, async move {
            stop.run_until_cancelled(running).await;
            Ok(())
        });
    }
    let translated = EventIntake::new(intake_deps, events, of_events, limits);
    let intake = Intake {
        events: ingest::router(translated.clone()),
        translated,
        commands: asking,
        stages: view,
        clock: Arc::clone(&world.clock),
        gate: life.gate.clone(),
    };
    if matches!(town.plan.mode, Mode::Replies | Mode::Providers) {
        background_tasks::start(&town, machine, &life, &intake, Arc::clone(&world.intakes));
    }
    town.trace.log(machine_name(machine), "serves", || "serves".to_owned());
    let put = |intake: Option<Intake>| {
        town.machine(machine, |at| {
            if let Some(life) = &mut at.process {
                life.intake = intake;
            }
        });
    };
    put(Some(intake));
    parts.run_until(life.stop.cancelled()).await;
    // Stops as the server does: in the order of the pipeline.
    put(None);
    parts.drain(TaskKind::Intakes, &world.clock, STAGE_DRAIN).await;
    sending.cancel();
    parts.drain(TaskKind::Sends, &world.clock, SEND_DRAIN).await;
    world.shutdown.cancel();
    parts.drain(TaskKind::Stages, &world.clock, STAGE_DRAIN).await;
}

/// Without a replica, the stage loads its state when it runs.
fn stage_loop<S: Stage>(
    stage: S,
    world: ProcessEnv,
    settings: Settings,
    wakeup: Wakeup,
    replica: Option<Replica<S>>,
) -> (Loop<S>, Handle<S>) {
    match replica {
        Some(replica) => Loop::with_replica(stage, world, settings, wakeup, Box::new(NoCrashMarker), replica),
        None => Loop::load_on_run(stage, world, settings, wakeup, Box::new(NoCrashMarker)),
    }
}

/// The state of a stage. Retries while the store is unavailable, as a supervisor would by restarting the process.
async fn load_replica<S: Stage>(
    town: &SimulationRun,
    machine: usize,
    world: &ProcessEnv,
    log: JournalName,
) -> Option<Replica<S>> {
    loop {
        match Replica::load(&*world.store(&log), &log).await {
            Ok(replica) => return Some(replica),
            Err(stage::Error::Store(_)) => {
                let pause = world.ids.jitter(Duration::from_secs(2));
                world.clock.sleep(pause).await;
            }
            Err(error) => {
                town.check(|check, trace| check.stage_stopped(trace, machine, &error));
                return None;
            }
        }
    }
}

/// Begins an epoch after a restore, as the server does; `None` if it is not durable in time, and the process stops.
async fn begin_epoch(world: &ProcessEnv, incidents: &Handle<Incidents>, restored: bool) -> Option<u32> {
    let of = |state: &State| state.account.as_ref().map_or(0, |account| account.epoch);
    let epoch = of(&incidents.state.borrow());
    if !restored {
        return Some(epoch);
    }
    let mut state = incidents.state.clone();
    let begun = async {
        incidents.local.send(Input::Restored).await.ok()?;
        state.wait_for(|state| of(state) > epoch).await.ok().map(|state| of(&state))
    };
    within(&*world.clock, Duration::from_secs(10), begun).await.flatten()
}

fn provider(
    town: &Arc<SimulationRun>,
    machine: usize,
    life: &Process,
    world: &ProcessEnv,
    channel: Channel,
) -> Arc<dyn Transport> {
    Arc::new(Provider {
        simulation: Arc::clone(town),
        machine,
        process: life.id,
        gate: life.gate.clone(),
        clock: Arc::clone(&world.clock),
        channel,
    })
}

/// A job that reports its rounds to the checks.
struct ObservedJob {
    job: Box<dyn Job>,
    simulation: Arc<SimulationRun>,
    process: Uuid,
}

impl Job for ObservedJob {
    fn name(&self) -> &'static str {
        self.job.name()
    }

    fn every(&self) -> Duration {
        self.job.every()
    }

    fn round<'a>(&'a mut self, pace: &'a mut Pace) -> BoxFuture<'a, Result<(), pacer::Error>> {
        Box::pin(async move {
            let (name, every) = (self.name(), self.every());
            self.simulation.check(|check, trace| check.check_round_start(trace, self.process, name));
            let done = self.job.round(pace).await;
            self.simulation.check(|check, _| check.record_round_end(self.process, name, every));
            done
        })
    }
}

/// Waits until the replica is as new as the journal, as the server does.
struct LatestReplica {
    barrier: ReadBarrier,
    incidents: Handle<Incidents>,
    notify: Handle<Notify>,
}

impl LatestState for LatestReplica {
    fn latest(&self) -> BoxFuture<'_, Option<Arc<State>>> {
        Box::pin(async move {
            self.barrier.wait().await.ok()?;
            Some(Arc::clone(&self.incidents.state.borrow()))
        })
    }

    fn consumed(&self, log: &JournalName) -> Seq {
        self.incidents.consumed(log)
    }

    fn stage_progress(&self, log: &JournalName) -> StageProgress {
        stage_progress(&self.incidents, &self.notify, log)
    }
}

//! Builds the components of a server and connects them.

use std::sync::Arc;

use pd_pipeline::ingest::{Deps, Limits};
use pd_pipeline::self_monitor::resource_health::ResourceHealth;
use pd_pipeline::stage::ProcessEnv;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use url::Url;

use super::Server;
use super::intake::{self, Writers};
use super::outage::PeerLinks;
use super::pipeline::Pipeline;
use crate::adapters::latest_state::LocalReplicas;
use crate::drills::fault_injection::FaultInjector;
use crate::stages::{self, StageDeps, Stages};
use crate::startup::data_dir::DataDir;
use crate::startup::key_guard::KeyGuard;
use crate::status::StatusSources;
use crate::status::load::Load;
use crate::stores::append_timings::AppendTimings;
use crate::stores::{Stores, disk_space};
use crate::systemd::watchdog::Loops;
use crate::{Error, ServeOptions, background};

/// The resources that a server opens before it builds its components.
pub(super) struct Resources<'a> {
    pub(super) data_dir: DataDir,
    pub(super) stores: Stores,
    pub(super) env: ProcessEnv,
    pub(super) url: Url,
    pub(super) appends: AppendTimings,
    pub(super) resource_health: watch::Sender<ResourceHealth>,
    pub(super) stage_threads: &'a tokio::runtime::Handle,
    pub(super) faults: FaultInjector,
    /// Canceled once startup has finished.
    pub(super) started: CancellationToken,
}

impl Server {
    /// Builds the server. When this returns, only the intake is running. It accepts events while everything else is
    /// still loading.
    pub(super) async fn build(
        options: &ServeOptions,
        resources: Resources<'_>,
    ) -> Result<(Self, Pipeline), Error> {
        let Resources {
            data_dir,
            mut stores,
            mut env,
            url,
            appends,
            resource_health,
            stage_threads,
            faults,
            started,
        } = resources;
        let config = &options.config;
        let serving = CancellationToken::new();
        let data_dir = Arc::new(data_dir);
        let loops = Loops::new(sd_notify::watchdog_enabled(), Arc::clone(&env.clock));
        let links = PeerLinks::connect(config, &data_dir, &url, &mut stores, &mut env).await?;
        let deps = StageDeps {
            data: &options.data,
            peers: &links.peers,
            config,
            data_dir: &data_dir,
            env: &env,
            stores: &stores,
            url: &url,
            threads: stage_threads,
            faults: &faults,
        };
        let Stages { incidents, notify, wakeup, dispatcher, epoch, store_health, transports, buffer, tasks } =
            stages::build(&deps).await?;

        let barrier = config.store.are_shared().then(|| incidents.barrier.clone());
        let (publish_closed, closed) = watch::channel(None);
        let deps = Deps {
            store: Arc::clone(&stores.intakes),
            clock: Arc::clone(&env.clock),
            ids: Arc::clone(&env.ids),
            process: env.process,
            node: data_dir.node.clone(),
            wakeup: wakeup.clone(),
            state: incidents.state.clone(),
            latest: Arc::new(LocalReplicas {
                incidents: incidents.clone(),
                notify: notify.clone(),
                barrier: barrier.clone(),
                started,
            }),
            closed: closed.clone(),
            buffer: buffer.clone(),
        };
        let limits =
            if options.overload_protection { intake::limits(config) } else { Limits::without_controls() };
        let Writers { events, commands, intake, event_admission, tasks: intakes } =
            Writers::start(&deps, limits, &loops, &faults);
        disk_space::watch_intake(&stores.kind, config, &env, publish_closed);
        disk_space::watch_resource_health(config, &options.data, &env, resource_health.clone());
        let statuses = [("incidents", incidents.status.clone()), ("notify", notify.status.clone())];
        let load =
            Load::measure(appends, statuses, event_admission, Arc::clone(&env.clock), env.shutdown.clone());
        let (work, heartbeat, job_statuses) =
            background::background_jobs(config, &env, &stores, &incidents, &notify, (&load, options.pace()));
        let pipeline = Pipeline { stages: tasks, jobs: Box::pin(work), intake, intake_deps: deps, links };
        let problem = watch::Sender::new(None);
        let peers = watch::Sender::default();
        let sources = Arc::new(StatusSources {
            incidents: incidents.clone(),
            notify,
            intake_problem: closed,
            buffer,
            scheduled: job_statuses,
            load,
            transports,
            clock: Arc::clone(&env.clock),
            node: data_dir.node.clone(),
            process: env.process.to_string(),
            started_at: env.clock.now(),
            stores: config.store.clone(),
            private_files: data_dir.private(&config.store),
            kind: stores.kind.clone(),
            peers: peers.subscribe(),
            problem: problem.subscribe(),
            epoch: epoch.subscribe(),
            stalled_since: Default::default(),
            accepting_since: Default::default(),
            messages: Arc::clone(dispatcher.metrics()),
            failing_channels: Default::default(),
            active_fault: faults.active.subscribe(),
            resource_health,
            reload_hint: watch::Sender::new(None),
            config: watch::Sender::new(Arc::new(config.clone())),
            shutdown: serving.clone(),
        });
        let server = Self {
            data_dir,
            env,
            stores,
            url,
            incidents,
            barrier,
            key_guard: KeyGuard::default(),
            dispatcher,
            events,
            commands,
            sources,
            serving,
            sending: CancellationToken::new(),
            recording: CancellationToken::new(),
            intakes,
            sends: JoinSet::new(),
            heartbeat,
            stages: JoinSet::new(),
            epoch,
            store_health,
            problem,
            peers,
            peer_routes: axum::Router::new(),
            refresh_peers: Arc::default(),
            faults,
            loops,
        };
        Ok((server, pipeline))
    }
}

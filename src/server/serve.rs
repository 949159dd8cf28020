//! The server's lifecycle, from opening the data directory to sending the last response.

mod build;
mod endpoints;
mod forwarding;
mod intake;
mod outage;
mod pipeline;
mod polling;
mod reload;
mod reporting;

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use pd_base::clock::{Offset, SharedClock, SystemClock, within};
use pd_base::ids::{SharedIds, SystemIds};
use pd_listener::Listener;
use pd_pipeline::drill::records::Records;
use pd_pipeline::drill::run::Drills;
use pd_pipeline::incidents::Incidents;
use pd_pipeline::ingest::{CommandIntake, EventIntake};
use pd_pipeline::notify::dispatcher::Dispatcher;
use pd_pipeline::self_monitor::rules::StoreHealth;
use pd_pipeline::stage::{self, Handle, ProcessEnv, ReadBarrier};
use pd_pipeline::{drill, pacer};
use pd_wire::status::ProcessReport;
use tokio::sync::watch;
use tokio::task::{JoinHandle, JoinSet};
use tokio_util::sync::CancellationToken;
use url::Url;

use self::build::Resources;
use self::reload::Reloader;
use super::signals::{SignalAction, Signals};
use super::startup::{self, Startup};
use super::status::StatusSources;
use super::stores::{StoreKind, Stores};
use super::{Error, ServeOptions, logging};
use crate::backups::BackupJob;
use crate::drills::fault_injection::FaultInjector;
use crate::drills::local_drill_host;
use crate::listen::ports::Ports;
use crate::listen::start_gate::StartGate;
use crate::startup::bootstrap::BootstrapResult;
use crate::startup::data_dir::DataDir;
use crate::startup::format_upgrade::FormatUpgrade;
use crate::startup::key_guard::KeyGuard;
use crate::startup::{local_tokens, startup_secrets};
use crate::status::local_monitor_host;
use crate::stores::append_timings::AppendTimings;
use crate::stores::clusters;
use crate::systemd::sockets::Sockets;
use crate::systemd::watchdog::Loops;
use crate::systemd::{self, NotifyState};

/// How long shutdown waits for in-flight notifications to finish.
const SEND_DRAIN: Duration = Duration::from_secs(45);
/// How long the stages may take to finish their appends.
const STAGE_DRAIN: Duration = Duration::from_secs(10);

/// Serves until a shutdown signal arrives. The stages run on the `stages` runtime.
pub(super) async fn serve(
    options: ServeOptions,
    mut sockets: Sockets,
    stages: &tokio::runtime::Handle,
) -> Result<(), Error> {
    let faults = FaultInjector::new(Offset::default());
    faults.clock.set(options.clock_offset);
    let clock: SharedClock = Arc::new(SystemClock::with_offset(faults.clock.clone()));
    let ids: SharedIds = Arc::new(SystemIds);
    let mut signals = Signals::new().map_err(Error::Runtime)?;
    let data_dir = DataDir::open(&options.data, options.config.node.as_deref(), &*ids)?;
    let resource_health = watch::Sender::default();
    // Bind the ports first, so that a second server fails before it changes anything. Connections that arrive
    // during startup wait in the kernel's accept queue.
    let Ports { http, url, email, certificates, renewal } =
        Ports::bind(&options.config, &options.data, &mut sockets, &resource_health, &*clock).await?;

    let shutdown = CancellationToken::new();
    let appends = AppendTimings::new(Arc::clone(&clock), faults.store.clone());
    let clock_and_ids = (&clock, &ids);
    let stores = Stores::open(
        &options.config.store,
        &options.data,
        clock_and_ids,
        &appends,
        &shutdown,
        options.overload_protection,
    )
    .await?;
    data_dir.record_stores(&options.config.store);
    let env = ProcessEnv {
        process: ids.uuid(clock.now()),
        clock,
        ids,
        intakes: Arc::clone(&stores.intakes),
        incidents: Arc::clone(&stores.incidents),
        notify: Arc::clone(&stores.notify),
        shutdown,
    };
    let gate = StartGate::default();
    let resources = Resources {
        data_dir,
        stores,
        env,
        url: url.clone(),
        appends,
        resource_health,
        stage_threads: stages,
        faults,
        started: gate.started.clone(),
    };
    let (mut server, pipeline) = Server::build(&options, resources).await?;
    let listener = Listener {
        sockets: http,
        has_successor: sockets.outlive_process(),
        trusted_proxies: options.config.trusted_proxies.clone(),
        router: gate.router(server.events.clone()),
        fast_path: Some(StartGate::fast_path(server.events.clone())),
        connections: usize::try_from(options.config.limits.connections).unwrap_or(usize::MAX >> 4),
        client_timeout: options.config.limits.client_timeout,
        counts: Arc::clone(&server.sources.load.connections),
        clock: Arc::clone(&server.env.clock),
        shutdown: server.serving.clone(),
    };
    let listening = tokio::spawn(server.loops.watch("listener", listener.run()));
    let mut upgrade = server.format_upgrade(&options);
    server.start_pipeline(pipeline, &mut upgrade, stages).await?;
    let bootstrap_result = server.first_start(&options, upgrade).await?;
    let router = server.start_endpoints(&options.config, email)?;
    let self_monitor = server.start_self_monitor(&options.config)?;
    let mut reloader = Reloader::new(options.config_file.clone(), certificates, self_monitor);
    server.start_forwarding(&options.config);
    server.start_backups(&options.data);
    if let Some(renewal) = renewal {
        let proxy = options.config.deliver.proxy.clone();
        let resource_health = server.sources.resource_health.clone();
        let renewing =
            renewal.run(proxy, resource_health, Arc::clone(&server.env.clock), Arc::clone(&server.env.ids));
        tokio::spawn(server.serving.clone().run_until_cancelled_owned(renewing));
    }
    gate.open(router);
    tokio::spawn(server.loops.clone().feed_watchdog());
    systemd::notify(NotifyState::Ready);
    logging::print_line(&format!(
        "pd {} listening on {}",
        env!("CARGO_PKG_VERSION"),
        url.as_str().trim_end_matches('/')
    ));
    let hint = || "to check the server, run `pd status`".to_owned();
    logging::print_line(&bootstrap_result.map_or_else(hint, |created| created.hint()));
    let address = options.config.public_url.as_ref().unwrap_or(&url).as_str().trim_end_matches('/');
    logging::print_line(&format!("web app: {address}/app/ (run `pd open` to sign in)"));
    loop {
        tokio::select! {
            signal = signals.next() => match signal {
                SignalAction::Reload => reloader.reload(&server),
                SignalAction::Shutdown => break,
            },
            // Skip draining, because this process can no longer store anything.
            halt = clusters::replaced(server.stores.kind.clusters()) => return Err(Error::Halted(halt)),
        }
    }
    systemd::notify(NotifyState::Stopping);
    tracing::info!("draining; send a second signal to exit immediately");
    tokio::select! {
        biased;
        () = wait_for_shutdown_signal(&mut signals) => tracing::warn!("exiting immediately"),
        () = server.drain(listening) => tracing::info!("ended"),
    }
    Ok(())
}

async fn wait_for_shutdown_signal(signals: &mut Signals) {
    while signals.next().await != SignalAction::Shutdown {}
}

struct Server {
    data_dir: Arc<DataDir>,
    env: ProcessEnv,
    stores: Stores,
    url: Url,
    incidents: Handle<Incidents>,
    /// The read barrier, or `None` on SQLite.
    barrier: Option<ReadBarrier>,
    key_guard: KeyGuard,
    dispatcher: Dispatcher,
    events: EventIntake,
    commands: CommandIntake,
    sources: Arc<StatusSources>,
    /// Stops the listener.
    serving: CancellationToken,
    /// Stops sending notifications, while the stages keep running.
    sending: CancellationToken,
    /// Stops the activity recorder. It is canceled after the server stops accepting input.
    recording: CancellationToken,
    /// The intake tasks. Each one exits when all handles to its intake are dropped.
    intakes: JoinSet<()>,
    sends: JoinSet<()>,
    heartbeat: pacer::Reporter,
    stages: JoinSet<Result<(), stage::Error>>,
    /// The current epoch. No notification is sent until it is set.
    epoch: watch::Sender<Option<u32>>,
    store_health: watch::Receiver<StoreHealth>,
    /// A problem that keeps this process from doing all its work and needs an operator's attention.
    problem: watch::Sender<Option<String>>,
    peers: watch::Sender<Arc<Vec<ProcessReport>>>,
    /// Serves the calls of other servers.
    peer_routes: axum::Router,
    refresh_peers: Arc<tokio::sync::Notify>,
    faults: FaultInjector,
    loops: Loops,
}

impl Server {
    /// Bootstraps the installation if it is empty, and returns what was created. On a shared database, loading the
    /// state can be slow, so bootstrapping runs in the background and the result is `None`.
    async fn first_start(
        &self,
        options: &ServeOptions,
        upgrade: FormatUpgrade,
    ) -> Result<Option<BootstrapResult>, Error> {
        let incidents = &self.incidents.state;
        let clock = &self.env.clock;
        local_tokens::create_requested(&self.data_dir, &self.commands, incidents, clock, &self.serving);
        if let StoreKind::Clusters(_) = &self.stores.kind {
            self.start_on_clusters(options);
            return Ok(None);
        }
        let ids = &*self.env.ids;
        let contexts = options.contexts.as_deref();
        let bootstrap_result = if self.incidents.state.borrow().account.is_some() {
            None
        } else {
            let handles = (&self.commands, &self.incidents);
            startup::ensure_installation(handles, &self.data_dir, ids, contexts, &self.url).await?
        };
        let state = Arc::clone(&self.incidents.state.borrow());
        // If only some users are affected, the others are still paged, because there is no other server to do it.
        if !startup::has_matching_keys(&self.data_dir.keyring, &state) {
            let problem = startup::describe_wrong_key(&self.data_dir, &state);
            tracing::error!(problem);
            self.problem.send_replace(Some(problem));
        }
        startup_secrets::revoke_tokens(&self.data_dir, &self.commands, &state).await;
        local_monitor_host::ensure_service(&self.commands, &state, ids, &self.env.clock).await;
        let data_dir = Arc::clone(&self.data_dir);
        let commands = self.commands.clone();
        let incidents = incidents.clone();
        let ids = Arc::clone(&self.env.ids);
        // The backup can be slow, so it runs in the background while events are accepted and pages are sent.
        tokio::spawn(self.serving.clone().run_until_cancelled_owned(async move {
            upgrade.finish().await;
            startup_secrets::reseal_user_keys(&data_dir, &commands, &incidents, &*ids).await;
        }));
        Ok(bootstrap_result)
    }

    fn format_upgrade(&self, options: &ServeOptions) -> FormatUpgrade {
        FormatUpgrade {
            data_dir: Arc::clone(&self.data_dir),
            commands: self.commands.clone(),
            incidents: self.incidents.state.clone(),
            clock: Arc::clone(&self.env.clock),
            backup: Arc::clone(&options.backup),
            problem: self.problem.clone(),
            has_backup: false,
        }
    }

    fn start_on_clusters(&self, options: &ServeOptions) {
        let startup = Startup {
            data_dir: Arc::clone(&self.data_dir),
            env: self.env.clone(),
            incidents: self.incidents.clone(),
            commands: self.commands.clone(),
            contexts: options.contexts.clone(),
            url: self.url.clone(),
            buffer: self.sources.buffer.clone(),
            key_guard: self.key_guard.clone(),
            epoch: self.epoch.clone(),
            problem: self.problem.clone(),
        };
        tokio::spawn(self.serving.clone().run_until_cancelled_owned(startup.run()));
    }

    fn start_backups(&self, data: &Path) {
        let job = BackupJob {
            config: self.sources.config.subscribe(),
            data: data.to_owned(),
            incidents: self.incidents.state.clone(),
            resource_health: self.sources.resource_health.clone(),
            clock: Arc::clone(&self.env.clock),
            ids: Arc::clone(&self.env.ids),
        };
        tokio::spawn(self.serving.clone().run_until_cancelled_owned(job.run()));
    }

    /// Starts the task that runs drills until shutdown.
    fn start_drills(&self) -> Drills {
        let host = local_drill_host::LocalDrillHost {
            sources: Arc::clone(&self.sources),
            faults: self.faults.clone(),
            events: self.events.clone(),
            commands: self.commands.clone(),
            keyring: Arc::clone(&self.data_dir.keyring),
            ids: Arc::clone(&self.env.ids),
            channels: self.sources.transports.usable(),
            peers: self.peers.subscribe(),
        };
        let (drills, task) = drill::run::drills(drill::run::Deps {
            host: Arc::new(host),
            clock: Arc::clone(&self.env.clock),
            ids: Arc::clone(&self.env.ids),
            node: self.data_dir.node.clone(),
            records: Records::at(&self.data_dir.at("drills.json")),
            shutdown: self.serving.clone(),
        });
        tokio::spawn(task.run());
        drills
    }

    /// Lets in-flight work finish, stopping the components in pipeline order.
    async fn drain(mut self, listening: JoinHandle<()>) {
        self.serving.cancel();
        // The listener enforces its own drain timeout.
        let _ = listening.await;
        self.recording.cancel();
        drop((self.events, self.commands));
        let clock = Arc::clone(&self.env.clock);
        let intakes = async { while self.intakes.join_next().await.is_some() {} };
        if within(&*clock, STAGE_DRAIN, intakes).await.is_none() {
            tracing::warn!("some received events could not be stored; their clients received an error");
        }
        self.sending.cancel();
        if within(&*clock, SEND_DRAIN, self.sends.join_next()).await.is_none() {
            tracing::warn!(
                "some notifications were still being sent; their outcome will be recorded at the next startup"
            );
        }
        self.env.shutdown.cancel();
        let stages = async { while self.stages.join_next().await.is_some() {} };
        if within(&*clock, STAGE_DRAIN, stages).await.is_none() {
            tracing::warn!("a stage did not stop in time; it will resume at the next startup");
        }
    }
}

//! Builds the two stages. They either have exclusive access to SQLite or share a database with other processes.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use pd_channels::Transports;
use pd_pipeline::buffer::Buffer;
use pd_pipeline::compiled::{CompiledStage, load_keys};
use pd_pipeline::fact_cache::FactCache;
use pd_pipeline::incidents::Incidents;
use pd_pipeline::intake_journal::RawEvents;
use pd_pipeline::notify::compose::Links;
use pd_pipeline::notify::dispatcher::{self, Dispatcher};
use pd_pipeline::notify::events::{EventLoader, EventSource};
use pd_pipeline::notify::recent_events::RecentEvents;
use pd_pipeline::notify::stage::Notify;
use pd_pipeline::notify::updates;
use pd_pipeline::peers::Peers;
use pd_pipeline::self_monitor::rules::StoreHealth;
use pd_pipeline::stage::{
    self, FileCrashMarker, Handle, Loop, ProcessEnv, Replica, Settings, Sharing, Wakeup, Watchdog,
};
use pd_store::journal::JournalStore;
use tokio::sync::watch;
use tokio::task::{JoinError, JoinHandle};
use url::Url;

use super::config::Config;
use super::stores::{StoreKind, Stores, outage_buffer};
use super::{Error, background, preflight};
use crate::drills::drill_transport;
use crate::drills::fault_injection::FaultInjector;
use crate::startup::data_dir::DataDir;
use crate::status::liveness_file::LivenessFile;
use crate::status::peers;

/// Handles to the stages, and the stage tasks that have yet to be started.
pub(super) struct Stages {
    pub(super) incidents: Handle<Incidents>,
    pub(super) notify: Handle<Notify>,
    /// Wakes the incidents stage.
    pub(super) wakeup: Wakeup,
    pub(super) dispatcher: Dispatcher,
    /// The current epoch. No notification is sent until it is set.
    pub(super) epoch: watch::Sender<Option<u32>>,
    pub(super) store_health: watch::Receiver<StoreHealth>,
    pub(crate) transports: Arc<Transports>,
    pub(super) buffer: Option<Buffer>,
    pub(super) tasks: Tasks,
}

pub(super) struct Tasks {
    pub(super) incidents: Loop<Incidents>,
    pub(super) notify: Loop<Notify>,
    pub(super) sends: dispatcher::Task,
    pub(super) updates: updates::Deps,
    /// The tasks that are loading the stages' states from SQLite, or `None` on a shared store. With a shared store,
    /// each stage loads its state when it starts running, and waits as long as necessary for the store.
    loading: Option<(Loading<Incidents>, Loading<Notify>)>,
}

type Loading<S> = JoinHandle<Result<Replica<S>, stage::Error>>;

impl Tasks {
    /// Waits until both states have been loaded from SQLite.
    pub(super) async fn finish_loading(&mut self) -> Result<(), Error> {
        let Some((incidents, notify)) = self.loading.take() else { return Ok(()) };
        let join_error = |error: JoinError| Error::Runtime(error.into());
        self.incidents.finish_loading(incidents.await.map_err(join_error)??);
        self.notify.finish_loading(notify.await.map_err(join_error)??);
        Ok(())
    }
}

pub(super) struct StageDeps<'a> {
    pub(super) config: &'a Config,
    pub(super) data_dir: &'a Arc<DataDir>,
    pub(super) data: &'a Path,
    pub(super) peers: &'a Peers,
    pub(super) env: &'a ProcessEnv,
    pub(super) stores: &'a Stores,
    pub(super) url: &'a Url,
    pub(super) threads: &'a tokio::runtime::Handle,
    pub(super) faults: &'a FaultInjector,
}

/// Builds the stages. On SQLite, this starts loading their states and publishes the routing keys before it returns.
pub(super) async fn build(deps: &StageDeps<'_>) -> Result<Stages, Error> {
    let StageDeps { config, data_dir, data, peers, env, stores, url, threads, faults } = *deps;
    let incidents_wakeup = Wakeup::default();
    let notify_wakeup = Wakeup::default();
    let open_marker =
        |name: &str| FileCrashMarker::open(&data_dir.at(name)).map(Box::new).map_err(Error::Runtime);
    let (sharing, store_health) = match &stores.kind {
        // SQLite has no health information to report.
        StoreKind::Files(_) => (Sharing::Exclusive, watch::channel(StoreHealth::default()).1),
        StoreKind::Clusters(clusters) => {
            let clock = Arc::clone(&env.clock);
            let shutdown = env.shutdown.clone();
            let (peers, store_health) = peers::peer_settings(clusters.clone(), clock, shutdown);
            (Sharing::Shared(peers), store_health)
        }
    };
    let incidents_settings = settings(&sharing, faults);
    // Users are waiting for their notifications, so keep the notify stage's delay between appends to a minimum.
    let notify_settings =
        Settings { append_interval: Duration::from_millis(1), ..settings(&sharing, faults) };
    background::start_watchdog(
        vec![incidents_settings.watchdog.clone(), notify_settings.watchdog.clone()],
        env,
    );

    let fact_cache = FactCache::default();
    let stage = Incidents::new(notify_wakeup.clone()).with_fact_cache(fact_cache.clone());
    let wakeup = incidents_wakeup.clone();
    let marker = open_marker("deciding-incidents")?;
    let (epoch, epoch_known) = watch::channel(None);
    let handoff_window = match &sharing {
        Sharing::Exclusive => None,
        // Other processes take over after one to two times the stall timeout.
        Sharing::Shared(peers) => Some(peers.stall_timeout * 2),
    };
    let (mut incidents_loop, incidents) =
        Loop::load_on_run(stage, env.clone(), incidents_settings, wakeup, marker);
    let mut loading = None;
    if handoff_window.is_none() {
        loading = Some((load(threads, &stores.incidents), load(threads, &stores.notify)));
        if let Some((last_seen, _)) = LivenessFile::new(data_dir).last() {
            incidents_loop.resume_clock_watch(last_seen);
        }
        incidents_loop.publish_part(load_keys(&*stores.incidents).await.unwrap_or_default());
    }
    let transports = Arc::new(preflight::transports(config, &env.clock)?);
    let buffer = outage_buffer::open(config.buffer, data, incidents.state.clone(), peers, env).await?;
    let state = incidents.view();
    let by_channel = drill_transport::wrap(transports.by_channel.clone(), &faults.failed_provider);
    let (dispatcher, sends) = dispatcher::dispatcher(dispatcher::Deps {
        process: env.process,
        clock: Arc::clone(&env.clock),
        ids: Arc::clone(&env.ids),
        keyring: Arc::clone(&data_dir.keyring),
        links: Links::new(config.public_url.as_ref().unwrap_or(url).as_str()),
        incidents: Arc::new(move || Arc::clone(&state.borrow())),
        transports: by_channel,
    });
    let events = RawEvents::new(Arc::clone(&stores.intakes), Arc::clone(&stores.archive));
    let events = Arc::new(RecentEvents::new(events.with_buffer(buffer.clone())));
    let sends = sends.with_events(EventLoader::new(Arc::clone(&events) as Arc<dyn EventSource>));
    let updates = updates::Deps {
        incidents: incidents.view(),
        keyring: Arc::clone(&data_dir.keyring),
        links: Links::new(config.public_url.as_ref().unwrap_or(url).as_str()),
        clock: Arc::clone(&env.clock),
        events: EventLoader::new(events),
        channels: transports.with_updates(),
    };
    let mut stage = Notify::new(dispatcher.clone(), incidents_wakeup.clone(), 0)
        .with_pending_epoch(epoch_known)
        .with_fact_cache(fact_cache);
    let marker = open_marker("deciding-notify")?;
    stage = match handoff_window {
        Some(handoff_window) => stage.with_peers(handoff_window),
        None => stage.sending_early(),
    };
    let (mut notify_loop, notify) =
        Loop::load_on_run(stage, env.clone(), notify_settings, notify_wakeup, marker);
    notify_loop.migrate_after(&incidents);
    let tasks = Tasks { incidents: incidents_loop, notify: notify_loop, sends, updates, loading };
    Ok(Stages {
        incidents,
        notify,
        wakeup: incidents_wakeup,
        dispatcher,
        epoch,
        store_health,
        transports,
        buffer,
        tasks,
    })
}

fn settings(sharing: &Sharing, faults: &FaultInjector) -> Settings {
    let frozen = faults.stages_paused.subscribe();
    Settings { watchdog: Watchdog::default(), sharing: sharing.clone(), frozen, ..Settings::default() }
}

/// Loads a stage's state from its journal, on the stage threads.
fn load<S: CompiledStage>(threads: &tokio::runtime::Handle, journal: &Arc<dyn JournalStore>) -> Loading<S> {
    let journal = Arc::clone(journal);
    threads.spawn(async move { S::load(&*journal).await })
}

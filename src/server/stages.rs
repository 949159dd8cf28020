//! Builds the two stages: for exclusive use of files, or sharing a cluster with other processes.

use std::sync::Arc;
use std::time::Duration;

use pd_channels::Transports;
use pd_pipeline::compiled::CompiledStage;
use pd_pipeline::door::RawEvents;
use pd_pipeline::incidents::Incidents;
use pd_pipeline::notify::compose::Links;
use pd_pipeline::notify::events::{EventLoader, EventSource};
use pd_pipeline::notify::recent_events::RecentEvents;
use pd_pipeline::notify::sender::{self, Sender};
use pd_pipeline::notify::stage::Notify;
use pd_pipeline::notify::updates;
use pd_pipeline::self_monitor::rules::StoreHealth;
use pd_pipeline::stage::{
    self, FileCrashMarker, Handle, Loop, ProcessEnv, Settings, Sharing, Wakeup, Watchdog,
};
use pd_store::journal::JournalStore;
use tokio::sync::watch;
use url::Url;

use super::config::Config;
use super::stores::{StoreKind, Stores};
use super::{Error, background, preflight};
use crate::drills::drill_transport;
use crate::drills::fault_injection::FaultInjector;
use crate::startup::data_dir::DataDir;
use crate::startup::epoch;
use crate::status::peers;
use crate::systemd::watchdog::Loops;

/// The incidents stage runs already; the notify stage is to be run once the doors are open.
pub(super) struct Stages {
    pub(super) incidents: Handle<Incidents>,
    pub(super) notify: Handle<Notify>,
    pub(super) notify_loop: Loop<Notify>,
    /// Wakes the incidents stage.
    pub(super) wakeup: Wakeup,
    pub(super) sender: Sender,
    pub(super) sends: sender::Task,
    /// Nothing is sent until this is set. On files it is set already.
    pub(super) epoch: watch::Sender<Option<u32>>,
    pub(super) store_health: watch::Receiver<StoreHealth>,
    pub(crate) transports: Arc<Transports>,
}

pub(super) struct StageDeps<'a> {
    pub(super) config: &'a Config,
    pub(super) data_dir: &'a Arc<DataDir>,
    pub(super) world: &'a ProcessEnv,
    pub(super) stores: &'a Stores,
    pub(super) url: &'a Url,
    pub(super) threads: &'a tokio::runtime::Handle,
    pub(super) faults: &'a FaultInjector,
    pub(super) loops: &'a Loops,
}

/// Builds both, and runs the incidents stage in `running`.
pub(super) async fn build(
    deps: &StageDeps<'_>,
    running: &mut tokio::task::JoinSet<Result<(), stage::Error>>,
) -> Result<Stages, Error> {
    let StageDeps { config, data_dir, world, stores, url, threads, faults, loops } = *deps;
    let (incidents_wakeup, notify_wakeup) = (Wakeup::default(), Wakeup::default());
    let marker_of =
        |name: &str| FileCrashMarker::open(&data_dir.at(name)).map(Box::new).map_err(Error::Runtime);
    let (sharing, store_health) = match &stores.kind {
        // Nothing is known of a file's health.
        StoreKind::Files(_) => (Sharing::Exclusive, watch::channel(StoreHealth::default()).1),
        StoreKind::Clusters(clusters) => {
            let (clock, shutdown) = (Arc::clone(&world.clock), world.shutdown.clone());
            let (peers, store_health) = peers::peer_settings(clusters.clone(), clock, shutdown);
            (Sharing::Shared(peers), store_health)
        }
    };
    let of_incidents = settings(&sharing, faults);
    // Users wait for the messages: hardly any rest.
    let of_notify = Settings { append_interval: Duration::from_millis(1), ..settings(&sharing, faults) };
    background::start_watchdog(vec![of_incidents.watchdog.clone(), of_notify.watchdog.clone()], world);

    let stage = Incidents::new(notify_wakeup.clone());
    let (wakeup, marker) = (incidents_wakeup.clone(), marker_of("deciding-incidents")?);
    let (epoch, epoch_known) = watch::channel(None);
    let leave_for = match &sharing {
        Sharing::Exclusive => None,
        // Others take over after the stall timeout, and up to as long again.
        Sharing::Shared(peers) => Some(peers.stall_timeout * 2),
    };
    let alone = leave_for.is_none();
    let (incidents_loop, incidents, notify_state) = if alone {
        // Both at once: this is most of the time that a start takes.
        let incidents_state = load::<Incidents>(threads, &stores.incidents);
        let notify_state = load::<Notify>(threads, &stores.notify);
        let (incidents_state, notify_state) = tokio::try_join!(incidents_state, notify_state)?;
        let (run, handle) =
            Loop::with_replica(stage, world.clone(), of_incidents, wakeup, marker, incidents_state);
        (run, handle, Some(notify_state))
    } else {
        let (run, handle) = Loop::load_on_run(stage, world.clone(), of_incidents, wakeup, marker);
        (run, handle, None)
    };
    running.spawn_on(loops.watch("incidents", Incidents::run(incidents_loop)), threads);
    if alone {
        // Before anything can be sent: the messages of a restored backup may have been sent already.
        epoch.send_replace(Some(epoch::epoch(data_dir, world, &incidents).await?));
    }
    let transports = Arc::new(preflight::transports(config, &world.clock)?);
    let state = incidents.state.clone();
    let (sender, sends) = sender::sender(sender::Deps {
        process: world.process,
        clock: Arc::clone(&world.clock),
        ids: Arc::clone(&world.ids),
        keyring: Arc::clone(&data_dir.keyring),
        links: Links::new(config.public_url.as_ref().unwrap_or(url).as_str()),
        incidents: Arc::new(move || Arc::clone(&state.borrow())),
        transports: drill_transport::wrap(transports.by_channel.clone(), &faults.failed_provider),
    });
    let events = RawEvents::new(Arc::clone(&stores.doors), Arc::clone(&stores.archive));
    let events = Arc::new(RecentEvents::new(events));
    let sends = sends.with_events(EventLoader::of(Arc::clone(&events) as Arc<dyn EventSource>));
    let updates = updates::run(updates::Deps {
        incidents: incidents.state.clone(),
        keyring: Arc::clone(&data_dir.keyring),
        links: Links::new(config.public_url.as_ref().unwrap_or(url).as_str()),
        clock: Arc::clone(&world.clock),
        events: EventLoader::of(events),
        channels: transports.with_updates(),
    });
    tokio::spawn(world.shutdown.clone().run_until_cancelled_owned(updates));
    let stage = Notify::new(sender.clone(), incidents_wakeup.clone(), 0).with_pending_epoch(epoch_known);
    let marker = marker_of("deciding-notify")?;
    let (notify_loop, notify) = match notify_state {
        Some(state) => Loop::with_replica(stage, world.clone(), of_notify, notify_wakeup, marker, state),
        None => {
            let stage = stage.with_peers(leave_for.unwrap_or_default());
            Loop::load_on_run(stage, world.clone(), of_notify, notify_wakeup, marker)
        }
    };
    Ok(Stages {
        incidents,
        notify,
        notify_loop,
        wakeup: incidents_wakeup,
        sender,
        sends,
        epoch,
        store_health,
        transports,
    })
}

fn settings(sharing: &Sharing, faults: &FaultInjector) -> Settings {
    let frozen = faults.stages_paused.subscribe();
    Settings { watchdog: Watchdog::default(), sharing: sharing.clone(), frozen, ..Settings::default() }
}

/// Loads the state of a stage from its journal, on the threads of the stages.
async fn load<S: CompiledStage>(
    threads: &tokio::runtime::Handle,
    journal: &Arc<dyn JournalStore>,
) -> Result<stage::Replica<S>, Error> {
    let journal = Arc::clone(journal);
    let loading = threads.spawn(async move { S::load(&*journal).await });
    Ok(loading.await.map_err(|error| Error::Runtime(error.into()))??)
}

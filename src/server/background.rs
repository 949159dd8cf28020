//! What runs beside the pipeline: background jobs, and a watchdog over the rules.

use std::sync::Arc;
use std::time::Duration;

use pd_pipeline::incidents::Incidents;
use pd_pipeline::notify::stage::Notify;
use pd_pipeline::pacer::{self, Pacer, Reporter};
use pd_pipeline::stage::{DECIDE_MAX, Handle, ProcessEnv, Watchdog};
use pd_pipeline::{compiled, purge};
use tokio::sync::watch;

use super::config::Config;
use super::stores::Stores;
use crate::status::load::Load;

/// The task that runs snapshots, truncation, archiving and expiry; the reporter for the heartbeat; and the status of
/// all.
pub(super) fn background_jobs(
    config: &Config,
    world: &ProcessEnv,
    stores: &Stores,
    incidents: &Handle<Incidents>,
    notify: &Handle<Notify>,
    (load, pace): (&Load, pacer::Settings),
) -> (impl Future<Output = ()> + Send + use<>, Reporter, watch::Receiver<pacer::Statuses>) {
    let retention = &config.retention;
    let settings = purge::Settings {
        incidents: retention.incidents,
        archive: retention.archive,
        journal: retention.journal,
        ..purge::Settings::default()
    }
    .with_adjusted_intervals();
    let deps = purge::Deps {
        world: world.clone(),
        archive: Arc::clone(&stores.archive),
        incidents: incidents.clone(),
        notify: notify.clone(),
        settings,
    };
    let (clock, ids) = (Arc::clone(&world.clock), Arc::clone(&world.ids));
    let (pacer, statuses) = Pacer::new(clock, ids, world.shutdown.clone(), pace);
    let load = load.clone();
    let pacer = match pace.spread {
        true => pacer.yielding_to(Arc::new(move || load.foreground())),
        false => pacer,
    };
    let heartbeat = pacer.reporter("heartbeat");
    (pacer.run(compiled::purge_jobs(&deps)), heartbeat, statuses)
}

/// Aborts the process when the rules of a stage run for too long: the next start decides more cautiously.
pub(super) fn start_watchdog(watchdogs: Vec<Watchdog>, world: &ProcessEnv) {
    let clock = Arc::clone(&world.clock);
    let watch = move || loop {
        std::thread::sleep(Duration::from_secs(1));
        if watchdogs.iter().any(|watchdog| watchdog.running(clock.monotonic()) > DECIDE_MAX) {
            tracing::error!(
                "deciding one batch takes more than {} s: the process ends",
                DECIDE_MAX.as_secs()
            );
            std::process::abort();
        }
    };
    if let Err(error) = std::thread::Builder::new().name("pd-watchdog".to_owned()).spawn(watch) {
        tracing::error!(%error, "cannot start the watchdog over the rules");
    }
}

//! What runs beside the pipeline: background jobs, and a watchdog over the rules.

use std::sync::Arc;
use std::time::Duration;

use pd_base::clock::within;
use pd_pipeline::incidents::Incidents;
use pd_pipeline::notify::stage::Notify;
use pd_pipeline::pacer::{self, Pacer, Reporter};
use pd_pipeline::stage::{DECIDE_MAX, Handle, ProcessEnv, Watchdog};
use pd_pipeline::{compiled, purge};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::config::Config;
use super::stores::{StoreKind, Stores};
use crate::status::load::Load;

/// How long the last job may delay the end of the process.
const LAST_JOB_MAX: Duration = Duration::from_secs(1);

/// The task that runs snapshots, truncation, archiving and expiry; the reporter for the heartbeat; and the status of
/// all. On files, the task takes a last snapshot after the shutdown, which shortens the next start.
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
        env: world.clone(),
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
    let is_on_files = matches!(stores.kind, StoreKind::Files(_));
    let work = async move {
        pacer.run(compiled::purge_jobs(&deps)).await;
        if is_on_files {
            run_last_job(&deps).await;
        }
    };
    (work, heartbeat, statuses)
}

async fn run_last_job(deps: &purge::Deps<Incidents, Notify>) {
    let (clock, ids) = (Arc::clone(&deps.env.clock), Arc::clone(&deps.env.ids));
    let (unpaced, _) = Pacer::new(clock, ids, CancellationToken::new(), pacer::Settings::without_controls());
    let mut job = compiled::last_job(deps);
    let mut pace = unpaced.pace(job.name());
    if let Some(Err(error)) = within(&*deps.env.clock, LAST_JOB_MAX, job.round(&mut pace)).await {
        tracing::warn!(%error, "cannot write the final snapshot; the next startup will be slower");
    }
}

/// Aborts the process when the rules of a stage run for too long: the next start decides more cautiously.
pub(super) fn start_watchdog(watchdogs: Vec<Watchdog>, world: &ProcessEnv) {
    let clock = Arc::clone(&world.clock);
    let watch = move || loop {
        std::thread::sleep(Duration::from_secs(1));
        if watchdogs.iter().any(|watchdog| watchdog.running(clock.monotonic()) > DECIDE_MAX) {
            tracing::error!("processing a batch took more than {} s; exiting", DECIDE_MAX.as_secs());
            std::process::abort();
        }
    };
    if let Err(error) = std::thread::Builder::new().name("pd-watchdog".to_owned()).spawn(watch) {
        tracing::error!(%error, "cannot start the rule evaluation watchdog");
    }
}

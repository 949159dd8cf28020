//! Work that runs alongside the pipeline: background jobs, and a watchdog for rule evaluation.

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

/// How long the final snapshot may delay the process's exit.
const LAST_JOB_MAX: Duration = Duration::from_secs(1);

/// Returns the task that runs the background jobs (snapshots, truncation, archiving and expiry). Also returns a
/// status reporter for the heartbeat job, and a receiver for the status of every job.
///
/// On SQLite, the task takes a final snapshot after shutdown, which speeds up the next start.
pub(super) fn background_jobs(
    config: &Config,
    env: &ProcessEnv,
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
        env: env.clone(),
        archive: Arc::clone(&stores.archive),
        incidents: incidents.clone(),
        notify: notify.clone(),
        settings,
    };
    let clock = Arc::clone(&env.clock);
    let ids = Arc::clone(&env.ids);
    let (pacer, statuses) = Pacer::new(clock, ids, env.shutdown.clone(), pace);
    let load = load.clone();
    let pacer = if pace.spread { pacer.yielding_to(Arc::new(move || load.foreground())) } else { pacer };
    let heartbeat = pacer.reporter("heartbeat");
    let is_sqlite = matches!(stores.kind, StoreKind::Files(_));
    let work = async move {
        pacer.run(compiled::purge_jobs(&deps)).await;
        if is_sqlite {
            run_last_job(&deps).await;
        }
    };
    (work, heartbeat, statuses)
}

async fn run_last_job(deps: &purge::Deps<Incidents, Notify>) {
    let clock = Arc::clone(&deps.env.clock);
    let ids = Arc::clone(&deps.env.ids);
    let (unpaced, _) = Pacer::new(clock, ids, CancellationToken::new(), pacer::Settings::without_controls());
    let mut job = compiled::last_job(deps);
    let mut pace = unpaced.pace(job.name());
    if let Some(Err(error)) = within(&*deps.env.clock, LAST_JOB_MAX, job.round(&mut pace)).await {
        tracing::warn!(%error, "cannot write the final snapshot; the next startup will be slower");
    }
}

/// Starts a thread that aborts the process if a stage's rules run for too long. On the next start, the crash marker
/// identifies the inputs that were being decided, and the stage retries those inputs one at a time.
pub(super) fn start_watchdog(watchdogs: Vec<Watchdog>, env: &ProcessEnv) {
    let clock = Arc::clone(&env.clock);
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

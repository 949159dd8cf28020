//! Stops intake before the disk is full, because the rest is reserved for the stages, and while it takes no writes.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use pd_base::clock::SharedClock;
use pd_base::disk;
use pd_pipeline::self_monitor::resource_health::{Disk, DiskTrend, ResourceHealth};
use pd_pipeline::stage::ProcessEnv;
use pd_store::journal::Error;
use pd_store::sqlite::journal::{Space, SqliteStore};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::{StoreKind, clusters};
use crate::config::Config;

/// Interval between checks of the free space. At a gigabyte a second the reserve of 256 MiB would be gone in between;
/// SQLite then refuses by itself.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
const RESOURCE_HEALTH_INTERVAL: Duration = Duration::from_secs(2);

/// Publishes why no events are accepted at present, depending on the kind of the doors' store.
pub(crate) fn watch_intake(
    kind: &StoreKind,
    config: &Config,
    world: &ProcessEnv,
    publish: watch::Sender<Option<String>>,
) {
    let (clock, shutdown) = (Arc::clone(&world.clock), world.shutdown.clone());
    match kind {
        StoreKind::Files(intakes) => {
            let reserve = config.limits.free_disk_bytes;
            tokio::spawn(watch_disk(Arc::clone(intakes), reserve, clock, publish, shutdown));
        }
        StoreKind::Clusters(clusters) => {
            tokio::spawn(clusters::watch_intakes(clusters.clone(), publish, shutdown));
        }
    }
}

/// Keeps the outlook of the fullest disk with a store up to date.
pub(crate) fn watch_resource_health(
    config: &Config,
    data: &Path,
    world: &ProcessEnv,
    resource_health: watch::Sender<ResourceHealth>,
) {
    let files: BTreeSet<_> =
        config.store.all().iter().filter_map(|(_, url)| super::journal_path(url, data).ok()).collect();
    let (reserve, clock) = (config.limits.free_disk_bytes, Arc::clone(&world.clock));
    tokio::spawn(world.shutdown.clone().run_until_cancelled_owned(async move {
        let mut trend = DiskTrend::default();
        while !files.is_empty() {
            let fullest = files
                .iter()
                .filter_map(|file| disk::FileSystem::of(file).ok())
                .min_by_key(|it| it.free_bytes);
            let disk = fullest.map(|it| Disk {
                free: it.free_bytes,
                total: it.total_bytes,
                reserve,
                lost_per_hour: trend.lost_per_hour(clock.monotonic(), it.free_bytes),
            });
            resource_health.send_modify(|resource_health| resource_health.disk = disk);
            clock.sleep(RESOURCE_HEALTH_INTERVAL).await;
        }
    }));
}

/// Publishes why no events are accepted at present: less than `reserve` bytes are free, or the disk takes no writes.
pub(crate) async fn watch_disk(
    store: Arc<SqliteStore>,
    reserve: u64,
    clock: SharedClock,
    publish: watch::Sender<Option<String>>,
    shutdown: CancellationToken,
) {
    let mut known = None;
    while !shutdown.is_cancelled() {
        let closed = match read_space(&store, &mut known).await {
            Ok(space) => nearly_full(space, reserve).or(write_problem(&store, space).await),
            Err(error) => Some(error.to_string()),
        };
        publish.send_if_modified(|told| {
            let new = told.is_some() != closed.is_some();
            if new {
                match &closed {
                    Some(reason) => tracing::error!(reason, "rejecting events"),
                    None => tracing::info!("accepting events again"),
                }
            }
            let changed = *told != closed;
            *told = closed;
            changed
        });
        shutdown.run_until_cancelled(clock.sleep(CHECK_INTERVAL)).await;
    }
}

fn nearly_full(space: Space, reserve: u64) -> Option<String> {
    (space.free() < reserve).then(|| {
        format!(
            "the disk is nearly full ({} MiB free, {} MiB reserved for paging): free some space",
            space.free() >> 20,
            reserve >> 20
        )
    })
}

/// Why the disk takes no writes although it has room.
async fn write_problem(store: &SqliteStore, space: Space) -> Option<String> {
    if space.read_only {
        return Some(disk::READ_ONLY.to_owned());
    }
    store.rejection().await.unwrap_or_else(|error| Some(error.to_string()))
}

/// The free space; `known` caches it, with the number of commits. An idle store is not queried again: that would wake
/// its threads.
async fn read_space(store: &SqliteStore, known: &mut Option<(Space, u64)>) -> Result<Space, Error> {
    let commits = store.commits();
    let space = match *known {
        Some((space, at)) if at == commits => store.space_with(space.reusable)?,
        _ => store.space().await?,
    };
    *known = Some((space, commits));
    Ok(space)
}

//! Stops accepting events when the disk is nearly full or is rejecting writes. The remaining space is reserved for
//! the stages.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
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

use super::{StoreKind, clusters, outage_buffer};
use crate::config::Config;

/// How often free space is checked. If the disk fills at one gigabyte per second, the 256 MiB reserve can be used
/// up between two checks, in which case SQLite itself rejects the writes.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
const RESOURCE_HEALTH_INTERVAL: Duration = Duration::from_secs(2);

/// Starts publishing the reason that events are not being accepted, if any. The checks depend on the kind of intake
/// store.
pub(crate) fn watch_intake(
    kind: &StoreKind,
    config: &Config,
    env: &ProcessEnv,
    publish: watch::Sender<Option<String>>,
) {
    let clock = Arc::clone(&env.clock);
    let shutdown = env.shutdown.clone();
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

/// Keeps `resource_health` updated with the usage of the fullest disk that holds a store, and with any damaged
/// outage buffer.
pub(crate) fn watch_resource_health(
    config: &Config,
    data: &Path,
    env: &ProcessEnv,
    resource_health: watch::Sender<ResourceHealth>,
) {
    let files: BTreeSet<_> =
        config.store.all().iter().filter_map(|(_, url)| super::journal_path(url, data).ok()).collect();
    let reserve = config.limits.free_disk_bytes;
    let clock = Arc::clone(&env.clock);
    let damaged = watch_damaged_buffer(data.to_owned(), Arc::clone(&clock), resource_health.clone());
    tokio::spawn(env.shutdown.clone().run_until_cancelled_owned(damaged));
    tokio::spawn(env.shutdown.clone().run_until_cancelled_owned(async move {
        let mut trend = DiskTrend::default();
        while !files.is_empty() {
            let fullest = files
                .iter()
                .filter_map(|file| disk::FileSystem::of(file).ok())
                .min_by_key(|file_system| file_system.free_bytes);
            let disk = fullest.map(|file_system| Disk {
                free: file_system.free_bytes,
                total: file_system.total_bytes,
                reserve,
                lost_per_hour: trend.lost_per_hour(clock.monotonic(), file_system.free_bytes),
            });
            resource_health.send_modify(|resource_health| resource_health.disk = disk);
            clock.sleep(RESOURCE_HEALTH_INTERVAL).await;
        }
    }));
}

/// Publishes the damaged outage buffer until it is removed. Buffers are set aside only at startup.
async fn watch_damaged_buffer(
    data: PathBuf,
    clock: SharedClock,
    resource_health: watch::Sender<ResourceHealth>,
) {
    while let Some(damaged) = outage_buffer::find_damaged(&data) {
        resource_health.send_modify(|health| health.damaged_buffer = Some(damaged));
        clock.sleep(RESOURCE_HEALTH_INTERVAL).await;
    }
    resource_health.send_modify(|health| health.damaged_buffer = None);
}

/// Publishes the reason that events are not being accepted, if any: either fewer than `reserve` bytes are free, or
/// the disk is rejecting writes.
pub(crate) async fn watch_disk(
    store: Arc<SqliteStore>,
    reserve: u64,
    clock: SharedClock,
    publish: watch::Sender<Option<String>>,
    shutdown: CancellationToken,
) {
    let mut cached = None;
    while !shutdown.is_cancelled() {
        let problem = match read_space(&store, &mut cached).await {
            Ok(space) => nearly_full(space, reserve).or(write_problem(&store, space).await),
            Err(error) => Some(error.to_string()),
        };
        publish.send_if_modified(|published| {
            let has_toggled = published.is_some() != problem.is_some();
            if has_toggled {
                match &problem {
                    Some(reason) => tracing::error!(reason, "rejecting events"),
                    None => tracing::info!("accepting events again"),
                }
            }
            let changed = *published != problem;
            *published = problem;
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

/// Returns the reason, if any, that the disk is rejecting writes despite having free space.
async fn write_problem(store: &SqliteStore, space: Space) -> Option<String> {
    if space.read_only {
        return Some(disk::READ_ONLY.to_owned());
    }
    store.rejection().await.unwrap_or_else(|error| Some(error.to_string()))
}

/// Returns the free space. `cached` holds the last result and the commit count at that time. The cache avoids
/// querying an idle store, because a query would wake the store's threads.
async fn read_space(store: &SqliteStore, cached: &mut Option<(Space, u64)>) -> Result<Space, Error> {
    let commits = store.commits();
    let space = match *cached {
        Some((space, cached_commits)) if cached_commits == commits => store.space_with(space.reusable)?,
        _ => store.space().await?,
    };
    *cached = Some((space, commits));
    Ok(space)
}

//! On a cluster: observes the store, and exchanges status reports with the other processes.

use std::sync::Arc;
use std::time::Duration;

use pd_base::clock::SharedClock;
use pd_base::time::Timestamp;
use pd_domain::notify::limits::CLOCK_SKEW_MAX;
use pd_pipeline::self_monitor::rules::StoreHealth;
use pd_pipeline::stage::PeerSettings;
use pd_store::cassandra::{Presence, Store};
use pd_wire::status::{Process, ProcessReport};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

use crate::stores::clusters::Cluster;
use crate::stores::lazy_store::OpenState;

/// Interval between checks of the duration of appends, and of the clock.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// How often a process writes its row.
const PUBLISH_INTERVAL: Duration = Duration::from_secs(15);

/// How often it reads those of the others.
const READ_EVERY: Duration = Duration::from_secs(5);

/// A process whose last report is older is left out.
const PEER_AGE_MAX: Duration = Duration::from_secs(30 * 24 * 60 * 60);

/// How this process shares work with others, and the health of its stores; both are kept up to date until the shutdown.
pub(crate) fn peer_settings(
    clusters: Vec<Cluster>,
    clock: SharedClock,
    shutdown: CancellationToken,
) -> (PeerSettings, watch::Receiver<StoreHealth>) {
    let (publish_p99, p99) = watch::channel(Duration::ZERO);
    let (publish_health, health) = watch::channel(StoreHealth::default());
    let (publish_off, off) = watch::channel(false);
    for cluster in &clusters {
        tokio::spawn(shutdown.clone().run_until_cancelled_owned(watch_nodes(cluster.store.clone())));
    }
    tokio::spawn(async move {
        while !shutdown.is_cancelled() {
            let open: Vec<_> = clusters.iter().filter_map(open_store).collect();
            publish_p99.send_replace(open.iter().map(|store| store.write_p99()).max().unwrap_or_default());
            let reports: Vec<_> = open.iter().map(|store| store.report()).collect();
            let ahead = reports.iter().filter_map(|report| report.ahead_ms());
            let skew = ahead.map(|ahead| Duration::from_millis(ahead.unsigned_abs())).max();
            let margin = reports.iter().filter_map(|report| report.margin()).min();
            let margin = margin.map(|margin| u32::try_from(margin).unwrap_or(0));
            publish_health.send_replace(StoreHealth { margin, skew });
            let is_off = skew.is_some_and(|skew| skew > CLOCK_SKEW_MAX);
            publish_off.send_if_modified(|told| {
                let new = *told != is_off;
                if new && is_off {
                    tracing::error!(
                        "this machine's clock differs from those of the store's nodes by more than {} s: other \
                         processes go first",
                        CLOCK_SKEW_MAX.as_secs()
                    );
                }
                *told = is_off;
                new
            });
            shutdown.run_until_cancelled(clock.sleep(LOOK_EVERY)).await;
        }
    });
    (PeerSettings::new(p99, off), health)
}

/// Polls the nodes for their state, once the store is open.
async fn watch_nodes(mut store: watch::Receiver<OpenState<Arc<Store>>>) {
    let open = |opening: &OpenState<Arc<Store>>| matches!(opening, OpenState::Open(_));
    let opened = store.wait_for(open).await.ok().and_then(|opening| opening.store().ok());
    if let Some(store) = opened {
        store.watch_nodes().await;
    }
}

fn open_store(cluster: &Cluster) -> Option<Arc<Store>> {
    cluster.store.borrow().store().ok()
}

/// Whether a process has reported lately, or nothing is known yet.
pub(crate) fn may_run(reports: &[ProcessReport], process: Uuid, now: Timestamp) -> bool {
    let is_recent = |at: Timestamp| now.since(at) < PUBLISH_INTERVAL + 2 * READ_EVERY + CLOCK_SKEW_MAX;
    let is_its = |it: &&ProcessReport| it.process.process.parse() == Ok(process);
    reports.is_empty()
        || reports.iter().filter(is_its).any(|it| Timestamp::parse(&it.told_at).is_some_and(is_recent))
}

/// Publishes this process's status for the others, and reads theirs, until the shutdown. It is displayed, and shows
/// when polling has to be taken over. `doors` is where the rows are.
pub(crate) async fn exchange_status(
    doors: Cluster,
    me: watch::Receiver<Arc<Process>>,
    publish: watch::Sender<Arc<Vec<ProcessReport>>>,
    clock: SharedClock,
    shutdown: CancellationToken,
) {
    let mut told_at: Option<Duration> = None;
    let mut presence = None;
    while !shutdown.is_cancelled() {
        if let (None, Some(store)) = (&presence, open_store(&doors)) {
            presence = Presence::open(store).await.ok();
        }
        if let Some(presence) = &presence {
            let now = clock.monotonic();
            if told_at.is_none_or(|at| now.saturating_sub(at) >= PUBLISH_INTERVAL) {
                told_at = Some(now);
                let mut row = Process::clone(&me.borrow());
                // Only the process itself shows its jobs.
                row.jobs.clear();
                let text = serde_json::to_string(&row).expect("numbers and strings");
                if let Err(failure) = presence.report(&row.node, clock.now(), &text).await {
                    tracing::debug!(%failure, "cannot publish the status of this process");
                }
            }
            match presence.reports().await {
                Ok(rows) => {
                    let oldest = clock.now().minus(PEER_AGE_MAX);
                    let peers = rows.into_iter().filter(|row| row.at >= oldest).filter_map(|row| {
                        let process = serde_json::from_str(&row.text).ok()?;
                        Some(ProcessReport { process, told_at: row.at.to_iso() })
                    });
                    publish.send_replace(Arc::new(peers.collect()));
                }
                Err(failure) => tracing::debug!(%failure, "cannot read the status of the other processes"),
            }
        }
        shutdown.run_until_cancelled(clock.sleep(READ_EVERY)).await;
    }
}

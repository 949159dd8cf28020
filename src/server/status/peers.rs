//! Monitors a shared store and exchanges status reports with the other processes in the cluster.

use std::sync::Arc;
use std::time::Duration;

use pd_base::clock::{SharedClock, within};
use pd_base::time::Timestamp;
use pd_domain::notification::limits::CLOCK_SKEW_MAX;
use pd_pipeline::self_monitor::rules::StoreHealth;
use pd_pipeline::stage::PeerSettings;
use pd_store::shared::{self, Database, Presence};
use pd_wire::status::{Health, Process, ProcessReport};
use tokio::sync::{Notify, oneshot, watch};
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

use crate::stores::clusters::Cluster;

/// How often append latency and clock skew are checked.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// How often a process writes its status report.
const PUBLISH_INTERVAL: Duration = Duration::from_secs(15);

/// How often a process reads its peers' status reports.
const READ_INTERVAL: Duration = Duration::from_secs(5);

const EXIT_REPORT_TIMEOUT: Duration = Duration::from_secs(2);

/// A process is ignored if its last report is older than this.
const PEER_AGE_MAX: Duration = Duration::from_secs(30 * 24 * 60 * 60);

pub(crate) type Reports = Arc<Vec<ProcessReport>>;

/// Returns the settings for sharing work with peers, and the health of the stores. Both are kept up to date until
/// shutdown.
pub(crate) fn peer_settings(
    clusters: Vec<Cluster>,
    clock: SharedClock,
    shutdown: CancellationToken,
) -> (PeerSettings, watch::Receiver<StoreHealth>) {
    let (publish_p99, p99) = watch::channel(Duration::ZERO);
    let (publish_health, health) = watch::channel(StoreHealth::default());
    let (publish_skewed, skewed) = watch::channel(false);
    for cluster in &clusters {
        tokio::spawn(shutdown.clone().run_until_cancelled_owned(watch_servers(cluster.clone())));
    }
    // Tests that shift the server's clock cannot shift the database's clock, so they need a way to ignore the skew.
    let ignores_skew = cfg!(debug_assertions) && std::env::var_os("PD_TEST_IGNORE_CLOCK_SKEW").is_some();
    tokio::spawn(async move {
        while !shutdown.is_cancelled() {
            let open: Vec<_> = clusters.iter().filter_map(Cluster::database).collect();
            publish_p99.send_replace(open.iter().map(Database::write_p99).max().unwrap_or_default());
            let reports: Vec<_> =
                open.iter().filter_map(Database::cassandra).map(|store| store.report()).collect();
            let ahead = open.iter().filter_map(Database::ahead_ms);
            let skew = ahead.map(|ahead| Duration::from_millis(ahead.unsigned_abs())).max();
            let skew = skew.filter(|_| !ignores_skew);
            let margin = reports.iter().filter_map(|report| report.margin()).min();
            let margin = margin.map(|margin| u32::try_from(margin).unwrap_or(0));
            publish_health.send_replace(StoreHealth { margin, skew });
            let is_skewed = skew.is_some_and(|skew| skew > CLOCK_SKEW_MAX);
            publish_skewed.send_if_modified(|published| {
                let has_changed = *published != is_skewed;
                if has_changed && is_skewed {
                    tracing::error!(
                        "this machine's clock differs from the database's by more than {} s: other servers take \
                         priority",
                        CLOCK_SKEW_MAX.as_secs()
                    );
                }
                *published = is_skewed;
                has_changed
            });
            shutdown.run_until_cancelled(clock.sleep(CHECK_INTERVAL)).await;
        }
    });
    (PeerSettings::new(p99, skewed), health)
}

/// Waits for the store to open, and then polls the state of its database servers.
async fn watch_servers(cluster: Cluster) {
    if let Some(database) = cluster.opened().await {
        database.watch().await;
    }
}

/// Whether `process` may still be running: it has reported recently, or no reports have been read yet.
pub(crate) fn may_be_running(reports: &[ProcessReport], process: Uuid, now: Timestamp) -> bool {
    let is_from_process = |report: &ProcessReport| report.process.process.parse() == Ok(process);
    reports.is_empty() || reports.iter().any(|report| is_from_process(report) && is_recent(report, now))
}

pub(crate) fn is_recent(report: &ProcessReport, now: Timestamp) -> bool {
    let age_max = PUBLISH_INTERVAL + 2 * READ_INTERVAL + CLOCK_SKEW_MAX;
    Timestamp::parse(&report.told_at).is_some_and(|at| now.since(at) < age_max)
}

/// Returns a hint if another process is running with the same node name as this one.
pub(super) fn duplicate_name_hint(reports: &[ProcessReport], node: &str) -> Option<String> {
    let count = reports.iter().filter(|report| report.process.node == node).count();
    (count > 1).then(|| {
        format!("{count} servers share the node name {node}: set a unique `node` in each configuration")
    })
}

/// Returns `rows`, plus the `known` reports of running processes whose rows have been overwritten.
///
/// Rows are keyed by node name, so processes that share a name keep overwriting each other's row. A restart is not
/// mistaken for a shared name, because the old process never reports after the new one has started.
fn with_overwritten_reports(
    mut rows: Vec<ProcessReport>,
    known: &[ProcessReport],
    now: Timestamp,
) -> Vec<ProcessReport> {
    let is_overwritten = |old: &ProcessReport, row: &ProcessReport| {
        let times = Timestamp::parse(&old.told_at).zip(Timestamp::parse(&row.process.started_at));
        row.process.node == old.process.node
            && row.process.process != old.process.process
            && times.is_some_and(|(reported_at, started_at)| reported_at.since(started_at) > CLOCK_SKEW_MAX)
    };
    let hidden =
        known.iter().filter(|old| is_recent(old, now) && rows.iter().any(|row| is_overwritten(old, row)));
    let hidden: Vec<_> = hidden.cloned().collect();
    rows.extend(hidden);
    rows.sort_by(|a, b| (&a.process.node, &a.process.process).cmp(&(&b.process.node, &b.process.process)));
    rows
}

/// Publishes this process's status and reads its peers' status reports until shutdown. The reports are shown to
/// users. They are also used to decide when to take over polling from another process.
///
/// `intakes` is the store that holds the reports. `first_reports` receives the reports that existed before this
/// process wrote its own. `refresh` triggers an early read.
pub(crate) async fn exchange_status(
    intakes: Cluster,
    mut own_status: watch::Receiver<Arc<Process>>,
    (publish, first_reports): (watch::Sender<Reports>, oneshot::Sender<Reports>),
    refresh: Arc<Notify>,
    clock: SharedClock,
    shutdown: CancellationToken,
) {
    let mut first_reports = Some(first_reports);
    let mut published_at: Option<Duration> = None;
    let mut published_health = None;
    let mut presence: Option<Box<dyn Presence>> = None;
    let exchange = async {
        intakes.opened().await;
        loop {
            let health = own_status.borrow().health.clone();
            let is_ready = health.ready;
            if let (None, Some(store)) = (&presence, intakes.database()) {
                presence = store.presence().await.ok();
            }
            if let Some(presence) = presence.as_deref() {
                let now = clock.monotonic();
                let node = own_status.borrow().node.clone();
                // Read the reports before overwriting this node's row. Otherwise another process with the same name
                // might never be noticed.
                read_reports(presence, &publish, &node, &clock).await;
                if let Some(first_reports) = first_reports.take() {
                    let _ = first_reports.send(Arc::clone(&publish.borrow()));
                }
                if published_health.as_ref() != Some(&health)
                    || published_at.is_none_or(|at| now.saturating_sub(at) >= PUBLISH_INTERVAL)
                {
                    published_at = Some(now);
                    published_health = Some(health);
                    let row = Process::clone(&own_status.borrow());
                    write_report(presence, row, clock.now()).await;
                    read_reports(presence, &publish, &node, &clock).await;
                }
            }
            let readiness_changed =
                async { own_status.wait_for(|process| process.health.ready != is_ready).await.is_ok() };
            tokio::select! {
                _ = within(&*clock, READ_INTERVAL, refresh.notified()) => {}
                true = readiness_changed => {}
            }
        }
    };
    shutdown.run_until_cancelled(exchange).await;
    if let Some(presence) = presence.as_deref() {
        // Report the clean exit. Otherwise the other servers would open an incident about a crash.
        let health = Health { ready: false, why_not: Vec::new() };
        let row = Process {
            health,
            accepts_events: false,
            accepting_since: None,
            has_exited: true,
            ..Process::clone(&own_status.borrow())
        };
        within(&*clock, EXIT_REPORT_TIMEOUT, write_report(presence, row, clock.now())).await;
    }
}

async fn write_report(presence: &dyn Presence, mut row: Process, at: Timestamp) {
    // Leave out the jobs, which are shown only by the process that runs them.
    row.jobs.clear();
    let text = serde_json::to_string(&row).expect("numbers and strings");
    if let Err(failure) = presence.report(&row.node, shared::ProcessReport { at, text }).await {
        tracing::debug!(%failure, "cannot publish this server's status");
    }
}

async fn read_reports(
    presence: &dyn Presence,
    publish: &watch::Sender<Arc<Vec<ProcessReport>>>,
    node: &str,
    clock: &SharedClock,
) {
    let rows = match presence.reports().await {
        Ok(rows) => rows,
        Err(failure) => return tracing::debug!(%failure, "cannot read the status of the other servers"),
    };
    let now = clock.now();
    let known = Arc::clone(&publish.borrow());
    let rows = rows.into_iter().filter(|row| row.at >= now.minus(PEER_AGE_MAX)).filter_map(|row| {
        let process = serde_json::from_str(&row.text).ok()?;
        Some(ProcessReport { process, told_at: row.at.to_iso() })
    });
    let reports = with_overwritten_reports(rows.collect(), &known, now);
    if let (None, Some(hint)) = (duplicate_name_hint(&known, node), duplicate_name_hint(&reports, node)) {
        tracing::error!("{hint}");
    }
    publish.send_replace(Arc::new(reports));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn restart_is_not_mistaken_for_duplicate_node_name() {
        let at = |second: i64| Timestamp::from_millis(second * 1000);
        let mut known = Vec::new();
        // Each case is: the read time, the row (process ID, start time, write time), and the processes considered
        // running.
        for (now, (id, started, reported), running) in [
            (15, (1, 0, 15), &[1][..]),
            (20, (2, 18, 19), &[2]),
            (35, (2, 18, 34), &[2]),
            (40, (3, 38, 39), &[3]),
            (50, (2, 18, 49), &[2, 3]),
            (55, (3, 38, 54), &[2, 3]),
            (70, (3, 38, 69), &[2, 3]),
            (85, (3, 38, 84), &[3]),
        ] {
            let node = "pd-1".to_owned();
            let process = Uuid::from_u128(id).to_string();
            let process = Process { node, process, started_at: at(started).to_iso(), ..Process::default() };
            known = with_overwritten_reports(
                vec![ProcessReport { process, told_at: at(reported).to_iso() }],
                &known,
                at(now),
            );
            let found: Vec<_> =
                (1..=3).filter(|id| may_be_running(&known, Uuid::from_u128(*id), at(now))).collect();
            assert_eq!(found, running, "{now}");
            assert_eq!(duplicate_name_hint(&known, "pd-1").is_some(), running.len() > 1, "{now}");
            assert_eq!(duplicate_name_hint(&known, "pd-2"), None);
        }
    }
}

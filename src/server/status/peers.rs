//! On a cluster: observes the store, and exchanges status reports with the other processes.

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

/// Interval between checks of the duration of appends, and of the clock.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// How often a process writes its row.
const PUBLISH_INTERVAL: Duration = Duration::from_secs(15);

/// How often it reads those of the others.
const READ_INTERVAL: Duration = Duration::from_secs(5);

const EXIT_REPORT_TIMEOUT: Duration = Duration::from_secs(2);

/// A process whose last report is older is left out.
const PEER_AGE_MAX: Duration = Duration::from_secs(30 * 24 * 60 * 60);

pub(crate) type Reports = Arc<Vec<ProcessReport>>;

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
        tokio::spawn(shutdown.clone().run_until_cancelled_owned(watch_servers(cluster.clone())));
    }
    // Tests that shift the server's clock cannot shift the database's.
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
            let is_off = skew.is_some_and(|skew| skew > CLOCK_SKEW_MAX);
            publish_off.send_if_modified(|told| {
                let new = *told != is_off;
                if new && is_off {
                    tracing::error!(
                        "this machine's clock differs from the database's by more than {} s: other servers take \
                         priority",
                        CLOCK_SKEW_MAX.as_secs()
                    );
                }
                *told = is_off;
                new
            });
            shutdown.run_until_cancelled(clock.sleep(CHECK_INTERVAL)).await;
        }
    });
    (PeerSettings::new(p99, off), health)
}

/// Polls the store's servers for their state, once it is open.
async fn watch_servers(cluster: Cluster) {
    if let Some(database) = cluster.opened().await {
        database.watch().await;
    }
}

/// Whether a process has reported lately, or nothing is known yet.
pub(crate) fn may_be_running(reports: &[ProcessReport], process: Uuid, now: Timestamp) -> bool {
    let is_its = |it: &ProcessReport| it.process.process.parse() == Ok(process);
    reports.is_empty() || reports.iter().any(|it| is_its(it) && is_recent(it, now))
}

pub(crate) fn is_recent(report: &ProcessReport, now: Timestamp) -> bool {
    let age_max = PUBLISH_INTERVAL + 2 * READ_INTERVAL + CLOCK_SKEW_MAX;
    Timestamp::parse(&report.told_at).is_some_and(|at| now.since(at) < age_max)
}

/// A hint if another process runs under the name of this one.
pub(super) fn duplicate_name_hint(reports: &[ProcessReport], node: &str) -> Option<String> {
    let count = reports.iter().filter(|it| it.process.node == node).count();
    (count > 1).then(|| {
        format!("{count} servers share the node name {node}: set a unique `node` in each configuration")
    })
}

/// The rows, and the known reports that they have overwritten, if their processes still run: a row is that of a name, so
/// processes with one name take turns in it. The predecessor of a process has not reported since that one started.
fn with_overwritten_reports(
    mut rows: Vec<ProcessReport>,
    known: &[ProcessReport],
    now: Timestamp,
) -> Vec<ProcessReport> {
    let is_overwritten = |old: &ProcessReport, row: &ProcessReport| {
        let times = Timestamp::parse(&old.told_at).zip(Timestamp::parse(&row.process.started_at));
        row.process.node == old.process.node
            && row.process.process != old.process.process
            && times.is_some_and(|(told_at, started_at)| told_at.since(started_at) > CLOCK_SKEW_MAX)
    };
    let hidden =
        known.iter().filter(|old| is_recent(old, now) && rows.iter().any(|row| is_overwritten(old, row)));
    let hidden: Vec<_> = hidden.cloned().collect();
    rows.extend(hidden);
    rows.sort_by(|a, b| (&a.process.node, &a.process.process).cmp(&(&b.process.node, &b.process.process)));
    rows
}

/// Publishes this process's status for the others, and reads theirs, until the shutdown. It is displayed, and shows
/// when polling has to be taken over. `intakes` is where the rows are. `first_reports` gets the reports from
/// before this process wrote its own. `refresh` asks for a read ahead of schedule.
pub(crate) async fn exchange_status(
    intakes: Cluster,
    mut me: watch::Receiver<Arc<Process>>,
    (publish, first_reports): (watch::Sender<Reports>, oneshot::Sender<Reports>),
    refresh: Arc<Notify>,
    clock: SharedClock,
    shutdown: CancellationToken,
) {
    let mut first_reports = Some(first_reports);
    let mut told_at: Option<Duration> = None;
    let mut published_health = None;
    let mut presence: Option<Box<dyn Presence>> = None;
    let exchange = async {
        intakes.opened().await;
        loop {
            let health = me.borrow().health.clone();
            let is_ready = health.ready;
            if let (None, Some(store)) = (&presence, intakes.database()) {
                presence = store.presence().await.ok();
            }
            if let Some(presence) = presence.as_deref() {
                let (now, node) = (clock.monotonic(), me.borrow().node.clone());
                // Before the row is overwritten, or another process with this name might never be seen.
                read_reports(presence, &publish, &node, &clock).await;
                if let Some(first_reports) = first_reports.take() {
                    let _ = first_reports.send(Arc::clone(&publish.borrow()));
                }
                if published_health.as_ref() != Some(&health)
                    || told_at.is_none_or(|at| now.saturating_sub(at) >= PUBLISH_INTERVAL)
                {
                    told_at = Some(now);
                    published_health = Some(health);
                    let row = Process::clone(&me.borrow());
                    write_report(presence, row, clock.now()).await;
                    read_reports(presence, &publish, &node, &clock).await;
                }
            }
            let readiness_changed =
                async { me.wait_for(|process| process.health.ready != is_ready).await.is_ok() };
            tokio::select! {
                _ = within(&*clock, READ_INTERVAL, refresh.notified()) => {}
                true = readiness_changed => {}
            }
        }
    };
    shutdown.run_until_cancelled(exchange).await;
    if let Some(presence) = presence.as_deref() {
        // Without this report, the other servers would open an incident about a crash.
        let health = Health { ready: false, why_not: Vec::new() };
        let row = Process {
            health,
            accepts_events: false,
            accepting_since: None,
            has_exited: true,
            ..Process::clone(&me.borrow())
        };
        within(&*clock, EXIT_REPORT_TIMEOUT, write_report(presence, row, clock.now())).await;
    }
}

async fn write_report(presence: &dyn Presence, mut row: Process, at: Timestamp) {
    // Only the process itself shows its jobs.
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
    let (now, known) = (clock.now(), Arc::clone(&publish.borrow()));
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
    fn two_processes_with_one_name_are_noticed_and_a_restart_is_not() {
        let at = |second: i64| Timestamp::from_millis(second * 1000);
        let mut known = Vec::new();
        // When the row is read; whose it is, when that process started and when it wrote; which processes count.
        for (now, (id, started, told), running) in [
            (15, (1, 0, 15), &[1][..]),
            (20, (2, 18, 19), &[2]),
            (35, (2, 18, 34), &[2]),
            (40, (3, 38, 39), &[3]),
            (50, (2, 18, 49), &[2, 3]),
            (55, (3, 38, 54), &[2, 3]),
            (70, (3, 38, 69), &[2, 3]),
            (85, (3, 38, 84), &[3]),
        ] {
            let (node, process) = ("pd-1".to_owned(), Uuid::from_u128(id).to_string());
            let process = Process { node, process, started_at: at(started).to_iso(), ..Process::default() };
            known = with_overwritten_reports(
                vec![ProcessReport { process, told_at: at(told).to_iso() }],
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

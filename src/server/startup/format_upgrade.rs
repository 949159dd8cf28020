//! Upgrades the storage format at startup.
//!
//! A server on SQLite upgrades to the newest format automatically, after taking a backup that the older release can
//! restore. On a shared store, the server migrates only legacy data, and only if every running server can read the
//! result.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use pd_base::clock::SharedClock;
use pd_base::disk;
use pd_base::time::Timestamp;
use pd_domain::command::Operation;
use pd_domain::format::{self, NEWEST, PREVIOUS, PREVIOUS_RELEASE};
use pd_domain::state::State;
use pd_pipeline::ingest::CommandIntake;
use pd_wire::status::ProcessReport;
use tokio::sync::watch;

use super::data_dir::DataDir;
use crate::Error;
use crate::status::{internal_service, peers};

/// A callback that backs up the running installation to a new directory.
pub type Backup = Arc<dyn Fn(&Path) -> Result<(), String> + Send + Sync>;

/// The name of a backup while it is in progress. Using a temporary name keeps a crash from leaving behind a backup
/// that looks complete.
const PARTIAL_BACKUP: &str = ".backup-format-partial";

/// The storage format upgrade for a server on SQLite.
pub(crate) struct FormatUpgrade {
    pub(crate) data_dir: Arc<DataDir>,
    pub(crate) commands: CommandIntake,
    pub(crate) incidents: watch::Receiver<Arc<State>>,
    pub(crate) clock: SharedClock,
    pub(crate) backup: Backup,
    /// A problem with the upgrade, which `pd status` shows.
    pub(crate) problem: watch::Sender<Option<String>>,
    pub(crate) has_backup: bool,
}

impl FormatUpgrade {
    /// Backs up legacy data. Call it before the stages run, because their first decision migrates the data.
    pub(crate) async fn prepare(&mut self) -> Result<(), Error> {
        check_supported(&self.incidents.borrow())?;
        if !self.incidents.borrow().needs_migration() {
            return Ok(());
        }
        // Paging matters more than the ability to downgrade, so a failed backup does not stop the server.
        if let Err(reason) = self.back_up().await {
            self.report(format!(
                "{reason}. Migrating to storage format {PREVIOUS} without a backup so that paging can continue"
            ));
        }
        Ok(())
    }

    /// Switches to the newest format while the server runs.
    pub(crate) async fn finish(mut self) {
        if self.format() >= NEWEST {
            return;
        }
        match self.enable_newest().await {
            Ok(()) => tracing::info!("upgraded the data to storage format {NEWEST}"),
            Err(reason) => self.report(format!(
                "cannot upgrade to storage format {NEWEST}: {reason}. Restart the server to try again, or run \
                 `pd store upgrade` to upgrade without a backup"
            )),
        }
    }

    async fn enable_newest(&mut self) -> Result<(), String> {
        if !self.has_backup {
            self.back_up().await?;
        }
        internal_service::submit(&self.commands, Operation::EnableFormat { format: NEWEST }).await.map(drop)
    }

    async fn back_up(&mut self) -> Result<(), String> {
        let at = self.clock.now().to_iso().replace([':', '-'], "");
        let directory = unused_path(&self.data_dir.at(format!("backup-format-{}-{at}", self.format())));
        tracing::info!(directory = %directory.display(), "backing up the data before upgrading its storage format");
        let backup = Arc::clone(&self.backup);
        let partial = self.data_dir.at(PARTIAL_BACKUP);
        let result = tokio::task::spawn_blocking(move || write_backup(&backup, &partial, &directory)).await;
        let result = result.unwrap_or_else(|error| Err(error.to_string()));
        self.has_backup = result.is_ok();
        result.map_err(|reason| format!("the pre-upgrade backup failed: {reason}"))
    }

    fn format(&self) -> u16 {
        format::of(self.incidents.borrow().format)
    }

    fn report(&self, problem: String) {
        tracing::warn!("{problem}");
        self.problem.send_replace(Some(problem));
    }
}

/// Returns `preferred`, with a numeric suffix if that path already exists. Names collide when the server restarts
/// within a second of its last backup.
fn unused_path(preferred: &Path) -> PathBuf {
    let mut path = preferred.to_owned();
    let mut number = 1;
    while path.exists() {
        number += 1;
        path = disk::with_suffix(preferred, &format!("-{number}"));
    }
    path
}

fn write_backup(backup: &Backup, partial: &Path, directory: &Path) -> Result<(), String> {
    if partial.exists() {
        std::fs::remove_dir_all(partial).map_err(|error| format!("{}: {error}", partial.display()))?;
    }
    backup(partial)?;
    disk::rename_durably(partial, directory).map_err(|error| format!("{}: {error}", directory.display()))
}

/// Returns the reason that this server must not start working on a shared store, if there is one.
pub(crate) fn start_blocker(state: &State, reports: &[ProcessReport], now: Timestamp) -> Option<String> {
    if let Err(error) = check_supported(state) {
        return Some(error.to_string());
    }
    if state.needs_migration() { migration_blocker(reports, now) } else { None }
}

fn check_supported(state: &State) -> Result<(), Error> {
    if state.format > NEWEST { Err(Error::NewerFormat(state.format)) } else { Ok(()) }
}

fn migration_blocker(reports: &[ProcessReport], now: Timestamp) -> Option<String> {
    // An empty list means that status reports have not been exchanged yet. After the first exchange, the list
    // includes at least this server's report.
    if reports.is_empty() {
        return Some("checking the versions of the other servers before migrating the data".to_owned());
    }
    let outdated: Vec<String> = reports
        .iter()
        .filter(|report| peers::is_recent(report, now) && format::is_legacy(report.process.newest_format))
        .map(|report| format!("{} ({})", report.process.node, report.process.version))
        .collect();
    if outdated.is_empty() {
        return None;
    }
    Some(format!(
        "a rolling upgrade cannot skip pd {PREVIOUS_RELEASE}, and older servers are still running: {}. Upgrade every \
         server to {PREVIOUS_RELEASE} first, or stop the older servers and this one takes over within 30 seconds",
        outdated.join(", ")
    ))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use pd_wire::status::Process;

    use super::*;

    const NOW: Timestamp = Timestamp::from_millis(1_800_000_000_000);

    fn report(node: &str, version: &str, newest_format: u16, age_seconds: u64) -> ProcessReport {
        ProcessReport {
            process: Process {
                node: node.into(),
                version: version.into(),
                newest_format,
                ..Process::default()
            },
            told_at: NOW.minus(Duration::from_secs(age_seconds)).to_iso(),
        }
    }

    #[test]
    fn migration_is_blocked_while_an_outdated_server_is_running() {
        let blocker_with = |peer| migration_blocker(&[report("a", "0.4.0", NEWEST, 0), peer], NOW);
        assert!(migration_blocker(&[], NOW).is_some());
        assert_eq!(blocker_with(report("b", "0.3.0", 6, 10)), None);
        assert_eq!(blocker_with(report("b", "0.2.0", 5, 30)), None);
        for (version, newest_format) in [("0.2.0", 5), ("0.1.0", 0)] {
            let reason = blocker_with(report("b", version, newest_format, 10)).expect("the start is blocked");
            assert!(
                reason.contains(&format!("b ({version}). Upgrade every server to 0.3.0 first")),
                "{reason}"
            );
        }
    }

    #[test]
    fn backups_in_the_same_second_get_different_names() {
        let data = tempfile::tempdir().expect("a temporary directory");
        for expected in ["backup", "backup-2", "backup-3"] {
            let path = unused_path(&data.path().join("backup"));
            assert_eq!(path, data.path().join(expected));
            std::fs::create_dir(path).expect("the name is free");
        }
    }

    #[test]
    fn newer_storage_format_blocks_startup() {
        let blocker = |format| start_blocker(&State { format, ..State::default() }, &[], NOW);
        assert_eq!(blocker(NEWEST), None);
        assert!(blocker(NEWEST + 1).expect("the start is blocked").contains("newer release"));
    }
}

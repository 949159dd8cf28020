//! The daily backup job, configured by `[backup]`. It creates and verifies a backup each day, and removes the
//! oldest backups.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use jiff::civil::{DateTime, Time};
use pd_base::backoff::Backoff;
use pd_base::clock::SharedClock;
use pd_base::disk;
use pd_base::ids::SharedIds;
use pd_base::time::Timestamp;
use pd_base::zone::Zone;
use pd_domain::state::State;
use pd_pipeline::self_monitor::resource_health::{Backups, ResourceHealth};
use tokio::sync::watch;

use crate::config::{Backup, Config};
use crate::offline::{self, Installation};

/// How often to check whether a backup is due. The job polls instead of sleeping until the due time, because the
/// wall clock can jump.
const CHECK_EVERY: Duration = Duration::from_secs(2);
const RETRY_FIRST: Duration = Duration::from_secs(60);
const RETRY_MAX: Duration = Duration::from_secs(60 * 60);
const NAME_TIME: &str = "%Y%m%dT%H%M%SZ";

pub(crate) struct BackupJob {
    /// The current configuration, which is updated on each reload.
    pub(crate) config: watch::Receiver<Arc<Config>>,
    pub(crate) data: PathBuf,
    pub(crate) incidents: watch::Receiver<Arc<State>>,
    pub(crate) resource_health: watch::Sender<ResourceHealth>,
    pub(crate) clock: SharedClock,
    pub(crate) ids: SharedIds,
}

impl BackupJob {
    /// Runs the job. The schedule restarts whenever the configuration is reloaded, so that a corrected setting
    /// takes effect immediately.
    pub(crate) async fn run(mut self) {
        let founded = self.incidents.wait_for(|state| state.account.is_some()).await;
        let Some(founded_at) =
            founded.ok().and_then(|state| state.account.as_ref().map(|account| account.founded_at))
        else {
            return;
        };
        loop {
            let config = Arc::clone(&self.config.borrow_and_update());
            match &config.backup {
                Some(settings) => self.run_schedule(&config, settings, founded_at).await,
                None => self.resource_health.send_modify(|resource_health| resource_health.backups = None),
            }
            if self.config.changed().await.is_err() {
                return;
            }
        }
    }

    /// Takes backups on schedule until the configuration changes.
    async fn run_schedule(&self, config: &Config, settings: &Backup, founded_at: Timestamp) {
        let backup_dir = BackupDir::new(&settings.dir, founded_at);
        let publish = |backups: &Backups| {
            self.resource_health
                .send_modify(|resource_health| resource_health.backups = Some(backups.clone()))
        };
        let dir_to_list = backup_dir.clone();
        let now = self.clock.now();
        let (own, others) = tokio::task::spawn_blocking(move || dir_to_list.list()).await.unwrap_or_default();
        // Ignore backups with a date in the future. They were made while the clock was wrong.
        let latest_at = own.into_iter().rfind(|at| *at <= now);
        // If the directory holds another installation's backups, this server may have lost its disk and be waiting
        // for a restore. Skip the immediate backup, so that an empty installation does not become the newest
        // backup.
        let not_before = (others > 0).then_some(founded_at);
        let mut backups = Backups { latest_at, ..Backups::default() };
        let mut backoff = Backoff::new(RETRY_FIRST, RETRY_MAX);
        let mut retry_at = Duration::ZERO;
        publish(&backups);
        while !self.config.has_changed().unwrap_or(true) {
            let now = self.clock.now();
            let last = backups.latest_at.filter(|at| *at <= now).or(not_before);
            if last < Some(last_due(settings.at, &settings.time_zone, now))
                && self.clock.monotonic() >= retry_at
            {
                backups.tried_since.get_or_insert(now);
                publish(&backups);
                let installation = Installation { config: config.clone(), data: self.data.clone() };
                let backup_dir = backup_dir.clone();
                let keep = settings.keep;
                let result =
                    tokio::task::spawn_blocking(move || backup_dir.add(&installation, now, keep)).await;
                match result.unwrap_or_else(|error| Err(error.to_string())) {
                    Ok(path) => {
                        tracing::info!(path = %path.display(), "backup created and verified");
                        backups = Backups { latest_at: Some(now), ..Backups::default() };
                        backoff.reset();
                    }
                    Err(reason) => {
                        tracing::error!(reason, "backup failed");
                        backups.failure = Some(reason);
                        retry_at = self.clock.monotonic() + RETRY_FIRST + backoff.next_pause(&*self.ids);
                    }
                }
                publish(&backups);
            }
            // Use a blocking thread, because the directory may be on a network file system that hangs.
            let dir = settings.dir.clone();
            let disk_free = tokio::task::spawn_blocking(move || free_space(&dir)).await.unwrap_or_default();
            if disk_free != backups.disk_free {
                backups.disk_free = disk_free;
                publish(&backups);
            }
            self.clock.sleep(CHECK_EVERY).await;
        }
    }
}

/// Returns the free space on the file system that `dir` is on. The directory itself may not exist before the first
/// backup.
fn free_space(dir: &Path) -> Option<u64> {
    let file_system = dir.join("backup").ancestors().find_map(|path| disk::FileSystem::of(path).ok())?;
    Some(file_system.free_bytes)
}

/// Returns the most recent instant, no later than `now`, at which the local time in `zone` was `at`.
fn last_due(at: Time, zone: &Zone, now: Timestamp) -> Timestamp {
    let today = zone.civil(now).date();
    let due = zone.instant(today.to_datetime(at));
    if due <= now { due } else { zone.instant(today.yesterday().unwrap_or(today).to_datetime(at)) }
}

/// One installation's backups in a directory, with names such as `pd-20270105T033000Z-3fa2b1`.
#[derive(Clone)]
struct BackupDir {
    dir: PathBuf,
    /// Identifies the installation, so that the job never removes another installation's backups.
    suffix: String,
}

impl BackupDir {
    fn new(dir: &Path, founded_at: Timestamp) -> Self {
        Self { dir: dir.to_owned(), suffix: format!("{:06x}", founded_at.as_millis() & 0xff_ffff) }
    }

    fn path(&self, at: Timestamp) -> PathBuf {
        self.dir.join(format!("pd-{}-{}", Zone::utc().civil(at).strftime(NAME_TIME), self.suffix))
    }

    /// Returns the times of this installation's backups, oldest first, and the number of backups from other
    /// installations.
    fn list(&self) -> (Vec<Timestamp>, usize) {
        let mut own = Vec::new();
        let mut others = 0;
        for entry in fs::read_dir(&self.dir).into_iter().flatten().flatten() {
            let name = entry.file_name().to_string_lossy().into_owned();
            let Some((time, suffix)) = name.strip_prefix("pd-").and_then(|rest| rest.split_once('-')) else {
                continue;
            };
            match DateTime::strptime(NAME_TIME, time) {
                Ok(time) if suffix == self.suffix => own.push(Zone::utc().instant(time)),
                Ok(_) => others += 1,
                Err(_) => {}
            }
        }
        own.sort_unstable();
        (own, others)
    }

    /// Creates a backup, blocking until it is done. The backup gets its final name only after it is verified, and
    /// only then are older backups removed.
    fn add(&self, installation: &Installation, now: Timestamp, keep: usize) -> Result<PathBuf, String> {
        let partial = self.dir.join(format!(".partial-{}", self.suffix));
        let path = self.path(now);
        let failed = |path: &Path, error: std::io::Error| format!("{}: {error}", path.display());
        drop(fs::remove_dir_all(&partial));
        offline::checked_backup(installation, &partial).map_err(|error| error.to_string())?;
        disk::rename_durably(&partial, &path).map_err(|error| failed(&path, error))?;
        for old in self.list().0.into_iter().filter(|at| *at <= now).rev().skip(keep) {
            fs::remove_dir_all(self.path(old)).map_err(|error| failed(&self.path(old), error))?;
        }
        Ok(path)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::*;

    #[test]
    fn backup_is_due_once_daily_across_dst_changes() {
        let at = Time::constant(2, 30, 0, 0);
        let berlin = Zone::named("Europe/Berlin").unwrap();
        for (now, due) in [
            ("2027-01-05T01:29:59Z", "2027-01-04T01:30:00Z"),
            ("2027-01-05T01:30:00Z", "2027-01-05T01:30:00Z"),
            ("2027-03-28T12:00:00Z", "2027-03-28T01:00:00Z"),
            ("2027-10-31T01:45:00Z", "2027-10-31T00:30:00Z"),
        ] {
            assert_eq!(last_due(at, &berlin, Timestamp::parse(now).unwrap()).to_iso(), due, "{now}");
        }
    }
}

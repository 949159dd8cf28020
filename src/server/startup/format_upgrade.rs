//! A server on files switches to its release's storage format by itself, after a backup that the previous release can
//! restore.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use pd_base::clock::SharedClock;
use pd_base::ids::SharedIds;
use pd_domain::command::Operation;
use pd_domain::format::{self, NEWEST};
use pd_domain::incidents::state::State;
use pd_pipeline::ingest::CommandIntake;
use tokio::sync::watch;

use super::data_dir::DataDir;
use super::startup_secrets;
use crate::status::internal_service;

/// Copies the running installation into a new directory.
pub type Backup = Arc<dyn Fn(&Path) -> Result<(), String> + Send + Sync>;

pub(crate) struct FormatUpgrade {
    pub(crate) data_dir: Arc<DataDir>,
    pub(crate) commands: CommandIntake,
    pub(crate) incidents: watch::Receiver<Arc<State>>,
    pub(crate) clock: SharedClock,
    pub(crate) ids: SharedIds,
    pub(crate) backup: Backup,
    /// Why it has not been switched, for the status.
    pub(crate) problem: watch::Sender<Option<String>>,
}

impl FormatUpgrade {
    /// Switches if there is a newer format, then does what needs it. An installation that was just created (`founded`)
    /// needs no backup.
    pub(crate) async fn run(self, founded: bool) {
        self.upgrade(founded).await;
        startup_secrets::reseal_user_keys(&self.data_dir, &self.commands, &self.incidents, &*self.ids).await;
    }

    async fn upgrade(&self, founded: bool) {
        let format = format::of(self.incidents.borrow().format);
        if format >= NEWEST {
            return;
        }
        let made = if founded { Ok(None) } else { self.back_up(format).await.map(Some) };
        let switched = match made {
            Ok(backup) => enable_newest(&self.commands).await.map(|()| backup),
            Err(reason) => Err(format!("the backup failed: {reason}")),
        };
        match switched {
            Ok(Some(backup)) => {
                let backup = backup.display().to_string();
                tracing::info!(
                    format = NEWEST,
                    backup,
                    "stored data use a new format; the backup is in the old one"
                );
            }
            Ok(None) => tracing::debug!(format = NEWEST, "stored data begin in this format"),
            Err(reason) => {
                let problem = format!(
                    "stored data stay in format {format}, and some requests are refused until they use format {NEWEST}: \
                     {reason}. The next start tries again, and so does `pd store upgrade`, without a backup"
                );
                tracing::warn!(problem);
                self.problem.send_replace(Some(problem));
            }
        }
    }

    async fn back_up(&self, format: u16) -> Result<PathBuf, String> {
        let at = self.clock.now().to_iso().replace([':', '-'], "");
        let to = self.data_dir.at(format!("backup-format-{format}-{at}"));
        let (backup, path) = (Arc::clone(&self.backup), to.clone());
        let copied = tokio::task::spawn_blocking(move || backup(&path)).await;
        copied.map_err(|error| error.to_string())??;
        Ok(to)
    }
}

pub(crate) async fn enable_newest(commands: &CommandIntake) -> Result<(), String> {
    internal_service::submit(commands, Operation::EnableFormat { format: NEWEST }).await.map(|_| ())
}

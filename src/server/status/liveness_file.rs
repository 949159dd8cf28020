//! The liveness file, which records when and why the server went down. The next startup reads it. Its modification
//! time is the last time that the server was known to be alive. Using a file means that an idle server does not
//! have to write to its stores.

use std::fs::{self, File};
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use pd_base::time::Timestamp;
use pd_domain::system::activity::DowntimeCause;

use crate::startup::data_dir::DataDir;

const STOPPED: &str = "stopped\n";
const RUNNING: &str = "running\n";

/// The liveness file. I/O errors are ignored, because if the file is missing, downtime is simply counted from the
/// last record in the store.
pub(crate) struct LivenessFile(PathBuf);

impl LivenessFile {
    pub(crate) fn new(data_dir: &DataDir) -> Self {
        Self(data_dir.at("alive"))
    }

    /// Returns when the previous process was last alive, and whether it stopped cleanly or crashed.
    pub(crate) fn last(&self) -> Option<(Timestamp, DowntimeCause)> {
        let since_epoch =
            fs::metadata(&self.0).ok()?.modified().ok()?.duration_since(SystemTime::UNIX_EPOCH).ok()?;
        let has_stopped = fs::read_to_string(&self.0).is_ok_and(|text| text == STOPPED);
        Some((
            Timestamp::EPOCH.plus(since_epoch),
            if has_stopped { DowntimeCause::Stopped } else { DowntimeCause::Crashed },
        ))
    }

    pub(crate) fn mark_running(&self, now: Timestamp) {
        let _ = fs::write(&self.0, RUNNING);
        self.renew(now);
    }

    pub(crate) fn renew(&self, now: Timestamp) {
        let time = SystemTime::UNIX_EPOCH + Duration::from_millis(now.as_millis().unsigned_abs());
        let _ = File::open(&self.0).and_then(|file| file.set_modified(time));
    }

    pub(crate) fn mark_stopped(&self, now: Timestamp) {
        let _ = fs::write(&self.0, STOPPED);
        self.renew(now);
    }
}

//! SIGHUP: reads the configuration again. Certificates, `[backup]` and `[watch]` follow it; the rest is wired into the
//! stages and the API, and waits for a restart, which costs senders only a wait.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use pd_base::encoding;
use tokio_util::sync::DropGuard;
use toml::{Table, Value};

use super::Server;
use crate::config::Config;
use crate::listen::tls::FileCertificates;
use crate::preflight;

const RELOADABLE_SECTIONS: [&str; 2] = ["backup", "watch"];

pub(super) struct Reloader {
    file: Option<PathBuf>,
    /// What the file said at the start.
    fixed: Table,
    certificates: FileCertificates,
    self_monitor: DropGuard,
}

impl Reloader {
    pub(super) fn new(
        file: Option<PathBuf>,
        certificates: FileCertificates,
        self_monitor: DropGuard,
    ) -> Self {
        Self { fixed: file.as_deref().map(fixed_part).unwrap_or_default(), file, certificates, self_monitor }
    }

    pub(super) fn reload(&mut self, server: &Server) {
        let Some(file) = self.file.clone() else {
            return tracing::info!("nothing to reload: there is no configuration file");
        };
        let hint = match self.apply(&file, server) {
            Err(error) => {
                tracing::error!(error, "cannot reload the configuration; keeping the previous one");
                Some(format!("the configuration was not reloaded, and a restart would fail: {error}"))
            }
            Ok(()) => {
                let waiting = differences(&self.fixed, &fixed_part(&file)).join(", ");
                tracing::info!(waits_for_restart = waiting, "configuration reloaded");
                (!waiting.is_empty())
                    .then(|| format!("these configuration changes require a restart: {waiting}"))
            }
        };
        server.sources.reload_hint.send_replace(hint);
        // Also after a failure: a renewed certificate must not wait for a mistake elsewhere to be corrected.
        self.certificates.reload(&server.sources.config.borrow());
    }

    fn apply(&mut self, file: &Path, server: &Server) -> Result<(), String> {
        let new = Config::load(file).map_err(|error| error.to_string())?;
        preflight::check_config(&new).map_err(|error| error.to_string())?;
        let mut config = Config::clone(&server.sources.config.borrow());
        let has_new_watch = config.watch != new.watch;
        (config.backup, config.watch) = (new.backup, new.watch);
        // Other files are read, but a listener does not begin or stop to use TLS.
        config.tls = config.tls.map(|old| new.tls.unwrap_or(old));
        config.smtp.tls = config.smtp.tls.map(|old| new.smtp.tls.unwrap_or(old));
        if has_new_watch {
            self.self_monitor = server.start_self_monitor(&config).map_err(|error| error.to_string())?;
        }
        server.sources.config.send_replace(Arc::new(config));
        Ok(())
    }
}

/// The file without what a reload applies.
fn fixed_part(file: &Path) -> Table {
    let mut table: Table =
        encoding::read_file(file).ok().and_then(|text| text.parse().ok()).unwrap_or_default();
    table.retain(|key, _| !RELOADABLE_SECTIONS.contains(&key));
    for section in ["tls", "smtp"] {
        for key in ["cert", "key"] {
            if let Some(path) = table.get_mut(section).and_then(|section| section.get_mut(key)) {
                *path = Value::Boolean(true);
            }
        }
    }
    table
}

fn differences(old: &Table, new: &Table) -> Vec<String> {
    let keys: BTreeSet<&String> = old.keys().chain(new.keys()).collect();
    keys.into_iter().filter(|key| old.get(*key) != new.get(*key)).cloned().collect()
}

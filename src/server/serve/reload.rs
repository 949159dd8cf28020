//! Reloads the configuration on SIGHUP.
//!
//! Certificates, `[backup]` and `[watch]` are applied immediately. All other settings are built into the stages and
//! the API at startup, so changing them requires a restart. Alert sources see a restart only as a delay.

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
    /// The settings that require a restart, as they were at startup.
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
                let pending = differences(&self.fixed, &fixed_part(&file)).join(", ");
                tracing::info!(waits_for_restart = pending, "configuration reloaded");
                (!pending.is_empty())
                    .then(|| format!("these configuration changes require a restart: {pending}"))
            }
        };
        server.sources.reload_hint.send_replace(hint);
        // Reload the certificates even if the configuration is invalid, so that an unrelated mistake does not block
        // a certificate renewal.
        self.certificates.reload(&server.sources.config.borrow());
    }

    fn apply(&mut self, file: &Path, server: &Server) -> Result<(), String> {
        let new = Config::load(file).map_err(|error| error.to_string())?;
        preflight::check_config(&new).map_err(|error| error.to_string())?;
        let mut config = Config::clone(&server.sources.config.borrow());
        let has_new_watch = config.watch != new.watch;
        config.backup = new.backup;
        config.watch = new.watch;
        // The certificate and key paths may change, but a reload never turns TLS on or off for a listener.
        config.tls = config.tls.map(|old| new.tls.unwrap_or(old));
        config.smtp.tls = config.smtp.tls.map(|old| new.smtp.tls.unwrap_or(old));
        if has_new_watch {
            self.self_monitor = server.start_self_monitor(&config).map_err(|error| error.to_string())?;
        }
        server.sources.config.send_replace(Arc::new(config));
        Ok(())
    }
}

/// Parses the configuration file and returns only the settings that require a restart.
fn fixed_part(file: &Path) -> Table {
    let mut table: Table =
        encoding::read_file(file).ok().and_then(|text| text.parse().ok()).unwrap_or_default();
    table.retain(|key, _| !RELOADABLE_SECTIONS.contains(&key));
    // Mask the certificate and key paths, because changing a path does not require a restart. Only adding or
    // removing one does.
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

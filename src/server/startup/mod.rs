//! Startup on a cluster: sets up the installation if there is none, checks the key file, and enables sending. The
//! intake may already be accepting events during these steps.

pub(crate) mod bootstrap;
pub(crate) mod data_dir;
pub(crate) mod epoch;
pub(crate) mod file_limit;
pub(crate) mod file_permissions;
pub(crate) mod format_upgrade;
pub(crate) mod key_guard;
pub(crate) mod local_tokens;
pub(crate) mod startup_secrets;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use pd_base::ids::Ids;
use pd_domain::state::State;
use pd_domain::user::User;
use pd_pipeline::buffer::Buffer;
use pd_pipeline::incidents::Incidents;
use pd_pipeline::ingest::CommandIntake;
use pd_pipeline::keyring;
use pd_pipeline::stage::{Handle, ProcessEnv};
use tokio::sync::watch;
use url::Url;

use super::logging;
use crate::startup::data_dir::DataDir;
use crate::status::local_monitor_host;

pub(super) struct Startup {
    pub(super) data_dir: Arc<DataDir>,
    pub(super) env: ProcessEnv,
    pub(super) incidents: Handle<Incidents>,
    pub(super) commands: CommandIntake,
    pub(super) contexts: Option<PathBuf>,
    pub(super) url: Url,
    pub(super) buffer: Option<Buffer>,
    pub(super) key_guard: key_guard::KeyGuard,
    /// The current epoch. No notification is sent until it is set.
    pub(super) epoch: watch::Sender<Option<u32>>,
    /// The reason that this process is not sending, which is shown in its status.
    pub(super) problem: watch::Sender<Option<String>>,
}

impl Startup {
    /// Waits for the state to load, enables sending, and then watches for a key mismatch. Returns only if the stage
    /// stops or a problem requires an operator.
    pub(super) async fn run(self) {
        let mut status = self.incidents.status.clone();
        let mut logged = None;
        let loaded = status.wait_for(|status| {
            if status.start_blocker != logged
                && let Some(reason) = &status.start_blocker
            {
                tracing::warn!("not ready: {reason}");
                logged = Some(reason.clone());
            }
            !status.loading
        });
        if loaded.await.is_err() {
            return;
        }
        // The commands below are rejected until an outage has been merged.
        if let Some(buffer) = &self.buffer {
            buffer.wait_for_local(false).await;
        }
        self.commands.migrate_legacy_data().await;
        if self.incidents.state.borrow().account.is_none() && !self.ensure_installed().await {
            return;
        }
        let state = Arc::clone(&self.incidents.state.borrow());
        if !has_matching_keys(&self.data_dir.keyring, &state) {
            return self.report_wrong_key(&state);
        }
        startup_secrets::revoke_tokens(&self.data_dir, &self.commands, &state).await;
        local_monitor_host::ensure_service(&self.commands, &state, &*self.env.ids, &self.env.clock).await;
        match epoch::epoch(&self.data_dir, &self.env, &self.incidents).await {
            Ok(epoch) => {
                self.epoch.send_replace(Some(epoch));
            }
            Err(error) => {
                return self.report_problem(format!(
                    "{error}; until this is fixed, the server accepts events but sends no notifications"
                ));
            }
        }
        startup_secrets::reseal_user_keys(
            &self.data_dir,
            &self.commands,
            &self.incidents.state,
            &*self.env.ids,
        )
        .await;
        drop(state);
        self.watch_key().await;
    }

    /// Detects when another server has re-encrypted all user data with a key that this server does not have.
    async fn watch_key(&self) {
        let keyring = &self.data_dir.keyring;
        // Stop sending only if no user's data can be decrypted. One user's unreadable data should not keep a
        // running server from paging everyone else.
        let mut states = self.incidents.state.clone();
        if let Ok(state) =
            states.wait_for(|state| is_locked_out(keyring, state)).await.map(|state| Arc::clone(&state))
        {
            self.report_wrong_key(&state);
        }
    }

    /// Stops sending, so that pages wait for a server with the right key instead of failing.
    fn report_wrong_key(&self, state: &State) {
        self.key_guard.mark_wrong();
        self.report_problem(describe_wrong_key(&self.data_dir, state));
        self.epoch.send_replace(None);
    }

    /// Sets up the installation. Returns `false` if an operator must intervene. If several processes try
    /// concurrently, only one of them creates the installation.
    async fn ensure_installed(&self) -> bool {
        let contexts = self.contexts.as_deref();
        let handles = (&self.commands, &self.incidents);
        match ensure_installation(handles, &self.data_dir, &*self.env.ids, contexts, &self.url).await {
            Ok(None) => {}
            Ok(Some(created)) => {
                let key = self.data_dir.at("key");
                logging::print_line(&format!(
                    "{}\ncopy {} to the other servers",
                    created.hint(),
                    key.display()
                ));
            }
            Err(error) => {
                let cause =
                    std::error::Error::source(&error).map(|cause| format!(": {cause}")).unwrap_or_default();
                self.report_problem(format!("cannot set up this empty installation: {error}{cause}"));
                return false;
            }
        }
        wait_until_installed(&self.incidents).await
    }

    fn report_problem(&self, problem: String) {
        tracing::error!(problem);
        self.problem.send_replace(Some(problem));
    }
}

/// Sets up an installation and returns what was created.
///
/// Returns `None` if the installation was already set up, either by another process or by an earlier run that was
/// interrupted before the setup appeared in the state.
pub(super) async fn ensure_installation(
    (commands, incidents): (&CommandIntake, &Handle<Incidents>),
    data_dir: &DataDir,
    ids: &dyn Ids,
    contexts: Option<&Path>,
    url: &Url,
) -> Result<Option<bootstrap::BootstrapResult>, bootstrap::Error> {
    match bootstrap::create_installation((commands, &incidents.state), &data_dir.keyring, ids, contexts, url)
        .await
    {
        Ok(created) => Ok(Some(created)),
        Err(bootstrap::Error::Rejected(_)) if wait_until_installed(incidents).await => Ok(None),
        Err(error) => Err(error),
    }
}

/// Waits until the installation appears in the state. Returns `false` if the stage has stopped.
async fn wait_until_installed(incidents: &Handle<Incidents>) -> bool {
    incidents.state.clone().wait_for(|state| state.account.is_some()).await.is_ok()
}

/// Whether this node has the keys needed to decrypt every user's data. Two keys are in use during a key rotation.
pub(crate) fn has_matching_keys(keyring: &keyring::Keyring, state: &State) -> bool {
    !state.users.values().any(|user| needs_other_key(keyring, user))
}

/// Whether this node cannot decrypt any user's data.
pub(crate) fn is_locked_out(keyring: &keyring::Keyring, state: &State) -> bool {
    !state.users.is_empty() && state.users.values().all(|user| needs_other_key(keyring, user))
}

pub(crate) fn describe_wrong_key(data_dir: &DataDir, state: &State) -> String {
    let key = data_dir.at("key");
    let origin = if data_dir.has_new_key { " was missing, and the new one" } else { "" };
    let mut problem = format!(
        "wrong key: {}{origin} cannot decrypt this installation's contact methods. Copy the `key` file from a \
         working server or a backup, and restart",
        key.display()
    );
    let unreadable: Vec<_> =
        state.users.values().filter(|user| needs_other_key(&data_dir.keyring, user)).collect();
    if let Some(user) = unreadable.first().filter(|_| unreadable.len() < state.users.len()) {
        // Identify the user by ID rather than by name, because `/health` is public.
        problem += &format!(
            ". Only some users are affected, such as {}; if the right key is lost, delete and recreate them",
            user.id
        );
    }
    problem
}

fn needs_other_key(keyring: &keyring::Keyring, user: &User) -> bool {
    matches!(keyring.open(&user.key, &user.email), Err(keyring::Error::OtherKey { .. }))
}

//! Loads a stage's state before the stage starts, waiting for the store as long as necessary.

use std::sync::Arc;
use std::time::Duration;

use pd_store::journal;

use super::{CrashMarker, Error, Handle, Loop, ProcessEnv, Replica, Settings, Stage, Wakeup};

/// How often a blocked stage checks whether it may start.
const START_POLL: Duration = Duration::from_millis(50);

/// Returns the reason, if any, why a stage cannot start with this state yet.
pub(super) type StartBlocker<State> = Box<dyn Fn(&State) -> Option<String> + Send + Sync>;

impl<S: Stage> Loop<S> {
    /// Creates a stage that loads its state when it is run, waiting for the store as long as necessary. Until then,
    /// it publishes an empty state and reports its status as loading.
    pub fn load_on_run(
        stage: S,
        env: ProcessEnv,
        settings: Settings,
        wakeup: Wakeup,
        crash_marker: Box<dyn CrashMarker>,
    ) -> (Self, Handle<S>) {
        let (mut this, handle) =
            Self::with_replica(stage, env, settings, wakeup, crash_marker, Replica::default());
        this.publishers.status.send_modify(|status| status.loading = true);
        this.loading = true;
        (this, handle)
    }

    /// Keeps the stage from publishing its loaded state or making decisions for as long as `blocker` returns a
    /// reason.
    pub fn block_start(&mut self, blocker: impl Fn(&S::State) -> Option<String> + Send + Sync + 'static) {
        self.start_blocker = Box::new(blocker);
    }

    /// Publishes a partial state, which readers see instead of an empty state until loading finishes.
    pub fn publish_part(&self, part: S::State) {
        self.publishers.publish_state(Arc::new(part));
    }

    /// Continues from this replica, so that the stage need not load its state when it runs.
    pub fn finish_loading(&mut self, replica: Replica<S>) {
        self.replica = replica;
        self.loading = false;
        self.publish_replica();
        self.publishers.status.send_modify(|status| {
            status.loading = false;
            status.blocked = None;
            status.next = self.replica.next;
        });
    }

    /// Loads the state unless it is already loaded. Returns `false` if the process is shutting down.
    pub(super) async fn load_first(&mut self) -> Result<bool, Error> {
        if !self.loading {
            return Ok(self.wait_until_unblocked(Arc::clone(&self.replica.state)).await);
        }
        let mut backoff = self.settings.backoff();
        while self.loading {
            let loading = Replica::load(&*self.store, &self.journal);
            let Some(loaded) = self.env.shutdown.run_until_cancelled(loading).await else { return Ok(false) };
            match loaded {
                Ok(replica) => {
                    if !self.wait_until_unblocked(Arc::clone(&replica.state)).await {
                        return Ok(false);
                    }
                    self.finish_loading(replica);
                }
                Err(Error::Store(error)) => {
                    self.note_loading_failure(&error);
                    if !self.env.sleep(backoff.next_pause(&*self.env.ids)).await {
                        return Ok(false);
                    }
                }
                Err(error) => return Err(error),
            }
        }
        Ok(true)
    }

    /// Waits until the start blocker clears. Returns `false` if the process shuts down first.
    async fn wait_until_unblocked(&mut self, state: Arc<S::State>) -> bool {
        loop {
            let reason = (self.start_blocker)(&state);
            let is_blocked = reason.is_some();
            self.publishers.status.send_modify(|status| status.start_blocker = reason);
            if !is_blocked {
                return true;
            }
            if !self.env.sleep(START_POLL).await {
                return false;
            }
        }
    }

    fn note_loading_failure(&self, error: &journal::Error) {
        let text = format!("cannot load the state yet: {error}");
        self.publishers.status.send_if_modified(|status| {
            let has_changed = status.blocked.as_deref() != Some(&text);
            if has_changed {
                tracing::warn!(stage = %self.journal, error = text, "cannot load the state; retrying");
                status.blocked = Some(text);
            }
            has_changed
        });
    }
}

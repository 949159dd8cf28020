//! Loads a stage's state before the stage does anything, however long its store takes to answer.

use std::sync::Arc;

use pd_store::journal;

use super::{CrashMarker, Error, Handle, Loop, ProcessEnv, Replica, Settings, Stage, Wakeup};

impl<S: Stage> Loop<S> {
    /// Creates a stage that loads its state when it runs, and waits for its store as long as that takes. Until then it
    /// publishes an empty state, and its status says that it is loading.
    pub fn load_on_run(
        stage: S,
        world: ProcessEnv,
        settings: Settings,
        bell: Wakeup,
        mark: Box<dyn CrashMarker>,
    ) -> (Self, Handle<S>) {
        let (mut this, handle) = Self::with_replica(stage, world, settings, bell, mark, Replica::default());
        this.status.send_modify(|status| status.loading = true);
        this.loading = true;
        (this, handle)
    }

    /// Publishes a part of the state in place of the empty one, until all of it is loaded.
    pub fn publish_part(&self, part: S::State) {
        self.publish_state.send_replace(Arc::new(part));
    }

    /// Continues from this replica, so that the stage need not load its state when it runs.
    pub fn finish_loading(&mut self, replica: Replica<S>) {
        self.replica = replica;
        self.loading = false;
        self.publish_replica();
        self.status.send_modify(|status| {
            (status.loading, status.blocked, status.next) = (false, None, self.replica.next);
        });
    }

    /// Loads the state if that is still to be done. Returns false if the process shuts down.
    pub(super) async fn load_first(&mut self) -> Result<bool, Error> {
        let mut backoff = self.settings.backoff();
        while self.loading {
            let loading = Replica::load(&*self.store, &self.journal);
            let Some(loaded) = self.env.shutdown.run_until_cancelled(loading).await else { return Ok(false) };
            match loaded {
                Ok(replica) => self.finish_loading(replica),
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

    fn note_loading_failure(&self, error: &journal::Error) {
        let text = format!("cannot load the state yet: {error}");
        self.status.send_if_modified(|status| {
            let new = status.blocked.as_deref() != Some(&text);
            if new {
                tracing::warn!(stage = %self.journal, error = text, "cannot load the state; retrying");
                status.blocked = Some(text);
            }
            new
        });
    }
}

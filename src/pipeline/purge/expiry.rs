//! Deletes incidents and events from the archive once their retention period ends.

use std::time::Duration;

use futures_util::future::BoxFuture;

use super::Deps;
use crate::pacer::{Error, Job, Pace};
use crate::stage::Stage;

/// Maximum number of incidents deleted per step. The same limit applies to events.
const BATCH: usize = 100;

pub(super) struct Expiry<I: Stage, N: Stage> {
    pub(super) deps: Deps<I, N>,
}

impl<I: Stage, N: Stage> Job for Expiry<I, N> {
    fn name(&self) -> &'static str {
        "archive expiry"
    }

    #[expect(clippy::misnamed_getters, reason = "the other jobs have a pace of their own")]
    fn every(&self) -> Duration {
        self.deps.settings.expiry_every
    }

    fn round<'a>(&'a mut self, pace: &'a mut Pace) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            let Deps { env, archive, settings, .. } = &self.deps;
            let cutoff = env.clock.now().minus(settings.archive);
            while pace.step(async { Ok(archive.expire(cutoff, BATCH).await?) }).await? > 0 {}
            Ok(())
        })
    }
}

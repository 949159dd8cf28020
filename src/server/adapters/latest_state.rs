//! Reports how up to date this process's replicas are, and waits for them to catch up.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use pd_domain::state::State;
use pd_pipeline::incidents::Incidents;
use pd_pipeline::ingest::LatestState;
use pd_pipeline::notify::stage::Notify;
use pd_pipeline::notify::stage_progress;
use pd_pipeline::overload::StageProgress;
use pd_pipeline::stage::{Handle, ReadBarrier};
use pd_store::journal::{JournalName, Seq};
use tokio_util::sync::CancellationToken;

pub(crate) struct LocalReplicas {
    pub(crate) incidents: Handle<Incidents>,
    pub(crate) notify: Handle<Notify>,
    /// The read barrier, or `None` on SQLite.
    pub(crate) barrier: Option<ReadBarrier>,
    /// Canceled when startup has finished.
    pub(crate) started: CancellationToken,
}

impl LatestState for LocalReplicas {
    fn latest(&self) -> BoxFuture<'_, Option<Arc<State>>> {
        Box::pin(async move {
            // Wait without a timeout. Otherwise a slow startup would cause unknown routing keys to be accepted.
            self.started.cancelled().await;
            if let Some(barrier) = &self.barrier {
                barrier.wait().await.ok()?;
            }
            // Prefer the replica's state, because the replica is published just before `incidents.state`. A caller
            // that has already seen the replica's cursors could otherwise get an older state.
            let in_replica = Arc::clone(&self.incidents.replica.borrow().state);
            let is_loaded = in_replica.account.is_some();
            Some(if is_loaded { in_replica } else { Arc::clone(&self.incidents.state.borrow()) })
        })
    }

    fn consumed(&self, log: &JournalName) -> Seq {
        self.incidents.consumed(log)
    }

    fn stage_progress(&self, log: &JournalName) -> StageProgress {
        stage_progress(&self.incidents, &self.notify, log)
    }
}

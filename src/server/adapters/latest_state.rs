//! Tells how recent this process's replicas are, and waits for a newer state.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_base::clock::{SharedClock, within};
use pd_domain::incidents::state::State;
use pd_pipeline::incidents::Incidents;
use pd_pipeline::ingest::LatestState;
use pd_pipeline::notify::stage::Notify;
use pd_pipeline::notify::stage_progress;
use pd_pipeline::overload::StageProgress;
use pd_pipeline::stage::{Handle, WakeReason, Wakeup};
use pd_store::journal::{JournalName, JournalStore, Seq};
use tokio_util::sync::CancellationToken;

/// How long to wait for a newer state before an event with an unknown routing key is accepted all the same.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) struct LocalReplicas {
    pub(crate) journal: Arc<dyn JournalStore>,
    pub(crate) incidents: Handle<Incidents>,
    pub(crate) notify: Handle<Notify>,
    pub(crate) wakeup: Wakeup,
    pub(crate) clock: SharedClock,
    /// Cancelled when the start has ended.
    pub(crate) started: CancellationToken,
}

impl LatestState for LocalReplicas {
    fn latest(&self) -> BoxFuture<'_, Option<Arc<State>>> {
        Box::pin(async move {
            // However long the start takes, it is no reason to accept an unknown key.
            self.started.cancelled().await;
            let end = self.journal.extent(&JournalName::incidents()).await.ok()?.next;
            self.wakeup.wake(WakeReason::ThisStage);
            let mut replica = self.incidents.replica.clone();
            let caught_up =
                within(&*self.clock, CATCH_UP_TIMEOUT, replica.wait_for(|replica| replica.next >= end))
                    .await?;
            caught_up.ok().map(|replica| Arc::clone(&replica.state))
        })
    }

    fn consumed(&self, log: &JournalName) -> Seq {
        self.incidents.consumed(log)
    }

    fn stage_progress(&self, log: &JournalName) -> StageProgress {
        stage_progress(&self.incidents, &self.notify, log)
    }
}

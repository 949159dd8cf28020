//! Gives the API the incidents stage's state, and waits for the stage to process the accepted events.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{BoxFuture, try_join_all};
use pd_api::deps::{StateAt, StateReader};
use pd_base::clock::{SharedClock, within};
use pd_pipeline::buffer::Buffer;
use pd_pipeline::incidents::Incidents;
use pd_pipeline::stage::{Handle, ReadBarrier};
use pd_store::journal::{self, JournalName, JournalStore};
use pd_wire::param::WAIT_FOR_EVENTS_MAX;

const CHECK_INTERVAL: Duration = Duration::from_millis(10);
const BUFFER_CHECK_INTERVAL: Duration = Duration::from_millis(100);

pub(crate) struct IncidentStateReader {
    pub(crate) incidents: Handle<Incidents>,
    /// The read barrier, or `None` on SQLite.
    pub(crate) barrier: Option<ReadBarrier>,
    pub(crate) intakes: Arc<dyn JournalStore>,
    pub(crate) buffer: Option<Buffer>,
    pub(crate) clock: SharedClock,
}

impl StateReader for IncidentStateReader {
    fn current(&self) -> StateAt {
        if let Some(local) = self.buffer.as_ref().and_then(Buffer::local) {
            return StateAt { next_slot: local.version, state: local.state };
        }
        let replica = self.incidents.replica.borrow();
        StateAt { next_slot: replica.next.0, state: Arc::clone(&replica.state) }
    }

    fn wait_for_events(&self) -> BoxFuture<'_, bool> {
        Box::pin(async move {
            let result = within(&*self.clock, WAIT_FOR_EVENTS_MAX, self.wait_until_processed()).await;
            matches!(result, Some(Ok(())))
        })
    }
}

impl IncidentStateReader {
    async fn wait_until_processed(&self) -> Result<(), journal::Error> {
        while let Some(buffer) = &self.buffer
            && buffer.is_in_use().await
        {
            if buffer.decide_buffered_events().await {
                return Ok(());
            }
            self.clock.sleep(BUFFER_CHECK_INTERVAL).await;
        }
        self.wait_for_intakes().await
    }

    /// Waits for every server's intake, because a load balancer may have sent the caller's event to any of them.
    async fn wait_for_intakes(&self) -> Result<(), journal::Error> {
        // The state has the intake of a server that has just started only once the index is consumed.
        let index = JournalName::intake_index();
        let index_end = self.intakes.extent(&index).await?.next;
        self.wait_until(|| self.incidents.consumed(&index) >= index_end).await;

        let state = self.current().state;
        let waits = state.intakes.keys().map(|intake| async move {
            let events = JournalName::intake_events(*intake);
            let end = self.intakes.extent(&events).await?.next;
            // A closed intake loses its cursor once it is drained.
            let is_drained = || !self.current().state.intakes.contains_key(intake);
            self.wait_until(|| self.incidents.consumed(&events) >= end || is_drained()).await;
            Ok(())
        });
        try_join_all(waits).await.map(drop)
    }

    async fn wait_until(&self, condition: impl Fn() -> bool) {
        while !condition() {
            self.clock.sleep(CHECK_INTERVAL).await;
            // A standby server would otherwise see the active server's progress only at its next poll.
            if let Some(barrier) = &self.barrier {
                let _ = barrier.wait().await;
            }
        }
    }
}

//! The simulation's implementations of traits that a process's components need.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use pd_domain::state::State;
use pd_pipeline::incidents::Incidents;
use pd_pipeline::ingest::LatestState;
use pd_pipeline::notify::stage::Notify;
use pd_pipeline::notify::stage_progress;
use pd_pipeline::overload::StageProgress;
use pd_pipeline::pacer::{self, Job, Pace};
use pd_pipeline::stage::{Handle, ReadBarrier};
use pd_store::journal::{JournalName, Seq};
use uuid::Uuid;

use super::simulation_run::SimulationRun;

/// A wrapper that reports a job's rounds to the checker.
pub(super) struct ObservedJob {
    pub(super) job: Box<dyn Job>,
    pub(super) simulation: Arc<SimulationRun>,
    pub(super) process: Uuid,
}

impl Job for ObservedJob {
    fn name(&self) -> &'static str {
        self.job.name()
    }

    fn every(&self) -> Duration {
        self.job.every()
    }

    fn round<'a>(&'a mut self, pace: &'a mut Pace) -> BoxFuture<'a, Result<(), pacer::Error>> {
        Box::pin(async move {
            let name = self.name();
            let every = self.every();
            self.simulation.check(|check, trace| check.check_round_start(trace, self.process, name));
            let result = self.job.round(pace).await;
            self.simulation.check(|check, _| check.record_round_end(self.process, name, every));
            result
        })
    }
}

/// Provides the latest state by waiting until the replica has caught up with the journal, as the server does.
pub(super) struct LatestReplica {
    pub(super) barrier: ReadBarrier,
    pub(super) incidents: Handle<Incidents>,
    pub(super) notify: Handle<Notify>,
}

impl LatestState for LatestReplica {
    fn latest(&self) -> BoxFuture<'_, Option<Arc<State>>> {
        Box::pin(async move {
            self.barrier.wait().await.ok()?;
            Some(Arc::clone(&self.incidents.state.borrow()))
        })
    }

    fn consumed(&self, log: &JournalName) -> Seq {
        self.incidents.consumed(log)
    }

    fn stage_progress(&self, log: &JournalName) -> StageProgress {
        stage_progress(&self.incidents, &self.notify, log)
    }
}

//! Measures the load on this process: the intake backlog, append latency, and task scheduling lag.

use std::sync::Arc;
use std::time::Duration;

use pd_base::clock::SharedClock;
use pd_listener::ConnectionCounts;
use pd_pipeline::ingest::Admission;
use pd_pipeline::overload::Pressure;
use pd_pipeline::overload::pace::Foreground;
use pd_pipeline::stage;
use pd_wire::status;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::stores::append_timings::AppendTimings;

/// How often scheduling lag is sampled.
const LAG_SAMPLE_INTERVAL: Duration = Duration::from_millis(250);

/// Each stage's status, with the name of its store.
type StageStatuses = [(&'static str, watch::Receiver<stage::Status>); 2];

#[derive(Clone)]
pub(crate) struct Load {
    pub(crate) appends: AppendTimings,
    /// Admission control for events.
    pub(crate) admission: Admission,
    pub(crate) connections: Arc<ConnectionCounts>,
    stages: StageStatuses,
    lag: watch::Receiver<Duration>,
}

impl Load {
    /// Starts measuring, and continues until shutdown.
    pub(crate) fn measure(
        appends: AppendTimings,
        stages: StageStatuses,
        admission: Admission,
        clock: SharedClock,
        shutdown: CancellationToken,
    ) -> Self {
        let (publish, lag) = watch::channel(Duration::ZERO);
        tokio::spawn(async move {
            while !shutdown.is_cancelled() {
                let started = clock.monotonic();
                clock.sleep(LAG_SAMPLE_INTERVAL).await;
                let delay = clock.monotonic().saturating_sub(started + LAG_SAMPLE_INTERVAL);
                publish.send_replace(delay);
            }
        });
        Self { appends, admission, connections: Arc::default(), stages, lag }
    }

    pub(crate) fn pressure(&self) -> Pressure {
        self.admission.pressure(*self.lag.borrow())
    }

    /// Returns the name of a store that this process is failing to append to.
    pub(crate) fn failing_store(&self) -> Option<&'static str> {
        if self.appends.intake_failing_since().is_some() {
            return Some("doors");
        }
        // For a stage, the result of the latest append is not enough. Its retry may have gone through a peer, and it
        // appends nothing more once another server has taken over.
        self.stages.iter().find(|(_, status)| status.borrow().is_append_failing).map(|(store, _)| *store)
    }

    /// Returns the foreground load that background jobs yield to.
    pub(crate) fn foreground(&self) -> Foreground {
        let (recent, usual) = self.appends.slowest();
        Foreground { recent, usual, failing: self.failing_store().is_some(), pressure: self.pressure() }
    }

    pub(crate) fn status(&self) -> status::Load {
        let gauge = self.admission.gauge();
        let (recent, usual) = self.appends.slowest();
        status::Load {
            pressure: self.pressure().name().to_owned(),
            waiting: gauge.waiting as u64,
            waiting_max: gauge.waiting_max as u64,
            waiting_bytes: gauge.waiting_bytes as u64,
            waiting_bytes_max: gauge.waiting_bytes_max as u64,
            undone: gauge.backlog as u64,
            undone_max: gauge.backlog_max as u64,
            per_second: gauge.per_second,
            refused: gauge.rejected,
            dropped: gauge.dropped,
            append_seconds: recent.map(|latency| latency.as_secs_f64()),
            usual_append_seconds: usual.map(|latency| latency.as_secs_f64()),
        }
    }
}

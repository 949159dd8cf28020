//! The task that runs one drill at a time, and its handle.

use std::sync::Arc;
use std::time::Duration;

use pd_base::clock::SharedClock;
use pd_base::ids::SharedIds;
use pd_wire::rest::drill::{Drill, DrillKind, NewDrill};
use strum::VariantArray as _;
use tokio::sync::{mpsc, oneshot, watch};
use tokio_util::sync::CancellationToken;

use super::DrillHost;
use super::execute::RunningDrill;
use super::plan::{FaultKind, Plan};
use super::records::{Records, upsert};
use super::rules::{self, SystemHealth};

/// Maximum number of requests that wait.
const QUEUED_REQUESTS_MAX: usize = 16;
/// How long to look for open alerts of an interrupted drill: its last events may not be processed yet, and were
/// accepted by a clock that may have been ahead.
const SWEEP_DURATION: Duration = Duration::from_secs(120);
const SWEEP_EVERY: Duration = Duration::from_secs(2);

/// The handle of the task.
#[derive(Clone, Debug)]
pub struct Drills {
    requests: mpsc::Sender<DrillRequest>,
    known: watch::Receiver<Arc<Vec<Drill>>>,
}

#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum DrillError {
    #[error("{0}")]
    Invalid(String),
    #[error("{0}")]
    NotNow(String),
    #[error("drill {0} not found")]
    Unknown(String),
}

#[derive(Debug)]
pub(super) enum DrillRequest {
    Start(Box<NewDrill>, oneshot::Sender<Result<Drill, DrillError>>),
    Stop(String, oneshot::Sender<Result<Drill, DrillError>>),
    Kinds(oneshot::Sender<Vec<DrillKind>>),
}

impl Drills {
    /// The oldest first.
    pub fn all(&self) -> Arc<Vec<Drill>> {
        Arc::clone(&self.known.borrow())
    }

    /// All kinds of drills, and why they cannot start now.
    pub async fn kinds(&self) -> Result<Vec<DrillKind>, DrillError> {
        let (reply, result) = oneshot::channel();
        self.request(DrillRequest::Kinds(reply)).await?;
        result.await.map_err(|_| shutting_down())
    }

    /// Starts a drill; returns once it is on record.
    pub async fn start(&self, asked: NewDrill) -> Result<Drill, DrillError> {
        let (reply, result) = oneshot::channel();
        self.request(DrillRequest::Start(Box::new(asked), reply)).await?;
        result.await.map_err(|_| shutting_down())?
    }

    /// Ends the failure at once; the report follows.
    pub async fn stop(&self, id: String) -> Result<Drill, DrillError> {
        let (reply, result) = oneshot::channel();
        self.request(DrillRequest::Stop(id, reply)).await?;
        result.await.map_err(|_| shutting_down())?
    }

    async fn request(&self, request: DrillRequest) -> Result<(), DrillError> {
        self.requests.send(request).await.map_err(|_| shutting_down())
    }
}

fn shutting_down() -> DrillError {
    DrillError::NotNow("the server is shutting down".to_owned())
}

pub struct Deps {
    pub host: Arc<dyn DrillHost>,
    /// Durations are measured by its monotonic time, which no drill changes.
    pub clock: SharedClock,
    pub ids: SharedIds,
    pub node: String,
    pub records: Records,
    /// A drill that is running then is closed at the next start.
    pub shutdown: CancellationToken,
}

pub struct Task {
    pub(super) deps: Deps,
    pub(super) requests: mpsc::Receiver<DrillRequest>,
    known: watch::Sender<Arc<Vec<Drill>>>,
    /// Prefixes of alerts that an interrupted drill left open, and until when to look for them.
    leftover_alerts: Vec<(String, Duration)>,
}

pub fn drills(deps: Deps) -> (Drills, Task) {
    let (requests, requested) = mpsc::channel(QUEUED_REQUESTS_MAX);
    let kept = deps.records.read().unwrap_or_else(|error| {
        tracing::error!(%error, "cannot read the records of past drills; the next drill will overwrite them");
        Vec::new()
    });
    let (publish, known) = watch::channel(Arc::new(kept));
    (
        Drills { requests, known },
        Task { deps, requests: requested, known: publish, leftover_alerts: Vec::new() },
    )
}

impl Task {
    /// Runs until the shutdown.
    pub async fn run(mut self) {
        let shutdown = self.deps.shutdown.clone();
        shutdown.run_until_cancelled(self.serve()).await;
    }

    async fn serve(&mut self) {
        self.close_interrupted().await;
        loop {
            let clock = Arc::clone(&self.deps.clock);
            let request = tokio::select! {
                biased;
                request = self.requests.recv() => request,
                () = clock.sleep(SWEEP_EVERY), if !self.leftover_alerts.is_empty() => {
                    self.sweep().await;
                    continue;
                }
            };
            let Some(request) = request else { return };
            match request {
                DrillRequest::Start(asked, reply) => match self.begin(&asked).await {
                    Ok((drill, plan, facts)) => {
                        let _ = reply.send(Ok(drill.clone()));
                        RunningDrill::new(self, drill, plan, facts).execute().await;
                    }
                    Err(error) => _ = reply.send(Err(error)),
                },
                other => self.respond(other),
            }
        }
    }

    /// Answers requests while no drill can start.
    pub(super) fn respond(&self, request: DrillRequest) {
        match request {
            DrillRequest::Start(_, reply) => {
                let running = "a drill is already running on this node: see `pd drill report`".to_owned();
                _ = reply.send(Err(DrillError::NotNow(running)));
            }
            DrillRequest::Stop(id, reply) => {
                let is_known = self.known.borrow().iter().any(|drill| drill.id == id);
                let error = if is_known {
                    DrillError::NotNow("this drill has already ended".to_owned())
                } else {
                    DrillError::Unknown(id)
                };
                _ = reply.send(Err(error));
            }
            DrillRequest::Kinds(reply) => _ = reply.send(self.kinds()),
        }
    }

    fn kinds(&self) -> Vec<DrillKind> {
        let facts = self.deps.host.health();
        let kind = |kind: &FaultKind| {
            let asked = NewDrill {
                kind: kind.name().to_owned(),
                seconds: rules::SINGLE_PROCESS_STALL_MAX.as_secs(),
                ..NewDrill::default()
            };
            let why_not = match Plan::from_request(&asked, &facts) {
                Ok(plan) => rules::rejection_reason(&plan, &facts),
                Err(reason) => Some(reason),
            };
            DrillKind { id: kind.name().to_owned(), does: kind.description().to_owned(), why_not }
        };
        FaultKind::VARIANTS.iter().map(kind).collect()
    }

    /// Validates a request, and records the drill.
    async fn begin(&self, asked: &NewDrill) -> Result<(Drill, Plan, SystemHealth), DrillError> {
        let facts = self.deps.host.health();
        let plan = Plan::from_request(asked, &facts).map_err(DrillError::Invalid)?;
        if let Some(reason) = rules::rejection_reason(&plan, &facts) {
            return Err(DrillError::NotNow(reason));
        }
        let now = self.deps.clock.now();
        let drill = Drill {
            id: self.deps.ids.uuid(now).simple().to_string(),
            kind: plan.fault.kind().name().to_owned(),
            does: plan.fault.description(),
            node: self.deps.node.clone(),
            seconds: plan.duration.as_secs(),
            phase: "preparing".to_owned(),
            begun_at: now.to_iso_millis(),
            ..Drill::default()
        };
        // A drill that is not on record must not start: nobody would know of it after a crash.
        self.record(&drill)
            .await
            .map_err(|error| DrillError::NotNow(format!("cannot write the drill record: {error}")))?;
        tracing::warn!(drill = drill.id, kind = drill.kind, does = drill.does, "drill started");
        Ok((drill, plan, facts))
    }

    pub(super) fn publish(&self, drill: &Drill) {
        self.known.send_modify(|known| upsert(Arc::make_mut(known), drill.clone()));
    }

    pub(super) async fn record(&self, drill: &Drill) -> std::io::Result<()> {
        self.publish(drill);
        let (records, drills) = (self.deps.records.clone(), self.known.borrow().to_vec());
        let written = tokio::task::spawn_blocking(move || records.write(&drills)).await;
        written.unwrap_or_else(|error| Err(std::io::Error::other(error)))
    }

    /// Closes drills that ran when the previous process ended: their failures ended with it, and their alerts are
    /// resolved.
    async fn close_interrupted(&mut self) {
        let open: Vec<_> =
            self.known.borrow().iter().filter(|drill| drill.ended_at.is_none()).cloned().collect();
        for mut drill in open {
            let reason = "the process exited during the drill, which also removed the fault";
            tracing::warn!(drill = drill.id, kind = drill.kind, reason, "drill was interrupted");
            drill.phase = "ended".to_owned();
            (drill.verdict, drill.reason) = (Some("interrupted".to_owned()), Some(reason.to_owned()));
            drill.ended_at = Some(self.deps.clock.now().to_iso_millis());
            if let Err(error) = self.record(&drill).await {
                tracing::error!(%error, "cannot write the drill record");
            }
            self.leftover_alerts.push((alert_key(&drill.id), self.deps.clock.monotonic() + SWEEP_DURATION));
        }
    }

    /// Resolves alerts that interrupted drills left open.
    async fn sweep(&mut self) {
        let now = self.deps.clock.monotonic();
        self.leftover_alerts.retain(|(_, until)| now < *until);
        for (prefix, _) in &self.leftover_alerts {
            for key in self.deps.host.open_alerts(prefix) {
                if let Err(reason) = self.deps.host.send(&key, None).await {
                    tracing::debug!(key, reason, "cannot resolve an alert left by an interrupted drill");
                }
            }
        }
    }
}

/// The key of the alert that announces a drill, and the prefix of its canaries' keys.
pub(super) fn alert_key(id: &str) -> String {
    format!("drill/{id}")
}

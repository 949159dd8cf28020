//! Executes one drill, from its announcement to its report.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use pd_base::clock::within;
use pd_base::text::duration_in_words;
use pd_domain::id::IncidentNumber;
use pd_wire::rest::drill::Drill;

use super::canary_results::{CanaryResults, Phase, check_results};
use super::plan::Plan;
use super::rules::{self, LATE, SystemHealth};
use super::run::{DrillRequest, Task, alert_key};
use super::{DrillHost, Guard};

/// Maximum time between two safety checks.
const CHECK_EVERY: Duration = Duration::from_millis(100);
/// Number of canaries sent before the failure is injected, and again after it is removed.
const SURROUNDING_CANARIES: u32 = 5;
/// Timeout for the baseline canaries. They are sent before the failure is injected, to check that the pipeline is
/// not already slow. The timeout is long enough for emails, which are batched for 30 seconds.
const BASELINE_TIMEOUT: Duration = Duration::from_secs(60);
/// Timeout for announcing the drill, for adding a note, and for resolving the drill's alerts at the end.
const STEP_MAX: Duration = Duration::from_secs(30);
/// How long to wait for canaries at the end of a drill. Any that have not been delivered by then count as lost.
const FINAL_TIMEOUT: Duration = Duration::from_secs(LATE.as_secs() + 30);
/// Maximum number of attempts to resolve a canary.
const RESOLVES_MAX: u32 = 8;

enum End {
    Planned,
    /// A user stopped the drill.
    Stopped,
    /// The drill endangered the delivery of pages.
    Aborted(String),
    Failed(String),
}

/// The result of sending an event.
enum SendResult {
    /// A canary's number, and the intake's response to it.
    Responded(u64, Result<(), String>),
    /// A resolve event was accepted, or its retries were exhausted.
    Resolved,
}

pub(super) struct RunningDrill<'a> {
    task: &'a mut Task,
    drill: Drill,
    plan: Plan,
    /// The system's health before the drill.
    before: SystemHealth,
    canaries: CanaryResults,
    pending_sends: FuturesUnordered<BoxFuture<'static, SendResult>>,
    /// When the next canary is due.
    next_at: Duration,
    stopped: bool,
}

impl<'a> RunningDrill<'a> {
    pub(super) fn new(task: &'a mut Task, drill: Drill, plan: Plan, before: SystemHealth) -> Self {
        let next_at = task.deps.clock.monotonic();
        let canaries = CanaryResults::default();
        let pending_sends = FuturesUnordered::new();
        Self { task, drill, plan, before, canaries, pending_sends, next_at, stopped: false }
    }

    /// Runs the drill, which must already have been recorded.
    pub(super) async fn execute(mut self) {
        let end = match self.announce().await {
            Ok(()) => self.phases().await,
            Err(reason) => End::Failed(reason),
        };
        self.end(end).await;
    }

    fn host(&self) -> Arc<dyn DrillHost> {
        Arc::clone(&self.task.deps.host)
    }

    fn now(&self) -> Duration {
        self.task.deps.clock.monotonic()
    }

    /// Opens the incident that announces the drill, so that everyone knows about the drill before the failure is
    /// injected.
    async fn announce(&mut self) -> Result<(), String> {
        let host = self.host();
        let clock = Arc::clone(&self.task.deps.clock);
        let key = alert_key(&self.drill.id);
        let kind = &self.drill.kind;
        let node = &self.drill.node;
        let description = &self.drill.does;
        let duration = duration_in_words(self.plan.duration);
        let summary = format!("drill {kind} on {node}: {description}, for {duration}");
        let announce = async {
            host.prepare(self.plan.fault.channel()).await?;
            host.send(&key, Some(&summary)).await?;
            loop {
                if let Some(number) = host.canary_status(&key, None).incident {
                    return Ok::<_, String>(number);
                }
                host.wait_for_change(CHECK_EVERY).await;
            }
        };
        let number = within(&*clock, STEP_MAX, announce)
            .await
            .unwrap_or_else(|| Err("timed out opening the drill's incident".to_owned()))?;
        self.drill.incident_number = Some(number.get());
        self.note("drill announced: canaries will be sent before, during and after the fault").await;
        Ok(())
    }

    async fn phases(&mut self) -> End {
        let surrounding_duration = self.plan.canary_interval() * SURROUNDING_CANARIES;
        self.enter(Phase::Before).await;
        if let Some(end) = self.send_canaries(Phase::Before, surrounding_duration, None).await {
            return end;
        }
        if let Some(end) = self.settle(BASELINE_TIMEOUT).await {
            return end;
        }
        if self.canaries.waiting() > 0
            || check_results(&[&self.canaries.summary(Phase::Before, self.now(), false)]).is_err()
        {
            return End::Failed("canaries were not delivered before the fault was injected".to_owned());
        }
        let baseline = self.canaries.summary(Phase::Before, self.now(), false);
        if baseline.refused * 2 > baseline.sent {
            return End::Failed("canaries were rejected before the fault was injected".to_owned());
        }
        let ended = self.during().await;
        self.enter(Phase::After).await;
        let after = self.send_canaries(Phase::After, surrounding_duration, None).await;
        let settled = self.settle(FINAL_TIMEOUT).await;
        self.drill.outage_pages = self.host().health().outage_pages.saturating_sub(self.before.outage_pages);
        let lacks_page = self.drill.outage_pages == 0 && rules::expects_outage_page(&self.plan, &self.before);
        let no_page = lacks_page.then(|| End::Failed("no outage page was sent".to_owned()));
        ended.or(after).or(settled).or(no_page).unwrap_or(End::Planned)
    }

    async fn during(&mut self) -> Option<End> {
        self.drill.on_at = Some(self.task.deps.clock.now().to_iso_millis());
        self.enter(Phase::During).await;
        self.note(&format!("fault injected: {}", self.drill.does)).await;
        let guard = self.host().inject(&self.plan.fault);
        let ended = self.send_canaries(Phase::During, self.plan.duration, Some(guard)).await;
        // The guard has been dropped, so any injected clock skew no longer affects this timestamp.
        self.drill.off_at = Some(self.task.deps.clock.now().to_iso_millis());
        let why = match &ended {
            Some(End::Aborted(reason)) => format!("aborted: {reason}"),
            Some(End::Stopped) => "stopped manually".to_owned(),
            _ => "ended as planned".to_owned(),
        };
        self.note(&format!("{why}; the fault was removed")).await;
        ended
    }

    async fn enter(&mut self, phase: Phase) {
        self.drill.phase = phase.to_string();
        self.next_at = self.now();
        if let Err(error) = self.task.record(&self.drill).await {
            tracing::warn!(%error, "cannot update the drill record");
        }
    }

    /// Sends canaries for the given duration, and then drops the fault's guard. Returns the reason if the phase
    /// ended early.
    async fn send_canaries(
        &mut self,
        phase: Phase,
        duration: Duration,
        fault_guard: Option<Guard>,
    ) -> Option<End> {
        let until = self.now() + duration;
        let is_fault_active = fault_guard.is_some();
        while self.now() < until {
            if self.now() >= self.next_at {
                self.send(phase);
                self.next_at += self.plan.canary_interval();
            }
            self.step(until.min(self.next_at)).await;
            if phase != Phase::After && std::mem::take(&mut self.stopped) {
                return Some(End::Stopped);
            }
            if is_fault_active {
                let health = self.host().health();
                let progress = self.canaries.progress(self.now());
                if let Some(reason) = rules::abort_reason(&self.plan.fault, &self.before, &health, &progress)
                {
                    tracing::error!(drill = self.drill.id, reason, "drill aborted");
                    return Some(End::Aborted(reason));
                }
            }
        }
        None
    }

    /// Waits until all canaries are settled, but no longer than `limit`.
    async fn settle(&mut self, limit: Duration) -> Option<End> {
        let until = self.now() + limit;
        while !self.canaries.is_settled() && self.now() < until {
            self.step(until).await;
        }
        std::mem::take(&mut self.stopped).then_some(End::Stopped)
    }

    /// Waits for the next change and processes it. Returns by `until` at the latest.
    async fn step(&mut self, until: Duration) {
        let limit = until.saturating_sub(self.now()).min(CHECK_EVERY);
        let host = self.host();
        let changed = pin!(host.wait_for_change(limit));
        tokio::select! {
            biased;
            Some(result) = self.pending_sends.next() => self.handle_result(result),
            Some(request) = self.task.requests.recv() => self.handle_request(request),
            () = changed => {}
        }
        let host = self.host();
        let key = alert_key(&self.drill.id);
        let status =
            |n: u64, number: Option<IncidentNumber>| host.canary_status(&format!("{key}/{n}"), number);
        let reached = self.canaries.update(self.now(), status);
        for n in reached {
            self.resolve(format!("{key}/{n}"));
        }
        self.update_summaries(false);
        self.task.publish(&self.drill);
    }

    fn handle_request(&mut self, request: DrillRequest) {
        match request {
            DrillRequest::Stop(id, reply) if id == self.drill.id => {
                self.stopped = true;
                _ = reply.send(Ok(self.drill.clone()));
            }
            other => self.task.respond(other),
        }
    }

    fn handle_result(&mut self, result: SendResult) {
        if let SendResult::Responded(n, response) = result {
            if let Err(reason) = &response {
                tracing::warn!(drill = self.drill.id, canary = n, reason, "a canary was not accepted");
            }
            self.canaries.record_response(n, response.is_ok(), self.now());
        }
    }

    fn send(&mut self, phase: Phase) {
        let n = self.canaries.record_sent(phase, self.now());
        let host = self.host();
        let key = format!("{}/{n}", alert_key(&self.drill.id));
        let summary = format!("canary {n} for the {} drill", self.drill.kind);
        self.pending_sends
            .push(Box::pin(async move { SendResult::Responded(n, host.send(&key, Some(&summary)).await) }));
    }

    /// Resolves a delivered canary, so that it does not disturb anyone for longer than necessary.
    fn resolve(&self, key: String) {
        let host = self.host();
        let clock = Arc::clone(&self.task.deps.clock);
        self.pending_sends.push(Box::pin(async move {
            for _ in 0..RESOLVES_MAX {
                if host.send(&key, None).await.is_ok() {
                    break;
                }
                clock.sleep(Duration::from_secs(2)).await;
            }
            SendResult::Resolved
        }));
    }

    /// Adds a note to the announcement's timeline.
    fn note(&self, text: &str) -> BoxFuture<'static, ()> {
        let host = self.host();
        let clock = Arc::clone(&self.task.deps.clock);
        let number = self.drill.incident_number;
        let text = text.to_owned();
        Box::pin(async move {
            let Some(number) = number else { return };
            let noted = within(&*clock, STEP_MAX, host.note(IncidentNumber::new(number), &text)).await;
            if let Some(Err(reason)) = noted {
                tracing::warn!(reason, "cannot add a note to the drill's incident");
            }
        })
    }

    fn update_summaries(&mut self, over: bool) {
        let now = self.now();
        let summarize = |phase| self.canaries.summary(phase, now, over);
        self.drill.before = summarize(Phase::Before);
        self.drill.during = summarize(Phase::During);
        self.drill.after = summarize(Phase::After);
    }

    async fn end(mut self, end: End) {
        self.update_summaries(true);
        let checked = check_results(&[&self.drill.before, &self.drill.during, &self.drill.after]);
        let (name, reason) = match (end, checked) {
            (End::Failed(reason), _) | (End::Planned, Err(reason)) => ("failed", Some(reason)),
            (End::Aborted(reason), checked) => {
                let found = checked.err().map_or(String::new(), |found| format!("; {found}"));
                ("aborted", Some(format!("{reason}{found}")))
            }
            (End::Stopped, checked) => ("stopped", checked.err()),
            (End::Planned, Ok(())) => ("passed", None),
        };
        self.drill.verdict = Some(name.to_owned());
        self.drill.reason = reason.clone();
        let reason_suffix = reason.map_or(String::new(), |reason| format!(": {reason}"));
        self.note(&format!("{name}{reason_suffix}")).await;
        for key in self.host().open_alerts(&alert_key(&self.drill.id)) {
            self.resolve(key);
        }
        let clock = Arc::clone(&self.task.deps.clock);
        let host = self.host();
        let key = alert_key(&self.drill.id);
        let resolved = async {
            while self.pending_sends.next().await.is_some() {}
            // Wait until the alerts show as resolved, because a new drill is rejected while the previous drill's
            // announcement is still open.
            while !host.open_alerts(&key).is_empty() {
                host.wait_for_change(CHECK_EVERY).await;
            }
        };
        within(&*clock, STEP_MAX, resolved).await;
        self.drill.phase = "ended".to_owned();
        self.drill.ended_at = Some(clock.now().to_iso_millis());
        if let Err(error) = self.task.record(&self.drill).await {
            tracing::error!(%error, "cannot write the drill report");
        }
        tracing::warn!(drill = self.drill.id, verdict = name, "drill ended");
    }
}

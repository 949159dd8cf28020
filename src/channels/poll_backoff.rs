//! Backs off after failed attempts to poll a provider. Each distinct failure is logged once, and is kept so that
//! the server status can report it.

use std::time::Duration;

use pd_base::backoff::Backoff;
use pd_base::clock::SharedClock;
use pd_base::ids::{Ids as _, SystemIds};
use pd_base::mutex::Mutex;

use crate::replies::PollProblem;
use crate::text;

const PAUSE_MIN: Duration = Duration::from_secs(5);
const PAUSE_MAX: Duration = Duration::from_secs(60);
/// How long a problem continues to be reported after the last failure. This is longer than one backoff plus one
/// request, so a problem expires only if this process has stopped polling. That happens when another process takes
/// over, or when there is nothing left to poll for.
const PROBLEM_KEPT: Duration = Duration::from_secs(180);

pub(super) struct PollPause {
    provider: &'static str,
    /// What the provider is polled for, such as `replies`. Used in log messages.
    subject: &'static str,
    pause_min: Duration,
    clock: SharedClock,
    /// The latest failure, or `None` if the latest attempt succeeded.
    latest: Mutex<Option<Failure>>,
}

struct Failure {
    problem: PollProblem,
    /// When the failure occurred, in monotonic time.
    at: Duration,
    /// The backoff accumulated since the last success.
    backoff: Backoff,
}

impl PollPause {
    pub(super) fn new(provider: &'static str, clock: SharedClock) -> Self {
        Self { provider, subject: "replies", pause_min: PAUSE_MIN, clock, latest: Mutex::new(None) }
    }

    pub(super) fn with_subject(self, subject: &'static str) -> Self {
        Self { subject, ..self }
    }

    pub(super) fn with_pause_min(self, pause_min: Duration) -> Self {
        Self { pause_min, ..self }
    }

    /// Records a failure and sleeps until the next attempt is due. If the problem will not resolve itself, `todo`
    /// says what an administrator must change.
    pub(super) async fn after_failure(&self, reason: &str, todo: Option<&'static str>) {
        let problem = PollProblem { provider: self.provider, reason: text::reason(reason, ""), todo };
        let pause = {
            let mut latest = self.latest.lock();
            if latest.as_ref().is_none_or(|known| known.problem != problem) {
                let todo = todo.unwrap_or("no action needed; pd retries automatically");
                tracing::warn!(provider = self.provider, reason, todo, "cannot poll for {}", self.subject);
            }
            let mut backoff =
                latest.as_ref().map_or(Backoff::new(self.pause_min, PAUSE_MAX), |known| known.backoff);
            // Half of the pause is jitter, so that processes that failed at the same time do not retry at the same
            // time.
            let half = backoff.next_limit() / 2;
            let pause = half + SystemIds.jitter(half);
            *latest = Some(Failure { problem, at: self.clock.monotonic(), backoff });
            pause
        };
        self.clock.sleep(pause).await;
    }

    pub(super) fn succeeded(&self) {
        if self.latest.lock().take().is_some() {
            tracing::info!(provider = self.provider, "polling for {} has recovered", self.subject);
        }
    }

    pub(super) fn problem(&self) -> Option<PollProblem> {
        let is_recent = |failure: &&Failure| self.clock.monotonic().saturating_sub(failure.at) < PROBLEM_KEPT;
        self.latest.lock().as_ref().filter(is_recent).map(|failure| failure.problem.clone())
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use pd_base::clock::VirtualClock;
    use pd_base::time::Timestamp;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn problem_clears_on_success_or_when_polling_stops() {
        let pause = PollPause::new("telegram", Arc::new(VirtualClock::new(Timestamp::EPOCH)));
        let problem = PollProblem { provider: "telegram", reason: "Conflict".into(), todo: Some("end it") };
        for _ in 0..9 {
            pause.after_failure("Conflict", problem.todo).await;
            assert_eq!(pause.problem().as_ref(), Some(&problem));
        }
        pause.succeeded();
        assert_eq!(pause.problem(), None);
        pause.after_failure("Conflict", None).await;
        tokio::time::sleep(PROBLEM_KEPT).await;
        assert_eq!(pause.problem(), None);
    }
}

//! Pauses after failed attempts to ask a provider for answers. Each reason is logged once.

use std::time::Duration;

use pd_base::backoff::Backoff;
use pd_base::clock::SharedClock;
use pd_base::mutex::Mutex;

const PAUSE_MIN: Duration = Duration::from_secs(5);
const PAUSE_MAX: Duration = Duration::from_secs(60);

pub(super) struct PollPause {
    provider: &'static str,
    clock: SharedClock,
    /// The pauses since the last success, and why the latest was made.
    latest: Mutex<Option<(Backoff, String)>>,
}

impl PollPause {
    pub(super) fn new(provider: &'static str, clock: SharedClock) -> Self {
        Self { provider, clock, latest: Mutex::new(None) }
    }

    /// `todo` says what an administrator has to change, if waiting does not help.
    pub(super) async fn after_failure(&self, reason: &str, todo: Option<&str>) {
        let pause = {
            let mut latest = self.latest.lock();
            if latest.as_ref().is_none_or(|(_, known)| known != reason) {
                let todo = todo.unwrap_or("nothing: it is tried again");
                tracing::warn!(provider = self.provider, reason, todo, "cannot ask for answers");
            }
            let mut backoff =
                latest.as_ref().map_or(Backoff::new(PAUSE_MIN, PAUSE_MAX), |(backoff, _)| *backoff);
            let pause = backoff.next_limit();
            *latest = Some((backoff, reason.to_owned()));
            pause
        };
        self.clock.sleep(pause).await;
    }

    pub(super) fn succeeded(&self) {
        if self.latest.lock().take().is_some() {
            tracing::info!(provider = self.provider, "answers arrive again");
        }
    }
}

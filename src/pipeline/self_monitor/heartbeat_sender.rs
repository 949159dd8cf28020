//! Sends the heartbeat as long as the server is able to page, so that an external monitor notices when paging stops
//! working.

use std::time::Duration;

use pd_base::clock::{SharedClock, within};
use pd_base::ids::SharedIds;

use super::MonitorHost;
use crate::pacer::Reporter;

const TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct HeartbeatSender {
    /// Heartbeat interval. Jitter shortens it by up to 10%.
    pub every: Duration,
}

impl HeartbeatSender {
    /// Sends heartbeats indefinitely. A heartbeat that fails or is skipped is not retried.
    pub(super) async fn run(
        self,
        host: &dyn MonitorHost,
        clock: &SharedClock,
        ids: &SharedIds,
        reporter: &Reporter,
    ) {
        let mut pause = ids.jitter(self.every);
        loop {
            let next = clock.now().plus(pause);
            reporter.modify(|status| (status.every, status.next_round_at) = (self.every, Some(next)));
            clock.sleep(pause).await;
            pause = self.every - ids.jitter(self.every / 10);
            reporter.modify(|status| status.next_round_at = None);
            let withheld = host.health().not_ready.map(|reason| format!("withheld: {reason}"));
            if withheld.is_some() {
                reporter.modify(|status| status.waits_for = withheld);
                continue;
            }
            let began = clock.monotonic();
            let sent = within(&**clock, TIMEOUT, host.send_heartbeat()).await;
            let failure =
                sent.unwrap_or_else(|| Err(format!("no response within {} s", TIMEOUT.as_secs()))).err();
            let took = clock.monotonic().saturating_sub(began);
            let now = clock.now();
            reporter.modify(|status| {
                status.steps += 1;
                status.round_steps = 1;
                status.rounds += u64::from(failure.is_none());
                status.stepped_at = Some(now);
                status.step_took = took;
                status.waits_for = None;
                status.failure = failure;
            });
        }
    }
}

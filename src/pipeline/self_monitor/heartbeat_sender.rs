//! Sends the heartbeat. An external monitor misses it when work is overdue, nothing can be stored, or the process is
//! dead.

use std::time::Duration;

use pd_base::clock::{SharedClock, within};
use pd_base::ids::SharedIds;

use super::MonitorHost;
use super::rules::HealthSample;
use crate::pacer::Reporter;

const TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct HeartbeatSender {
    /// Interval, before jitter: up to a tenth less.
    pub every: Duration,
    /// No heartbeat is sent while work is older than this.
    pub overdue_after: Duration,
}

impl HeartbeatSender {
    /// Why no heartbeat may be sent at present; `None`: it may.
    pub(crate) fn withheld_reason(&self, seen: &HealthSample) -> Option<String> {
        if let Some(reason) = &seen.failing {
            return Some(format!("withheld: nothing can be stored: {reason}"));
        }
        let late = seen.stages.iter().find(|(_, age)| *age >= self.overdue_after)?;
        Some(format!("withheld: the stage {} is {} s behind", late.0, late.1.as_secs()))
    }

    /// Runs for ever. Withheld and failed heartbeats are not made up for.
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
            let withheld = self.withheld_reason(&host.health());
            if withheld.is_some() {
                reporter.modify(|status| status.waits_for = withheld);
                continue;
            }
            let began = clock.monotonic();
            let sent = within(&**clock, TIMEOUT, host.send_heartbeat()).await;
            let failure =
                sent.unwrap_or_else(|| Err(format!("no answer within {} s", TIMEOUT.as_secs()))).err();
            let (took, now) = (clock.monotonic().saturating_sub(began), clock.now());
            reporter.modify(|status| {
                status.steps += 1;
                status.round_steps = 1;
                status.rounds += u64::from(failure.is_none());
                (status.stepped_at, status.step_took) = (Some(now), took);
                (status.waits_for, status.failure) = (None, failure);
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_is_withheld_when_work_is_late_or_nothing_can_be_stored() {
        let beat = HeartbeatSender { every: Duration::from_secs(60), overdue_after: Duration::from_secs(60) };
        let seen = |incidents, failing: Option<&str>| HealthSample {
            stages: vec![("incidents", Duration::from_secs(incidents)), ("notify", Duration::ZERO)],
            failing: failing.map(str::to_owned),
            ..HealthSample::default()
        };
        for (seen, withheld) in [
            (seen(0, None), None),
            (seen(59, None), None),
            (seen(60, None), Some("withheld: the stage incidents is 60 s behind")),
            (seen(0, Some("read-only")), Some("withheld: nothing can be stored: read-only")),
        ] {
            assert_eq!(beat.withheld_reason(&seen).as_deref(), withheld);
        }
    }
}

//! Tracks what happened to a drill's canaries. This module is pure: callers pass in monotonic times.

use std::collections::BTreeMap;
use std::time::Duration;

use pd_domain::id::IncidentNumber;
use pd_wire::rest::drill::{CanarySummary, Percentiles};

use super::CanaryStatus;
use super::rules::{CanaryProgress, LATE};

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, strum::Display)]
#[strum(serialize_all = "lowercase")]
pub(crate) enum Phase {
    Before,
    During,
    After,
}

/// The canaries of a drill, keyed by their number.
#[derive(Clone, PartialEq, Debug, Default)]
pub(crate) struct CanaryResults {
    canaries: BTreeMap<u64, Canary>,
    rejected_in_a_row: u64,
}

#[derive(Clone, PartialEq, Debug)]
struct Canary {
    phase: Phase,
    sent_at: Duration,
    response: Response,
    incident: Option<IncidentNumber>,
    reached_at: Option<Duration>,
    repeated: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Response {
    None,
    Accepted(Duration),
    Rejected,
}

impl Canary {
    fn accepted_at(&self) -> Option<Duration> {
        match self.response {
            Response::Accepted(at) => Some(at),
            Response::None | Response::Rejected => None,
        }
    }

    /// Returns the time from acceptance to delivery, or to `now` if the canary has not been delivered.
    fn waited(&self, now: Duration) -> Option<Duration> {
        Some(self.reached_at.unwrap_or(now).saturating_sub(self.accepted_at()?))
    }

    fn is_waiting(&self) -> bool {
        self.accepted_at().is_some() && self.reached_at.is_none()
    }
}

impl CanaryResults {
    /// Adds a canary that is being sent, and returns its number.
    pub(crate) fn record_sent(&mut self, phase: Phase, now: Duration) -> u64 {
        let n = self.canaries.len() as u64 + 1;
        let canary = Canary {
            phase,
            sent_at: now,
            response: Response::None,
            incident: None,
            reached_at: None,
            repeated: 0,
        };
        self.canaries.insert(n, canary);
        n
    }

    pub(crate) fn record_response(&mut self, n: u64, accepted: bool, now: Duration) {
        let Some(canary) = self.canaries.get_mut(&n) else { return };
        canary.response = if accepted { Response::Accepted(now) } else { Response::Rejected };
        self.rejected_in_a_row = if accepted { 0 } else { self.rejected_in_a_row + 1 };
    }

    /// Updates all canaries, and returns those that were delivered since the last call.
    pub(crate) fn update(
        &mut self,
        now: Duration,
        status: impl Fn(u64, Option<IncidentNumber>) -> CanaryStatus,
    ) -> Vec<u64> {
        let mut reached = Vec::new();
        for (n, canary) in &mut self.canaries {
            // Check every canary, because one that was rejected or has no response yet may still have been stored.
            let seen = status(*n, canary.incident);
            canary.incident = canary.incident.or(seen.incident);
            canary.repeated = canary.repeated.max(seen.repeated);
            if seen.delivered > 0 && canary.reached_at.is_none() {
                canary.reached_at = Some(now);
                reached.push(*n);
            }
        }
        reached
    }

    /// Whether every canary has a response, and every accepted canary has been delivered.
    pub(crate) fn is_settled(&self) -> bool {
        self.canaries.values().all(|canary| canary.response != Response::None && !canary.is_waiting())
    }

    /// Returns the number of accepted canaries that have not been delivered.
    pub(crate) fn waiting(&self) -> usize {
        self.canaries.values().filter(|canary| canary.is_waiting()).count()
    }

    pub(crate) fn progress(&self, now: Duration) -> CanaryProgress {
        let waiting = self.canaries.values().filter(|canary| canary.is_waiting());
        CanaryProgress {
            waiting: waiting.filter_map(|canary| canary.waited(now)).max().unwrap_or_default(),
            rejected_in_a_row: self.rejected_in_a_row,
        }
    }

    /// Summarizes a phase. Once the drill is `over`, undelivered canaries count as lost.
    pub(crate) fn summary(&self, phase: Phase, now: Duration, over: bool) -> CanarySummary {
        let in_phase: Vec<_> = self.canaries.values().filter(|canary| canary.phase == phase).collect();
        let count =
            |test: &dyn Fn(&Canary) -> bool| in_phase.iter().filter(|canary| test(canary)).count() as u64;
        let lost = |canary: &Canary| over && canary.is_waiting();
        let late = |canary: &Canary| !lost(canary) && canary.waited(now).is_some_and(|waited| waited > LATE);
        let accept_latencies =
            in_phase.iter().filter_map(|canary| Some(canary.accepted_at()?.saturating_sub(canary.sent_at)));
        // A page can be delivered before the intake's response arrives, in which case its latency counts as zero.
        let page_latencies = in_phase
            .iter()
            .filter_map(|canary| Some(canary.reached_at?.saturating_sub(canary.accepted_at()?)));
        CanarySummary {
            sent: in_phase.len() as u64,
            accepted: count(&|canary| canary.accepted_at().is_some()),
            refused: count(&|canary| {
                canary.response == Response::Rejected || (over && canary.response == Response::None)
            }),
            reached: count(&|canary| canary.accepted_at().is_some() && canary.reached_at.is_some()),
            late: count(&late),
            lost: count(&lost),
            repeated: in_phase.iter().map(|canary| canary.repeated).sum(),
            accept_seconds: percentiles(accept_latencies.collect()),
            page_seconds: percentiles(page_latencies.collect()),
        }
    }
}

fn percentiles(mut times: Vec<Duration>) -> Option<Percentiles> {
    times.sort_unstable();
    let at = |percent: usize| times.get((times.len() * percent).div_ceil(100).saturating_sub(1));
    let millis = |time: &Duration| (time.as_secs_f64() * 1000.0).round() / 1000.0;
    Some(Percentiles { median: millis(at(50)?), p99: millis(at(99)?), max: millis(times.last()?) })
}

/// Checks the canary summaries of a drill's phases. If the drill failed, returns an error with the reason.
pub(crate) fn check_results(phases: &[&CanarySummary]) -> Result<(), String> {
    let sum = |count: fn(&CanarySummary) -> u64| phases.iter().map(|canaries| count(canaries)).sum::<u64>();
    let counts = [
        (sum(|phase| phase.lost), "lost"),
        (sum(|phase| phase.late), "late"),
        (sum(|phase| phase.repeated), "repeated"),
    ];
    let bad: Vec<_> = counts.iter().filter(|(n, _)| *n > 0).map(|(n, what)| format!("{n} {what}")).collect();
    if sum(|phase| phase.accepted) == 0 {
        return Err("no canary events were accepted".to_owned());
    }
    if bad.is_empty() { Ok(()) } else { Err(format!("canaries: {}", bad.join(", "))) }
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]

    use super::*;

    fn secs(secs: u64) -> Duration {
        Duration::from_secs(secs)
    }

    /// Returns the status of a canary that was delivered `messages` times. Every delivery after the first is a
    /// duplicate.
    fn delivered(messages: u64) -> CanaryStatus {
        CanaryStatus {
            incident: Some(IncidentNumber::new(7)),
            delivered: messages,
            repeated: messages.saturating_sub(1),
        }
    }

    #[test]
    fn canary_is_counted_in_the_phase_in_which_it_was_sent() {
        let mut results = CanaryResults::default();
        let [on_time, late, lost, rejected, silent, twice] =
            [1, 2, 3, 4, 5, 6].map(|at| results.record_sent(Phase::During, secs(at)));
        for n in [on_time, late, lost, twice] {
            results.record_response(n, true, secs(10));
        }
        results.record_response(rejected, false, secs(10));
        assert_eq!(results.progress(secs(15)), CanaryProgress { waiting: secs(5), rejected_in_a_row: 1 });
        assert_eq!(results.waiting(), 4);
        let seen = |n, _| match n {
            _ if n == on_time => delivered(1),
            _ if n == twice => delivered(2),
            _ => CanaryStatus::default(),
        };
        assert_eq!(results.update(secs(12), seen), [on_time, twice]);
        assert_eq!(
            results.update(secs(13), seen),
            Vec::<u64>::new(),
            "each delivery should be reported only once"
        );
        assert_eq!(
            results.update(secs(400), |n, _| if n == late { delivered(1) } else { CanaryStatus::default() }),
            [late]
        );
        assert!(!results.is_settled(), "results should not be settled while canary {silent} has no outcome");
        let running = results.summary(Phase::During, secs(400), false);
        assert_eq!((running.lost, running.late, running.refused), (0, 2, 1));
        let over = results.summary(Phase::During, secs(400), true);
        assert_eq!((over.sent, over.accepted, over.reached, over.refused), (6, 4, 3, 2));
        assert_eq!((over.lost, over.late, over.repeated), (1, 1, 1));
        let page = over.page_seconds.unwrap();
        assert_eq!((page.median, page.max), (2.0, 390.0));
        let accept = over.accept_seconds.unwrap();
        assert_eq!((accept.median, accept.max), (7.0, 9.0));
        assert_eq!(results.summary(Phase::Before, secs(400), true), CanarySummary::default());
        assert_eq!(check_results(&[&over]), Err("canaries: 1 lost, 1 late, 1 repeated".to_owned()));
    }

    #[test]
    fn canary_incident_number_is_kept_between_updates() {
        let mut results = CanaryResults::default();
        let n = results.record_sent(Phase::Before, secs(0));
        results.record_response(n, true, secs(1));
        results.update(secs(1), |_, _| CanaryStatus {
            incident: Some(IncidentNumber::new(3)),
            ..CanaryStatus::default()
        });
        results.update(secs(2), |_, number| {
            assert_eq!(number, Some(IncidentNumber::new(3)));
            delivered(1)
        });
        assert!(results.is_settled());
        assert_eq!(check_results(&[&results.summary(Phase::Before, secs(2), true)]), Ok(()));
    }

    #[test]
    fn accepted_canary_resets_count_of_consecutive_rejections() {
        let mut results = CanaryResults::default();
        for accepted in [false, false, true, false] {
            let n = results.record_sent(Phase::During, secs(0));
            results.record_response(n, accepted, secs(0));
        }
        assert_eq!(results.progress(secs(0)).rejected_in_a_row, 1);
    }

    #[test]
    fn drill_fails_if_no_canary_is_accepted() {
        let mut results = CanaryResults::default();
        let n = results.record_sent(Phase::During, secs(0));
        results.record_response(n, false, secs(0));
        let summary = results.summary(Phase::During, secs(9), true);
        assert!(check_results(&[&summary]).unwrap_err().contains("no canary events were accepted"));
    }
}

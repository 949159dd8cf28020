//! What happened to the canaries. Pure: monotonic times are passed in.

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

/// The canaries of a drill, by their number.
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

    /// Time from acceptance to delivery, or until now.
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
            // A refused canary may be stored all the same, and so may one that was not answered yet.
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

    /// Whether every canary was answered, and every one that was accepted has reached the contact.
    pub(crate) fn is_settled(&self) -> bool {
        self.canaries.values().all(|canary| canary.response != Response::None && !canary.is_waiting())
    }

    /// Number of accepted canaries that have reached nobody.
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

    /// Summary of a phase. Once the drill is `over`, canaries that reached nobody are lost.
    pub(crate) fn summary(&self, phase: Phase, now: Duration, over: bool) -> CanarySummary {
        let of_phase: Vec<_> = self.canaries.values().filter(|canary| canary.phase == phase).collect();
        let count = |test: &dyn Fn(&Canary) -> bool| of_phase.iter().filter(|it| test(it)).count() as u64;
        let lost = |canary: &Canary| over && canary.is_waiting();
        let late = |canary: &Canary| !lost(canary) && canary.waited(now).is_some_and(|waited| waited > LATE);
        let accepting = of_phase.iter().filter_map(|it| Some(it.accepted_at()?.saturating_sub(it.sent_at)));
        // A message may be sent before the event's sender gets an answer.
        let paging = of_phase.iter().filter_map(|it| Some(it.reached_at?.saturating_sub(it.accepted_at()?)));
        CanarySummary {
            sent: of_phase.len() as u64,
            accepted: count(&|it| it.accepted_at().is_some()),
            refused: count(&|it| {
                it.response == Response::Rejected || (over && it.response == Response::None)
            }),
            reached: count(&|it| it.accepted_at().is_some() && it.reached_at.is_some()),
            late: count(&late),
            lost: count(&lost),
            repeated: of_phase.iter().map(|it| it.repeated).sum(),
            accept_seconds: percentiles(accepting.collect()),
            page_seconds: percentiles(paging.collect()),
        }
    }
}

fn percentiles(mut times: Vec<Duration>) -> Option<Percentiles> {
    times.sort_unstable();
    let at = |hundredths: usize| times.get((times.len() * hundredths).div_ceil(100).saturating_sub(1));
    let millis = |time: &Duration| (time.as_secs_f64() * 1000.0).round() / 1000.0;
    Some(Percentiles { median: millis(at(50)?), p99: millis(at(99)?), max: millis(times.last()?) })
}

/// Why the drill failed, by the canaries of its phases.
pub(crate) fn check_results(phases: &[&CanarySummary]) -> Result<(), String> {
    let sum = |count: fn(&CanarySummary) -> u64| phases.iter().map(|canaries| count(canaries)).sum::<u64>();
    let counts =
        [(sum(|it| it.lost), "lost"), (sum(|it| it.late), "late"), (sum(|it| it.repeated), "repeated")];
    let bad: Vec<_> = counts.iter().filter(|(n, _)| *n > 0).map(|(n, what)| format!("{n} {what}")).collect();
    if sum(|it| it.accepted) == 0 {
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

    /// Delivered once, as this many messages.
    fn delivered(taken: u64) -> CanaryStatus {
        CanaryStatus {
            incident: Some(IncidentNumber::new(7)),
            delivered: taken,
            repeated: taken.saturating_sub(1),
        }
    }

    #[test]
    fn each_canary_counts_where_it_was_sent() {
        let mut results = CanaryResults::default();
        let [well, late, lost, rejected, silent, twice] =
            [1, 2, 3, 4, 5, 6].map(|at| results.record_sent(Phase::During, secs(at)));
        for n in [well, late, lost, twice] {
            results.record_response(n, true, secs(10));
        }
        results.record_response(rejected, false, secs(10));
        assert_eq!(results.progress(secs(15)), CanaryProgress { waiting: secs(5), rejected_in_a_row: 1 });
        assert_eq!(results.waiting(), 4);
        let seen = |n, _| match n {
            _ if n == well => delivered(1),
            _ if n == twice => delivered(2),
            _ => CanaryStatus::default(),
        };
        assert_eq!(results.update(secs(12), seen), [well, twice]);
        assert_eq!(results.update(secs(13), seen), Vec::<u64>::new(), "once each");
        assert_eq!(
            results.update(secs(400), |n, _| if n == late { delivered(1) } else { CanaryStatus::default() }),
            [late]
        );
        assert!(!results.is_settled(), "{silent} has no answer");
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
    fn the_incident_of_a_canary_is_remembered() {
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
    fn refusals_in_a_row_end_with_a_success() {
        let mut results = CanaryResults::default();
        for accepted in [false, false, true, false] {
            let n = results.record_sent(Phase::During, secs(0));
            results.record_response(n, accepted, secs(0));
        }
        assert_eq!(results.progress(secs(0)).rejected_in_a_row, 1);
    }

    #[test]
    fn a_door_that_takes_nothing_proves_nothing() {
        let mut results = CanaryResults::default();
        let n = results.record_sent(Phase::During, secs(0));
        results.record_response(n, false, secs(0));
        let figures = results.summary(Phase::During, secs(9), true);
        assert!(check_results(&[&figures]).unwrap_err().contains("no canary events were accepted"));
    }
}

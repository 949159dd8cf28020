//! Detects wall clock steps by comparing against the monotonic clock. Journal timestamps cannot reveal the size of
//! a step, because an idle system appends nothing.

use std::time::Duration;

use pd_base::clock::Clock;
use pd_base::time::Timestamp;
use pd_domain::notification::limits::CLOCK_SKEW_MAX;
use pd_domain::system::clock_step::ClockStep;

/// Maximum time allowed for reading both clocks. If it takes longer, the process was interrupted between the two
/// reads. Such a reading would look like a clock step, so it is discarded.
const READING_MAX: Duration = Duration::from_millis(100);

#[derive(Default)]
pub(super) struct ClockWatch {
    previous: Option<Reading>,
    latest_forward_step: Option<ForwardStep>,
}

#[derive(Clone, Copy)]
struct Reading {
    wall: Timestamp,
    monotonic: Duration,
}

#[derive(Clone, Copy)]
struct ForwardStep {
    from: Timestamp,
    by: Duration,
}

impl ClockWatch {
    /// Resumes from the last time seen by an earlier process. The time between the two processes is unknown and
    /// counts as zero, so a backward step is underestimated by that amount.
    pub(super) fn resume(last_seen: Timestamp, clock: &dyn Clock) -> Self {
        let previous = Reading { wall: last_seen, monotonic: clock.monotonic() };
        Self { previous: Some(previous), latest_forward_step: None }
    }

    /// Returns the backward step since the previous call, if there was one.
    pub(super) fn check(&mut self, clock: &dyn Clock) -> Option<ClockStep> {
        let monotonic = clock.monotonic();
        let wall = clock.now();
        if clock.monotonic().saturating_sub(monotonic) > READING_MAX {
            return None;
        }
        self.compare(Reading { wall, monotonic })
    }

    fn compare(&mut self, reading: Reading) -> Option<ClockStep> {
        let previous = self.previous.replace(reading)?;
        let expected = previous.wall.plus(reading.monotonic.saturating_sub(previous.monotonic));
        let forward_by = reading.wall.since(expected);
        if forward_by > CLOCK_SKEW_MAX {
            self.latest_forward_step = Some(ForwardStep { from: previous.wall, by: forward_by });
        }
        let back_by = expected.since(reading.wall);
        if back_by <= CLOCK_SKEW_MAX {
            return None;
        }
        // This step undoes the latest forward step only if the two are about the same size. Otherwise the forward
        // step was not a clock error, and had another cause, such as a suspended machine.
        let undone = self.latest_forward_step.take().filter(|step| step.by.abs_diff(back_by) <= back_by / 10);
        Some(ClockStep { back_by, correct_until: undone.map_or(Timestamp::EPOCH, |step| step.from) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Feeds readings to a watch as pairs of wall clock and monotonic seconds. Returns the size and `correct_until`
    /// of the step detected at the last reading.
    fn last_step(readings: &[(i64, u64)]) -> Option<(u64, i64)> {
        let mut watch = ClockWatch::default();
        let mut step = None;
        for &(wall, monotonic) in readings {
            let wall = Timestamp::from_millis(wall * 1000);
            step = watch.compare(Reading { wall, monotonic: Duration::from_secs(monotonic) });
        }
        step.map(|step| (step.back_by.as_secs(), step.correct_until.as_millis() / 1000))
    }

    #[test]
    fn only_backward_clock_steps_are_reported() {
        assert_eq!(last_step(&[(1000, 0), (1060, 60)]), None);
        assert_eq!(
            last_step(&[(1000, 0), (1058, 60)]),
            None,
            "drift within the tolerated skew should not count as a clock step"
        );
        assert_eq!(last_step(&[(1000, 0), (2000, 1)]), None);
        assert_eq!(last_step(&[(1000, 0), (1030, 60)]), Some((30, 0)));
        assert_eq!(last_step(&[(1000, 0), (701, 1)]), Some((300, 0)));
        assert_eq!(last_step(&[(1000, 0), (701, 1), (702, 2)]), None);
    }

    #[test]
    fn last_correct_time_is_reported_when_forward_jump_is_undone() {
        assert_eq!(last_step(&[(1000, 0), (1301, 1), (1050, 50)]), Some((300, 1000)));
        assert_eq!(
            last_step(&[(1000, 0), (9001, 1), (8750, 50)]),
            Some((300, 0)),
            "no last correct time should be reported after a suspend"
        );
    }
}

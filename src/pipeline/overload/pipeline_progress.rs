//! How far two stages have processed what a door has stored, where the second consumes what the first appends.

use std::collections::VecDeque;

/// The positions of the stages, as one process sees them at one moment.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct StageProgress {
    /// The incidents stage has consumed every entry of the door's journal below this one.
    pub intake: u64,
    /// The next entry of the incidents stage: everything that came of those entries is below.
    pub incidents: u64,
    /// The notify stage has consumed every entry of the incidents stage's journal below this one. Not newer than the
    /// other two.
    pub notify: u64,
}

/// Maximum number of remembered positions.
const MARKS: usize = 1024;

/// Remembers the positions of the first stage until the second has reached them.
#[derive(Clone, Debug, Default)]
pub struct PipelineProgress {
    /// In ascending order.
    marks: VecDeque<(u64, u64)>,
    passed: u64,
}

impl PipelineProgress {
    /// Both stages have processed every entry of the door's journal below this one.
    pub fn passed(&mut self, at: StageProgress) -> u64 {
        if at.intake > self.marks.back().map_or(self.passed, |(_, intake)| *intake) {
            if self.marks.len() >= MARKS {
                // The second stage has made no progress for long: larger steps are enough.
                self.marks.pop_back();
            }
            self.marks.push_back((at.incidents, at.intake));
        }
        while let Some((_, intake)) = self.marks.front().filter(|(incidents, _)| *incidents <= at.notify) {
            self.passed = *intake;
            self.marks.pop_front();
        }
        self.passed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_the_second_stage_has_not_seen_is_not_done() {
        let mut relay = PipelineProgress::default();
        for (name, (intake, incidents, notify), passed) in [
            ("nothing", (0, 5, 5), 0),
            ("the first stage has taken it", (3, 7, 5), 0),
            ("and more", (6, 9, 6), 0),
            ("the second has come to the first mark", (6, 9, 7), 3),
            ("and between the marks", (6, 10, 8), 3),
            ("and past both", (6, 11, 11), 6),
            ("both at once", (9, 14, 14), 9),
        ] {
            assert_eq!(relay.passed(StageProgress { intake, incidents, notify }), passed, "{name}");
        }
    }

    #[test]
    fn what_is_remembered_is_bounded_and_nothing_is_said_too_early() {
        let mut relay = PipelineProgress::default();
        for n in 1..10_000 {
            assert_eq!(relay.passed(StageProgress { intake: n, incidents: 2 * n, notify: 0 }), 0);
        }
        assert!(relay.marks.len() <= MARKS);
        let (mut at, last) = (StageProgress { intake: 9_999, incidents: 19_998, notify: 0 }, 19_998);
        for notify in 0..last {
            at.notify = notify;
            assert!(relay.passed(at) * 2 <= notify, "{notify}");
        }
        at.notify = last;
        assert_eq!(relay.passed(at), 9_999);
    }
}

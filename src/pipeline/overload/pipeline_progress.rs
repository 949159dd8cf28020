//! Tracks how far an intake's entries have progressed through the two stages. The second stage consumes the entries
//! that the first one appends.

use std::collections::VecDeque;

/// A snapshot of the stages' positions, as seen by one process.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct StageProgress {
    /// The incidents stage has consumed every entry in the intake journal before this position.
    pub intake: u64,
    /// The next position in the incidents journal. All facts that resulted from the consumed intake entries are
    /// stored before this position.
    pub incidents: u64,
    /// The notify stage has consumed every entry in the incidents journal before this position. This field must not
    /// be read later than `intake` and `incidents`.
    pub notify: u64,
}

/// Maximum number of remembered positions.
const MARKS: usize = 1024;

/// Remembers the first stage's positions until the second stage has reached them.
#[derive(Clone, Debug, Default)]
pub struct PipelineProgress {
    /// Pairs of an incidents journal position and an intake journal position, in ascending order.
    marks: VecDeque<(u64, u64)>,
    passed: u64,
}

impl PipelineProgress {
    /// Returns the position in the intake journal before which both stages have processed every entry.
    pub fn passed(&mut self, at: StageProgress) -> u64 {
        if at.intake > self.marks.back().map_or(self.passed, |(_, intake)| *intake) {
            if self.marks.len() >= MARKS {
                // The second stage has been stalled for a long time, so coarser marks are good enough.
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
    fn entry_is_done_only_after_second_stage_consumes_it() {
        let mut progress = PipelineProgress::default();
        for (name, (intake, incidents, notify), passed) in [
            ("no entries are done before any are consumed", (0, 5, 5), 0),
            ("entries consumed only by the incidents stage are not done", (3, 7, 5), 0),
            ("no entries are done while the notify stage is before the first mark", (6, 9, 6), 0),
            ("the first entries are done when the notify stage reaches their mark", (6, 9, 7), 3),
            ("no more entries are done while the notify stage is between marks", (6, 10, 8), 3),
            ("all entries are done when the notify stage passes both marks", (6, 11, 11), 6),
            ("entries consumed by both stages in one update are done", (9, 14, 14), 9),
        ] {
            assert_eq!(progress.passed(StageProgress { intake, incidents, notify }), passed, "{name}");
        }
    }

    #[test]
    fn progress_is_never_overstated_when_marks_are_capped() {
        let mut progress = PipelineProgress::default();
        for n in 1..10_000 {
            assert_eq!(progress.passed(StageProgress { intake: n, incidents: 2 * n, notify: 0 }), 0);
        }
        assert!(progress.marks.len() <= MARKS);
        let mut at = StageProgress { intake: 9_999, incidents: 19_998, notify: 0 };
        let last = 19_998;
        for notify in 0..last {
            at.notify = notify;
            assert!(progress.passed(at) * 2 <= notify, "{notify}");
        }
        at.notify = last;
        assert_eq!(progress.passed(at), 9_999);
    }
}

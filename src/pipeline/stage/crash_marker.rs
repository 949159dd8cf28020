//! Uses a file on local disk to record which inputs are being decided. If the process crashes while deciding, the
//! file shows at the next startup which inputs are suspect.
//!
//! The marker is not synced, because it only needs to survive a process crash, not a machine crash.

use std::fmt::Debug;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use pd_store::journal::{JournalName, Seq};
use serde::{Deserialize, Serialize};

use super::InputPosition;

/// What the previous process was deciding when it crashed.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub enum Suspects {
    /// The process was not deciding anything.
    #[default]
    None,
    /// The culprit may be any input in a batch, so inputs up to these positions are decided one at a time.
    Batch(Vec<InputPosition>),
    /// Two consecutive processes died while deciding only this input. One crash is not enough evidence, because
    /// deciding suspects one by one can take a long time, and the process may be killed for an unrelated reason
    /// during that time.
    Single(InputPosition),
}

pub trait CrashMarker: Debug + Send + 'static {
    /// Records that these inputs are being decided. `positions` holds the last position in each source.
    fn begin(&mut self, positions: &[InputPosition], alone: bool);
    fn end(&mut self);
    fn suspects(&self) -> Suspects;
}

/// A no-op marker, for processes whose crashes are simulated.
#[derive(Debug, Default)]
pub struct NoCrashMarker;

impl CrashMarker for NoCrashMarker {
    fn begin(&mut self, _: &[InputPosition], _: bool) {}
    fn end(&mut self) {}
    fn suspects(&self) -> Suspects {
        Suspects::None
    }
}

/// A marker stored in a fixed-size file.
#[derive(Debug)]
pub struct FileCrashMarker {
    file: File,
    suspects: Suspects,
    /// The input that the previous process was deciding alone when it died.
    died_on: Option<InputPosition>,
}

/// Maximum size of the marker, enough for a hundred sources. A longer marker is truncated to fit, and its inputs
/// are still decided one at a time.
const MARKER_BYTES: usize = 16 * 1024;

#[derive(Default, Serialize, Deserialize)]
struct MarkerContent {
    alone: bool,
    /// Whether the previous process died on the same single input.
    #[serde(default)]
    again: bool,
    #[serde(rename = "places")]
    positions: Vec<(JournalName, Seq, u32)>,
}

impl FileCrashMarker {
    /// Opens or creates the marker, and reads what the previous process left there.
    pub fn open(path: &Path) -> io::Result<Self> {
        let file = File::options().create(true).truncate(false).read(true).write(true).open(path)?;
        let mut bytes = vec![0; MARKER_BYTES];
        let read = file.read_at(&mut bytes, 0)?;
        let line = bytes[..read].split(|byte| *byte == b'\n').next().unwrap_or_default();
        let written: MarkerContent = serde_json::from_slice(line).unwrap_or_default();
        let positions = written.positions.into_iter();
        let positions: Vec<_> =
            positions.map(|(journal, seq, index)| InputPosition { journal, seq, index }).collect();
        let died_on = match &positions[..] {
            [position] if written.alone => Some(position.clone()),
            _ => None,
        };
        let suspects = match &died_on {
            Some(position) if written.again => Suspects::Single(position.clone()),
            _ if positions.is_empty() => Suspects::None,
            _ => Suspects::Batch(positions),
        };
        let marker = Self { file, suspects, died_on };
        marker.write(b"\n");
        Ok(marker)
    }

    fn write(&self, line: &[u8]) {
        // Not fatal: a missing marker only means that no inputs are treated as suspect after a crash.
        if let Err(error) = self.file.write_at(line, 0) {
            tracing::debug!(%error, "cannot write the crash marker");
        }
    }
}

impl CrashMarker for FileCrashMarker {
    fn begin(&mut self, positions: &[InputPosition], alone: bool) {
        let again = alone && positions == self.died_on.as_slice();
        let mut positions: Vec<_> = positions.iter().map(|p| (p.journal.clone(), p.seq, p.index)).collect();
        loop {
            let written = MarkerContent { alone, again, positions };
            let mut line = serde_json::to_vec(&written).expect("names and numbers");
            line.push(b'\n');
            if line.len() <= MARKER_BYTES {
                return self.write(&line);
            }
            positions = written.positions;
            positions.truncate(positions.len() / 2);
        }
    }

    fn end(&mut self) {
        self.write(b"\n");
    }

    fn suspects(&self) -> Suspects {
        self.suspects.clone()
    }
}

/// Returns the last position in each source.
pub(super) fn last_positions(positions: &[InputPosition]) -> Vec<InputPosition> {
    let mut last: Vec<InputPosition> = Vec::new();
    for position in positions.iter().rev() {
        if !last.iter().any(|other| other.journal == position.journal) {
            last.push(position.clone());
        }
    }
    last
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test")]
mod tests {
    use super::*;

    #[test]
    fn marker_identifies_suspect_inputs_after_crash() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("deciding");
        let position = |seq| InputPosition { journal: JournalName::notify(), seq: Seq(seq), index: 3 };

        let mut marker = FileCrashMarker::open(&path).unwrap();
        assert_eq!(marker.suspects(), Suspects::None);
        marker.begin(&[position(1), position(2)], false);

        let mut marker = FileCrashMarker::open(&path).unwrap();
        assert_eq!(marker.suspects(), Suspects::Batch(vec![position(1), position(2)]));
        marker.begin(&[position(1)], true);

        let mut marker = FileCrashMarker::open(&path).unwrap();
        assert_eq!(
            marker.suspects(),
            Suspects::Batch(vec![position(1)]),
            "one crash on a single input should leave it only a suspect"
        );
        marker.begin(&[position(2)], true);

        let mut marker = FileCrashMarker::open(&path).unwrap();
        assert_eq!(
            marker.suspects(),
            Suspects::Batch(vec![position(2)]),
            "a crash on a different input should make that input the suspect"
        );
        marker.begin(&[position(2)], true);

        let mut marker = FileCrashMarker::open(&path).unwrap();
        assert_eq!(marker.suspects(), Suspects::Single(position(2)));
        marker.begin(&[position(2)], true);
        marker.end();
        assert_eq!(FileCrashMarker::open(&path).unwrap().suspects(), Suspects::None);
    }
}

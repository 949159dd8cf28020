//! A marker on the local disk of the inputs that are being decided, so that a process that crashes while deciding knows
//! at its next start which inputs to be careful with.
//!
//! The marker is not synced: it has to survive a crash of the process, not of the machine.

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
    /// Nothing.
    #[default]
    None,
    /// Some of many inputs: decide one by one up to these positions.
    Batch(Vec<InputPosition>),
    /// This input, on which two processes in a row have died while deciding it alone. Once is not enough: a kill that
    /// has nothing to do with any input is likely to hit one of a long row of suspects.
    Single(InputPosition),
}

pub trait CrashMarker: Debug + Send + 'static {
    /// Records that these inputs are being decided; `places` has the last position in each source.
    fn begin(&mut self, places: &[InputPosition], alone: bool);
    fn end(&mut self);
    fn suspects(&self) -> Suspects;
}

/// For processes whose crashes are simulated.
#[derive(Debug, Default)]
pub struct NoCrashMarker;

impl CrashMarker for NoCrashMarker {
    fn begin(&mut self, _: &[InputPosition], _: bool) {}
    fn end(&mut self) {}
    fn suspects(&self) -> Suspects {
        Suspects::None
    }
}

/// A marker in a file of fixed size.
#[derive(Debug)]
pub struct FileCrashMarker {
    file: File,
    suspects: Suspects,
    /// The input that the previous process was deciding alone when it died.
    died_on: Option<InputPosition>,
}

/// Enough for a hundred sources. A longer marker keeps what fits; its inputs are decided one by one all the same.
const MARKER_BYTES: usize = 16 * 1024;

#[derive(Default, Serialize, Deserialize)]
struct MarkerContent {
    alone: bool,
    /// The previous process has died on the same single input.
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
        let places = written.positions.into_iter();
        let places: Vec<_> =
            places.map(|(journal, seq, index)| InputPosition { journal, seq, index }).collect();
        let died_on = match &places[..] {
            [place] if written.alone => Some(place.clone()),
            _ => None,
        };
        let found = match &died_on {
            Some(place) if written.again => Suspects::Single(place.clone()),
            _ if places.is_empty() => Suspects::None,
            _ => Suspects::Batch(places),
        };
        let mark = Self { file, suspects: found, died_on };
        mark.write(b"\n");
        Ok(mark)
    }

    fn write(&self, line: &[u8]) {
        // Without a marker there is less care after a crash, nothing else.
        if let Err(error) = self.file.write_at(line, 0) {
            tracing::debug!(%error, "cannot write the crash marker");
        }
    }
}

impl CrashMarker for FileCrashMarker {
    fn begin(&mut self, places: &[InputPosition], alone: bool) {
        let again = alone && places == self.died_on.as_slice();
        let mut places: Vec<_> = places.iter().map(|p| (p.journal.clone(), p.seq, p.index)).collect();
        loop {
            let written = MarkerContent { alone, again, positions: places };
            let mut line = serde_json::to_vec(&written).expect("names and numbers");
            line.push(b'\n');
            if line.len() <= MARKER_BYTES {
                return self.write(&line);
            }
            places = written.positions;
            places.truncate(places.len() / 2);
        }
    }

    fn end(&mut self) {
        self.write(b"\n");
    }

    fn suspects(&self) -> Suspects {
        self.suspects.clone()
    }
}

/// The last position in each source.
pub(super) fn last_positions(places: &[InputPosition]) -> Vec<InputPosition> {
    let mut last: Vec<InputPosition> = Vec::new();
    for place in places.iter().rev() {
        if !last.iter().any(|other| other.journal == place.journal) {
            last.push(place.clone());
        }
    }
    last
}

#[cfg(test)]
#[expect(clippy::unwrap_used, reason = "a test")]
mod tests {
    use super::*;

    #[test]
    fn tells_what_was_being_decided() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("deciding");
        let place = |seq| InputPosition { journal: JournalName::notify(), seq: Seq(seq), index: 3 };

        let mut mark = FileCrashMarker::open(&path).unwrap();
        assert_eq!(mark.suspects(), Suspects::None);
        mark.begin(&[place(1), place(2)], false);

        let mut mark = FileCrashMarker::open(&path).unwrap();
        assert_eq!(mark.suspects(), Suspects::Batch(vec![place(1), place(2)]));
        mark.begin(&[place(1)], true);

        let mut mark = FileCrashMarker::open(&path).unwrap();
        assert_eq!(mark.suspects(), Suspects::Batch(vec![place(1)]), "a kill may hit any suspect");
        mark.begin(&[place(2)], true);

        let mut mark = FileCrashMarker::open(&path).unwrap();
        assert_eq!(mark.suspects(), Suspects::Batch(vec![place(2)]), "the kill has hit another input");
        mark.begin(&[place(2)], true);

        let mut mark = FileCrashMarker::open(&path).unwrap();
        assert_eq!(mark.suspects(), Suspects::Single(place(2)));
        mark.begin(&[place(2)], true);
        mark.end();
        assert_eq!(FileCrashMarker::open(&path).unwrap().suspects(), Suspects::None);
    }
}

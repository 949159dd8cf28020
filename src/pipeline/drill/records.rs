//! The file of past drills in the data directory. A drill is recorded before it starts.

use std::io;
use std::path::{Path, PathBuf};

use pd_base::disk;
use pd_wire::rest::drill::Drill;

/// Maximum number of drills to keep. Older ones are deleted.
pub const KEPT: usize = 50;

#[derive(Clone, Debug)]
pub struct Records(PathBuf);

impl Records {
    /// Uses the file at `path`, which does not have to exist yet.
    pub fn at(path: &Path) -> Self {
        Self(path.to_owned())
    }

    /// Reads all drills, oldest first. Returns an empty list if the file does not exist.
    pub fn read(&self) -> io::Result<Vec<Drill>> {
        match std::fs::read(&self.0) {
            Ok(bytes) => serde_json::from_slice(&bytes).map_err(io::Error::other),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
            Err(error) => Err(error),
        }
    }

    /// Replaces the file durably.
    pub fn write(&self, drills: &[Drill]) -> io::Result<()> {
        let text = serde_json::to_vec_pretty(drills).map_err(io::Error::other)?;
        disk::replace(&self.0, &text)
    }
}

/// Adds a drill, or replaces the one with the same ID. Only the latest [`KEPT`] drills are retained.
pub(crate) fn upsert(drills: &mut Vec<Drill>, drill: Drill) {
    match drills.iter_mut().find(|known| known.id == drill.id) {
        Some(known) => *known = drill,
        None => drills.push(drill),
    }
    let excess = drills.len().saturating_sub(KEPT);
    drills.drain(..excess);
}

#[cfg(test)]
mod tests {
    #![expect(clippy::unwrap_used, reason = "tests")]

    use super::*;

    fn drill(n: usize) -> Drill {
        Drill { id: n.to_string(), ..Drill::default() }
    }

    #[test]
    fn round_trip_keeps_only_the_newest_drill_records() {
        let folder = tempfile::tempdir().unwrap();
        let records = Records::at(&folder.path().join("drills.json"));
        assert_eq!(records.read().unwrap(), Vec::new());
        let mut drills = Vec::new();
        for n in 0..KEPT + 3 {
            upsert(&mut drills, drill(n));
        }
        upsert(&mut drills, Drill { verdict: Some("passed".to_owned()), ..drill(10) });
        records.write(&drills).unwrap();
        let read = records.read().unwrap();
        assert_eq!(read, drills);
        assert_eq!((read.len(), read[0].id.as_str()), (KEPT, "3"));
        assert_eq!(read.iter().filter(|drill| drill.verdict.is_some()).count(), 1);
    }

    #[test]
    fn reading_a_corrupt_file_fails() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("drills.json");
        std::fs::write(&path, "[{").unwrap();
        assert!(Records::at(&path).read().is_err());
    }
}

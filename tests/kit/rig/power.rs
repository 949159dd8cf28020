//! Simulates power cuts. A shim records which data was synced, and the directory is then rewritten to contain only
//! what would have survived.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::Write as _;
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

use super::rng::Rng;

/// The sector size. A disk writes one sector at a time, so an interrupted write is torn at a sector boundary.
const SECTOR: usize = 512;

/// Records which writes to a directory have been synced. Create a new tracker each time before starting the process
/// that writes to the directory.
pub struct SyncTracker {
    folder: PathBuf,
    shadow: tempfile::TempDir,
}

/// What happens to data that was written but not synced.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Unsynced {
    Lost,
    /// Each sector and each directory entry is randomly either kept or lost.
    Torn {
        seed: u64,
    },
}

impl SyncTracker {
    /// Creates a tracker for `folder`, which must exist. Files that are already there when the process starts count
    /// as synced.
    pub fn of(folder: &Path) -> Self {
        let shadow = tempfile::Builder::new().prefix("shadow").tempdir_in(folder.parent().unwrap()).unwrap();
        Self { folder: folder.canonicalize().unwrap(), shadow }
    }

    /// Returns the environment variables to set on the tracked process.
    pub fn env(&self) -> [(&'static str, PathBuf); 3] {
        [
            ("LD_PRELOAD", build_shim()),
            ("POWERLOSS_DIR", self.folder.clone()),
            ("POWERLOSS_SHADOW", self.shadow.path().to_owned()),
        ]
    }

    /// Whether a process has loaded the shim. A process that was killed before loading it has written nothing.
    pub fn is_loaded(&self) -> bool {
        self.shadow.path().join("ready").exists()
    }

    /// Rewrites the directory to contain only what would survive a power cut. The process must already have been
    /// killed.
    pub fn cut(self, unsynced: Unsynced) {
        let tree = self.shadow.path().join("tree");
        assert!(self.is_loaded(), "the process did not load the shim");
        let mut after: BTreeMap<PathBuf, Vec<u8>> = list_files(&tree)
            .into_iter()
            .map(|path| (path.clone(), fs::read(tree.join(path)).unwrap()))
            .collect();
        if let Unsynced::Torn { seed } = unsynced {
            self.keep_random_part(&tree, &mut after, &mut Rng::new(seed));
        }
        for entry in fs::read_dir(&self.folder).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() { fs::remove_dir_all(path).unwrap() } else { fs::remove_file(path).unwrap() }
        }
        for (path, bytes) in after {
            let path = self.folder.join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            // The disk image does not record permissions. Key files must be readable only by their owner, so make
            // every file owner-only.
            let mut file = File::options().write(true).create_new(true).mode(0o600).open(path).unwrap();
            file.write_all(&bytes).unwrap();
        }
    }

    /// Adds a random subset of the unsynced changes to `after`.
    fn keep_random_part(&self, tree: &Path, after: &mut BTreeMap<PathBuf, Vec<u8>>, rng: &mut Rng) {
        let data = self.shadow.path().join("data");
        // The latest contents of each durable file, keyed by the inode of the file's synced copy.
        let mut newest = BTreeMap::new();
        let real = list_files(&self.folder);
        for path in &real {
            let inode = fs::metadata(self.folder.join(path)).unwrap().ino();
            if let Ok(image) = fs::metadata(data.join(inode.to_string())) {
                newest.insert(image.ino(), fs::read(self.folder.join(path)).unwrap());
            }
        }
        for (path, bytes) in after.iter_mut() {
            if let Some(newest) = newest.get(&fs::metadata(tree.join(path)).unwrap().ino()) {
                *bytes = mix_sectors(bytes, newest, rng);
            }
        }
        // The file system's journal guarantees that a directory entry is added or removed atomically.
        let removed: Vec<PathBuf> = after.keys().filter(|path| !real.contains(path)).cloned().collect();
        for path in removed {
            if rng.coin() {
                after.remove(&path);
            }
        }
        for path in real {
            if !after.contains_key(&path) && rng.coin() {
                // If the file was renamed, data that was synced under its old name is still intact under the new
                // name.
                let inode = fs::metadata(self.folder.join(&path)).unwrap().ino();
                let synced = fs::read(data.join(inode.to_string())).unwrap_or_default();
                let newest = fs::read(self.folder.join(&path)).unwrap();
                after.insert(path, mix_sectors(&synced, &newest, rng));
            }
        }
    }
}

/// Returns `old` with a random subset of its sectors taken from `new`. The result's length is between the lengths
/// of `old` and `new`.
fn mix_sectors(old: &[u8], new: &[u8], rng: &mut Rng) -> Vec<u8> {
    let low = old.len().min(new.len());
    let high = old.len().max(new.len());
    let size = match rng.below(3) {
        0 => old.len(),
        1 => new.len(),
        _ => low + rng.below((high - low) as u64 + 1) as usize,
    };
    let mut mixed = old.to_vec();
    mixed.resize(size, 0);
    for (at, sector) in new.chunks(SECTOR).enumerate() {
        let from = at * SECTOR;
        let to = (from + sector.len()).min(size);
        if from < to && rng.coin() {
            mixed[from..to].copy_from_slice(&sector[..to - from]);
        }
    }
    mixed
}

/// Lists all regular files under `folder` recursively, with paths relative to it.
pub fn list_files(folder: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    let mut folders = vec![folder.to_owned()];
    while let Some(next) = folders.pop() {
        for entry in fs::read_dir(next).unwrap() {
            let entry = entry.unwrap();
            let kind = entry.file_type().unwrap();
            if kind.is_dir() {
                folders.push(entry.path());
            } else if kind.is_file() {
                found.push(entry.path().strip_prefix(folder).unwrap().to_owned());
            }
        }
    }
    found.sort();
    found
}

/// Compiles the shim once per run.
pub fn build_shim() -> PathBuf {
    static BUILT: OnceLock<PathBuf> = OnceLock::new();
    let flags = ["-shared", "-fPIC", "-fvisibility=hidden", "-pthread"];
    BUILT.get_or_init(|| compile("powerloss.c", "libpowerloss.so", &flags)).clone()
}

/// Compiles `tests/shim/<source>`. The compiler writes to a temporary name that contains the process ID, because
/// other test runs may be compiling the same shim.
pub fn compile(source: &str, result: &str, flags: &[&str]) -> PathBuf {
    let source = crate::in_repository("tests/shim").join(source);
    let executable = std::env::current_exe().unwrap();
    let folder = executable.parent().unwrap();
    let temporary = folder.join(format!("{result}.{}", std::process::id()));
    let path = folder.join(result);
    let output = Command::new(std::env::var_os("CC").unwrap_or_else(|| "cc".into()))
        .args(["-std=gnu23", "-O2", "-Wall", "-Wextra", "-Werror"])
        .args(flags)
        .arg("-o")
        .arg(&temporary)
        .arg(source)
        .output()
        .expect("a C23 compiler, in CC or called cc");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    fs::rename(temporary, &path).unwrap();
    path
}

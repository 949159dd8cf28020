//! Simulates a disk that becomes read-only or fails to sync while the server has files open. A shim injects the
//! fault that a control file specifies.

use std::fs;
use std::path::PathBuf;
use std::sync::OnceLock;

use super::Rig;
use super::power::compile;

/// Injects faults into a server's disk. Dropping this value removes the control file, so stop the server first.
pub struct DiskFaults {
    folder: tempfile::TempDir,
}

impl DiskFaults {
    /// Installs the shim for the data directory of `rig`, which must not be running. The disk starts out healthy.
    pub fn install(rig: &mut Rig) -> Self {
        let faults = Self { folder: tempfile::Builder::new().prefix("pd-switch").tempdir().unwrap() };
        rig.create_data_dir();
        let data = rig.data().to_str().unwrap().to_owned();
        rig.preload(&build_shim());
        rig.set_env("READONLY_DIR", &data);
        rig.set_env("READONLY_CONTROL", faults.control_file().to_str().unwrap());
        faults
    }

    /// Makes all files read-only.
    pub fn read_only(&self) {
        self.set_mode("EROFS");
    }

    /// Makes each sync fail.
    pub fn fail_syncs(&self) {
        self.set_mode("EIO");
    }

    /// Makes the disk work again.
    pub fn recover(&self) {
        fs::remove_file(self.control_file()).unwrap();
    }

    fn set_mode(&self, mode: &str) {
        assert!(self.folder.path().join("control.ready").exists(), "the shim was not loaded");
        // Write and then rename, so that the shim never reads a partial file.
        let temporary = self.folder.path().join("made");
        fs::write(&temporary, mode).unwrap();
        fs::rename(temporary, self.control_file()).unwrap();
    }

    fn control_file(&self) -> PathBuf {
        self.folder.path().join("control")
    }
}

/// Compiles the shim once per run.
fn build_shim() -> PathBuf {
    static BUILT: OnceLock<PathBuf> = OnceLock::new();
    let flags = ["-shared", "-fPIC", "-fvisibility=hidden"];
    BUILT.get_or_init(|| compile("readonly.c", "libreadonly.so", &flags)).clone()
}

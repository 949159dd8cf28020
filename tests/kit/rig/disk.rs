//! A small disk that tests can fill or make read-only. Mounting it needs root.

use std::fs;
use std::path::PathBuf;
use std::process::Command;

pub const SIZE_MIB: usize = 48;

/// A small in-memory file system, unmounted when dropped.
pub struct Disk {
    parent: tempfile::TempDir,
}

impl Disk {
    /// Mounts the disk, which requires root.
    pub fn mount() -> Self {
        let disk = Self { parent: tempfile::Builder::new().prefix("pd-disk").tempdir().unwrap() };
        fs::create_dir(disk.path()).unwrap();
        let output = Command::new("mount")
            .args(["-t", "tmpfs", "-o", &format!("size={SIZE_MIB}m,mode=0700"), "pd-test"])
            .arg(disk.path())
            .output()
            .unwrap();
        assert!(output.status.success(), "cannot mount a tmpfs: {}", String::from_utf8_lossy(&output.stderr));
        disk
    }

    pub fn path(&self) -> PathBuf {
        self.parent.path().join("disk")
    }

    pub fn remount(&self, options: &str) {
        let status =
            Command::new("mount").args(["-o", &format!("remount,{options}")]).arg(self.path()).status();
        assert!(status.unwrap().success(), "remount,{options}");
    }

    /// Writes until the disk is full.
    pub fn fill(&self) {
        let chunk = vec![b'.'; 64 << 10];
        let mut bytes = Vec::new();
        while fs::write(self.ballast(), &bytes).is_ok() {
            bytes.extend_from_slice(&chunk);
        }
    }

    pub fn free_space(&self) {
        fs::remove_file(self.ballast()).unwrap();
    }

    fn ballast(&self) -> PathBuf {
        self.path().join("ballast")
    }
}

impl Drop for Disk {
    fn drop(&mut self) {
        // Unmounting fails only if the disk was never mounted.
        let _ = Command::new("umount").arg("--lazy").arg(self.path()).output();
    }
}

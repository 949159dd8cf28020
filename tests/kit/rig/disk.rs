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
    /// Mounts the disk. If mounting is not permitted, prints a note to stderr and returns `None`, or panics when
    /// running as root in CI.
    pub fn mount(test: &str) -> Option<Self> {
        let disk = Self { parent: tempfile::Builder::new().prefix("pd-disk").tempdir().unwrap() };
        fs::create_dir(disk.path()).unwrap();
        let output = Command::new("mount")
            .args(["-t", "tmpfs", "-o", &format!("size={SIZE_MIB}m,mode=0700"), "pd-test"])
            .arg(disk.path())
            .output();
        match output {
            Ok(output) if output.status.success() => Some(disk),
            failure => {
                let required = std::env::var_os("CI").is_some() && rustix::process::geteuid().is_root();
                assert!(!required, "cannot mount: {failure:?}");
                #[expect(clippy::print_stderr, reason = "a test that is left out says so")]
                {
                    eprintln!("{test}: left out, mounting a tmpfs is not permitted here");
                }
                None
            }
        }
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
        // Fails only if it was never mounted.
        let _ = Command::new("umount").arg("--lazy").arg(self.path()).output();
    }
}

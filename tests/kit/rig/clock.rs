//! Freezes or advances the server's wall clock through a shim, so that tests do not have to wait for timers.

use std::fs::OpenOptions;
use std::path::PathBuf;
use std::sync::OnceLock;
use std::time::Duration;

use super::Rig;
use super::power::compile;
use super::system::PRELOAD;

/// The name of the file in the home directory that controls the clock. Its length in bytes is the clock's offset in
/// seconds.
const AHEAD_FILE: &str = "clock-ahead";
/// Like [`AHEAD_FILE`], for the monotonic clock and in milliseconds.
const MONOTONIC_AHEAD_FILE: &str = "monotonic-ahead";

impl Rig {
    /// Freezes the clock at this Unix time, in seconds. Takes effect at the next start.
    pub fn stop_clock_at(&mut self, seconds: &str) {
        self.load_clock_shim("CLOCK_AT", seconds);
    }

    /// Enables [`advance_clock`](Self::advance_clock). Takes effect at the next start.
    pub fn control_clock(&mut self) {
        let file = self.home().join(AHEAD_FILE);
        std::fs::write(&file, "").unwrap();
        self.load_clock_shim("CLOCK_AHEAD", file.to_str().unwrap());
    }

    /// Like [`control_clock`](Self::control_clock), but also enables
    /// [`advance_monotonic_clock`](Self::advance_monotonic_clock). Linux only.
    pub fn control_both_clocks(&mut self) {
        static BUILT: OnceLock<PathBuf> = OnceLock::new();
        let file = self.home().join(MONOTONIC_AHEAD_FILE);
        std::fs::write(&file, "").unwrap();
        self.preload(BUILT.get_or_init(|| compile("monotonic.c", "libmonotonic.so", &["-shared", "-fPIC"])));
        self.set_env("MONOTONIC_AHEAD", file.to_str().unwrap());
        self.control_clock();
    }

    /// Advances the monotonic clock, on which background jobs and retry budgets run. The server sees a step as a
    /// stall: it counts as event loop lag, and can time out the work that is in progress.
    pub fn advance_monotonic_clock(&self, duration: Duration) {
        self.change_clock(MONOTONIC_AHEAD_FILE, |ahead| ahead + duration.as_millis() as u64);
    }

    /// Advances the clock by whole seconds. Timers that become due fire, at the latest, when the server processes
    /// its next input.
    pub fn advance_clock(&self, duration: Duration) {
        self.change_clock(AHEAD_FILE, |ahead| ahead + duration.as_secs());
    }

    /// Moves the clock back by whole seconds, undoing some or all of [`advance_clock`](Self::advance_clock).
    pub fn set_clock_back(&self, duration: Duration) {
        self.change_clock(AHEAD_FILE, |ahead| ahead - duration.as_secs());
    }

    fn change_clock(&self, file: &str, new_offset: impl FnOnce(u64) -> u64) {
        let file = OpenOptions::new().write(true).open(self.home().join(file));
        let file = file.expect("`control_clock` was called");
        file.set_len(new_offset(file.metadata().unwrap().len())).unwrap();
    }

    /// Returns lines for a [`shell`](Self::shell) script that make subsequent commands use the server's clock.
    pub fn share_clock(&self) -> String {
        let shared = self.env_vars.iter().filter(|(name, _)| name == PRELOAD || name.starts_with("CLOCK_"));
        shared.map(|(name, value)| format!("export {name}='{value}'\n")).collect()
    }

    fn load_clock_shim(&mut self, variable: &str, value: &str) {
        static BUILT: OnceLock<PathBuf> = OnceLock::new();
        let mut flags = vec!["-shared", "-fPIC", "-fvisibility=hidden"];
        if cfg!(all(target_os = "macos", target_arch = "aarch64")) {
            // System tools in test scripts inherit the shim, and they are arm64e binaries.
            flags.extend(["-arch", "arm64", "-arch", "arm64e"]);
        }
        self.preload(BUILT.get_or_init(|| compile("clock.c", "libclock.so", &flags)));
        self.set_env(variable, value);
        self.set_env("PD_TEST_IGNORE_CLOCK_SKEW", "1");
    }
}

//! The server's wall clock, stopped or put forward by a shim, so that no test waits for a timer.

use std::fs::OpenOptions;
use std::path::PathBuf;
use std::sync::OnceLock;
use std::time::Duration;

use super::Rig;
use super::power::compile;
use super::system::PRELOAD;

/// In the home directory; its length is how many seconds the clock is ahead.
const AHEAD_FILE: &str = "clock-ahead";

impl Rig {
    /// Stops the clock at these seconds since 1970, from the next start on.
    pub fn stop_clock_at(&mut self, seconds: &str) {
        self.load_clock_shim("CLOCK_AT", seconds);
    }

    /// Makes [`advance_clock`](Self::advance_clock) work from the next start on.
    pub fn control_clock(&mut self) {
        let file = self.home().join(AHEAD_FILE);
        std::fs::write(&file, "").unwrap();
        self.load_clock_shim("CLOCK_AHEAD", file.to_str().unwrap());
    }

    /// Puts the clock forward by whole seconds. Timers that become due fire with the next input at the latest.
    pub fn advance_clock(&self, by: Duration) {
        self.change_clock(|ahead| ahead + by.as_secs());
    }

    /// Takes back whole seconds of [`advance_clock`](Self::advance_clock).
    pub fn set_clock_back(&self, by: Duration) {
        self.change_clock(|ahead| ahead - by.as_secs());
    }

    fn change_clock(&self, seconds_ahead: impl FnOnce(u64) -> u64) {
        let file = OpenOptions::new().write(true).open(self.home().join(AHEAD_FILE));
        let file = file.expect("`control_clock` was called");
        file.set_len(seconds_ahead(file.metadata().unwrap().len())).unwrap();
    }

    /// A line for [`shell`](Self::shell), after which commands have the server's clock.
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

//! Child processes: their ids, signals to them, and a stop that becomes forceful.

use std::time::Duration;

use pd_base::clock::{Clock, within};
use rustix::process::{Pid, Signal, kill_process};
use tokio::process::Child;

/// `None` after the child was waited for: the system may give its id to another process.
pub fn pid(child: &Child) -> Option<Pid> {
    child.id().and_then(|id| i32::try_from(id).ok()).and_then(Pid::from_raw)
}

/// A child that has just exited ignores the signal.
pub fn send(pid: Option<Pid>, signal: Signal) {
    if let Some(pid) = pid {
        let _ = kill_process(pid, signal);
    }
}

/// Sends SIGTERM, and SIGKILL if the child still runs after `limit`.
pub async fn stop(child: &mut Child, limit: Duration, clock: &dyn Clock) {
    send(pid(child), Signal::TERM);
    if within(clock, limit, child.wait()).await.is_none() {
        let _ = child.kill().await;
    }
}

//! Helpers for signaling and stopping child processes.

use std::time::Duration;

use pd_base::clock::{Clock, within};
use rustix::process::{Pid, Signal, kill_process};
use tokio::process::Child;

/// Returns the child's PID. Returns `None` once the child has been reaped, because the system may then reuse the
/// PID.
pub fn pid(child: &Child) -> Option<Pid> {
    child.id().and_then(|id| i32::try_from(id).ok()).and_then(Pid::from_raw)
}

/// Sends a signal to a child. Errors are ignored, because the child may have just exited.
pub fn send(pid: Option<Pid>, signal: Signal) {
    if let Some(pid) = pid {
        let _ = kill_process(pid, signal);
    }
}

/// Sends SIGTERM, then SIGKILL if the child is still running after `limit`.
pub async fn stop(child: &mut Child, limit: Duration, clock: &dyn Clock) {
    send(pid(child), Signal::TERM);
    if within(clock, limit, child.wait()).await.is_none() {
        let _ = child.kill().await;
    }
}

//! Inspects and starts processes, hiding the differences between Linux and macOS.

use std::collections::BTreeMap;
use std::fs;
use std::process::Command;
use std::time::Duration;

use pd_base::clock::{Clock as _, SystemClock};

use super::poll;

pub const IS_LINUX: bool = cfg!(target_os = "linux");

/// A second loopback host, distinct from 127.0.0.1. On macOS it is the IPv6 address, because macOS has no other
/// IPv4 loopback address.
pub const SECOND_LOOPBACK: &str = if IS_LINUX { "127.0.0.2" } else { "[::1]" };

/// The environment variable that loads a shared library into a process.
pub(super) const PRELOAD: &str = if IS_LINUX { "LD_PRELOAD" } else { "DYLD_INSERT_LIBRARIES" };

/// Returns a command that executes its arguments in a new session, with stdin as the controlling terminal.
pub(super) fn new_terminal_session() -> Command {
    if IS_LINUX {
        let mut command = Command::new("setsid");
        command.arg("-c");
        return command;
    }
    // macOS has no setsid(1), so use Perl. 0x20007461 is the `TIOCSCTTY` ioctl.
    let mut command = Command::new("/usr/bin/perl");
    command.args(["-MPOSIX", "-e", "POSIX::setsid(); ioctl(STDIN, 0x20007461, 0) or die $!; exec @ARGV"]);
    command
}

/// Returns the state letter that `ps` shows, such as `T` (stopped) or `Z` (zombie), or `None` if there is no such
/// process.
pub fn process_state(pid: u32) -> Option<char> {
    if IS_LINUX {
        let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
        return field(&status, "State:")?.chars().next();
    }
    ps(&["-o", "state=", "-p", &pid.to_string()]).trim().chars().next()
}

/// The number of processes that have `text` in one of their arguments.
pub fn count_processes_with(text: &str) -> usize {
    if IS_LINUX {
        let processes = fs::read_dir("/proc").unwrap().flatten();
        let lines = processes.filter_map(|process| fs::read(process.path().join("cmdline")).ok());
        return lines.filter(|line| String::from_utf8_lossy(line).contains(text)).count();
    }
    ps(&["-A", "-ww", "-o", "args="]).lines().filter(|line| line.contains(text)).count()
}

/// Watches a process for `period`, and fails if it polls or spins. Linux only.
///
/// This counts wakeups instead of CPU time. An idle process is woken only by its timers, so the wakeup rate does
/// not depend on the machine's speed.
#[track_caller]
pub fn assert_idle(pid: u32, period: Duration, wakeups_per_second_max: u32) {
    let clock = SystemClock::new();
    let start = clock.monotonic();
    let before = threads(pid);
    std::thread::sleep(period);
    let wakeups: u64 = threads(pid)
        .iter()
        .map(|(id, thread)| thread.sleeps - before.get(id).map_or(0, |earlier| earlier.sleeps))
        .sum();
    let rate = wakeups as f64 / (clock.monotonic() - start).as_secs_f64();
    assert!(rate <= f64::from(wakeups_per_second_max), "{rate:.0} wakeups per second while idle");

    // A spinning thread never sleeps, so the wakeup count would miss it. Check for one separately.
    let is_asleep = || threads(pid).values().all(|thread| !thread.is_runnable);
    assert!(poll(Duration::from_secs(30), is_asleep), "a thread never sleeps while the process is idle");
}

/// Returns how many of a process's threads are running or waiting for a CPU. Linux only.
pub fn runnable_threads(pid: u32) -> usize {
    threads(pid).values().filter(|thread| thread.is_runnable).count()
}

struct Thread {
    is_runnable: bool,
    /// Voluntary context switches.
    sleeps: u64,
}

/// Returns a process's threads by ID, skipping any that exit while they are being read.
fn threads(pid: u32) -> BTreeMap<String, Thread> {
    let mut threads = BTreeMap::new();
    for task in fs::read_dir(format!("/proc/{pid}/task")).unwrap().flatten() {
        let Ok(status) = fs::read_to_string(task.path().join("status")) else { continue };
        let thread = Thread {
            is_runnable: field(&status, "State:").unwrap().starts_with('R'),
            sleeps: field(&status, "voluntary_ctxt_switches:").unwrap().parse().unwrap(),
        };
        threads.insert(task.file_name().to_string_lossy().into_owned(), thread);
    }
    threads
}

fn field<'s>(status: &'s str, name: &str) -> Option<&'s str> {
    status.lines().find_map(|line| line.strip_prefix(name)).map(str::trim)
}

fn ps(arguments: &[&str]) -> String {
    String::from_utf8_lossy(&Command::new("ps").args(arguments).output().unwrap().stdout).into_owned()
}

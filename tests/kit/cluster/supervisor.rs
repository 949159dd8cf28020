//! Supervises a cluster's processes, and kills them when the test process exits for any reason.

use std::fs::{self, File};
use std::io::{BufRead as _, BufReader, Write as _};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::sync::Mutex;
use std::time::Duration;

use rustix::process::{Pid, Signal};

use crate::rig::poll;

/// Prefix of a cluster's directory name. It is followed by the process ID and a random suffix.
const PREFIX: &str = "pd-cluster-";
/// How long to wait for a killed process to exit.
const EXIT_TIMEOUT: Duration = Duration::from_secs(60);

/// The supervisor process. Dropping this value kills all supervised processes and removes the cluster's directory.
pub struct Supervisor {
    folder: PathBuf,
    child: Child,
    /// The IDs of all processes that the supervisor has started.
    processes: Mutex<Vec<i32>>,
    /// The supervisor's standard input and output, or `None` once it has been stopped.
    pipes: Mutex<Option<(ChildStdin, BufReader<ChildStdout>)>>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Process(Pid);

impl Supervisor {
    /// Starts a supervisor with a new directory, and removes directories left behind by earlier runs.
    pub fn start() -> Self {
        remove_old_directories();
        let prefix = format!("{PREFIX}{}-", std::process::id());
        // Leave the removal of the directory to the supervisor, because the supervisor outlives this process.
        let folder = tempfile::Builder::new().prefix(&prefix).tempdir().unwrap().keep();
        // Hold a shared lock on the directory until the supervisor has acquired its own.
        let lock = File::create(folder.join("lock")).unwrap();
        lock.lock_shared().unwrap();
        // The supervisor inherits this process's standard error but does not write to it. A caller that reads the
        // test run's output to EOF therefore also waits for the cluster to shut down. A separate process group
        // shields the supervisor from Ctrl-C.
        let mut child = Command::new("bash")
            .arg(super::template_dir().join("supervisor.sh"))
            .arg(&folder)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .process_group(0)
            .spawn()
            .unwrap();
        let pipes = (child.stdin.take().unwrap(), BufReader::new(child.stdout.take().unwrap()));
        let supervisor = Self { folder, child, processes: Mutex::default(), pipes: Mutex::new(Some(pipes)) };
        // Wait until the supervisor holds its lock. It does not respond to commands before then.
        supervisor.run("hello", "exit 0");
        supervisor
    }

    /// Returns the directory that contains all of the cluster's files.
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// Starts a shell script. Its output goes to `<name>.out`.
    pub fn run(&self, name: &str, script: &str) -> Process {
        fs::write(self.folder.join(name).with_extension("sh"), script).unwrap();
        let mut pipes = self.pipes.lock().unwrap();
        let (input, output) = pipes.as_mut().expect("the supervisor is running");
        writeln!(input, "{name}").unwrap();
        let mut line = String::new();
        output.read_line(&mut line).unwrap();
        let id = line.trim().parse().unwrap_or_else(|_| panic!("the supervisor has ended: {line:?}"));
        self.processes.lock().unwrap().push(id);
        Process(Pid::from_raw(id).unwrap())
    }

    /// Returns the supervisor's own process ID.
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Returns the IDs of all processes that the supervisor has started.
    pub fn processes(&self) -> Vec<i32> {
        self.processes.lock().unwrap().clone()
    }

    /// Returns the last lines of a log or output file.
    pub fn tail(&self, file: &str) -> String {
        let text = fs::read_to_string(self.folder.join(file)).unwrap_or_default();
        let lines: Vec<&str> = text.lines().collect();
        lines[lines.len().saturating_sub(30)..].join("\n")
    }

    /// Kills all supervised processes and removes the directory. Blocks until both are done.
    pub fn stop(&mut self) {
        drop(self.pipes.lock().unwrap().take());
        // This fails only if the supervisor itself was killed.
        let _ = self.child.wait();
    }
}

impl Drop for Supervisor {
    fn drop(&mut self) {
        self.stop();
    }
}

impl Process {
    pub fn id(self) -> i32 {
        self.0.as_raw_nonzero().get()
    }

    /// Whether the process is running. A frozen process counts as running.
    pub fn is_running(self) -> bool {
        // In `/proc/PID/stat`, the state follows the process name. The name is in parentheses and may contain any
        // character.
        let stat = fs::read_to_string(format!("/proc/{}/stat", self.id())).unwrap_or_default();
        stat.rsplit_once(") ").is_some_and(|(_, rest)| !rest.starts_with(['Z', 'X']))
    }

    /// Sends a signal, unless the process has exited.
    pub fn signal(self, signal: Signal) {
        if self.is_running() {
            // The process may exit between the check and the signal.
            let _ = rustix::process::kill_process(self.0, signal);
        }
    }

    /// Kills the process and waits for it to exit.
    pub fn kill(self) {
        self.signal(Signal::KILL);
        assert!(poll(EXIT_TIMEOUT, || !self.is_running()), "process {} did not exit", self.id());
    }
}

/// Removes the directories of runs that were killed along with their supervisor. Directories of active runs are
/// locked, and are skipped.
pub fn remove_old_directories() {
    let entries = fs::read_dir(std::env::temp_dir()).unwrap().flatten();
    for folder in entries.map(|entry| entry.path()) {
        let name = folder.file_name().and_then(|name| name.to_str()).unwrap_or_default();
        let Some((process, _)) = name.strip_prefix(PREFIX).and_then(|rest| rest.split_once('-')) else {
            continue;
        };
        // A run that is just starting has not locked its directory yet, so also check whether its process exists.
        let is_owner_running = Path::new("/proc").join(process).exists();
        let unused = match File::open(folder.join("lock")) {
            Ok(lock) => lock.try_lock().is_ok(),
            Err(_) => true,
        };
        if unused && !is_owner_running {
            // Ignore errors, because another run may be removing the directory at the same time.
            let _ = fs::remove_dir_all(folder);
        }
    }
}

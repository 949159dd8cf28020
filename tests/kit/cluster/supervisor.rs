//! The supervisor of a cluster's processes: they end with this process, however it ends.

use std::fs::{self, File};
use std::io::{BufRead as _, BufReader, Write as _};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::sync::Mutex;
use std::time::Duration;

use rustix::process::{Pid, Signal};

use crate::rig::poll;

/// Prefix of a cluster's directory; the process id and a random word follow.
const PREFIX: &str = "pd-cluster-";
/// How long a killed process may take to end.
const EXIT_TIMEOUT: Duration = Duration::from_secs(60);

/// Dropping it ends every process and removes the directory.
pub struct Supervisor {
    folder: PathBuf,
    child: Child,
    /// All processes that it was told to start.
    processes: Mutex<Vec<i32>>,
    /// `None` after it was told to end.
    pipes: Mutex<Option<(ChildStdin, BufReader<ChildStdout>)>>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Process(Pid);

impl Supervisor {
    /// Starts a supervisor with a new directory. Removes the directories that earlier runs could not.
    pub fn start() -> Self {
        remove_old_directories();
        let prefix = format!("{PREFIX}{}-", std::process::id());
        // The supervisor removes it, because it outlives this process.
        let folder = tempfile::Builder::new().prefix(&prefix).tempdir().unwrap().keep();
        // Held until the supervisor has the lock itself.
        let lock = File::create(folder.join("lock")).unwrap();
        lock.lock_shared().unwrap();
        // The supervisor keeps this process's standard error open without using it: whoever reads a run's output to
        // its end has waited for the end of the cluster. Its own process group protects it from an interrupt at the
        // terminal.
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
        // The first answer arrives when the supervisor holds the lock.
        supervisor.run("hello", "exit 0");
        supervisor
    }

    /// The directory with all files of the cluster.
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

    /// The supervisor's own process id.
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// The ids of all processes that it was told to start.
    pub fn processes(&self) -> Vec<i32> {
        self.processes.lock().unwrap().clone()
    }

    /// The last lines of a log or an output.
    pub fn tail(&self, file: &str) -> String {
        let text = fs::read_to_string(self.folder.join(file)).unwrap_or_default();
        let lines: Vec<&str> = text.lines().collect();
        lines[lines.len().saturating_sub(30)..].join("\n")
    }

    /// Ends every process, removes the directory, and waits for both.
    pub fn stop(&mut self) {
        drop(self.pipes.lock().unwrap().take());
        // Fails only if the supervisor was killed itself.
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

    /// Whether it is running, frozen or not.
    pub fn is_running(self) -> bool {
        // The state follows the name, which is in parentheses and may contain anything.
        let stat = fs::read_to_string(format!("/proc/{}/stat", self.id())).unwrap_or_default();
        stat.rsplit_once(") ").is_some_and(|(_, rest)| !rest.starts_with(['Z', 'X']))
    }

    /// Sends a signal, unless the process has ended.
    pub fn signal(self, signal: Signal) {
        if self.is_running() {
            // The process may end between the check and the signal.
            let _ = rustix::process::kill_process(self.0, signal);
        }
    }

    /// Kills the process and waits for its end.
    pub fn kill(self) {
        self.signal(Signal::KILL);
        assert!(poll(EXIT_TIMEOUT, || !self.is_running()), "process {} does not end", self.id());
    }
}

/// Removes the directories of runs that were killed together with their supervisor. The others are locked.
pub fn remove_old_directories() {
    let entries = fs::read_dir(std::env::temp_dir()).unwrap().flatten();
    for folder in entries.map(|entry| entry.path()) {
        let name = folder.file_name().and_then(|name| name.to_str()).unwrap_or_default();
        let Some((process, _)) = name.strip_prefix(PREFIX).and_then(|rest| rest.split_once('-')) else {
            continue;
        };
        // The directory of a run that is just starting has no lock yet, but its process exists.
        let made_by_the_living = Path::new("/proc").join(process).exists();
        let unused = match File::open(folder.join("lock")) {
            Ok(lock) => lock.try_lock().is_ok(),
            Err(_) => true,
        };
        if unused && !made_by_the_living {
            // Another run may be removing it, too.
            let _ = fs::remove_dir_all(folder);
        }
    }
}

//! A `pd serve` process and its output.

use std::fs::File;
use std::io::{BufRead as _, BufReader, Read};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use super::poll;

/// A running server, which is killed when dropped.
pub(super) struct Server {
    child: Child,
    output: Arc<Mutex<String>>,
}

impl Server {
    /// Starts the server, with its stdout connected to a terminal if `terminal` is set and to a pipe otherwise.
    pub(super) fn start(mut command: Command, terminal: bool) -> Self {
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let output = Arc::new(Mutex::new(String::new()));
        if terminal {
            let (ours, theirs) = pseudo_terminal();
            command.stdout(theirs);
            collect_output(ours, &output);
        }
        let mut child = command.spawn().unwrap();
        if let Some(stdout) = child.stdout.take() {
            collect_output(stdout, &output);
        }
        collect_output(child.stderr.take().unwrap(), &output);
        Self { child, output }
    }

    pub(super) fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Returns everything printed so far, with stdout and stderr lines interleaved.
    pub(super) fn output(&self) -> String {
        self.output.lock().unwrap().clone()
    }

    /// Waits until the server logs its listen address, and returns the address. If the server exits or times out
    /// first, returns its output as the error.
    pub(super) fn address(&mut self, limit: Duration) -> Result<String, String> {
        let mut found = None;
        poll(limit, || {
            found = listen_address(&self.output());
            found.is_some() || self.child.try_wait().unwrap().is_some()
        });
        found.ok_or_else(|| {
            let exit_status = self.child.try_wait().unwrap();
            // Some output may still arrive after the process has exited.
            poll(Duration::from_millis(500), || !self.output().is_empty());
            format!("{exit_status:?}\n{}", self.output())
        })
    }

    pub(super) fn wait_for_exit(&mut self, limit: Duration) -> Option<ExitStatus> {
        let mut status = None;
        poll(limit, || {
            status = self.child.try_wait().unwrap();
            status.is_some()
        });
        status
    }

    pub(super) fn kill(mut self) {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }

    /// Sends SIGTERM and returns the exit code, or `None` if the process was killed by a signal.
    pub(super) fn term(mut self, limit: Duration) -> Option<i32> {
        self.signal(rustix::process::Signal::TERM);
        self.wait_for_exit(limit)
            .unwrap_or_else(|| panic!("SIGTERM did not end it\n{}", self.output()))
            .code()
    }

    pub(super) fn signal(&self, signal: rustix::process::Signal) {
        let id = i32::try_from(self.child.id()).unwrap();
        let process = rustix::process::Pid::from_raw(id).unwrap();
        rustix::process::kill_process(process, signal).unwrap();
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // These calls fail only if the process has already exited.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Extracts the listen address from the server's output.
fn listen_address(output: &str) -> Option<String> {
    let line =
        output.split_inclusive('\n').find(|line| line.contains("listening on ") && line.ends_with('\n'))?;
    let address = line.split_once("http://")?.1;
    let end = address.find(|c: char| !(c.is_ascii_digit() || c == '.' || c == ':')).unwrap_or(address.len());
    Some(address[..end].to_owned())
}

/// Opens a pseudo-terminal. Returns the user's end and the program's end, in that order.
pub fn pseudo_terminal() -> (File, File) {
    use rustix::fs::{Mode, OFlags, open};
    use rustix::pty::{grantpt, ptsname, unlockpt};
    // Without `CLOEXEC`, the terminal would leak into the processes that other tests start.
    let ours = open("/dev/ptmx", OFlags::RDWR | OFlags::NOCTTY | OFlags::CLOEXEC, Mode::empty()).unwrap();
    grantpt(&ours).unwrap();
    unlockpt(&ours).unwrap();
    let path = ptsname(&ours, Vec::new()).unwrap().into_string().unwrap();
    let theirs = File::options().read(true).write(true).open(path).unwrap();
    (File::from(ours), theirs)
}

fn collect_output(stream: impl Read + Send + 'static, output: &Arc<Mutex<String>>) {
    let output = Arc::clone(output);
    std::thread::spawn(move || {
        let mut lines = BufReader::new(stream);
        let mut line = Vec::new();
        while lines.read_until(b'\n', &mut line).is_ok_and(|read| read > 0) {
            output.lock().unwrap().push_str(&String::from_utf8_lossy(&line));
            line.clear();
        }
    });
}

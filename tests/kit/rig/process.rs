//! One process of `pd serve` and its output.

use std::fs::File;
use std::io::{BufRead as _, BufReader, Read};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use super::poll;

/// Dropping it kills the process.
pub(super) struct Server {
    child: Child,
    output: Arc<Mutex<String>>,
}

impl Server {
    /// Its output is a terminal or a pipe.
    pub(super) fn start(mut command: Command, terminal: bool) -> Self {
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let said = Arc::new(Mutex::new(String::new()));
        if terminal {
            let (ours, theirs) = pseudo_terminal();
            command.stdout(theirs);
            collect_output(ours, &said);
        }
        let mut child = command.spawn().unwrap();
        if let Some(stdout) = child.stdout.take() {
            collect_output(stdout, &said);
        }
        collect_output(child.stderr.take().unwrap(), &said);
        Self { child, output: said }
    }

    pub(super) fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Everything printed so far; lines of both streams are mixed.
    pub(super) fn output(&self) -> String {
        self.output.lock().unwrap().clone()
    }

    /// Waits until the server logs its listen address. The error is its output.
    pub(super) fn address(&mut self, limit: Duration) -> Result<String, String> {
        let mut found = None;
        poll(limit, || {
            found = listen_address(&self.output());
            found.is_some() || self.child.try_wait().unwrap().is_some()
        });
        found.ok_or_else(|| {
            let ended = self.child.try_wait().unwrap();
            // The last output may arrive after the end of the process.
            poll(Duration::from_millis(500), || !self.output().is_empty());
            format!("{ended:?}\n{}", self.output())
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

    /// Sends SIGTERM. Returns the exit code; `None` if a signal ended the process.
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
        // Both fail only if the process has ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// The address after `http://` in the line that reports it.
fn listen_address(said: &str) -> Option<String> {
    let line =
        said.split_inclusive('\n').find(|line| line.contains("listening on ") && line.ends_with('\n'))?;
    let address = line.split_once("http://")?.1;
    let end = address.find(|c: char| !(c.is_ascii_digit() || c == '.' || c == ':')).unwrap_or(address.len());
    Some(address[..end].to_owned())
}

/// Both ends of a terminal: the side of its user, and the side of a program.
pub fn pseudo_terminal() -> (File, File) {
    use rustix::pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt};
    let ours = openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY).unwrap();
    grantpt(&ours).unwrap();
    unlockpt(&ours).unwrap();
    let path = ptsname(&ours, Vec::new()).unwrap().into_string().unwrap();
    let theirs = File::options().read(true).write(true).open(path).unwrap();
    (File::from(ours), theirs)
}

fn collect_output(stream: impl Read + Send + 'static, said: &Arc<Mutex<String>>) {
    let said = Arc::clone(said);
    std::thread::spawn(move || {
        let mut lines = BufReader::new(stream);
        let mut line = Vec::new();
        while lines.read_until(b'\n', &mut line).is_ok_and(|read| read > 0) {
            said.lock().unwrap().push_str(&String::from_utf8_lossy(&line));
            line.clear();
        }
    });
}

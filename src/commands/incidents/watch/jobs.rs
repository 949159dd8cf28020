//! Runs the user's command for each new incident, with limited concurrency and a timeout.

use std::collections::VecDeque;
use std::ffi::{OsStr, OsString};
use std::io;
use std::os::fd::AsFd as _;
use std::process::{ExitStatus, Stdio};
use std::time::Duration;

use pd_base::clock::{SharedClock, within};
use pd_client::Typed;
use pd_wire::rest::incident::Incident;
use rustix::process::{Pid, Signal, kill_process_group};
use tokio::io::AsyncWriteExt as _;
use tokio::process::Command;
use tokio::task::JoinSet;

use crate::child::pid;

/// Maximum number of commands that run concurrently.
const RUNNING_MAX: usize = 4;
/// Maximum number of queued commands.
const WAITING: usize = 1_000;

#[derive(Debug)]
pub(super) struct Jobs {
    command: OsString,
    limit: Duration,
    clock: SharedClock,
    running: JoinSet<Option<String>>,
    waiting: VecDeque<Job>,
}

#[derive(Debug)]
struct Job {
    /// The incident number as shown in messages, such as `#12`.
    name: String,
    environment: Vec<(&'static str, String)>,
    input: Vec<u8>,
}

impl Jobs {
    pub(super) fn new(command: OsString, limit: Duration, clock: SharedClock) -> Self {
        Self { command, limit, clock, running: JoinSet::new(), waiting: VecDeque::new() }
    }

    /// Runs the command for this incident, or queues it if too many commands are already running.
    pub(super) fn add(&mut self, incident: &Typed<Incident>) -> Result<(), String> {
        let job = Job::for_incident(incident);
        if self.waiting.len() >= WAITING {
            return Err(format!("{}: command skipped because {WAITING} are already queued", job.name));
        }
        self.waiting.push_back(job);
        self.start();
        Ok(())
    }

    /// Waits for a command to fail and returns its error message. Stays pending if no command fails.
    pub(super) async fn next_failure(jobs: &mut Option<Self>) -> String {
        let Some(jobs) = jobs else { return std::future::pending().await };
        loop {
            match jobs.running.join_next().await {
                Some(result) => {
                    jobs.start();
                    if let Some(failure) = result.unwrap_or_else(|error| Some(error.to_string())) {
                        return failure;
                    }
                }
                // No job is running, so the queue is empty too. Staying pending is safe, because this function is
                // called again after the next `add`.
                None => return std::future::pending().await,
            }
        }
    }

    fn start(&mut self) {
        while self.running.len() < RUNNING_MAX
            && let Some(job) = self.waiting.pop_front()
        {
            let command = self.command.clone();
            let limit = self.limit;
            let clock = self.clock.clone();
            self.running.spawn(async move {
                let failure = job.run(&command, limit, &clock).await.err()?;
                Some(format!("{}: command failed: {failure}", job.name))
            });
        }
    }
}

impl Job {
    fn for_incident(incident: &Typed<Incident>) -> Self {
        let number = incident.incident_number;
        // Environment variables cannot contain NUL.
        let strip_nul = |text: &str| text.replace('\0', "");
        Self {
            name: format!("#{number}"),
            environment: vec![
                ("PD_INCIDENT_ID", strip_nul(&incident.head.id)),
                ("PD_INCIDENT_NUMBER", number.to_string()),
                ("PD_INCIDENT_TITLE", strip_nul(&incident.title)),
                ("PD_INCIDENT_STATUS", strip_nul(incident.status.as_str())),
                ("PD_INCIDENT_URGENCY", strip_nul(incident.urgency.as_str())),
                ("PD_INCIDENT_SERVICE", strip_nul(incident.service.name())),
                ("PD_INCIDENT_KEY", strip_nul(incident.incident_key.as_deref().unwrap_or_default())),
                ("PD_INCIDENT_URL", strip_nul(incident.head.html_url.as_deref().unwrap_or_default())),
            ],
            input: format!("{}\n", incident.json()).into_bytes(),
        }
    }

    async fn run(&self, command: &OsStr, limit: Duration, clock: &SharedClock) -> Result<(), String> {
        // Standard output is reserved for `pd` itself, so the command writes to standard error.
        let output = io::stderr().as_fd().try_clone_to_owned().map_err(|error| error.to_string())?;
        let mut child = Command::new("/bin/sh")
            .arg("-c")
            .arg(command)
            .envs(self.environment.iter().map(|(name, value)| (name, value)))
            .stdin(Stdio::piped())
            .stdout(Stdio::from(output))
            // Use a separate process group, so that the command's children can be killed along with it.
            .process_group(0)
            .kill_on_drop(true)
            .spawn()
            .map_err(|error| format!("cannot run /bin/sh: {error}"))?;
        let group = ProcessGroup(pid(&child));
        let input = child.stdin.take();
        let work = async {
            if let Some(mut input) = input {
                // Ignore write errors, because the command may not read its input.
                let _ = input.write_all(&self.input).await;
            }
            child.wait().await
        };
        let result = within(&**clock, limit, work).await;
        let Some(result) = result else {
            drop(group);
            return Err(format!("timed out after {}s and was killed", limit.as_secs()));
        };
        let status: ExitStatus = result.map_err(|error| error.to_string())?;
        group.release();
        if status.success() { Ok(()) } else { Err(status.to_string()) }
    }
}

/// A guard that kills a process and its children when it is dropped.
struct ProcessGroup(Option<Pid>);

impl ProcessGroup {
    /// Disarms the guard after the process has exited, so that any background children it started keep running.
    fn release(mut self) {
        self.0 = None;
    }
}

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        if let Some(pid) = self.0 {
            let _ = kill_process_group(pid, Signal::KILL);
        }
    }
}

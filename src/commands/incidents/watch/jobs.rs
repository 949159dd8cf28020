//! Runs the user's command for each incident that opens: a few at a time, with a time limit.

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

/// Maximum number of running commands.
const RUNNING_MAX: usize = 4;
/// Maximum number of waiting commands.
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
    /// `#12`.
    name: String,
    environment: Vec<(&'static str, String)>,
    input: Vec<u8>,
}

impl Jobs {
    pub(super) fn new(command: OsString, limit: Duration, clock: SharedClock) -> Self {
        Self { command, limit, clock, running: JoinSet::new(), waiting: VecDeque::new() }
    }

    /// Runs the command for this incident, at once or when another one ends.
    pub(super) fn add(&mut self, incident: &Typed<Incident>) -> Result<(), String> {
        let job = Job::for_incident(incident);
        if self.waiting.len() >= WAITING {
            return Err(format!("{}: command skipped because {WAITING} are already queued", job.name));
        }
        self.waiting.push_back(job);
        self.start();
        Ok(())
    }

    /// The next failure of a command; never returns if there is none.
    pub(super) async fn next_failure(jobs: &mut Option<Self>) -> String {
        let Some(jobs) = jobs else { return std::future::pending().await };
        loop {
            match jobs.running.join_next().await {
                Some(ended) => {
                    jobs.start();
                    if let Some(failure) = ended.unwrap_or_else(|error| Some(error.to_string())) {
                        return failure;
                    }
                }
                // Nothing runs, so nothing waits; the caller tries again after an `add`.
                None => return std::future::pending().await,
            }
        }
    }

    fn start(&mut self) {
        while self.running.len() < RUNNING_MAX
            && let Some(job) = self.waiting.pop_front()
        {
            let (command, limit, clock) = (self.command.clone(), self.limit, self.clock.clone());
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
        // The environment cannot hold NUL.
        let plain = |text: &str| text.replace('\0', "");
        Self {
            name: format!("#{number}"),
            environment: vec![
                ("PD_INCIDENT_ID", plain(&incident.head.id)),
                ("PD_INCIDENT_NUMBER", number.to_string()),
                ("PD_INCIDENT_TITLE", plain(&incident.title)),
                ("PD_INCIDENT_STATUS", plain(incident.status.as_str())),
                ("PD_INCIDENT_URGENCY", plain(incident.urgency.as_str())),
                ("PD_INCIDENT_SERVICE", plain(incident.service.name())),
                ("PD_INCIDENT_KEY", plain(incident.incident_key.as_deref().unwrap_or_default())),
                ("PD_INCIDENT_URL", plain(incident.head.html_url.as_deref().unwrap_or_default())),
            ],
            input: format!("{}\n", incident.json()).into_bytes(),
        }
    }

    async fn run(&self, command: &OsStr, limit: Duration, clock: &SharedClock) -> Result<(), String> {
        // Standard output is for `pd` itself.
        let output = io::stderr().as_fd().try_clone_to_owned().map_err(|error| error.to_string())?;
        let mut child = Command::new("/bin/sh")
            .arg("-c")
            .arg(command)
            .envs(self.environment.iter().map(|(name, value)| (name, value)))
            .stdin(Stdio::piped())
            .stdout(Stdio::from(output))
            // A group of its own, so that its children end with it.
            .process_group(0)
            .kill_on_drop(true)
            .spawn()
            .map_err(|error| format!("cannot run /bin/sh: {error}"))?;
        let group = ProcessGroup(pid(&child));
        let input = child.stdin.take();
        let work = async {
            if let Some(mut input) = input {
                // The command may ignore its input.
                let _ = input.write_all(&self.input).await;
            }
            child.wait().await
        };
        let ended = within(&**clock, limit, work).await;
        let Some(ended) = ended else {
            drop(group);
            return Err(format!("timed out after {}s and was killed", limit.as_secs()));
        };
        let status: ExitStatus = ended.map_err(|error| error.to_string())?;
        group.release();
        if status.success() { Ok(()) } else { Err(status.to_string()) }
    }
}

/// A process and its children, which are killed when this is dropped.
struct ProcessGroup(Option<Pid>);

impl ProcessGroup {
    /// The process has exited by itself; children that it left running on purpose continue.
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

//! Gateways that are implemented by a program. The program is started once per message, without a shell and with a
//! clean environment. It receives the message as JSON on stdin and reports the outcome with a `sysexits.h` exit
//! code.

use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;

use minijinja::value::Value;
use pd_base::clock::{SharedClock, within};
use pd_domain::event::ellipsis;
use pd_pipeline::notify::transport::Outcome;
use rustix::process::{Pid, Signal, kill_process_group};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _};
use tokio::process::{Child, Command};
use tokio::sync::Semaphore;

use super::template::Template;

/// How long a message waits for a free slot when the process limit is reached.
const WAIT_MAX: Duration = Duration::from_secs(5);
/// How long to wait for output after the program has exited. The wait is limited because the program may have
/// started a child process that keeps the pipes open.
const OUTPUT_GRACE: Duration = Duration::from_millis(500);
/// Maximum number of bytes kept from each of the program's output streams.
const OUTPUT_BYTES_MAX: usize = 16 * 1024;
const RECEIPT_CHARS_MAX: usize = 200;

#[derive(Clone, PartialEq, Debug)]
pub(super) struct Settings {
    pub(super) program: PathBuf,
    pub(super) arguments: Vec<Template>,
    /// A template for the program's input. If set, it is used instead of the JSON document.
    pub(super) stdin: Option<Template>,
    /// Maximum number of processes that run concurrently.
    pub(super) processes: usize,
}

pub(super) struct Program {
    settings: Settings,
    permits: Semaphore,
    timeout: Duration,
    clock: SharedClock,
}

impl Program {
    pub(super) fn new(settings: &Settings, timeout: Duration, clock: SharedClock) -> Self {
        Self { permits: Semaphore::new(settings.processes), settings: settings.clone(), timeout, clock }
    }

    /// Runs the program for one message. `document` is the message as JSON.
    pub(super) async fn send(&self, fields: &Value, document: &serde_json::Value) -> Outcome {
        let Some(Ok(_permit)) = within(&*self.clock, WAIT_MAX, self.permits.acquire()).await else {
            return unavailable("too many processes are already running for this gateway", None);
        };
        let composed = self.command(fields).and_then(|command| {
            let stdin = self.settings.stdin.as_ref().map(|stdin| stdin.render(fields)).transpose()?;
            Ok((command, stdin.unwrap_or_else(|| document.to_string())))
        });
        let (mut command, stdin) = match composed {
            Ok(composed) => composed,
            Err(reason) => {
                return unavailable(&reason, Some("fix this gateway's `exec` in the server configuration"));
            }
        };
        let child = match command.spawn() {
            Ok(child) => Running(child),
            Err(error) => {
                let todo = "check the path in this gateway's `exec` and the program's permissions";
                return unavailable(&format!("cannot start the program: {error}"), Some(todo));
            }
        };
        match within(&*self.clock, self.timeout, self.finish(child, stdin.as_bytes())).await {
            Some(outcome) => outcome,
            None => Outcome::Unknown {
                reason: format!("the program timed out after {} s and was killed", self.timeout.as_secs()),
            },
        }
    }

    fn command(&self, fields: &Value) -> Result<Command, String> {
        let mut command = Command::new(&self.settings.program);
        for template in &self.settings.arguments {
            let argument = template.render(fields)?.replace('\0', "");
            // User-written text must not be interpreted as a command-line option.
            if template.begins_with_value() && argument.starts_with('-') {
                return Err("a rendered argument starts with a hyphen".to_owned());
            }
            command.arg(argument);
        }
        command.env_clear().env("PATH", "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin");
        command.env("LANG", "C.UTF-8").current_dir("/");
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        // Use a separate process group, so that the program can be killed together with its children.
        command.process_group(0).kill_on_drop(true);
        Ok(command)
    }

    async fn finish(&self, mut child: Running, input: &[u8]) -> Outcome {
        let Running(process) = &mut child;
        let stdin = process.stdin.take();
        let stdout = process.stdout.take();
        let stderr = process.stderr.take();
        let mut stdout_bytes = Vec::new();
        let mut stderr_bytes = Vec::new();
        let status = {
            let write = async {
                if let Some(mut stdin) = stdin {
                    // The program may exit without reading all of its input.
                    let _closed = stdin.write_all(input).await;
                }
            };
            let streams = async {
                tokio::join!(write, read(stdout, &mut stdout_bytes), read(stderr, &mut stderr_bytes))
            };
            tokio::pin!(streams);
            let mut complete = false;
            let status = loop {
                tokio::select! {
                    biased;
                    _ = &mut streams, if !complete => complete = true,
                    status = process.wait() => break status,
                }
            };
            if !complete {
                within(&*self.clock, OUTPUT_GRACE, streams).await;
            }
            status
        };
        match status {
            Ok(status) => outcome_of_exit(status.code(), &stdout_bytes, &stderr_bytes),
            Err(error) => {
                Outcome::Unknown { reason: format!("cannot get the program's exit status: {error}") }
            }
        }
    }
}

/// A guard for a running program. Dropping it kills the program and its children, unless the program has already
/// exited.
struct Running(Child);

impl Drop for Running {
    fn drop(&mut self) {
        // A child without an ID has already exited. Do not signal it, because its old ID may now belong to another
        // process group.
        let id = self.0.id().and_then(|id| i32::try_from(id).ok()).and_then(Pid::from_raw);
        if let Some(Err(error)) = id.map(|id| kill_process_group(id, Signal::KILL)) {
            tracing::warn!(%error, "cannot kill a gateway process");
        }
    }
}

fn unavailable(reason: &str, todo: Option<&'static str>) -> Outcome {
    Outcome::Retry { reason: reason.to_owned(), after: None, todo }
}

/// Drains the stream, keeping only the first `OUTPUT_BYTES_MAX` bytes.
async fn read(stream: Option<impl AsyncRead + Unpin>, kept: &mut Vec<u8>) {
    let Some(mut stream) = stream else { return };
    let mut buffer = [0; 4096];
    while let Ok(count @ 1..) = stream.read(&mut buffer).await {
        let room = OUTPUT_BYTES_MAX - kept.len();
        kept.extend_from_slice(&buffer[..count.min(room)]);
    }
}

/// Converts the program's exit code and output to an outcome. `code` is `None` if a signal killed the program.
fn outcome_of_exit(code: Option<i32>, stdout: &[u8], stderr: &[u8]) -> Outcome {
    let first_line = |output: &[u8]| {
        let text = String::from_utf8_lossy(output);
        let line = text.lines().map(str::trim).find(|line| !line.is_empty()).unwrap_or_default();
        ellipsis(line, RECEIPT_CHARS_MAX).to_string()
    };
    let output_line = first_line(stdout);
    let error_line =
        Some(first_line(stderr)).filter(|line| !line.is_empty()).unwrap_or_else(|| output_line.clone());
    let Some(code) = code else {
        return Outcome::Unknown { reason: format!("the program was killed by a signal: {error_line}") };
    };
    let reason = format!("exit code {code}: {error_line}");
    match code {
        0 => Outcome::sent(if output_line.is_empty() { "exit code 0".to_owned() } else { output_line }),
        // EX_DATAERR, EX_NOUSER, EX_NOHOST
        65 | 67 | 68 => Outcome::Permanent { reason },
        // EX_TEMPFAIL
        75 => unavailable(&reason, None),
        _ => unavailable(&reason, Some("run this gateway's program manually to see why it fails")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exit_code_determines_outcome() {
        let reason = |code: i32| format!("exit code {code}: bad");
        for (code, expected) in [
            (Some(0), Outcome::sent("id 7")),
            (Some(65), Outcome::Permanent { reason: reason(65) }),
            (Some(67), Outcome::Permanent { reason: reason(67) }),
            (Some(68), Outcome::Permanent { reason: reason(68) }),
            (Some(75), Outcome::Retry { reason: reason(75), after: None, todo: None }),
            (None, Outcome::Unknown { reason: "the program was killed by a signal: bad".to_owned() }),
        ] {
            assert_eq!(outcome_of_exit(code, b"\n id 7 \nmore", b"bad\nworse"), expected, "{code:?}");
        }
        for code in [1, 64, 78, 127] {
            assert!(
                matches!(outcome_of_exit(Some(code), b"", b""), Outcome::Retry { todo: Some(_), .. }),
                "{code}"
            );
        }
    }
}

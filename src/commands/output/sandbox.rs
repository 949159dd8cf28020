//! Runs user-supplied filters and templates in a helper process with memory and time limits. Exceeding a limit is
//! reported as an ordinary error.

use std::io::{self, Read as _, Write as _};
use std::process::{Command, ExitCode, Stdio};
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use pd_base::time::Timestamp;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::Transformation;
use super::template::Audience;

/// Time limit for a filter or template.
pub(super) const TIMEOUT: Duration = Duration::from_secs(10);
/// Memory limit in bytes, excluding the stack.
pub(super) const MEMORY_MAX: u64 = 1 << 30;
/// A generous estimate of the memory that the binary itself maps, in bytes.
const BINARY_MEMORY: u64 = 512 << 20;
/// Stack size in bytes, large enough for deep recursion and nesting. Unused stack space consumes no memory.
pub(super) const STACK_SIZE: usize = 512 << 20;

/// The command-line argument that starts the binary as the helper process.
const HELPER_ARGUMENT: &str = "__shape";
/// The first byte of the helper's output is one of these two status markers.
const DONE: u8 = b'+';
const FAILED: u8 = b'-';

/// A task for the helper process. The input value is sent separately, on the line after the task. Embedding the
/// value in this struct would add a level of JSON nesting.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
struct Work {
    shape: Transformation,
    reader: Audience,
    now: Timestamp,
}

impl Work {
    fn run(&self, value: &Value) -> Result<String, String> {
        match &self.shape {
            Transformation::Jq(filter) => filter.run(value, self.reader.terminal),
            Transformation::Template(template) => {
                let rendered = with_deep_stack(|| template.render(value, self.now, self.reader));
                let rendered = rendered.unwrap_or_else(|error| Err(error.to_string()))?;
                let text = rendered.trim_end_matches('\n');
                Ok(if text.is_empty() { String::new() } else { format!("{text}\n") })
            }
        }
    }
}

/// Applies a filter or a template to a value.
///
/// # Errors
/// Returns an error if the filter or template fails or exceeds a limit.
pub(super) fn transform(
    transformation: &Transformation,
    value: &Value,
    audience: Audience,
    now: Timestamp,
) -> Result<String, String> {
    let work = Work { shape: transformation.clone(), reader: audience, now };
    match run_in_helper(&work, value) {
        Ok(result) => result,
        // If the binary cannot be launched again, for example after an update, fall back to running in this
        // process.
        Err(_) => work.run(value),
    }
}

fn run_in_helper(work: &Work, value: &Value) -> io::Result<Result<String, String>> {
    let input = format!("{}\n{value}", serde_json::to_string(work)?);
    let mut helper = Command::new(std::env::current_exe()?)
        .arg(HELPER_ARGUMENT)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()?;
    let stdin = helper.stdin.take();
    let stdout = helper.stdout.take();
    let (sender, receiver) = mpsc::sync_channel(1);
    thread::spawn(move || {
        let mut output = Vec::new();
        // Ignore I/O errors. If the helper exits early, its output explains why.
        let _ = stdin.map(|mut stdin| stdin.write_all(input.as_bytes()));
        let _ = stdout.map(|mut stdout| stdout.read_to_end(&mut output));
        // The receiver is gone if the helper timed out.
        let _ = sender.send(output);
    });
    let output = receiver.recv_timeout(TIMEOUT);
    // The helper has either finished writing or timed out, so it is safe to kill.
    let _ = helper.kill();
    helper.wait()?;
    let Ok(output) = output else {
        return Ok(Err(format!("timed out after {} s", TIMEOUT.as_secs())));
    };
    let text = |text: &[u8]| String::from_utf8_lossy(text).into_owned();
    match output.split_first() {
        Some((&DONE, output_bytes)) => Ok(Ok(text(output_bytes))),
        Some((&FAILED, why)) => Ok(Err(text(why))),
        None => {
            let limit_mib = MEMORY_MAX >> 20;
            Ok(Err(format!("exceeded the {limit_mib} MiB memory limit or the recursion limit")))
        }
        Some(_) => Err(io::ErrorKind::InvalidData.into()),
    }
}

/// If this process was started as the helper, runs the helper and returns its exit code. Otherwise, returns `None`.
pub fn run_if_helper(args: &[std::ffi::OsString]) -> Option<ExitCode> {
    let [_, argument] = args else { return None };
    (argument == HELPER_ARGUMENT).then(|| match serve_task() {
        Ok(()) => ExitCode::SUCCESS,
        Err(_) => ExitCode::FAILURE,
    })
}

fn serve_task() -> io::Result<()> {
    for (resource, limit) in [
        (Resource::As, MEMORY_MAX + BINARY_MEMORY + STACK_SIZE as u64),
        (Resource::Core, 0),
        (Resource::Cpu, 2 * TIMEOUT.as_secs()),
    ] {
        let maximum = getrlimit(resource).maximum;
        let current = Some(maximum.map_or(limit, |maximum| maximum.min(limit)));
        // Not every platform supports all of these limits.
        let _ = setrlimit(resource, Rlimit { current, maximum });
    }
    let input = io::read_to_string(io::stdin())?;
    let (work, value) = input.split_once('\n').ok_or(io::ErrorKind::UnexpectedEof)?;
    let work: Work = serde_json::from_str(work)?;
    let value: Value = serde_json::from_str(value)?;
    let (status, output) = match work.run(&value) {
        Ok(text) => (DONE, text),
        Err(why) => (FAILED, why),
    };
    let mut out = io::stdout().lock();
    out.write_all(&[status])?;
    out.write_all(output.as_bytes())?;
    out.flush()
}

/// Runs `work` on a thread with a large stack.
///
/// # Errors
/// Returns an error if the thread cannot be started or panics.
pub(super) fn with_deep_stack<T: Send>(work: impl FnOnce() -> T + Send) -> io::Result<T> {
    thread::scope(|scope| {
        let thread = thread::Builder::new().name("shape".to_owned()).stack_size(STACK_SIZE);
        let result = thread.spawn_scoped(scope, work)?.join();
        result.map_err(|_| io::Error::other("evaluation failed unexpectedly"))
    })
}

//! Runs users' filters and templates in a process of their own, with limits on memory and time; exceeding one is an
//! ordinary error.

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

/// Time limit of a filter or template.
pub(super) const TIMEOUT: Duration = Duration::from_secs(10);
/// Memory limit in bytes, without the stack.
pub(super) const MEMORY_MAX: u64 = 1 << 30;
/// Memory that this program itself maps, generously.
const BINARY_MEMORY: u64 = 512 << 20;
/// For deep recursion and nesting. Unused stack takes no memory.
pub(super) const STACK_SIZE: usize = 512 << 20;

/// The only argument of the helper process.
const HELPER_ARGUMENT: &str = "__shape";
/// First byte of the helper's output.
const DONE: u8 = b'+';
const FAILED: u8 = b'-';

/// The value follows on the next line: within this it would be nested one level deeper.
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
                let made = with_deep_stack(|| template.render(value, self.now, self.reader));
                let made = made.unwrap_or_else(|error| Err(error.to_string()))?;
                let text = made.trim_end_matches('\n');
                Ok(if text.is_empty() { String::new() } else { format!("{text}\n") })
            }
        }
    }
}

/// Applies a filter or a template to a value.
///
/// # Errors
/// It fails, or exceeds a limit.
pub(super) fn transform(
    shape: &Transformation,
    value: &Value,
    reader: Audience,
    now: Timestamp,
) -> Result<String, String> {
    let work = Work { shape: shape.clone(), reader, now };
    match run_in_helper(&work, value) {
        Ok(done) => done,
        // If this program cannot be started again, such as after an update, do it in this process.
        Err(_) => work.run(value),
    }
}

fn run_in_helper(work: &Work, value: &Value) -> io::Result<Result<String, String>> {
    let given = format!("{}\n{value}", serde_json::to_string(work)?);
    let mut helper = Command::new(std::env::current_exe()?)
        .arg(HELPER_ARGUMENT)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()?;
    let (stdin, stdout) = (helper.stdin.take(), helper.stdout.take());
    let (sender, receiver) = mpsc::sync_channel(1);
    thread::spawn(move || {
        let mut said = Vec::new();
        // If the helper exits early, its output shows why.
        let _ = stdin.map(|mut stdin| stdin.write_all(given.as_bytes()));
        let _ = stdout.map(|mut stdout| stdout.read_to_end(&mut said));
        // After a timeout there is no receiver.
        let _ = sender.send(said);
    });
    let said = receiver.recv_timeout(TIMEOUT);
    // Its output is complete, or it has timed out.
    let _ = helper.kill();
    helper.wait()?;
    let Ok(said) = said else {
        return Ok(Err(format!("timed out after {} s", TIMEOUT.as_secs())));
    };
    let text = |text: &[u8]| String::from_utf8_lossy(text).into_owned();
    match said.split_first() {
        Some((&DONE, made)) => Ok(Ok(text(made))),
        Some((&FAILED, why)) => Ok(Err(text(why))),
        None => {
            let most = MEMORY_MAX >> 20;
            Ok(Err(format!("exceeded the {most} MiB memory limit or the recursion limit")))
        }
        Some(_) => Err(io::ErrorKind::InvalidData.into()),
    }
}

/// Runs the helper if this process was started as one; else `None`.
pub fn run_if_helper(args: &[std::ffi::OsString]) -> Option<ExitCode> {
    let [_, word] = args else { return None };
    (word == HELPER_ARGUMENT).then(|| match serve_task() {
        Ok(()) => ExitCode::SUCCESS,
        Err(_) => ExitCode::FAILURE,
    })
}

fn serve_task() -> io::Result<()> {
    for (resource, most) in [
        (Resource::As, MEMORY_MAX + BINARY_MEMORY + STACK_SIZE as u64),
        (Resource::Core, 0),
        (Resource::Cpu, 2 * TIMEOUT.as_secs()),
    ] {
        let maximum = getrlimit(resource).maximum;
        let current = Some(maximum.map_or(most, |maximum| maximum.min(most)));
        // Not every system has each of these limits.
        let _ = setrlimit(resource, Rlimit { current, maximum });
    }
    let given = io::read_to_string(io::stdin())?;
    let (work, value) = given.split_once('\n').ok_or(io::ErrorKind::UnexpectedEof)?;
    let (work, value): (Work, Value) = (serde_json::from_str(work)?, serde_json::from_str(value)?);
    let (mark, said) = match work.run(&value) {
        Ok(made) => (DONE, made),
        Err(why) => (FAILED, why),
    };
    let mut out = io::stdout().lock();
    out.write_all(&[mark])?;
    out.write_all(said.as_bytes())?;
    out.flush()
}

/// Runs `work` with a deep stack.
///
/// # Errors
/// The thread cannot be started, or panics.
pub(super) fn with_deep_stack<T: Send>(work: impl FnOnce() -> T + Send) -> io::Result<T> {
    thread::scope(|scope| {
        let thread = thread::Builder::new().name("shape".to_owned()).stack_size(STACK_SIZE);
        let done = thread.spawn_scoped(scope, work)?.join();
        done.map_err(|_| io::Error::other("evaluation failed unexpectedly"))
    })
}

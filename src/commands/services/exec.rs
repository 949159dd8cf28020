//! `pd exec`: runs a command and reports the result to a heartbeat.

use std::ffi::OsString;
use std::io::IsTerminal as _;
use std::os::unix::process::ExitStatusExt as _;
use std::process::ExitStatus;
use std::time::Duration;

use anyhow::Context as _;
use pd_base::clock::within;
use pd_base::time::Timestamp;
use rustix::process::{Pid, Signal};
use serde_json::{Value, json};
use tokio::process::{Child, Command};
use tokio::signal::unix::{SignalKind, signal};

use crate::child;
use crate::error::Exit;
use crate::incidents::trigger::{self, DeliveryArgs};
use crate::output::escape;
use crate::session::Session;
use crate::time_args::length;

const EXAMPLES: &str = "\
Examples:
  $ pd exec --heartbeat 0123456789abcdef0123456789abcdef -- /usr/local/bin/backup --all
  $ pd exec --heartbeat 0123456789abcdef0123456789abcdef --limit 1h -- make nightly";

/// The exit codes that a shell uses for a command that is not found or cannot be executed.
const NOT_FOUND: u8 = 127;
const NOT_EXECUTABLE: u8 = 126;
/// Time between SIGTERM and SIGKILL for a command that has exceeded its time limit.
const KILL_DELAY: Duration = Duration::from_secs(10);

/// Run a command and report the result to a heartbeat
///
/// The command inherits standard input, output and error, and signals are forwarded to it. `pd` exits with the
/// command's exit code, or 128 plus the signal number if it was killed by a signal. Pings are queued locally while the
/// server is unreachable.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub struct Args {
    /// Heartbeat key, as shown by `pd heartbeat list -o wide`
    #[arg(long, value_name = "KEY", value_parser = parse_key, env = "PD_HEARTBEAT", hide_env_values = true)]
    heartbeat: String,
    /// Stop the command after this long (SIGTERM, then SIGKILL after 10 seconds)
    #[arg(long, value_name = "DURATION", value_parser = length)]
    limit: Option<Duration>,
    /// Do not queue pings while the server is unreachable
    #[arg(long)]
    no_spool: bool,
    /// Queue pings without starting a background process to send them [env: PD_NO_BACKGROUND]
    #[arg(long, conflicts_with = "no_spool")]
    no_background: bool,
    /// Command and its arguments
    #[arg(value_name = "COMMAND", required = true, trailing_var_arg = true, allow_hyphen_values = true)]
    command: Vec<OsString>,
}

fn parse_key(text: &str) -> Result<String, String> {
    let is_valid = text.len() == 32 && text.bytes().all(|byte| byte.is_ascii_alphanumeric());
    if is_valid {
        return Ok(text.to_owned());
    }
    // Anything other than a damaged key is probably the heartbeat's name.
    let lookup = if text.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        "list -o wide".to_owned()
    } else {
        format!("show {}", pd_base::encoding::shell_quote(&escape(text)))
    };
    Err(format!(
        "expected a heartbeat key (32 letters and digits); run `pd heartbeat {lookup}` to see the key"
    ))
}

/// Runs the child command. This uses its own runtime instead of the session's, so that Ctrl-C is handled by the
/// child rather than by `pd`.
pub fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .context("cannot start the async runtime")?;
    runtime.block_on(run_async(session, args))
}

async fn run_async(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let started = session.now();
    let command_line = args.command.iter().map(|word| word.to_string_lossy()).collect::<Vec<_>>().join(" ");
    let mut command = Command::new(&args.command[0]);
    command.args(&args.command[1..]);
    let mut child = match command.spawn() {
        Ok(child) => child,
        Err(error) => {
            let status =
                if error.kind() == std::io::ErrorKind::NotFound { NOT_FOUND } else { NOT_EXECUTABLE };
            let detail = format!("{command_line}: cannot start: {error}");
            session.out.warn(&escape(&detail));
            let at = session.now();
            send_ping(session, &args, ping(&args.heartbeat, "exit", Some(status), at, &detail)).await;
            return Ok(Exit::Child(status));
        }
    };
    let clock = session.clock().clone();
    let start_ping = ping(&args.heartbeat, "start", None, started, &command_line);
    // Send the start ping concurrently, so that the command never waits for the server.
    let (result, ()) =
        tokio::join!(wait_for_child(&mut child, args.limit, &*clock), send_ping(session, &args, start_ping));
    let (status, timed_out) = result.context("failed to wait for the child process")?;
    let code = exit_code(status);
    let at = session.now();
    let elapsed = at.since(started).as_secs();
    let outcome = if timed_out { "timed out and was stopped" } else { "exited" };
    let detail = format!("{command_line}: {outcome} with status {code} after {elapsed}s");
    // A job may handle SIGTERM and exit with 0, although it has not finished its work.
    let last_ping = if timed_out && code == 0 {
        session.out.warn("the command was stopped by --limit, so the run is reported as failed");
        ping(&args.heartbeat, "fail", None, at, &detail)
    } else {
        ping(&args.heartbeat, "exit", Some(code), at, &detail)
    };
    send_ping(session, &args, last_ping).await;
    Ok(Exit::Child(code))
}

/// Builds a ping. The same format is used whether the ping is sent immediately or spooled.
fn ping(key: &str, kind: &str, status: Option<u8>, at: Timestamp, detail: &str) -> Value {
    json!({
        "heartbeat": key,
        "event_action": format!("ping {kind}"),
        "dedup_key": format!("heartbeat {}…", &key[..4]),
        "path": status.map_or_else(|| kind.to_owned(), |status| status.to_string()),
        "at": at.to_iso_millis(),
        "detail": detail,
    })
}

/// Sends or queues a ping. Errors do not change the command's exit code.
async fn send_ping(session: &mut Session, args: &Args, ping: Value) {
    let delivery =
        DeliveryArgs { routing_key: None, no_spool: args.no_spool, no_background: args.no_background };
    let sent = match session.client_for_routing_key() {
        Ok(client) => trigger::send_or_spool(session, &client, ping, None, &delivery).await.map(drop),
        Err(error) => Err(error),
    };
    if let Err(error) = sent {
        session.out.warn(&escape(&format!("cannot ping the heartbeat: {error:#}")));
    }
}

/// Waits for the command to exit while forwarding signals to it. Returns its exit status and whether it timed out.
async fn wait_for_child(
    child: &mut Child,
    limit: Option<Duration>,
    clock: &dyn pd_base::clock::Clock,
) -> std::io::Result<(ExitStatus, bool)> {
    let pid = child::pid(child);
    let forward = forward_signals(pid);
    tokio::pin!(forward);
    let wait = async {
        tokio::select! {
            biased;
            result = child.wait() => result,
            error = &mut forward => Err(error),
        }
    };
    let Some(limit) = limit else { return Ok((wait.await?, false)) };
    if let Some(result) = within(clock, limit, wait).await {
        return Ok((result?, false));
    }
    child::send(pid, Signal::TERM);
    if let Some(result) = within(clock, KILL_DELAY, child.wait()).await {
        return Ok((result?, true));
    }
    child.start_kill()?;
    Ok((child.wait().await?, true))
}

/// Forwards signals to the command indefinitely, and returns only if the signal handlers cannot be installed. On a
/// terminal, SIGINT and SIGQUIT are not forwarded, because the terminal delivers them to the command directly.
async fn forward_signals(pid: Option<Pid>) -> std::io::Error {
    let listen = || -> std::io::Result<_> {
        Ok((
            signal(SignalKind::terminate())?,
            signal(SignalKind::hangup())?,
            signal(SignalKind::interrupt())?,
            signal(SignalKind::quit())?,
            signal(SignalKind::user_defined1())?,
            signal(SignalKind::user_defined2())?,
        ))
    };
    let (mut term, mut hup, mut int, mut quit, mut usr1, mut usr2) = match listen() {
        Ok(signals) => signals,
        Err(error) => return error,
    };
    let is_terminal = std::io::stdin().is_terminal();
    loop {
        tokio::select! {
            biased;
            _ = term.recv() => child::send(pid, Signal::TERM),
            _ = hup.recv() => child::send(pid, Signal::HUP),
            _ = int.recv() => if !is_terminal { child::send(pid, Signal::INT) },
            _ = quit.recv() => if !is_terminal { child::send(pid, Signal::QUIT) },
            _ = usr1.recv() => child::send(pid, Signal::USR1),
            _ = usr2.recv() => child::send(pid, Signal::USR2),
        }
    }
}

fn exit_code(status: ExitStatus) -> u8 {
    let code = status.code().or_else(|| status.signal().map(|signal| 128 + signal)).unwrap_or(1);
    u8::try_from(code).unwrap_or(u8::MAX)
}

//! `pd spool retry`: sends queued events as soon as the server accepts them, in a background process.

use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::Context as _;
use pd_client::contexts::{Context, Contexts, Prompting};
use pd_client::spool::{self, BACKOFF, BackgroundLock, Entry, FlushResult, Progress, Spool};
use pd_client::{Client, Target, Timeouts};

use crate::error::Exit;
use crate::output::escape;
use crate::session::{Session, env};

/// How long to wait for another process that is about to finish.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(1);
/// Time limit of a command that prints a token.
const TOKEN_COMMAND_TIMEOUT: Duration = Duration::from_secs(10);
/// Longest pause that a server may request.
const RETRY_AFTER_MAX: Duration = Duration::from_secs(10 * 60);

/// Retry queued events until the server accepts them
///
/// Retries with backoff for as long as the queue contains an event less than a day old. `pd trigger` starts this
/// command in the background unless PD_NO_BACKGROUND is set. Only one instance runs at a time.
#[derive(Debug, clap::Args)]
#[command(after_long_help = "Examples:\n  $ pd spool retry\n  $ pd spool retry --detach")]
pub(crate) struct Retry {
    /// Run in the background, detached from the terminal
    #[arg(long)]
    detach: bool,
}

impl Retry {
    pub(crate) fn is_detached(&self) -> bool {
        self.detach
    }
}

/// Starts it in the background; returns whether it runs.
pub(crate) fn start(session: &Session) -> bool {
    if env("PD_NO_BACKGROUND").is_some() {
        return false;
    }
    let runs = |spool: Spool| spool.progress().is_some();
    if session.spool().is_ok_and(runs) {
        return true;
    }
    let started = || -> anyhow::Result<bool> {
        let mut command = Command::new(std::env::current_exe()?);
        command.args(["spool", "retry", "--detach"]).current_dir("/");
        // Options become variables, and relative paths absolute.
        if let Some(path) = env("PD_CONFIG") {
            command.env("PD_CONFIG", std::path::absolute(path)?);
        }
        if let Some(context) = &session.global.context {
            command.env("PD_CONTEXT", context).env_remove("PD_URL");
        }
        if !session.global.url.is_empty() {
            let urls: Vec<_> = session.global.url.iter().map(ToString::to_string).collect();
            command.env("PD_URL", urls.join(","));
        }
        if let Some(token) = session.token()? {
            command.env("PD_TOKEN", token.reveal());
        }
        for name in ["PD_OUTPUT", "PD_RETRY", "PD_TIMEOUT", "PD_COLOR"] {
            command.env_remove(name);
        }
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        // It exits at once; its child continues.
        Ok(command.status()?.success())
    };
    started().unwrap_or(false)
}

/// Continues as an independent process: in its own session, so that closing the terminal does not end it, and without
/// descriptors that others wait for.
pub fn detach() -> anyhow::Result<Exit> {
    // `setsid` fails if a shell made this process the leader of its group; then the child gets a group of its own.
    let alone = rustix::process::setsid().is_ok();
    let mut command = without_inherited(&std::env::current_exe()?);
    command.args(["spool", "retry"]);
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    if !alone {
        std::os::unix::process::CommandExt::process_group(&mut command, 0);
    }
    #[allow(clippy::zombie_processes, reason = "this process ends at once, and its child is the system's")]
    command.spawn().context("cannot start the background process")?;
    Ok(Exit::Ok)
}

/// Runs a program without inherited descriptors other than the three streams, such as the lock of a script or a pipe
/// that is read to its end. Safe code cannot close descriptors that it does not own; a shell can.
fn without_inherited(program: &Path) -> Command {
    const CLOSE: &str =
        "for fd in $PD_CLOSE; do eval \"exec $fd>&-\"; done; unset PD_CLOSE; exec \"$0\" \"$@\"";
    let open = std::fs::read_dir("/dev/fd").into_iter().flatten().flatten();
    let mut open: Vec<u32> = open.filter_map(|it| it.file_name().to_str()?.parse().ok()).collect();
    open.retain(|descriptor| *descriptor > 2);
    // Only bash accepts numbers above 9; a plain shell would take them for a command.
    let bash =
        ["/bin/bash", "/usr/bin/bash", "/usr/local/bin/bash"].into_iter().find(|it| Path::new(it).exists());
    if bash.is_none() {
        open.retain(|descriptor| *descriptor < 10);
    }
    let close: Vec<String> = open.iter().map(ToString::to_string).collect();
    let mut command = Command::new(bash.unwrap_or("/bin/sh"));
    command.args(["-c", CLOSE]).arg(program).env("PD_CLOSE", close.join(" "));
    command
}

/// Sends until no event is queued that may be sent automatically.
pub(crate) async fn run(session: &mut Session) -> anyhow::Result<Exit> {
    let spool = session.spool()?;
    let clock = session.clock().clone();
    // An event that is queued while the turn ends may find it taken: so check again.
    while !spool.due(session.now())?.is_empty() {
        let Some(turn) = spool.lock_background(HANDOVER_TIMEOUT, &*clock).await? else {
            session
                .out
                .note("another process is already sending queued events; run `pd spool` to see its progress");
            return Ok(Exit::Ok);
        };
        send(session, &spool, &turn).await?;
    }
    session.out.note("no queued events");
    Ok(Exit::Ok)
}

/// Retries with growing pauses.
async fn send(session: &mut Session, spool: &Spool, turn: &BackgroundLock) -> anyhow::Result<()> {
    let (clock, ids) = (session.clock().clone(), session.ids().clone());
    let (mut attempts, mut backoff) = (0_u32, BACKOFF);
    loop {
        attempts += 1;
        // Any error may be temporary, such as a contexts file that is just being written.
        let (came, error) = match flush(session, spool).await {
            Ok(flushed) => (flushed.sent, flushed.error.map(anyhow::Error::from)),
            Err(error) => (0, Some(error)),
        };
        let now = session.now();
        if spool.due(now)?.is_empty() {
            return Ok(());
        }
        if came > 0 {
            backoff.reset();
        }
        let asked = error.as_ref().and_then(|error| error.downcast_ref::<pd_client::Error>());
        let asked = asked.map(pd_client::Error::requested_pause).unwrap_or_default();
        // Many machines may have lost the same server: random pauses spread their return.
        let longest = backoff.next_limit();
        let pause = (longest / 2 + ids.jitter(longest / 2)).max(asked.min(RETRY_AFTER_MAX));
        let error = error.map(|error| format!("{error:#}")).unwrap_or_default();
        let next_at = now.plus(pause);
        turn.write_progress(&Progress { pid: std::process::id(), attempts, next_at, error })?;
        clock.sleep(pause).await;
    }
}

/// Tries once to send all events, to all of their servers.
async fn flush(session: &mut Session, spool: &Spool) -> anyhow::Result<FlushResult> {
    let mut all = FlushResult::default();
    let mut tried: Vec<String> = Vec::new();
    for entry in spool.due(session.now())?.into_iter().filter_map(|file| file.entry.ok()) {
        if entry.is_for(&tried) {
            continue;
        }
        tried.extend(entry.urls.iter().cloned());
        let patience = Timeouts { attempt: session.global.timeout, total: Duration::ZERO };
        let client: Client = session.client_with(target(session, &entry)?, patience)?;
        let came = spool::flush(spool, &client, false, HANDOVER_TIMEOUT).await?;
        session.report_flushed(&came);
        all.sent += came.sent;
        all.error = all.error.or(came.error);
    }
    Ok(all)
}

/// The server that an event is for. Only an event that names its service needs a token.
fn target(session: &Session, entry: &Entry) -> anyhow::Result<Target> {
    let needs_token = entry.event.get(pd_client::events::SERVICE_FIELD).is_some();
    let (asked, asked_urls) = session.explicit_target()?;
    let shared = |urls: &[url::Url]| entry.is_for(&urls.iter().map(ToString::to_string).collect::<Vec<_>>());
    let contexts = Contexts::load(&session.contexts_file()?)?;
    let context = entry.context.as_ref().and_then(|name| contexts.get(name).ok());
    let mut target = match context.filter(|context| shared(&context.urls)) {
        // A token that is unavailable now must not hold up the other events.
        Some(context) if needs_token => context
            .resolve_for(Prompting::Forbidden(TOKEN_COMMAND_TIMEOUT))
            .or_else(|_| Context { token: None, ..context.clone() }.resolve())?,
        Some(context) => Context { token: None, ..context.clone() }.resolve()?,
        None => {
            let urls = entry.urls.iter().filter_map(|url| url.parse().ok()).collect();
            Target { context: None, urls, token: None, routing_key: None, from: None, server: None }
        }
    };
    anyhow::ensure!(!target.urls.is_empty(), "a queued event has no valid server URL");
    let asked = asked.as_deref().or(contexts.current());
    let is_asked =
        if asked_urls.is_empty() { asked == entry.context.as_deref() } else { shared(&asked_urls) };
    if needs_token
        && is_asked
        && let Some(token) = session.token()?
    {
        target.token = Some(token);
    }
    Ok(target)
}

/// State of the background process, if there is one.
pub fn describe_progress(session: &Session, spool: &Spool) -> Option<String> {
    let Some(progress) = spool.progress()? else {
        return Some("a background process is sending queued events".to_owned());
    };
    let wait = progress.next_at.since(session.now()).as_secs();
    let why =
        if progress.error.is_empty() { String::new() } else { format!(": {}", escape(&progress.error)) };
    let times =
        if progress.attempts == 1 { "once".to_owned() } else { format!("{} times", progress.attempts) };
    Some(format!("process {} has tried {times} and will retry in {wait} s{why}", progress.pid))
}

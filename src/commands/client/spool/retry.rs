//! `pd spool retry`: a background process that sends queued events as soon as the server accepts them.

use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::Context as _;
use pd_client::contexts::{Context, Contexts, Prompting};
use pd_client::spool::{self, BACKOFF, BackgroundLock, Entry, FlushResult, Progress, SenderId, Spool};
use pd_client::{Client, Target, Timeouts};

use crate::error::Exit;
use crate::output::escape;
use crate::session::{Session, env};

/// How long to wait for the lock, in case the process that holds it is about to exit.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(1);
/// Timeout for a context's token command.
const TOKEN_COMMAND_TIMEOUT: Duration = Duration::from_secs(10);
/// The longest `Retry-After` delay that is honored.
const RETRY_AFTER_MAX: Duration = Duration::from_secs(10 * 60);
/// No background process is started while this many are running.
const SENDERS_MAX: usize = 16;

/// Retry queued events until the server accepts them
///
/// Retries with backoff for as long as the queue contains an event less than a day old. `pd trigger` starts this
/// command in the background unless PD_NO_BACKGROUND is set. Only one instance runs at a time, plus one for each
/// token that is not saved in a context.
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

/// Starts the background process if necessary. Returns whether it is running.
pub(crate) fn start(session: &Session) -> bool {
    if session.forbids_background_sender || env("PD_NO_BACKGROUND").is_some() {
        return false;
    }
    let (Ok(spool), Ok(sender)) = (session.spool(), sender_id(session)) else { return false };
    if spool.is_running(&sender) {
        return true;
    }
    if spool.running_senders().len() >= SENDERS_MAX {
        return false;
    }
    let spawn = || -> anyhow::Result<bool> {
        let mut command = Command::new(std::env::current_exe()?);
        command.args(["spool", "retry", "--detach"]).current_dir("/");
        // Pass options as environment variables, and make paths absolute because the child runs in `/`.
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
        // The spawned command detaches a child of its own and exits immediately, so this does not block.
        Ok(command.status()?.success())
    };
    spawn().unwrap_or(false)
}

/// Returns the sender that has this command's credentials.
fn sender_id(session: &Session) -> anyhow::Result<SenderId> {
    let Some(token) = session.token()? else { return Ok(SenderId::default()) };
    let (context, urls) = session.explicit_target()?;
    let server: Vec<_> = context.into_iter().chain(urls.iter().map(ToString::to_string)).collect();
    Ok(SenderId::with_token(&server.join(","), token.reveal()))
}

/// Respawns the command as an independent process. The new process runs in its own session, so it keeps running
/// after the terminal closes. It also inherits no file descriptors that other processes may be waiting on.
pub fn detach() -> anyhow::Result<Exit> {
    // `setsid` fails if a shell made this process a group leader. In that case, put the child in a new process
    // group instead.
    let has_new_session = rustix::process::setsid().is_ok();
    let mut command = without_inherited(&std::env::current_exe()?);
    command.args(["spool", "retry"]);
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    if !has_new_session {
        std::os::unix::process::CommandExt::process_group(&mut command, 0);
    }
    #[allow(clippy::zombie_processes, reason = "this process ends at once, and its child is the system's")]
    command.spawn().context("cannot start the background process")?;
    Ok(Exit::Ok)
}

/// Builds a command that runs `program` with only the standard streams open. This releases other inherited
/// descriptors, such as a script's lock or a pipe that is being read until EOF.
///
/// The descriptors are closed by a shell, because safe Rust cannot close descriptors that it does not own.
fn without_inherited(program: &Path) -> Command {
    const CLOSE: &str =
        "for fd in $PD_CLOSE; do eval \"exec $fd>&-\"; done; unset PD_CLOSE; exec \"$0\" \"$@\"";
    let open = std::fs::read_dir("/dev/fd").into_iter().flatten().flatten();
    let mut open: Vec<u32> = open.filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect();
    open.retain(|descriptor| *descriptor > 2);
    // Only bash can close descriptors above 9. A plain `sh` would parse the number as a command.
    let bash = ["/bin/bash", "/usr/bin/bash", "/usr/local/bin/bash"]
        .into_iter()
        .find(|path| Path::new(path).exists());
    if bash.is_none() {
        open.retain(|descriptor| *descriptor < 10);
    }
    let close: Vec<String> = open.iter().map(ToString::to_string).collect();
    let mut command = Command::new(bash.unwrap_or("/bin/sh"));
    command.args(["-c", CLOSE]).arg(program).env("PD_CLOSE", close.join(" "));
    command
}

/// Sends events until none are left that can be sent automatically.
pub(crate) async fn run(session: &mut Session) -> anyhow::Result<Exit> {
    let spool = session.spool()?;
    let sender = sender_id(session)?;
    let clock = session.clock().clone();
    // Check the spool again after releasing the lock. Another command may have queued an event while this process
    // held the lock. That command would not have started a background process, so this process must send the event.
    while !spool.due(session.now())?.is_empty() {
        let Some(lock) = spool.lock_background(&sender, HANDOVER_TIMEOUT, &*clock).await? else {
            session
                .out
                .note("another process is already sending queued events; run `pd spool` to see its progress");
            return Ok(Exit::Ok);
        };
        send(session, &spool, &lock).await?;
    }
    session.out.note("no queued events");
    Ok(Exit::Ok)
}

/// Retries sending with exponential backoff.
async fn send(session: &mut Session, spool: &Spool, lock: &BackgroundLock) -> anyhow::Result<()> {
    let clock = session.clock().clone();
    let ids = session.ids().clone();
    let mut attempts = 0_u32;
    let mut backoff = BACKOFF;
    loop {
        attempts += 1;
        let known_ids = spool.waiting()?;
        // Treat every error as transient. For example, another process may be writing the contexts file.
        let (sent, error) = match flush(session, spool).await {
            Ok(flushed) => (flushed.sent, flushed.error.map(anyhow::Error::from)),
            Err(error) => (0, Some(error)),
        };
        let now = session.now();
        if spool.due(now)?.is_empty() {
            return Ok(());
        }
        if sent > 0 {
            backoff.reset();
        }
        let client_error = error.as_ref().and_then(|error| error.downcast_ref::<pd_client::Error>());
        let retry_after =
            client_error.map(pd_client::Error::requested_pause).unwrap_or_default().min(RETRY_AFTER_MAX);
        // Add jitter, because many machines may be waiting for the same server to recover.
        let longest = backoff.next_limit();
        let pause = (longest / 2 + ids.jitter(longest / 2)).max(retry_after);
        let error = error.map(|error| format!("{error:#}")).unwrap_or_default();
        let next_at = now.plus(pause);
        lock.write_progress(&Progress { pid: std::process::id(), attempts, next_at, error })?;
        clock.sleep(retry_after).await;
        // The pause may have grown because of an event that can never be sent, such as one for a mistyped URL. A new
        // event must not wait that long.
        if spool.wait_for_new_event(&known_ids, pause - retry_after, &*clock).await {
            backoff.reset();
        }
    }
}

/// Makes one attempt to send the queued events to each of their servers.
async fn flush(session: &mut Session, spool: &Spool) -> anyhow::Result<FlushResult> {
    let mut total = FlushResult::default();
    let due = spool.due(session.now())?.into_iter().filter_map(|file| file.entry.ok()).collect();
    for entry in one_per_credential(due) {
        let timeouts = Timeouts { attempt: session.global.timeout, total: Duration::ZERO };
        let client: Client = session.client_with(target(session, &entry)?, timeouts)?;
        let flushed = spool::flush(spool, &client, false, HANDOVER_TIMEOUT).await?;
        session.report_flushed(&flushed);
        total.sent += flushed.sent;
        total.error = total.error.or(flushed.error).or(flushed.lookup_error);
    }
    Ok(total)
}

/// Selects the events whose servers and tokens to try. Each attempt covers all events for its server, but skips those
/// that need another token. To keep them in order, the newest token comes first, since it is the likeliest to work.
fn one_per_credential(mut entries: Vec<Entry>) -> Vec<Entry> {
    entries.reverse();
    entries.sort_by_key(|entry| !entry.needs_token());
    let mut selected: Vec<Entry> = Vec::new();
    for entry in entries {
        let covers_entry = |other: &Entry| {
            entry.is_for(&other.urls) && (!entry.needs_token() || entry.context == other.context)
        };
        if !selected.iter().any(covers_entry) {
            selected.push(entry);
        }
    }
    selected
}

/// Resolves the server that an event is addressed to, with a token if the event needs one.
fn target(session: &Session, entry: &Entry) -> anyhow::Result<Target> {
    let needs_token = entry.needs_token();
    let (selected_context, selected_urls) = session.explicit_target()?;
    let is_same_server =
        |urls: &[url::Url]| entry.is_for(&urls.iter().map(ToString::to_string).collect::<Vec<_>>());
    let contexts = Contexts::load(&session.contexts_file()?)?;
    let context = entry.context.as_ref().and_then(|name| contexts.get(name).ok());
    let mut target = match context.filter(|context| is_same_server(&context.urls)) {
        // If the token cannot be obtained right now, continue without it so that other events are not blocked.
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
    let selected_context = selected_context.as_deref().or(contexts.current());
    let is_selected = if selected_urls.is_empty() {
        selected_context == entry.context.as_deref()
    } else {
        is_same_server(&selected_urls)
    };
    if needs_token
        && is_selected
        && let Some(token) = session.token()?
    {
        target.token = Some(token);
    }
    Ok(target)
}

/// Describes the state of the background processes, or returns `None` if none is running.
pub fn describe_progress(session: &Session, spool: &Spool) -> Option<String> {
    let senders = spool.running_senders();
    let descriptions: Vec<_> =
        senders.iter().map(|progress| describe_sender(session, progress.as_ref())).collect();
    (!descriptions.is_empty()).then(|| descriptions.join("; "))
}

fn describe_sender(session: &Session, progress: Option<&Progress>) -> String {
    let Some(progress) = progress else { return "a background process is sending queued events".to_owned() };
    let wait = progress.next_at.since(session.now()).as_secs();
    let why =
        if progress.error.is_empty() { String::new() } else { format!(": {}", escape(&progress.error)) };
    let times =
        if progress.attempts == 1 { "once".to_owned() } else { format!("{} times", progress.attempts) };
    format!("process {} has tried {times} and will retry in {wait} s{why}", progress.pid)
}

//! `pd demo`: runs a temporary server with a small team and a scripted incident scenario.

mod actors;
mod server;
mod story;

use std::io::{IsTerminal as _, Write as _};
use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use pd_base::clock::Clock;
use pd_commands::child;
use pd_commands::error::{CliError, Exit};
use pd_commands::incidents::open::{open_browser, sign_in_link};
use pd_commands::output::{Tone, escape_json};
use pd_commands::session::Session;
use rustix::process::Signal;
use tokio::process::{Child, Command};
use tokio::signal::unix::{Signal as Signals, SignalKind, signal};

use actors::Actors;
use server::Server;
use story::{Pace, STORY};

const EXAMPLES: &str = "\
Examples:
  $ pd demo

  Print the scenario at double speed, then exit:
  $ pd demo --no-tui --speed 2 --exit

To connect from another terminal, use the PD_CONFIG path that the demo prints:
  PD_CONFIG=/tmp/pd-demo-…/config.toml pd list";

/// Shown before the first step, when the user can already interact with the TUI.
const INTRO: &str = "you are ann, on call with bob and carol. This panel shows what is happening at your online shop. \
     Feel free to explore: press ? for keyboard shortcuts, or q to quit";
/// Shown after the last step.
const OUTRO: &str = "End of the scenario. The server is still running, so you can acknowledge, resolve and trigger \
     incidents.";

/// How long to wait for the TUI to restore the terminal and exit.
const TUI_EXIT_TIMEOUT: Duration = Duration::from_secs(3);

/// Run a demo server
///
/// Plays a major incident with a small team, from the first page to the postmortem. The server uses a temporary directory and a free
/// local port. Pages only go to the server console, and everything is removed on exit.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub(crate) struct Args {
    /// Print the scenario instead of opening the terminal UI
    #[arg(long)]
    no_tui: bool,
    /// Do not open the web app in a browser
    #[arg(long)]
    no_browser: bool,
    /// Playback speed multiplier
    #[arg(long, value_name = "TIMES", default_value = "1", value_parser = story::pace)]
    speed: Pace,
    /// Exit when the scenario ends instead of waiting for Ctrl-C
    #[arg(long)]
    exit: bool,
}

pub(crate) fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .context("cannot start the async runtime")?;
    runtime.block_on(run_demo(session, args))
}

/// Starts the server, plays the scenario, and stops the server.
async fn run_demo(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let clock = session.clock().clone();
    let mut signals = ShutdownSignals::listen()?;
    let name = format!("pd-demo-{}", &session.fresh_key()[20..]);
    let mut server = tokio::select! {
        biased;
        () = signals.next() => return Ok(Exit::Interrupted),
        server = Server::start(&*clock, &name) => server?,
    };
    let result = tokio::select! {
        biased;
        () = signals.next() => Ok(Exit::Ok),
        result = run_story(session, &args, &mut server) => result,
    };
    server.stop(&*clock).await;
    result
}

/// Plays the scenario until it ends or the server exits.
async fn run_story(session: &mut Session, args: &Args, server: &mut Server) -> anyhow::Result<Exit> {
    let contexts = server.contexts();
    let actors = actors::prepare(session, &contexts, args.speed).await?;
    let use_tui = !args.no_tui && std::io::stdout().is_terminal() && std::io::stdin().is_terminal();
    if std::io::stdout().is_terminal() && !args.no_browser && !args.exit {
        let url = sign_in_link(actors.owner(), "/app/").await?;
        // Open the browser on a separate thread, because some browser commands block until the browser is closed.
        std::thread::spawn(move || open_browser(&url));
    }
    let result = tokio::select! {
        biased;
        exit_reason = server.wait_for_exit() => Err(exit_reason),
        result = async {
            if use_tui { show_in_tui(session, args, &actors, &contexts).await } else { print_story(session, args, &actors, &contexts).await }
        } => Ok(result),
    };
    result.unwrap_or_else(|exit_reason| {
        let message =
            format!("the demo server exited unexpectedly: {exit_reason}\n{}", server.last_log_lines());
        Err(CliError::failed(message).into())
    })
}

/// Prints the scenario line by line.
async fn print_story(
    session: &mut Session,
    args: &Args,
    actors: &Actors,
    contexts: &Path,
) -> anyhow::Result<Exit> {
    let banner = format!(
        "A demo server is running with users ann, bob and carol. Try it from another terminal:\n  \
         PD_CONFIG={0} pd list\n  PD_CONFIG={0} pd open\n",
        contexts.display()
    );
    if session.out.is_text() {
        session.out.text(&banner)?;
    } else {
        session.out.note(&banner);
    }
    let clock = session.clock().clone();
    run_steps(&*clock, actors, args.speed, |at, text| print_line(session, at, text)).await?;
    if args.exit {
        return Ok(Exit::Ok);
    }
    session.out.note(&format!("{OUTRO} Press Ctrl-C to stop it."));
    std::future::pending().await
}

fn print_line(session: &mut Session, at: u64, narration: &str) -> anyhow::Result<()> {
    let text = if session.out.is_text() {
        format!("{}  {narration}", Tone::Faint.paint(&format!("{:>2}:{:02}", at / 60, at % 60)))
    } else {
        escape_json(&serde_json::json!({"at_seconds": at, "says": narration}).to_string())
    };
    Ok(session.out.text(&text)?)
}

/// Runs each step at its scheduled time, and passes the step's text to `on_step` once the step has completed.
async fn run_steps(
    clock: &dyn Clock,
    actors: &Actors,
    pace: Pace,
    mut on_step: impl FnMut(u64, &str) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let started_at = clock.monotonic();
    for step in STORY {
        let due = started_at + pace.scale(Duration::from_secs(step.at));
        clock.sleep(due.saturating_sub(clock.monotonic())).await;
        actors.perform_action(step.action).await?;
        on_step(step.at, step.text)?;
    }
    Ok(())
}

/// Plays the scenario in the terminal UI, and returns when the UI exits.
async fn show_in_tui(
    session: &mut Session,
    args: &Args,
    actors: &Actors,
    contexts: &Path,
) -> anyhow::Result<Exit> {
    let path = contexts.with_file_name("story");
    let mut file = std::fs::File::create(&path).context("cannot write the scenario file")?;
    let mut write_line =
        |at: u64, text: &str| writeln!(file, "{at}\t{text}").context("cannot write the scenario file");
    write_line(0, INTRO)?;
    let mut tui = TuiProcess::open(contexts, &path)?;
    let clock = session.clock().clone();
    let mut failure = None;
    let story = async {
        if let Err(error) = run_steps(&*clock, actors, args.speed, &mut write_line).await {
            failure = Some(error);
        } else if args.exit {
            return;
        } else if let Err(error) = write_line(STORY.last().map_or(0, |step| step.at), OUTRO) {
            failure = Some(error);
        }
        std::future::pending().await
    };
    let exit_status = tokio::select! {
        biased;
        exit_status = tui.child.wait() => Some(exit_status.context("failed to wait for the TUI process")?),
        () = story => None,
    };
    tui.stop(&*clock).await;
    if let Some(error) = failure {
        return Err(error);
    }
    match exit_status {
        Some(status) if !status.success() => {
            Err(CliError::failed(format!("the TUI exited unexpectedly: {status}")).into())
        }
        _ => Ok(Exit::Ok),
    }
}

/// A `pd tui` process connected to the demo server. Dropping it sends SIGTERM, which lets the process restore the
/// terminal.
struct TuiProcess {
    child: Child,
}

impl TuiProcess {
    fn open(contexts: &Path, story: &Path) -> anyhow::Result<Self> {
        let program = std::env::current_exe().context("cannot locate the pd binary")?;
        let mut command = Command::new(program);
        command.args(["tui", "--story"]).arg(story).env("PD_CONFIG", contexts).env("PD_CONTEXT", "local");
        // These variables would point the TUI at a different server.
        for name in ["PD_URL", "PD_TOKEN", "PD_ROUTING_KEY"] {
            command.env_remove(name);
        }
        Ok(Self { child: command.spawn().context("failed to start the TUI")? })
    }

    async fn stop(&mut self, clock: &dyn Clock) {
        child::stop(&mut self.child, TUI_EXIT_TIMEOUT, clock).await;
    }
}

impl Drop for TuiProcess {
    fn drop(&mut self) {
        child::send(child::pid(&self.child), Signal::TERM);
    }
}

/// The signals that stop the demo.
struct ShutdownSignals {
    interrupt: Signals,
    terminate: Signals,
    hang_up: Signals,
}

impl ShutdownSignals {
    fn listen() -> anyhow::Result<Self> {
        let watch = |kind| signal(kind).context("cannot install signal handlers");
        Ok(Self {
            interrupt: watch(SignalKind::interrupt())?,
            terminate: watch(SignalKind::terminate())?,
            hang_up: watch(SignalKind::hangup())?,
        })
    }

    async fn next(&mut self) {
        tokio::select! {
            _ = self.interrupt.recv() => {}
            _ = self.terminate.recv() => {}
            _ = self.hang_up.recv() => {}
        }
    }
}

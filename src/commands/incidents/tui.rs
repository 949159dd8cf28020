//! `pd` and `pd tui`: open the terminal UI.

use std::io::IsTerminal as _;
use std::path::PathBuf;
use std::time::Duration;

use pd_client::{Client, Timeouts};
use pd_tui::ExitReason;
use pd_tui::config::File;
use pd_tui::model::Settings;
use pd_tui::model::read::Reference;
use pd_tui::theme::{Theme, ThemeName};
use ratatui::style::Color;

use crate::error::{CliError, Exit};
use crate::output::{ColorMode, escape};
use crate::session::{Session, env};
use crate::team_scope;

/// How long to wait for the response to the stream's first request.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// How long looking up the team may delay the start.
const TEAM_TIMEOUTS: Timeouts = Timeouts { attempt: Duration::from_secs(3), total: Duration::ZERO };

const EXAMPLES: &str = "\
Running `pd` with no arguments also opens the TUI, if you are in a terminal and a server is configured.

Examples:
  $ pd tui

  One team (press T to switch):
  $ pd tui --team payments

  Read-only mode:
  $ pd tui --read-only

  Light theme with mouse support:
  $ pd tui --theme light --mouse

Press ? for key bindings. Save these options under `[tui]` in the contexts file, and remap keys under `[tui.keys]`:
  [tui]
  theme = \"light\"
  [tui.keys]
  acknowledge = [\"a\", \"f2\"]

";

/// Open the terminal UI
///
/// Shows a live view of incidents and their timelines, who is on call, services, notifications, event rate, nodes and
/// stores. While the server is unreachable, the last known data is dimmed and actions are queued.
#[derive(Debug, Default, clap::Args)]
#[command(after_long_help = help())]
pub struct Args {
    /// Start with this team, by name or ID [default: the context's team]
    #[arg(long, value_name = "TEAM")]
    team: Option<String>,
    /// Ignore the context's default team
    #[arg(short = 'A', long, conflicts_with = "team")]
    all_teams: bool,
    /// Open in read-only mode
    #[arg(long)]
    read_only: bool,
    /// Theme: default, light, colour-blind or mono
    #[arg(long, value_name = "THEME", hide_possible_values = true)]
    theme: Option<ThemeName>,
    /// Enable mouse support (hold Shift to select text)
    #[arg(long)]
    mouse: bool,
    /// Use plain letters instead of icons
    #[arg(long)]
    no_icons: bool,
    /// Scenario file for `pd demo`
    #[arg(long, value_name = "FILE", hide = true)]
    story: Option<PathBuf>,
}

fn help() -> String {
    format!("{EXAMPLES}Keys:\n{}", pd_tui::keys::manual())
}

/// Whether `pd` with no arguments opens the TUI. This requires a terminal and a configured server.
pub fn opens_by_default(session: &Session) -> bool {
    let is_interactive = std::io::stdin().is_terminal() && std::io::stdout().is_terminal();
    is_interactive && session.has_target()
}

pub async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    if !std::io::stdin().is_terminal() || !std::io::stdout().is_terminal() {
        let hint = "run `pd list` to print open incidents";
        anyhow::bail!(CliError::usage("the TUI requires an interactive terminal", hint));
    }
    let (mut client, mut settings) = prepare(session, &args, None).await?;
    loop {
        let name = match pd_tui::run(client.clone(), session.ids().clone(), settings.clone()).await? {
            ExitReason::Quit => return Ok(Exit::Ok),
            ExitReason::Signal => return Ok(Exit::Interrupted),
            ExitReason::SwitchContext(name) => name,
        };
        // The terminal has been restored, so the new context's token command can prompt for a password.
        match prepare(session, &args, Some(&name)).await {
            Ok(other) => (client, settings) = other,
            Err(error) => settings.startup_error = Some(error.to_string()),
        }
    }
}

/// Builds the client and the settings. If `name` is given, uses the context with that name, and ignores any token
/// that was supplied for the original context.
async fn prepare(
    session: &mut Session,
    args: &Args,
    name: Option<&str>,
) -> anyhow::Result<(Client, Settings)> {
    let mut settings = settings(session, args, name)?;
    let target = match name {
        Some(name) => session.contexts()?.get(name)?.resolve()?,
        None => session.target()?,
    };
    // The client does not need to retry, because the TUI keeps reconnecting on its own and shows a banner while it
    // does.
    let timeouts = Timeouts { attempt: CONNECT_TIMEOUT, total: Duration::ZERO };
    let client = session.client_with(target, timeouts)?;
    let lookup_client = client.with_timeouts(TEAM_TIMEOUTS);
    // --team names a team on the original server, so it does not apply after a context switch.
    if let Some(team) = args.team.as_ref().filter(|_| name.is_none()) {
        settings.team = Some(Reference::of(&team_scope::find_team(&lookup_client, team).await?));
    } else if !args.all_teams
        && let Some(team) = team_scope::default_team(session, client.target().context.as_deref())?
    {
        // The TUI must open even if the server is down or the team has been renamed.
        match team_scope::find_exact(&lookup_client, &team).await {
            Ok(Some(team)) => settings.team = Some(Reference::of(&team)),
            Ok(None) | Err(_) => {
                settings.startup_error =
                    Some(format!("cannot find default team `{}`; showing all teams", escape(&team)));
            }
        }
    }
    Ok((client, settings))
}

/// Builds the TUI settings. Command-line options override the contexts file, which overrides the defaults.
fn settings(session: &mut Session, args: &Args, name: Option<&str>) -> anyhow::Result<Settings> {
    let file = File::load(&session.contexts_file()?)?;
    let (server, read_only, accent) = server_info(session, name)?;
    let plain = session.global.color == ColorMode::Never
        || session.global.color == ColorMode::Auto
            && (env("NO_COLOR").is_some() || env("PD_NO_COLOR").is_some());
    let theme = match (args.theme, plain) {
        (Some(name), _) => name,
        (None, true) => ThemeName::Mono,
        (None, false) => file.theme.unwrap_or_default(),
    };
    // The TUI builds each idempotency key from these 16 hex digits and the action's sequence number.
    let seed: String = session.fresh_key().chars().rev().take(16).collect();
    let links = !plain && supports_hyperlinks::on(supports_hyperlinks::Stream::Stdout);
    let contexts = session.contexts()?.all().map(|context| context.name.clone()).collect();
    let dumb = env("TERM").is_some_and(|term| term == "linux");
    Ok(Settings {
        server,
        contexts,
        links,
        team: None,
        startup_error: None,
        story: args.story.clone(),
        theme: Theme::of(theme).with_accent(accent),
        accent,
        icons: !args.no_icons && file.icons.unwrap_or(!dumb),
        mouse: args.mouse || file.mouse.unwrap_or(false),
        read_only: args.read_only || read_only,
        keymap: file.keymap,
        zone: jiff::tz::TimeZone::system(),
        key_prefix: seed,
    })
}

/// Returns the server's display name, whether it is read-only, and its accent color.
fn server_info(session: &mut Session, name: Option<&str>) -> anyhow::Result<(String, bool, Option<Color>)> {
    let (context, urls) = match name {
        Some(name) => (Some(name.to_owned()), Vec::new()),
        None => session.explicit_target()?,
    };
    if !urls.is_empty() {
        let host = urls[0].host_str().unwrap_or_default();
        let port = urls[0].port().map(|port| format!(":{port}")).unwrap_or_default();
        return Ok((format!("{host}{port}"), false, None));
    }
    let contexts = session.contexts()?;
    let Some(name) = context.as_deref().or(contexts.current()) else {
        return Ok((String::new(), false, None));
    };
    let context = contexts.get(name)?;
    let accent = context.accent.as_deref().and_then(|text| pd_tui::theme::accent(text).ok());
    Ok((name.to_owned(), context.read_only, accent))
}

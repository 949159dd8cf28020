//! `pd context`: manages server contexts.

use std::path::PathBuf;

use pd_client::contexts::{self, Context, Contexts, TokenSource};
use pd_client::{Secret, Target, Timeouts};
use serde::Serialize;
use serde_json::{Value, json};
use url::Url;

use crate::confirmation::Confirmation;
use crate::dry_run::DryRun;
use crate::error::{CliError, Exit};
use crate::output::{Cell, Column, column, escape, shrinking, wide};
use crate::session::{Session, read_stdin};
use crate::team_scope;

/// Manage server contexts
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    Show(Show),
    List(List),
    Use(Use),
    Set(Set),
    Add(Add),
    Rename(Rename),
    Remove(Remove),
}

/// Show the current context
///
/// With -o json, the output includes the token.
#[derive(Debug, clap::Args)]
#[command(after_long_help = "Examples:\n  $ pd context show\n  $ pd context show prod -o json")]
struct Show {
    /// Show this context instead
    #[arg(value_name = "NAME")]
    name: Option<String>,
}

/// List contexts
#[derive(Debug, clap::Args)]
#[command(after_long_help = "Examples:\n  $ pd context list")]
struct List {}

/// Switch to another context
#[derive(Debug, clap::Args)]
#[command(after_long_help = "Examples:\n  $ pd context use prod")]
struct Use {
    /// Context name
    #[arg(value_name = "NAME")]
    name: String,
    #[command(flatten)]
    dry: DryRun,
}

/// Set a context's default team
///
/// Lists, reports, checks, bulk actions and the TUI are then limited to this team, unless you pass --team or -A. Your
/// own incidents are always included, and commands that name an incident or an object are never limited.
#[derive(Debug, clap::Args)]
#[command(
    after_long_help = "Examples:\n  $ pd context set --team payments\n  $ pd context set prod --all-teams"
)]
struct Set {
    /// Context name [default: the current context]
    #[arg(value_name = "NAME")]
    name: Option<String>,
    /// Default team, by name or ID
    #[arg(long, value_name = "TEAM", required_unless_present = "all_teams")]
    team: Option<String>,
    /// Remove the default team
    #[arg(short = 'A', long, conflicts_with = "team")]
    all_teams: bool,
    #[command(flatten)]
    dry: DryRun,
}

const ADD_EXAMPLES: &str = "\
Examples:
  $ pd context add prod --url https://a.example.com,https://b.example.com --token-command 'pass pd'
  $ pass pd | pd context add prod --url https://pd.example.com --token-file -";

/// Add a context
#[derive(Debug, clap::Args)]
#[command(after_long_help = ADD_EXAMPLES)]
struct Add {
    /// Context name
    #[arg(value_name = "NAME", value_parser = name)]
    name: String,
    /// Command to run to get the token each time the context is used
    #[arg(long, value_name = "COMMAND", conflicts_with = "token_file")]
    token_command: Option<String>,
    /// Default routing key for events
    #[arg(long, value_name = "KEY")]
    routing_key: Option<String>,
    /// User to send requests as, when using a PagerDuty account token
    #[arg(long, value_name = "EMAIL", value_parser = contexts::from)]
    from: Option<String>,
    /// Make it the current context
    #[arg(long = "use")]
    choose: bool,
    /// Overwrite an existing context with the same name
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    dry: DryRun,
}

/// Rename a context
#[derive(Debug, clap::Args)]
#[command(after_long_help = "Examples:\n  $ pd context rename local laptop")]
struct Rename {
    /// Current name
    #[arg(value_name = "NAME")]
    name: String,
    /// New name
    #[arg(value_name = "NEW", value_parser = name)]
    new: String,
    #[command(flatten)]
    dry: DryRun,
}

/// Remove a context
///
/// Deletes its URL, token and routing key from this machine.
#[derive(Debug, clap::Args)]
#[command(after_long_help = "Examples:\n  $ pd context remove laptop")]
struct Remove {
    /// Context name
    #[arg(value_name = "NAME")]
    name: String,
    #[command(flatten)]
    confirmation: Confirmation,
    #[command(flatten)]
    dry: DryRun,
}

pub fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    match args.command {
        Command::Show(args) => show(session, args.name),
        Command::List(_) => list(session),
        Command::Use(args) => {
            let mut contexts = session.contexts()?;
            contexts.get(&args.name)?;
            if let Some(exit) = print_dry_run(
                session,
                args.dry,
                &args.name,
                &format!("make {} the current context", args.name),
            )? {
                return Ok(exit);
            }
            contexts.set_current(&args.name)?;
            session.out.note(&format!("switched to context {}", escape(&args.name)));
            Ok(Exit::Ok)
        }
        Command::Set(args) => session.run_command(set, args),
        Command::Add(args) => add(session, args),
        Command::Rename(args) => {
            let mut contexts = session.contexts()?;
            contexts.get(&args.name)?;
            if contexts.get(&args.new).is_err() {
                let action = format!("rename {} to {}", args.name, args.new);
                if let Some(exit) = print_dry_run(session, args.dry, &args.name, &action)? {
                    return Ok(exit);
                }
            }
            contexts.rename(&args.name, &args.new)?;
            session.out.note(&format!("renamed {} to {}", escape(&args.name), escape(&args.new)));
            Ok(Exit::Ok)
        }
        Command::Remove(args) => remove(session, &args),
    }
}

async fn set(session: &mut Session, args: Set) -> anyhow::Result<Exit> {
    let mut contexts = session.contexts()?;
    let (selected, urls) = session.explicit_target()?;
    let current = selected.or_else(|| contexts.current().map(str::to_owned)).filter(|_| urls.is_empty());
    let name = args.name.or_else(|| current.clone()).ok_or_else(|| {
        CliError::usage("no context is in use", "name one from `pd context list`, or run `pd login URL`")
    })?;
    let context = contexts.get(&name)?;
    let mut team = None;
    if let Some(typed) = &args.team {
        // A token in the options or the environment is meant for the current server only.
        let target = if current.as_ref() == Some(&name) { session.target()? } else { context.resolve()? };
        let timeouts =
            Timeouts { attempt: session.global.timeout, total: session.global.retry.unwrap_or_default() };
        let client = session.client_with(target, timeouts)?;
        team = Some(team_scope::find_team(&client, typed).await?.name().to_owned());
    }
    let scope = team.as_ref().map_or_else(|| "all teams".to_owned(), |team| format!("team {team}"));
    if contexts.default_team(&name) == team.as_deref() {
        session.out.note(&escape(&format!("context {name} already defaults to {scope}; nothing changed")));
        return Ok(Exit::Ok);
    }
    if let Some(exit) =
        print_dry_run(session, args.dry, &name, &format!("make context {name} default to {scope}"))?
    {
        return Ok(exit);
    }
    contexts.set_default_team(&name, team.as_deref())?;
    session.out.note(&escape(&format!("context {name} now defaults to {scope}")));
    Ok(Exit::Ok)
}

fn show(session: &mut Session, name: Option<String>) -> anyhow::Result<Exit> {
    let target = match name {
        Some(name) => session.contexts()?.get(&name)?.resolve()?,
        None => session.target()?,
    };
    let mut object = object(&target);
    let mut text = describe(&target);
    if let Some(team) = team_scope::default_team(session, target.context.as_deref())? {
        text += &format!("\nteam\t{}", escape(&team));
        object["team"] = json!(team);
    }
    let now = session.now();
    if session.out.is_quiet() {
        session.out.text(&escape(target.context.as_deref().unwrap_or_default()))?;
        return Ok(Exit::Ok);
    }
    session.out.object("context", &object, |_| text, now)?;
    Ok(Exit::Ok)
}

/// Builds the JSON for a context. `url` is the first element of `urls`.
fn object(target: &Target) -> Value {
    let urls: Vec<_> = target.urls.iter().map(|url| url.as_str().trim_end_matches('/')).collect();
    json!({
        "name": target.context,
        "url": urls.first(),
        "urls": urls,
        "token": target.token.as_ref().map(Secret::reveal),
        "routing_key": target.routing_key.as_ref().map(Secret::reveal),
    })
}

fn describe(target: &Target) -> String {
    // Show only enough characters to distinguish tokens, because other people may see the screen.
    let masked = |secret: &Option<Secret>| match secret {
        Some(secret) => {
            format!(
                "{}… (use -o json to reveal)",
                escape(&secret.reveal().chars().take(4).collect::<String>())
            )
        }
        None => "none".to_owned(),
    };
    format!(
        "name\t{}\nurl\t{}\ntoken\t{}\nrouting key\t{}",
        escape(target.context.as_deref().unwrap_or("none")),
        target.display_urls(),
        masked(&target.token),
        masked(&target.routing_key),
    )
}

/// A row of `pd context list`.
#[derive(Serialize)]
struct Row {
    id: String,
    name: String,
    /// The first of `urls`.
    url: Option<String>,
    urls: Vec<String>,
    current: bool,
    token_from: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    team: Option<String>,
}

const COLUMNS: [Column<Row>; 4] = [
    column("CURRENT", |row, _| Cell::new(if row.current { "*" } else { "" })),
    column("NAME", |row, _| Cell::new(&row.name)),
    shrinking("URL", |row, _| Cell::optional(&row.url)),
    wide("TOKEN", |row, _| Cell::new(row.token_from)),
];

fn list(session: &mut Session) -> anyhow::Result<Exit> {
    let contexts = session.contexts()?;
    let current = session.explicit_target()?.0.or_else(|| contexts.current().map(str::to_owned));
    let items: Vec<_> = contexts
        .all()
        .map(|context| {
            let urls: Vec<_> =
                context.urls.iter().map(|url| url.as_str().trim_end_matches('/').to_owned()).collect();
            Row {
                id: context.name.clone(),
                name: context.name.clone(),
                url: urls.first().cloned(),
                urls,
                current: Some(&context.name) == current.as_ref(),
                team: contexts.default_team(&context.name).map(str::to_owned),
                token_from: match &context.token {
                    Some(TokenSource::Inline(_)) => "the file",
                    Some(TokenSource::File(_)) => "another file",
                    Some(TokenSource::Command(_)) => "a command",
                    None => "nowhere",
                },
            }
        })
        .collect();
    session.out.list("context", &items, &COLUMNS, session.now())?;
    if items.is_empty() {
        session.out.note("no contexts; add one with `pd context add NAME --url URL --token-file FILE`");
    }
    Ok(Exit::Ok)
}

/// In a dry run, prints the change to the named context and returns the exit status.
fn print_dry_run(
    session: &mut Session,
    dry: DryRun,
    name: &str,
    action: &str,
) -> anyhow::Result<Option<Exit>> {
    let context = json!({"id": name, "name": name});
    dry.without_check()
        .map(|preview| preview.report(session, "context", &context, &escape(action)))
        .transpose()
}

fn add(session: &mut Session, args: Add) -> anyhow::Result<Exit> {
    let urls: Vec<Url> = session.explicit_target()?.1;
    if urls.is_empty() {
        anyhow::bail!(CliError::usage("a context requires a server URL", "pass --url URL"));
    }
    let token = match (args.token_command, session.global.token_file.clone()) {
        (Some(command), _) => Some(TokenSource::Command(command)),
        (None, Some(file)) if file.as_os_str() == "-" => Some(TokenSource::Inline(read_token()?)),
        (None, Some(file)) => Some(TokenSource::File(std::path::absolute(&file).unwrap_or(file))),
        (None, None) => crate::session::env("PD_TOKEN").map(|token| TokenSource::Inline(Secret::new(&token))),
    };
    let routing_key = args.routing_key.as_deref().map(Secret::new);
    let context = Context {
        name: args.name.clone(),
        urls,
        token,
        routing_key,
        from: args.from,
        server: None,
        read_only: false,
        accent: None,
    };
    let path: PathBuf = session.contexts_file()?;
    let mut contexts = Contexts::load(&path)?;
    if args.force || contexts.get(&args.name).is_err() {
        let action = format!("add {} to {}", args.name, path.display());
        if let Some(exit) = print_dry_run(session, args.dry, &args.name, &action)? {
            return Ok(exit);
        }
    }
    contexts.add(context, args.force)?;
    if args.choose {
        contexts.set_current(&args.name)?;
    }
    session.out.note(&format!("added {} to {}", escape(&args.name), path.display()));
    if contexts.current() != Some(&args.name) {
        session.out.note(&format!("run `pd context use {}` to switch to it", escape(&args.name)));
    }
    Ok(Exit::Ok)
}

fn remove(session: &mut Session, args: &Remove) -> anyhow::Result<Exit> {
    let name = args.name.as_str();
    let mut contexts = session.contexts()?;
    contexts.get(name)?;
    if let Some(exit) = print_dry_run(session, args.dry, name, &format!("remove {name}"))? {
        return Ok(exit);
    }
    args.confirmation.ask(session, &format!("remove context {}", escape(name)))?;
    let was_current = contexts.current() == Some(name);
    contexts.remove(name)?;
    session.out.note(&format!("removed {}", escape(name)));
    match contexts.current() {
        Some(other) if was_current => {
            session.out.note(&format!("switched to {}, the only remaining context", escape(other)));
        }
        None if contexts.all().next().is_some() => {
            session.out.note("no context is selected; run `pd context use NAME` to select one");
        }
        _ => {}
    }
    Ok(Exit::Ok)
}

fn read_token() -> anyhow::Result<Secret> {
    let secret = Secret::new(&read_stdin()?);
    if secret.reveal().is_empty() {
        anyhow::bail!(CliError::usage("no token on standard input", "pipe the token to this command"));
    }
    Ok(secret)
}

pub(super) fn name(text: &str) -> Result<String, String> {
    let valid = (1..=63).contains(&text.len())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.'));
    let expected = "expected 1 to 63 letters, digits, dots, hyphens or underscores";
    if valid { Ok(text.to_owned()) } else { Err(expected.to_owned()) }
}

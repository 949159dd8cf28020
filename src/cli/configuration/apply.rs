//! `pd apply`: applies configuration files.

pub(crate) mod files;
mod plan;

use std::io::IsTerminal as _;
use std::path::PathBuf;
use std::time::Duration;

use http::Method;
use pd_client::{Client, Request, Timeouts};
use pd_wire::configuration::{Apply, Configuration, Plan};
use pd_wire::rest::envelope::One;

use crate::error::{CliError, Exit};
use crate::incidents::view::count_of;
use crate::session::Session;

pub(crate) use files::Files;
pub(crate) use plan::{describe as describe_plan, effect as describe_move};

/// Checking and storing a large configuration takes the server some time.
const APPLY_TIMEOUT: Duration = Duration::from_secs(120);

pub(crate) const PATH: &str = "/configuration";

const EXAMPLES: &str = "\
Examples:
  Show what would change, and for whom:
  $ pd apply -f oncall.toml --dry-run

  Apply all .toml and .json files of a directory:
  $ pd apply -f oncall/

  Also remove objects that are not in the files:
  $ pd apply -f oncall/ --prune

  In a pipeline, without a prompt:
  $ pd apply -f oncall/ --prune --yes

  Copy the configuration to another installation:
  $ pd export | pd apply -f - --context other";

/// Apply configuration files
///
/// Reads users, schedules, escalation policies, services, event rules and maintenance windows from TOML, JSON or YAML
/// files, compares them with the server's configuration, shows the changes and who will be on call instead of whom, and
/// applies them. Everything is checked before anything is written: an error names its file, object and field, and then
/// nothing is changed. Applying the same files again changes nothing. Overrides, snoozes and incidents are never
/// touched.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub(crate) struct Args {
    /// File, directory of .toml and .json files, or `-` for standard input; may be given several times
    #[arg(short, long = "file", value_name = "FILE|DIR|-", required = true)]
    files: Vec<PathBuf>,
    /// Show changes without making them
    #[arg(long)]
    dry_run: bool,
    /// Remove objects that are not in the files, of the kinds that these have
    #[arg(long)]
    prune: bool,
    /// Skip the confirmation prompt
    #[arg(short, long)]
    yes: bool,
    /// Exit with code 3 if there is nothing to do
    #[arg(long)]
    error_unchanged: bool,
}

pub(crate) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let files = Files::read(&args.files)?;
    let wish = ApplyOptions { dry_run: args.dry_run, prune: args.prune, yes: args.yes };
    let client = session.client().await?;
    let done = plan_and_apply(session, &client, &files, wish).await?;
    Ok(if done.changes.is_empty() && args.error_unchanged { Exit::Unchanged } else { Exit::Ok })
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct ApplyOptions {
    pub(crate) dry_run: bool,
    /// Remove objects that are not in the files.
    pub(crate) prune: bool,
    /// Skip the confirmation prompt.
    pub(crate) yes: bool,
}

/// Shows the plan, asks for confirmation if it removes anything, and applies it.
pub(crate) async fn plan_and_apply(
    session: &mut Session,
    client: &Client,
    files: &Files,
    wish: ApplyOptions,
) -> anyhow::Result<Plan> {
    let dry =
        submit(client, PATH, files, Apply { dry_run: true, prune: wish.prune, ..Apply::default() }).await?;
    let now = session.now();
    if wish.dry_run || dry.changes.is_empty() {
        show(session, &dry, wish.dry_run, now)?;
        return Ok(dry);
    }
    let removed = dry.changes.iter().filter(|change| plan::removes(change)).count();
    if removed > 0 && !wish.yes {
        if session.out.is_text() {
            session.out.text(&plan::describe(&dry))?;
        }
        confirm(session, removed)?;
    }
    let done = submit(
        client,
        PATH,
        files,
        Apply { prune: wish.prune, expect: Some(dry.digest.clone()), ..Apply::default() },
    )
    .await?;
    let shown_already = removed > 0 && !wish.yes && session.out.is_text();
    if shown_already {
        session.out.text(&plan::summary(&done, false))?;
    } else {
        show(session, &done, false, now)?;
    }
    Ok(done)
}

/// Applies what a command has put together. A dry run also prints it as lines for a file.
pub(crate) async fn apply_lines(
    session: &mut Session,
    client: &Client,
    lines: Configuration,
    dry_run: bool,
) -> anyhow::Result<Exit> {
    let path = if lines.is_on_call_only() { "/configuration/on_call" } else { PATH };
    let files = Files::from_configuration(lines);
    let plan = Plan {
        unnamed: Vec::new(),
        ..submit(client, path, &files, Apply { dry_run, ..Apply::default() }).await?
    };
    show(session, &plan, dry_run, session.now())?;
    if dry_run {
        print_lines(session, &files.configuration)?;
    }
    Ok(Exit::Ok)
}

/// Applies it without a word.
pub(crate) async fn apply_quietly(
    client: &Client,
    lines: Configuration,
    dry_run: bool,
) -> anyhow::Result<Plan> {
    submit(client, PATH, &Files::from_configuration(lines), Apply { dry_run, ..Apply::default() }).await
}

pub(crate) fn print_lines(session: &mut Session, lines: &Configuration) -> anyhow::Result<()> {
    if session.out.is_prose() {
        session.out.text(&format!("\n# The same for `pd apply`:\n{}", super::export::toml_of(lines)?))?;
    }
    Ok(())
}

pub(crate) fn show(
    session: &mut Session,
    plan: &Plan,
    dry_run: bool,
    now: pd_base::time::Timestamp,
) -> anyhow::Result<()> {
    let describe =
        |_: &crate::output::TimeFormat| format!("{}{}", plan::describe(plan), plan::summary(plan, dry_run));
    session.out.object("plan", plan, describe, now)?;
    for note in &plan.notes {
        session.out.note(&format!("note: {}", crate::output::escape(note)));
    }
    Ok(())
}

fn confirm(session: &mut Session, removed: usize) -> anyhow::Result<()> {
    if !std::io::stdin().is_terminal() || !std::io::stderr().is_terminal() {
        let message = format!(
            "{} would be removed, and there is no terminal to confirm it",
            count_of(removed, "thing")
        );
        return Err(CliError::usage(message, "check the plan with --dry-run, then add --yes").into());
    }
    if session.out.confirm(&format!("Remove {}?", count_of(removed, "thing")))? {
        Ok(())
    } else {
        Err(CliError::failed("nothing was done").into())
    }
}

/// `how` has all but the configuration.
pub(crate) async fn submit(client: &Client, path: &str, files: &Files, how: Apply) -> anyhow::Result<Plan> {
    let body = serde_json::to_value(Apply { configuration: files.configuration.clone(), ..how })?;
    // Safe to repeat: finished changes are skipped.
    let request = Request { repeatable: true, ..Request::command(Method::POST, path, body) };
    let patient = client.with_timeouts(Timeouts { attempt: APPLY_TIMEOUT, total: APPLY_TIMEOUT });
    match patient.send(&request).await {
        Ok(answer) => Ok(answer.json::<One<Plan>>()?.0),
        Err(pd_client::Error::Refused { status: 400, errors, .. }) if !errors.is_empty() => {
            let lines: Vec<String> = errors.iter().map(|error| files.locate(error)).collect();
            Err(CliError::failed(lines.join("\n")).into())
        }
        Err(error) => Err(error.into()),
    }
}

//! `pd apply`: applies configuration files.

mod discovery;
pub mod files;
mod plan;
mod schema;

use std::io::IsTerminal as _;
use std::path::PathBuf;
use std::time::Duration;

use pd_base::kind::Kind;
use pd_base::text::count_of;
use pd_client::Client;
use pd_wire::configuration::{Apply, Configuration, Plan};
use pd_wire::endpoint::Endpoint;
use pd_wire::endpoints::{APPLY, APPLY_ON_CALL, APPLY_TEAM, APPLY_WITHOUT_USERS};
use pd_wire::param;
use pd_wire::rest::envelope::One;

use crate::confirmation::Confirmation;
use crate::error::{CliError, Exit};
use crate::incidents::still_paging;
use crate::lookup;
use crate::object::created_line;
use crate::output::{escape, pretty};
use crate::services::condition;
use crate::session::Session;
use crate::team_scope::require_support;

pub use files::Files;
pub use plan::{describe as describe_plan, effect as describe_move, summary as summarize_plan};

/// The timeout for an apply request. It is generous, because the server needs time to validate and store a large
/// configuration.
const APPLY_TIMEOUT: Duration = Duration::from_secs(120);

/// One of the apply endpoints. Each endpoint accepts different kinds of objects, and therefore requires different
/// permissions.
pub(crate) type ApplyEndpoint = Endpoint<(), Apply, One<Plan>>;

const EXAMPLES: &str = "\
Examples:
  Preview the changes and who they affect:
  $ pd apply -f oncall.toml --dry-run

  Apply all TOML, JSON and YAML files in a directory:
  $ pd apply -f oncall/

  Also remove objects that are not in the files:
  $ pd apply -f oncall/ --prune

  Apply one team's file, as a manager of that team:
  $ pd apply -f payments.toml --team payments --prune
  In CI, without prompting:
  $ pd apply -f oncall/ --prune --yes

  Copy the configuration to another installation:
  $ pd export | pd apply -f - --context other

  Get completion and validation in your editor:
  $ pd apply --schema > pd.schema.json";

/// Apply configuration files
///
/// Reads users, schedules, escalation policies, services, event rules and maintenance windows from TOML, JSON or YAML
/// files and compares them with the server's configuration. Shows the changes, including their effect on who is on
/// call, and applies them.
///
/// Everything is validated first. If there is an error, pd reports the file, object and field, and changes nothing.
/// Applying is idempotent, and never affects overrides, snoozes or incidents.
///
/// In a directory, hidden files are ignored, and YAML files that belong to other tools are skipped with a warning.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub struct Args {
    /// File, directory, or `-` for standard input (repeatable)
    #[arg(short, long = "file", value_name = "FILE|DIR|-", required_unless_present_any = ["bare_files", "schema"])]
    files: Vec<PathBuf>,
    /// The same without `-f`
    #[arg(value_name = "FILE", hide = true)]
    bare_files: Vec<PathBuf>,
    /// Show changes without making them
    #[arg(long)]
    dry_run: bool,
    /// Remove objects missing from the files (only for object types that the files contain)
    #[arg(long)]
    prune: bool,
    /// Change and prune only this team's objects; needs the manager role instead of admin
    #[arg(long, value_name = "TEAM")]
    team: Option<String>,
    /// Skip the confirmation prompt
    #[arg(short, long)]
    yes: bool,
    /// Exit with code 3 if there is nothing to do
    #[arg(long)]
    error_unchanged: bool,
    /// Print the JSON Schema of the files and exit; needs no server
    #[arg(long, conflicts_with_all = ["files", "bare_files", "dry_run", "prune", "team", "error_unchanged"])]
    schema: bool,
}

pub async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    if args.schema {
        session.out.raw(format!("{}\n", pretty(&schema::for_editors())).as_bytes())?;
        return Ok(Exit::Ok);
    }
    let mut files = Files::read(&[args.files, args.bare_files].concat())?;
    files.is_source_of_truth = true;
    for skipped in &files.skipped {
        let file = escape(&skipped.display().to_string());
        session.out.warn(&format!(
            "skipped {file}: not recognized as pd configuration; to apply it, name it with -f"
        ));
    }
    condition::warn_about_files(session, &files.configuration);
    let options = ApplyOptions { dry_run: args.dry_run, prune: args.prune, can_prune: true, yes: args.yes };
    let client = session.client().await?;
    if let Some(name) = &args.team {
        require_support(&client, "apply a team's file", "apply the whole account's files").await?;
        files.team =
            Some(lookup::find_for_removal(session, &client, Kind::Team, name).await?.head.id.clone());
    }
    let plan = plan_and_apply(session, &client, &files, options).await?;
    if plan.changes.is_empty() && !args.dry_run {
        // Applying the empty plan only marks the objects as managed by a file, so a failure is not worth an error.
        let empty = Apply { expect: Some(plan.digest.clone()), ..Apply::default() };
        drop(submit(&client, APPLY, &files, empty).await);
    }
    Ok(if plan.changes.is_empty() && args.error_unchanged { Exit::Unchanged } else { Exit::Ok })
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ApplyOptions {
    pub dry_run: bool,
    /// Remove objects that are not in the files.
    pub prune: bool,
    /// Whether the command has `--prune`. If not, text output omits the objects that it would remove.
    pub can_prune: bool,
    /// Skip the confirmation prompt.
    pub yes: bool,
}

/// Shows the plan and applies it. Asks for confirmation first if the plan removes anything, or, on a terminal, if it
/// affects teams.
pub async fn plan_and_apply(
    session: &mut Session,
    client: &Client,
    files: &Files,
    options: ApplyOptions,
) -> anyhow::Result<Plan> {
    let mut preview =
        submit(client, APPLY, files, Apply { dry_run: true, prune: options.prune, ..Apply::default() })
            .await?;
    let hides_unnamed = !options.can_prune && session.out.is_text();
    if hides_unnamed {
        preview.unnamed.clear();
    }
    let now = session.now();
    if options.dry_run || preview.changes.is_empty() {
        show(session, &preview, options.dry_run, now)?;
        still_paging::after_disabling_by_name(session, client, &plan::disabled_services(&preview)).await;
        return Ok(preview);
    }
    let removed = preview.changes.iter().filter(|change| plan::removes(change)).count();
    let affects_teams = !preview.team_impact.is_empty() && session.out.can_prompt();
    let needs_confirmation = (removed > 0 || affects_teams) && !options.yes;
    if needs_confirmation {
        if session.out.is_text() {
            session.out.text(&plan::describe(&preview))?;
        }
        if removed > 0 {
            confirm(session, removed)?;
        } else {
            Confirmation { yes: false }.ask(session, "apply these changes")?;
        }
    }
    let sets_window = preview.changes.iter().any(plan::sets_window);
    let windows_before = if sets_window { still_paging::open_windows(client).await } else { None };
    let mut applied = submit(
        client,
        APPLY,
        files,
        Apply { prune: options.prune, expect: Some(preview.digest.clone()), ..Apply::default() },
    )
    .await?;
    if hides_unnamed {
        applied.unnamed.clear();
    }
    let shown_already = needs_confirmation && session.out.is_text();
    if shown_already {
        session.out.text(&plan::summary(&applied, false))?;
        show_notes(session, &applied);
    } else {
        show(session, &applied, false, now)?;
    }
    if let Some(before) = windows_before {
        still_paging::after_windows(session, client, &before).await;
    }
    still_paging::after_disabling_by_name(session, client, &plan::disabled_services(&applied)).await;
    Ok(applied)
}

/// Applies a configuration that a command has built. A dry run also prints it in configuration file syntax.
pub async fn apply_configuration(
    session: &mut Session,
    client: &Client,
    configuration: Configuration,
    dry_run: bool,
) -> anyhow::Result<Exit> {
    let endpoint = endpoint_for(&configuration);
    let files = Files::from_configuration(configuration);
    let plan = Plan {
        unnamed: Vec::new(),
        ..submit(client, endpoint, &files, Apply { dry_run, ..Apply::default() }).await?
    };
    show(session, &plan, dry_run, session.now())?;
    if dry_run {
        print_configuration(session, &files.configuration)?;
    }
    Ok(Exit::Ok)
}

/// Applies a configuration that holds one new object, and reports it as `created KIND NAME (ID)`.
pub(crate) async fn create_object(
    session: &mut Session,
    client: &Client,
    kind: Kind,
    name: &str,
    configuration: Configuration,
    dry_run: bool,
) -> anyhow::Result<Exit> {
    // Dry runs and machine-readable formats print the plan.
    if dry_run || !session.out.is_prose() {
        return apply_configuration(session, client, configuration, dry_run).await;
    }
    let endpoint = endpoint_for(&configuration);
    let plan = submit(client, endpoint, &Files::from_configuration(configuration), Apply::default()).await?;
    let id = lookup::id(client, kind, name).await?;
    session.out.text(&created_line(kind, name, &id))?;
    show_notes(session, &plan);
    Ok(Exit::Ok)
}

/// Returns the endpoint that needs the lowest role for this configuration.
fn endpoint_for(configuration: &Configuration) -> ApplyEndpoint {
    if configuration.is_on_call_only() {
        APPLY_ON_CALL
    } else if configuration.users.is_none() {
        APPLY_WITHOUT_USERS
    } else {
        APPLY
    }
}

/// Applies a configuration without printing anything.
pub async fn apply_quietly(
    client: &Client,
    configuration: Configuration,
    dry_run: bool,
) -> anyhow::Result<Plan> {
    let endpoint = endpoint_for(&configuration);
    submit(client, endpoint, &Files::from_configuration(configuration), Apply { dry_run, ..Apply::default() })
        .await
}

pub fn print_configuration(session: &mut Session, configuration: &Configuration) -> anyhow::Result<()> {
    if session.out.is_prose() {
        session.out.text(&format!(
            "\n# Equivalent configuration for `pd apply`:\n{}",
            super::export::toml_of(configuration)?
        ))?;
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
    show_notes(session, plan);
    Ok(())
}

pub fn show_notes(session: &mut Session, plan: &Plan) {
    for note in &plan.notes {
        session.out.note(&format!("note: {}", escape(note)));
    }
    for email in &plan.former_users {
        session
            .out
            .note(&format!("warning: {} was offboarded or deleted, and gets access again", escape(email)));
    }
}

fn confirm(session: &mut Session, removed: usize) -> anyhow::Result<()> {
    if !std::io::stdin().is_terminal() || !std::io::stderr().is_terminal() {
        let message = format!(
            "cannot remove {} without confirmation: not running in a terminal",
            count_of(removed, "object")
        );
        return Err(CliError::usage(message, "check the plan with --dry-run, then add --yes").into());
    }
    if session.out.confirm(&format!("Remove {}?", count_of(removed, "object")))? {
        Ok(())
    } else {
        Err(CliError::failed("canceled; no changes were made").into())
    }
}

/// Submits the configuration in `files` and returns the plan. `options` supplies the request's other fields.
pub async fn submit(
    client: &Client,
    endpoint: ApplyEndpoint,
    files: &Files,
    options: Apply,
) -> anyhow::Result<Plan> {
    let body = Apply { configuration: files.configuration.clone(), ..options };
    let mut request = match &files.team {
        Some(team) => APPLY_TEAM.send_to(team, body),
        None => endpoint.send(body),
    };
    if files.is_source_of_truth {
        request = request.with(param::FROM_FILE, true);
    }
    match client.for_slow_request(APPLY_TIMEOUT).call(&request).await {
        Ok(response) => Ok(response.json::<One<Plan>>()?.0),
        Err(pd_client::Error::Rejected { status: 400, errors, .. }) if !errors.is_empty() => {
            let messages: Vec<String> = errors.iter().map(|error| files.locate(error)).collect();
            Err(CliError::failed(messages.join("\n")).into())
        }
        Err(error) => Err(error.into()),
    }
}

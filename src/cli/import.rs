//! `pd import`: imports a spreadsheet, or an account from PagerDuty, Opsgenie, Grafana OnCall or another `pd`
//! server.

mod files;
mod id_table;
mod overrides;
mod people;
mod rota;
mod spreadsheet;
mod verify;

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use pd_base::text::count_of;
use pd_base::time::Timestamp;
use pd_client::response_cache::SavedResponses;
use pd_client::{Client, Secret, ServerKind, Target, Timeouts, contexts};
use pd_commands::configuration::apply::{self, ApplyOptions, Files};
use pd_commands::error::{CliError, Exit};
use pd_commands::input::file_or_stdin;
use pd_commands::output::{Tone, escape};
use pd_commands::session::{Session, env};
use pd_import::rehearsal::Rehearsal;
use pd_import::{TranslatedAccount, grafana_oncall, opsgenie, pagerduty};
use url::Url;

/// Timeouts for requests to the source account. `total` limits how long a request waits for a rate limit to reset.
const TIMEOUTS: Timeouts = Timeouts { attempt: Duration::from_secs(30), total: Duration::from_secs(330) };

/// Import from PagerDuty, Opsgenie, Grafana OnCall or a spreadsheet
///
/// The source is never modified, and anything that cannot be imported is listed. To verify an account, pd compares the
/// next 90 days of shifts and the routing of the last 30 days of alerts. Imports are safe to repeat, and an interrupted
/// import resumes where it left off.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    Pagerduty(Pagerduty),
    Opsgenie(Opsgenie),
    GrafanaOncall(GrafanaOncall),
    People(people::Args),
    Rota(rota::Args),
}

const EXAMPLES: &str = "\
Examples:
  Preview what can and cannot be imported:
  $ pd import pagerduty --from-token-file key.txt --dry-run

  Run the import (integrations keep their routing keys):
  $ pd import pagerduty --from-token-file key.txt

  Save the configuration to a file instead of applying it:
  $ pd import pagerduty --from-token-file key.txt --save account.json

  Import from another pd server:
  $ pd import pagerduty --from https://other.example.org --from-token-file key.txt";

/// Import an account from PagerDuty or another pd server
///
/// Reads users with their contact methods and notification rules, teams, schedules with layers and overrides,
/// escalation policies, services with their integration keys, and maintenance windows, then applies them like `pd
/// apply`. The source is never modified, and anything that cannot be imported is listed. Imports are safe to repeat.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
struct Pagerduty {
    /// URL of the API to read from
    #[arg(long, value_name = "URL", default_value = "https://api.pagerduty.com", value_parser = contexts::url)]
    from: Url,
    #[command(flatten)]
    options: Options,
}

const OPSGENIE_EXAMPLES: &str = "\
Examples:
  $ pd import opsgenie --from-token-file key.txt --dry-run
  $ pd import opsgenie --from-token-file key.txt --keys integrations.txt
  $ pd import opsgenie --from https://api.eu.opsgenie.com --from-token-file key.txt --to oncall
  $ pd import opsgenie --from-token-file key.txt --to terraform";

/// Import an account from Opsgenie
///
/// Run this before the account is migrated to Jira or shut down, because it cannot be read afterward. The API key needs
/// read and configuration access.
#[derive(Debug, clap::Args)]
#[command(after_long_help = OPSGENIE_EXAMPLES)]
struct Opsgenie {
    /// URL of the API to read from
    #[arg(long, value_name = "URL", default_value = "https://api.opsgenie.com", value_parser = contexts::url)]
    from: Url,
    /// File with the integration keys, which the API does not expose (NAME = KEY lines, or Terraform state)
    #[arg(long, value_name = "FILE")]
    keys: Option<PathBuf>,
    #[command(flatten)]
    options: Options,
}

const GRAFANA_EXAMPLES: &str = "\
Examples:
  $ pd import grafana-oncall --from https://oncall.example.org --from-token-file key.txt --dry-run
  $ pd import grafana-oncall --from http://engine:8080 --from-token-file key.txt --database oncall.db
  $ pd import grafana-oncall --from https://oncall-prod-us-central-0.grafana.net/oncall --grafana-url https://acme.grafana.net";

/// Import from a Grafana OnCall instance
///
/// Requires an OnCall admin token. Integration URLs keep their paths, so alert sources only need to change the host.
#[derive(Debug, clap::Args)]
#[command(after_long_help = GRAFANA_EXAMPLES)]
struct GrafanaOncall {
    /// URL of the OnCall engine
    #[arg(long, value_name = "URL", value_parser = contexts::url)]
    from: Url,
    /// OnCall's SQLite database
    ///
    /// Provides data that the API does not expose: phone numbers, names, heartbeat intervals and the "important" flag
    /// on round-robin steps.
    #[arg(long, value_name = "FILE")]
    database: Option<PathBuf>,
    /// URL of the Grafana instance, which Grafana Cloud requires with a service account token (glsa_...)
    #[arg(long, value_name = "URL", value_parser = contexts::url)]
    grafana_url: Option<Url>,
    #[command(flatten)]
    options: Options,
}

#[derive(Debug, clap::Args)]
struct Options {
    /// Read the source API key from this file instead of PAGERDUTY_TOKEN, OPSGENIE_TOKEN or GRAFANA_ONCALL_TOKEN
    #[arg(long, value_name = "FILE")]
    from_token_file: Option<PathBuf>,
    /// Show changes without making them
    #[arg(long, group = "mode")]
    dry_run: bool,
    /// Save a single JSON file for `pd apply` instead of applying
    #[arg(long, value_name = "FILE", group = "mode")]
    save: Option<PathBuf>,
    /// Write files for `pd apply` instead of applying; name the directory `terraform` for Terraform output
    #[arg(long, value_name = "DIR", group = "mode")]
    to: Option<PathBuf>,
    /// Only import overrides and compare shifts; use this after applying the files
    #[arg(long, group = "mode")]
    finish: bool,
    /// Write the CSV table of old and new IDs to this file [default: imported-ids.csv in the state directory]
    #[arg(long, value_name = "FILE", conflicts_with_all = ["dry_run", "save", "to"])]
    ids: Option<PathBuf>,
}

pub(crate) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    match args.command {
        Command::People(args) => people::run(session, args).await,
        Command::Rota(args) => rota::run(session, args).await,
        Command::Pagerduty(Pagerduty { from, options }) => {
            import(
                session,
                options.source(from, None, "PAGERDUTY_TOKEN")?,
                options,
                async |source, now, progress| {
                    Ok(pagerduty::translate(&pagerduty::fetch(source, now, progress).await?, now))
                },
            )
            .await
        }
        Command::Opsgenie(Opsgenie { from, keys, options }) => {
            let keys =
                opsgenie::Keys::parse(&keys.as_deref().map(file_or_stdin).transpose()?.unwrap_or_default());
            let keys = keys.map_err(|reason| {
                CliError::usage(format!("--keys: {reason}"), "use one NAME = KEY pair per line")
            })?;
            import(
                session,
                options.source(from, Some(ServerKind::Opsgenie), "OPSGENIE_TOKEN")?,
                options,
                async |source, now, progress| {
                    Ok(opsgenie::translate(&opsgenie::fetch(source, now, progress).await?, &keys, now))
                },
            )
            .await
        }
        Command::GrafanaOncall(GrafanaOncall { from, database, grafana_url, options }) => {
            let unreadable = |error| {
                CliError::usage(
                    format!("--database: {error}"),
                    "specify OnCall's SQLite file, usually oncall.db",
                )
            };
            let database =
                database.as_deref().map(grafana_oncall::Database::read).transpose().map_err(unreadable)?;
            let (target, mut auth_hint) =
                options.source(from, Some(ServerKind::GrafanaOncall), "GRAFANA_ONCALL_TOKEN")?;
            let is_service_account =
                target.token.as_ref().is_some_and(|token| token.reveal().starts_with("glsa_"));
            if is_service_account && grafana_url.is_none() {
                auth_hint.push_str(", and name your Grafana with --grafana-url");
            }
            import(session, (target, auth_hint), options, async |source, now, progress| {
                let source = source.clone().with_grafana_url(grafana_url.as_ref());
                Ok(grafana_oncall::translate(
                    &grafana_oncall::fetch(&source, now, progress).await?,
                    database.as_ref(),
                    now,
                ))
            })
            .await
        }
    }
}

impl Options {
    /// Returns the connection details of the source account, and the hint to show if it rejects the API key.
    fn source(
        &self,
        url: Url,
        server: Option<ServerKind>,
        variable: &str,
    ) -> anyhow::Result<(Target, String)> {
        let token = self.from_token_file.as_deref().map(file_or_stdin).transpose()?.or_else(|| env(variable));
        let hint = format!("pass it with --from-token-file FILE, or set {variable}");
        let token = token.ok_or_else(|| CliError::usage("missing API key for the source account", hint))?;
        let token_origin = if self.from_token_file.is_some() { "--from-token-file" } else { variable };
        let target = Target {
            context: None,
            urls: vec![url],
            token: Some(Secret::new(&token)),
            routing_key: None,
            from: None,
            server,
        };
        Ok((target, format!("check the key in {token_origin}, its permissions, and the URL in --from")))
    }
}

async fn import(
    session: &mut Session,
    (from, auth_hint): (Target, String),
    options: Options,
    read: impl AsyncFnOnce(
        &Client,
        Timestamp,
        &dyn Fn(&'static str, u64, u64),
    ) -> Result<TranslatedAccount, pd_client::Error>,
) -> anyhow::Result<Exit> {
    options.to.as_deref().map(files::check_empty).transpose()?;
    // Save the responses so that an interrupted import can be resumed. The import still works if they cannot be
    // saved.
    let saved = session
        .directories()
        .ok()
        .and_then(|dirs| SavedResponses::open(&dirs.state.join("import"), &from, session.now()).ok())
        .map(Arc::new);
    let urls = from.display_urls();
    let mut source = session
        .client_with(from, Timeouts { total: session.global.retry.unwrap_or(TIMEOUTS.total), ..TIMEOUTS })?;
    let mut started_at = session.now().whole_second();
    if let Some(saved) = &saved {
        source = source.with_saved(Arc::clone(saved));
        started_at = saved.began;
        if saved.found > 0 {
            session.out.note(&format!(
                "resuming the import started at {} ({} already fetched)",
                started_at.to_iso(),
                count_of(saved.found, "response")
            ));
        }
    }
    let bar = session.out.progress();
    let account = read(&source, started_at, &|what, done, total| bar.show(what, done, total)).await;
    drop(bar);
    let result = match account {
        Ok(account) => import_and_verify(session, account, &options, started_at).await,
        Err(pd_client::Error::Auth { message, .. }) => {
            Err(CliError::auth(format!("{urls} rejected the API key: {message}"), auth_hint).into())
        }
        Err(error) => Err(error.into()),
    };
    let is_interrupted = result
        .as_ref()
        .is_err_and(|error| error.downcast_ref().is_some_and(pd_client::Error::is_unavailable));
    match saved {
        Some(_) if is_interrupted => session.out.note("run the same command again to resume the import"),
        Some(saved) => saved.remove().context("cannot remove the saved responses")?,
        None => {}
    }
    result
}

/// Saves or applies the account, then verifies its shifts and routing against the source.
async fn import_and_verify(
    session: &mut Session,
    mut account: TranslatedAccount,
    options: &Options,
    read_at: Timestamp,
) -> anyhow::Result<Exit> {
    let rehearsal = Rehearsal::settle(&mut account, read_at);
    let client = if options.save.is_some() || options.to.is_some() {
        save(session, &mut account, options)?;
        None
    } else {
        let client = session.client().await?;
        apply(session, &client, &mut account, options).await?;
        (!options.dry_run).then_some(client)
    };
    if let Some(client) = &client
        && let Err(error) =
            id_table::write(session, client, &account.source_ids, options.ids.as_deref()).await
    {
        // Record the error and continue. The import itself succeeded, and its checks must still run.
        account
            .skipped
            .push(format!("the table of old and new IDs ({error:#}); repeat with --finish --ids FILE"));
    }
    print_skipped(session, &account.skipped);
    let same_shifts = match (&client, &rehearsal) {
        (Some(client), _) => verify::shifts_on_server(session, client, &account, read_at).await?,
        (None, Some(rehearsal)) => verify::print_shifts(session, &account, &rehearsal.shifts(&account)),
        (None, None) => false,
    };
    let same_routes = rehearsal.is_some_and(|rehearsal| verify::routes(session, &rehearsal, &account));
    Ok(if same_shifts && same_routes && account.skipped.is_empty() { Exit::Ok } else { Exit::PartlyDone })
}

fn save(session: &mut Session, account: &mut TranslatedAccount, options: &Options) -> anyhow::Result<()> {
    if let Some(path) = &options.save {
        let text = serde_json::to_string_pretty(&account.configuration)? + "\n";
        files::save_private(path, &text).with_context(|| format!("cannot write {}", path.display()))?;
    }
    if !account.overrides.is_empty() {
        session.out.note(&format!(
            "{} overrides were not saved, because configuration files cannot contain overrides",
            account.overrides.len()
        ));
    }
    if let Some(folder) = &options.to {
        let commands = escape(&files::write(folder, std::mem::take(&mut account.configuration))?);
        session.out.note(&format!(
            "files written; next, run {commands}, then repeat this import with --finish instead of --to"
        ));
    }
    Ok(())
}

async fn apply(
    session: &mut Session,
    client: &Client,
    account: &mut TranslatedAccount,
    options: &Options,
) -> anyhow::Result<()> {
    if !options.finish {
        let mut configuration = std::mem::take(&mut account.configuration);
        if let Some(imported) = &mut configuration.event_rules {
            // Applying replaces the whole list of rules, so include the rules that were created on this server.
            let mut rules =
                pd_commands::configuration::export::current(client).await?.event_rules.unwrap_or_default();
            rules.retain(|existing| imported.iter().all(|rule| rule.name != existing.name));
            imported.splice(..0, rules);
        }
        let apply_options =
            ApplyOptions { dry_run: options.dry_run, prune: false, can_prune: false, yes: false };
        apply::plan_and_apply(session, client, &Files::from_configuration(configuration), apply_options)
            .await?;
    }
    if !options.dry_run {
        let (created, existing) = overrides::import_overrides(
            client,
            &account.overrides,
            &mut account.skipped,
            &session.out.progress(),
        )
        .await?;
        if created + existing > 0 {
            session.out.note(&format!("{created} overrides created, {existing} already existed"));
        }
    }
    Ok(())
}

fn print_skipped(session: &mut Session, lines: &[String]) {
    if lines.is_empty() {
        return;
    }
    session.out.note(&Tone::Warning.paint("not imported:"));
    for line in lines {
        session.out.note(&format!("  {}", escape(line)));
    }
}

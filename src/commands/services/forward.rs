//! `pd forward`: forwards a service's alerts to another system.

use std::path::PathBuf;

use pd_base::kind::Kind;
use pd_wire::configuration::Configuration;
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::rest::forward::{Forward, ForwardSettings};
use pd_wire::rest::service::Service;

use crate::configuration::apply;
use crate::dry_run::DryRun;
use crate::edit;
use crate::error::Exit;
use crate::input::file_or_stdin;
use crate::lookup;
use crate::object::{Name, Object, Removal, TeamList, takes, with_field};
use crate::output::{Cell, Column, Tone, column, escape, shrinking, wide};
use crate::session::Session;

const CREATE_EXAMPLES: &str = "\
Examples:
  $ pd forward create shop pagerduty --key-file routing-key.txt
  $ pd forward create shop opsgenie https://api.eu.opsgenie.com --key-file key.txt
  $ pd forward create shop alertmanager http://alertmanager:9093";

/// Forward alerts to another system
///
/// During a migration, both systems receive every alert. Acknowledging or resolving an incident here does the same in
/// the other system.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    Create(Create),
    /// List forwarding destinations with their backlogs and errors
    #[command(after_long_help = "Examples:\n  $ pd forward list")]
    List(TeamList),
    /// Show a forward with its backlog and last error
    #[command(after_long_help = "Examples:\n  $ pd forward show shop-pagerduty")]
    #[command(mut_arg("name", takes(Kind::Forward)))]
    Show(Name),
    #[command(flatten)]
    Change(Box<edit::Command<edit::services::Forward>>),
    /// Delete a forward and its queued events
    #[command(
        after_long_help = "Examples:\n  $ pd forward delete shop-pagerduty",
        mut_arg("name", takes(Kind::Forward))
    )]
    Delete(Removal),
}

/// Start forwarding a service's alerts
#[derive(Debug, clap::Args)]
#[command(after_long_help = CREATE_EXAMPLES)]
struct Create {
    /// Service name or ID
    #[arg(value_name = "SERVICE")]
    service: String,
    /// Destination type; `url` receives events in PagerDuty Events API v2 format
    #[arg(value_parser = ["pagerduty", "opsgenie", "alertmanager", "url"], ignore_case = true)]
    to: String,
    /// Destination URL [default for PagerDuty and Opsgenie: the US region]
    #[arg(value_name = "URL", required_if_eq_any = [("to", "alertmanager"), ("to", "url")])]
    address: Option<String>,
    /// File containing the destination's integration key or a bearer token; `-` reads standard input
    #[arg(long, value_name = "FILE", required_if_eq_any = [("to", "pagerduty"), ("to", "opsgenie")])]
    key_file: Option<PathBuf>,
    /// Name [default: SERVICE-TO]
    #[arg(long)]
    name: Option<String>,
    #[command(flatten)]
    dry: DryRun,
}

const COLUMNS: [Column<Forward>; 9] = [
    shrinking("NAME", |forward, _| Cell::new(&forward.name)),
    shrinking("SERVICE", |forward, _| Cell::new(forward.service.name())),
    column("TO", |forward, _| Cell::new(&forward.to)),
    column("SENT", |forward, _| Cell::new(forward.sent.to_string())),
    column("WAITING", |forward, _| Cell::new(forward.waiting.to_string())),
    column("SKIPPED", |forward, _| Cell::new(forward.skipped.to_string())),
    shrinking("PROBLEM", |forward, _| Cell::optional(&forward.problem).tone(Tone::Bad)),
    wide("URL", |forward, _| Cell::new(&forward.url)),
    wide("ID", |forward, _| Cell::new(&forward.head.id)),
];

const FORWARDS: Object<Forward> = Object::new(Kind::Forward, &COLUMNS);

pub async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    match args.command {
        Command::Change(command) => command.run(session).await,
        Command::Create(args) => create(session, args).await,
        Command::Show(args) => FORWARDS.show_columns(session, &args).await,
        Command::List(args) => FORWARDS.list_by_team(session, args).await,
        Command::Delete(args) => {
            let describe_forward = |forward: &Forward| {
                format!("the forward {} (queued events: {})", escape(&forward.name), forward.waiting)
            };
            let Some(deleted) = FORWARDS
                .remove(session, &args, |forward| format!("delete {}", describe_forward(forward)))
                .await?
            else {
                return Ok(Exit::Ok);
            };
            FORWARDS.print(session, &deleted, |_| format!("deleted {}", describe_forward(&deleted)))
        }
    }
}

async fn create(session: &mut Session, args: Create) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let key = args.key_file.as_deref().map(file_or_stdin).transpose()?;
    let service = lookup::find_as::<Service>(&client, Kind::Service, &args.service).await?.into_inner().name;
    let name = args.name.unwrap_or_else(|| format!("{service}-{}", args.to.to_lowercase()));
    let new = ForwardSettings { name: name.clone(), service, to: args.to, url: args.address, key: None };
    let description = format!("create the forward {}", escape(&name));
    let call = endpoints::CREATE_FORWARD.send(One(ForwardSettings { key, ..new.clone() }));
    if let Some(preview) = args.dry.check(&client, &call).await? {
        // Machine-readable output always includes the URL, even if it is null.
        let exit = preview.report(session, "forward", &with_field(&new, "url", &new.url), &description)?;
        apply::print_configuration(
            session,
            &Configuration { forwards: Some(vec![new]), ..Default::default() },
        )?;
        return Ok(exit);
    }
    let created = client.submit(call).await?;
    if let Some(problem) = &created.problem {
        session.out.warn(&format!("events cannot be forwarded yet: {}", escape(problem)));
    }
    FORWARDS.print(session, &created, |_| {
        format!("created {}; run `pd forward list` to check delivery", escape(&created.name))
    })
}

//! `pd change`: records and lists change events, which appear in the timelines of subsequent incidents.

use pd_base::kind::Kind;
use pd_client::{Request, events};
use pd_wire::endpoints;
use pd_wire::rest::change_event::ChangeEvent;
use pd_wire::rest::change_event::{ChangePayload, NewChangeEvent, NewChangeLink};
use serde_json::Value;

use crate::dry_run::DryRun;
use crate::error::{CliError, Exit};
use crate::incidents::view::names;
use crate::lookup;
use crate::output::{Cell, Column, column, escape, shrinking, wide};
use crate::session::Session;
use crate::team_scope::TeamArgs;

/// Record and list deployments and other changes
///
/// Changes do not page anyone. They appear in the timeline of any incident that opens on the same service within a day.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    Add(Add),
    /// List changes, newest first
    #[command(after_long_help = "Examples:\n  $ pd change list --service shop")]
    List {
        /// Filter by service
        #[arg(long, value_name = "SERVICE")]
        service: Option<String>,
        #[command(flatten)]
        teams: TeamArgs,
        /// Maximum number of changes
        #[arg(long, default_value_t = 30)]
        limit: usize,
    },
    /// Show a change
    #[command(after_long_help = "Examples:\n  $ pd change show Q1A2B3C4D5E6F7")]
    Show {
        /// Change ID, as printed by `pd change list -q`
        #[arg(value_name = "ID")]
        id: String,
    },
}

/// Record a change
#[derive(Debug, clap::Args)]
#[command(
    after_long_help = "Examples:\n  $ pd change add 'deployed 2.4.1' --service shop --link https://ci.example.com/7"
)]
struct Add {
    /// One-line summary of the change
    #[arg(value_name = "SUMMARY", required = true)]
    summary: Vec<String>,
    /// Service name or ID, instead of a routing key
    #[arg(long, value_name = "SERVICE", conflicts_with = "routing_key")]
    service: Option<String>,
    /// Routing key to use instead of the context's
    #[arg(long, value_name = "KEY")]
    routing_key: Option<String>,
    /// Where the change was made
    #[arg(long)]
    source: Option<String>,
    /// Link to more details
    #[arg(long, value_name = "URL")]
    link: Vec<String>,
    #[command(flatten)]
    dry: DryRun,
}

const KIND: &str = "change_event";
const COLUMNS: [Column<ChangeEvent>; 5] = [
    column("WHEN", |change, times| Cell::new(times.show(&change.timestamp))),
    shrinking("SERVICE", |change, _| Cell::new(names(&change.services))),
    shrinking("SUMMARY", |change, _| Cell::new(&change.summary)),
    shrinking("SOURCE", |change, _| Cell::optional(&change.source)),
    wide("LINK", |change, _| change.links.first().map(|link| Cell::new(&link.href)).unwrap_or_default()),
];

pub async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let (service, teams, limit) = match args.command {
        Command::Add(args) => return add(session, args).await,
        Command::Show { id } => {
            let change = session.client().await?.one(&endpoints::GET_CHANGE_EVENT.call_at(&id)).await?;
            return session.show_row(KIND, &change, &COLUMNS);
        }
        Command::List { service, teams, limit } => (service, teams, limit),
    };
    let client = session.client().await?;
    let scope = teams.without_default_if(service.is_some()).resolve(session, &client).await?;
    let request = match service {
        Some(name) => {
            endpoints::LIST_SERVICE_CHANGE_EVENTS.call_at(&lookup::id(&client, Kind::Service, &name).await?)
        }
        None => endpoints::LIST_CHANGE_EVENTS.call(),
    };
    let found = client.list(&scope.add_to(&client, request).await?, limit).await?;
    session.list(KIND, &found.items, &COLUMNS, "no changes")
}

async fn add(session: &mut Session, args: Add) -> anyhow::Result<Exit> {
    let client = if args.service.is_some() {
        session.client_for_events()?
    } else {
        session.client_for_routing_key()?
    };
    let key = match &args.service {
        Some(service) => {
            Some(events::routing_key(&client, service).await?).filter(|key| !key.starts_with('('))
        }
        None => args
            .routing_key
            .or_else(|| client.target().routing_key.as_ref().map(|key| key.reveal().to_owned())),
    };
    let key = key.ok_or_else(|| {
        CliError::usage("no routing key is set", "pass --routing-key, or --service if you are a manager")
    })?;
    let summary = args.summary.join(" ");
    let links = args.link.into_iter().map(|href| NewChangeLink { href, text: None }).collect();
    let payload = ChangePayload { summary: summary.clone(), source: args.source, ..ChangePayload::default() };
    let event = NewChangeEvent { routing_key: None, payload, links };
    let call = endpoints::SEND_CHANGE_EVENT.send(NewChangeEvent { routing_key: Some(key), ..event.clone() });
    if let Some(preview) = args.dry.check(&client, &call).await? {
        return preview.report(session, KIND, &event, &format!("record change: {}", escape(&summary)));
    }
    let request = Request { repeatable: true, event_id: Some(session.fresh_key()), ..Request::from(&call) };
    let response = client.send(&request).await?.json::<Value>()?;
    let now = session.now();
    session.out.object(KIND, &response, |_| format!("recorded change: {}", escape(&summary)), now)?;
    Ok(Exit::Ok)
}

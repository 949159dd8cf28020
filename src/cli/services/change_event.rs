//! `pd change`: change events, which incidents that follow them show in their timelines.

use http::Method;
use pd_base::kind::Kind;
use pd_client::{Request, events};
use pd_wire::rest::change_event::ChangeEvent;
use serde_json::{Value, json};

use crate::dry_run::DryRun;
use crate::error::{CliError, Exit};
use crate::incidents::view::names;
use crate::lookup;
use crate::output::{Cell, Column, column, escape, shrinking, wide};
use crate::session::Session;

/// Record and list deployments and other changes
///
/// A change pages nobody. Incidents of its service that open within a day show it in their timelines.
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    Add(Add),
    /// List changes, the latest first
    #[command(after_long_help = "Examples:\n  $ pd change list --service shop")]
    List {
        /// Only those of this service
        #[arg(long, value_name = "SERVICE")]
        service: Option<String>,
        /// Maximum number of changes
        #[arg(long, default_value_t = 30)]
        limit: usize,
    },
}

/// Record a change
#[derive(Debug, clap::Args)]
#[command(
    after_long_help = "Examples:\n  $ pd change add 'deployed 2.4.1' --service shop --link https://ci.example.com/7"
)]
struct Add {
    /// What was changed, in one line
    summary: String,
    /// Service by name or id, instead of a routing key
    #[arg(long, value_name = "SERVICE", conflicts_with = "routing_key")]
    service: Option<String>,
    /// Routing key, instead of the context's
    #[arg(long, value_name = "KEY")]
    routing_key: Option<String>,
    /// Where it was changed
    #[arg(long)]
    source: Option<String>,
    /// Page with the details
    #[arg(long, value_name = "URL")]
    link: Vec<String>,
    #[command(flatten)]
    dry: DryRun,
}

const KIND: &str = "change_event";
const COLUMNS: [Column<ChangeEvent>; 5] = [
    column("WHEN", |it, moment| Cell::new(moment.show(&it.timestamp))),
    shrinking("SERVICE", |it, _| Cell::new(names(&it.services))),
    shrinking("SUMMARY", |it, _| Cell::new(&it.summary)),
    shrinking("SOURCE", |it, _| Cell::optional(&it.source)),
    wide("LINK", |it, _| it.links.first().map(|link| Cell::new(&link.href)).unwrap_or_default()),
];

pub(crate) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let (service, limit) = match args.command {
        Command::Add(args) => return add(session, args).await,
        Command::List { service, limit } => (service, limit),
    };
    let client = session.client().await?;
    let path = match service {
        Some(name) => format!("/services/{}/change_events", lookup::id(&client, Kind::Service, &name).await?),
        None => "/change_events".to_owned(),
    };
    let found = client.list::<ChangeEvent>(&Request::get(path), limit).await?;
    session.list(KIND, &found.items, &COLUMNS, "no changes")
}

async fn add(session: &mut Session, args: Add) -> anyhow::Result<Exit> {
    let client = session.client_for_events()?;
    let key = match &args.service {
        Some(service) => {
            Some(events::routing_key(&client, service).await?).filter(|key| !key.starts_with('('))
        }
        None => args
            .routing_key
            .or_else(|| client.target().routing_key.as_ref().map(|key| key.reveal().to_owned())),
    };
    let key = key.ok_or_else(|| {
        CliError::usage("no routing key is set", "give --routing-key; managers can give --service instead")
    })?;
    let links: Value = args.link.iter().map(|url| json!({"href": url})).collect();
    let mut event = json!({"payload": {"summary": args.summary, "source": args.source}, "links": links});
    if let Some(exit) =
        args.dry.report(session, KIND, &event, &format!("record: {}", escape(&args.summary)))?
    {
        return Ok(exit);
    }
    event["routing_key"] = key.into();
    let request = Request {
        repeatable: true,
        event_id: Some(session.fresh_key()),
        with_token: false,
        ..Request::command(Method::POST, "/v2/change/enqueue", event)
    };
    let (answer, now) = (client.send(&request).await?.json::<Value>()?, session.now());
    session.out.object(KIND, &answer, |_| format!("recorded: {}", escape(&args.summary)), now)?;
    Ok(Exit::Ok)
}

//! `pd service`: services.

use std::time::Duration;

use http::Method;
use pd_base::kind::{EVENTS_V2, Kind};
use pd_client::names::shorten;
use pd_client::{Client, Request, incidents, pages};
use serde_json::{Value, json};

use crate::dry_run::DryRun;
use crate::error::Exit;
use crate::incidents::view::count_of;
use crate::loose::{field, head, items, labelled, names, text, time_cell};
use crate::object::{Deletion, Name, NamePart, Object, takes, title};
use crate::output::{Cell, Column, TimeFormat, Tone, column, escape, shrinking, span, wide};
use crate::session::Session;
use crate::time_args::length;

/// Manage services
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(subcommand)]
    command: Command,
}

const LIST_EXAMPLES: &str = "\
Examples:
  $ pd service list
  $ pd service list data -o wide
  $ pd service list --sort -last-incident --columns name,status,last-incident";

const SHOW_EXAMPLES: &str = "\
Examples:
  $ pd service show database
  $ pd service show database -o json --jq .integrations";

const CREATE_EXAMPLES: &str = "\
Examples:
  $ pd service create database --policy default
  $ pd service create lab --policy default --urgency low --resolve-after 4h
  $ pd service create web --policy default --dry-run";

/// Create a service with an integration for events
///
/// Prints the routing key for these events.
#[derive(Debug, clap::Args)]
#[command(after_long_help = CREATE_EXAMPLES)]
struct Create {
    /// Name
    #[arg(value_name = "NAME")]
    name: String,
    /// Escalation policy, by name or id
    #[arg(long, value_name = "POLICY")]
    policy: String,
    /// Description
    #[arg(long, value_name = "TEXT")]
    description: Option<String>,
    /// Urgency of its incidents: high, low, or severity (from the event)
    #[arg(long, value_name = "URGENCY", value_parser = ["high", "low", "severity"])]
    urgency: Option<String>,
    /// Page again if nothing happens for this long after an acknowledgement; 0s: never
    #[arg(long, value_name = "DURATION", value_parser = length)]
    unack_after: Option<Duration>,
    /// Resolve incidents that stay open for this long; 0s: never
    #[arg(long, value_name = "DURATION", value_parser = length)]
    resolve_after: Option<Duration>,
    #[command(flatten)]
    dry: DryRun,
}

const DISABLE_EXAMPLES: &str = "\
Examples:
  $ pd service disable lab
  $ pd service disable lab web --dry-run";

const ENABLE_EXAMPLES: &str = "\
Examples:
  $ pd service enable lab";

const DELETE_EXAMPLES: &str = "\
Examples:
  On a terminal, pd prompts for the name:
  $ pd service delete lab

  $ pd service delete lab --confirm lab";

/// Services to enable or disable.
#[derive(Debug, clap::Args)]
struct Named {
    /// Services, by name or id
    #[arg(value_name = "SERVICE", required = true)]
    services: Vec<String>,
    #[command(flatten)]
    dry: DryRun,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// List services
    #[command(after_long_help = LIST_EXAMPLES)]
    List(NamePart),
    /// Show a service with its escalation policy and integrations
    #[command(after_long_help = SHOW_EXAMPLES, mut_arg("name", takes(Kind::Service)))]
    Show(Name),
    Create(Create),
    /// Disable services: events are accepted but open no incidents
    #[command(after_long_help = DISABLE_EXAMPLES)]
    Disable(Named),
    /// Enable services
    #[command(after_long_help = ENABLE_EXAMPLES)]
    Enable(Named),
    /// Delete a service and its integrations
    ///
    /// Its open incidents are listed and resolved.
    #[command(after_long_help = DELETE_EXAMPLES, mut_arg("name", takes(Kind::Service)))]
    Delete(Deletion),
}

const COLUMNS: [Column; 7] = [
    shrinking("NAME", |it, _| field(it, "name")),
    column("STATUS", |it, _| status(it)),
    shrinking("POLICY", |it, _| Cell::new(names(&it["escalation_policy"]))),
    column("LAST INCIDENT", |it, at| time_cell(&it["last_incident_timestamp"], at)),
    column("ID", |it, _| field(it, "id")),
    wide("TEAMS", |it, _| Cell::new(names(&it["teams"]))),
    wide("DESCRIPTION", |it, _| field(it, "description")),
];

const SERVICES: Object =
    Object { include: &["integrations"], describe, ..Object::new(Kind::Service, &COLUMNS) };

fn status(service: &Value) -> Cell {
    let status = text(&service["status"]);
    let tone = match status {
        "critical" => Tone::Bad,
        "warning" => Tone::Warning,
        "disabled" | "maintenance" => Tone::Faint,
        _ => Tone::Plain,
    };
    Cell::new(status).tone(tone)
}

pub(crate) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    match args.command {
        Command::List(args) => SERVICES.list(session, args).await,
        Command::Show(args) => SERVICES.show(session, &args).await,
        Command::Create(args) => create(session, args).await,
        Command::Disable(args) => set_status(session, args, "disabled").await,
        Command::Enable(args) => set_status(session, args, "active").await,
        Command::Delete(args) => delete(session, args).await,
    }
}

fn describe(service: &Value, moment: &TimeFormat) -> String {
    let policy = names(&service["escalation_policy"]);
    let mut about = vec![
        format!("{}, escalation policy {}", escape(text(&service["status"])), escape(&policy)),
        escape(text(&service["description"])),
        labelled("teams", &service["teams"]),
    ];
    if let Some(last) = service["last_incident_timestamp"].as_str() {
        about.push(format!("last incident {}", moment.phrase(last)));
    }
    for (name, what) in [
        ("acknowledgement_timeout", "acknowledgements expire after"),
        ("auto_resolve_timeout", "incidents are resolved after"),
    ] {
        if let Some(seconds) = service[name].as_u64().filter(|seconds| *seconds > 0) {
            about.push(format!("{what} {}", span(seconds)));
        }
    }
    let mut told = head(service, about) + &title("Integrations") + "\n";
    for integration in items(&service["integrations"]) {
        let name = integration["name"].as_str().unwrap_or_else(|| text(&integration["summary"]));
        let key = integration["integration_key"].as_str().or(integration["integration_email"].as_str());
        let key = key.map(|key| format!(": {}", escape(key))).unwrap_or_default();
        told += &format!("  {}{key}\n", escape(name));
    }
    told
}

async fn create(session: &mut Session, args: Create) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let policy = crate::loose::find(&client, Kind::Policy, &args.policy).await?;
    let mut service = json!({
        "type": "service",
        "name": args.name,
        "escalation_policy": crate::loose::reference(Kind::Policy, policy["id"].clone()),
    });
    if let Some(description) = args.description {
        service["description"] = description.into();
    }
    if let Some(urgency) = args.urgency {
        let urgency = if urgency == "severity" { "severity_based".to_owned() } else { urgency };
        service["incident_urgency_rule"] = json!({"type": "constant", "urgency": urgency});
    }
    for (name, length) in
        [("acknowledgement_timeout", args.unack_after), ("auto_resolve_timeout", args.resolve_after)]
    {
        if let Some(length) = length {
            let seconds = Some(length.as_secs()).filter(|seconds| *seconds > 0);
            service[name] = seconds.map_or(Value::Null, Value::from);
        }
    }
    let name = escape(&args.name);
    let what = format!("create the service {name}, with {}", escape(text(&policy["name"])));
    if let Some(exit) = args.dry.report(session, "service", &service, &what)? {
        let lines = json!({"services": [{
            "name": service["name"], "description": service["description"], "escalation_policy": policy["name"],
            "urgency": service["incident_urgency_rule"]["urgency"], "integrations": [{"name": INTEGRATION}],
            "acknowledgement_timeout": service["acknowledgement_timeout"],
            "auto_resolve_timeout": service["auto_resolve_timeout"],
        }]});
        crate::configuration::apply::print_lines(session, &serde_json::from_value(lines)?)?;
        return Ok(exit);
    }
    let mut made =
        incidents::submit(&client, Method::POST, "/services", json!({ "service": service }), "service")
            .await?;
    let integration = create_integration(&client, text(&made["id"])).await?;
    made["integrations"] = json!([integration]);
    let key = text(&integration["integration_key"]);
    SERVICES.print(session, &made, |_| escape(key))?;
    if session.out.is_text() {
        let id = escape(text(&made["id"]));
        session.out.note(&format!("created the service {name} ({id}); send events to this routing key"));
    }
    Ok(Exit::Ok)
}

async fn create_integration(client: &Client, service: &str) -> anyhow::Result<Value> {
    let body = json!({"integration": {"type": EVENTS_V2, "name": INTEGRATION}});
    let path = format!("/services/{service}/integrations");
    Ok(incidents::submit(client, Method::POST, &path, body, "integration").await?)
}

async fn set_status(session: &mut Session, args: Named, status: &'static str) -> anyhow::Result<Exit> {
    session.out.check_columns(&COLUMNS)?;
    let client = session.client().await?;
    // Change nothing unless all are found.
    let found = crate::loose::find_all(&client, Kind::Service, &args.services).await?;
    let verb = if status == "active" { "enable" } else { "disable" };
    let mut changed = Vec::new();
    for service in found {
        if args.dry.is_set() {
            changed.push(service);
            continue;
        }
        let path = format!("/services/{}", text(&service["id"]));
        let body = json!({"service": {"id": service["id"], "type": "service", "status": status}});
        changed.push(incidents::submit(&client, Method::PUT, &path, body, "service").await?);
    }
    if !session.out.is_prose() {
        return session.list("service", &changed, &COLUMNS, "");
    }
    let did = if args.dry.is_set() { format!("would {verb}") } else { format!("{verb}d") };
    let lines = changed.iter().map(|it| format!("{did} {}", escape(text(&it["name"]))));
    session.out.text(&lines.collect::<Vec<_>>().join("\n"))?;
    Ok(Exit::Ok)
}

/// The name of a new service's integration.
const INTEGRATION: &str = "Events API v2";
const LISTED_MAX: usize = 10;

async fn delete(session: &mut Session, mut args: Deletion) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let service = crate::loose::find(&client, Kind::Service, &args.name).await?;
    let id = text(&service["id"]);
    let open = Request::get("/incidents")
        .with("service_ids[]", id)
        .with("statuses[]", "triggered")
        .with("statuses[]", "acknowledged")
        .with("date_range", "all")
        .with_pd_only("held", "all");
    let open = pages::all(&client, &open, "incidents").await?;
    // Before the prompt for the name, and in a dry run, too.
    if !open.is_empty() && session.out.is_text() {
        session.out.note(&describe_resolved(text(&service["name"]), &open));
    }
    // The id names the same service again.
    id.clone_into(&mut args.name);
    SERVICES.delete(session, &args).await
}

/// `deleting web resolves 2 open incidents: #3 disk full, #5 slow`
fn describe_resolved(service: &str, open: &[Value]) -> String {
    let name = |it: &Value| format!("#{} {}", it["incident_number"], escape(text(&it["title"])));
    let named = shorten(open.iter().map(name), LISTED_MAX, "more").join(", ");
    format!("deleting {} resolves {}: {named}", escape(service), count_of(open.len(), "open incident"))
}

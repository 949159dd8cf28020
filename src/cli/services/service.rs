//! `pd service`: services.

use std::time::Duration;

use http::Method;
use pd_base::kind::{EVENTS_V2, Kind};
use pd_client::names::shorten;
use pd_client::{Client, Request, Typed};
use pd_wire::configuration::{self as file, Configuration, DurationValue};
use pd_wire::rest::envelope::One;
use pd_wire::rest::escalation_policy::EscalationPolicy;
use pd_wire::rest::incident::Incident;
use pd_wire::rest::integration::{Integration, IntegrationUpdate};
use pd_wire::rest::reference::ReferenceInput;
use pd_wire::rest::service::{IncidentUrgencyRule, RuleUrgency, Service, ServiceUpdate};
use serde_json::json;

use crate::configuration::apply;
use crate::dry_run::DryRun;
use crate::edit;
use crate::error::Exit;
use crate::incidents::view::{count_of, headline, labelled, names, time_cell};
use crate::lookup;
use crate::object::{Deletion, Name, NamePart, Object, head, takes, title, with_field};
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
    #[command(flatten)]
    Change(Box<edit::Command<edit::services::Service>>),
    /// Delete a service and its integrations
    ///
    /// Its open incidents are listed and resolved.
    #[command(after_long_help = DELETE_EXAMPLES, mut_arg("name", takes(Kind::Service)))]
    Delete(Deletion),
}

const COLUMNS: [Column<Service>; 7] = [
    shrinking("NAME", |it, _| Cell::new(&it.name)),
    column("STATUS", |it, _| status(it)),
    shrinking("POLICY", |it, _| Cell::new(it.escalation_policy.name())),
    column("LAST INCIDENT", |it, at| time_cell(&it.last_incident_timestamp, at)),
    column("ID", |it, _| Cell::new(&it.head.id)),
    wide("TEAMS", |it, _| Cell::new(names(&it.teams))),
    wide("DESCRIPTION", |it, _| Cell::optional(&it.description)),
];

const SERVICES: Object<Service> =
    Object { include: &["integrations"], describe, ..Object::new(Kind::Service, &COLUMNS) };

fn status(service: &Service) -> Cell {
    let status = service.status.as_str();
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
        Command::Change(command) => command.run(session).await,
        Command::List(args) => SERVICES.list(session, args).await,
        Command::Show(args) => SERVICES.show(session, &args).await,
        Command::Create(args) => create(session, args).await,
        Command::Disable(args) => set_status(session, args, "disabled").await,
        Command::Enable(args) => set_status(session, args, "active").await,
        Command::Delete(args) => delete(session, args).await,
    }
}

fn describe(service: &Service, moment: &TimeFormat) -> String {
    let mut about = vec![
        format!(
            "{}, escalation policy {}",
            escape(&service.status),
            escape(service.escalation_policy.name())
        ),
        escape(service.description.as_deref().unwrap_or_default()),
        labelled("teams", &service.teams),
    ];
    if let Some(last) = &service.last_incident_timestamp {
        about.push(format!("last incident {}", moment.phrase(last)));
    }
    for (timeout, what) in [
        (service.acknowledgement_timeout, "acknowledgements expire after"),
        (service.auto_resolve_timeout, "incidents are resolved after"),
    ] {
        if let Some(seconds @ 1..) = timeout {
            about.push(format!("{what} {}", span(seconds)));
        }
    }
    let mut told = head(&service.head.id, &service.name, None, about) + &title("Integrations") + "\n";
    for integration in &service.integrations {
        let name = integration.object().map_or(integration.name(), |it| &it.name);
        let key = integration.object().and_then(|it| {
            Some(&it.integration_key).filter(|key| !key.is_empty()).or(it.settings.integration_email.as_ref())
        });
        let key = key.map(|key| format!(": {}", escape(key))).unwrap_or_default();
        told += &format!("  {}{key}\n", escape(name));
    }
    told
}

async fn create(session: &mut Session, args: Create) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let policy = lookup::find_as::<EscalationPolicy>(&client, Kind::Policy, &args.policy).await?;
    let urgency = args.urgency.as_deref().map(|urgency| match urgency {
        "high" => RuleUrgency::High,
        "low" => RuleUrgency::Low,
        _ => RuleUrgency::SeverityBased,
    });
    let timeout = |length: Duration| Some(length.as_secs()).filter(|seconds| *seconds > 0);
    let new = ServiceUpdate {
        name: Some(args.name.clone()),
        description: args.description.clone().map(Some),
        escalation_policy: Some(ReferenceInput::new(Kind::Policy, &policy.head.id)),
        incident_urgency_rule: urgency.map(|urgency| IncidentUrgencyRule {
            kind: "constant".to_owned(),
            urgency: Some(urgency),
            during_support_hours: None,
            outside_support_hours: None,
        }),
        acknowledgement_timeout: args.unack_after.map(timeout),
        auto_resolve_timeout: args.resolve_after.map(timeout),
        ..ServiceUpdate::default()
    };
    let (service, name) = (with_field(&new, "type", &"service"), escape(&args.name));
    let what = format!("create the service {name}, with {}", escape(&policy.name));
    if let Some(exit) = args.dry.report(session, "service", &service, &what)? {
        let lines = file::Service {
            name: args.name,
            description: args.description,
            escalation_policy: policy.name.clone(),
            urgency: urgency.map(|urgency| <&str>::from(urgency).to_owned()),
            integrations: Some(vec![file::Integration {
                name: INTEGRATION.to_owned(),
                ..Default::default()
            }]),
            acknowledgement_timeout: new.acknowledgement_timeout.flatten().map(DurationValue::Seconds),
            auto_resolve_timeout: new.auto_resolve_timeout.flatten().map(DurationValue::Seconds),
            ..file::Service::default()
        };
        apply::print_lines(session, &Configuration { services: Some(vec![lines]), ..Default::default() })?;
        return Ok(exit);
    }
    let made = client.submit::<Service>(Method::POST, "/services", json!({ "service": service })).await?;
    let integration = create_integration(&client, &made.head.id).await?;
    let with_key = with_field(&made, "integrations", &[&integration]);
    SERVICES.print(session, &with_key, |_| escape(&integration.integration_key))?;
    if session.out.is_text() {
        let id = escape(&made.head.id);
        session.out.note(&format!("created the service {name} ({id}); send events to this routing key"));
    }
    Ok(Exit::Ok)
}

async fn create_integration(client: &Client, service: &str) -> anyhow::Result<Typed<Integration>> {
    let (kind, name) = (Some(EVENTS_V2.to_owned()), Some(INTEGRATION.to_owned()));
    let new = IntegrationUpdate { kind, name, ..IntegrationUpdate::default() };
    Ok(client.submit(Method::POST, &format!("/services/{service}/integrations"), json!(One(new))).await?)
}

async fn set_status(session: &mut Session, args: Named, status: &'static str) -> anyhow::Result<Exit> {
    session.out.check_columns(&COLUMNS)?;
    let client = session.client().await?;
    // Change nothing unless all are found.
    let found = lookup::find_all(&client, Kind::Service, &args.services).await?;
    let verb = if status == "active" { "enable" } else { "disable" };
    let mut changed = Vec::new();
    for service in found {
        if args.dry.is_set() {
            changed.push(lookup::read_as::<Service>(service)?);
            continue;
        }
        let path = format!("/services/{}", &service.head.id);
        let body = json!({"service": {"id": service.head.id, "type": "service", "status": status}});
        changed.push(client.submit(Method::PUT, &path, body).await?);
    }
    if !session.out.is_prose() {
        return session.list("service", &changed, &COLUMNS, "");
    }
    let did = if args.dry.is_set() { format!("would {verb}") } else { format!("{verb}d") };
    let lines = changed.iter().map(|it| format!("{did} {}", escape(&it.name)));
    session.out.text(&lines.collect::<Vec<_>>().join("\n"))?;
    Ok(Exit::Ok)
}

/// The name of a new service's integration.
const INTEGRATION: &str = "Events API v2";
const LISTED_MAX: usize = 10;

async fn delete(session: &mut Session, mut args: Deletion) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let service = lookup::find_as::<Service>(&client, Kind::Service, &args.name).await?;
    let id = &service.head.id;
    let open = Request::get("/incidents")
        .with("service_ids[]", id)
        .with("statuses[]", "triggered")
        .with("statuses[]", "acknowledged")
        .with("date_range", "all")
        .with_pd_only("held", "all");
    let open = client.all::<Incident>(&open).await?;
    // Before the prompt for the name, and in a dry run, too.
    if !open.is_empty() && session.out.is_text() {
        session.out.note(&describe_resolved(&service.name, &open));
    }
    // The id names the same service again.
    id.clone_into(&mut args.name);
    SERVICES.delete(session, &args).await
}

/// `deleting web resolves 2 open incidents: #3 disk full, #5 slow`
fn describe_resolved(service: &str, open: &[Typed<Incident>]) -> String {
    let named = shorten(open.iter().map(|incident| headline(incident)), LISTED_MAX, "more").join(", ");
    format!("deleting {} resolves {}: {named}", escape(service), count_of(open.len(), "open incident"))
}

//! `pd service`: manages services.

use std::time::Duration;

use pd_base::encoding::shell_quote;
use pd_base::kind::{EVENTS_V2, Kind};
use pd_base::text::count_of;
use pd_client::names::shorten;
use pd_client::{Client, Typed};
use pd_wire::configuration::{self as file, Configuration, DurationValue};
use pd_wire::rest::envelope::One;
use pd_wire::rest::escalation_policy::EscalationPolicy;
use pd_wire::rest::incident::Incident;
use pd_wire::rest::integration::{Integration, IntegrationUpdate};
use pd_wire::rest::orchestration::OrchestrationStatus;
use pd_wire::rest::reference::ReferenceInput;
use pd_wire::rest::service::{IncidentUrgencyRule, RuleUrgency, Service, ServiceUpdate};
use pd_wire::{endpoints, param};

use super::business_service::{dependents, describe_dependencies};
use crate::configuration::apply;
use crate::dry_run::DryRun;
use crate::error::Exit;
use crate::incidents::still_paging;
use crate::incidents::view::{headline, labeled, names, time_cell};
use crate::object::{Deletion, Name, Object, TeamList, created_line, head, takes, title, with_field};
use crate::output::{Cell, Column, TimeFormat, Tone, column, escape, shrinking, span, wide};
use crate::session::Session;
use crate::time_args::length;
use crate::{edit, lookup};

/// Manage services
#[derive(Debug, clap::Args)]
pub struct Args {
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

/// Create a service with an Events API integration
///
/// Prints the integration's routing key.
#[derive(Debug, clap::Args)]
#[command(after_long_help = CREATE_EXAMPLES)]
struct Create {
    /// Name
    #[arg(value_name = "NAME")]
    name: String,
    /// Escalation policy name or ID
    #[arg(long, alias = "escalation-policy", value_name = "POLICY")]
    policy: String,
    /// Description
    #[arg(long, value_name = "TEXT")]
    description: Option<String>,
    /// Incident urgency: high, low, or severity (based on the event's severity) [default: high]
    #[arg(long, value_name = "URGENCY", value_parser = ["high", "low", "severity"])]
    urgency: Option<String>,
    /// Page again if an acknowledged incident is idle for this long (0s to disable)
    #[arg(long, value_name = "DURATION", value_parser = length)]
    unack_after: Option<Duration>,
    /// Auto-resolve incidents that stay open for this long (0s to disable)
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
  In a terminal, pd asks you to confirm by typing the name:
  $ pd service delete lab

  $ pd service delete lab --confirm lab";

/// Services to enable or disable.
#[derive(Debug, clap::Args)]
struct Named {
    /// Service names or IDs
    #[arg(value_name = "SERVICE", required = true)]
    services: Vec<String>,
    #[command(flatten)]
    dry: DryRun,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// List services
    #[command(after_long_help = LIST_EXAMPLES)]
    List(TeamList),
    /// Show a service with its escalation policy, integrations and dependencies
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
    /// The service's open incidents are listed and then resolved.
    #[command(after_long_help = DELETE_EXAMPLES, mut_arg("name", takes(Kind::Service)))]
    Delete(Deletion),
}

const COLUMNS: [Column<Service>; 7] = [
    shrinking("NAME", |service, _| Cell::new(&service.name)),
    column("STATUS", |service, _| status(service)),
    shrinking("POLICY", |service, _| Cell::new(service.escalation_policy.name())),
    column("LAST INCIDENT", |service, times| time_cell(&service.last_incident_timestamp, times)),
    column("ID", |service, _| Cell::new(&service.head.id)),
    wide("TEAMS", |service, _| Cell::new(names(&service.teams))),
    wide("DESCRIPTION", |service, _| Cell::optional(&service.description)),
];

const SERVICES: Object<Service> = Object::new(Kind::Service, &COLUMNS);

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

pub async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    match args.command {
        Command::Change(command) => command.run(session).await,
        Command::List(args) => SERVICES.list_by_team(session, args).await,
        Command::Show(args) => show(session, &args).await,
        Command::Create(args) => create(session, args).await,
        Command::Disable(args) => set_status(session, args, "disabled").await,
        Command::Enable(args) => set_status(session, args, "active").await,
        Command::Delete(args) => delete(session, args).await,
    }
}

async fn show(session: &mut Session, args: &Name) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let id = lookup::id(&client, Kind::Service, &args.name).await?;
    let service =
        client.one(&endpoints::GET_SERVICE.call_at(&id).with(param::INCLUDE, "integrations")).await?;
    let relationships = optional(client.many(&endpoints::LIST_SERVICE_DEPENDENCIES.call_at(&id)).await)?;
    let relationships = relationships.unwrap_or_default();
    let orchestration =
        Orchestration::fetch(&client, &id).await?.map(Orchestration::describe).unwrap_or_default();
    session.out.allow_pager();
    SERVICES.print(session, &with_field(&service, "relationships", &relationships), |format| {
        describe(&service, format) + &describe_dependencies(&id, &relationships) + &orchestration
    })
}

/// Returns `None` if the request failed because the server lacks the feature. This can happen with earlier releases
/// and with some PagerDuty plans.
fn optional<T>(response: Result<T, pd_client::Error>) -> Result<Option<T>, pd_client::Error> {
    use pd_client::Error::{Auth, NotFound, PdOnly, Rejected};
    match response {
        Err(NotFound { .. } | PdOnly { .. } | Auth { .. } | Rejected { .. }) => Ok(None),
        response => response.map(Some),
    }
}

/// A summary of a service's event orchestration.
pub(super) struct Orchestration {
    pub(super) is_active: bool,
    /// A description of the contents, such as `2 rules and catch-all actions`.
    pub(super) contents: String,
}

impl Orchestration {
    /// Fetches a service's orchestration. Returns `None` if the orchestration is missing or empty.
    pub(super) async fn fetch(client: &Client, service: &str) -> anyhow::Result<Option<Self>> {
        let Some(path) = optional(client.one(&endpoints::GET_ORCHESTRATION.call_at(service)).await)? else {
            return Ok(None);
        };
        let rules = path.sets.iter().flat_map(|set| set.rules.iter().flatten()).count();
        let has_catch_all =
            path.catch_all.actions.as_ref().is_some_and(|actions| *actions != Default::default());
        if rules == 0 && !has_catch_all {
            return Ok(None);
        }
        let status = client.call(&endpoints::GET_ORCHESTRATION_STATUS.call_at(service)).await?;
        let catch_all = if has_catch_all { " and catch-all actions" } else { "" };
        Ok(Some(Self {
            is_active: status.json::<OrchestrationStatus>()?.active,
            contents: format!("{}{catch_all}", count_of(rules, "rule")),
        }))
    }

    fn describe(self) -> String {
        let status = if self.is_active { "active" } else { "inactive" };
        format!("{}\n  {status}, {}\n", title("Event orchestration"), self.contents)
    }
}

fn describe(service: &Service, times: &TimeFormat) -> String {
    let mut about = vec![
        format!(
            "{}, escalation policy {}",
            escape(&service.status),
            escape(service.escalation_policy.name())
        ),
        escape(service.description.as_deref().unwrap_or_default()),
        labeled("teams", &service.teams),
    ];
    if let Some(last) = &service.last_incident_timestamp {
        about.push(format!("last incident {}", times.phrase(last)));
    }
    for (timeout, label) in [
        (service.acknowledgement_timeout, "acknowledgments expire after"),
        (service.auto_resolve_timeout, "incidents auto-resolve after"),
    ] {
        if let Some(seconds @ 1..) = timeout {
            about.push(format!("{label} {}", span(seconds)));
        }
    }
    let mut output = head(&service.head.id, &service.name, None, about) + &title("Integrations") + "\n";
    for integration in &service.integrations {
        let name = integration.object().map_or(integration.name(), |object| &object.name);
        let key = integration.object().and_then(|object| {
            Some(&object.integration_key)
                .filter(|key| !key.is_empty())
                .or(object.settings.integration_email.as_ref())
        });
        let key = key.map(|key| format!(": {}", escape(key))).unwrap_or_default();
        output += &format!("  {}{key}\n", escape(name));
    }
    output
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
        kind: Some("service".to_owned()),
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
    let name = escape(&args.name);
    let description = format!("create the service {name} with escalation policy {}", escape(&policy.name));
    let call = endpoints::CREATE_SERVICE.send(One(new.clone()));
    if let Some(preview) = args.dry.check(&client, &call).await? {
        let exit = preview.report(session, "service", &new, &description)?;
        let config = file::Service {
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
        apply::print_configuration(
            session,
            &Configuration { services: Some(vec![config]), ..Default::default() },
        )?;
        return Ok(exit);
    }
    let created = client.submit(call).await?;
    let integration = create_integration(&client, &created.head.id).await?;
    let with_key = with_field(&created, "integrations", &[&integration]);
    if session.out.is_text() {
        // Standard output has only the key, so that scripts can capture it.
        let line = created_line(Kind::Service, &created.name, &created.head.id);
        session.out.note(&format!("{line}; send events to this routing key:"));
    }
    SERVICES.print(session, &with_key, |_| escape(&integration.integration_key))?;
    if session.out.is_text() {
        let service = escape(&shell_quote(&created.name));
        // Point out the default urgency, since it may be surprising: it matches PagerDuty's default, but the
        // service that `pd setup` creates uses a different one.
        if urgency.is_none() && created.incident_urgency_rule.urgency == Some(RuleUrgency::High) {
            session.out.note(&format!(
                "it pages at high urgency for every severity, including info; to make warning and info low \
                 urgency, run `pd service set {service} --urgency severity`"
            ));
        }
    }
    Ok(Exit::Ok)
}

async fn create_integration(client: &Client, service: &str) -> anyhow::Result<Typed<Integration>> {
    let kind = Some(EVENTS_V2.to_owned());
    let name = Some(INTEGRATION.to_owned());
    let new = IntegrationUpdate { kind, name, ..IntegrationUpdate::default() };
    Ok(client.submit(endpoints::CREATE_INTEGRATION.send_to(service, One(new))).await?)
}

async fn set_status(session: &mut Session, args: Named, status: &'static str) -> anyhow::Result<Exit> {
    session.out.check_columns(&COLUMNS)?;
    let client = session.client().await?;
    // Look up all services first, so that nothing changes if one is not found.
    let found = lookup::find_all(&client, Kind::Service, &args.services).await?;
    let verb = if status == "active" { "enable" } else { "disable" };
    let action = if args.dry.is_set() { format!("would {verb}") } else { format!("{verb}d") };
    let mut changed = Vec::new();
    let mut lines = Vec::new();
    for service in found {
        let service = lookup::read_as::<Service>(service)?;
        let name = escape(&service.name);
        if (service.status == "disabled") == (status == "disabled") {
            lines.push(format!("{name} is already {verb}d; nothing changed"));
        } else {
            lines.push(format!("{action} {name}"));
        }
        let body = One(ServiceUpdate {
            kind: Some("service".to_owned()),
            status: Some(status.to_owned()),
            ..ServiceUpdate::default()
        });
        let call = endpoints::UPDATE_SERVICE.send_to(&service.head.id, body);
        if args.dry.is_set() {
            client.dry_run(&call).await?;
            changed.push(service);
        } else {
            changed.push(client.submit(call).await?);
        }
    }
    if status == "disabled" {
        let ids: Vec<_> = changed.iter().map(|service| service.head.id.as_str()).collect();
        still_paging::after_disabling(session, &client, &ids).await;
    }
    if !session.out.is_prose() {
        return session.list("service", &changed, &COLUMNS, "");
    }
    session.out.text(&lines.join("\n"))?;
    Ok(Exit::Ok)
}

/// The name of the integration that is created with a new service.
const INTEGRATION: &str = "Events API v2";
const LISTED_MAX: usize = 10;

async fn delete(session: &mut Session, mut args: Deletion) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let service = lookup::read_as::<Service>(args.find(session, &client, Kind::Service).await?)?;
    let id = &service.head.id;
    let open = endpoints::LIST_INCIDENTS
        .call()
        .with(param::SERVICE_IDS, id)
        .with(param::STATUSES, "triggered")
        .with(param::STATUSES, "acknowledged")
        .with(param::DATE_RANGE, "all")
        .with(param::HELD, "all");
    let open = client.all::<Incident>(&open).await?;
    // List the incidents before the confirmation prompt, and also in a dry run.
    if !open.is_empty() && session.out.is_text() {
        session.out.note(&describe_resolved(&service.name, &open));
    }
    if session.out.is_text() {
        let relationships = optional(client.many(&endpoints::LIST_SERVICE_DEPENDENCIES.call_at(id)).await)?;
        let dependents = dependents(id, &relationships.unwrap_or_default());
        if !dependents.is_empty() {
            session.out.note(&format!(
                "deleting {} will remove it from the dependencies of {}",
                escape(&service.name),
                shorten(dependents, LISTED_MAX, "more").join(", ")
            ));
        }
    }
    // Replace the name with the ID, so that the lookup in `SERVICES.delete` finds the same service.
    id.clone_into(&mut args.name);
    SERVICES.delete(session, &args).await
}

/// Describes the incidents that the deletion resolves, such as
/// `deleting web will resolve 2 open incidents: #3 disk full, #5 slow`.
fn describe_resolved(service: &str, open: &[Typed<Incident>]) -> String {
    let named = shorten(open.iter().map(|incident| headline(incident)), LISTED_MAX, "more").join(", ");
    format!("deleting {} will resolve {}: {named}", escape(service), count_of(open.len(), "open incident"))
}

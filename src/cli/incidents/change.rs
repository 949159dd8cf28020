//! `pd assign`, `pd escalate`, `pd urgency` and `pd priority`: change open incidents.

use pd_base::kind::Kind;
use pd_wire::rest::incident::{self, Incident, IncidentStatus, IncidentUpdate, NewAssignment};
use pd_wire::rest::reference::ReferenceInput;

use super::change_status::{self, BulkResult, IncidentArgs};
use super::view;
use crate::error::{CliError, Exit};
use crate::lookup;
use crate::session::{Session, incident_names};

const ASSIGN: &str = "\
Examples:
  $ pd assign 12 --to ann
  $ pd assign 12 13 --to ann --to bob@example.org
  $ pd assign 12 --policy database";

/// Assign incidents to users or an escalation policy
///
/// The new assignees are paged at once.
#[derive(Debug, clap::Args)]
#[command(after_long_help = ASSIGN)]
pub(crate) struct Assign {
    /// User, by name, e-mail address or id, or `me`; may be given several times
    #[arg(long, value_name = "USER", required_unless_present = "policy", conflicts_with = "policy")]
    to: Vec<String>,
    /// Escalation policy, by name or id; starts at its first level
    #[arg(long, value_name = "POLICY")]
    policy: Option<String>,
    #[command(flatten)]
    of: IncidentArgs,
}

pub(crate) async fn assign(session: &mut Session, args: Assign) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let fields = if let Some(policy) = &args.policy {
        let id = lookup::id(&client, Kind::Policy, policy).await?;
        IncidentUpdate {
            escalation_policy: Some(ReferenceInput::new(Kind::Policy, id)),
            ..IncidentUpdate::default()
        }
    } else {
        let users = lookup::ids(&client, Kind::User, &args.to).await?.into_iter();
        let assignee = |id| NewAssignment { assignee: ReferenceInput::new(Kind::User, id) };
        IncidentUpdate { assignments: Some(users.map(assignee).collect()), ..IncidentUpdate::default() }
    };
    change(session, args.of, |_| fields.clone(), "assigned").await
}

const ESCALATE: &str = "\
Examples:
  The next level, now:
  $ pd escalate 12

  $ pd escalate 12 --level 3";

/// Escalate incidents to the next level
///
/// Pages that level at once.
#[derive(Debug, clap::Args)]
#[command(after_long_help = ESCALATE)]
pub(crate) struct Escalate {
    /// Escalate to this level, from 1, instead of the next
    #[arg(long, value_name = "LEVEL", value_parser = clap::value_parser!(u8).range(1..=20))]
    level: Option<u8>,
    #[command(flatten)]
    of: IncidentArgs,
}

pub(crate) async fn escalate(session: &mut Session, args: Escalate) -> anyhow::Result<Exit> {
    if args.level.is_none() && session.target()?.is_pagerduty() {
        let message = "PagerDuty does not report an incident's level";
        return Err(CliError::usage(message, "choose the level with --level").into());
    }
    let level = |incident: &Incident| IncidentUpdate {
        escalation_level: Some(args.level.unwrap_or(incident.current_escalation_level.saturating_add(1))),
        ..IncidentUpdate::default()
    };
    change(session, args.of, level, "escalated").await
}

const URGENCY: &str = "\
Examples:
  $ pd urgency low 12 13
  $ pd urgency high 12";

/// Change the urgency of incidents
///
/// Raising it pages the assignees again.
#[derive(Debug, clap::Args)]
#[command(after_long_help = URGENCY)]
pub(crate) struct Urgency {
    /// New urgency: high or low
    #[arg(value_name = "URGENCY", value_parser = ["high", "low"])]
    urgency: String,
    #[command(flatten)]
    of: IncidentArgs,
}

pub(crate) async fn urgency(session: &mut Session, args: Urgency) -> anyhow::Result<Exit> {
    let urgency = if args.urgency == "high" { incident::Urgency::High } else { incident::Urgency::Low };
    let fields = IncidentUpdate { urgency: Some(urgency), ..IncidentUpdate::default() };
    change(session, args.of, |_| fields.clone(), "changed").await
}

const PRIORITY: &str = "\
Examples:
  $ pd priority P1 12
  $ pd priority none 12";

/// Change the priority of incidents
#[derive(Debug, clap::Args)]
#[command(after_long_help = PRIORITY)]
pub(crate) struct Priority {
    /// Name (P1) or id; `none` removes the priority
    #[arg(value_name = "PRIORITY")]
    priority: String,
    #[command(flatten)]
    of: IncidentArgs,
}

pub(crate) async fn priority(session: &mut Session, args: Priority) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let priority = match args.priority.as_str() {
        "none" => None,
        name => Some(ReferenceInput::new(Kind::Priority, lookup::id(&client, Kind::Priority, name).await?)),
    };
    let fields = IncidentUpdate { priority: Some(priority), ..IncidentUpdate::default() };
    change(session, args.of, |_| fields.clone(), "changed").await
}

async fn change(
    session: &mut Session,
    args: IncidentArgs,
    fields: impl Fn(&Incident) -> IncidentUpdate,
    did: &str,
) -> anyhow::Result<Exit> {
    let names = incident_names(args.incidents)?;
    session.out.check_columns(&view::INCIDENT_COLUMNS)?;
    let client = session.client().await?;
    let mut result = BulkResult::new(args.dry.is_set());
    let mut changes = Vec::new();
    for (name, found) in names.iter().zip(change_status::find_all(&client, &names).await) {
        match found {
            Err(error) => result.record_failure(session, name, error),
            Ok(incident) if incident.status == IncidentStatus::Resolved => {
                result.record_failure(session, name, CliError::failed(format!("{name} is resolved already")));
            }
            Ok(incident) if result.dry_run => result.done.push(incident),
            Ok(incident) => changes.push(change_status::update_of(&incident.head.id, fields(&incident))),
        }
    }
    let submit = async |changes: &[IncidentUpdate]| client.change_incidents(changes).await;
    result.change(session, &changes, |change| change.id.as_deref().unwrap_or_default(), submit).await?;
    print(session, &result, did)?;
    Ok(result.exit(false, false))
}

fn print(session: &mut Session, result: &BulkResult, did: &str) -> anyhow::Result<()> {
    let now = session.now();
    if !session.out.is_prose() {
        return session.out.list("incident", &result.done, &view::INCIDENT_COLUMNS, now);
    }
    let mut told = String::new();
    for incident in &result.done {
        let to = view::assignees(incident);
        let to = if to.is_empty() || did == "changed" || result.dry_run {
            String::new()
        } else {
            format!(" to {}", crate::output::escape(&to))
        };
        let would = if result.dry_run { "would be " } else { "" };
        told += &format!("{would}{did} {}{to}\n", view::headline(incident));
    }
    Ok(session.out.text(&told)?)
}

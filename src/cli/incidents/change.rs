//! `pd assign`, `pd escalate`, `pd urgency` and `pd priority`: change open incidents.

use pd_base::kind::Kind;
use pd_client::incidents;
use serde_json::{Value, json};

use super::change_status::{self, BulkResult, IncidentArgs};
use super::view::{self, text};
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
        json!({"escalation_policy": lookup::reference(Kind::Policy, id)})
    } else {
        let users = lookup::ids(&client, Kind::User, &args.to).await?.into_iter();
        let assignee = |id| json!({"assignee": lookup::reference(Kind::User, id)});
        json!({"assignments": users.map(assignee).collect::<Vec<_>>()})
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
    let level = |incident: &Value| {
        let next = incident["current_escalation_level"].as_u64().unwrap_or(0) + 1;
        json!({"escalation_level": args.level.map_or(next, u64::from)})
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
    let fields = json!({"urgency": args.urgency});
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
    let fields = if args.priority == "none" {
        json!({"priority": null})
    } else {
        let id = lookup::id(&client, Kind::Priority, &args.priority).await?;
        json!({"priority": lookup::reference(Kind::Priority, id)})
    };
    change(session, args.of, |_| fields.clone(), "changed").await
}

async fn change(
    session: &mut Session,
    args: IncidentArgs,
    fields: impl Fn(&Value) -> Value,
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
            Ok(incident) if incident["status"] == "resolved" => {
                result.record_failure(session, name, CliError::failed(format!("{name} is resolved already")));
            }
            Ok(incident) if result.dry_run => result.done.push(incident),
            Ok(incident) => {
                let mut change = fields(&incident);
                change["id"] = incident["id"].clone();
                change["type"] = "incident_reference".into();
                changes.push(change);
            }
        }
    }
    let submit = async |changes: &[Value]| incidents::change(&client, changes).await;
    result.change(session, &changes, |change| text(&change["id"]), submit).await?;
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

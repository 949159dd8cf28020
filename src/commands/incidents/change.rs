//! `pd assign`, `pd escalate`, `pd urgency` and `pd priority`: change open incidents.

use pd_base::kind::Kind;
use pd_client::names::{self, NameMatch};
use pd_client::{Client, Typed};
use pd_wire::rest::dry_run::DryRunOutcome;
use pd_wire::rest::incident::{self, Incident, IncidentStatus, IncidentUpdate, NewAssignment};
use pd_wire::rest::reference::ReferenceInput;

use super::change_status::{BulkResult, IncidentArgs};
use super::message_option::{self, NoteOption};
use super::{notified, priorities, selection, view};
use crate::arguments::Suggested;
use crate::error::{CliError, Exit};
use crate::lookup;
use crate::output::escape;
use crate::session::{Session, incident_names};

const ASSIGN: &str = "\
Examples:
  $ pd assign 12 ann
  $ pd assign 12 13 --to ann --to bob@example.org
  $ pd assign 12 --policy database";

/// Assign incidents to users or an escalation policy
///
/// The new assignees are paged immediately. Users after the incidents work like --to.
#[derive(Debug, clap::Args)]
#[command(after_long_help = ASSIGN)]
pub struct Assign {
    /// User to assign: name, email, ID or `me` (repeatable)
    #[arg(long, value_name = "USER", required_unless_present_any = ["policy", "incidents"], conflicts_with = "policy")]
    to: Vec<String>,
    /// Another escalation policy to assign, by name or ID; escalation starts at level 1
    #[arg(long, value_name = "POLICY")]
    policy: Option<String>,
    #[command(flatten)]
    note: NoteOption,
    #[command(flatten)]
    of: IncidentArgs,
}

pub async fn assign(session: &mut Session, mut args: Assign) -> anyhow::Result<Exit> {
    if args.to.is_empty() && args.policy.is_none() {
        args.to = take_users(session, &mut args.of.incidents).await?;
    }
    let client = session.client().await?;
    let mut fields = IncidentUpdate::default();
    let assignees = if let Some(policy) = &args.policy {
        let policy = lookup::find(&client, Kind::Policy, policy).await?;
        fields.escalation_policy = Some(ReferenceInput::new(Kind::Policy, &policy.head.id));
        format!("escalation policy {}", escape(policy.display_name().unwrap_or_default()))
    } else {
        let users = lookup::references(&client, Kind::User, &args.to).await?;
        let assignments =
            users.iter().map(|user| NewAssignment { assignee: ReferenceInput::new(Kind::User, &user.id) });
        fields.assignments = Some(assignments.collect());
        notified::names(&users)
    };
    let preview = |incident: &Incident| format!("assign {} to {assignees}", view::headline(incident));
    let kind = if args.policy.is_some() { Change::Policy } else { Change::Assignees };
    change(session, args.of, args.note.message, |_| fields.clone(), preview, kind).await
}

/// Removes the users from the end of the arguments, as in `pd assign 12 ann`. A number, or a word that names an
/// incident, is never taken as a user: a partial match could page someone whom the caller did not mean.
async fn take_users(session: &mut Session, words: &mut Vec<String>) -> anyhow::Result<Vec<String>> {
    let mut start = words.len();
    while start > 1
        && !selection::is_numeric(&words[start - 1])
        && selection::is_unknown(session, &words[start - 1]).await?
    {
        start -= 1;
    }
    if start == words.len() {
        let hint = "use --to USER or --policy POLICY, as in `pd assign 12 --to ann`";
        return Err(CliError::usage("no assignee specified", hint).into());
    }
    Ok(words.split_off(start))
}

const ESCALATE: &str = "\
Examples:
  Escalate to the next level:
  $ pd escalate 12

  $ pd escalate 12 --level 3";

/// Escalate incidents to the next level
///
/// That level is paged immediately.
#[derive(Debug, clap::Args)]
#[command(after_long_help = ESCALATE)]
pub struct Escalate {
    /// Escalate to this level instead of the next one (the first level is 1)
    #[arg(long, value_name = "LEVEL", value_parser = clap::value_parser!(u8).range(1..=20))]
    level: Option<u8>,
    #[command(flatten)]
    note: NoteOption,
    #[command(flatten)]
    of: IncidentArgs,
}

pub async fn escalate(session: &mut Session, args: Escalate) -> anyhow::Result<Exit> {
    if args.level.is_none() && session.target()?.is_pagerduty() {
        let message = "PagerDuty does not report an incident's escalation level";
        return Err(CliError::usage(message, "choose the level with --level").into());
    }
    let level =
        |incident: &Incident| args.level.unwrap_or(incident.current_escalation_level.saturating_add(1));
    let fields = |incident: &Incident| IncidentUpdate {
        escalation_level: Some(level(incident)),
        ..IncidentUpdate::default()
    };
    let preview =
        |incident: &Incident| format!("escalate {} to level {}", view::headline(incident), level(incident));
    change(session, args.of, args.note.message, fields, preview, Change::Level).await
}

const URGENCY: &str = "\
Examples:
  $ pd urgency low 12 13
  $ pd urgency 12 high";

/// Change the urgency of incidents
///
/// Raising the urgency pages the assignees again.
#[derive(Debug, clap::Args)]
#[command(after_long_help = URGENCY)]
pub struct Urgency {
    /// New urgency, before or after the incidents
    #[arg(value_name = "URGENCY", value_parser = Suggested(&["high", "low"]))]
    urgency: String,
    #[command(flatten)]
    of: IncidentArgs,
}

pub async fn urgency(session: &mut Session, mut args: Urgency) -> anyhow::Result<Exit> {
    let is_urgency = |word: &str| matches!(word, "high" | "low");
    let value = take_value(session, args.urgency, &mut args.of.incidents, is_urgency).await?;
    let urgency = match value.as_str() {
        "high" => incident::Urgency::High,
        "low" => incident::Urgency::Low,
        other => {
            return Err(CliError::usage(
                format!("invalid urgency `{}`", escape(other)),
                "use `high` or `low`",
            )
            .into());
        }
    };
    let fields = IncidentUpdate { urgency: Some(urgency), ..IncidentUpdate::default() };
    let preview = |incident: &Incident| format!("set {value} urgency on {}", view::headline(incident));
    change(session, args.of, None, |_| fields.clone(), preview, Change::Urgency).await
}

const PRIORITY: &str = "\
Examples:
  $ pd priority P1 12
  $ pd priority 12 P2
  $ pd priority none 12";

/// Change the priority of incidents
#[derive(Debug, clap::Args)]
#[command(after_long_help = PRIORITY)]
pub struct Priority {
    /// Priority name (such as P1) or ID, before or after the incidents; `none` clears the priority
    #[arg(value_name = "PRIORITY")]
    priority: String,
    #[command(flatten)]
    of: IncidentArgs,
}

pub async fn priority(session: &mut Session, mut args: Priority) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    // Do not fetch the priorities when the argument is `none`. Some PagerDuty accounts cannot list priorities, and
    // clearing a priority should still work there.
    let known =
        if args.priority == "none" { Vec::new() } else { lookup::fetch_all(&client, Kind::Priority).await? };
    let is_priority = |word: &str| word == "none" || matches!(names::find(&known, word), NameMatch::Exact(_));
    let value = take_value(session, args.priority, &mut args.of.incidents, is_priority).await?;
    let (priority, action) = if value == "none" {
        (None, "clear the priority of".to_owned())
    } else {
        let id = priorities::id(&client, &value).await?;
        let name =
            known.iter().find(|priority| priority.head.id == id).and_then(|priority| priority.display_name());
        let action = format!("set priority {} on", escape(name.unwrap_or(&value)));
        (Some(ReferenceInput::new(Kind::Priority, id)), action)
    };
    let fields = IncidentUpdate { priority: Some(priority), ..IncidentUpdate::default() };
    let preview = |incident: &Incident| format!("{action} {}", view::headline(incident));
    change(session, args.of, None, |_| fields.clone(), preview, Change::Priority).await
}

/// Separates the new value from the incident arguments. The value may come either first or last, as in `P1 12` or
/// `12 P1`.
async fn take_value(
    session: &mut Session,
    first: String,
    incidents: &mut Vec<String>,
    is_value: impl Fn(&str) -> bool,
) -> anyhow::Result<String> {
    let Some(last) = incidents.last().cloned().filter(|_| !is_value(&first)) else { return Ok(first) };
    if !is_value(&last) && !is_misspelled_value(session, &first, &last).await? {
        return Ok(first);
    }
    incidents.pop();
    incidents.insert(0, first);
    Ok(last)
}

/// Whether `last` was meant as the value, as in `12 P9`, so that the error is about the right word.
async fn is_misspelled_value(session: &mut Session, first: &str, last: &str) -> anyhow::Result<bool> {
    if selection::is_numeric(last) || !selection::is_unknown(session, last).await? {
        return Ok(false);
    }
    Ok(selection::is_numeric(first) || !selection::is_unknown(session, first).await?)
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Change {
    Assignees,
    Policy,
    Level,
    Urgency,
    Priority,
}

impl Change {
    /// Whether the incident was already in the requested state. Escalation is never a no-op, because escalating to
    /// the current level pages that level again.
    fn was_no_op(self, before: &Incident, after: &Incident) -> bool {
        let priority = |incident: &Incident| incident.priority.as_ref().map(|priority| priority.name.clone());
        match self {
            Self::Assignees | Self::Policy => {
                before.assignments == after.assignments
                    && before.escalation_policy.id == after.escalation_policy.id
                    && before.status == after.status
            }
            Self::Level => false,
            Self::Urgency => before.urgency == after.urgency,
            Self::Priority => priority(before) == priority(after),
        }
    }

    fn describe(self, incident: &Incident, is_no_op: bool) -> String {
        let headline = view::headline(incident);
        let assignees = escape(&view::assignees(incident));
        let to = if assignees.is_empty() { String::new() } else { format!(" to {assignees}") };
        let urgency = escape(incident.urgency.as_str());
        let priority = incident.priority.as_ref().map(|priority| escape(&priority.name));
        let unchanged = |state: String| format!("{headline}: {state}; nothing changed");
        match (self, priority) {
            (Self::Assignees, _) if is_no_op => unchanged(format!("already assigned{to}")),
            (Self::Policy, _) if is_no_op => format!(
                "{}\n  to page its first level again, run `pd escalate {} --level 1`",
                unchanged(format!(
                    "already uses escalation policy {}",
                    escape(incident.escalation_policy.name())
                )),
                incident.incident_number
            ),
            (Self::Assignees | Self::Policy, _) => format!("assigned {headline}{to}"),
            (Self::Level, _) => format!("escalated {headline}{to}"),
            (Self::Urgency, _) if is_no_op => unchanged(format!("already {urgency} urgency")),
            (Self::Urgency, _) => format!("set {urgency} urgency on {headline}"),
            (Self::Priority, Some(priority)) if is_no_op => unchanged(format!("already {priority}")),
            (Self::Priority, Some(priority)) => format!("set priority {priority} on {headline}"),
            (Self::Priority, None) if is_no_op => unchanged("has no priority".to_owned()),
            (Self::Priority, None) => format!("cleared the priority of {headline}"),
        }
    }

    fn pages(self, incident: &Incident) -> bool {
        match self {
            Self::Assignees | Self::Policy | Self::Level => true,
            Self::Urgency => incident.urgency == incident::Urgency::High,
            Self::Priority => false,
        }
    }
}

/// Applies `fields` to the incidents. A dry run prints "would", followed by the text from `preview`.
async fn change(
    session: &mut Session,
    args: IncidentArgs,
    note: Option<String>,
    fields: impl Fn(&Incident) -> IncidentUpdate,
    preview: impl Fn(&Incident) -> String,
    kind: Change,
) -> anyhow::Result<Exit> {
    let names = incident_names(args.incidents)?;
    session.out.check_columns(&view::INCIDENT_COLUMNS)?;
    let client = session.client().await?;
    let lookups = selection::find(session, &client, names, selection::Choice::Unique).await?;
    if note.is_some() {
        message_option::check_quoted(&lookups)?;
    }
    let mut result = BulkResult::new(args.dry.is_set()).with_note(note);
    let mut before: Vec<Typed<Incident>> = Vec::new();
    for (name, found) in lookups {
        match found {
            Err(error) => result.record_failure(session, &name, error),
            Ok(incident) if incident.status == IncidentStatus::Resolved => {
                let message = view::already_resolved(&incident);
                result.record_failure(session, &name, CliError::failed(message));
            }
            // Two names may refer to the same incident.
            Ok(incident) if before.iter().any(|known| known.head.id == incident.head.id) => {}
            Ok(incident) => before.push(incident),
        }
    }
    let changes: Vec<_> = before
        .iter()
        .map(|incident| pd_client::incidents::update_of(&incident.head.id, fields(incident)))
        .collect();
    let is_dry_run = result.dry_run;
    let mut outcomes = Vec::new();
    let submit = async |changes: &[IncidentUpdate]| {
        if !is_dry_run {
            return client.change_incidents(changes).await;
        }
        outcomes.push(client.check_incident_changes(changes).await?);
        let is_changed = |id: &String| changes.iter().any(|change| change.id.as_ref() == Some(id));
        Ok(before.iter().filter(|incident| is_changed(&incident.head.id)).cloned().collect())
    };
    result.change(session, &changes, |change| change.id.as_deref().unwrap_or_default(), submit).await?;
    result.outcome = DryRunOutcome::combine(outcomes);
    let no_ops = if is_dry_run { find_no_ops(&client, &changes, &result.outcome).await } else { Vec::new() };
    let preview_line = |incident: &Incident| {
        if no_ops.contains(&incident.head.id) {
            kind.describe(incident, true)
        } else {
            format!("would {}", preview(incident))
        }
    };
    print(session, &client, &before, &result, preview_line, kind).await?;
    result.add_note(session, &client).await;
    for incident in result.done.iter().filter(|_| !result.dry_run) {
        if lacks_requested_assignees(incident, &fields(incident)) {
            session.out.warn(&format!(
                "the users you assigned could not be reached, so the escalation policy took over {}; \
                 run `pd check` to see why",
                view::headline(incident)
            ));
        }
    }
    Ok(result.exit(false, false))
}

/// Returns the IDs of the incidents that a dry run would leave unchanged. The server reports one outcome for the whole
/// batch, so a small batch is checked again, one incident at a time.
async fn find_no_ops(client: &Client, changes: &[IncidentUpdate], batch: &DryRunOutcome) -> Vec<String> {
    if batch.unchanged {
        return changes.iter().filter_map(|change| change.id.clone()).collect();
    }
    let mut ids = Vec::new();
    if (2..=notified::REPORTS_MAX).contains(&changes.len()) {
        for change in changes {
            let outcome = client.check_incident_changes(std::slice::from_ref(change)).await;
            if outcome.is_ok_and(|outcome| outcome.unchanged) {
                ids.extend(change.id.clone());
            }
        }
    }
    ids
}

fn lacks_requested_assignees(incident: &Incident, update: &IncidentUpdate) -> bool {
    let is_assigned = |requested: &NewAssignment| {
        incident.assignments.iter().any(|assignment| assignment.assignee.id == requested.assignee.id)
    };
    update.assignments.as_ref().is_some_and(|requested| !requested.iter().any(is_assigned))
}

async fn print(
    session: &mut Session,
    client: &Client,
    before: &[Typed<Incident>],
    result: &BulkResult,
    preview: impl Fn(&Incident) -> String,
    kind: Change,
) -> anyhow::Result<()> {
    let now = session.now();
    if !session.out.is_prose() {
        return session.out.list("incident", &result.done, &view::INCIDENT_COLUMNS, now);
    }
    let mut text = String::new();
    for incident in &result.done {
        if result.dry_run {
            text += &format!("{}\n", preview(incident));
            continue;
        }
        let is_no_op =
            before.iter().any(|old| old.head.id == incident.head.id && kind.was_no_op(old, incident));
        text += &format!("{}\n", kind.describe(incident, is_no_op));
        if !is_no_op && kind.pages(incident) && result.done.len() <= notified::REPORTS_MAX {
            text += &notified::pages(session, client, incident).await;
        }
    }
    text += &notified::planned_pages(session, &result.outcome.paged);
    Ok(session.out.text(&text)?)
}

//! Bulk options for `pd ack`, `pd resolve` and `pd snooze`. They select all open incidents, or only those of a
//! service or team.

use std::collections::BTreeSet;
use std::time::Duration;

use pd_base::kind::Kind;
use pd_base::text::count_of;
use pd_base::triage::including_p1;
use pd_client::names::including_other_teams;
use pd_client::{Client, Typed, incidents};
use pd_wire::endpoint::Call;
use pd_wire::rest::envelope::Paged;
use pd_wire::rest::incident::{Incident, IncidentStatus};
use pd_wire::{endpoints, param};

use super::batch::{self, Batch};
use super::change_status::{BulkResult, TargetStatus};
use super::{still_paging, view};
use crate::error::{CliError, Exit};
use crate::lookup;
use crate::output::escape;
use crate::session::Session;
use crate::team_scope::{Purpose, TeamArgs};

/// Maximum number of incidents in one round. Each round fetches the matching incidents and then changes them.
const ROUND_SIZE: usize = 10_000;
/// Maximum number of incidents changed per request.
const REQUEST_SIZE: usize = 250;
/// Maximum number of rounds. A limit is needed because new incidents keep arriving during an alert storm.
const ROUNDS_MAX: usize = 100;

/// Selects incidents by names or by filters.
#[derive(Debug, clap::Args)]
#[command(group = clap::ArgGroup::new("scope").multiple(true))]
#[command(mut_arg("team", |team| team.requires("scope").conflicts_with("incidents")))]
pub(crate) struct Bulk {
    /// Incident numbers, ranges such as 4-15, IDs or dedup keys; `-` reads them from standard input, one per line
    #[arg(value_name = "INCIDENT", required_unless_present_any = ["all", "me"])]
    pub(crate) incidents: Vec<String>,
    /// Select all open incidents that match the filters
    #[arg(long, conflicts_with = "incidents", group = "scope")]
    all: bool,
    /// Select the incidents that are assigned to you
    ///
    /// `pd list --me` also shows incidents that you lead, were asked to help with, or took over at a handoff. Those may
    /// be paging someone else, so they are reported and skipped. To change one, pass its number.
    #[arg(long, group = "scope")]
    me: bool,
    /// With --all or --me: filter by service name or ID (repeatable)
    #[arg(long, value_name = "SERVICE", requires = "scope")]
    pub(crate) service: Vec<String>,
    /// With --all or --me: filter by urgency
    #[arg(long, value_name = "URGENCY", value_parser = ["high", "low"], requires = "scope")]
    urgency: Option<String>,
    #[command(flatten)]
    teams: TeamArgs,
    /// Skip the confirmation prompt
    #[arg(short, long)]
    yes: bool,
}

impl Bulk {
    /// Whether the filters select the incidents. `--me` never adds to incidents that were given by name.
    pub(crate) fn uses_filters(&self) -> bool {
        self.all || (self.me && self.incidents.is_empty())
    }

    /// Warns that `--me` does not apply its filters to incidents given by name. Without `--me`, the argument parser
    /// rejects the filters.
    pub(crate) fn warn_about_ignored_filters(&self, session: &mut Session) {
        if self.me && (self.urgency.is_some() || !self.service.is_empty()) {
            session
                .out
                .warn("--service and --urgency do not filter incidents that you specify by name or number");
        }
    }
}

/// Moves all matching incidents to the target status, and reports exactly what changed.
pub(crate) async fn run(
    session: &mut Session,
    target: TargetStatus,
    bulk: Bulk,
    mut result: BulkResult,
) -> anyhow::Result<Exit> {
    session.out.check_columns(&view::INCIDENT_COLUMNS)?;
    let client = session.client().await?;
    let teams = bulk.teams.without_default_if(bulk.me || !bulk.service.is_empty());
    let scope = teams.resolve_for(Purpose::ChangeIncidents, session, &client).await?;
    let matching = matching_incidents(&client, &bulk).await?;
    let mut request = matching.clone().with(param::STATUSES, "triggered");
    if target == TargetStatus::Resolved {
        request = request.with(param::STATUSES, "acknowledged");
    }
    if bulk.me && session.out.is_text() {
        report_skipped(session, &client, &scope.add_to(&client, request.clone()).await?).await?;
    }
    for round in 0..ROUNDS_MAX {
        let mut found = scope.incidents(Purpose::ChangeIncidents, &client, &request, ROUND_SIZE).await?;
        let failed = BTreeSet::from_iter(&result.failed);
        found.items.retain(|incident| !failed.contains(&incident.head.id));
        found.items.sort_by_key(|incident| incident.incident_number);
        let more = if found.more { "more than " } else { "" };
        if result.dry_run {
            change(session, &client, target, &found.items, &mut result).await;
            return print_dry_run(session, &client, target, more, &result).await;
        }
        if found.items.is_empty() {
            break;
        }
        if round == 0 && !bulk.yes {
            let other_teams = other_teams(&client, &found.items).await;
            // Scripts that disable prompts have never needed --yes for a single incident.
            let is_surprising = !other_teams.is_empty() && !bulk.me && session.out.can_prompt();
            let count = count_of(found.items.len(), "incident");
            let question =
                format!("{} {more}{count}{}{other_teams}?", target.verb(), p1_incidents(&found.items));
            if (found.items.len() > 1 || is_surprising) && !session.out.confirm(&question)? {
                anyhow::bail!(CliError::failed("no changes were made"));
            }
        }
        change(session, &client, target, &found.items, &mut result).await;
        if !found.more {
            break;
        }
    }
    if let TargetStatus::Snoozed(seconds, _) = target {
        let acknowledged = scope.add_to(&client, matching.with(param::STATUSES, "acknowledged")).await?;
        let end = session.now().plus(Duration::from_secs(seconds));
        still_paging::after_snoozing_all(session, &client, &acknowledged, &result.done, end).await;
        still_paging::after_snooze(session, &client, &result.done).await;
    }
    print_result(session, target, &mut result)?;
    if target != TargetStatus::Resolved {
        result.add_note(session, &client).await;
    }
    Ok(result.exit(false, false))
}

/// Reports the incidents that `pd list --me` shows but `--me` does not select, so that none is assumed to be handled.
async fn report_skipped(
    session: &mut Session,
    client: &Client,
    assigned: &Call<Paged<Incident>>,
) -> anyhow::Result<()> {
    let me = lookup::current_user_id(client).await?;
    let involved = assigned.clone().with(param::INVOLVED, "true");
    // This is only a courtesy, so a failure must not prevent the change.
    let Ok(found) = client.list::<Incident>(&involved, REQUEST_SIZE).await else { return Ok(()) };
    let mut skipped = found.items;
    skipped.retain(|incident| !incident.assignments.iter().any(|assignment| assignment.assignee.id == me));
    if !skipped.is_empty() {
        session.out.note(&format!(
            "skipped {}: not assigned to you; to include an incident, pass its number",
            view::numbers(&skipped)
        ));
    }
    Ok(())
}

async fn print_dry_run(
    session: &mut Session,
    client: &Client,
    target: TargetStatus,
    more: &str,
    result: &BulkResult,
) -> anyhow::Result<Exit> {
    let exit = result.exit(false, false);
    if result.done.is_empty() && exit != Exit::Ok {
        return Ok(exit);
    }
    if session.out.is_prose() {
        let text = format!(
            "would {} {more}{}{}{}{}",
            target.verb(),
            count_of(result.done.len(), "incident"),
            target.until_suffix(session.now()),
            p1_incidents(&result.done),
            other_teams(client, &result.done).await
        );
        session.out.text(&text)?;
    } else {
        session.list("incident", &result.done, &view::INCIDENT_COLUMNS, "no incidents")?;
    }
    Ok(exit)
}

/// Returns a suffix that names the incidents of teams that the user is not a member of.
async fn other_teams(client: &Client, incidents: &[Typed<Incident>]) -> String {
    if incidents.iter().all(|incident| incident.teams.is_empty()) {
        return String::new();
    }
    // If the user's teams are unknown, name every team rather than fail.
    let user = client.current_user().await.ok().flatten();
    let own_teams = user.map(|user| user.teams).unwrap_or_default();
    let others =
        incidents.iter().filter(|incident| !incidents::have_common_team(&own_teams, &incident.teams));
    let owners =
        others.flat_map(|incident| incident.teams.iter().map(|team| (team.name(), incident.incident_number)));
    escape(&including_other_teams(owners))
}

/// Returns a suffix that lists the P1 incidents, such as `, including P1 #4`. The suffix warns a user who is about
/// to silence a major incident along with an alert storm.
fn p1_incidents(incidents: &[Typed<Incident>]) -> String {
    let p1 = incidents.iter().filter(|incident| incident.priority_level() == Some(1));
    including_p1(&p1.map(|incident| incident.incident_number).collect::<Vec<_>>())
}

/// Builds a request for the incidents that match the filters, regardless of status.
async fn matching_incidents(client: &Client, bulk: &Bulk) -> anyhow::Result<Call<Paged<Incident>>> {
    let mut request = endpoints::LIST_INCIDENTS
        .call()
        .with(param::SORT_INCIDENTS, "incident_number:asc")
        .with(param::DATE_RANGE, "all");
    for id in lookup::ids(client, Kind::Service, &bulk.service).await? {
        request = request.with(param::SERVICE_IDS, id);
    }
    if let Some(urgency) = &bulk.urgency {
        request = request.with(param::URGENCIES, urgency.clone());
    }
    if bulk.me {
        request = request.with(param::USER_IDS, lookup::current_user_id(client).await?);
    }
    Ok(request)
}

async fn change(
    session: &mut Session,
    client: &Client,
    target: TargetStatus,
    incidents: &[Typed<Incident>],
    result: &mut BulkResult,
) {
    let bar = session.out.progress();
    let mut batch = Batch::new(client, target, true, result);
    for (n, chunk) in incidents.chunks(REQUEST_SIZE).enumerate() {
        bar.show(target.verb(), (n * REQUEST_SIZE) as u64, incidents.len() as u64);
        if let Err(error) = batch.change(session, chunk, result).await {
            result.record_failures(session, &batch::ids(chunk), &error.into());
        }
    }
    drop(bar);
    batch.finish(session, result);
}

fn print_result(session: &mut Session, target: TargetStatus, result: &mut BulkResult) -> anyhow::Result<()> {
    // Someone else may have resolved an incident before this command could change it.
    let is_already_resolved = |incident: &Typed<Incident>| {
        target != TargetStatus::Resolved && incident.status == IncidentStatus::Resolved
    };
    let (already_resolved, done): (Vec<_>, Vec<_>) = result.done.drain(..).partition(is_already_resolved);
    result.done = done;
    if session.out.is_prose()
        && result.done.is_empty()
        && already_resolved.is_empty()
        && result.failed.is_empty()
    {
        session.out.text(&format!("no incidents to {}; nothing changed", target.verb()))?;
    } else if session.out.is_prose() {
        let count = count_of(result.done.len(), "incident");
        let mut parts = vec![format!("{} {count}{}", target.status(), p1_incidents(&result.done))];
        for (count, label) in
            [(already_resolved.len(), "already resolved"), (result.failed.len(), "not changed")]
        {
            if count > 0 {
                parts.push(format!("{} {label}", count_of(count, "incident")));
            }
        }
        session.out.text(&parts.join("; "))?;
    } else {
        let now = session.now();
        session.out.list("incident", &result.done, &view::INCIDENT_COLUMNS, now)?;
    }
    Ok(())
}

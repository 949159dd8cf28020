//! `/configuration`, a `pd` extension. Exports and applies everything that configuration files can contain.

pub(crate) mod audit;
mod deletion_check;
mod pruning;
mod sso_members;
pub mod tokens;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use pd_as_code::{ConfigContext, DesiredConfig, Unmanaged, export_marked};
use pd_base::time::Timestamp;
use pd_domain::access::Access;
use pd_domain::access::actor::Agent;
use pd_domain::command::desired::{Deletion, Desired};
use pd_domain::command::{CommandOutput, Operation, Rejection};
use pd_domain::decide::{authorize_configuration, dry_run_configuration, keeps_administrator};
use pd_domain::id::PriorityId;
use pd_domain::object::fold_name;
use pd_domain::query::ownership::Teams;
use pd_domain::state::State;
use pd_domain::system::config_source::ConfigSource;
use pd_domain::user::team::Team;
use pd_wire::configuration::{Apply, Change, Configuration, Field, Plan, Rename};
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use serde::Serialize;

use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::routes::Routes;
use crate::services::first_ping;
use crate::view::team_impact;

/// Number of objects that a dry run processes before it yields to other tasks.
const STEP: usize = 50;
/// The approximate maximum size of one command, in bytes. A command's facts must fit in one journal entry.
const COMMAND_BYTES: usize = 160 << 10;
const OBJECT_BYTES_MAX: usize = 320 << 10;
const ERRORS_MAX: usize = 200;
/// Maps the field names in validation errors to the names used in files.
const FIELD_NAMES: [(&str, &str); 6] = [
    ("start_delay", "delay"),
    (".duration_seconds", ".duration"),
    ("schedule_layers[", "layers["),
    ("rotation_turn_length_seconds", "turn"),
    ("rotation_virtual_start", "rotation_start"),
    ("recurrence", "weekly"),
];

/// Returns the configuration routes. They have no compute budget, because running out of it could leave a
/// configuration half applied. The body size limit bounds the work instead.
pub(super) fn routes() -> Routes {
    Routes::default()
        .add(endpoints::EXPORT_CONFIGURATION, export)
        .add(endpoints::EXPORT_TEAM, export_team)
        .add(endpoints::APPLY_TEAM, apply_team)
        .add(endpoints::CHECK_DELETION, deletion_check::check)
        .add(endpoints::APPLY, apply)
        .add(endpoints::APPLY_ON_CALL, apply_on_call)
        .add(endpoints::APPLY_WITHOUT_USERS, apply_without_users)
}

async fn export(cx: RequestContext) -> ApiResult<One<Configuration>> {
    export_for(&cx, None)
}

async fn export_team(cx: RequestContext, id: String) -> ApiResult<One<Configuration>> {
    export_for(&cx, Some(&*cx.object::<Team>(&id)?))
}

fn export_for(cx: &RequestContext, team: Option<&Team>) -> ApiResult<One<Configuration>> {
    let priorities = priorities(cx)?;
    let now = cx.deps().clock.now();
    let viewer = cx.view()?.viewer;
    let mut file = pd_as_code::export(config_context(cx, &cx.state, &priorities, team, now), &viewer);
    sso_members::remove_from(cx, team, &mut file);
    Ok(One(file))
}

async fn apply(cx: RequestContext, request: Apply) -> ApiResult<One<Plan>> {
    apply_for(cx, None, request).await
}

async fn apply_team(cx: RequestContext, id: String, request: Apply) -> ApiResult<One<Plan>> {
    let team = cx.object::<Team>(&id)?;
    cx.authorize(Access::Configure, &Teams::from([team.id]), "apply this team's configuration")?;
    if request.rename.is_some() {
        return Err(Error::invalid(
            "rename: not accepted by this endpoint; use /configuration/without_users",
        ));
    }
    apply_for(cx, Some(&team), request).await
}

/// Plans the changes, and applies them unless it is a dry run.
async fn apply_for(mut cx: RequestContext, team: Option<&Team>, request: Apply) -> ApiResult<One<Plan>> {
    let dry_run = request.dry_run;
    let expect = request.expect.clone();
    let file = cx.query.flag("from_file")?.then(|| request.configuration.clone());
    let DryRun { plan, desired, state } = plan(&cx, team, request).await?;
    if dry_run {
        return Ok(One(plan));
    }
    if expect.is_some_and(|expected| expected != plan.digest) {
        return Err(Error::conflict(
            "the configuration has changed since the plan was created; review the new plan",
        ));
    }
    submit_commands(&mut cx, desired, &state).await?;
    if let Some(file) = file {
        let now = cx.deps().clock.now();
        let items = pd_as_code::items_in(config_context(&cx, &cx.state, &priorities(&cx)?, team, now), file);
        cx.record_source(items, ConfigSource::File).await;
    }
    Ok(One(Plan { applied: true, ..plan }))
}

/// Like `apply`, but limited to schedules and escalation policies, which managers may also change.
async fn apply_on_call(cx: RequestContext, body: Apply) -> ApiResult<One<Plan>> {
    if !body.configuration.is_on_call_only() {
        return Err(Error::invalid(
            "configuration: only schedules and escalation_policies are accepted by this endpoint",
        ));
    }
    apply(cx, body).await
}

/// Like `apply`, but rejects a configuration that contains users. Managers may change everything else.
async fn apply_without_users(cx: RequestContext, body: Apply) -> ApiResult<One<Plan>> {
    if body.configuration.users.is_some() {
        return Err(Error::invalid("configuration: users are not accepted by this endpoint"));
    }
    apply(cx, body).await
}

/// The result of applying a configuration to a copy of the state.
struct DryRun {
    plan: Plan,
    desired: Vec<Desired>,
    /// The state after the changes.
    state: State,
}

async fn plan(cx: &RequestContext, team: Option<&Team>, request: Apply) -> Result<DryRun, Error> {
    // Commands that change a single object apply it in one step, and never show what pruning would do.
    let is_reviewed = request.dry_run || request.expect.is_some();
    let Apply { mut configuration, prune, prune_parts, rename, .. } = request;
    let ignored_members = sso_members::remove_from(cx, team, &mut configuration);
    let priorities = priorities(cx)?;
    let now = cx.deps().clock.now();
    let (renaming, renamed) = rename.map(|rename| renaming(cx, rename)).transpose()?.unzip();
    let (start, renaming) =
        try_changes(cx, (*cx.state).clone(), Vec::from_iter(renaming), &["name".to_owned()], now).await?;
    let before = config_context(cx, &start, &priorities, team, now);
    let read = pd_as_code::read(before, configuration).map_err(invalid_configuration)?;
    let DesiredConfig { mut desired, mut names, mut notes, generated_keys, mut unmanaged } = read;
    if prune {
        reject_self_removal(cx, &unmanaged)?;
    }
    let kept = pruning::keep_self_monitoring(&start, &mut unmanaged);
    notes.extend(kept.filter(|_| prune));
    let (pruned, unnamed): (Vec<_>, Vec<_>) =
        unmanaged.iter().partition(|object| prune || (prune_parts && pruning::is_part(object)));
    if team.is_some() {
        let (unpruned, _) = try_changes(cx, start.clone(), desired.clone(), &names, now).await?;
        let errors = pd_as_code::changes_outside_team(before, &unpruned);
        if !errors.is_empty() {
            return Err(invalid_configuration(errors));
        }
    }
    for object in pruned {
        desired.push(Desired::Gone(object.deletion));
        names.push(format!("{} `{}`", object.kind, object.name));
    }
    let (state, desired) = try_changes(cx, start.clone(), desired, &names, now).await?;
    let desired = [renaming, desired].concat();
    // Check the whole plan, because a large one is applied in several commands.
    authorize_configuration(&cx.state, &state, cx.principal(), now)
        .map_err(|rejection| Error::rejected(rejection, None))?;
    keeps_administrator(&cx.state, &state, now).map_err(|rejection| {
        invalid_configuration(error_lines(rejection).map(|error| format!("users: {error}")).collect())
    })?;
    // Compare the whole account, so that an object that merely leaves the team is not shown as removed.
    let before = ConfigContext { team: None, ..before };
    let after = ConfigContext { state: &state, ..before };
    let mut changes = Vec::from_iter(renamed);
    changes.extend(pd_as_code::changes(
        &export_marked(before, &generated_keys),
        &export_marked(after, &generated_keys),
    ));
    tokio::task::yield_now().await;
    let effects = pd_as_code::effects(&cx.state, after);
    notes.extend(effects.notes);
    for (id, spans) in &effects.changed {
        if let Some(schedule) = state.schedules.get(id) {
            notes.extend(cx.conflict_warnings(&state, schedule, spans)?);
        }
    }
    notes.extend(cx.policy_warnings(&state)?);
    notes.extend(time_zone_warnings(&cx.state, &state));
    notes.extend(ignored_members);
    notes.extend(sso_members::notes(cx, &state));
    notes.extend(first_ping::plan_notes(&cx.state, &state));
    let unnamed = if is_reviewed {
        pruning::preview(cx, state.clone(), &unnamed, now).await?
    } else {
        unnamed.into_iter().map(|object| pruning::listed(object, None)).collect()
    };
    let digest = pd_as_code::digest(&changes);
    let former_users = former_users(cx, &state);
    let team_impact = team_impact::describe(&cx.state, &state, now);
    Ok(DryRun {
        plan: Plan {
            digest,
            applied: false,
            changes,
            effects: effects.moves,
            unnamed,
            notes,
            former_users,
            team_impact,
        },
        desired,
        state,
    })
}

/// Warns about time zones such as `EST`, which are valid but rarely what the user intends.
fn time_zone_warnings(before: &State, after: &State) -> Vec<String> {
    let changed = after
        .users
        .values()
        .filter(|user| before.users.get(&user.id).is_none_or(|old| old.time_zone != user.time_zone));
    let warnings = changed.filter_map(|user| {
        let error = pd_base::address::regional_time_zone(&user.time_zone).err()?;
        Some(format!("{} has the time zone {}, but {}; {}", user.name, user.time_zone, error.why, error.hint))
    });
    warnings.collect()
}

/// Returns the email addresses of newly created users who previously had an account that was deleted.
fn former_users(cx: &RequestContext, after: &State) -> Vec<String> {
    let deleted: BTreeSet<&str> =
        cx.state.sign_ins.values().filter_map(|sign_in| sign_in.deleted_email.as_deref()).collect();
    let created = after.users.values().filter(|user| !cx.state.users.contains_key(&user.id));
    let former = created.filter(|user| deleted.contains(&*user.email.fingerprint));
    former.map(|user| cx.open_or_empty(user, &user.email)).collect()
}

/// Converts a rename request into a desired change and a plan entry.
fn renaming(cx: &RequestContext, Rename { kind, id, to }: Rename) -> Result<(Desired, Change), Error> {
    let label = kind.names().label;
    let found = id.parse().ok().and_then(|id| Some((id, cx.state.object(kind, id)?.name().to_owned())));
    let (id, name) = found.ok_or_else(|| Error::invalid(format!("rename: {label} {id} not found")))?;
    let fields = vec![Field { path: "name".to_owned(), before: Some(name.clone()), after: Some(to.clone()) }];
    Ok((
        Desired::Renamed(kind, id, to.trim().into()),
        Change { action: "update".to_owned(), kind: label.to_owned(), name, fields },
    ))
}

fn config_context<'a>(
    cx: &'a RequestContext,
    state: &'a State,
    priorities: &'a BTreeMap<String, PriorityId>,
    team: Option<&'a Team>,
    now: Timestamp,
) -> ConfigContext<'a> {
    let address_rules = &cx.deps().settings.address_rules;
    ConfigContext {
        state,
        keyring: &cx.deps().keyring,
        ids: &*cx.deps().ids,
        priorities,
        address_rules,
        now,
        team,
    }
}

fn priorities(cx: &RequestContext) -> Result<BTreeMap<String, PriorityId>, Error> {
    let all = cx.view()?.priorities();
    Ok(all.into_iter().filter_map(|priority| Some((priority.name, priority.head.id.parse().ok()?))).collect())
}

/// Fails if pruning would delete the caller's own user, because the caller's token would stop working.
fn reject_self_removal(cx: &RequestContext, unmanaged: &[Unmanaged]) -> Result<(), Error> {
    let self_deletion = cx.token.user.map(Deletion::User);
    match unmanaged.iter().find(|object| Some(object.deletion) == self_deletion) {
        Some(object) => Err(Error::invalid(format!(
            "users: pruning would remove your own user `{}` and your token; add that user to the file",
            object.name
        ))),
        None => Ok(()),
    }
}

/// Applies the desired objects to a copy of the state. Returns the resulting state and the objects that would
/// change.
async fn try_changes(
    cx: &RequestContext,
    mut state: State,
    desired: Vec<Desired>,
    all_names: &[String],
    now: Timestamp,
) -> Result<(State, Vec<Desired>), Error> {
    let agent = cx.actor()?.user.map_or(Agent::Account, Agent::User);
    let mut changed = Vec::new();
    let mut errors = Vec::new();
    for (part, names) in desired.chunks(STEP).zip(all_names.chunks(STEP)) {
        let dry_run = dry_run_configuration(&state, agent, part, now);
        state = dry_run.state;
        for ((object, name), verdict) in part.iter().zip(names).zip(dry_run.results) {
            match verdict {
                Ok(CommandOutput::Unchanged) => {}
                Ok(_) => changed.push(object.clone()),
                Err(rejection) => {
                    errors.extend(error_lines(rejection).map(|error| format!("{name}: {error}")))
                }
            }
        }
        // Yield so that other requests can proceed.
        tokio::task::yield_now().await;
    }
    if errors.is_empty() { Ok((state, changed)) } else { Err(invalid_configuration(errors)) }
}

fn error_lines(rejection: Rejection) -> impl Iterator<Item = String> {
    let errors = match rejection {
        Rejection::Invalid { errors } | Rejection::InUse { errors } => errors,
        other => vec![other.to_string()],
    };
    errors.into_iter().map(|error| {
        FIELD_NAMES.iter().fold(error, |error, (api_name, file_name)| error.replace(api_name, file_name))
    })
}

fn invalid_configuration(mut errors: Vec<String>) -> Error {
    let more = errors.len().saturating_sub(ERRORS_MAX);
    errors.truncate(ERRORS_MAX);
    if more > 0 {
        errors.push(format!("and {more} more"));
    }
    Error::invalid_all(errors)
}

/// Submits the changes as one command if they are small enough, and otherwise as several. An interrupted request
/// can be retried, because reapplying the completed parts changes nothing.
async fn submit_commands(cx: &mut RequestContext, desired: Vec<Desired>, after: &State) -> Result<(), Error> {
    let team = |team: &Arc<Team>| Ok((fold_name(&team.name), json_size(&**team)?));
    let parts = split_commands(desired, &after.teams.values().map(team).collect::<Result<_, Error>>()?)?;
    let total = parts.len();
    for (done, part) in parts.into_iter().enumerate() {
        cx.submit_part(Operation::Configure(part)).await.map_err(|error| {
            if done == 0 {
                return error;
            }
            error.with_line(format!(
                "{done} of {total} parts were applied before the error; apply the configuration again to continue"
            ))
        })?;
    }
    Ok(())
}

fn json_size(value: &impl Serialize) -> Result<usize, Error> {
    serde_json::to_vec(value).map(|json| json.len()).map_err(|error| Error::internal(error.to_string()))
}

/// Splits the objects into commands of bounded size. Changing an object that a team owns also changes the team, so
/// the team's size, given in `teams`, counts toward the command's size.
fn split_commands(
    desired: Vec<Desired>,
    teams: &BTreeMap<String, usize>,
) -> Result<Vec<Vec<Desired>>, Error> {
    let mut parts: Vec<Vec<Desired>> = Vec::new();
    let mut room = 0;
    // Each team is counted once per command.
    let mut counted: BTreeSet<String> = BTreeSet::new();
    for object in desired {
        let bytes = json_size(&object)?;
        if bytes > OBJECT_BYTES_MAX {
            return Err(Error::too_large(format!(
                "object too large ({bytes} bytes, limit {OBJECT_BYTES_MAX}); split up its event rules"
            )));
        }
        let named = match &object {
            Desired::Schedule(schedule) => schedule.teams.as_deref(),
            Desired::Policy(policy) => policy.teams.as_deref(),
            Desired::TeamParent { team, .. } => Some(std::slice::from_ref(team)),
            Desired::User(_)
            | Desired::Dependencies { .. }
            | Desired::Team(_)
            | Desired::Service(_)
            | Desired::Heartbeat(_)
            | Desired::Rules(_)
            | Desired::Window(_)
            | Desired::Shifts { .. }
            | Desired::Object(_)
            | Desired::Gone(_)
            | Desired::Renamed(..) => None,
        };
        let named: BTreeSet<String> = named.unwrap_or_default().iter().map(|name| fold_name(name)).collect();
        let size = |names: &mut dyn Iterator<Item = &String>| -> usize {
            names.filter_map(|name| teams.get(name)).sum::<usize>() + bytes
        };
        let more = size(&mut named.difference(&counted));
        match parts.last_mut().filter(|_| more <= room) {
            Some(last) => {
                last.push(object);
                room -= more;
                counted.extend(named);
            }
            None => {
                parts.push(vec![object]);
                room = COMMAND_BYTES.saturating_sub(size(&mut named.iter()));
                counted = named;
            }
        }
    }
    Ok(parts)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may fail")]

    use super::*;

    #[test]
    fn repeated_team_counts_once_toward_command_size() {
        let policy = |team: &str| {
            let policy = serde_json::json!({"name": "p", "levels": [], "teams": [team], "change": {}});
            Desired::Policy(Box::new(serde_json::from_value(policy).unwrap()))
        };
        let teams = BTreeMap::from([("web".to_owned(), 100_000), ("db".to_owned(), 100_000)]);
        let sizes = |names: &[&str]| {
            let parts = split_commands(names.iter().map(|name| policy(name)).collect(), &teams).unwrap();
            parts.iter().map(Vec::len).collect::<Vec<_>>()
        };
        assert_eq!(sizes(&["web"; 20]), [20]);
        assert_eq!(sizes(&["web", "Web", "db", "db", "web"]), [2, 2, 1]);
    }

    #[test]
    fn changes_are_split_into_bounded_commands_in_order() {
        let rules = |n: usize| Desired::Rules(vec![rule(n)]);
        fn rule(n: usize) -> pd_domain::command::desired::DesiredRule {
            let rule = serde_json::json!({"rule": {"name": "x".repeat(n)}, "route": null});
            serde_json::from_value(rule).unwrap()
        }
        let sizes = |desired: Vec<Desired>| {
            split_commands(desired, &BTreeMap::new()).unwrap().iter().map(Vec::len).collect::<Vec<_>>()
        };
        assert_eq!(sizes(vec![]), Vec::<usize>::new());
        assert_eq!(sizes(vec![rules(10), rules(10)]), [2]);
        assert_eq!(sizes(vec![rules(100_000), rules(50_000), rules(50_000), rules(10)]), [2, 2]);
        assert_eq!(sizes(vec![rules(200_000), rules(10)]), [1, 1]);
        assert!(split_commands(vec![rules(OBJECT_BYTES_MAX)], &BTreeMap::new()).is_err());
        let all: Vec<Desired> = (0..50).map(|n| rules(20_000 + n)).collect();
        assert_eq!(split_commands(all.clone(), &BTreeMap::new()).unwrap().concat(), all);
    }
}

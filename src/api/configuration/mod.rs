//! `/configuration`, a `pd` extension. Exports and applies everything that configuration files can contain.

pub(crate) mod audit;
mod commands;
mod deletion_check;
pub mod edit;
mod pruning;
mod sso_members;
pub mod tokens;

use std::collections::{BTreeMap, BTreeSet};

use pd_as_code::{ConfigContext, DesiredConfig, Unmanaged, export_marked};
use pd_base::time::Timestamp;
use pd_domain::access::Access;
use pd_domain::access::actor::Agent;
use pd_domain::command::desired::{Deletion, Desired};
use pd_domain::command::{CommandOutput, Rejection};
use pd_domain::decide::{authorize_configuration, dry_run_configuration, keeps_administrator};
use pd_domain::id::{ObjectId, PriorityId};
use pd_domain::query::ownership::Teams;
use pd_domain::state::State;
use pd_domain::system::config_source::ConfigSource;
use pd_domain::user::team::Team;
use pd_sources::Translator;
use pd_wire::configuration::{Apply, Change, Configuration, Field, Plan, Rename};
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;

use self::commands::submit_commands;
use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::routes::Routes;
use crate::services::first_ping;
use crate::view::team_impact;

/// Number of objects that a dry run processes before it yields to other tasks.
const STEP: usize = 50;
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
    let DryRun { plan, desired, state } = plan(&cx, Scope { team, ..Scope::default() }, request).await?;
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

/// The part of the account that a configuration describes. By default, this is all of it.
#[derive(Default)]
struct Scope<'a> {
    team: Option<&'a Team>,
    /// The only existing objects that the configuration stands for.
    only: Option<&'a BTreeSet<ObjectId>>,
    /// An object to delete, with its name.
    deletion: Option<(Deletion, String)>,
}

async fn plan(cx: &RequestContext, scope: Scope<'_>, request: Apply) -> Result<DryRun, Error> {
    let Scope { team, only, deletion } = scope;
    // Commands that change a single object apply it in one step, and never show what pruning would do.
    let is_reviewed = request.dry_run || request.expect.is_some();
    let Apply { mut configuration, prune, prune_parts, rename, .. } = request;
    let ignored_members = sso_members::remove_from(cx, team, &mut configuration);
    let priorities = priorities(cx)?;
    let now = cx.deps().clock.now();
    let (renaming, renamed) = rename.map(|rename| renaming(cx, rename)).transpose()?.unzip();
    let (start, renaming) =
        try_changes(cx, (*cx.state).clone(), Vec::from_iter(renaming), &["name".to_owned()], now).await?;
    let before = ConfigContext { only, ..config_context(cx, &start, &priorities, team, now) };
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
    if let Some((deletion, name)) = deletion {
        desired.push(Desired::Gone(deletion));
        names.push(name);
    }
    let (state, desired) = try_changes(cx, start.clone(), desired, &names, now).await?;
    let desired = [renaming, desired].concat();
    // Check the whole plan, because a large one is applied in several commands.
    authorize_configuration(&cx.state, &state, cx.principal(), now)
        .map_err(|rejection| Error::rejected(rejection, None))?;
    keeps_administrator(&cx.state, &state, now).map_err(|rejection| {
        invalid_configuration(error_lines(rejection).map(|error| format!("users: {error}")).collect())
    })?;
    let changed =
        only.map(|only| state.changed_objects(&start).map(|(_, id)| id).chain(only.clone()).collect());
    // Compare the whole account, so that an object that merely leaves the team is not shown as removed.
    let before = ConfigContext { team: None, only: changed.as_ref(), ..before };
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
    notes.extend(integration_warnings(&cx.state, &state));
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

/// Warns about likely mistakes in integration settings, on the services that change.
fn integration_warnings(before: &State, after: &State) -> Vec<String> {
    let mut warnings = Vec::new();
    for service in after.services.values().filter(|service| before.services.get(&service.id) != Some(service))
    {
        warnings.extend(service.integrations.iter().filter_map(|integration| {
            let warning = Translator::warning_for(&integration.settings)?;
            Some(format!("integration {} on {}: {warning}", integration.name, service.name))
        }));
    }
    warnings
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
        only: None,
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

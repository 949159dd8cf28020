//! Applies the desired configuration, in which objects refer to each other by name. Each desired object is compared
//! with the existing object, and facts are emitted only for the differences.

mod deletion;
mod heartbeat;
mod policy;
mod rename;
mod schedule;
mod service;
mod shifts;
mod team;
mod user;
mod window;

use std::sync::Arc;

use super::{audit, object};
use crate::access::actor::Agent;
use crate::command::desired::Desired;
use crate::command::{CommandOutput, Rejection, min_format};
use crate::decide::check;
use crate::decide::draft::Draft;
use crate::decide::services::dependency;
use crate::event::rule::RuleScope;
use crate::format;
use crate::id::{TeamId, UserId};
use crate::state::tables::InState;
use crate::user::User;
use crate::user::team::Team;

/// Maximum number of objects per command.
const OBJECTS_MAX: usize = 2_000;

/// Applies the objects atomically: either all of them or none.
pub(crate) fn configure(
    draft: &mut Draft,
    by: Agent,
    desired: &[Desired],
) -> Result<CommandOutput, Rejection> {
    if desired.len() > OBJECTS_MAX {
        return Err(check::invalid(format!(
            "too many objects in one request: {} (maximum {OBJECTS_MAX})",
            desired.len()
        )));
    }
    for item in desired {
        apply_one(draft, by, item)?;
    }
    Ok(CommandOutput::Changed)
}

/// Applies the objects unless that would overwrite a change made after `revision`. Two servers can plan edits from the
/// same state, so only this check sees both.
pub(crate) fn configure_if_unchanged(
    draft: &mut Draft,
    by: Agent,
    desired: &[Desired],
    revision: u64,
) -> Result<CommandOutput, Rejection> {
    let before = draft.savepoint();
    let output = configure(draft, by, desired)?;
    match audit::overwritten_change(before.state(), &draft.state, revision) {
        Some(change) => Err(check::invalid(format!(
            "someone else has just changed `{}`; review your changes again",
            change.name
        ))),
        None => Ok(output),
    }
}

/// Applies every object that is valid, and returns one result per object.
pub(crate) fn dry_run(
    draft: &mut Draft,
    by: Agent,
    desired: &[Desired],
) -> Vec<Result<CommandOutput, Rejection>> {
    let try_apply = |item: &Desired| {
        let checkpoint = draft.savepoint();
        let result = apply_one(draft, by, item).and_then(|()| object::check_references(draft, &checkpoint));
        // An unchanged object is not submitted, so it needs no newer storage format. The format is checked during
        // the dry run so that the real apply does not fail partway through.
        let needed = if draft.changed_since(&checkpoint) { item.min_format() } else { format::FIRST };
        let result = result.and_then(|()| min_format::check(needed, draft.state.format));
        match result {
            Ok(()) if draft.changed_since(&checkpoint) => Ok(CommandOutput::Changed),
            Ok(()) => Ok(CommandOutput::Unchanged),
            Err(rejection) => {
                draft.roll_back(checkpoint);
                Err(rejection)
            }
        }
    };
    desired.iter().map(try_apply).collect()
}

fn apply_one(draft: &mut Draft, by: Agent, desired: &Desired) -> Result<(), Rejection> {
    match desired {
        Desired::User(desired) => user::apply(draft, desired),
        Desired::Team(desired) => team::apply(draft, desired),
        Desired::Schedule(desired) => schedule::apply(draft, desired),
        Desired::Policy(desired) => policy::apply(draft, desired),
        Desired::Service(desired) => service::apply(draft, desired),
        Desired::Heartbeat(desired) => heartbeat::apply(draft, by, desired),
        Desired::Rules(desired) => service::apply_rules(draft, RuleScope::Global, desired),
        Desired::Window(desired) => window::apply(draft, by, desired),
        Desired::Object(desired) => object::apply(draft, desired),
        Desired::Renamed(kind, id, name) => rename::apply(draft, by, *kind, *id, name),
        Desired::TeamParent { team, parent } => team::apply_parent(draft, team, parent.as_deref()),
        Desired::Dependencies { dependent, supporting } => {
            let dependent = object::find_by_name(draft, dependent)?;
            let supporting = supporting.iter().map(|named| object::find_by_name(draft, named));
            let supporting = supporting.collect::<Result<_, _>>()?;
            dependency::set(draft, dependent, supporting)
        }
        Desired::Shifts { schedule, range, shifts } => shifts::apply(draft, schedule, *range, shifts),
        Desired::Gone(target) => deletion::delete(draft, by, *target),
    }
}

fn user_by_email(draft: &Draft, email: &str) -> Option<Arc<User>> {
    draft.state.users.with_unique_key(email).cloned()
}

/// Looks up a user's ID by email. `path` locates the reference in the file, for the error message.
fn user_id(draft: &Draft, email: &str, path: &str) -> Result<UserId, Rejection> {
    let id = user_by_email(draft, email).map(|user| user.id);
    id.ok_or_else(|| check::invalid(format!("{path}: user not found: add it to `users`, or create it first")))
}

fn by_name<T: InState>(draft: &Draft, name: &str) -> Option<Arc<T>> {
    T::table(&draft.state).with_name(name).next().cloned()
}

/// Looks up an object's ID by name. `path` locates the reference in the file, for the error message.
fn id_of<T: InState>(draft: &Draft, name: &str, path: &str) -> Result<T::Id, Rejection> {
    by_name::<T>(draft, name).map(|found| found.id()).ok_or_else(|| {
        let kind = T::KIND.names().label;
        check::invalid(format!("{path}: {kind} `{name}` not found: use an existing one, or create it"))
    })
}

/// Looks up the IDs for a list of names. `path` locates the list in the file, for the error message.
fn ids_of<T: InState>(draft: &Draft, names: &[Arc<str>], path: &str) -> Result<Vec<T::Id>, Rejection> {
    names.iter().enumerate().map(|(n, name)| id_of::<T>(draft, name, &format!("{path}[{n}]"))).collect()
}

/// Looks up team IDs by name. `None` means that the teams are left unchanged.
fn team_ids(draft: &Draft, names: Option<&[Arc<str>]>) -> Result<Option<Vec<TeamId>>, Rejection> {
    names.map(|names| ids_of::<Team>(draft, names, "teams")).transpose()
}

//! Applies desired configuration, which refers to objects by name. Each object is compared with the existing one, and
//! only differences become facts.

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

use super::object;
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

/// Applies all objects or none.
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
    for it in desired {
        apply_one(draft, by, it)?;
    }
    Ok(CommandOutput::Changed)
}

/// Applies every object that is accepted, and returns one result for each.
pub(crate) fn dry_run(
    draft: &mut Draft,
    by: Agent,
    desired: &[Desired],
) -> Vec<Result<CommandOutput, Rejection>> {
    let one = |it: &Desired| {
        let checkpoint = draft.savepoint();
        let done = apply_one(draft, by, it).and_then(|()| object::check_references(draft, &checkpoint));
        // Only changes are submitted, so only they need the storage format. Reporting it here keeps the apply atomic.
        let needed = if draft.changed_since(&checkpoint) { it.min_format() } else { format::FIRST };
        let done = done.and_then(|()| min_format::check(needed, draft.state.format));
        match done {
            Ok(()) if draft.changed_since(&checkpoint) => Ok(CommandOutput::Changed),
            Ok(()) => Ok(CommandOutput::Unchanged),
            Err(rejection) => {
                draft.roll_back(checkpoint);
                Err(rejection)
            }
        }
    };
    desired.iter().map(one).collect()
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
        Desired::Gone(gone) => deletion::delete(draft, by, *gone),
    }
}

fn user_by_email(draft: &Draft, email: &str) -> Option<Arc<User>> {
    draft.state.users.with_unique_key(email).cloned()
}

/// `path` is where the user is referred to, for the error.
fn user_id(draft: &Draft, email: &str, path: &str) -> Result<UserId, Rejection> {
    let known = user_by_email(draft, email).map(|user| user.id);
    known.ok_or_else(|| {
        check::invalid(format!("{path}: user not found: add it to `users`, or create it first"))
    })
}

fn by_name<T: InState>(draft: &Draft, name: &str) -> Option<Arc<T>> {
    T::table(&draft.state).with_name(name).next().cloned()
}

/// `path` is where the object is referred to, for the error.
fn id_of<T: InState>(draft: &Draft, name: &str, path: &str) -> Result<T::Id, Rejection> {
    by_name::<T>(draft, name).map(|it| it.id()).ok_or_else(|| {
        let kind = T::KIND.names().label;
        check::invalid(format!("{path}: {kind} `{name}` not found: use an existing one, or create it"))
    })
}

/// `path` is that of the list.
fn ids_of<T: InState>(draft: &Draft, names: &[Arc<str>], path: &str) -> Result<Vec<T::Id>, Rejection> {
    names.iter().enumerate().map(|(n, name)| id_of::<T>(draft, name, &format!("{path}[{n}]"))).collect()
}

/// `None` leaves the teams unchanged.
fn team_ids(draft: &Draft, names: Option<&[Arc<str>]>) -> Result<Option<Vec<TeamId>>, Rejection> {
    names.map(|names| ids_of::<Team>(draft, names, "teams")).transpose()
}

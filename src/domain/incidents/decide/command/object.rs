//! Commands about objects of all kinds that have no commands of their own.

use std::sync::Arc;

use pd_base::kind::Kind;

use super::check::{self, Errors};
use crate::command::{CommandOutput, Rejection};
use crate::desired::DesiredObject;
use crate::id::ObjectId;
use crate::incidents::decide::draft::{Draft, Savepoint};
use crate::incidents::decide::publish;
use crate::incidents::fact::Fact;
use crate::incidents::state::StoredObject;
use crate::incidents::table::AnyTable;

/// Creates an object, or replaces the one with this id.
pub(super) fn save(
    draft: &mut Draft,
    id: Option<ObjectId>,
    requested: &StoredObject,
) -> Result<CommandOutput, Rejection> {
    let requested = requested.get();
    let (kind, state) = (requested.kind(), &draft.state);
    let old = id.map(|id| state.object(kind, id).ok_or_else(|| check::not_found(kind.names().label, id)));
    let old = old.transpose()?;
    let new_id = id.map_or_else(|| check::next_object_id(draft), Ok)?;
    let created_at = old.map_or(draft.now, |old| old.created_at());
    let mut errors = Errors::default();
    let stored = requested.accept(state, new_id, created_at, &mut errors);
    let (new, names) = (stored.get(), kind.names());
    if let Some(table) = state.table(kind) {
        let max = new.count_max();
        errors.unless(old.is_some() || table.count() < max, || {
            format!("the limit of {max} {} has been reached: delete some first", names.plural)
        });
        let taken = new.unique_key().and_then(|key| table.id_by_unique_key(key));
        if let Some(taken) = taken.filter(|taken| *taken != new_id) {
            errors.add(format!("this {} already exists with ID {taken}", names.label));
        }
    }
    errors.into_invalid()?;
    let mut errors = Errors::default();
    for id in new.references() {
        let exists = Kind::ALL.iter().any(|kind| state.object(*kind, id).is_some());
        errors.unless(exists, || format!("object {id} not found"));
    }
    errors.into_invalid()?;
    if old.is_none_or(|old| old.to_json() != new.to_json()) {
        let pings = |draft: &Draft| draft.state.subscriber(new_id).map_or(0, |it| it.endpoint().pings);
        let before = pings(draft);
        draft.emit(Fact::ObjectSaved(stored));
        if pings(draft) > before {
            publish::ping(draft, new_id);
        }
    }
    Ok(if id.is_some() { CommandOutput::Changed } else { CommandOutput::Object(new_id) })
}

pub(super) fn delete(draft: &mut Draft, kind: Kind, id: ObjectId) -> Result<CommandOutput, Rejection> {
    // Objects of other kinds have commands of their own.
    let known = draft.state.object(kind, id).filter(|_| draft.state.stored(kind).next().is_some());
    known.ok_or_else(|| check::not_found(kind.names().label, id))?;
    let mut errors = Errors::default();
    for policy in draft.state.policies.referrers(id) {
        errors.add(format!(
            "escalation policy `{}` uses this {}: change the policy first",
            policy.name,
            kind.names().label
        ));
    }
    errors.into_in_use()?;
    draft.emit(Fact::ObjectDeleted { kind, id });
    Ok(CommandOutput::Changed)
}

/// The object that a file refers to: by its unique key if it has one, else by name.
pub(super) fn find_by_name(draft: &Draft, (kind, name): &(Kind, Arc<str>)) -> Result<ObjectId, Rejection> {
    let table = draft.state.table(*kind);
    let by_name = |table: &dyn AnyTable| table.ids_by_name(name).first().copied();
    let known = table.and_then(|table| table.id_by_unique_key(name).or_else(|| by_name(table)));
    known.ok_or_else(|| {
        let label = kind.names().label;
        check::invalid(format!("{label} `{name}` not found: use an existing one, or create it"))
    })
}

/// Applies a desired object.
pub(super) fn apply(draft: &mut Draft, wanted: &DesiredObject) -> Result<(), Rejection> {
    let ids = wanted.references.iter().map(|named| find_by_name(draft, named));
    let ids: Vec<ObjectId> = ids.collect::<Result<_, _>>()?;
    let object = wanted.object.get().with_references(&ids);
    let table = draft.state.table(object.get().kind());
    let known = table.and_then(|table| table.ids_by_name(object.get().name()).get(wanted.nth).copied());
    save(draft, known, &object).map(|_| ())
}

/// Rejects a command that deletes what such an object refers to.
pub(super) fn check_references(draft: &Draft, before: &Savepoint) -> Result<(), Rejection> {
    let (old, new) = (before.state(), &draft.state);
    let mut errors = Errors::default();
    for (kind, id) in new.changed_objects(old).filter(|(kind, id)| new.object(*kind, *id).is_none()) {
        let name = old.object(kind, id).map(|object| object.name()).unwrap_or_default();
        for other in Kind::ALL.iter().copied().filter(|other| new.stored(*other).next().is_some()) {
            let (label, its) = (kind.names().label, other.names().label);
            for referrer in new.table(other).map(|table| table.referrer_names(id)).unwrap_or_default() {
                errors.add(format!(
                    "{label} `{name}` can't be deleted because {its} `{referrer}` refers to it"
                ));
            }
        }
    }
    errors.into_in_use()
}

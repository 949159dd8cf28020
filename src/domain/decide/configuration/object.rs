//! Generic commands for the object kinds that have no dedicated commands.

use std::sync::Arc;

use pd_base::kind::Kind;
use pd_base::time::Timestamp;

use crate::command::desired::DesiredObject;
use crate::command::stored_object::StoredObject;
use crate::command::{CommandOutput, Rejection};
use crate::decide::check::{self, Errors};
use crate::decide::draft::{Draft, Savepoint};
use crate::decide::notifications::publish;
use crate::fact::Fact;
use crate::id::ObjectId;
use crate::object::AnyObject;
use crate::state::State;
use crate::state::tables::AnyTable;

/// Creates an object, or replaces the existing object if `id` is given.
pub(crate) fn save(
    draft: &mut Draft,
    id: Option<ObjectId>,
    requested: &StoredObject,
) -> Result<CommandOutput, Rejection> {
    let requested = rules_of(requested);
    let kind = requested.kind();
    let state = &draft.state;
    let old = id.map(|id| state.object(kind, id).ok_or_else(|| check::not_found(kind.names().label, id)));
    let old = old.transpose()?;
    let new_id = id.map_or_else(|| check::next_object_id(draft), Ok)?;
    let created_at = old.map_or(draft.now, |old| old.created_at());
    let mut errors = Errors::default();
    let stored = requested.accept(state, new_id, created_at, &mut errors);
    let new = rules_of(&stored);
    let names = kind.names();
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
        let pings = |draft: &Draft| {
            draft.state.subscriber(new_id).map_or(0, |subscriber| subscriber.endpoint().pings)
        };
        let before = pings(draft);
        draft.emit(Fact::ObjectSaved(stored));
        if pings(draft) > before {
            publish::ping(draft, new_id);
        }
    }
    Ok(if id.is_some() { CommandOutput::Changed } else { CommandOutput::Object(new_id) })
}

pub(crate) fn delete(draft: &mut Draft, kind: Kind, id: ObjectId) -> Result<CommandOutput, Rejection> {
    // Kinds that are not stored as generic objects have dedicated delete commands.
    let existing = draft.state.object(kind, id).filter(|_| draft.state.stored(kind).next().is_some());
    existing.ok_or_else(|| check::not_found(kind.names().label, id))?;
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

/// Finds the object that a configuration file refers to, first by unique key and then by name.
pub(super) fn find_by_name(draft: &Draft, (kind, name): &(Kind, Arc<str>)) -> Result<ObjectId, Rejection> {
    let table = draft.state.table(*kind);
    let by_name = |table: &dyn AnyTable| table.ids_by_name(name).first().copied();
    let existing = table.and_then(|table| table.id_by_unique_key(name).or_else(|| by_name(table)));
    existing.ok_or_else(|| {
        let label = kind.names().label;
        check::invalid(format!("{label} `{name}` not found: use an existing one, or create it"))
    })
}

/// Creates or updates an object from its definition in a configuration file.
pub(super) fn apply(draft: &mut Draft, desired: &DesiredObject) -> Result<(), Rejection> {
    let ids = desired.references.iter().map(|named| find_by_name(draft, named));
    let ids: Vec<ObjectId> = ids.collect::<Result<_, _>>()?;
    let object = rules_of(&desired.object).with_references(&ids);
    let table = draft.state.table(object.get().kind());
    let existing = table.and_then(|table| table.ids_by_name(object.get().name()).get(desired.nth).copied());
    save(draft, existing, &object).map(|_| ())
}

/// Rejects the command if it deleted an object that a generic object still refers to.
pub(crate) fn check_references(draft: &Draft, before: &Savepoint) -> Result<(), Rejection> {
    let old = before.state();
    let new = &draft.state;
    let mut errors = Errors::default();
    for (kind, id) in new.changed_objects(old).filter(|(kind, id)| new.object(*kind, *id).is_none()) {
        let name = old.object(kind, id).map(|object| object.name()).unwrap_or_default();
        for other in Kind::ALL.iter().copied().filter(|other| new.stored(*other).next().is_some()) {
            let label = kind.names().label;
            let referrer_label = other.names().label;
            for referrer in new.table(other).map(|table| table.referrer_names(id)).unwrap_or_default() {
                errors.add(format!(
                    "{label} `{name}` can't be deleted because {referrer_label} `{referrer}` refers to it"
                ));
            }
        }
    }
    errors.into_in_use()
}

/// Validation rules for a generic object, which is an object whose kind has no dedicated facts or operations.
/// Unique keys and references are checked the same way for all such kinds.
pub(crate) trait ObjectRules: AnyObject {
    /// Maximum number of objects of this kind.
    fn count_max(&self) -> usize;

    /// Validates the requested object against the state, and returns the object to store.
    fn accept(
        &self,
        state: &State,
        id: ObjectId,
        created_at: Timestamp,
        errors: &mut Errors,
    ) -> Box<StoredObject>;

    /// Returns a copy that refers to the given objects, in the order of [`AnyObject::references`].
    fn with_references(&self, ids: &[ObjectId]) -> Box<StoredObject>;
}

fn rules_of(object: &StoredObject) -> &dyn ObjectRules {
    match object {
        StoredObject::Webhook(webhook) => webhook,
        StoredObject::TeamChannel(channel) => channel,
        StoredObject::Forward(forward) => forward,
        StoredObject::BusinessService(service) => service,
        StoredObject::Tag(tag) => tag,
    }
}

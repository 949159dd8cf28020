//! The command that adds and removes tags.

use pd_base::time::Timestamp;

use super::object;
use crate::command::stored_object::StoredObject;
use crate::command::{CommandOutput, Rejection};
use crate::decide::check;
use crate::decide::configuration::object::ObjectRules;
use crate::decide::draft::Draft;
use crate::id::ObjectId;
use crate::object::tag::{
    COUNT_MAX, ENTITIES_MAX, LABEL_CHARS_MAX, TAGGABLE, TAGS_PER_ENTITY_MAX, Tag, TagChange,
};
use crate::object::validation::Errors;
use crate::state::State;

/// Maximum number of tags that one command can add or remove. The limit keeps the resulting facts within one
/// journal entry.
const CHANGES_MAX: usize = 50;

/// Adds and removes an object's tags. Removals are applied first, to make room for the additions.
pub(crate) fn change(draft: &mut Draft, change: &TagChange) -> Result<CommandOutput, Rejection> {
    let TagChange { entity, add, add_labels, remove } = change;
    if !TAGGABLE.iter().any(|kind| draft.state.object(*kind, *entity).is_some()) {
        return Err(check::not_found("object", entity));
    }
    let count = add.len() + add_labels.len() + remove.len();
    if count > CHANGES_MAX {
        return Err(check::invalid(format!("too many tags in one request: {count} (maximum {CHANGES_MAX})")));
    }
    for id in remove {
        // If the tag has been deleted, it is already gone from every object.
        let Some(mut tag) = draft.state.tags.get(id).map(|tag| Tag::clone(tag)) else { continue };
        tag.entities.retain(|tagged| tagged != entity);
        object::save(draft, Some(*id), &tag.stored())?;
    }
    for id in add {
        let mut tag = Tag::clone(&*check::find::<Tag>(draft, *id)?);
        tag.entities.push(*entity);
        object::save(draft, Some(*id), &tag.stored())?;
    }
    for label in add_labels {
        let existing = draft.state.tags.with_name(label).next().map(|tag| Tag::clone(tag));
        let id = existing.as_ref().map(|tag| tag.id);
        let mut tag = existing.unwrap_or_else(|| Tag::labeled(label));
        tag.entities.push(*entity);
        object::save(draft, id, &tag.stored())?;
    }
    Ok(CommandOutput::Changed)
}

impl ObjectRules for Tag {
    fn count_max(&self) -> usize {
        COUNT_MAX
    }

    fn accept(
        &self,
        state: &State,
        id: ObjectId,
        created_at: Timestamp,
        errors: &mut Errors,
    ) -> Box<StoredObject> {
        errors.required_text("label", &self.label, LABEL_CHARS_MAX);
        errors.unless(state.tags.with_name(&self.label).all(|other| other.id == id), || {
            format!("a tag with the label `{}` already exists", self.label)
        });
        let mut entities = self.entities.clone();
        entities.sort_unstable();
        entities.dedup();
        errors.unless(entities.len() <= ENTITIES_MAX, || {
            format!("tag `{}` can be assigned to at most {ENTITIES_MAX} objects", self.label)
        });
        for entity in &entities {
            let others = state.tags.referrers(*entity).filter(|other| other.id != id).count();
            errors.unless(others < TAGS_PER_ENTITY_MAX, || {
                format!("{entity} already has {TAGS_PER_ENTITY_MAX} tags: remove one first")
            });
        }
        Self { id, label: self.label.clone(), entities, created_at }.stored()
    }

    fn with_references(&self, ids: &[ObjectId]) -> Box<StoredObject> {
        Self { entities: ids.to_vec(), ..self.clone() }.stored()
    }
}

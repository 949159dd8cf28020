//! The command that adds and removes tags.

use super::{check, object};
use crate::command::{CommandOutput, Rejection};
use crate::incidents::decide::draft::Draft;
use crate::tag::{TAGGABLE, Tag, TagChange};

/// Maximum number of tags per command, so that the resulting facts fit into one journal entry.
const CHANGES_MAX: usize = 50;

/// Removes first, which makes room for the additions.
pub(super) fn change(draft: &mut Draft, change: &TagChange) -> Result<CommandOutput, Rejection> {
    let TagChange { entity, add, add_labels, remove } = change;
    if !TAGGABLE.iter().any(|kind| draft.state.object(*kind, *entity).is_some()) {
        return Err(check::not_found("object", entity));
    }
    let count = add.len() + add_labels.len() + remove.len();
    if count > CHANGES_MAX {
        return Err(check::invalid(format!("too many tags in one request: {count} (maximum {CHANGES_MAX})")));
    }
    for id in remove {
        // Deleting a tag has already removed it from everything.
        let Some(mut tag) = draft.state.tags.get(id).map(|tag| Tag::clone(tag)) else { continue };
        tag.entities.retain(|known| known != entity);
        object::save(draft, Some(*id), &tag.stored())?;
    }
    for id in add {
        let mut tag = Tag::clone(&*check::find::<Tag>(draft, *id)?);
        tag.entities.push(*entity);
        object::save(draft, Some(*id), &tag.stored())?;
    }
    for label in add_labels {
        let known = draft.state.tags.with_name(label).next().map(|tag| Tag::clone(tag));
        let id = known.as_ref().map(|tag| tag.id);
        let mut tag = known.unwrap_or_else(|| Tag::labeled(label));
        tag.entities.push(*entity);
        object::save(draft, id, &tag.stored())?;
    }
    Ok(CommandOutput::Changed)
}

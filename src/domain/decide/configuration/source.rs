//! Records which configuration comes from a file or from Terraform.

use crate::access::actor::Actor;
use crate::command::CommandOutput;
use crate::decide::draft::Draft;
use crate::fact::Fact;
use crate::query::access::authorization::Principal;
use crate::system::config_source::{ConfigItem, ConfigSource};

/// Maximum number of deleted objects that one command forgets.
const FORGOTTEN_MAX: usize = 2_000;

/// Skips the items that the actor may not change, because the actor's next apply cannot revert them either.
pub(crate) fn set(
    draft: &mut Draft,
    actor: Actor,
    items: &[ConfigItem],
    source: Option<ConfigSource>,
) -> CommandOutput {
    let state = &draft.state;
    let principal = Principal::of_actor(state, actor);
    let is_deleted =
        |item: &ConfigItem| matches!(*item, ConfigItem::Object(kind, id) if state.object(kind, id).is_none());
    let deleted = Vec::from_iter(state.config_sources.keys().copied().filter(is_deleted).take(FORGOTTEN_MAX));
    let changed = Vec::from_iter(items.iter().copied().filter(|item| {
        state.config_sources.get(item) != source.as_ref()
            && !is_deleted(item)
            && state.may_configure(principal, *item)
    }));
    if changed.is_empty() {
        return CommandOutput::Unchanged;
    }
    draft.emit(Fact::ConfigSourceSet { items: changed, source });
    if !deleted.is_empty() {
        draft.emit(Fact::ConfigSourceSet { items: deleted, source: None });
    }
    CommandOutput::Changed
}

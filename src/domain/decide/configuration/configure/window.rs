//! Applies a desired maintenance window.

use super::ids_of;
use crate::access::actor::Agent;
use crate::command::Rejection;
use crate::command::desired::DesiredWindow;
use crate::decide::draft::Draft;
use crate::decide::services::maintenance;
use crate::service::Service;
use crate::service::maintenance::WindowChange;

pub(super) fn apply(draft: &mut Draft, by: Agent, desired: &DesiredWindow) -> Result<(), Rejection> {
    let change = WindowChange {
        description: Some(desired.description.clone()),
        services: Some(ids_of::<Service>(draft, &desired.services, "services")?),
        ..desired.change.clone()
    };
    let existing = {
        let mut matching =
            draft.state.windows.with_name(&desired.description).filter(|window| !window.is_past(draft.now));
        matching.nth(desired.nth).cloned()
    };
    let Some(existing) = existing else {
        return maintenance::create(draft, by, &change).map(|_| ());
    };
    // Leave unchanged times out of the update. A weekly window's start is always left out, because it advances
    // automatically.
    let change = WindowChange {
        start: change
            .start
            .filter(|at| change.weekly.as_ref().is_none_or(Option::is_none) && *at != existing.start),
        end: change.end.filter(|at| *at != existing.end),
        weekly: change.weekly.filter(|weekly| *weekly != existing.weekly),
        ..change
    };
    maintenance::update(draft, existing.id, &change).map(|_| ())
}

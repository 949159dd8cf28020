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
    let known = {
        let mut same =
            draft.state.windows.with_name(&desired.description).filter(|it| !it.is_past(draft.now));
        same.nth(desired.nth).cloned()
    };
    let Some(known) = known else {
        return maintenance::create(draft, by, &change).map(|_| ());
    };
    // Unchanged times are left out, because a recurring window moves on by itself.
    let change = WindowChange {
        start: change
            .start
            .filter(|at| change.weekly.as_ref().is_none_or(Option::is_none) && *at != known.start),
        end: change.end.filter(|at| *at != known.end),
        weekly: change.weekly.filter(|weekly| *weekly != known.weekly),
        ..change
    };
    maintenance::update(draft, known.id, &change).map(|_| ())
}

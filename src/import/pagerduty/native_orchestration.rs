//! Imports a service orchestration unchanged, so that Terraform and other API clients can keep managing it.

use pd_as_code::sandbox::accepts_orchestration;
use pd_wire::configuration::Orchestration;
use pd_wire::rest::orchestration::{OrchestrationActions, OrchestrationPathUpdate};
use serde_json::Value;

use super::Names;

/// Translates an orchestration, or returns `None` if any part of it is unsupported. `priorities` maps the source's
/// priority IDs to names.
pub(super) fn translate(path: &Value, priorities: &Names) -> Option<Orchestration> {
    let OrchestrationPathUpdate { sets, catch_all } = serde_json::from_value(path.clone()).ok()?;
    let mut orchestration = Orchestration { disabled: None, sets, catch_all };
    for actions in all_actions(&mut orchestration) {
        if let Some(id) = actions.priority.take().filter(|id| !id.is_empty()) {
            actions.priority = Some(priorities.get(&id)?.clone());
        }
    }
    if !accepts_orchestration(&orchestration) {
        return None;
    }
    // Drop the remaining unsupported actions. They are either null, which TOML cannot represent, or have no effect
    // in `pd`.
    all_actions(&mut orchestration).for_each(|actions| actions.unsupported.clear());
    orchestration
        .sets
        .iter_mut()
        .flat_map(|set| set.rules.iter_mut().flatten())
        .for_each(|rule| rule.id = None);
    orchestration
        .catch_all
        .take_if(|catch_all| catch_all.actions.as_ref().is_none_or(|actions| *actions == Default::default()));
    if orchestration.sets.iter().all(|set| set.rules.iter().flatten().next().is_none())
        && orchestration.catch_all.is_none()
    {
        return Some(Orchestration::default());
    }
    Some(orchestration)
}

/// Removes the actions that could prevent a page, and returns whether there were any. Setting a low severity counts
/// as such an action, because it may result in low urgency.
pub(super) fn take_silence(orchestration: &mut Orchestration) -> bool {
    let mut had_any = false;
    for actions in all_actions(orchestration) {
        had_any |= actions.suppress.take() == Some(true);
        had_any |= actions.suspend.take().is_some_and(|seconds| seconds > 0);
        had_any |= actions.severity.take_if(|severity| severity == "warning" || severity == "info").is_some();
    }
    had_any
}

fn all_actions(orchestration: &mut Orchestration) -> impl Iterator<Item = &mut OrchestrationActions> {
    let rules = orchestration.sets.iter_mut().flat_map(|set| set.rules.iter_mut().flatten());
    let catch_all = orchestration.catch_all.iter_mut().flat_map(|catch_all| &mut catch_all.actions);
    rules.flat_map(|rule| &mut rule.actions).chain(catch_all)
}

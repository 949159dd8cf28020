//! Decides which services global rules and maintenance windows apply to. Any manager can create them, so they skip
//! protected teams unless an admin includes those.

use crate::event::rule::{Rule, RuleScope};
use crate::id::ServiceId;
use crate::service::maintenance::MaintenanceWindow;
use crate::state::State;

impl State {
    pub fn global_rules(&self) -> &[Rule] {
        self.rules.get(&RuleScope::Global).map(|rules| rules.as_slice()).unwrap_or_default()
    }

    /// Whether a global rule is evaluated for the events that this service receives.
    pub fn rule_applies_to(&self, rule: &Rule, service: ServiceId) -> bool {
        if rule.include_protected_teams || !self.is_protected_service(service) {
            return true;
        }
        // Only the team can change a rule that routes to it, so it can safely route between its own services.
        let target = rule.actions.route.and_then(|id| self.services.get(&id));
        target
            .is_some_and(|target| self.is_trusted_by(target.escalation_policy, &self.service_teams(service)))
    }

    /// Whether the window applies to this service, ignoring its condition and its times.
    pub fn window_covers(&self, window: &MaintenanceWindow, service: ServiceId) -> bool {
        if window.services.is_empty() {
            !self.is_exempt_from_window(window, service)
        } else {
            window.services.contains(&service)
        }
    }

    pub(crate) fn is_exempt_from_window(&self, window: &MaintenanceWindow, service: ServiceId) -> bool {
        window.services.is_empty() && !window.include_protected_teams && self.is_protected_service(service)
    }
}

/// Returns both versions of the global rules, from the first difference on. A rule can drop or rewrite an event before
/// a later rule sees it, so a change affects all the rules that follow it.
pub(crate) fn rules_from_first_change<'a>(old: &'a State, new: &'a State) -> impl Iterator<Item = &'a Rule> {
    let old = old.global_rules();
    let new = new.global_rules();
    let unchanged = old.iter().zip(new).take_while(|(old, new)| old == new).count();
    old[unchanged..].iter().chain(&new[unchanged..])
}

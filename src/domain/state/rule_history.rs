//! Earlier versions of the event rules. An event from an outage buffer is decided by the rules from when it arrived.
//! A later edit could otherwise drop it, or page for it a second time under a new dedup key.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use imbl::ordmap::DiffItem;
use pd_base::time::Timestamp;

use super::State;
use crate::event::Event;
use crate::event::orchestration::Orchestration;
use crate::event::rule::{Rule, RuleScope};
use crate::map_diff::changed_keys;
use crate::service::Service;
use crate::system::outage::RuleVersion;

const VERSIONS_MAX: usize = 200;
const VERSIONS_KEPT_FOR: Duration = Duration::from_hours(7 * 24);

fn active_orchestration(service: &Service) -> Option<&Arc<Orchestration>> {
    service.orchestration.as_ref().filter(|_| !service.orchestration_disabled)
}

impl State {
    pub(crate) fn rules_for(&self, scope: RuleScope, event: &Event) -> Option<Arc<Vec<Rule>>> {
        match self.earlier_rules(scope, event) {
            Some(earlier) => earlier.rules.clone(),
            None => self.rules.get(&scope).cloned(),
        }
    }

    pub(crate) fn orchestration_for(&self, service: &Service, event: &Event) -> Option<Arc<Orchestration>> {
        match self.earlier_rules(RuleScope::Service(service.id), event) {
            Some(earlier) => earlier.orchestration.clone(),
            None => active_orchestration(service).cloned(),
        }
    }

    pub(crate) fn is_disabled_for(&self, service: &Service, event: &Event) -> bool {
        let earlier = self.earlier_rules(RuleScope::Service(service.id), event);
        earlier.map_or(service.disabled, |earlier| earlier.is_service_disabled)
    }

    fn earlier_rules(&self, scope: RuleScope, event: &Event) -> Option<&RuleVersion> {
        let versions = &self.outages.rule_versions;
        if versions.back()?.until <= event.accepted_at || !self.is_replayed(event.address) {
            return None;
        }
        versions.iter().find(|version| version.scope == scope && version.until > event.accepted_at)
    }

    /// Returns the scopes whose version in `old` has ended.
    pub(crate) fn changed_rule_scopes(&self, old: &Self) -> BTreeSet<RuleScope> {
        let with_new_rules = changed_keys(&old.rules, &self.rules);
        let with_new_settings = old.services.diff(&self.services).filter_map(|item| {
            let DiffItem::Update { old: (_, before), new: (id, after) } = item else { return None };
            let differs = before.disabled != after.disabled
                || active_orchestration(before) != active_orchestration(after);
            differs.then_some(RuleScope::Service(*id))
        });
        let existed = |scope: &RuleScope| match scope {
            RuleScope::Global => true,
            RuleScope::Service(id) => old.services.contains_key(id),
        };
        with_new_rules.filter(existed).chain(with_new_settings).collect()
    }

    pub(crate) fn keep_rule_versions(&mut self, scopes: &[RuleScope], until: Timestamp) {
        let versions = &mut self.outages.rule_versions;
        for &scope in scopes {
            let service = match scope {
                RuleScope::Global => None,
                RuleScope::Service(id) => self.services.get(&id).map(Arc::as_ref),
            };
            versions.push_back(RuleVersion {
                scope,
                until,
                rules: self.rules.get(&scope).cloned(),
                orchestration: service.and_then(active_orchestration).cloned(),
                is_service_disabled: service.is_some_and(|service| service.disabled),
            });
        }
        let has_expired = |oldest: &RuleVersion| until.since(oldest.until) > VERSIONS_KEPT_FOR;
        while versions.len() > VERSIONS_MAX || versions.front().is_some_and(has_expired) {
            versions.pop_front();
        }
    }
}

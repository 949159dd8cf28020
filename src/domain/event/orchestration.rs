//! Service event orchestrations: PagerDuty's rule sets, evaluated as event rules.
//!
//! Evaluation begins at the set `start`. The first matching rule of a set applies, and may route to another set. If no
//! rule of a set matches, the catch-all actions apply.
//!
//! An orchestration is stored with its service, separately from the service's own event rules, so neither can
//! overwrite the other. It runs after the global rules and before the service's own rules.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use pd_base::fields::is_default;
use serde::{Deserialize, Serialize};

use super::ellipsis;
use super::expression::{Condition, pcl};
use super::rule::{Actions, NAME_CHARS_MAX, PAUSE_MAX, Rule};
use crate::object::validation::{Errors, LABEL_MAX};

/// The set at which evaluation begins.
pub const START: &str = "start";

/// Maximum number of rules across all sets.
pub const RULES_MAX: usize = 200;
const SETS_MAX: usize = 50;
/// Maximum size of an orchestration, in bytes of JSON. The limit is needed because the whole orchestration is
/// stored in a single fact.
const BYTES_MAX: usize = 128 << 10;

#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Orchestration {
    pub sets: Vec<RuleSet>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub catch_all: Actions,
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct RuleSet {
    pub id: Arc<str>,
    pub rules: Vec<OrchestrationRule>,
}

#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub struct OrchestrationRule {
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub label: Option<Arc<str>>,
    /// The original PCL conditions. The rule matches if any condition matches, or if the list is empty.
    pub expressions: Vec<Arc<str>>,
    /// The set at which evaluation continues after a match.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub route_to: Option<Arc<str>>,
    /// The equivalent event rule. It is stored so that a later change to the translator cannot change who is paged.
    pub rule: Rule,
}

/// The result of evaluating one rule.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Match {
    Yes,
    No,
    /// The rule could not be evaluated.
    Unknown,
}

impl OrchestrationRule {
    /// Translates the rule at `index` in the set `set`. The new rule is enabled and does not route to another set.
    ///
    /// # Errors
    /// Returns an error that names the unsupported feature if a condition uses something that event rules cannot
    /// express.
    pub fn translate(
        (set, index): (&str, usize),
        label: Option<Arc<str>>,
        expressions: Vec<Arc<str>>,
        actions: Actions,
    ) -> Result<Self, &'static str> {
        let condition = Condition::new(&pcl::any_of(expressions.iter().map(|text| &**text))?);
        let name = label.as_deref().map_or_else(|| format!("{set} #{}", index + 1), str::to_owned);
        let rule = Rule { condition: Some(condition), ..event_rule(&name, actions) };
        Ok(Self { label, expressions, route_to: None, rule })
    }
}

/// Builds an event rule, prefixing its name so that the timeline shows that it comes from the orchestration.
fn event_rule(name: &str, actions: Actions) -> Rule {
    let name = ellipsis(&format!("orchestration: {name}"), NAME_CHARS_MAX);
    Rule {
        name,
        condition: None,
        disabled: false,
        stop: false,
        actions,
        shadow: false,
        include_protected_teams: false,
    }
}

impl Orchestration {
    /// Whether this orchestration has no effect, and is therefore equivalent to having none.
    pub fn is_empty(&self) -> bool {
        self.sets.iter().all(|set| &*set.id == START && set.rules.is_empty()) && is_default(&self.catch_all)
    }

    fn rules_of(&self, set: &str) -> &[OrchestrationRule] {
        self.sets.iter().find(|candidate| &*candidate.id == set).map_or(&[], |set| &set.rules)
    }

    /// Passes rules to `apply` in the order of evaluation. `apply` evaluates each rule, and executes its actions if
    /// the rule matches.
    pub(crate) fn run(&self, mut apply: impl FnMut(&Rule) -> Match) {
        let mut set = START;
        // Routes have no cycles, so no set is entered twice.
        for _ in 0..=self.sets.len() {
            let mut results = self.rules_of(set).iter().map(|rule| (rule, apply(&rule.rule)));
            match results.find(|(_, result)| *result != Match::No) {
                Some((OrchestrationRule { route_to: Some(next), .. }, Match::Yes)) => set = next,
                // A rule that could not be evaluated might have matched. Stop here, so that a later rule cannot
                // suppress the event.
                Some(_) => return,
                None => {
                    if !is_default(&self.catch_all) {
                        apply(&event_rule("catch_all", self.catch_all.clone()));
                    }
                    return;
                }
            }
        }
    }

    /// Whether the orchestration passes validation and can be stored on a service.
    pub fn is_valid(&self) -> bool {
        let mut errors = Errors::default();
        self.check(&mut errors);
        errors.into_invalid().is_ok()
    }

    pub(crate) fn check(&self, errors: &mut Errors) {
        let rules: usize = self.sets.iter().map(|set| set.rules.len()).sum();
        let bytes = serde_json::to_vec(self).map_or(0, |json| json.len());
        if self.sets.len() > SETS_MAX || rules > RULES_MAX || bytes > BYTES_MAX {
            errors.add(format!(
                "the orchestration is too large: the limits are {SETS_MAX} sets, {RULES_MAX} rules and {BYTES_MAX} bytes"
            ));
            return;
        }
        let has_set = |id: &str| self.sets.iter().any(|set| &*set.id == id);
        errors.unless(self.sets.is_empty() || has_set(START), || {
            format!("sets: one set must have the ID `{START}`")
        });
        let mut ids = BTreeSet::new();
        for (index, set) in self.sets.iter().enumerate() {
            errors.required_text(&format!("sets[{index}].id"), &set.id, LABEL_MAX);
            errors.unless(ids.insert(&set.id), || format!("sets[{index}].id: duplicate set `{}`", set.id));
            for (position, rule) in set.rules.iter().enumerate() {
                let path = format!("sets[{index}].rules[{position}]");
                check_actions(&path, &rule.rule.actions, errors);
                let Some(next) = &rule.route_to else { continue };
                errors
                    .unless(has_set(next), || format!("{path}.actions.route_to: no set has the ID `{next}`"));
                errors.unless(!self.leads_to(next, &set.id), || {
                    format!("{path}.actions.route_to: routing to `{next}` would create a loop")
                });
            }
        }
        check_actions("catch_all", &self.catch_all, errors);
    }

    /// Whether the set `to` is the same as the set `from` or reachable from it.
    fn leads_to(&self, from: &str, to: &str) -> bool {
        let mut seen = BTreeSet::new();
        let mut pending = vec![from];
        while let Some(set) = pending.pop() {
            if seen.insert(set) {
                pending.extend(self.rules_of(set).iter().filter_map(|rule| rule.route_to.as_deref()));
            }
        }
        seen.contains(to)
    }
}

fn check_actions(path: &str, actions: &Actions, errors: &mut Errors) {
    if let Some(pause) = actions.pause {
        errors.duration(&format!("{path}.actions.suspend"), pause, Duration::from_secs(1), PAUSE_MAX);
    }
    let Some(note) = &actions.note else { return };
    // Reject placeholders, because PagerDuty's have different names from those in event rules.
    if note.source().contains("{{") {
        errors.add(format!("{path}.actions.annotate: placeholders in notes are not supported"));
    } else if let Some(invalid) = note.error() {
        errors.add(format!("{path}.actions.annotate: {invalid}"));
    }
}

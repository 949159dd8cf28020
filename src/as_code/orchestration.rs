//! Converts service orchestrations to and from the format used by both configuration files and the REST API.

use std::sync::Arc;
use std::time::Duration;

use pd_domain::event::expression::Template;
use pd_domain::event::orchestration::{Orchestration, OrchestrationRule, RULES_MAX, RuleSet};
use pd_domain::event::rule::Actions;
use pd_domain::id::PriorityId;
use pd_domain::service::Service;
use pd_wire::configuration as file;
use pd_wire::rest::orchestration::{
    self as wire, CatchAll, OrchestrationActions, OrchestrationCondition, OrchestrationSet,
};
use serde_json::Value;

use super::ConfigContext;
use super::reader::Reader;
use super::text::parse_enum;

/// A function that looks up a priority. Files refer to priorities by name, and the API refers to them by ID.
type FindPriority<'a> = &'a dyn Fn(&str) -> Option<PriorityId>;

/// Translates an orchestration to its domain type. The domain validates the structure later, when the orchestration
/// is stored.
///
/// # Errors
/// Returns an error for each condition or action that cannot be translated, with its path and the reason.
pub fn parse(
    sets: &[OrchestrationSet],
    catch_all: Option<&CatchAll>,
    priority: FindPriority<'_>,
) -> Result<Orchestration, Vec<String>> {
    // The domain also enforces this limit, but check it up front because translation compiles every condition.
    let count = sets.iter().flat_map(|set| set.rules.iter().flatten()).count();
    if count > RULES_MAX {
        return Err(vec![format!("sets: too many rules: {count} (maximum {RULES_MAX})")]);
    }
    let mut parser = Parser { priority, errors: Vec::new() };
    let sets = sets.iter().enumerate().map(|(index, set)| parser.set(index, set)).collect();
    let catch_all = catch_all.and_then(|catch_all| catch_all.actions.clone()).unwrap_or_default();
    if non_empty(&catch_all.route_to).is_some() {
        parser.errors.push("catch_all.actions.route_to: only rules can route to another set".to_owned());
    }
    let catch_all = parser.actions("catch_all", &catch_all);
    if parser.errors.is_empty() { Ok(Orchestration { sets, catch_all }) } else { Err(parser.errors) }
}

struct Parser<'a> {
    priority: FindPriority<'a>,
    errors: Vec<String>,
}

impl Parser<'_> {
    fn set(&mut self, index: usize, set: &OrchestrationSet) -> RuleSet {
        let mut rules = Vec::new();
        for (position, input) in set.rules.iter().flatten().enumerate() {
            let path = format!("sets[{index}].rules[{position}]");
            let input_actions = input.actions.clone().unwrap_or_default();
            let actions = self.actions(&path, &input_actions);
            let label = non_empty(&input.label).map(Arc::from);
            let conditions = input.conditions.iter().flatten();
            let expressions = conditions.map(|condition| condition.expression.as_str().into()).collect();
            match OrchestrationRule::translate((&set.id, position), label, expressions, actions) {
                Ok(mut translated) => {
                    translated.rule.disabled = input.disabled;
                    translated.route_to = non_empty(&input_actions.route_to).map(Arc::from);
                    rules.push(translated);
                }
                Err(feature) => self.errors.push(format!("{path}.conditions: cannot translate {feature}")),
            }
        }
        RuleSet { id: set.id.as_str().into(), rules }
    }

    fn actions(&mut self, path: &str, input: &OrchestrationActions) -> Actions {
        let mut report =
            |name: &str, error: &str| self.errors.push(format!("{path}.actions.{name}: {error}"));
        for (name, value) in &input.unsupported {
            // Ignore `event_action = "trigger"`, because triggering is the default.
            if is_set(value) && !(name == "event_action" && value == "trigger") {
                report(name, "this action is not supported");
            }
        }
        let severity = non_empty(&input.severity)
            .and_then(|name| parse_enum(name).inspect_err(|error| report("severity", error)).ok());
        let priority = non_empty(&input.priority).and_then(|name| {
            let found = (self.priority)(name);
            if found.is_none() {
                report("priority", &format!("priority `{name}` not found"));
            }
            found
        });
        Actions {
            suppress: input.suppress.unwrap_or_default(),
            pause: input.suspend.filter(|seconds| *seconds > 0).map(Duration::from_secs),
            severity,
            priority,
            note: non_empty(&input.annotate).map(Template::new),
            ..Actions::default()
        }
    }
}

/// Whether an action is in use. Terraform sends every action, and gives the unused ones an empty value.
fn is_set(value: &Value) -> bool {
    !(value.is_null() || value == false || value == "" || value.as_array().is_some_and(Vec::is_empty))
}

fn non_empty(text: &Option<String>) -> Option<&str> {
    text.as_deref().filter(|text| !text.is_empty())
}

/// Converts an orchestration to its rule sets and catch-all actions. `priority` returns a priority's name or ID.
pub fn to_wire(
    stored: &Orchestration,
    priority: &dyn Fn(PriorityId) -> String,
) -> (Vec<OrchestrationSet>, OrchestrationActions) {
    let actions = |actions: &Actions, route_to: Option<&str>| OrchestrationActions {
        route_to: route_to.map(str::to_owned),
        suppress: actions.suppress.then_some(true),
        suspend: actions.pause.map(|pause| pause.as_secs()),
        priority: actions.priority.map(priority),
        annotate: actions.note.as_ref().map(|note| note.source().to_string()),
        severity: actions.severity.map(|severity| severity.as_str().to_owned()),
        ..OrchestrationActions::default()
    };
    let condition = |text: &Arc<str>| OrchestrationCondition { expression: text.to_string() };
    let rule = |stored: &OrchestrationRule| wire::OrchestrationRule {
        id: None,
        label: stored.label.as_deref().map(str::to_owned),
        conditions: Some(stored.expressions.iter().map(condition).collect()),
        disabled: stored.rule.disabled,
        actions: Some(actions(&stored.rule.actions, stored.route_to.as_deref())),
    };
    let set = |set: &RuleSet| OrchestrationSet {
        id: set.id.to_string(),
        rules: Some(set.rules.iter().map(rule).collect()),
    };
    (stored.sets.iter().map(set).collect(), actions(&stored.catch_all, None))
}

impl ConfigContext<'_> {
    /// Exports a service's orchestration, or returns `None` if it has none.
    pub(super) fn orchestration(self, service: &Service) -> Option<file::Orchestration> {
        let priority = |id| {
            let known = self.priorities.iter().find(|(_, known)| **known == id);
            known.map_or_else(|| id.to_string(), |(name, _)| name.clone())
        };
        let stored = service.orchestration.as_deref();
        let (sets, catch_all) = stored.map(|stored| to_wire(stored, &priority)).unwrap_or_default();
        let catch_all =
            (catch_all != OrchestrationActions::default()).then_some(CatchAll { actions: Some(catch_all) });
        let exported =
            file::Orchestration { disabled: service.orchestration_disabled.then_some(true), sets, catch_all };
        (exported != file::Orchestration::default()).then_some(exported)
    }
}

impl Reader<'_> {
    pub(super) fn orchestration(
        &mut self,
        path: &str,
        input: &file::Orchestration,
    ) -> Option<Arc<Orchestration>> {
        // `{ disabled = true }` disables the rules but keeps them. Only `{}` removes them.
        if input.disabled.is_some() && input.sets.is_empty() && input.catch_all.is_none() {
            return None;
        }
        let priorities = self.cx.priorities;
        match parse(&input.sets, input.catch_all.as_ref(), &|name| priorities.get(name.trim()).copied()) {
            Ok(orchestration) => Some(Arc::new(orchestration)),
            Err(errors) => {
                for error in errors {
                    self.report(&format!("{path}.orchestration"), error);
                }
                None
            }
        }
    }
}

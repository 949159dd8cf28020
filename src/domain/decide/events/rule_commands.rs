//! Commands for event rules.

use std::collections::BTreeSet;

use crate::command::{CommandOutput, Rejection};
use crate::decide::check::{self, Errors};
use crate::decide::draft::Draft;
use crate::event::rule::{Actions, NAME_CHARS_MAX, PAUSE_MAX, RULES_MAX, Rule, RuleScope};
use crate::fact::Fact;
use crate::object::fold_name;
use crate::service::Service;

/// Replaces the whole list of rules atomically.
pub(crate) fn set(draft: &mut Draft, scope: RuleScope, rules: &[Rule]) -> Result<CommandOutput, Rejection> {
    if let RuleScope::Service(id) = scope {
        check::find::<Service>(draft, id)?;
    }
    let mut errors = Errors::default();
    errors.unless(rules.len() <= RULES_MAX, || {
        format!("event_rules: too many rules: {} (maximum {RULES_MAX})", rules.len())
    });
    let mut names = BTreeSet::new();
    for (index, rule) in rules.iter().enumerate().take(RULES_MAX) {
        let path = format!("event_rules[{index}]");
        check_rule(draft, scope, rule, &path, &mut errors);
        errors.unless(names.insert(fold_name(&rule.name)), || {
            format!("{path}.name: duplicate rule name `{}`", rule.name)
        });
    }
    errors.into_invalid()?;
    let is_unchanged = draft.state.rules.get(&scope).map_or(rules.is_empty(), |old| old.as_slice() == rules);
    if !is_unchanged {
        draft.emit(Fact::RulesSet { scope, rules: rules.to_vec() });
    }
    Ok(CommandOutput::Changed)
}

fn check_rule(draft: &Draft, scope: RuleScope, rule: &Rule, path: &str, errors: &mut Errors) {
    errors.required_text(&format!("{path}.name"), &rule.name, NAME_CHARS_MAX);
    let rule_label = format!("{path} (`{}`)", rule.name);
    if let Some(invalid) = rule.condition.as_ref().and_then(|condition| condition.error()) {
        errors.add(format!("{rule_label}.condition: {invalid}"));
    }
    errors.unless(scope == RuleScope::Global || !rule.include_protected_teams, || {
        format!("{rule_label}.include_protected_teams: only global rules have this setting; remove it")
    });
    let actions = &rule.actions;
    for (field, template) in &actions.set {
        if let Some(invalid) = template.error() {
            errors.add(format!("{rule_label}.actions.{}: {invalid}", field.as_str()));
        }
    }
    if let Some(invalid) = actions.note.as_ref().and_then(|note| note.error()) {
        errors.add(format!("{rule_label}.actions.note: {invalid}"));
    }
    if let Some(pause) = actions.pause {
        let what = format!("{rule_label}.actions.pause");
        errors.duration(&what, pause, std::time::Duration::from_secs(1), PAUSE_MAX);
    }
    if let Some(service) = actions.route {
        errors.unless(scope == RuleScope::Global, || {
            format!(
                "{rule_label}.actions.route: only global rules can route events, to prevent routing loops"
            )
        });
        errors.exists::<Service>(draft, format_args!("{rule_label}.actions.route"), service);
    }
    errors.unless(!actions.drop || is_only_drop(rule), || {
        format!("{rule_label}.actions: `drop` cannot be combined with other actions")
    });
    let has_no_effect = *actions == Actions::default() && !rule.stop;
    errors.unless(!has_no_effect, || {
        format!("{rule_label}.actions: the rule has no effect; add an action or `stop`")
    });
}

fn is_only_drop(rule: &Rule) -> bool {
    let mut others = rule.actions.clone();
    others.drop = false;
    others == Actions::default()
}

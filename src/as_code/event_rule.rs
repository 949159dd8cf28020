//! Event rules in configuration files. The order of rules matters, so each list is treated as a single object.

use std::collections::BTreeMap;
use std::sync::Arc;

use pd_domain::command::desired::{Desired, DesiredRule};
use pd_domain::event::expression::{Condition, Template};
use pd_domain::event::rule::{Actions, Field, Rule, RuleScope};
use pd_domain::id::PriorityId;
use pd_domain::service::Service;
use pd_domain::system::config_source::ConfigItem;
use pd_wire::configuration as file;

use super::object::Section;
use super::reader::{Reader, each};
use super::text::{format_duration, parse_enum};
use super::{ConfigContext, Secrets};

/// The section for the global event rules.
pub(super) const SECTION: Section = Section {
    export,
    read,
    unmanaged: |_| Vec::new(),
    items: |_, file| file.event_rules.iter().map(|_| ConfigItem::GlobalRules).collect(),
};

fn export(cx: ConfigContext<'_>, _: Secrets<'_>, file: &mut file::Configuration) {
    file.event_rules = Some(cx.rules(RuleScope::Global));
}

fn read(reader: &mut Reader<'_>, file: &mut file::Configuration) {
    if let Some(rules) = &file.event_rules {
        let rules = reader.rules("event_rules", rules);
        reader.push("event_rules".to_owned(), Desired::Rules(rules));
    }
}

impl ConfigContext<'_> {
    pub(super) fn rules(self, scope: RuleScope) -> Vec<file::Rule> {
        let rules = self.state.rules.get(&scope).map(|rules| rules.as_slice()).unwrap_or_default();
        rules.iter().map(|rule| self.rule(rule)).collect()
    }

    fn rule(self, rule: &Rule) -> file::Rule {
        let actions = &rule.actions;
        let priority =
            |id| self.priorities.iter().find(|(_, known)| *known == id).map(|(name, _)| name.clone());
        let set = actions.set.iter();
        file::Rule {
            name: rule.name.to_string(),
            when: rule.condition.as_ref().map(|condition| condition.source().to_string()),
            disabled: rule.disabled,
            stop: rule.stop,
            shadow: rule.shadow,
            include_protected_teams: rule.include_protected_teams,
            drop: actions.drop,
            suppress: actions.suppress,
            pause: actions.pause.map(format_duration),
            route: actions.route.map(|id| self.name::<Service>(id)),
            severity: actions.severity.map(|severity| severity.as_str().to_owned()),
            priority: actions.priority.as_ref().and_then(priority),
            note: actions.note.as_ref().map(|note| note.source().to_string()),
            set: set
                .map(|(field, template)| (field.as_str().to_owned(), template.source().to_string()))
                .collect(),
        }
    }
}

impl Reader<'_> {
    pub(super) fn rules(&mut self, path: &str, rules: &[file::Rule]) -> Vec<DesiredRule> {
        each(path, rules, |path, rule| self.rule(path, rule))
    }

    fn rule(&mut self, path: &str, rule: &file::Rule) -> Option<DesiredRule> {
        let priorities = self.cx.priorities;
        let actions = Actions {
            drop: rule.drop,
            suppress: rule.suppress,
            pause: self.duration(path, "pause", rule.pause.as_ref()),
            route: None,
            severity: self.field(path, "severity", rule.severity.as_deref(), parse_enum),
            priority: self
                .field(path, "priority", rule.priority.as_deref(), |name| priority(priorities, name)),
            set: self.field(path, "set", Some(&rule.set), |set| {
                replaced_fields(set, "use the `severity` field to set the severity")
            })?,
            note: rule.note.as_deref().map(Template::new),
        };
        Some(DesiredRule {
            rule: Rule {
                name: rule.name.trim().into(),
                condition: condition(rule.when.as_deref()),
                disabled: rule.disabled,
                stop: rule.stop,
                shadow: rule.shadow,
                include_protected_teams: rule.include_protected_teams,
                actions,
            },
            route: rule.route.as_deref().map(|name| Arc::from(name.trim())),
        })
    }
}

/// Parses a condition. Blank text is treated as no condition.
pub(super) fn condition(text: Option<&str>) -> Option<Condition> {
    text.filter(|text| !text.trim().is_empty()).map(Condition::new)
}

fn priority(known: &BTreeMap<String, PriorityId>, name: &str) -> Result<PriorityId, String> {
    known.get(name.trim()).copied().ok_or_else(|| {
        format!("`{name}` is not one of {}", known.keys().cloned().collect::<Vec<_>>().join(", "))
    })
}

/// Parses the `set` action of a rule, which maps field names to templates.
///
/// # Errors
/// Returns an error if `set` names a field that rules cannot set. The `severity` argument is appended to the error
/// message, and should explain how to set the severity.
pub fn replaced_fields(
    set: &BTreeMap<String, String>,
    severity: &str,
) -> Result<BTreeMap<Field, Template>, String> {
    let field = |(name, template): (&String, &String)| {
        let known = Field::ALL.into_iter().find(|field| field.as_str() == name);
        let field = known.ok_or_else(|| {
            let all = Field::ALL.map(Field::as_str).join(", ");
            format!("`{name}` cannot be set: use one of {all}; {severity}")
        })?;
        Ok((field, Template::new(template)))
    };
    set.iter().map(field).collect()
}

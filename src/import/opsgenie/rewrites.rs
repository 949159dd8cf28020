//! Models how integration actions and alert policies modify an alert. Event rules cannot change tags or details, so
//! `pd` does not rewrite the alert. Instead, every condition that runs after a rewrite is translated into a
//! condition on the original alert.

use std::collections::BTreeMap;

use super::conditions::{Check, Filter, PRIORITIES, Part, TEXT_FIELDS, Test, filter};
use super::enabled;
use crate::builder::Builder;
use crate::field::{Field, id, items, non_blank, text};

/// An action that creates alerts, or an alert policy.
#[derive(Clone, Debug)]
pub(super) struct Rewrite {
    pub(super) name: String,
    /// `None` if the filter could not be parsed.
    pub(super) filter: Option<Filter>,
    pub(super) change: Change,
    /// Whether later rewrites can still apply after this one matches.
    pub(super) continues: bool,
}

#[derive(Clone, PartialEq, Debug, Default)]
pub(super) struct Change {
    /// The new value of each part that is set, or `None` if the value comes from a template.
    pub(super) sets: BTreeMap<Part, Option<String>>,
    /// The tags that are added, in lowercase.
    pub(super) tags: Vec<String>,
    pub(super) clears_tags: bool,
    pub(super) clears_details: bool,
    /// Whether the change may have other, unknown effects. If so, nothing can be assumed about the parts that are
    /// not in `sets`.
    pub(super) is_opaque: bool,
    /// Whether the change may alter the alert's responders.
    pub(super) redirects: bool,
}

impl Change {
    /// Returns the change to assume for rules that could not be read.
    pub(super) fn unknown() -> Self {
        Self { is_opaque: true, redirects: true, ..Self::default() }
    }

    /// Adds the changes made by an action, a policy or an integration's own settings. Changes to responders are not
    /// included.
    pub(super) fn read(&mut self, out: &mut Builder, name: &str, rule: &Field) {
        let before = self.clone();
        let value = |text: String| Some(text).filter(|text| !text.contains("{{"));
        let changed = |field: &str, same: &str| {
            non_blank(&rule[field]).filter(|text| *text != format!("{{{{{same}}}}}"))
        };
        for (field, rule_field) in TEXT_FIELDS {
            self.sets.extend(changed(field, field).map(|text| (Part::Text(rule_field), value(text))));
        }
        for (key, detail) in rule["extraProperties"].entries().chain(rule["details"].entries()) {
            self.sets
                .insert(Part::Detail(key.to_owned()), detail.as_str().map(str::to_owned).and_then(value));
        }
        let is_on = |switches: [&str; 2]| switches.map(|switch| rule[switch] == true).contains(&true);
        self.clears_details |= is_on(["ignoreExtraPropertiesFromPayload", "ignoreOriginalDetails"]);
        self.clears_tags |= is_on(["ignoreTagsFromPayload", "ignoreOriginalTags"]);
        for tag in items(&rule["tags"]).filter_map(non_blank) {
            match value(tag) {
                Some(tag) => self.tags.push(tag.to_lowercase()),
                None => _ = self.sets.insert(Part::Tags, None),
            }
        }
        let has_note = changed("note", "note").is_some();
        let shown = ["actions", "alertActions"].map(|field| !rule[field].is_default());
        if *self != before || shown.contains(&true) || has_note {
            out.skip(
                name,
                "messages, aliases, tags and details set by actions or policies (pd keeps alerts as \
                they were sent)",
            );
        }
        rule.ignore(&[
            "user",
            "actions",
            "alertActions",
            "appendAttachments",
            "ignoreAlertActionsFromPayload",
            "ignoreOriginalActions",
        ]);
        let priority = match (changed("priority", "priority"), non_blank(&rule["customPriority"])) {
            (None, None) => return,
            (None, Some(custom)) if custom == "{{priority}}" => return,
            (Some(priority), None) | (None, Some(priority)) => Some(priority.to_uppercase()),
            (Some(_), Some(_)) => None,
        };
        let priority = priority.filter(|priority| PRIORITIES.contains(&priority.as_str()));
        if priority.is_none() {
            out.skip(name, "templated priorities (alerts keep their original priority)");
        }
        self.sets.insert(Part::Priority, priority);
    }

    fn effect(&self, check: &Check) -> Effect {
        let set = |part: &Part| self.sets.get(part).map(Option::as_deref);
        let (result, cleared) = match check {
            Check::Priority(priorities) => {
                (set(&Part::Priority).map(|value| value.map(|priority| priorities.contains(&priority))), None)
            }
            Check::Tag(tag) if self.tags.contains(tag) => return Effect::Makes(true),
            Check::NoTags if !self.tags.is_empty() => return Effect::Makes(false),
            Check::Tag(_) | Check::NoTags => {
                (set(&Part::Tags).map(|_| None), self.clears_tags.then_some(matches!(check, Check::NoTags)))
            }
            Check::HasDetail(name) => {
                (set(&Part::Detail(name.clone())).map(|_| Some(true)), self.clears_details.then_some(false))
            }
            Check::Text(part, comparison, expected) => {
                let is_cleared = self.clears_details && matches!(part, Part::Detail(_));
                let holds = |text: &str| comparison.holds(text, expected);
                (set(part).map(|text| text.map(holds)), is_cleared.then(|| holds("")))
            }
        };
        match (result, cleared) {
            (Some(Some(holds)), _) | (None, Some(holds)) => Effect::Makes(holds),
            (None, None) if !self.is_opaque => Effect::Keeps,
            (Some(None), _) | (None, None) => Effect::Unknown,
        }
    }
}

/// What a change does to the result of a check.
enum Effect {
    Keeps,
    Makes(bool),
    Unknown,
}

/// A symbolic alert: the changes applied so far, each with its name and the condition under which it applies.
#[derive(Clone, Default)]
pub(super) struct Alert(Vec<(String, Test, Change)>);

impl Alert {
    /// Returns an alert in which only the parts that `change` sets are known.
    pub(super) fn only(change: Change) -> Self {
        Self(vec![(String::new(), Test::ALWAYS, Change { is_opaque: true, ..change })])
    }

    /// Applies a list of rewrites to the alerts that match `scope`. Processing stops at the first matching rewrite,
    /// unless that rewrite is set to continue.
    pub(super) fn apply(&mut self, scope: &Test, rewrites: &[Rewrite]) {
        let mut unmatched = scope.clone();
        let mut last = Vec::new();
        for rewrite in rewrites {
            let matches = rewrite.filter.as_ref().map_or(Test::UNKNOWN, |filter| self.test(filter));
            let step = (rewrite.name.clone(), unmatched.and(&matches), rewrite.change.clone());
            if rewrite.continues {
                self.0.push(step);
            } else {
                // Apply this change after the loop, because later filters in this list must not see it.
                last.push(step);
                unmatched = unmatched.and(&matches.negated());
            }
        }
        self.0.extend(last);
    }

    /// Appends the changes in `other`, which must apply to a different set of alerts.
    pub(super) fn merge(&mut self, other: &Self) {
        self.0.extend_from_slice(&other.0);
    }

    pub(super) fn test(&self, filter: &Filter) -> Test {
        let tests = filter.checks.iter().map(|(check, expected)| {
            let test = self.check(check);
            if *expected { test } else { test.negated() }
        });
        tests
            .reduce(|all, test| if filter.is_any { all.or(&test) } else { all.and(&test) })
            .unwrap_or(Test::ALWAYS)
    }

    fn check(&self, check: &Check) -> Test {
        self.0.iter().fold(check.test(), |mut test, (_, when, change)| match change.effect(check) {
            Effect::Keeps => test,
            Effect::Makes(true) => when.or(&test),
            Effect::Makes(false) => when.negated().and(&test),
            Effect::Unknown => {
                test.is_certain &= *when == Test::NEVER;
                test
            }
        })
    }

    pub(super) fn may_be_redirected(&self) -> bool {
        self.0.iter().any(|(_, when, change)| change.redirects && *when != Test::NEVER)
    }

    /// Returns each priority that the alert may be assigned, in order, with the rewrite's name and condition.
    pub(super) fn priorities(&self) -> impl Iterator<Item = (&str, &str, String)> {
        self.0.iter().filter_map(|(name, when, change)| {
            Some((change.sets.get(&Part::Priority)?.as_deref()?, name.as_str(), when.text()?))
        })
    }
}

/// Translates the alert policies in `list`. The list is null if the API denied access to the policies.
pub(super) fn policies(out: &mut Builder, account: &Field, list: &Field) -> Vec<Rewrite> {
    let policy = |policy: &Field| {
        let name = text(&policy["name"]).to_owned();
        let filter = policy_filter(account, policy)
            .map_err(|reason| out.skip(&name, &format!("alert policies with {reason}")));
        let mut change = Change::default();
        change.read(out, &name, policy);
        let replaces =
            ["ignoreOriginalResponders", "ignoreOriginalTeams"].map(|switch| policy[switch] == true);
        change.redirects = replaces.contains(&true) || !policy["responders"].is_default();
        if change.redirects {
            out.skip(&name, "responders added or replaced by alert policies (pd does not page them)");
        }
        let continues = policy["continue"] == true;
        policy.ignore(&["responders", "type", "policyDescription"]);
        if !policy.is_understood() {
            change.is_opaque = true;
            change.redirects = true;
        }
        Rewrite { name, filter: filter.ok(), change, continues }
    };
    let is_denied = items(&account["refused"]).any(|resource| resource == "policies");
    let unknown = Rewrite { name: String::new(), filter: None, change: Change::unknown(), continues: true };
    enabled(list).into_iter().map(policy).chain(is_denied.then_some(unknown)).collect()
}

/// Parses a policy's filter. Returns an error if a maintenance window toggles the policy, because the policy may
/// then be enabled only temporarily.
pub(super) fn policy_filter(account: &Field, policy: &Field) -> Result<Filter, &'static str> {
    let mut rules = items(&account["maintenance"]).flat_map(|window| items(&window["rules"]));
    let is_toggled =
        rules.any(|rule| rule["entity"]["type"] == "policy" && id(&rule["entity"]) == id(policy));
    filter(policy, "filter")
        .and_then(|filter| if is_toggled { Err("maintenance windows") } else { Ok(filter) })
}

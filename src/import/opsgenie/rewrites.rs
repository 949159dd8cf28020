//! What actions of integrations and alert policies make of an alert. Event rules cannot change tags or details, so nothing is
//! rewritten here: each later condition is put in terms of the alert as it was sent.

use std::collections::BTreeMap;

use super::conditions::{Check, Filter, PRIORITIES, Part, TEXT_FIELDS, Test, filter};
use super::enabled;
use crate::builder::Builder;
use crate::field::{Field, id, items, non_blank, text};

/// An action that creates alerts, or an alert policy.
#[derive(Clone, Debug)]
pub(super) struct Rewrite {
    pub(super) name: String,
    /// `None`: it was not understood.
    pub(super) filter: Option<Filter>,
    pub(super) change: Change,
    /// Whether those after it may apply, too.
    pub(super) continues: bool,
}

#[derive(Clone, PartialEq, Debug, Default)]
pub(super) struct Change {
    /// `None`: a template gives it.
    pub(super) sets: BTreeMap<Part, Option<String>>,
    /// In lower case.
    pub(super) tags: Vec<String>,
    pub(super) clears_tags: bool,
    pub(super) clears_details: bool,
    /// Whether all that it does not set is unknown afterwards.
    pub(super) is_opaque: bool,
    /// Whether it may give the alert other responders.
    pub(super) redirects: bool,
}

impl Change {
    /// Of rules that could not be read.
    pub(super) fn unknown() -> Self {
        Self { is_opaque: true, redirects: true, ..Self::default() }
    }

    /// Adds what an action, a policy or an integration's own settings say; but not their responders.
    pub(super) fn read(&mut self, out: &mut Builder, name: &str, rule: &Field) {
        let before = self.clone();
        let value = |text: String| Some(text).filter(|text| !text.contains("{{"));
        let changed = |field: &str, same: &str| {
            non_blank(&rule[field]).filter(|text| *text != format!("{{{{{same}}}}}"))
        };
        for (field, here) in TEXT_FIELDS {
            self.sets.extend(changed(field, field).map(|text| (Part::Text(here), value(text))));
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
                (set(&Part::Priority).map(|it| it.map(|it| priorities.contains(&it))), None)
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

/// An alert on its way: the changes so far, each with its name and the condition on which it was made.
#[derive(Clone, Default)]
pub(super) struct Alert(Vec<(String, Test, Change)>);

impl Alert {
    /// One of which no more is known than what this change sets.
    pub(super) fn only(change: Change) -> Self {
        Self(vec![(String::new(), Test::ALWAYS, Change { is_opaque: true, ..change })])
    }

    /// Passes a list of rewrites, of which the first that fits applies. They are only for alerts in `scope`.
    pub(super) fn apply(&mut self, scope: &Test, rewrites: &[Rewrite]) {
        let (mut open, mut last) = (scope.clone(), Vec::new());
        for rewrite in rewrites {
            let fits = rewrite.filter.as_ref().map_or(Test::UNKNOWN, |filter| self.test(filter));
            let step = (rewrite.name.clone(), open.and(&fits), rewrite.change.clone());
            if rewrite.continues {
                self.0.push(step);
            } else {
                // No later filter of the list sees its change.
                last.push(step);
                open = open.and(&fits.negated());
            }
        }
        self.0.extend(last);
    }

    /// Adds the changes of another, which are for other alerts.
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

    /// Each priority that it may be given, in order, with the name of the rewrite and its condition.
    pub(super) fn priorities(&self) -> impl Iterator<Item = (&str, &str, String)> {
        self.0.iter().filter_map(|(name, when, change)| {
            Some((change.sets.get(&Part::Priority)?.as_deref()?, name.as_str(), when.text()?))
        })
    }
}

/// The alert policies of a list, which is null if the API refused it.
pub(super) fn policies(out: &mut Builder, account: &Field, list: &Field) -> Vec<Rewrite> {
    let policy = |policy: &Field| {
        let name = text(&policy["name"]).to_owned();
        let filter = policy_filter(account, policy)
            .map_err(|why| out.skip(&name, &format!("alert policies with {why}")));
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
            (change.is_opaque, change.redirects) = (true, true);
        }
        Rewrite { name, filter: filter.ok(), change, continues }
    };
    let is_denied = items(&account["refused"]).any(|what| what == "policies");
    let unknown = Rewrite { name: String::new(), filter: None, change: Change::unknown(), continues: true };
    enabled(list).into_iter().map(policy).chain(is_denied.then_some(unknown)).collect()
}

/// A policy that maintenance switches may be enabled only for now.
pub(super) fn policy_filter(account: &Field, policy: &Field) -> Result<Filter, &'static str> {
    let mut rules = items(&account["maintenance"]).flat_map(|window| items(&window["rules"]));
    let is_switched =
        rules.any(|rule| rule["entity"]["type"] == "policy" && id(&rule["entity"]) == id(policy));
    filter(policy, "filter")
        .and_then(|filter| if is_switched { Err("maintenance windows") } else { Ok(filter) })
}

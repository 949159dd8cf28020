//! Parses the filters of Opsgenie rules and policies, and generates event rule conditions. Opsgenie's comparisons
//! are case-insensitive.

use pd_sources::opsgenie::detail_name;

use crate::field::{Field, items, non_blank, text};
use crate::json::literal;

pub(super) const PRIORITIES: [&str; 5] = ["P1", "P2", "P3", "P4", "P5"];
pub(super) const DEFAULT_PRIORITY: &str = "P3";
pub(super) const UNKNOWN: &str = "regular expressions or other unsupported conditions";
/// An alert's text fields, as pairs of the Opsgenie name and the name used in event rules.
pub(super) const TEXT_FIELDS: [(&str, &str); 5] = [
    ("message", "summary"),
    ("alias", "dedup_key"),
    ("source", "source"),
    ("entity", "component"),
    ("description", "custom_details.description"),
];

#[derive(Clone, Debug, Default)]
pub(super) struct Filter {
    /// If true, the filter matches when any check passes. If false, all checks must pass.
    pub(super) is_any: bool,
    /// Each check with its required result, which is `false` for a negated check.
    pub(super) checks: Vec<(Check, bool)>,
}

#[derive(Clone, Debug)]
pub(super) enum Check {
    /// The alert's priority is one of these.
    Priority(Vec<&'static str>),
    /// The alert has this tag. The tag is stored in lowercase.
    Tag(String),
    NoTags,
    HasDetail(String),
    /// Compares a part of the alert with a lowercase string.
    Text(Part, Comparison, String),
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Part {
    Priority,
    Tags,
    /// A text field, identified by the name used in event rules.
    Text(&'static str),
    Detail(String),
}

#[derive(Clone, Copy, Debug)]
pub(super) enum Comparison {
    Equals,
    Contains,
    StartsWith,
    EndsWith,
}

/// Parses the filter in `rule[field]`. The error names the feature that `pd` conditions do not support.
pub(super) fn filter(rule: &Field, field: &str) -> Result<Filter, &'static str> {
    let criteria = &rule[field];
    let hours = [&rule["timeRestriction"], &rule["timeRestrictions"]];
    let kinds =
        [("match-all", None), ("match-any-condition", Some(true)), ("match-all-conditions", Some(false))];
    let parsed =
        match criteria["type"].one_of(&kinds).or_else(|| criteria["conditionMatchType"].one_of(&kinds)) {
            _ if hours.iter().any(|hours| !hours.is_default()) => Err("time restrictions"),
            Some(Some(is_any)) => {
                let checks: Option<Vec<_>> = items(&criteria["conditions"])
                    .map(|condition| Some((check(condition)?, condition["not"] != true)))
                    .collect();
                let checks = checks.filter(|checks| !checks.is_empty() && criteria.is_understood());
                checks.map(|checks| Filter { is_any, checks }).ok_or(UNKNOWN)
            }
            Some(None) => Ok(Filter::default()),
            None if criteria.is_default() => Ok(Filter::default()),
            None => Err(UNKNOWN),
        };
    hours.into_iter().chain([criteria]).for_each(Field::mark_all_read);
    parsed
}

fn check(condition: &Field) -> Option<Check> {
    let expected = text(&condition["expectedValue"]);
    let operation = text(&condition["operation"]);
    Some(match (text(&condition["field"]), operation) {
        // Tags are matched against the stringified tag list, where these characters would be escaped.
        ("tags", "contains") if expected.contains(|c: char| "\"'\\".contains(c) || c.is_control()) => {
            return None;
        }
        ("tags", "contains") => Check::Tag(expected.trim().to_lowercase()),
        ("tags", "is-empty") => Check::NoTags,
        ("extra-properties" | "details", "contains-key") => Check::HasDetail(expected.to_owned()),
        ("priority", _) => {
            let index = PRIORITIES.iter().position(|priority| priority.eq_ignore_ascii_case(expected))?;
            Check::Priority(match operation {
                "equals" => vec![PRIORITIES[index]],
                // P1 is the highest priority.
                "greater-than" => PRIORITIES[..index].to_vec(),
                "less-than" => PRIORITIES[index + 1..].to_vec(),
                _ => return None,
            })
        }
        (field, _) => {
            let part = match field {
                "extra-properties" => Part::Detail(non_blank(&condition["key"])?),
                _ => Part::Text(TEXT_FIELDS.iter().find(|(name, _)| *name == field)?.1),
            };
            let (comparison, expected) = match operation {
                "equals" => (Comparison::Equals, expected),
                "is-empty" => (Comparison::Equals, ""),
                "contains" => (Comparison::Contains, expected),
                "starts-with" => (Comparison::StartsWith, expected),
                "ends-with" => (Comparison::EndsWith, expected),
                _ => return None,
            };
            Check::Text(part, comparison, expected.to_lowercase())
        }
    })
}

impl Check {
    /// Returns a condition that applies this check to the original alert, before any rewrites.
    pub(super) fn test(&self) -> Test {
        let list =
            |values: Vec<&str>| Vec::from_iter(values.iter().map(|value| format!("'{value}'"))).join(", ");
        Test::of(match self {
            Self::Priority(priorities) if priorities.is_empty() => return Test::NEVER,
            // An alert without a valid priority gets the default priority. To match such alerts too, test that the
            // alert has none of the other priorities.
            Self::Priority(priorities) if priorities.contains(&DEFAULT_PRIORITY) => {
                let others = PRIORITIES.into_iter().filter(|priority| !priorities.contains(priority));
                format!("custom_details.priority not in [{}]", list(others.collect()))
            }
            Self::Priority(priorities) => {
                format!("custom_details.priority in [{}]", list(priorities.clone()))
            }
            // The list cannot be lowercased directly, so search its string form.
            Self::Tag(tag) => format!("\"'{tag}'\" in custom_details.tags|string|lower"),
            Self::NoTags => "custom_details.tags is undefined".to_owned(),
            Self::HasDetail(name) => format!("{} in custom_details", literal(&detail_name(name))),
            Self::Text(part, comparison, expected) => {
                let field = match part {
                    Part::Detail(name) => format!("custom_details[{}]", literal(&detail_name(name))),
                    Part::Text(field) => (*field).to_owned(),
                    Part::Priority | Part::Tags => return Test::UNKNOWN,
                };
                let field = format!("{field}|default('')|lower");
                let expected = literal(expected);
                match comparison {
                    Comparison::Equals => format!("{field} == {expected}"),
                    Comparison::Contains => format!("{expected} in {field}"),
                    Comparison::StartsWith => format!("{field} is startingwith({expected})"),
                    Comparison::EndsWith => format!("{field} is endingwith({expected})"),
                }
            }
        })
    }
}

impl Comparison {
    pub(super) fn holds(self, text: &str, expected: &str) -> bool {
        let text = text.to_lowercase();
        match self {
            Self::Equals => text == expected,
            Self::Contains => text.contains(expected),
            Self::StartsWith => text.starts_with(expected),
            Self::EndsWith => text.ends_with(expected),
        }
    }
}

/// An event rule condition. Operands that are known to be constant are folded away.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Test {
    form: Form,
    /// Whether the condition is exact. If not, it depends on something that was not imported and is only a guess.
    pub(super) is_certain: bool,
}

#[derive(Clone, PartialEq, Eq, Debug)]
enum Form {
    Constant(bool),
    /// An expression whose outermost operator is not `or`.
    All(String),
    Any(String),
}

impl Test {
    pub(super) const ALWAYS: Self = Self { form: Form::Constant(true), is_certain: true };
    pub(super) const NEVER: Self = Self { form: Form::Constant(false), is_certain: true };
    pub(super) const UNKNOWN: Self = Self { form: Form::Constant(false), is_certain: false };

    pub(super) fn of(comparison: String) -> Self {
        Self { form: Form::All(comparison), is_certain: true }
    }

    pub(super) fn integration(name: &str) -> Self {
        Self::of(format!("integration == {}", literal(name)))
    }

    /// Returns the condition as an expression, or `None` if it is never true.
    pub(super) fn text(&self) -> Option<String> {
        match &self.form {
            Form::Constant(holds) => holds.then(|| "true".to_owned()),
            Form::All(text) | Form::Any(text) => Some(text.clone()),
        }
    }

    pub(super) fn negated(&self) -> Self {
        let form = match &self.form {
            Form::Constant(holds) => Form::Constant(!holds),
            Form::All(text) | Form::Any(text) => Form::All(format!("not ({text})")),
        };
        Self { form, is_certain: self.is_certain }
    }

    pub(super) fn and(&self, other: &Self) -> Self {
        self.joined(other, &Self::NEVER, |left, right| {
            let [left, right] = [left, right]
                .map(|(text, is_any)| if is_any { format!("({text})") } else { text.to_owned() });
            Form::All(format!("{left} and {right}"))
        })
    }

    pub(super) fn or(&self, other: &Self) -> Self {
        self.joined(other, &Self::ALWAYS, |(left, _), (right, _)| Form::Any(format!("{left} or {right}")))
    }

    /// Combines two conditions. If either equals `decisive`, the result short-circuits to `decisive`. Otherwise,
    /// `join` is called with each operand's text and whether its outermost operator is `or`.
    fn joined(
        &self,
        other: &Self,
        decisive: &Self,
        join: impl Fn((&str, bool), (&str, bool)) -> Form,
    ) -> Self {
        if self == decisive || other == decisive {
            return decisive.clone();
        }
        let form = match (&self.form, &other.form) {
            (left, right) if *left == decisive.form || *right == decisive.form => decisive.form.clone(),
            (Form::Constant(_), rest) | (rest, Form::Constant(_)) => rest.clone(),
            (one @ (Form::All(left) | Form::Any(left)), two @ (Form::All(right) | Form::Any(right))) => {
                join((left, matches!(one, Form::Any(_))), (right, matches!(two, Form::Any(_))))
            }
        };
        Self { form, is_certain: self.is_certain && other.is_certain }
    }
}

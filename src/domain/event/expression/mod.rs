//! Conditions and templates over the fields of an event. They are MiniJinja expressions, restricted to a fixed set
//! of tests and filters.
//!
//! An expression has no loops, assignments, functions or regular expressions. It is limited to 1,000 characters.
//! Together, the expressions evaluated for one event may read at most [`WORK_MAX`] bytes. This limit is checked
//! before each evaluation. As a result, evaluation finishes quickly, needs little memory, and gives the same result
//! on every server. A field that is missing from an event is undefined: it is not equal to any value and does not
//! contain any value.
//!
//! `severity == 'critical' and source is startingwith('db-')`
//! `custom_details.env|default('prod') == 'prod' and 'timeout' in summary|lower`

mod check;
mod fields;
mod language;
mod lint;
mod pattern;
pub mod pcl;
mod work;

use std::fmt;
use std::sync::Arc;

use minijinja::{Environment, Expression};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use work::Work;

pub use fields::{FIELD_NAMES, Fields};
pub use language::{FILTERS, TESTS};
pub use work::WORK_MAX;

/// Maximum length of an expression or a template, in characters.
pub const CHARS_MAX: usize = 1_000;
/// Maximum length of a rendered template, in characters. Longer output is truncated.
pub(crate) const RENDERED_CHARS_MAX: usize = 4_096;

/// Why an expression is invalid, and where.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{reason} at character {at}: {hint}")]
pub struct InvalidExpression {
    pub reason: String,
    /// The 1-based character position of the error.
    pub at: usize,
    /// A suggestion for fixing the error.
    pub hint: String,
}

/// A compiled condition. It is serialized and compared as its source text.
#[derive(Clone)]
pub struct Condition {
    source: Arc<str>,
    compiled: Result<Arc<Expression<'static, 'static>>, InvalidExpression>,
    work: Arc<Work>,
}

impl Condition {
    /// Compiles a condition. An invalid condition stores its error (see [`Self::error`]) and never matches.
    pub fn new(source: &str) -> Self {
        let compiled = check::expression(source).and_then(|()| {
            let compiled = language::environment().compile_expression_owned(source.to_owned());
            compiled.map(Arc::new).map_err(|error| check::syntax_error(&error, source, 0))
        });
        let mut work = Work::default();
        work.add(source);
        Self { source: source.into(), compiled, work: Arc::new(work) }
    }

    pub fn source(&self) -> &Arc<str> {
        &self.source
    }

    /// Returns the compilation error, or `None` if the condition is valid.
    pub fn error(&self) -> Option<&InvalidExpression> {
        self.compiled.as_ref().err()
    }

    /// Returns a warning if a valid condition contains a likely mistake. Such a mistake is not treated as an error,
    /// because earlier releases accepted these conditions.
    pub fn warning(&self) -> Option<String> {
        lint::warning(&self.source)
    }

    /// Whether the condition is true for these fields.
    ///
    /// # Errors
    /// Returns an error if the condition cannot be evaluated for these fields (for example, it adds a number to a
    /// string), or if the event's expressions would together exceed their work limit.
    pub fn holds(&self, fields: &Fields) -> Result<bool, String> {
        fields.count_work(&self.work)?;
        let compiled = self.compiled.as_ref().map_err(ToString::to_string)?;
        let value = compiled.eval(fields.value()).map_err(|error| error_message(&error))?;
        Ok(value.is_true())
    }
}

/// A compiled template with `{{ … }}` placeholders. It is serialized and compared as its source text.
#[derive(Clone)]
pub struct Template {
    source: Arc<str>,
    compiled: Result<Compiled, InvalidExpression>,
}

#[derive(Clone)]
enum Compiled {
    /// Plain text without placeholders.
    Plain,
    Filled(Arc<Environment<'static>>, Arc<Work>),
}

/// Name of the only template in an environment.
const TEMPLATE_NAME: &str = "text";

impl Template {
    /// Compiles a template. An invalid template stores its error (see [`Self::error`]).
    pub fn new(source: &str) -> Self {
        Self { source: source.into(), compiled: compile(source) }
    }

    pub fn source(&self) -> &Arc<str> {
        &self.source
    }

    /// Returns the compilation error, or `None` if the template is valid.
    pub fn error(&self) -> Option<&InvalidExpression> {
        self.compiled.as_ref().err()
    }

    /// Renders the template with these fields, truncated to `RENDERED_CHARS_MAX` characters.
    ///
    /// # Errors
    /// Returns an error if the template cannot be evaluated for these fields, or if it would exceed the event's
    /// work limit.
    pub fn render(&self, fields: &Fields) -> Result<Arc<str>, String> {
        match &self.compiled {
            Err(invalid) => Err(invalid.to_string()),
            Ok(Compiled::Plain) => Ok(self.source.clone()),
            Ok(Compiled::Filled(environment, work)) => {
                fields.count_work(work)?;
                let template =
                    environment.get_template(TEMPLATE_NAME).map_err(|error| error_message(&error))?;
                let text = template.render(fields.value()).map_err(|error| error_message(&error))?;
                Ok(super::ellipsis(&text, RENDERED_CHARS_MAX))
            }
        }
    }
}

fn compile(source: &str) -> Result<Compiled, InvalidExpression> {
    check::template(source)?;
    if !source.contains("{{") {
        return Ok(Compiled::Plain);
    }
    let mut environment = language::environment().clone();
    environment
        .add_template_owned(TEMPLATE_NAME, source.to_owned())
        .map_err(|error| check::syntax_error(&error, source, 0))?;
    let mut work = Work::default();
    check::placeholders(source).for_each(|part| work.add(&source[part]));
    Ok(Compiled::Filled(Arc::new(environment), Arc::new(work)))
}

fn error_message(error: &minijinja::Error) -> String {
    error.detail().map_or_else(|| error.kind().to_string(), |detail| format!("{}: {detail}", error.kind()))
}

macro_rules! as_text {
    ($($name:ident),+) => {$(
        impl PartialEq for $name {
            fn eq(&self, other: &Self) -> bool { self.source == other.source }
        }
        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result { self.source.fmt(f) }
        }
        impl Serialize for $name {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.serialize_str(&self.source)
            }
        }
        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                std::borrow::Cow::<'de, str>::deserialize(deserializer).map(|source| Self::new(&source))
            }
        }
    )+};
}
as_text!(Condition, Template);

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may fail")]

    use super::*;

    fn fields() -> Fields {
        let body = br#"{"routing_key":"k","event_action":"trigger","dedup_key":"d1","client":"prom",
            "payload":{"summary":"Disk full on db-1","source":"db-1","severity":"critical","component":"sda",
            "custom_details":{"env":"prod","load":"7.5","n":3,"tags":["a","b"],"nested":{"x":null}}}}"#;
        Fields::of_body(body)
    }

    fn check(condition: &str, expected: bool) {
        let condition = Condition::new(condition);
        assert_eq!(condition.error(), None);
        assert_eq!(condition.holds(&fields()), Ok(expected), "{condition:?}");
    }

    fn rejected(condition: &str, expected: &str) {
        let condition = Condition::new(condition);
        let error = condition.error().map(ToString::to_string).unwrap_or_default();
        assert!(error.starts_with(expected), "{condition:?}: {error}");
    }

    #[test]
    fn conditions_evaluate_against_event_fields() {
        check("true", true);
        check("severity == 'critical'", true);
        check("severity in ['warning', 'info']", false);
        check("severity == 'critical' and source is startingwith('db-')", true);
        check("source is endingwith '-2'", false);
        check("'full' in summary", true);
        check("'disk' in summary|lower", true);
        check("source is matching('db-?')", true);
        check("source is matching('web-*')", false);
        check("not (component == 'sda')", false);
        check("custom_details.env == 'prod' and custom_details.n >= 3", true);
        check("custom_details.load|float > 7", true);
        check("'b' in custom_details.tags", true);
        check("custom_details.tags|length == 2", true);
        check("event.client == client and client == 'prom'", true);
        check("action == 'trigger' and dedup_key == 'd1'", true);
    }

    #[test]
    fn missing_fields_are_undefined() {
        check("group is defined", false);
        check("group == 'x'", false);
        check("'x' in group", false);
        check("group is startingwith('x')", false);
        check("custom_details.no.such.thing == 'x'", false);
        check("custom_details.nested.x is none", true);
        check("custom_details.team|default('ops') == 'ops'", true);
    }

    #[test]
    fn evaluation_failure_returns_an_error() {
        let error_for = |text: &str| Condition::new(text).holds(&fields()).unwrap_err();
        for filter in ["length", "first", "last"] {
            let error = error_for(&format!("not custom_details.absent|{filter}"));
            assert!(error.contains("the field is missing"), "{filter}: {error}");
        }
        assert!(error_for("summary + 1 > 2").contains("operation"), "{}", error_for("summary + 1 > 2"));
        assert!(
            error_for("summary|int > 2").starts_with("invalid operation"),
            "{}",
            error_for("summary|int > 2")
        );
    }

    #[test]
    fn evaluation_cost_is_capped_per_event() {
        let log = "a".repeat(500_000);
        let body = format!("{{\"payload\":{{\"summary\":\"s\",\"custom_details\":{{\"log\":\"{log}\"}}}}}}");
        let fields = Fields::of_body(body.as_bytes());
        let growing = Template::new(&format!("{{{{ {} }}}}", vec!["event"; 120].join("~")));
        assert_eq!(growing.error(), None);
        let error = growing.render(&fields).unwrap_err();
        assert!(error.contains("more than 1024 MiB"), "{error}");
        // A rejected expression does not count toward the work limit, so other expressions still run.
        let plain = Condition::new("'b' in custom_details.log or 'c' in custom_details.log");
        for _ in 0..900 {
            assert_eq!(plain.holds(&fields), Ok(false));
        }
        let more = (0..900).filter(|_| plain.holds(&fields).is_ok()).count();
        assert!(more < 200, "{more}");
        assert_eq!(
            Condition::new("summary == 's'").holds(&fields),
            Ok(true),
            "a cheap condition should still be evaluated after the budget runs out"
        );
        assert_eq!(
            plain.holds(&Fields::of_body(body.as_bytes())),
            Ok(false),
            "each event should get its own evaluation budget"
        );
    }

    #[test]
    fn invalid_conditions_are_rejected_with_error_position() {
        rejected("severity == ", "unexpected end of input");
        rejected("severity = 'x'", "unexpected");
        rejected("sevrity == 'critical'", "unknown name `sevrity` at character 1: did you mean `severity`?");
        rejected("source is like('x')", "unknown test `like` at character 11: use one of");
        rejected("source is not like('x')", "unknown test `like` at character 15");
        rejected("summary|upcase == 'x'", "unknown filter `upcase` at character 9: use one of");
        rejected("range(10)", "`range(…)` is not supported at character 1");
        rejected("summary.upper() == 'X'", "`upper(…)` is not supported at character 9");
        rejected("'ab' * 1000000000 == 'x'", "`*` is not supported at character 6");
        rejected("2 ** 100", "`*` is not supported");
        rejected("", "the condition is empty");
        rejected(&"a".repeat(1_001), "expression too long (1001 characters)");
        rejected(&"(".repeat(500), "");
        assert!(Condition::new(&"(".repeat(500)).error().is_some());
        assert_eq!(Condition::new("'*' in summary").error(), None);
        assert_eq!(Condition::new("source == \"a(\\\"b|c(\"").error(), None);
    }

    #[test]
    fn templates_render_event_fields() {
        let check = |source: &str, expected: &str| {
            let template = Template::new(source);
            assert_eq!(template.error(), None);
            assert_eq!(template.render(&fields()).unwrap().as_ref(), expected, "{source}");
        };
        check("plain", "plain");
        check("{{ source }}/{{ component }}", "db-1/sda");
        check("{{ custom_details.team|default('ops') }}: {{ summary|upper }}", "ops: DISK FULL ON DB-1");
        check("{{ group }}", "");
        check("100 % sure * 2", "100 % sure * 2");
    }

    #[test]
    fn bad_templates_are_rejected() {
        let check = |source: &str, expected: &str| {
            let found = Template::new(source).error().map(ToString::to_string).unwrap_or_default();
            assert!(found.starts_with(expected), "{source}: {found}");
        };
        check("{% for x in y %}{% endfor %}", "`{%` is not supported at character 1");
        check("a {# x #}", "`{#` is not supported at character 3");
        check("x {{ souce }}", "unknown name `souce` at character 6");
        check("x {{ source|nope }}", "unknown filter `nope` at character 13");
        check("x {{ source * 2 }}", "`*` is not supported at character 13");
        check("x {{ source ", "unexpected end");
        check("", "the template is empty");
    }

    #[test]
    fn condition_serializes_as_its_source_text() {
        let condition = Condition::new("severity == 'critical'");
        let text = serde_json::to_string(&condition).unwrap();
        assert_eq!(text, "\"severity == 'critical'\"");
        assert_eq!(serde_json::from_str::<Condition>(&text).unwrap(), condition);
    }
}

//! The tests and filters that expressions can use.

use std::sync::LazyLock;

use minijinja::value::Value;
use minijinja::{Environment, Error, ErrorKind, UndefinedBehavior, filters, tests};

use super::pattern;

/// The tests that can follow `is`.
pub const TESTS: &[&str] =
    &["defined", "undefined", "none", "string", "number", "in", "startingwith", "endingwith", "matching"];

/// The filters that can follow `|`. Except for `default`, no filter makes a string longer.
pub const FILTERS: &[&str] = &[
    "lower", "upper", "trim", "length", "default", "int", "float", "string", "first", "last", "abs", "round",
];

/// The environment in which expressions are compiled.
pub(super) fn environment() -> &'static Environment<'static> {
    static ENVIRONMENT: LazyLock<Environment<'static>> = LazyLock::new(build);
    &ENVIRONMENT
}

fn build() -> Environment<'static> {
    let mut environment = Environment::empty();
    environment.set_debug(false);
    environment.set_undefined_behavior(UndefinedBehavior::Chainable);
    environment.add_test("defined", tests::is_defined);
    environment.add_test("undefined", tests::is_undefined);
    environment.add_test("none", tests::is_none);
    environment.add_test("string", tests::is_string);
    environment.add_test("number", tests::is_number);
    environment.add_test("in", tests::is_in);
    environment.add_test("startingwith", |text: &Value, other: &Value| {
        both_strings(text, other).is_some_and(|(text, other)| text.starts_with(other))
    });
    environment.add_test("endingwith", |text: &Value, other: &Value| {
        both_strings(text, other).is_some_and(|(text, other)| text.ends_with(other))
    });
    environment.add_test("matching", |text: &Value, pattern: &Value| {
        let Some((text, pattern)) = both_strings(text, pattern) else { return Ok(false) };
        pattern::matches(text, pattern).ok_or_else(|| {
            let reason = format!("a pattern cannot be longer than {} characters", super::CHARS_MAX);
            Error::new(ErrorKind::InvalidOperation, reason)
        })
    });
    environment.add_filter("lower", filters::lower);
    environment.add_filter("upper", filters::upper);
    environment.add_filter("trim", filters::trim);
    environment.add_filter("length", |value: &Value| filters::length(defined(value)?));
    environment.add_filter("default", filters::default);
    environment.add_filter("int", filters::int);
    environment.add_filter("float", filters::float);
    environment.add_filter("string", filters::string);
    environment.add_filter("first", |value: &Value| filters::first(defined(value)?));
    environment.add_filter("last", |value: &Value| filters::last(defined(value)?.clone()));
    environment.add_filter("abs", filters::abs);
    environment.add_filter("round", filters::round);
    environment
}

/// Fails for a missing field, which MiniJinja would treat as empty. Otherwise, a rule that drops events if
/// `custom_details.hosts|length == 0` would also drop every event that has no such field.
fn defined(value: &Value) -> Result<&Value, Error> {
    if value.is_undefined() {
        return Err(Error::new(ErrorKind::InvalidOperation, "the field is missing"));
    }
    Ok(value)
}

fn both_strings<'a>(text: &'a Value, other: &'a Value) -> Option<(&'a str, &'a str)> {
    Some((text.as_str()?, other.as_str()?))
}

#[cfg(test)]
mod builtin_tests {
    use super::*;

    #[test]
    fn every_listed_test_and_filter_is_registered() {
        for word in TESTS {
            let with = if ["startingwith", "endingwith", "matching"].contains(word) { " 'a'" } else { "" };
            let with = if *word == "in" { " ['a']" } else { with };
            let text = format!("'a' is {word}{with}");
            let compiled = environment().compile_expression_owned(text.clone());
            assert!(compiled.is_ok_and(|compiled| compiled.eval(()).is_ok()), "{text}");
        }
        for word in FILTERS {
            let value = if ["int", "float", "abs", "round"].contains(word) { "1" } else { "'a'" };
            let text = format!("{value}|{word}");
            let compiled = environment().compile_expression_owned(text.clone());
            assert!(compiled.is_ok_and(|compiled| compiled.eval(()).is_ok()), "{text}");
        }
    }
}

//! Argument types that several commands share.

use std::ffi::OsStr;

use clap::builder::{BoolishValueParser, PossibleValue, PossibleValuesParser, TypedValueParser};
use clap::{Arg, Command};
use pd_wire::rest::user::{ROLE_SYNONYMS, role_label};

use crate::output::{Cell, TimeFormat};
use crate::session::read_stdin;

/// Joins the words of a text argument, so that quoting it is optional. A single `-` reads the text from standard
/// input.
pub(crate) fn text(words: &[String]) -> anyhow::Result<String> {
    if words == ["-"] { read_stdin() } else { Ok(words.join(" ")) }
}

/// Translates a role synonym to its API name. Other names are returned unchanged.
pub(crate) fn role_name(input: String) -> String {
    let synonym = ROLE_SYNONYMS.iter().find(|(synonym, _)| *synonym == input);
    synonym.map_or(input, |(_, role)| (*role).to_owned())
}

/// Shows a role in a table. CSV is read by scripts, so it keeps the API name.
pub(crate) fn role_cell(role: &str, format: &TimeFormat) -> Cell {
    Cell::new(if format.local { role_label(role) } else { role })
}

/// A parser that accepts any role and leaves validation to the server.
pub(crate) fn any_role() -> impl TypedValueParser<Value = String> {
    clap::builder::StringValueParser::new().map(role_name)
}

/// A parser that accepts only the given roles, by either name. Help and errors list the names that people see.
pub(crate) fn role(roles: &'static [&'static str]) -> impl TypedValueParser<Value = String> {
    let with_both_names = |role: &&'static str| PossibleValue::new(role_label(role)).alias(*role);
    PossibleValuesParser::new(roles.iter().map(with_both_names)).map(role_name)
}

/// A parser for `yes` and `no`. It also accepts synonyms such as `true`, `on` and `0`.
#[derive(Clone)]
pub(crate) struct YesOrNo;

impl TypedValueParser for YesOrNo {
    type Value = bool;

    fn parse_ref(&self, command: &Command, arg: Option<&Arg>, value: &OsStr) -> Result<bool, clap::Error> {
        let reject = |_: &str| Err::<bool, _>("expected `yes` or `no`");
        BoolishValueParser::new()
            .parse_ref(command, arg, value)
            .or_else(|_| reject.parse_ref(command, arg, value))
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        let yes = PossibleValue::new("yes").aliases(["y", "true", "t", "on", "1"]);
        let no = PossibleValue::new("no").aliases(["n", "false", "f", "off", "0"]);
        Some(Box::new([yes, no].into_iter()))
    }
}

/// A parser that suggests these values in help and completion but accepts any value. Use it for a positional
/// argument that may be given either before or after the other arguments.
#[derive(Clone)]
pub(crate) struct Suggested(pub(crate) &'static [&'static str]);

impl TypedValueParser for Suggested {
    type Value = String;

    fn parse_ref(&self, command: &Command, arg: Option<&Arg>, value: &OsStr) -> Result<String, clap::Error> {
        clap::builder::StringValueParser::new().parse_ref(command, arg, value)
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        Some(Box::new(self.0.iter().copied().map(PossibleValue::new)))
    }
}

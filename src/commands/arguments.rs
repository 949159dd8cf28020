//! Argument types that several commands share.

use std::ffi::OsStr;

use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use clap::{Arg, Command};

use crate::session::read_stdin;

/// Role synonyms, as pairs of the name in PagerDuty's web app and the name in the API.
const ROLE_SYNONYMS: [(&str, &str); 2] = [("responder", "limited_user"), ("manager", "user")];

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

/// A parser that accepts any role and leaves validation to the server.
pub(crate) fn any_role() -> impl TypedValueParser<Value = String> {
    clap::builder::StringValueParser::new().map(role_name)
}

/// A parser that accepts only the given roles and their synonyms.
pub(crate) fn role(roles: &'static [&'static str]) -> impl TypedValueParser<Value = String> {
    let with_synonyms = |role: &&'static str| {
        let synonyms = ROLE_SYNONYMS.iter().filter(|(_, name)| name == role).map(|(synonym, _)| *synonym);
        PossibleValue::new(*role).aliases(synonyms)
    };
    PossibleValuesParser::new(roles.iter().map(with_synonyms)).map(role_name)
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

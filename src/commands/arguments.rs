//! Argument types that several commands share.

use std::ffi::OsStr;

use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use clap::{Arg, Command};

use crate::session::read_stdin;

/// The names that PagerDuty's web app uses for roles, and their names in the API.
const ROLE_SYNONYMS: [(&str, &str); 2] = [("responder", "limited_user"), ("manager", "user")];

/// Text that was typed with or without quotes; a single `-` reads standard input.
pub(crate) fn text(words: &[String]) -> anyhow::Result<String> {
    if words == ["-"] { read_stdin() } else { Ok(words.join(" ")) }
}

/// A role's name in the API.
pub(crate) fn role_name(typed: String) -> String {
    let synonym = ROLE_SYNONYMS.iter().find(|(synonym, _)| *synonym == typed);
    synonym.map_or(typed, |(_, role)| (*role).to_owned())
}

/// Any role; the server checks it.
pub(crate) fn any_role() -> impl TypedValueParser<Value = String> {
    clap::builder::StringValueParser::new().map(role_name)
}

/// One of these roles.
pub(crate) fn role(roles: &'static [&'static str]) -> impl TypedValueParser<Value = String> {
    let with_synonyms = |role: &&'static str| {
        let synonyms = ROLE_SYNONYMS.iter().filter(|(_, name)| name == role).map(|(synonym, _)| *synonym);
        PossibleValue::new(*role).aliases(synonyms)
    };
    PossibleValuesParser::new(roles.iter().map(with_synonyms)).map(role_name)
}

/// Offers these values in help and completion, but accepts any: for an argument that may also come last.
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

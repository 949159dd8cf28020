//! The grammar that all commands share: synonyms, shortcuts and argument types.
//!
//! `tests/grammar.rs` checks every command against it.

use std::ffi::{OsStr, OsString};

use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Arg, ArgAction, Command, CommandFactory as _};

use crate::client::overview;
use crate::session::read_stdin;

const VERB_SYNONYMS: [&[&str]; 4] =
    [&["create", "add"], &["delete", "remove", "rm"], &["list", "ls"], &["show", "view"]];
const TIME_SYNONYMS: [&[&str]; 2] = [&["start", "from", "since"], &["end", "until"]];
const FLAG_SYNONYMS: [&[&str]; 1] = [&["watch", "follow"]];

/// Placeholders of options whose values are keywords, which never contain a comma. Names can, so `lookup` splits those.
const KEYWORDS: [&str; 4] = ["STATUS", "CHANNEL", "KIND", "ACTION"];

/// The names that PagerDuty's web app uses for roles, and their names in the API.
const ROLE_SYNONYMS: [(&str, &str); 2] = [("responder", "limited_user"), ("manager", "user")];

/// Adds the synonyms to a command and its subcommands. They are hidden, so that help shows one way to do a thing.
pub(crate) fn apply(command: Command) -> Command {
    let verbs: Vec<String> = command.get_subcommands().map(|verb| verb.get_name().to_owned()).collect();
    command.mut_args(apply_to_option).mut_subcommands(|verb| {
        let aliases = synonyms(&VERB_SYNONYMS, verb.get_name());
        apply(verb.aliases(aliases.into_iter().filter(|alias| !verbs.iter().any(|name| name == alias))))
    })
}

fn apply_to_option(option: Arg) -> Arg {
    let Some(long) = option.get_long() else { return option };
    let placeholder = option.get_value_names().and_then(<[_]>::first).map_or("", |name| name.as_str());
    // `--from` is also a URL in `pd import`, and an email address in `pd context add`.
    let table: &[&[&str]] = if placeholder == "TIME" { &TIME_SYNONYMS } else { &FLAG_SYNONYMS };
    let aliases = synonyms(table, long);
    let is_list = KEYWORDS.contains(&placeholder) && matches!(option.get_action(), ArgAction::Append);
    let option = option.aliases(aliases);
    if is_list { option.value_delimiter(',') } else { option }
}

fn synonyms(table: &[&[&'static str]], word: &str) -> Vec<&'static str> {
    let row = table.iter().find(|row| row.contains(&word)).copied().unwrap_or_default();
    row.iter().copied().filter(|synonym| *synonym != word).collect()
}

/// The command line that a shortcut stands for, such as `pd user invite` for `pd invite`.
pub(crate) fn expand_shortcut(problem: &clap::Error, args: &[OsString]) -> Option<Vec<OsString>> {
    if problem.kind() != ErrorKind::InvalidSubcommand {
        return None;
    }
    let Some(ContextValue::String(word)) = problem.get(ContextKind::InvalidSubcommand) else { return None };
    let root = crate::Cli::command();
    let position = args.iter().position(|arg| arg == word.as_str())?;
    let (before, after) = (&args[..position], &args[position + 1..]);
    if before.iter().skip(1).any(|arg| root.find_subcommand(arg).is_some()) {
        return None;
    }
    let replacement: &[&str] = match word.as_str() {
        "version" => &["--version"],
        "invite" => &["user", "invite"],
        "ls" => &["list"],
        "view" => &["show"],
        "comment" => &["note"],
        "unsubscribe" => &["subscribe", "--remove"],
        "incident" | "incidents" if after.first()? == "view" => {
            return Some([before, &["show".into()], &after[1..]].concat());
        }
        "incident" | "incidents" if overview::is_incident_command(&root, after.first()?) => &[],
        _ => return None,
    };
    let replacement = replacement.iter().map(OsString::from);
    Some(before.iter().cloned().chain(replacement).chain(after.iter().cloned()).collect())
}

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

//! The grammar that all commands share: synonyms, shortcuts and argument types.
//!
//! `tests/grammar.rs` checks every command against it.

use std::ffi::OsString;

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Arg, ArgAction, Command, CommandFactory as _};

use crate::help::overview;

const VERB_SYNONYMS: [&[&str]; 4] =
    [&["create", "add"], &["delete", "remove", "rm"], &["list", "ls"], &["show", "view"]];
const TIME_SYNONYMS: [&[&str]; 2] = [&["start", "from", "since"], &["end", "until"]];
const FLAG_SYNONYMS: [&[&str]; 1] = [&["watch", "follow"]];

/// The value placeholders of options that accept keywords. Keywords never contain commas, so clap can split a list
/// of keywords at each comma. Names may contain commas, so `lookup` splits lists of names instead.
const KEYWORDS: [&str; 4] = ["STATUS", "CHANNEL", "KIND", "ACTION"];

/// Adds the synonyms as aliases to a command and its subcommands. The aliases are hidden, so that the help shows
/// only one spelling.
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
    // Check the placeholder, because `--from` is not always a time: it is a URL in `pd import` and an email address
    // in `pd context add`.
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

/// Expands a shortcut such as `pd invite` to the full command line, `pd user invite`. Returns `None` if the error
/// was not caused by a shortcut.
pub(crate) fn expand_shortcut(error: &clap::Error, args: &[OsString]) -> Option<Vec<OsString>> {
    if error.kind() != ErrorKind::InvalidSubcommand {
        return None;
    }
    let Some(ContextValue::String(word)) = error.get(ContextKind::InvalidSubcommand) else { return None };
    let root = crate::Cli::command();
    let position = args.iter().position(|arg| arg == word.as_str())?;
    let before = &args[..position];
    let after = &args[position + 1..];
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

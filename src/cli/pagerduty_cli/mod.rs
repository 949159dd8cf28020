//! Translates the grammar of PagerDuty's community command line (npm `pagerduty-cli`, whose program is also called
//! `pd`) into ours.
//!
//! Pure: arguments in, arguments out. It is used only for arguments that our own grammar does not accept. The
//! translations are one table, in [`mod@rules`].

mod incidents;
mod others;
mod parser;
mod rules;
mod special;
mod unsupported;

use pd_commands::error::CliError;

use parser::{ParseError, ParsedArgs};
use rules::{Rule, rules};
use unsupported::UNSUPPORTED;

#[derive(Debug)]
pub(super) enum Translation {
    /// The arguments are not of that grammar.
    NotApplicable,
    Translated(TranslatedArgs),
    /// A command of that grammar that `pd` does not support.
    Unsupported(CliError),
}

/// Arguments of our grammar.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(super) struct TranslatedArgs {
    /// Without the program's name.
    pub(super) args: Vec<String>,
    /// API token, which our own grammar takes only from the environment and from files.
    pub(super) token: Option<String>,
    /// E-mail address of the user who makes requests to PagerDuty.
    pub(super) from: Option<String>,
}

/// `args` has no program's name.
pub(super) fn translate(args: &[String]) -> Translation {
    let args = split_colons(args);
    let words: Vec<&str> = args.iter().map(String::as_str).take_while(|arg| !arg.starts_with('-')).collect();
    let Some((rule, length)) = find(&words) else { return suggest_replacement(&words) };
    match parser::parse_args(rule, &args[length..]) {
        Ok(read) => match build_args(rule, read) {
            Ok(said) => Translation::Translated(said),
            Err(complaint) => Translation::Unsupported(complaint),
        },
        Err(ParseError::Rejected(complaint)) => Translation::Unsupported(complaint),
        // The error of our own grammar is more precise.
        Err(ParseError::Unknown(_)) if rule.is_also_native() => Translation::NotApplicable,
        Err(ParseError::Unknown(what)) => Translation::Unsupported(CliError::usage(
            format!("`{what}` is not supported by `pd {}`", rule.theirs),
            format!("the equivalent command is `pd {}`; see `pd help pagerduty-cli`", rule.ours),
        )),
    }
}

/// `incident:ack` is `incident ack`.
fn split_colons(args: &[String]) -> Vec<String> {
    let Some((first, rest)) = args.split_first() else { return Vec::new() };
    let parts = first.split(':').map(str::to_owned);
    parts.chain(rest.iter().cloned()).collect()
}

/// The rule for the longest beginning of `words`, and the number of these words.
fn find(words: &[&str]) -> Option<(&'static Rule, usize)> {
    (1..=words.len().min(3)).rev().find_map(|length| {
        let line = words[..length].join(" ");
        let rule = rules().find(|rule| rule.theirs == line || rule.aliases.contains(&line.as_str()))?;
        Some((rule, length))
    })
}

/// The hint for an unsupported command.
fn suggest_replacement(words: &[&str]) -> Translation {
    let line = words.join(" ");
    let known = UNSUPPORTED.iter().find(|(theirs, _)| {
        line.strip_prefix(theirs).is_some_and(|rest| rest.is_empty() || rest.starts_with(' '))
    });
    match known {
        Some((theirs, hint)) => Translation::Unsupported(CliError::usage(
            format!("the PagerDuty community CLI command `pd {theirs}` is not supported"),
            *hint,
        )),
        None => missing_verb(words.first().copied().unwrap_or_default()),
    }
}

/// A noun without a verb, which only the other grammar has.
fn missing_verb(noun: &str) -> Translation {
    let ours = ["service", "user", "schedule", "team"];
    let verbs: Vec<&str> =
        rules().filter_map(|rule| rule.theirs.strip_prefix(noun)?.strip_prefix(' ')).collect();
    if verbs.is_empty() || ours.contains(&noun) {
        return Translation::NotApplicable;
    }
    Translation::Unsupported(CliError::usage(
        format!("the PagerDuty community CLI command `pd {noun}` requires a subcommand"),
        format!("available subcommands: {}; see `pd help pagerduty-cli`", verbs.join(", ")),
    ))
}

fn build_args(rule: &Rule, read: ParsedArgs) -> Result<TranslatedArgs, CliError> {
    let mut said = TranslatedArgs { args: Vec::new(), token: read.token.clone(), from: read.from.clone() };
    said.args = match rule.special {
        Some(special) => special(&read)?,
        None => {
            let ours = read.replacement.unwrap_or(rule.ours);
            let mut args: Vec<String> = ours.split(' ').map(str::to_owned).collect();
            args.extend(read.options.iter().cloned());
            let mut places = read.positionals.clone();
            places.sort_by_key(|(slot, _)| *slot);
            args.extend(places.into_iter().map(|(_, value)| value));
            args
        }
    };
    said.args.extend(read.common);
    Ok(said)
}

/// The table, for `pd help pagerduty-cli`.
pub(super) fn table() -> String {
    let width = rules().map(|rule| rule.theirs.len()).max().unwrap_or_default();
    let line = |rule: &Rule| {
        let ours = if rule.shown.is_empty() { rule.ours } else { rule.shown };
        format!("  pd {:<width$}  pd {ours}\n", rule.theirs)
    };
    rules().map(line).collect()
}

/// Unsupported commands and what to use instead, for `pd help pagerduty-cli`.
pub(super) fn unsupported_table() -> String {
    let width = UNSUPPORTED.iter().map(|(theirs, _)| theirs.len()).max().unwrap_or_default();
    UNSUPPORTED.iter().map(|(theirs, hint)| format!("  pd {theirs:<width$}  {hint}\n")).collect()
}

#[cfg(test)]
mod tests;

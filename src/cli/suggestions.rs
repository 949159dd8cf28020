//! Replaces clap's suggestion for a mistyped command or option with the closest match.

use std::ffi::OsString;

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Command, Error};
use pd_base::config::nearest;

/// Other tools' words for a maintenance window.
const MAINTENANCE_SYNONYMS: [&str; 3] = ["silence", "mute", "downtime"];

/// Returns the subcommand name or alias that is closest to `typed`.
pub(super) fn nearest_command<'c>(parent: &'c Command, typed: &str) -> Option<&'c str> {
    let names = parent.get_subcommands().filter(|sub| !sub.is_hide_set());
    nearest(typed, names.flat_map(|sub| std::iter::once(sub.get_name()).chain(sub.get_visible_aliases())))
}

/// Replaces clap's suggestion with the closest command or option, or removes it if nothing is close. `tree` is
/// only called if the error may be a typo, because it is slow.
pub(super) fn suggest(error: &mut Error, tree: fn() -> Command, args: &[OsString]) {
    let (invalid, suggested) = match error.kind() {
        ErrorKind::InvalidSubcommand => (ContextKind::InvalidSubcommand, ContextKind::SuggestedSubcommand),
        ErrorKind::UnknownArgument => (ContextKind::InvalidArg, ContextKind::SuggestedArg),
        _ => return,
    };
    let Some(ContextValue::String(typed)) = error.get(invalid).cloned() else { return };
    let mut root = tree();
    root.build();
    let mut command = &root;
    for arg in args.iter().skip(1).take_while(|arg| **arg != *typed) {
        command = command.find_subcommand(arg).unwrap_or(command);
    }
    if invalid == ContextKind::InvalidSubcommand {
        error.remove(suggested);
        let means_maintenance =
            MAINTENANCE_SYNONYMS.contains(&typed.as_str()) && matches!(command.get_name(), "pd" | "service");
        let near =
            if means_maintenance { Some("pd maintenance create") } else { nearest_command(command, &typed) };
        if let Some(near) = near {
            error.insert(suggested, ContextValue::Strings(vec![near.to_owned()]));
        }
        return;
    }
    if looks_like_option(&typed, args) {
        remove_escape_tip(error);
    }
    // Suggest nothing for a short option: it is a single letter, so all other short options are equally close.
    let Some(typed) = typed.strip_prefix("--") else { return };
    let options = || command.get_arguments().filter(|arg| !arg.is_hide_set()).filter_map(clap::Arg::get_long);
    let near = nearest(typed, options()).map(|near| format!("--{near}"));
    let same = matches!((error.get(suggested), &near), (Some(ContextValue::String(current)), Some(near)) if current == near);
    if !same {
        error.remove(suggested);
        // Regenerate the usage line, because clap includes its suggested option in it.
        error.insert(ContextKind::Usage, ContextValue::StyledStr(command.clone().render_usage()));
        if let Some(near) = near {
            error.insert(suggested, ContextValue::String(near));
        }
    }
}

/// Whether the rejected argument was meant as an option, unlike a value such as `-5` or `--force was used`.
fn looks_like_option(typed: &str, args: &[OsString]) -> bool {
    let name = typed.trim_start_matches('-');
    let is_name = name.starts_with(|c: char| c.is_ascii_alphabetic()) && !name.contains(char::is_whitespace);
    // clap reports only the first letter of a value such as `-rf failed`.
    is_name && (typed.starts_with("--") || args.iter().any(|arg| arg == typed))
}

/// Removes clap's tip to pass the argument as a value after `--`. Following it would turn an unsupported `--dry-run`
/// into a real run.
fn remove_escape_tip(error: &mut Error) {
    let Some(ContextValue::StyledStrs(mut tips)) = error.remove(ContextKind::Suggested) else { return };
    tips.retain(|tip| !tip.to_string().contains("as a value"));
    if !tips.is_empty() {
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(tips));
    }
}

/// Rewrites clap's `0 is not in 1..=20`, which uses Rust's syntax.
pub(super) fn range_in_words(message: &str) -> String {
    if let Some((start, range)) = message.rsplit_once(" is not in ")
        && let Some((min, rest)) = range.split_once("..=")
        && min.parse::<i64>().is_ok()
    {
        return format!("{start} is not between {min} and {rest}");
    }
    message.to_owned()
}

/// Returns the suggestion as a hint for JSON error output.
pub(super) fn hint(error: &Error) -> Option<String> {
    let near = match (error.get(ContextKind::SuggestedSubcommand), error.get(ContextKind::SuggestedArg)) {
        (Some(ContextValue::Strings(near)), _) => near.first()?,
        (_, Some(ContextValue::String(near))) => near,
        _ => return None,
    };
    Some(format!("did you mean `{near}`?"))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use clap::CommandFactory as _;

    use super::super::Cli;
    use super::*;

    #[test]
    fn closest_command_or_option_is_suggested() {
        let check = |line: &str, expected: Option<&str>| {
            let args: Vec<OsString> = line.split(' ').map(OsString::from).collect();
            let mut error = Cli::command().try_get_matches_from(&args).unwrap_err();
            suggest(&mut error, crate::nouns::tree, &args);
            let hint = hint(&error);
            assert_eq!(hint, expected.map(|near| format!("did you mean `{near}`?")), "{line}");
            // The plain-text error makes the same suggestion.
            let shown = error.to_string();
            assert_eq!(shown.contains("similar"), expected.is_some(), "{shown}");
            assert!(expected.is_none_or(|near| shown.contains(&format!("'{near}'"))), "{shown}");
        };
        check("pd akc", Some("ack"));
        check("pd akc 12", Some("ack"));
        check("pd ackk 12", Some("ack"));
        check("pd aknowledge 12", Some("acknowledge"));
        check("pd resolv 12", Some("resolve"));
        check("pd snoze 12", Some("snooze"));
        check("pd tirgger x", Some("trigger"));
        check("pd lits", Some("list"));
        check("pd oncal", Some("oncall"));
        check("pd schedule shwo x", Some("show"));
        check("pd -o json service lsit", Some("list"));
        check("pd xyzzy", None);
        check("pd list --staus triggered", Some("--status"));
        check("pd list --formt x", None);
        check("pd list --contxt x", Some("--context"));
        check("pd apply -f x --dryrun", Some("--dry-run"));
    }
}

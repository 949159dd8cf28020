//! Suggests the nearest command or option for a mistyped one, instead of clap's own guess.

use std::ffi::OsString;

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Command, Error};
use pd_base::config::nearest;

/// The nearest name or alias among the subcommands of `above`.
pub(super) fn nearest_command<'c>(above: &'c Command, typed: &str) -> Option<&'c str> {
    let names = above.get_subcommands().filter(|sub| !sub.is_hide_set());
    nearest(typed, names.flat_map(|sub| std::iter::once(sub.get_name()).chain(sub.get_visible_aliases())))
}

/// Replaces clap's suggestion by the nearest command or option, or by none.
pub(super) fn suggest(problem: &mut Error, mut root: Command, args: &[OsString]) {
    let (wrong, suggested) = match problem.kind() {
        ErrorKind::InvalidSubcommand => (ContextKind::InvalidSubcommand, ContextKind::SuggestedSubcommand),
        ErrorKind::UnknownArgument => (ContextKind::InvalidArg, ContextKind::SuggestedArg),
        _ => return,
    };
    let Some(ContextValue::String(typed)) = problem.get(wrong).cloned() else { return };
    root.build();
    let mut within = &root;
    for arg in args.iter().skip(1).take_while(|arg| **arg != *typed) {
        within = within.find_subcommand(arg).unwrap_or(within);
    }
    if wrong == ContextKind::InvalidSubcommand {
        problem.remove(suggested);
        if let Some(near) = nearest_command(within, &typed) {
            problem.insert(suggested, ContextValue::Strings(vec![near.to_owned()]));
        }
        return;
    }
    // A short option is one letter, so all others are equally near.
    let Some(typed) = typed.strip_prefix("--") else { return };
    let options = || within.get_arguments().filter(|arg| !arg.is_hide_set()).filter_map(clap::Arg::get_long);
    let near = nearest(typed, options()).map(|near| format!("--{near}"));
    let same =
        matches!((problem.get(suggested), &near), (Some(ContextValue::String(it)), Some(near)) if it == near);
    if !same {
        problem.remove(suggested);
        // Clap's usage line contains the option that it suggested.
        problem.insert(ContextKind::Usage, ContextValue::StyledStr(within.clone().render_usage()));
        if let Some(near) = near {
            problem.insert(suggested, ContextValue::String(near));
        }
    }
}

/// The suggestion as a hint, for errors in JSON.
pub(super) fn hint(problem: &Error) -> Option<String> {
    let near = match (problem.get(ContextKind::SuggestedSubcommand), problem.get(ContextKind::SuggestedArg)) {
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
    fn the_nearest_is_suggested() {
        let check = |line: &str, expected: Option<&str>| {
            let args: Vec<OsString> = line.split(' ').map(OsString::from).collect();
            let mut problem = Cli::command().try_get_matches_from(&args).unwrap_err();
            suggest(&mut problem, Cli::command(), &args);
            let hint = hint(&problem);
            assert_eq!(hint, expected.map(|near| format!("did you mean `{near}`?")), "{line}");
            // The text has the same suggestion.
            let shown = problem.to_string();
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

//! Checks that the command line stays backward compatible with every release. This covers commands, options, option
//! values, examples and exit codes.
//!
//! `tests/golden/COMMIT.cli` lists everything that a release accepted, one item per line. It is generated from that
//! release's parser and examples, and lines are never removed. New options may be added to an existing command as
//! long as they are not required. To generate the file for a release, run this test with `PD_RELEASED_COMMIT` set
//! to the release's commit.
#![allow(clippy::unwrap_used, reason = "tests")]

use std::collections::BTreeSet;

use clap::{Arg, ArgAction, Command, CommandFactory as _, FromArgMatches as _};
use pd_commands::error::Exit;
use strum::IntoEnumIterator as _;

use super::super::Cli;
use super::shell_words;

const GOLDEN: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/golden");
const RELEASES: [&str; 5] = ["15bf717", "c7cfcbd", "aead8df3", "e2dc4287", "7e7e1965"];

/// Collects the golden file's lines for one argument, such as `pd list --status STATUS`,
/// `pd list --status=triggered` and `pd list -s STATUS`.
fn argument(path: &str, arg: &Arg, into: &mut BTreeSet<String>) {
    let takes = arg.get_action().takes_values();
    let many = arg.get_num_args().is_some_and(|range| range.max_values() > 1)
        || (takes && matches!(arg.get_action(), ArgAction::Append));
    let value = match (takes, arg.get_value_names()) {
        // Use a fixed placeholder, because positional arguments may be renamed without breaking compatibility.
        _ if arg.is_positional() => "VALUE".to_owned(),
        (true, Some(names)) => names.join(" "),
        (true, None) => arg.get_id().as_str().to_uppercase(),
        (false, _) => String::new(),
    };
    let mut names = BTreeSet::new();
    names.extend(arg.get_long().map(|long| format!("--{long}")));
    names.extend(arg.get_all_aliases().into_iter().flatten().map(|long| format!("--{long}")));
    names.extend(arg.get_short().map(|short| format!("-{short}")));
    names.extend(arg.get_all_short_aliases().into_iter().flatten().map(|short| format!("-{short}")));
    if names.is_empty() {
        names.insert(String::new());
    }
    let possible = arg.get_possible_values();
    for name in names {
        let line = format!("{path} {name} {value}").replace("  ", " ").trim_end().to_owned();
        if many {
            into.insert(format!("{line}..."));
        }
        into.insert(line);
        if takes {
            let values = possible.iter().flat_map(clap::builder::PossibleValue::get_name_and_aliases);
            into.extend(values.map(|value| format!("{path} {name}={value}")));
        }
    }
    if let Some(variable) = arg.get_env() {
        into.insert(format!("{path} {} by {}", name(arg), variable.to_string_lossy()));
    }
}

/// Returns the argument's long name, such as `--status`, or `VALUE` for a positional argument.
fn name(arg: &Arg) -> String {
    arg.get_long().map_or_else(|| "VALUE".to_owned(), |long| format!("--{long}"))
}

/// Collects the golden file's lines for a command and its subcommands. Required arguments are also recorded in
/// `required`.
fn command(path: &str, command_: &Command, into: &mut BTreeSet<String>, required: &mut BTreeSet<String>) {
    into.insert(path.to_owned());
    for arg in command_.get_arguments().filter(|arg| path == "pd" || !arg.is_global_set()) {
        argument(path, arg, into);
        if arg.is_required_set() {
            required.insert(format!("{path} needs {}", name(arg)));
        }
    }
    for sub in command_.get_subcommands() {
        into.extend(sub.get_all_aliases().map(|alias| format!("{path} {alias}")));
        command(&format!("{path} {}", sub.get_name()), sub, into, required);
    }
}

#[test]
fn released_command_lines_are_still_accepted() {
    let mut current = BTreeSet::new();
    let mut required = BTreeSet::new();
    command("pd", &Cli::command(), &mut current, &mut required);
    current.extend(Exit::iter().map(|exit| format!("exit {} {}", exit.code(), exit.name())));
    if let Ok(commit) = std::env::var("PD_RELEASED_COMMIT") {
        let lines: BTreeSet<_> =
            current.iter().chain(&required).cloned().chain(examples(&Cli::command())).collect();
        let head = format!("# What the command line of the release {commit} takes, a thing on each line.\n");
        std::fs::write(format!("{GOLDEN}/{commit}.cli"), head + &Vec::from_iter(lines).join("\n") + "\n")
            .unwrap();
    }
    for commit in RELEASES {
        check(&std::fs::read_to_string(format!("{GOLDEN}/{commit}.cli")).unwrap(), &current, &required);
    }
}

/// Returns the examples of a command and its subcommands, each prefixed with `$ `.
fn examples(command: &Command) -> Vec<String> {
    let help = command.get_after_long_help().map(ToString::to_string).unwrap_or_default();
    let own = help.lines().map(str::trim).filter(|line| line.starts_with("$ ")).map(str::to_owned);
    own.chain(command.get_subcommands().flat_map(examples)).collect()
}

fn check(released: &str, current: &BTreeSet<String>, required: &BTreeSet<String>) {
    let released: BTreeSet<&str> = released.lines().filter(|line| !line.starts_with('#')).collect();

    let (examples, rest): (Vec<&str>, Vec<&str>) = released.iter().partition(|line| line.starts_with("$ "));
    let (released_required, items): (Vec<&str>, Vec<&str>) =
        rest.iter().partition(|line| line.contains(" needs "));
    assert!(examples.len() > 100 && items.len() > 400, "{} and {}", examples.len(), items.len());
    let lost: Vec<_> = items.iter().filter(|item| !current.contains(**item)).collect();
    assert!(lost.is_empty(), "released commands or options were removed: {lost:#?}");

    let is_new = |requirement: &&String| {
        let (path, _) = requirement.split_once(" needs ").unwrap();
        released.contains(path) && !released_required.contains(&requirement.as_str())
    };
    let added: Vec<_> = required.iter().filter(is_new).collect();
    assert!(added.is_empty(), "released commands have new required arguments: {added:#?}");

    // Build the parser only once, because building it takes much longer than parsing.
    let mut parser = Cli::command();
    for example in examples {
        let matches = parser.try_get_matches_from_mut(shell_words(&example[2..]));
        let parsed = matches.and_then(|matches| Cli::from_arg_matches(&matches));
        assert!(parsed.is_ok(), "{example}: {}", parsed.unwrap_err());
    }
}

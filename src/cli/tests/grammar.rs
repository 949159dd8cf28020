//! Walks the command tree and checks that every command follows the same grammar.
#![allow(clippy::unwrap_used, reason = "tests")]

use clap::{Arg, ArgAction, Command, CommandFactory as _};
use pd_base::kind::Kind;

use crate::Cli;

fn for_each_command(check: impl Fn(&str, &Command)) {
    fn walk(path: &str, command: &Command, check: &dyn Fn(&str, &Command)) {
        check(path, command);
        for subcommand in command.get_subcommands() {
            walk(&format!("{path} {}", subcommand.get_name()), subcommand, check);
        }
    }
    walk("pd", &Cli::command(), &check);
}

fn option<'a>(command: &'a Command, long: &str) -> Option<&'a Arg> {
    command.get_arguments().find(|option| {
        option.get_long() == Some(long)
            || option.get_all_aliases().is_some_and(|aliases| aliases.contains(&long))
    })
}

fn placeholder(argument: &Arg) -> &str {
    argument.get_value_names().and_then(<[_]>::first).map_or("", |name| name.as_str())
}

fn is_repeatable(argument: &Arg) -> bool {
    matches!(argument.get_action(), ArgAction::Append)
}

#[test]
fn subcommands_accept_standard_synonyms() {
    for_each_command(|path, command| {
        let name = |verb| command.find_subcommand(verb).map(Command::get_name);
        assert_eq!(name("create"), name("add"), "{path}");
        assert_eq!(name("delete"), name("remove"), "{path}");
    });
}

#[test]
fn options_accept_standard_synonyms() {
    // In these commands, `--from` is not a time.
    const EXCEPTIONS: [&str; 5] = [
        "pd import pagerduty",
        "pd import opsgenie",
        "pd import grafana-oncall",
        "pd context add",
        "pd journal",
    ];
    for_each_command(|path, command| {
        let id = |long| option(command, long).map(Arg::get_id);
        assert_eq!(id("start"), id("since"), "{path}");
        assert!(id("start") == id("from") || EXCEPTIONS.contains(&path), "{path}");
        assert_eq!(id("end"), id("until"), "{path}");
        assert_eq!(id("watch"), id("follow"), "{path}");
    });
}

#[test]
fn list_requires_show_and_enable_requires_disable() {
    for_each_command(|path, command| {
        assert!(
            command.find_subcommand("list").is_none() || command.find_subcommand("show").is_some(),
            "{path}"
        );
        let can = |verb| command.find_subcommand(verb).is_some();
        assert_eq!(can("enable"), can("disable"), "{path}");
    });
}

#[test]
fn every_delete_command_accepts_yes_flag() {
    for_each_command(|path, command| {
        let deletion = command.find_subcommand("delete").or(option(command, "delete").and(Some(command)));
        if let Some(deletion) = deletion {
            assert_eq!(option(deletion, "yes").and_then(Arg::get_short), Some('y'), "{path}");
        }
    });
}

#[test]
fn repeatable_options_take_comma_separated_lists() {
    // These values may contain commas.
    const FREE_FORM: [&str; 13] = [
        "URL",
        "LINK",
        "IMAGE",
        "FIELD",
        "ADDRESS",
        "FILE|DIR|-",
        "COLUMN=TEXT",
        "HEADER=NAME",
        "NAME=USER",
        "FIELD=TEMPLATE",
        "DUTY=USER",
        "NAME: VALUE",
        "DETAILS",
    ];
    for_each_command(|path, command| {
        for option in
            command.get_arguments().filter(|option| !option.is_positional() && is_repeatable(option))
        {
            let placeholder = placeholder(option);
            // Lists of names are split by `lookup::find_all` instead of by clap.
            let is_name = Kind::ALL.iter().any(|kind| kind.names().placeholder == placeholder);
            let is_split = is_name || option.get_value_delimiter() == Some(',');
            assert!(
                is_split || FREE_FORM.contains(&placeholder),
                "{path} --{} {placeholder}",
                option.get_id()
            );
        }
    });
}

#[test]
fn free_text_arguments_accept_unquoted_words() {
    for_each_command(|path, command| {
        for argument in command.get_positionals() {
            let is_text =
                ["TEXT", "MESSAGE", "TITLE", "SUMMARY", "DESCRIPTION"].contains(&placeholder(argument));
            assert!(!is_text || is_repeatable(argument), "{path}");
        }
    });
}

#[test]
fn every_role_option_accepts_responder_as_alias_for_limited_user() {
    for line in ["user create a@example.org", "user invite a@example.org", "user set ann", "key create ci"] {
        let matches = Cli::command().get_matches_from(format!("pd {line} --role responder").split(' '));
        let (_, verb) = matches.subcommand().unwrap().1.subcommand().unwrap();
        assert_eq!(verb.get_one::<String>("role").unwrap(), "limited_user", "{line}");
    }
}

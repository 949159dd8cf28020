//! The types of the table, and options that its rows share.

use OptionMeaning::{Common, CommonWords, From, Input, Positional, Reject, Words};
use pd_commands::error::CliError;

use super::parser::ParsedArgs;
use super::{incidents, others};

/// Translates parsed arguments of theirs into arguments of ours.
pub(super) type Translator = fn(&ParsedArgs) -> Result<Vec<String>, CliError>;

/// A command of theirs, and its translation.
pub(super) struct Rule {
    /// Their command.
    pub(super) theirs: &'static str,
    /// Other names of it.
    pub(super) aliases: &'static [&'static str],
    /// Our command.
    pub(super) ours: &'static str,
    /// Shown by help instead of `ours`, where that alone is unclear.
    pub(super) shown: &'static str,
    pub(super) flags: &'static [Flag],
    /// Translates the whole command, where the table cannot.
    pub(super) special: Option<Translator>,
}

impl Rule {
    /// Whether our grammar has the same first words.
    pub(super) fn is_also_native(&self) -> bool {
        self.theirs == self.ours || ["service", "user", "schedule", "team", "log"].contains(&self.theirs)
    }
}

/// An option of theirs.
pub(super) struct Flag {
    pub(super) short: Option<char>,
    pub(super) long: &'static str,
    pub(super) takes: Takes,
    pub(super) meaning: OptionMeaning,
}

/// How many values an option takes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Takes {
    Nothing,
    One,
    Many,
}

/// What an option becomes.
#[derive(Clone, Copy)]
pub(super) enum OptionMeaning {
    /// Positional arguments, sorted by this number.
    Positional(u8),
    /// An option of ours, for each value.
    Option(&'static str),
    /// These arguments of ours.
    Words(&'static [&'static str]),
    /// Names are read from standard input.
    Input,
    /// As `Option` and `Words`, but for global options.
    Common(&'static str),
    CommonWords(&'static [&'static str]),
    /// Kept for the rule's special function.
    Keep,
    /// Another command, with this option.
    Become(&'static str, &'static str),
    Token,
    From,
    /// Ignored, since it requests what happens anyway.
    Nothing,
    /// Not supported; what to do instead.
    Reject(&'static str),
}

pub(super) const fn flag(short: char, long: &'static str, takes: Takes, act: OptionMeaning) -> Flag {
    Flag { short: if short == ' ' { None } else { Some(short) }, long, takes, meaning: act }
}
pub(super) const fn one(short: char, long: &'static str, act: OptionMeaning) -> Flag {
    flag(short, long, Takes::One, act)
}
pub(super) const fn many(short: char, long: &'static str, act: OptionMeaning) -> Flag {
    flag(short, long, Takes::Many, act)
}
pub(super) const fn on(short: char, long: &'static str, act: OptionMeaning) -> Flag {
    flag(short, long, Takes::Nothing, act)
}
pub(super) const fn rule(theirs: &'static str, ours: &'static str, flags: &'static [Flag]) -> Rule {
    Rule { theirs, aliases: &[], ours, shown: "", flags, special: None }
}
pub(super) const fn special(
    theirs: &'static str,
    ours: &'static str,
    flags: &'static [Flag],
    special: fn(&ParsedArgs) -> Result<Vec<String>, CliError>,
) -> Rule {
    Rule { theirs, aliases: &[], ours, shown: "", flags, special: Some(special) }
}

pub(super) const NO_KEYS: OptionMeaning =
    Reject("use --columns to select columns, or --jq to extract any JSON field");
pub(super) const NO_LIMIT: OptionMeaning = Reject("pipe the output to `head` instead");
pub(super) const NO_OPEN: OptionMeaning = Reject("use `pd open INCIDENT` to open an incident in the browser");
pub(super) const NO_ME: OptionMeaning = Reject(
    "specify the incidents; `pd list --me -q` prints the IDs of yours, and `-` reads IDs from standard input",
);

/// Options that all of their commands take.
pub(super) const COMMON: [Flag; 14] = [
    on('j', "json", CommonWords(&["-o", "json"])),
    one('b', "useauth", Common("--context")),
    one(' ', "token", OptionMeaning::Token),
    on(' ', "debug", OptionMeaning::Nothing),
    one(' ', "columns", Common("--columns")),
    one(' ', "sort", Common("--sort")),
    one(' ', "filter", Common("--filter")),
    on(' ', "csv", CommonWords(&["-o", "csv"])),
    one(' ', "output", Common("-o")),
    on('x', "extended", CommonWords(&["-o", "wide"])),
    on(' ', "no-truncate", OptionMeaning::Nothing),
    on(' ', "no-header", CommonWords(&["--no-header"])),
    on('h', "help", CommonWords(&["--help"])),
    one('F', "from", From),
];

pub(super) const IDS: Flag = many('i', "ids", Positional(1));
pub(super) const MINE: Flag = on('m', "me", Words(&["--all", "--me", "-y"]));
pub(super) const NOT_MINE: Flag = on('m', "me", NO_ME);
pub(super) const PIPE_IN: Flag = on('p', "pipe", Input);
pub(super) const PIPE_OUT: Flag = on('p', "pipe", Words(&["-q"]));
pub(super) const KEYS: Flag = many('k', "keys", NO_KEYS);
pub(super) const DELIMITER: Flag = one('d', "delimiter", NO_KEYS);
pub(super) const LIMIT: Flag = one(' ', "limit", NO_LIMIT);
pub(super) const NAME: Flag = one('n', "name", Positional(1));
pub(super) const ONE_ID: Flag = one('i', "id", Positional(1));

/// Options of lists.
pub(super) const LIST: &[Flag] = &[NAME, PIPE_OUT, KEYS, DELIMITER, LIMIT];

/// The whole table.
pub(super) fn rules() -> impl Iterator<Item = &'static Rule> {
    incidents::RULES.iter().chain(others::RULES)
}

//! The types that make up the translation table, and options that several rules share.

use OptionMeaning::{Common, CommonWords, From, Input, Positional, Reject, Words};
use pd_commands::error::CliError;

use super::parser::ParsedArgs;
use super::{incidents, others};

/// A function that converts the community CLI's parsed arguments into `pd` arguments.
pub(super) type Translator = fn(&ParsedArgs) -> Result<Vec<String>, CliError>;

/// A community CLI command and its translation.
pub(super) struct Rule {
    /// The community CLI command.
    pub(super) theirs: &'static str,
    /// Other names for the community CLI command.
    pub(super) aliases: &'static [&'static str],
    /// The equivalent `pd` command.
    pub(super) ours: &'static str,
    /// Text to show in the help instead of `ours`, if `ours` alone would be unclear. Empty otherwise.
    pub(super) shown: &'static str,
    pub(super) flags: &'static [Flag],
    /// A custom translator, for commands that `flags` alone cannot translate.
    pub(super) special: Option<Translator>,
}

impl Rule {
    /// Whether `pd` has a command with the same name.
    pub(super) fn is_also_native(&self) -> bool {
        self.theirs == self.ours || ["service", "user", "schedule", "team", "log"].contains(&self.theirs)
    }
}

/// A community CLI option.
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

/// How an option is translated.
#[derive(Clone, Copy)]
pub(super) enum OptionMeaning {
    /// The values become positional arguments. The number is a sort key that determines their position.
    Positional(u8),
    /// Becomes this `pd` option, repeated for each value.
    Option(&'static str),
    /// Becomes these fixed `pd` arguments.
    Words(&'static [&'static str]),
    /// Becomes `-`, which reads names from standard input.
    Input,
    /// Like `Option`, but for a global option.
    Common(&'static str),
    /// Like `Words`, but for global options.
    CommonWords(&'static [&'static str]),
    /// The values are kept for the rule's custom translator.
    Keep,
    /// Switches to the given command, and passes the value with the given option.
    Become(&'static str, &'static str),
    Token,
    From,
    /// The option is ignored, because it requests behavior that is already the default.
    Nothing,
    /// Not supported. Holds a hint about what to do instead.
    Reject(&'static str),
}

pub(super) const fn flag(short: char, long: &'static str, takes: Takes, meaning: OptionMeaning) -> Flag {
    Flag { short: if short == ' ' { None } else { Some(short) }, long, takes, meaning }
}
pub(super) const fn one(short: char, long: &'static str, meaning: OptionMeaning) -> Flag {
    flag(short, long, Takes::One, meaning)
}
pub(super) const fn many(short: char, long: &'static str, meaning: OptionMeaning) -> Flag {
    flag(short, long, Takes::Many, meaning)
}
pub(super) const fn on(short: char, long: &'static str, meaning: OptionMeaning) -> Flag {
    flag(short, long, Takes::Nothing, meaning)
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

/// Options that every community CLI command accepts.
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

/// Options shared by the list commands.
pub(super) const LIST: &[Flag] = &[NAME, PIPE_OUT, KEYS, DELIMITER, LIMIT];

/// Returns all translation rules.
pub(super) fn rules() -> impl Iterator<Item = &'static Rule> {
    incidents::RULES.iter().chain(others::RULES)
}

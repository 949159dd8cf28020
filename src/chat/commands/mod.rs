//! The slash commands. Their names and arguments are the CLI's.

pub(crate) mod channel;
mod list;
pub(crate) mod notes;
mod oncall;
mod overrides;
mod page;
pub(crate) mod respond;
mod selection;
pub(crate) mod snooze;

use futures_util::future::BoxFuture;
use pd_api::Error;
use pd_base::address;
use pd_base::config::nearest;
use pd_base::error_text::excerpt;
use pd_base::zone::Zone;
use pd_channels::chat::{Button, Text};
use pd_wire::endpoint::Route;
use pd_wire::endpoints;

use crate::arguments::{Arguments, Flag, Word, join, next_word};
use crate::caller::Caller;

const MESSAGE: Flag = Flag::text("message").short("-m");
const ME: Flag = Flag::switch("me");
const PRIORITY: Flag = Flag::word("priority").short("-p");
const SERVICE: Flag = Flag::word("service");
const TEAM: Flag = Flag::word("team");
const UNTIL: Flag = Flag::words("until");
const URGENCY: Flag = Flag::word("urgency");
const USER: Flag = Flag::word("user");
const FOR: Flag = Flag::word("for");
const ZONE: Flag = Flag::word("zone");

type Run = for<'a> fn(&'a Caller<'a>, Arguments<'a>) -> BoxFuture<'a, Result<Text, Error>>;

struct Command {
    /// The name, followed by its aliases.
    names: &'static [&'static str],
    summary: &'static str,
    /// The arguments of each example. The overview shows the first.
    examples: &'static [&'static str],
    flags: &'static [Flag],
    /// The endpoint that the command calls, and whose permissions therefore apply.
    route: fn() -> Route,
    run: Run,
}

const COMMANDS: [Command; 10] = [
    oncall::COMMAND,
    list::COMMAND,
    respond::ACK,
    respond::RESOLVE,
    snooze::COMMAND,
    notes::NOTE,
    page::COMMAND,
    notes::UPDATE,
    overrides::COMMAND,
    channel::COMMAND,
];

/// Returns each command, button and shortcut with the endpoint whose permissions apply to it.
pub fn permissions() -> Vec<(String, Route)> {
    let commands = COMMANDS.iter().map(|command| (format!("`/pd {}`", command.names[0]), (command.route)()));
    let buttons = [
        (Button::Acknowledge, endpoints::UPDATE_INCIDENTS.route),
        (Button::Escalate, endpoints::UPDATE_INCIDENT.route),
        (Button::Resolve, endpoints::UPDATE_INCIDENTS.route),
        (Button::Snooze, endpoints::SNOOZE_INCIDENTS.route),
        (Button::Channel, endpoints::REQUEST_INCIDENT_CHANNEL.route),
    ];
    let buttons = buttons.map(|(button, route)| (format!("**{}** button", button.label()), route));
    let shortcut = ("**Add to timeline** shortcut".to_owned(), endpoints::CREATE_NOTE.route);
    commands.chain(buttons).chain([shortcut]).collect()
}

pub(crate) async fn run(caller: &Caller<'_>, line: &str) -> Result<Text, Error> {
    let is_help =
        |word: &str| ["help", "--help", "—help", "-h"].iter().any(|help| word.eq_ignore_ascii_case(help));
    let Some((name, rest)) = next_word(line) else { return Ok(overview(caller)) };
    let second = next_word(rest).map(|(word, _)| word.value);
    if is_help(name.value) {
        return second.map_or_else(|| Ok(overview(caller)), |name| Ok(find(caller, name)?.help(caller)));
    }
    let command = find(caller, name.value)?;
    if is_help(rest.trim()) {
        return Ok(command.help(caller));
    }
    (command.run)(caller, Arguments::parse(rest, command.flags)?).await
}

fn find(caller: &Caller<'_>, name: &str) -> Result<&'static Command, Error> {
    let is_named = |command: &&Command| command.names.iter().any(|known| known.eq_ignore_ascii_case(name));
    COMMANDS.iter().find(is_named).ok_or_else(|| {
        let hint = match nearest(name, COMMANDS.iter().flat_map(|command| command.names.iter().copied())) {
            Some(similar) => format!("did you mean `{similar}`?"),
            None => format!("`{} help` lists the commands", caller.slash()),
        };
        Error::invalid(format!("unknown command `{}`; {hint}", excerpt(name)))
    })
}

fn overview(caller: &Caller<'_>) -> Text {
    let slash = caller.slash();
    let mut help = Text::default();
    for command in &COMMANDS {
        let example = command.example(caller, command.examples[0]);
        help.add_line(Text::prose(&format!("{example}  {}", command.summary)));
    }
    help.add_line(Text::prose(&format!("`{slash} help snooze`  Show a command's options and more examples")));
    help.add_line(match caller.user() {
        Ok(user) => Text::plain(format!("You are {} in pd. Times are in {}.", user.name, user.time_zone)),
        Err(error) => Text::prose(&format!("Most commands need an account, but {}", error.text())),
    });
    help
}

impl Command {
    fn example(&self, caller: &Caller<'_>, arguments: &str) -> String {
        format!("`{}`", format!("{} {} {arguments}", caller.slash(), self.names[0]).trim_end())
    }

    fn help(&self, caller: &Caller<'_>) -> Text {
        let mut lines = vec![format!("{}.", self.summary)];
        lines.extend(self.examples.iter().map(|arguments| self.example(caller, arguments)));
        let options: Vec<_> = self.flags.iter().map(|flag| format!("`--{}`", flag.name)).collect();
        if !options.is_empty() {
            lines.push(format!("Options: {}", options.join(", ")));
        }
        Text::prose(&lines.join("\n"))
    }
}

/// Returns a command's free text, which is either the remaining words or `--message`.
fn free_text(words: &[Word<'_>], arguments: &Arguments<'_>, example: &str) -> Result<String, Error> {
    let text = match arguments.one(MESSAGE)? {
        Some(_) if !words.is_empty() => {
            return Err(Error::invalid(
                "the text is given twice; if `-m` is part of it, put the text in quotes",
            ));
        }
        Some(text) => text,
        None => join(words),
    };
    if text.trim().is_empty() {
        return Err(Error::invalid(format!("the text is missing; write it as in `{example}`")));
    }
    Ok(text)
}

/// Returns the time zone in `--zone`, if there is one. `local` is the caller's.
fn given_zone(caller: &Caller<'_>, arguments: &Arguments<'_>) -> Result<Option<Zone>, Error> {
    let Some(name) = arguments.one(ZONE)? else { return Ok(None) };
    if name.eq_ignore_ascii_case("local") {
        return Ok(Some(caller.zone()));
    }
    Ok(Some(Zone::named_or_utc(&address::time_zone(&name).map_err(Error::invalid)?)))
}

fn reject_extra_words(words: &[Word<'_>], hint: &str) -> Result<(), Error> {
    match words.first() {
        Some(word) => Err(Error::invalid(format!("unexpected `{}`; {hint}", excerpt(word.value)))),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_example_parses() {
        for command in &COMMANDS {
            for example in command.examples {
                assert!(Arguments::parse(example, command.flags).is_ok(), "{example}");
            }
        }
    }
}

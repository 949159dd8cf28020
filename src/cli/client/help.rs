//! `pd help`: shows help for a command or topic.

use clap::CommandFactory as _;
use pd_base::config::nearest;

use super::overview;
use crate::error::{CliError, Exit};
use crate::session::Session;
use crate::{global, pagerduty_cli};

const EXAMPLES: &str = "\
Examples:
  $ pd help formatting
  $ pd help exit-codes
  $ pd help schedule show";

/// Show help for a command or topic
#[derive(Debug, clap::Args)]
#[command(long_about = long_about(), after_long_help = EXAMPLES)]
pub(crate) struct Args {
    /// Topic or command
    #[arg(value_name = "TOPIC")]
    topic: Vec<String>,
}

/// Environment variables; the manual page has them, too.
pub(crate) const ENVIRONMENT: &str = "\
Environment:
  PD_CONTEXT, PD_URL, PD_OUTPUT, PD_COLOR, PD_TIMEOUT, PD_RETRY   as the options
  PD_TOKEN                  the API token, instead of the context's
  PD_ROUTING_KEY            routing key of events, instead of the context's
  PD_FROM                   user for requests to PagerDuty: an e-mail address
  PD_SERVER                 API of the server, if its address does not show it: `pagerduty` or `pd`
  PD_CONFIG                 contexts file, instead of ~/.config/pd/config.toml
  PD_PAGER, PAGER           pager for long texts [default: less -FIRX]; `cat` or empty: none
  PD_NO_COLOR, NO_COLOR     disable colour
  TZ                        time zone of input and output, such as Europe/Berlin
  PD_NO_BACKGROUND          do not send queued events in the background
  BROWSER                   browser for `pd open`
  HTTPS_PROXY, SSL_CERT_FILE  as usual";

/// Exit codes; the manual page has them, too.
pub(crate) const EXIT_CODES: &str = "\
Exit codes:
  0 ok   1 failed   2 usage   3 unchanged (only with --error-unchanged)   4 token not accepted   5 not found
  6 server unreachable or too slow, or timed out (pd wait)   7 partly done   8 spooled, not yet accepted
  9 problems found (pd check)   65 mail refused   75 mail deferred (pd ingest mail)   130 interrupted";

const FORMATTING: &str = "\
-o sets the output format of lists and objects:

  table   columns fitted to the terminal, or text (default)
  wide    more columns
  json    PagerDuty's objects as the API gives them; a list is one array
  jsonl   the same, each object on one line
  yaml    the same as YAML
  csv     all columns, separated by commas
  name    the kind and the id: incident/Q1A2B3C4D5E6F7

Piped tables have no header and no colour, tabs between the columns, exact local times, and nothing is cut.
-q prints ids only; commands about incidents read them with `-`:

  $ pd list --status triggered -q | pd ack -

--columns selects columns by name, in this order, including those of -o wide. An unknown name lists them:

  $ pd list --columns number,title,changed
  $ pd list --columns help

--sort sorts by a column, --sort -COLUMN in reverse; times and numbers sort as such, and empty cells come last.
--filter COLUMN=TEXT prints rows whose column contains this text. --no-header omits the header.

json, jsonl, yaml, --jq and --template are exact in a pipe or a file. On a terminal, control characters are escaped.
In CSV, a cell that would start a formula in a spreadsheet, such as =1+2, gets a ' before it; numbers do not.
For a program, --csv-exact leaves every cell as it is, except on a terminal.

  $ pd list --all -o csv > incidents.csv

--jq runs a jq filter on the output of -o json, which is one array for a list. Strings are printed without quotes,
anything else as JSON. A filter may run for 10 seconds.

  $ pd list --jq '.[] | select(.urgency == \"high\") | .title'
  $ pd list --jq 'group_by(.service.summary)[] | [.[0].service.summary, length] | @tsv'

--template fills a Jinja template with the same data: a list is `items`, an object's fields have their names.

  $ pd list --template '{% for it in items %}{{ it.title | truncate(40) }}, {{ it.created_at | timeago }}
  {% endfor %}'
  $ pd show 12 --template '{{ title | color(\"red+bold\") }} on {{ service.summary }}'

Beside the usual filters there are timeago, timefmt('%H:%M') (in UTC), color('green'), truncate(20) and json.
An error under -o json is an object, too: {\"error\": {\"code\": …, \"exit\": …, \"message\": …, \"hint\": …}}.";

const NAMES: &str = "\
Name an incident by its number (12 or #12), its id (Q1A2B3C4D5E6F7), the beginning of the id (Q1A2) if it is unique
among the open and the latest 1,000 incidents, or its dedup key. `-` reads such names from standard input, one a line;
the output of -o name works, too.

Name services, users, schedules, escalation policies, teams, priorities, heartbeats and calendars by id, name or e-mail
address, ignoring case; the beginning of one of these or a part of the name is enough if it is unique. Otherwise an
error lists the matches. The user `me` is the token's. Deleting without a confirmation needs the complete name.";

const TIMES: &str = "\
Options that take a time, such as --start, --at, --since and --until, accept:

  now, 3h, in 3h, 3h ago        a duration from now: ahead for a start, back for a search
  20:00, 8pm, monday 9:00       the next such time; for a search, the last one
  tonight (20:00), today 18:00, tomorrow 9:00, yesterday, 24 dec 18:00
  2027-01-05, 2027-01-05 22:00, 5.1.2027, 2027-01-05T21:00:00Z, 2027-01-05 22:00 Europe/Berlin

An end is the first such time after the start: --start 'friday 22:00' --end 2:00. A date alone means its beginning.

A time without a zone is in your time zone (TZ), or in the schedule's if one is named; --zone sets another. The result
shows the complete time. Ambiguous times, such as 01/02/2027, are refused, and so are times that the clocks skip.

Options that take a duration, such as --for, accept 90m, 1h30m, 2 days or 1 week; a day has 24 hours.";

const PAGERDUTY: &str = "\
`pd` has PagerDuty's API, so this program works with PagerDuty itself, too:

  $ pd context add vendor --url https://api.pagerduty.com --token-file FILE --from ann@example.org
  $ pd list --context vendor

With an account token, PagerDuty requires the user who makes a change: `from` in the context, or PD_FROM. A user's own
token needs neither.

These work there: list, show, log, ack, resolve, unack, snooze, assign, escalate --level, merge, urgency, priority,
note, responder add, update, oncall, schedule list and show, override, service, user, policy, team, api, open.

Additions of `pd` do not: undo, explain, check, simulate, status, apply, export, feed, calendar, heartbeat,
drill, rule, route, link, key, maintenance end, and list --held. They report an error. Events go to
events.pagerduty.com: `pd trigger --url https://events.pagerduty.com`. A request without an answer is repeated there only
if that has no further effect.";

type Topic = (&'static str, fn() -> String);

const TOPICS: [Topic; 9] = [
    ("commands", || overview::commands(&crate::Cli::command())),
    ("environment", || ENVIRONMENT.to_owned()),
    ("exit-codes", || EXIT_CODES.to_owned()),
    ("formatting", || FORMATTING.to_owned()),
    ("names", || NAMES.to_owned()),
    ("options", global::help),
    ("pagerduty", || PAGERDUTY.to_owned()),
    ("pagerduty-cli", community_cli),
    ("times", || TIMES.to_owned()),
];

pub(crate) fn topics() -> Vec<&'static str> {
    TOPICS.iter().map(|(name, _)| *name).collect()
}

fn long_about() -> String {
    format!("Show help for a command or topic\n\nTopics: {}.", topics().join(", "))
}

fn community_cli() -> String {
    format!(
        "The commands of PagerDuty's community CLI (npm pagerduty-cli) work here, too:\n\n\
         {}\nOptions of all of them: -j and --json, --csv, --output, -x, --columns, --sort, --filter, --no-header, \
         -p (ids in or out),\n-b ALIAS for --context, --token, -F EMAIL. Column names differ: \
         `--columns help` lists them.\n\nNot supported, and what to use instead:\n\n{}",
        pagerduty_cli::table(),
        pagerduty_cli::unsupported_table(),
    )
}

pub(crate) fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    session.out.allow_pager();
    if let [name] = args.topic.as_slice()
        && let Some((_, text)) = TOPICS.iter().find(|(known, _)| known == name)
    {
        session.out.text(&text())?;
        return Ok(Exit::Ok);
    }
    let mut command = crate::definition();
    command.build();
    for part in &args.topic {
        let Some(found) = command.find_subcommand(part) else {
            let mut known: Vec<&str> = command.get_subcommands().map(clap::Command::get_name).collect();
            known.extend(topics());
            let near = nearest(part, known).map(|near| format!("did you mean `{near}`? "));
            let near = near.unwrap_or_default();
            let hint = format!("{near}topics are {}; `pd --help` lists the commands", topics().join(", "));
            let message = format!("there is no help for `{}`", crate::output::escape(part));
            return Err(CliError::usage(message, hint).into());
        };
        command = found.clone();
    }
    let help = command.render_long_help();
    session.out.text(&help.ansi().to_string())?;
    Ok(Exit::Ok)
}

#[cfg(test)]
mod tests {
    use super::TOPICS;

    #[test]
    fn each_topic_has_a_text_that_fits() {
        for (name, text) in TOPICS {
            let text = anstream::adapter::strip_str(&text()).to_string();
            assert!(text.lines().count() > 3, "{name}");
            let long = text.lines().find(|line| line.chars().count() > 130);
            assert_eq!(long, None, "{name}");
        }
    }
}

//! `pd help`: shows help for a command or topic.

pub(crate) mod layout;
pub(crate) mod man;
pub(crate) mod overview;

use pd_base::config::nearest;
use pd_commands::error::{CliError, Exit};
use pd_commands::global;
use pd_commands::session::Session;

use crate::{nouns, pagerduty_cli};

const EXAMPLES: &str = "\
Examples:
  $ pd help formatting
  $ pd help exit-codes
  $ pd help incident
  $ pd help schedule show";

/// Show help for a command or topic
#[derive(Debug, clap::Args)]
#[command(long_about = long_about(), after_long_help = EXAMPLES)]
pub(crate) struct Args {
    /// Topic or command
    #[arg(value_name = "TOPIC")]
    topic: Vec<String>,
}

/// Help text for environment variables. It is also included in the manual page.
pub(crate) const ENVIRONMENT: &str = "\
Environment:
  PD_CONTEXT, PD_URL, PD_OUTPUT, PD_COLOR, PD_TIMEOUT, PD_RETRY   same as the corresponding options
  PD_TOKEN                  API token; overrides the context
  PD_ROUTING_KEY            routing key for events; overrides the context, but does not limit `pd resolve`
  PD_FROM                   email address of the user to act as in requests to PagerDuty
  PD_SERVER                 server type, if it cannot be inferred from the URL: `pagerduty` or `pd`
  PD_CONFIG                 path to the contexts file [default: ~/.config/pd/config.toml]
  PD_PAGER, PAGER           pager for long output [default: less -FIRX]; `cat` or an empty value disables it
  PD_NO_COLOR, NO_COLOR     disable color
  TZ                        time zone for input and output, such as Europe/Berlin
  PD_NO_BACKGROUND          do not send queued events in the background
  BROWSER                   browser for `pd open`
  HTTPS_PROXY, SSL_CERT_FILE  standard proxy and CA certificate settings";

/// Help text for exit codes. It is also included in the manual page.
pub(crate) const EXIT_CODES: &str = "\
Exit codes:
  0 ok   1 failed   2 usage   3 unchanged (only with --error-unchanged)   4 authentication failed   5 not found
  6 server unreachable or too slow, or timed out (pd wait)   7 partial success
  8 spooled, not yet accepted   9 problems found (pd check)
  65 email rejected   75 email deferred (pd ingest mail)   130 interrupted";

const FORMATTING: &str = "\
-o sets the output format for lists and objects:

  table   a table fitted to the terminal, or plain text (default)
  wide    a table with additional columns
  json    PagerDuty-compatible objects, as returned by the API; a list is a single array
  jsonl   JSON, one object per line
  yaml    the same objects as YAML
  csv     all columns, comma-separated
  name    type and ID: incident/Q1A2B3C4D5E6F7

When piped, tables are tab-separated, with absolute local times and no header, color or truncation.
-q prints only IDs. Incident commands read IDs from standard input when you pass `-`:

  $ pd list --status triggered -q | pd ack -

--columns selects and orders columns by name, including the ones from -o wide. An unknown name lists the choices:

  $ pd list --columns number,title,changed
  $ pd list --columns help

--sort COLUMN sorts by a column, and --sort -COLUMN reverses the order. Times and numbers sort by value, and empty
cells come last. --filter COLUMN=TEXT keeps the rows where COLUMN contains TEXT. --no-header omits the header.

Output from json, jsonl, yaml, --jq and --template is written verbatim to pipes and files. On a terminal, control
characters are escaped. In CSV, cells that a spreadsheet would treat as formulas, such as =1+2, get a leading
apostrophe, unless they are numbers. Use --csv-exact to turn this off for pipes and files.

  $ pd list --all -o csv > incidents.csv

--jq applies a jq filter to the output of -o json. Strings are printed without quotes, and everything else as JSON.
Filters time out after 10 seconds.

  $ pd list --jq '.[] | select(.urgency == \"high\") | .title'
  $ pd list --jq 'group_by(.service.summary)[] | [.[0].service.summary, length] | @tsv'

--template renders a Jinja template with the same data. A list is available as `items`, and an object's fields by name.

  $ pd list --template '{% for it in items %}{{ it.title | truncate(40) }}, {{ it.created_at | timeago }}
  {% endfor %}'
  $ pd show 12 --template '{{ title | color(\"red+bold\") }} on {{ service.summary }}'

Besides the built-in filters, you can use timeago, timefmt('%H:%M') (in UTC), color('green'), truncate(20) and json.
With -o json, errors are JSON as well: {\"error\": {\"code\": …, \"exit\": …, \"message\": …, \"hint\": …}}.";

const NAMES: &str = "\
Refer to an incident by its number (12 or #12), ID (Q1A2B3C4D5E6F7), dedup key or ID prefix (Q1A2). A prefix must
be unique among the open incidents and the 1,000 most recent ones. Pass `-` to read incidents from standard input,
one per line; the output of -o name is also accepted. Commands that take several incidents also take ranges and lists
of numbers (4-15, or 4,7,9), unless an incident has that dedup key.

Refer to services, users, schedules, escalation policies, teams, priorities, heartbeats and calendars by ID, name or
email address, ignoring case. A unique prefix of any of these, or a unique part of the name, is enough. If it is
ambiguous, the error lists the matches. `me` is the user who owns the token. Deleting without a confirmation prompt
requires the full name. A lowercase word of up to three letters, such as `pd`, is never read as an ID prefix. Options
that take several names accept a comma-separated list.";

const TIMES: &str = "\
Options that take a time, such as --start, --at, --since and --until, accept:

  now, 3h, in 3h, 3h ago        relative to now: in the future for a start time, in the past for a search
  20:00, 8pm, monday 9:00       the next occurrence, or the previous one for a search
  tonight (20:00), today 18:00, tomorrow 9:00, yesterday, 24 dec 18:00
  2027-01-05, 2027-01-05 22:00, 5.1.2027, 2027-01-05T21:00:00Z, 2027-01-05 22:00 Europe/Berlin

An end time is the first occurrence after the start: --start 'friday 22:00' --end 2:00. A date without a time means
the start of that day.

pd shifts, pd away and pd cover ask take a day or a range: friday, next week, jan 4-8, 'dec 28..jan 3', wed 2pm-6pm.
The last day is included.

Times without a zone use your time zone (TZ). pd override and pd schedule use the schedule's; pd away and pd cover
use the one in the user's profile. If your zone and the schedule's differ, a command that changes shifts shows both,
and on a terminal asks which you mean. Use --zone to choose in advance. Ambiguous times, such as 01/02/2027, are
rejected, as are times skipped by a daylight saving change.

Options that take a duration, such as --for, accept 90m, 1h30m, 2 days or 1 week. A day is always 24 hours.";

const PAGERDUTY: &str = "\
pd implements the PagerDuty API, so the CLI also works with PagerDuty itself:

  $ pd context add vendor --url https://api.pagerduty.com --token-file FILE --from ann@example.org
  $ pd list --context vendor

With an account token, PagerDuty needs to know which user is making a change. Set `from` in the context, or PD_FROM.
This is not necessary with a user token.

Commands that work with PagerDuty: list, show, log, ack, resolve, unack, snooze, assign, escalate --level, merge,
urgency, priority, note, responder add, update, oncall, schedule list and show, override, service, user, policy, team,
api, open.

Commands that require a pd server and otherwise fail: undo, explain, check, simulate, status, apply, export, feed,
calendar, heartbeat, drill, rule, route, link, key, maintenance end, list --held.

Send events to events.pagerduty.com: `pd trigger --url https://events.pagerduty.com`. If PagerDuty does not respond,
only idempotent requests are retried.";

type Topic = (&'static str, fn() -> String);

const TOPICS: [Topic; 9] = [
    ("commands", || overview::commands(&nouns::tree())),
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
        "pd also accepts the commands of the PagerDuty community CLI (npm pagerduty-cli):\n\n\
         {}\n\
         Common options: -j/--json, --csv, --output, -x, --columns, --sort, --filter, --no-header, -p \
         (pipe IDs in or out),\n\
         -b ALIAS for --context, --token, -F EMAIL. Column names differ; use `--columns help` to list \
         them.\n\n\
         Unsupported commands and their alternatives:\n\n\
         {}",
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
    let mut root = crate::definition();
    root.build();
    let mut command = &root;
    for part in &args.topic {
        let Some(found) = nouns::find_original(&root, command, part) else {
            let mut known: Vec<&str> = command.get_subcommands().map(clap::Command::get_name).collect();
            known.extend(topics());
            let near = nearest(part, known).map(|near| format!("did you mean `{near}`? "));
            let near = near.unwrap_or_default();
            let hint =
                format!("{near}available topics: {}; run `pd --help` to list commands", topics().join(", "));
            let message = format!("unknown command or help topic `{}`", pd_commands::output::escape(part));
            return Err(CliError::usage(message, hint).into());
        };
        command = found;
    }
    let help = command.clone().render_long_help();
    session.out.text(&help.ansi().to_string())?;
    Ok(Exit::Ok)
}

#[cfg(test)]
mod tests {
    use super::TOPICS;

    #[test]
    fn every_topic_fits_line_width_limit() {
        for (name, text) in TOPICS {
            let text = anstream::adapter::strip_str(&text()).to_string();
            assert!(text.lines().count() > 3, "{name}");
            let long = text.lines().find(|line| line.chars().count() > 130);
            assert_eq!(long, None, "{name}");
        }
    }
}

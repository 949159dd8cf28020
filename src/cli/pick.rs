//! An interactive incident picker. It opens in a terminal when a command is missing only its incident arguments.

mod model;
mod screen;
mod view;

use std::ffi::OsString;
use std::io::IsTerminal as _;

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{CommandFactory as _, FromArgMatches as _};
use pd_client::Client;
use pd_commands::error::{CliError, Exit};
use pd_commands::global::Global;
use pd_commands::session::Session;
use pd_wire::param;
use pd_wire::rest::incident::Incident;

use model::{Model, Outcome, Row};

/// Maximum number of incidents to choose from.
const INCIDENTS_MAX: usize = 500;

/// A missing argument that expects one or more incidents.
#[derive(Clone, PartialEq, Eq, Debug)]
struct MissingArg {
    /// The option's name, such as `--into`, or `None` for a positional argument.
    option: Option<String>,
    multiple: bool,
}

/// A command line that is complete except for its incident arguments.
#[derive(Debug)]
pub(crate) struct IncompleteCommand {
    args: Vec<OsString>,
    global: Global,
    command: String,
    missing: Vec<MissingArg>,
}

pub(crate) enum PromptResult {
    /// The complete command line.
    Args(Vec<OsString>),
    /// The prompt was canceled or failed. Holds the exit code.
    Cancelled(Exit),
}

/// Returns the incomplete command if only incident arguments are missing and the user can be prompted for them.
pub(crate) fn detect_incomplete(error: &clap::Error, args: &[OsString]) -> Option<IncompleteCommand> {
    // The picker is drawn on standard error, because standard output may be redirected.
    if !std::io::stdin().is_terminal() || !std::io::stderr().is_terminal() {
        return None;
    }
    // If prompts are disabled or unsupported, report an ordinary usage error.
    if args.iter().any(|arg| arg == "--no-input")
        || std::env::var_os("TERM").is_some_and(|term| term == "dumb")
    {
        return None;
    }
    let missing = missing_args(error)?;
    let matches = crate::Cli::command().ignore_errors(true).try_get_matches_from(args).ok()?;
    let global = Global::from_arg_matches(&matches).ok()?;
    let command = matches.subcommand_name()?.to_owned();
    Some(IncompleteCommand { args: args.to_vec(), global, command, missing })
}

/// Returns the missing arguments if all of them are incident arguments, and `None` otherwise.
fn missing_args(error: &clap::Error) -> Option<Vec<MissingArg>> {
    if error.kind() != ErrorKind::MissingRequiredArgument {
        return None;
    }
    let Some(ContextValue::Strings(missing)) = error.get(ContextKind::InvalidArg) else { return None };
    missing.iter().map(|missing| parse_missing_arg(missing)).collect()
}

/// Parses clap's description of a missing argument: `<INCIDENT>...`, `<INCIDENT>` or `--into <INCIDENT>`.
fn parse_missing_arg(missing: &str) -> Option<MissingArg> {
    let (before, rest) = missing.split_once("<INCIDENT>")?;
    let option = Some(before.trim()).filter(|option| !option.is_empty());
    if option.is_some_and(|option| !option.starts_with("--")) {
        return None;
    }
    Some(MissingArg { option: option.map(str::to_owned), multiple: rest == "..." })
}

impl IncompleteCommand {
    pub(crate) fn global(&self) -> Global {
        self.global.clone()
    }

    pub(crate) fn prompt(self, session: &mut Session) -> anyhow::Result<PromptResult> {
        let mut rows = Vec::new();
        let command = self.command.clone();
        let exit = session.run_interruptible(async |session| {
            let client = session.client().await?;
            rows = candidates(&client, &command).await?;
            Ok(Exit::Ok)
        })?;
        if exit != Exit::Ok {
            return Ok(PromptResult::Cancelled(exit));
        }
        if rows.is_empty() {
            let message = format!("no incidents to {}", self.command);
            return Err(CliError::not_found(message, "run `pd list --all` to list all incidents").into());
        }
        let mut args = self.args;
        for missing_arg in self.missing {
            let title = match &missing_arg.option {
                Some(option) => format!("{} {option} which?", self.command),
                None => format!("{} which?", self.command),
            };
            let model = Model::new(title, rows.clone(), missing_arg.multiple);
            let Outcome::Picked(ids) = screen::run(model, session.out.has_color())? else {
                return Ok(PromptResult::Cancelled(Exit::Interrupted));
            };
            // An incident that was picked for one argument is not offered for the next.
            rows.retain(|(_, row)| !ids.contains(&row.id));
            args.extend(missing_arg.option.map(OsString::from));
            args.extend(ids.into_iter().map(OsString::from));
        }
        Ok(PromptResult::Args(args))
    }
}

/// Fetches the incidents that the command can act on, based on their status. Each row is paired with its searchable
/// text.
async fn candidates(client: &Client, command: &str) -> anyhow::Result<Vec<(String, Row)>> {
    let statuses: &[&str] = match command {
        "ack" => &["triggered"],
        "unack" => &["acknowledged"],
        "show" | "log" | "explain" | "note" | "link" | "postmortem" => &[],
        _ => &["triggered", "acknowledged"],
    };
    let mut request = pd_client::incidents::newest_first();
    for status in statuses {
        request = request.with(param::STATUSES, *status);
    }
    // Sort on the server, so that the limit does not cut off an old P1 incident.
    let request = request.with(param::ORDER, "importance");
    let mut found = client.list::<Incident>(&request, INCIDENTS_MAX).await?.items;
    found.sort_by_key(|incident| incident.rank());
    Ok(found.iter().map(|incident| Row::read(incident)).filter(|(_, row)| !row.id.is_empty()).collect())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn picker_opens_only_for_missing_incident_arguments() {
        let check = |line: &str, expected: Option<&[(Option<&str>, bool)]>| {
            let error = crate::Cli::command().try_get_matches_from(line.split(' ')).unwrap_err();
            let found = missing_args(&error);
            let expected = expected.map(|args| {
                let to_missing_arg = |(option, many): &(Option<&str>, bool)| MissingArg {
                    option: option.map(str::to_owned),
                    multiple: *many,
                };
                args.iter().map(to_missing_arg).collect::<Vec<_>>()
            });
            assert_eq!(found, expected, "{line}");
        };
        check("pd ack", Some(&[(None, true)]));
        check("pd resolve", Some(&[(None, true)]));
        check("pd show", Some(&[(None, false)]));
        check("pd note", Some(&[(None, false)]));
        check("pd assign --to ann", Some(&[(None, true)]));
        check("pd assign", None);
        check("pd urgency high", Some(&[(None, true)]));
        check("pd merge", Some(&[(Some("--into"), false), (None, true)]));
        check("pd merge 12", Some(&[(Some("--into"), false)]));
        check("pd ack --nope", None);
        check("pd context use", None);
    }
}

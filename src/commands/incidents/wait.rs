//! `pd wait`: waits until an incident is acknowledged or resolved.

use std::time::Duration;

use clap::parser::ValueSource;
use clap::{Arg, ArgMatches};
use pd_base::clock::within;
use pd_client::{Client, Typed};
use pd_wire::rest::incident::{Incident, IncidentStatus};
use pd_wire::rest::log_entry::LogEntry;

use super::follow::{SeenIds, Update, UpdateFilter, Updates};
use super::log;
use super::selection::find_to_read;
use super::view::headline;
use crate::error::{CliError, Exit};
use crate::session::Session;
use crate::time_args::length;

/// The timeout for each request. It is fixed, because this command's `--timeout` limits the whole wait.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

const ENTRIES_MAX: usize = 1_000;

const EXAMPLES: &str = "\
Examples:
  $ pd wait 12 --for acknowledged --timeout 15m
  $ pd wait disk-db-1 --for resolved -o json

  In a script that just triggered the incident:
  $ pd wait deploy-7 --for acknowledged --timeout 30m";

/// Wait until an incident is acknowledged or resolved
///
/// Prints new timeline entries while waiting. Exits with code 0 once the incident reaches the status (or if it already
/// has), and with code 6 on timeout. A resolved incident also satisfies `--for acknowledged`.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub struct Args {
    /// Incident number, ID or dedup key
    #[arg(value_name = "INCIDENT")]
    incident: String,
    /// Status to wait for
    #[arg(long = "for", value_name = "STATUS", value_enum)]
    until: AwaitedStatus,
    #[command(flatten)]
    limit: WaitTimeout,
}

/// A `--timeout` option that limits the whole wait. In other commands, `--timeout` limits each request.
#[derive(Debug)]
pub(super) struct WaitTimeout(Option<Duration>);

impl WaitTimeout {
    /// Restores the per-request timeout. Call this before creating a client. Otherwise, the client would apply the
    /// timeout for the whole wait to each request.
    pub(super) fn limit_requests(&self, session: &mut Session) {
        if self.0.is_some() {
            session.global.timeout = REQUEST_TIMEOUT;
        }
    }
}

/// Whether to print timeline entries from before the wait started.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum EarlierEntries {
    Shown,
    Skipped,
}

/// The argument ID of this `--timeout` option. It must match the ID of the global `--timeout` in order to replace
/// it.
const TIMEOUT: &str = "timeout";

impl clap::Args for WaitTimeout {
    fn augment_args(command: clap::Command) -> clap::Command {
        let help = "Maximum time to wait [default: forever]";
        let timeout = Arg::new(TIMEOUT).long(TIMEOUT).value_name("DURATION").help(help);
        command.arg(timeout.value_parser(length))
    }

    fn augment_args_for_update(command: clap::Command) -> clap::Command {
        Self::augment_args(command)
    }
}

impl clap::FromArgMatches for WaitTimeout {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        // Ignore the global default and PD_TIMEOUT, because both are meant as per-request timeouts.
        let is_explicit = matches.value_source(TIMEOUT) == Some(ValueSource::CommandLine);
        Ok(Self(matches.get_one(TIMEOUT).copied().filter(|_| is_explicit)))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, clap::ValueEnum)]
pub(super) enum AwaitedStatus {
    Acknowledged,
    Resolved,
}

impl AwaitedStatus {
    fn is_reached(self, incident: &Incident) -> bool {
        incident.status == IncidentStatus::Resolved
            || (incident.status == IncidentStatus::Acknowledged && self == Self::Acknowledged)
    }
}

pub async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    args.limit.limit_requests(session);
    let client = session.client().await?;
    let mut known = find_to_read(session, &client, args.incident).await?;
    follow(session, &client, &mut known, args.until, (&args.limit, EarlierEntries::Skipped)).await
}

/// Prints the timeline until the incident reaches the status, then prints the result.
pub(super) async fn follow(
    session: &mut Session,
    client: &Client,
    known: &mut Typed<Incident>,
    until: AwaitedStatus,
    (limit, earlier): (&WaitTimeout, EarlierEntries),
) -> anyhow::Result<Exit> {
    let clock = session.clock().clone();
    let waited =
        within(&*clock, limit.0.unwrap_or(Duration::MAX), wait(session, client, known, until, earlier)).await;
    match waited {
        Some(result) => result?,
        None => {
            let name = headline(known);
            let status = known.status.as_str();
            return Err(CliError::timed_out(format!("timed out: {name} is still {status}")).into());
        }
    }
    let now = session.now();
    if session.out.is_text() {
        session.out.note(&format!("{} is {}", headline(known), known.status.as_str()));
        return Ok(Exit::Ok);
    }
    session.out.object("incident", known, |_| String::new(), now)?;
    Ok(Exit::Ok)
}

/// Waits until the incident reaches the status, keeping `known` up to date.
async fn wait(
    session: &mut Session,
    client: &Client,
    known: &mut Typed<Incident>,
    until: AwaitedStatus,
    earlier: EarlierEntries,
) -> anyhow::Result<()> {
    if until.is_reached(known) {
        return Ok(());
    }
    let id = known.head.id.clone();
    let mut changes =
        Updates::new(client, UpdateFilter { incidents: true, entries: true, incident_id: Some(id.clone()) });
    let mut seen = SeenIds::default();
    if earlier == EarlierEntries::Skipped {
        for entry in log::latest(client, Some(&id), ENTRIES_MAX).await?.items {
            seen.add(&entry.head.id);
        }
    }
    loop {
        let reached = match changes.next().await? {
            Update::Incident(incident) => {
                *known = *incident;
                until.is_reached(known)
            }
            Update::Entry(entry) => {
                print_entry(session, &mut seen, &entry)?;
                false
            }
            // Refetch the incident, because the stream does not replay incidents that were resolved while the
            // client was disconnected.
            Update::Synced => {
                print_missed(session, client, &id, &mut seen).await?;
                *known = client.find_incident(&id).await?;
                until.is_reached(known)
            }
            Update::Reset => false,
            Update::Connection(change) => {
                let text = change.text(session.now());
                session.out.note(&text);
                false
            }
        };
        if reached {
            break;
        }
    }
    // Fetch the timeline once more, because the entry that records who changed the status may arrive after the
    // incident update.
    print_missed(session, client, &id, &mut seen).await
}

async fn print_missed(
    session: &mut Session,
    client: &Client,
    id: &str,
    seen: &mut SeenIds,
) -> anyhow::Result<()> {
    for entry in log::latest(client, Some(id), ENTRIES_MAX).await?.items.iter().rev() {
        print_entry(session, seen, entry)?;
    }
    Ok(())
}

fn print_entry(session: &mut Session, seen: &mut SeenIds, entry: &Typed<LogEntry>) -> anyhow::Result<()> {
    if seen.add(&entry.head.id) && session.out.is_text() {
        let now = session.now();
        session.out.print_item("log_entry", entry, &log::FOLLOW_COLUMNS, now)?;
    }
    Ok(())
}

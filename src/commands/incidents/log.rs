//! `pd log`: shows an incident's timeline.

use pd_client::{Client, Listed, Typed};
use pd_wire::endpoint::Call;
use pd_wire::rest::envelope::Paged;
use pd_wire::rest::log_entry::LogEntry;
use pd_wire::{endpoints, param};

use super::follow::{self, SeenIds, Update, UpdateFilter, Updates};
use super::selection::find_to_read;
use super::view;
use crate::error::Exit;
use crate::output::{Cell, Column, column, shrinking, wide};
use crate::session::Session;
use crate::team_scope::TeamArgs;

const EXAMPLES: &str = "\
Examples:
  $ pd log 12
  $ pd log disk-db-1 -o jsonl

  Follow new entries:
  $ pd log 12 -f

  Follow all incidents, as JSON Lines:
  $ pd log -f -o jsonl";

/// Default number of entries to show, depending on whether the log covers one incident or all of them.
const DEFAULT_LIMIT_ONE_INCIDENT: u32 = 1_000;
const DEFAULT_LIMIT_ALL_INCIDENTS: u32 = 10;
/// Maximum number of missed entries to fetch after reconnecting.
const MISSED_MAX: usize = 1_000;

/// The columns shown with `--follow`.
pub(crate) const FOLLOW_COLUMNS: [Column<LogEntry>; 5] = [
    column("WHEN", |entry, time_format| follow::time_cell(&entry.created_at, time_format)),
    column("INCIDENT", |entry, _| Cell::new(incident_number(entry))),
    shrinking("WHAT", |entry, time_format| Cell::new(view::entry_text(entry, time_format))),
    wide("WHO", |entry, _| Cell::new(entry.agent.name())),
    wide("ID", |entry, _| Cell::new(&entry.head.id)),
];

/// Extracts the incident number, such as `#12`, from the start of the incident's summary.
fn incident_number(entry: &LogEntry) -> &str {
    let summary = entry.incident.name();
    let number = summary.strip_prefix('[').and_then(|rest| rest.split_once(']'));
    number.map_or(summary, |(number, _)| number)
}

/// Show an incident's timeline
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub struct Args {
    /// Incident number, ID or dedup key; omit it with --follow to follow all incidents
    #[arg(value_name = "INCIDENT", required_unless_present = "follow", conflicts_with = "team")]
    incident: Option<String>,
    /// Follow new entries until Ctrl-C
    #[arg(short, long)]
    follow: bool,
    /// Number of recent entries to show [default: 1000 for one incident, 10 for all incidents]
    #[arg(short = 'n', long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..=10_000))]
    limit: Option<u32>,
    #[command(flatten)]
    teams: TeamArgs,
}

pub async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let id = match args.incident {
        Some(name) => Some(find_to_read(session, &client, name).await?.into_inner().head.id),
        None => None,
    };
    let limit = args.limit.unwrap_or(if id.is_some() {
        DEFAULT_LIMIT_ONE_INCIDENT
    } else {
        DEFAULT_LIMIT_ALL_INCIDENTS
    }) as usize;
    if args.follow {
        return follow(session, &client, id.as_deref(), &args.teams, limit).await;
    }
    let mut log = latest(&client, id.as_deref(), limit).await?;
    log.items.reverse();
    session.out.allow_pager();
    session.out.list("log_entry", &log.items, &view::TIMELINE_COLUMNS, session.now())?;
    if log.more {
        session.out.note("older entries are not shown; increase --limit to see them");
    }
    Ok(Exit::Ok)
}

/// Fetches the latest entries for one incident, or for all incidents, newest first.
pub(crate) async fn latest(
    client: &Client,
    id: Option<&str>,
    limit: usize,
) -> Result<Listed<LogEntry>, pd_client::Error> {
    client.list(&request(id), limit).await
}

pub(super) fn request(id: Option<&str>) -> Call<Paged<LogEntry>> {
    match id {
        Some(id) => endpoints::LIST_INCIDENT_LOG_ENTRIES.call_at(id),
        None => endpoints::LIST_LOG_ENTRIES.call(),
    }
}

async fn follow(
    session: &mut Session,
    client: &Client,
    id: Option<&str>,
    teams: &TeamArgs,
    limit: usize,
) -> anyhow::Result<Exit> {
    let scope = teams.without_default_if(id.is_some()).resolve(session, client).await?;
    scope.check_support(client).await?;
    let request = scope.add_to(client, request(id)).await?;
    let filter =
        UpdateFilter { entries: true, incident_id: id.map(str::to_owned), ..UpdateFilter::default() };
    let mut changes = Updates::new(client, filter);
    let mut shown = PrintedEntries::default();
    // The stream's initial state may repeat or omit entries, so ignore it and use a list request instead.
    let mut listed = false;
    loop {
        match changes.next().await? {
            Update::Reset => listed = false,
            Update::Synced => {
                if !std::mem::replace(&mut listed, true) {
                    let missed = shown.fetch_missed(client, &request, limit).await?;
                    for entry in missed {
                        shown.print(session, &entry)?;
                    }
                }
            }
            Update::Entry(entry) if listed && scope.includes(&entry.teams) => shown.print(session, &entry)?,
            Update::Entry(_) | Update::Incident(_) => {}
            Update::Connection(change) => {
                let text = change.text(session.now());
                session.out.note(&text);
            }
        }
    }
}

#[derive(Default)]
struct PrintedEntries {
    seen: SeenIds,
    /// The `created_at` timestamp of the newest entry that has been printed.
    newest: Option<String>,
}

impl PrintedEntries {
    /// Fetches the entries since the newest printed one, oldest first. If none has been printed yet, fetches the
    /// latest `limit` entries.
    async fn fetch_missed(
        &self,
        client: &Client,
        request: &Call<Paged<LogEntry>>,
        limit: usize,
    ) -> Result<Vec<Typed<LogEntry>>, pd_client::Error> {
        let mut listed = match &self.newest {
            None => client.list(request, limit).await?,
            Some(newest) => client.list(&request.clone().with(param::SINCE, newest), MISSED_MAX).await?,
        };
        listed.items.reverse();
        Ok(listed.items)
    }

    fn print(&mut self, session: &mut Session, entry: &Typed<LogEntry>) -> anyhow::Result<()> {
        if !self.seen.add(&entry.head.id) {
            return Ok(());
        }
        let at = entry.created_at.as_str();
        if self.newest.as_deref().is_none_or(|newest| newest < at) {
            self.newest = Some(at.to_owned());
        }
        let now = session.now();
        session.out.print_item("log_entry", entry, &FOLLOW_COLUMNS, now)?;
        Ok(())
    }
}

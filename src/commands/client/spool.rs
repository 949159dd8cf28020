//! `pd spool`: manages the events that are queued on this machine.

pub mod retry;

use std::time::Duration;

use pd_base::text::count_of;
use pd_base::time::Timestamp;
use pd_client::spool::{self, Spool, SpooledEvent};
use pd_wire::tolerant;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::confirmation::Confirmation;
use crate::error::{CliError, Exit};
use crate::output::{Cell, Column, column, escape, shrinking, wide};
use crate::session::Session;

/// Manage queued events
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Option<Command>,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    List(List),
    Show(Show),
    Flush(Flush),
    Retry(retry::Retry),
    #[command(aliases = ["delete", "remove"])]
    Drop(Drop),
}

impl Args {
    /// Whether to continue in the background.
    pub fn is_detached(&self) -> bool {
        matches!(&self.command, Some(Command::Retry(retry)) if retry.is_detached())
    }
}

/// List queued and rejected events
#[derive(Debug, clap::Args)]
#[command(after_long_help = "Examples:\n  $ pd spool list\n  $ pd spool list -o json")]
struct List {}

/// Show a queued or rejected event
#[derive(Debug, clap::Args)]
#[command(after_long_help = "Examples:\n  $ pd spool show 0198c0ffee0072d3 -o json")]
struct Show {
    /// Event ID, as printed by `pd spool list -q`
    #[arg(value_name = "ID")]
    id: String,
}

/// Send queued events in order
#[derive(Debug, clap::Args)]
#[command(after_long_help = "Examples:\n  $ pd spool flush\n  $ pd spool flush --stale")]
struct Flush {
    /// Include events older than a day
    #[arg(long)]
    stale: bool,
}

/// Drop queued events
#[derive(Debug, clap::Args)]
#[command(after_long_help = "Examples:\n  $ pd spool drop --rejected\n  $ pd spool drop --all")]
#[command(group = clap::ArgGroup::new("which").required(true))]
struct Drop {
    /// Event IDs, as printed by `pd spool list -q`
    #[arg(value_name = "ID", group = "which")]
    ids: Vec<String>,
    /// Drop all rejected events
    #[arg(long, group = "which")]
    rejected: bool,
    /// Drop all events
    #[arg(long, group = "which")]
    all: bool,
    #[command(flatten)]
    confirmation: Confirmation,
}

pub async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    match args.command {
        None | Some(Command::List(_)) => list(session),
        Some(Command::Show(args)) => show(session, &args.id),
        Some(Command::Flush(args)) => flush(session, args.stale).await,
        Some(Command::Retry(_)) => retry::run(session).await,
        Some(Command::Drop(args)) => drop_events(session, args).await,
    }
}

/// The fields that describe an event or ping, whether it was sent or spooled.
#[derive(Default, Deserialize)]
pub(crate) struct EventHead {
    event_action: String,
    pub(crate) dedup_key: Option<String>,
    pub(crate) payload: PayloadHead,
}

#[derive(Default, Deserialize)]
pub(crate) struct PayloadHead {
    pub(crate) summary: String,
}

impl EventHead {
    pub(crate) fn from_event(event: &Value) -> Self {
        tolerant::read(event).unwrap_or_default()
    }
}

/// A row of `pd spool list`.
#[derive(Default, Serialize)]
struct Row {
    id: String,
    state: &'static str,
    /// Why the event was rejected or could not be read.
    reason: Option<String>,
    #[serde(flatten)]
    content: Option<Content>,
    #[serde(skip)]
    head: EventHead,
}

#[derive(Serialize)]
struct Content {
    context: Option<String>,
    urls: Vec<String>,
    spooled_at: String,
    event: Value,
}

const COLUMNS: [Column<Row>; 6] = [
    column("STATE", |row, _| Cell::new(row.state)),
    column("SPOOLED", |row, at| {
        Cell::optional(&row.content.as_ref().map(|content| at.show(&content.spooled_at)))
    }),
    column("ACTION", |row, _| Cell::new(&row.head.event_action)),
    column("DEDUP KEY", |row, _| Cell::optional(&row.head.dedup_key)),
    shrinking("WHAT", |row, _| Cell::new(describe_event(row))),
    wide("ID", |row, _| Cell::new(&row.id)),
];

/// Returns the event's summary, preceded by the rejection reason if there is one.
fn describe_event(row: &Row) -> String {
    let summary = &row.head.payload.summary;
    match &row.reason {
        Some(reason) if summary.is_empty() => reason.to_owned(),
        Some(reason) => format!("{reason} ({summary})"),
        None => summary.to_owned(),
    }
}

fn rows(spool: &Spool, now: Timestamp) -> anyhow::Result<Vec<Row>> {
    let item = |file: SpooledEvent, rejected: bool| match file.entry {
        Ok(entry) => {
            let state = match (rejected, entry.is_stale(now)) {
                (true, _) => "rejected",
                (false, true) => "stale",
                (false, false) => "waiting",
            };
            let head = EventHead::from_event(&entry.event);
            let spooled_at = entry.spooled_at.to_iso_millis();
            let content =
                Content { context: entry.context, urls: entry.urls, spooled_at, event: entry.event };
            Row { id: file.id, state, reason: entry.rejected, content: Some(content), head }
        }
        Err(reason) => Row { id: file.id, state: "unreadable", reason: Some(reason), ..Row::default() },
    };
    let waiting = spool.list()?.into_iter().map(|file| item(file, false));
    let rejected = spool.rejected()?.into_iter().map(|file| item(file, true));
    Ok(waiting.chain(rejected).collect())
}

fn show(session: &mut Session, id: &str) -> anyhow::Result<Exit> {
    let id = id.strip_prefix("event/").unwrap_or(id);
    let row =
        rows(&session.spool()?, session.now())?.into_iter().find(|row| row.id == id).ok_or_else(|| {
            CliError::not_found(
                format!("event {} not found", escape(id)),
                "run `pd spool list -q` to list event IDs",
            )
        })?;
    session.show_row("event", &row, &COLUMNS)
}

fn list(session: &mut Session) -> anyhow::Result<Exit> {
    let spool = session.spool()?;
    let now = session.now();
    let items = rows(&spool, now)?;
    session.out.list("event", &items, &COLUMNS, now)?;
    if items.is_empty() && session.out.is_text() {
        session.out.note("no queued events");
    }
    if session.out.is_text()
        && let Some(progress) = retry::describe_progress(session, &spool)
    {
        session.out.note(&progress);
    }
    Ok(Exit::Ok)
}

async fn flush(session: &mut Session, stale: bool) -> anyhow::Result<Exit> {
    let client = session.client_for_events()?;
    let spool = session.spool()?;
    let flushed = spool::flush(&spool, &client, stale, Duration::from_secs(5)).await?;
    session.report_flushed(&flushed);
    if flushed.other_servers > 0 {
        let events = count_of(flushed.other_servers, "event");
        session.out.note(&format!(
            "skipped {events} for other servers; select theirs with --context or --url, which `pd spool -o json` shows"
        ));
    }
    if flushed.busy {
        return Err(spool::Error::Busy.into());
    }
    if let Some(error) = flushed.error.or(flushed.lookup_error) {
        let context = format!("{} still queued", count_of(flushed.remaining, "event"));
        return Err(anyhow::Error::from(error).context(context));
    }
    if flushed.retried_later > 0 {
        retry::start(session);
        session.out.warn(&format!(
            "the server does not know the routing key, service or heartbeat of {}; check that it runs on the \
             right data, or run `pd spool drop --rejected`",
            count_of(flushed.retried_later, "event")
        ));
    } else if flushed.sent == 0 && flushed.rejected.is_empty() && flushed.outdated.is_empty() {
        session.out.note("nothing to send");
    }
    Ok(if flushed.rejected.is_empty() && flushed.retried_later == 0 { Exit::Ok } else { Exit::PartlyDone })
}

async fn drop_events(session: &mut Session, args: Drop) -> anyhow::Result<Exit> {
    let spool = session.spool()?;
    let rejected = spool.rejected()?.into_iter().map(|file| file.id);
    let ids: Vec<_> = match (args.all, args.rejected) {
        (true, _) => spool.waiting()?.into_iter().chain(rejected).collect(),
        (false, true) => rejected.collect(),
        (false, false) => args.ids,
    };
    let ids: Vec<&str> = ids.iter().map(|id| id.strip_prefix("event/").unwrap_or(id)).collect();
    // Validate the IDs, because they become part of a file path.
    if let Some(id) = ids.iter().find(|id| !id.chars().all(|c| c.is_ascii_alphanumeric() || c == '-')) {
        anyhow::bail!(CliError::usage(
            format!("invalid event ID `{id}`"),
            "run `pd spool list -q` to list event IDs"
        ));
    }
    if !ids.is_empty() {
        args.confirmation.ask(session, &format!("drop {}", count_of(ids.len(), "event")))?;
    }
    // Take the lock so that no other process can send these events while they are being dropped.
    let lock = session.lock_spool(&spool).await?;
    if lock.is_none() {
        return Err(spool::Error::Busy.into());
    }
    let mut dropped = 0;
    for id in &ids {
        dropped += usize::from(spool.remove(id)?);
    }
    session.out.note(&format!("dropped {}", count_of(dropped, "event")));
    if dropped == 0 && !ids.is_empty() {
        anyhow::bail!(CliError::not_found(
            "no matching event in the spool",
            "run `pd spool list` to list queued events"
        ));
    }
    Ok(Exit::Ok)
}

//! `pd audit`: shows configuration changes.

mod changed;

use pd_client::{Request, Typed};
use pd_wire::rest::audit::{Field, Record, Records};

use crate::error::Exit;
use crate::incidents::view::names;
use crate::output::{Cell, Column, TimeFormat, column, shrinking};
use crate::session::Session;
use crate::time_args::{Direction, ZoneArgs};

const EXAMPLES: &str = "\
Examples:
  $ pd audit
  $ pd audit --kind schedules --since 2026-12-01
  $ pd audit --action delete -o json";

/// Show configuration changes
///
/// Shows who changed what, with the values before and after, newest first. The log holds the last 5,000 changes of at
/// most 400 days. Secrets and contact data are left out, but not that they changed. Only owners and admins may read it.
/// On a terminal each changed field has its own line, cut to the terminal's width; elsewhere each change is one
/// complete line.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub(crate) struct Args {
    /// Maximum number of changes
    #[arg(long, value_name = "COUNT", default_value_t = 50, value_parser = clap::value_parser!(u32).range(1..=5_000))]
    limit: u32,
    /// Only changes of this kind: users, schedules, escalation_policies, services, event_rules, …
    #[arg(long = "kind", value_name = "KIND")]
    kinds: Vec<String>,
    /// Only create, update or delete
    #[arg(long = "action", value_name = "ACTION")]
    actions: Vec<String>,
    /// Only changes from this time on: `monday 9:00`, or how long ago (7d)
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    since: Option<String>,
    /// Only changes before this time
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    until: Option<String>,
    #[command(flatten)]
    clock: ZoneArgs,
}

const COLUMNS: [Column<Record>; 5] = [
    column("WHEN", |it, at| Cell::new(at.show(&it.execution_time))),
    column("WHO", |it, _| Cell::new(names(it.actors.first()))),
    column("ACTION", |it, _| Cell::new(&it.action)),
    column("WHAT", |it, _| Cell::new(what(it))),
    shrinking("FIELDS", |it, _| Cell::new(fields(it))),
];

fn what(record: &Record) -> String {
    let kind = record.root_resource.kind.as_str();
    let kind = kind.strip_suffix("_reference").unwrap_or(kind).replace('_', " ");
    format!("{kind} {}", record.root_resource.name())
}

/// Old and new values of an update. Of a created or deleted object, all fields would be too much.
fn fields(record: &Record) -> String {
    if record.action != "update" {
        return String::new();
    }
    let field = |field: &Field| {
        let [before, after] = [&field.before_value, &field.value].map(|it| it.as_deref().unwrap_or("none"));
        format!("{}: {before} -> {after}", field.name)
    };
    record.details.fields.iter().map(field).collect::<Vec<_>>().join("; ")
}

pub(crate) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let now = session.now();
    let clock = args.clock.clock(now)?;
    let mut request = Request::get("/audit/records");
    for kind in args.kinds {
        request = request.with("root_resource_types[]", kind);
    }
    for action in args.actions {
        request = request.with("actions[]", action);
    }
    for (name, typed) in [("since", args.since), ("until", args.until)] {
        if let Some(typed) = typed {
            request = request.with(name, clock.parse(&typed, Direction::Back)?.to_iso());
        }
    }
    let client = session.client().await?;
    let limit = usize::try_from(args.limit).unwrap_or(usize::MAX);
    let mut records: Vec<Typed<Record>> = Vec::new();
    let mut cursor = String::new();
    while records.len() < limit {
        let page = (limit - records.len()).min(1_000);
        let request = request.clone().with("limit", page.to_string()).with("cursor", &cursor);
        let page = client.send(&request).await?.read::<Records>()?;
        records.extend(page.embedded()?);
        match &page.next_cursor {
            Some(next) => next.clone_into(&mut cursor),
            None => break,
        }
    }
    let moment = session.out.time_format(now);
    if !moment.relative || records.is_empty() || !session.out.is_unchanged() {
        return session.list("change", &records, &COLUMNS, "no changes");
    }
    let width = session.out.width();
    let told: String = records.iter().map(|record| describe(record, &moment, width)).collect();
    session.out.text(&told)?;
    Ok(Exit::Ok)
}

/// Time, user and object, and below them the changed fields.
fn describe(record: &Record, moment: &TimeFormat, width: usize) -> String {
    const INDENT: &str = "    ";
    let head = COLUMNS[..4].iter().map(|column| (column.cell)(record, moment).to_string());
    let mut told = head.collect::<Vec<_>>().join("  ") + "\n";
    for line in changed::lines(record, width.saturating_sub(INDENT.len())) {
        told += &format!("{INDENT}{line}\n");
    }
    told
}

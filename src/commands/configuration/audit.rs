//! `pd audit`: shows configuration changes.

mod field_diff;

use pd_client::Typed;
use pd_wire::rest::audit::{Field, Record, Records};
use pd_wire::{endpoints, param};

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

/// Show the audit log of configuration changes
///
/// Shows who changed what, with old and new values, newest first. The log keeps each user's latest changes for up to 400
/// days. Changes to secrets and contact details are recorded without their values. Only owners and admins can read the
/// log.
///
/// On a terminal, each changed field is shown on its own line, truncated to fit. Otherwise, each change is printed in
/// full on one line.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub struct Args {
    /// Maximum number of changes to show
    #[arg(long, value_name = "COUNT", default_value_t = 50, value_parser = clap::value_parser!(u32).range(1..=5_000))]
    limit: u32,
    /// Filter by object type: users, schedules, escalation_policies, services, event_rules, …
    #[arg(long = "kind", value_name = "KIND")]
    kinds: Vec<String>,
    /// Filter by action: create, update or delete
    #[arg(long = "action", value_name = "ACTION")]
    actions: Vec<String>,
    /// Show changes since this time, such as `monday 9:00` or 7d
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    since: Option<String>,
    /// Show changes before this time
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    until: Option<String>,
    #[command(flatten)]
    clock: ZoneArgs,
}

const COLUMNS: [Column<Record>; 5] = [
    column("WHEN", |it, at| Cell::new(at.show(&it.execution_time))),
    column("WHO", |it, _| Cell::new(names(it.actors.first()))),
    column("ACTION", |it, _| Cell::new(&it.action)),
    column("WHAT", |it, at| Cell::new(describe_object(it, at))),
    shrinking("FIELDS", |it, at| {
        Cell::new(if at.local { field_diff::lines(it, usize::MAX).join("; ") } else { fields(it) })
    }),
];

fn describe_object(record: &Record, moment: &TimeFormat) -> String {
    let kind = record.root_resource.kind.as_str();
    let kind = kind.strip_suffix("_reference").unwrap_or(kind).replace('_', " ");
    match record.root_resource.name() {
        // A session's label, such as `a browser`, would read as part of the sentence.
        label if moment.local && kind == "token" && label.contains(' ') => format!("{kind} \"{label}\""),
        name => format!("{kind} {name}"),
    }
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

pub async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let now = session.now();
    let clock = args.clock.clock(now)?;
    let mut request = endpoints::LIST_AUDIT_RECORDS.call();
    for kind in args.kinds {
        request = request.with(param::RESOURCE_TYPES, kind);
    }
    for action in args.actions {
        request = request.with(param::ACTIONS, action);
    }
    for (name, typed) in [(param::SINCE, args.since), (param::UNTIL, args.until)] {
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
        let request = request.clone().with(param::LIMIT, page).with(param::CURSOR, &cursor);
        let page = client.call(&request).await?.read::<Records>()?;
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
    for line in field_diff::lines(record, width.saturating_sub(INDENT.len())) {
        told += &format!("{INDENT}{line}\n");
    }
    told
}

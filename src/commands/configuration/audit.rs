//! `pd audit`: shows configuration changes.

mod field_diff;
mod object_names;

use std::rc::Rc;

use pd_client::Typed;
use pd_wire::rest::audit::{Field, Record, Records};
use pd_wire::{endpoints, param};
use serde::{Serialize, Serializer};

use self::object_names::ObjectNames;
use crate::error::Exit;
use crate::incidents::view::names;
use crate::output::{Cell, Column, TimeFormat, column, shrinking};
use crate::session::Session;
use crate::team_scope::{find_team, require_support};
use crate::time_args::{Direction, ZoneArgs};

const EXAMPLES: &str = "\
Examples:
  $ pd audit
  $ pd audit --team payments
  $ pd audit --kind schedules --since 2026-12-01
  $ pd audit --action delete -o json";

/// Show the audit log of configuration changes
///
/// Shows who changed what, with old and new values, newest first. The log keeps each user's latest changes for up to 400
/// days. Changes to secrets and contact details are recorded without their values. Owners and admins can read the
/// whole log, and a team's members can read its part.
///
/// On a terminal, each changed field is shown on its own line, truncated to fit. Otherwise, each change is printed in
/// full on one line.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub struct Args {
    /// Maximum number of changes to show
    #[arg(long, value_name = "COUNT", default_value_t = 50, value_parser = clap::value_parser!(u32).range(1..=5_000))]
    limit: u32,
    /// Show only the changes that affect this team
    #[arg(long, value_name = "TEAM")]
    team: Option<String>,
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

/// An audit record, with the names of the objects that it refers to.
struct Change {
    record: Typed<Record>,
    names: Rc<ObjectNames>,
}

// Machine-readable formats print only the record.
impl Serialize for Change {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.record.serialize(serializer)
    }
}

const COLUMNS: [Column<Change>; 5] = [
    column("WHEN", |change, at| Cell::new(at.show(&change.record.execution_time))),
    column("WHO", |change, _| Cell::new(names(change.record.actors.first()))),
    column("ACTION", |change, _| Cell::new(&change.record.action)),
    column("WHAT", |change, at| Cell::new(describe_object(&change.record, at))),
    shrinking("FIELDS", |Change { record, names }, at| {
        Cell::new(if at.local {
            field_diff::lines(record, names, usize::MAX).join("; ")
        } else {
            fields(record)
        })
    }),
];

fn describe_object(record: &Record, time_format: &TimeFormat) -> String {
    let kind = record.root_resource.kind.as_str();
    let kind = kind.strip_suffix("_reference").unwrap_or(kind).replace('_', " ");
    match record.root_resource.name() {
        // Quote a session label such as `a browser`, which would otherwise read as part of the sentence.
        label if time_format.local && kind == "token" && label.contains(' ') => format!("{kind} \"{label}\""),
        name => format!("{kind} {name}"),
    }
}

/// Formats the old and new values of an update. Creations and deletions show no fields, since listing them all
/// would be too noisy.
fn fields(record: &Record) -> String {
    if record.action != "update" {
        return String::new();
    }
    let field = |field: &Field| {
        let [before, after] =
            [&field.before_value, &field.value].map(|value| value.as_deref().unwrap_or("none"));
        format!("{}: {before} -> {after}", field.name)
    };
    record.details.fields.iter().map(field).collect::<Vec<_>>().join("; ")
}

pub async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let now = session.now();
    let clock = args.clock.clock(now)?;
    let time = |input: Option<String>| input.map(|input| clock.parse(&input, Direction::Back)).transpose();
    let since = time(args.since)?;
    let until = time(args.until)?;
    // Earlier releases accepted a reversed range here, so it is only a warning.
    if let Err(error) = crate::time_args::check_order(since, until) {
        session.out.warn(&error.to_string());
    }
    let client = session.client().await?;
    if args.team.is_some() && !client.target().is_pagerduty() {
        require_support(&client, "limit this command to a team", "omit --team").await?;
    }
    let mut request = match &args.team {
        Some(name) => endpoints::LIST_TEAM_AUDIT_RECORDS.call_at(&find_team(&client, name).await?.id),
        None => endpoints::LIST_AUDIT_RECORDS.call(),
    };
    for kind in args.kinds {
        request = request.with(param::RESOURCE_TYPES, kind);
    }
    for action in args.actions {
        request = request.with(param::ACTIONS, action);
    }
    for (name, bound) in [(param::SINCE, since), (param::UNTIL, until)] {
        if let Some(bound) = bound {
            request = request.with(name, bound.to_iso());
        }
    }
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
    let names =
        if session.out.is_text() { object_names::fetch(&client, &records).await } else { ObjectNames::new() };
    let names = Rc::new(names);
    let changes: Vec<_> =
        records.into_iter().map(|record| Change { record, names: Rc::clone(&names) }).collect();
    let time_format = session.out.time_format(now);
    if !time_format.relative || changes.is_empty() || !session.out.is_unchanged() {
        return session.list("change", &changes, &COLUMNS, "no changes");
    }
    let width = session.out.width();
    let text: String = changes.iter().map(|change| describe(change, &time_format, width)).collect();
    session.out.text(&text)?;
    Ok(Exit::Ok)
}

/// Formats a record as a header line with the time, user, action and object, followed by the changed fields.
fn describe(change: &Change, time_format: &TimeFormat, width: usize) -> String {
    const INDENT: &str = "    ";
    let head = COLUMNS[..4].iter().map(|column| (column.cell)(change, time_format).to_string());
    let mut text = head.collect::<Vec<_>>().join("  ") + "\n";
    for line in field_diff::lines(&change.record, &change.names, width.saturating_sub(INDENT.len())) {
        text += &format!("{INDENT}{line}\n");
    }
    text
}

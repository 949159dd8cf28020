//! `pd schedule`: lists schedules, and shows one as a chart.

pub mod create;
mod export;
mod layer;

use std::time::Duration;

use jiff::tz::TimeZone;
use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use pd_client::names::shorten;
use pd_tui::model::oncall_data::Shift;
use pd_tui::model::read::Reference;
use pd_wire::rest::schedule::{AbsentLayer, Entry, Gap, Schedule, Subschedule};
use pd_wire::{endpoints, param};

use super::gantt::{Frame, Row, draw};
use crate::edit;
use crate::error::Exit;
use crate::incidents::view::names;
use crate::lookup;
use crate::object::{Deletion, Object, TeamList, takes};
use crate::output::{Cell, Column, TimeFormat, Tone, column, escape, shrinking};
use crate::references::UsedBy;
use crate::session::Session;
use crate::time_args::{self, Direction, WallClock};

const GAPS_MAX: usize = 10;

/// Manage schedules
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

const LIST_EXAMPLES: &str = "\
Examples:
  $ pd schedule list
  $ pd schedule list data -o json";

const SHOW_EXAMPLES: &str = "\
Examples:
  The next two weeks:
  $ pd schedule show primary

  One month starting at Christmas, in local time:
  $ pd schedule show primary --since '24 dec' --days 31 --zone local

  All shifts, as JSON:
  $ pd schedule show primary -o json";

/// Show a schedule as a chart
///
/// The rows show the overrides, each layer and the final schedule. Overrides take precedence over layers, and higher
/// layers over lower ones. `·` means no one is on call in that layer; `!nobody!` in the final row marks a gap in
/// coverage. Shifts are cut off at the start and end of the period.
#[derive(Debug, clap::Args)]
#[command(after_long_help = SHOW_EXAMPLES)]
struct Show {
    /// Name or ID
    #[arg(value_name = "SCHEDULE")]
    schedule: String,
    /// Start time: `monday`, `2026-12-24`, or a duration ago such as 7d [default: start of today]
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    since: Option<String>,
    /// Number of days
    #[arg(long, value_name = "DAYS", default_value_t = 14, value_parser = clap::value_parser!(u16).range(1..=366))]
    days: u16,
    /// Time zone: `schedule`, `local`, or a name such as Europe/Berlin
    #[arg(long, value_name = "ZONE", default_value = "schedule")]
    zone: String,
    /// Chart width in columns; also draws the chart when output is piped [default: terminal width]
    #[arg(long, value_name = "COLUMNS", value_parser = clap::value_parser!(u16).range(40..=1000))]
    width: Option<u16>,
}

const DELETE_EXAMPLES: &str = "\
Examples:
  In a terminal, pd asks you to confirm by typing the name:
  $ pd schedule delete old

  $ pd schedule delete old --confirm old";

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// List schedules
    #[command(after_long_help = LIST_EXAMPLES)]
    List(TeamList),
    Show(Show),
    Export(export::Export),
    Create(create::Create),
    /// Add, update or remove layers
    #[command(subcommand)]
    Layer(create::LayerCommand),
    #[command(flatten)]
    Change(Box<edit::Command<edit::on_call::Schedule>>),
    /// Delete a schedule that is not used by any escalation policy
    #[command(after_long_help = DELETE_EXAMPLES, mut_arg("name", takes(Kind::Schedule)))]
    Delete(Deletion),
}

const COLUMNS: [Column<Schedule>; 4] = [
    shrinking("NAME", |schedule, _| Cell::new(&schedule.name)),
    column("ZONE", |schedule, _| Cell::new(&schedule.time_zone)),
    shrinking("USERS", |schedule, _| Cell::new(names(&schedule.users))),
    column("ID", |schedule, _| Cell::new(&schedule.head.id)),
];

const SCHEDULES: Object<Schedule> =
    Object { used_by: Some(UsedBy::Policies), ..Object::new(Kind::Schedule, &COLUMNS) };

pub async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    match args.command {
        Command::Change(command) => command.run(session).await,
        Command::List(args) => SCHEDULES.list_by_team(session, args).await,
        Command::Show(args) => show(session, args).await,
        Command::Export(args) => export::run(session, args).await,
        Command::Create(args) => create::create(session, args).await,
        Command::Layer(args) => create::layer(session, args).await,
        Command::Delete(args) => SCHEDULES.delete(session, &args).await,
    }
}

async fn show(session: &mut Session, args: Show) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let now = session.now();
    let found = lookup::find_as::<Schedule>(&client, Kind::Schedule, &args.schedule).await?;
    let clock = WallClock::new(Some(&args.zone), Some(&found.time_zone), now)?;
    let from = clock.parse(args.since.as_deref().unwrap_or("today"), Direction::Near)?;
    let zone = clock.zone;
    let until = from.plus(Duration::from_secs(u64::from(args.days) * 86_400));
    let request = endpoints::GET_SCHEDULE
        .call_at(&found.head.id)
        .with(param::SINCE, from.to_iso())
        .with(param::UNTIL, until.to_iso())
        .with(param::TIME_ZONE, "UTC");
    let response = client.one::<Schedule>(&request).await?;
    let mut schedule = Schedule::clone(&response);
    let schedule_start =
        if args.since.is_none() { skip_time_before_start(&mut schedule, now, until) } else { None };
    let from = schedule_start.unwrap_or(from);
    let width = args.width.map_or_else(|| session.out.width(), usize::from);
    let chart = |times: &TimeFormat| {
        let frame = Frame { from, until, now, zone, width };
        if times.relative || args.width.is_some() {
            describe(&schedule, &frame)
        } else {
            shift_lines(&schedule, times)
        }
    };
    SCHEDULES.print(session, &response, chart)
}

/// If the schedule started earlier today, excludes the time before its start, which would otherwise count as a
/// coverage gap. Returns the schedule's start time, or `None` if nothing was excluded.
fn skip_time_before_start(schedule: &mut Schedule, now: Timestamp, until: Timestamp) -> Option<Timestamp> {
    let layers = schedule.schedule_layers.iter().flatten().map(|layer| &layer.start);
    let overrides = entries(schedule.overrides_subschedule.as_ref()).iter().map(|entry| &entry.start);
    let schedule_start = layers
        .chain(overrides)
        .filter_map(|start| Timestamp::parse(start))
        .min()
        .filter(|start| *start <= now)?;
    let final_schedule = schedule.final_schedule.as_mut()?;
    let first_gap = final_schedule
        .gaps
        .first_mut()
        .filter(|gap| Timestamp::parse(&gap.start).is_some_and(|start| start < schedule_start))?;
    first_gap.start = schedule_start.to_iso();
    let length = |gap: &Gap| Some(Timestamp::parse(&gap.end)?.since(Timestamp::parse(&gap.start)?));
    final_schedule.gaps.retain(|gap| length(gap).is_none_or(|length| !length.is_zero()));
    let uncovered: Duration = final_schedule.gaps.iter().filter_map(length).sum();
    // Round down, so that a schedule with a short gap never shows 100% coverage.
    let permille = ((1.0 - uncovered.div_duration_f64(until.since(schedule_start))) * 1000.0).floor();
    final_schedule.rendered_coverage_percentage = Some(permille / 10.0);
    Some(schedule_start)
}

/// Returns the chart rows, from highest to lowest precedence, followed by the final schedule.
fn rows(schedule: &Schedule) -> Vec<Row> {
    let row = |label: &str, entries: &[Entry], is_final: bool| Row {
        label: label.to_owned(),
        shifts: entries.iter().filter_map(shift).collect(),
        is_final,
    };
    let overrides = row("Overrides", entries(schedule.overrides_subschedule.as_ref()), false);
    let layers = schedule.schedule_layers.iter().flatten();
    let layers = layers.map(|layer| row(&layer.name, &layer.rendered_schedule_entries, false));
    let final_row = row("Final", entries(schedule.final_schedule.as_ref()), true);
    std::iter::once(overrides).chain(layers).chain([final_row]).collect()
}

fn entries(part: Option<&Subschedule>) -> &[Entry] {
    part.map_or(&[], |part| &part.rendered_schedule_entries)
}

fn shift(entry: &Entry) -> Option<Shift> {
    let start = Timestamp::parse(&entry.start)?;
    let end = entry.end.as_deref().and_then(Timestamp::parse).unwrap_or(Timestamp::MAX);
    let user = Reference { id: escape(&entry.user.id), name: escape(entry.user.name()) };
    Some(Shift { start, end, user })
}

fn describe(schedule: &Schedule, frame: &Frame) -> String {
    let bold = anstyle::Style::new().bold();
    let zone = frame.zone.iana_name().unwrap_or("local time");
    let final_schedule = schedule.final_schedule.as_ref();
    let covered =
        final_schedule.and_then(|subschedule| subschedule.rendered_coverage_percentage).unwrap_or_default();
    let mut out =
        format!("{bold}{}{bold:#}, {covered}% covered, times in {zone}\n\n", escape(&schedule.name));
    out += &draw(&rows(schedule), frame);
    out += "\n";
    if let Some(current) = describe_current(schedule, frame) {
        out += &current;
    }
    let at = |iso: &str| format_time(iso, &frame.zone);
    let gaps = final_schedule.iter().flat_map(|subschedule| &subschedule.gaps);
    let gaps = gaps.map(|gap| {
        format!("{} from {} to {}", Tone::Bad.paint("nobody on call"), at(&gap.start), at(&gap.end))
    });
    let absent = final_schedule
        .iter()
        .flat_map(|subschedule| &subschedule.absent_layers)
        .map(|layer| describe_absence(layer, at));
    let gaps = shorten(gaps, GAPS_MAX, "more gaps");
    for line in gaps.into_iter().chain(shorten(absent, GAPS_MAX, "more periods")) {
        out += &format!("{line}\n");
    }
    out
}

/// Describes a period in which all users of a layer are absent, and who covers for them.
pub(crate) fn describe_absence(layer: &AbsentLayer, show_time: impl Fn(&str) -> String) -> String {
    let schedule_name = names(&layer.schedule);
    let of_schedule =
        if schedule_name.is_empty() { String::new() } else { format!(" of {}", escape(&schedule_name)) };
    let start = show_time(&layer.start);
    let end = show_time(&layer.end);
    let who = escape(layer.stands_in.name());
    let coverage = if layer.although_absent {
        format!("{who} stays in the schedule, but is paged only if nobody else in the policy can be")
    } else {
        format!("{who} covers")
    };
    let everybody = Tone::Warning.paint("everyone is on time off");
    format!("{everybody} in {}{of_schedule} from {start} to {end}: {coverage}", escape(&layer.layer))
}

fn format_time(iso: &str, zone: &TimeZone) -> String {
    Timestamp::parse(iso).map_or_else(|| escape(iso), |at| time_args::short_time(at, zone))
}

/// Describes who is on call now and who is next.
fn describe_current(schedule: &Schedule, frame: &Frame) -> Option<String> {
    let shifts: Vec<Shift> = entries(schedule.final_schedule.as_ref()).iter().filter_map(shift).collect();
    let index = shifts.iter().position(|shift| shift.start <= frame.now && frame.now < shift.end)?;
    let current = &shifts[index];
    let until = if current.end >= frame.until {
        String::new()
    } else {
        format!(" until {}", time_args::short_time(current.end, &frame.zone))
    };
    let then = shifts.get(index + 1).filter(|next| next.start == current.end);
    let then = then.map(|next| format!(", then {}", next.user.name)).unwrap_or_default();
    Some(format!("on call now: {}{until}{then}\n", current.user.name))
}

/// Formats one tab-separated line per shift, with the row name, start, end and user.
fn shift_lines(schedule: &Schedule, times: &TimeFormat) -> String {
    let mut out = String::new();
    let mut add_lines = |name: &str, entries: &[Entry]| {
        for entry in entries {
            let start = times.show(&entry.start);
            let end = times.show(entry.end.as_deref().unwrap_or_default());
            let who = escape(entry.user.name());
            out += &format!("{}\t{start}\t{end}\t{who}\n", escape(name));
        }
    };
    add_lines("overrides", entries(schedule.overrides_subschedule.as_ref()));
    for layer in schedule.schedule_layers.iter().flatten() {
        add_lines(&format!("layer {}", layer.name), &layer.rendered_schedule_entries);
    }
    add_lines("final", entries(schedule.final_schedule.as_ref()));
    for gap in schedule.final_schedule.iter().flat_map(|subschedule| &subschedule.gaps) {
        let start = times.show(&gap.start);
        let end = times.show(&gap.end);
        out += &format!("final\t{start}\t{end}\t\n");
    }
    out
}

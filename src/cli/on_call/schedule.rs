//! `pd schedule`: lists schedules, and shows one as a chart.

pub(crate) mod create;

use std::time::Duration;

use jiff::tz::TimeZone;
use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use pd_client::Request;
use pd_client::names::shorten;
use pd_tui::model::oncall_data::Shift;
use pd_tui::model::read::Reference;
use serde_json::Value;

use super::gantt::{Frame, Row, draw};
use crate::error::Exit;
use crate::loose::{field, items, names, text};
use crate::object::{Deletion, NamePart, Object, takes};
use crate::output::{Cell, Column, TimeFormat, Tone, column, escape, shrinking};
use crate::references::UsedBy;
use crate::session::Session;
use crate::time_args::{self, Direction, WallClock};

const GAPS_MAX: usize = 10;

/// Manage schedules
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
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

  A month from Christmas, in local time:
  $ pd schedule show primary --since 2026-12-24 --days 31 --zone local

  Every shift, for a program:
  $ pd schedule show primary -o json";

/// Show a schedule as a chart
///
/// Its rows are the overrides, the layers and the final schedule. An override wins over layers, and a layer over those
/// below it. `·` means that a layer has nobody on call, `!nobody!` in the final row that the whole schedule has nobody.
#[derive(Debug, clap::Args)]
#[command(after_long_help = SHOW_EXAMPLES)]
struct Show {
    /// Name or id
    #[arg(value_name = "SCHEDULE")]
    schedule: String,
    /// Start: `monday`, `2026-12-24`, or how long ago (7d) [default: the beginning of today]
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    since: Option<String>,
    /// Number of days
    #[arg(long, value_name = "DAYS", default_value_t = 14, value_parser = clap::value_parser!(u16).range(1..=366))]
    days: u16,
    /// Time zone: `schedule`, `local`, or a name such as Europe/Berlin
    #[arg(long, value_name = "ZONE", default_value = "schedule")]
    zone: String,
    /// Chart width in columns, also in pipes [default: the terminal's width]
    #[arg(long, value_name = "COLUMNS", value_parser = clap::value_parser!(u16).range(40..=1000))]
    width: Option<u16>,
}

const DELETE_EXAMPLES: &str = "\
Examples:
  On a terminal, pd prompts for the name:
  $ pd schedule delete old

  $ pd schedule delete old --confirm old";

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// List schedules
    #[command(after_long_help = LIST_EXAMPLES)]
    List(NamePart),
    Show(Show),
    Create(create::Create),
    /// Add and remove layers
    #[command(subcommand)]
    Layer(create::LayerCommand),
    /// Delete a schedule that no escalation policy uses
    #[command(after_long_help = DELETE_EXAMPLES, mut_arg("name", takes(Kind::Schedule)))]
    Delete(Deletion),
}

const COLUMNS: [Column; 4] = [
    shrinking("NAME", |it, _| field(it, "name")),
    column("ZONE", |it, _| field(it, "time_zone")),
    shrinking("USERS", |it, _| Cell::new(names(&it["users"]))),
    column("ID", |it, _| field(it, "id")),
];

const SCHEDULES: Object = Object { used_by: Some(UsedBy::Policies), ..Object::new(Kind::Schedule, &COLUMNS) };

pub(crate) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    match args.command {
        Command::List(args) => SCHEDULES.list(session, args).await,
        Command::Show(args) => show(session, args).await,
        Command::Create(args) => create::create(session, args).await,
        Command::Layer(args) => create::layer(session, args).await,
        Command::Delete(args) => SCHEDULES.delete(session, &args).await,
    }
}

async fn show(session: &mut Session, args: Show) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let now = session.now();
    let known = crate::loose::find(&client, Kind::Schedule, &args.schedule).await?;
    let clock = WallClock::of(Some(&args.zone), Some(text(&known["time_zone"])), now)?;
    let from = clock.parse(args.since.as_deref().unwrap_or("today"), Direction::Near)?;
    let zone = clock.zone;
    let until = from.plus(Duration::from_secs(u64::from(args.days) * 86_400));
    let request = Request::get(format!("/schedules/{}", text(&known["id"])))
        .with("since", from.to_iso())
        .with("until", until.to_iso())
        .with("time_zone", "UTC");
    let schedule = client.fetch(&request, "schedule").await?;
    let width = args.width.map_or_else(|| session.out.width(), usize::from);
    let chart = |moment: &TimeFormat| {
        let frame = Frame { from, until, now, zone, width };
        if moment.relative || args.width.is_some() {
            describe(&schedule, &frame)
        } else {
            shift_lines(&schedule, moment)
        }
    };
    SCHEDULES.print(session, &schedule, chart)
}

/// The rows from the highest to the lowest, then the final schedule.
fn rows(schedule: &Value) -> Vec<Row> {
    let row = |label: &str, part: &Value, is_final: bool| Row {
        label: label.to_owned(),
        shifts: items(&part["rendered_schedule_entries"]).filter_map(shift).collect(),
        is_final,
    };
    let overrides = row("Overrides", &schedule["overrides_subschedule"], false);
    let layers = items(&schedule["schedule_layers"]).map(|layer| row(text(&layer["name"]), layer, false));
    let last = row("Final", &schedule["final_schedule"], true);
    std::iter::once(overrides).chain(layers).chain([last]).collect()
}

fn shift(entry: &Value) -> Option<Shift> {
    let start = Timestamp::parse(text(&entry["start"]))?;
    let end = entry["end"].as_str().and_then(Timestamp::parse).unwrap_or(Timestamp::MAX);
    let user =
        Reference { id: escape(text(&entry["user"]["id"])), name: escape(text(&entry["user"]["summary"])) };
    Some(Shift { start, end, user })
}

fn describe(schedule: &Value, frame: &Frame) -> String {
    let bold = anstyle::Style::new().bold();
    let zone = frame.zone.iana_name().unwrap_or("local time");
    let covered = schedule["final_schedule"]["rendered_coverage_percentage"].as_f64().unwrap_or_default();
    let mut out = format!(
        "{bold}{}{bold:#}, {covered} % covered, times in {zone}\n\n",
        escape(text(&schedule["name"]))
    );
    out += &draw(&rows(schedule), frame);
    out += "\n";
    if let Some(now) = describe_current(schedule, frame) {
        out += &now;
    }
    let last = &schedule["final_schedule"];
    let gaps = items(&last["gaps"]).map(|gap| {
        let at = |end: &str| format_time(text(&gap[end]), &frame.zone);
        format!("{} from {} to {}", Tone::Bad.paint("nobody"), at("start"), at("end"))
    });
    let absent = items(&last["absent_layers"])
        .map(|layer| describe_absence(layer, |iso| format_time(iso, &frame.zone)));
    let gaps = shorten(gaps, GAPS_MAX, "more gaps");
    for line in gaps.into_iter().chain(shorten(absent, GAPS_MAX, "more such times")) {
        out += &format!("{line}\n");
    }
    out
}

/// Says when all users of a layer are absent, and who replaces them.
pub(crate) fn describe_absence(layer: &Value, told: impl Fn(&str) -> String) -> String {
    let of = text(&layer["schedule"]["summary"]);
    let of = if of.is_empty() { String::new() } else { format!(" of {}", escape(of)) };
    let (start, end) = (told(text(&layer["start"])), told(text(&layer["end"])));
    let who = escape(text(&layer["stands_in"]["summary"]));
    let then = if layer["although_absent"].as_bool().unwrap_or_default() {
        format!("{who} stays on call all the same, as nobody else is left")
    } else {
        format!("{who} stands in")
    };
    let everybody = Tone::Warning.paint("everybody is absent");
    format!("{everybody} in {}{of} from {start} to {end}: {then}", escape(text(&layer["layer"])))
}

fn format_time(iso: &str, zone: &TimeZone) -> String {
    Timestamp::parse(iso).map_or_else(|| escape(iso), |at| time_args::short_time(at, zone))
}

/// Who is on call now, and who is next.
fn describe_current(schedule: &Value, frame: &Frame) -> Option<String> {
    let shifts: Vec<Shift> =
        items(&schedule["final_schedule"]["rendered_schedule_entries"]).filter_map(shift).collect();
    let index = shifts.iter().position(|shift| shift.start <= frame.now && frame.now < shift.end)?;
    let now = &shifts[index];
    let until = if now.end >= frame.until {
        String::new()
    } else {
        format!(" until {}", time_args::short_time(now.end, &frame.zone))
    };
    let then = shifts.get(index + 1).filter(|next| next.start == now.end);
    let then = then.map(|next| format!(", then {}", next.user.name)).unwrap_or_default();
    Some(format!("now {}{until}{then}\n", now.user.name))
}

/// Each shift on a line: the row, start, end, who.
fn shift_lines(schedule: &Value, moment: &TimeFormat) -> String {
    let mut out = String::new();
    let mut part = |name: &str, part: &Value| {
        for entry in items(&part["rendered_schedule_entries"]) {
            let (start, end) = (moment.show(text(&entry["start"])), moment.show(text(&entry["end"])));
            let who = escape(text(&entry["user"]["summary"]));
            out += &format!("{}\t{start}\t{end}\t{who}\n", escape(name));
        }
    };
    part("overrides", &schedule["overrides_subschedule"]);
    for layer in items(&schedule["schedule_layers"]) {
        part(&format!("layer {}", text(&layer["name"])), layer);
    }
    part("final", &schedule["final_schedule"]);
    for gap in items(&schedule["final_schedule"]["gaps"]) {
        let (start, end) = (moment.show(text(&gap["start"])), moment.show(text(&gap["end"])));
        out += &format!("final\t{start}\t{end}\t\n");
    }
    out
}

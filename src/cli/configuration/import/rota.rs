//! `pd import rota`: imports shifts from a spreadsheet or a calendar.

use clap::builder::{PossibleValuesParser, TypedValueParser as _};
use pd_base::kind::Kind;
use pd_base::zone::Zone;
use pd_client::Client;
use pd_import::spreadsheet::rota::{self, Account, KnownUser, Rota};
use pd_import::spreadsheet::{DateOrder, RowLength, parse_time_of_day};
use pd_wire::rest::envelope::One;
use pd_wire::rest::reference::ReferenceInput;
use pd_wire::rest::schedule::OverrideCreate;
use pd_wire::rest::shift_import::{ScheduleShifts, ShiftImport, ShiftImportCreate};
use pd_wire::{endpoints, param};

use super::spreadsheet::{Source, confirm, print_notes};
use crate::error::{CliError, Exit};
use crate::incidents::view::count_of;
use crate::on_call::effect::{self, Consent};
use crate::output::{Tone, escape};
use crate::session::Session;
use crate::time_args::WallClock;

const EXAMPLES: &str = "\
Examples:
  Preview the shifts and their conflicts:
  $ pd import rota rota.xlsx --dry-run

  A row per week, with handoffs at 09:00:
  $ pd import rota rota.csv --schedule primary --at 09:00 --date-order dmy

  Import the column Primary into the schedule db-primary:
  $ pd import rota rota.csv --column Primary=db-primary

  Events with titles such as `On call: Ann`:
  $ pd import rota team.ics --schedule primary --match 'on call'";

/// Import shifts from a CSV, xlsx or iCalendar file
///
/// The file has a row per shift, or a row per day or week with a column per schedule. Shifts become overrides, and
/// missing schedules are created. Between the file's first and last shift, overrides that contradict it are removed.
/// Past shifts never change. The import is atomic and safe to repeat.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES)]
pub(super) struct Args {
    #[command(flatten)]
    source: Source,
    /// Schedule to import into [default: the schedules that the file names]
    #[arg(long, value_name = "NAME")]
    schedule: Option<String>,
    /// Time zone of the file's times [default: the schedule's, or your local time zone for a new schedule]
    #[arg(long, value_name = "ZONE")]
    zone: Option<String>,
    /// Handoff time for dates without a time [default: 00:00]
    #[arg(long, value_name = "TIME", value_parser = |text: &str| parse_time_of_day(text).ok_or("expected a time such as 09:00"))]
    at: Option<u32>,
    /// Order of day, month and year in dates such as 03/04/2027 [default: detected from the file]
    #[arg(long, value_name = "ORDER", value_parser = PossibleValuesParser::new(["dmy", "mdy", "ymd"]).map(date_order))]
    date_order: Option<DateOrder>,
    /// Length of a row that has no end [default: detected from the file]
    #[arg(long, value_name = "LENGTH", value_parser = PossibleValuesParser::new(["day", "week"]).map(row_length))]
    per: Option<RowLength>,
    /// Import only calendar events whose title contains this text
    #[arg(long = "match", value_name = "TEXT")]
    title_filter: Option<String>,
    #[command(flatten)]
    consent: Consent,
}

fn date_order(name: String) -> DateOrder {
    match name.as_str() {
        "dmy" => DateOrder::DayFirst,
        "mdy" => DateOrder::MonthFirst,
        _ => DateOrder::YearFirst,
    }
}

fn row_length(name: String) -> RowLength {
    if name == "day" { RowLength::Day } else { RowLength::Week }
}

pub(super) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let bytes = args.source.bytes()?;
    let client = session.client().await?;
    let now = session.now();
    let clock = WallClock::of(args.zone.as_deref(), None, now)?;
    let zone = Zone::named_or_utc(clock.zone_name()?);
    let (account, schedule) = read_account(&client, zone.clone(), args.schedule).await?;
    let options = rota::Options {
        table: args.source.table_options(),
        schedule,
        zone: args.zone.map(|_| zone),
        date_order: args.date_order,
        handoff: args.at,
        row_length: args.per,
        title_filter: args.title_filter,
    };
    let rota =
        rota::read(&bytes, &account, &options, now).map_err(|problems| args.source.rejection(&problems))?;
    print_notes(session, &rota.notes);
    if rota.ended > 0 {
        session.out.note(&format!("note: skipped {} that already ended", count_of(rota.ended, "shift")));
    }

    let request = endpoints::IMPORT_SHIFTS.send(One(to_request(&rota)));
    let plan = client.one(&request.clone().with(param::DRY_RUN, true)).await?;
    let described_plan = describe(&rota, &plan);
    if args.consent.dry.is_set() || plan.effect.unchanged {
        session.out.object(
            "shift_import",
            &plan,
            |_| format!("{described_plan}\n\n{}", summary(&plan)),
            now,
        )?;
        return Ok(Exit::Ok);
    }
    if session.out.is_text() {
        session.out.text(&format!("{described_plan}\n\n"))?;
    }
    if !args.consent.yes {
        let removed: usize = plan.schedules.iter().map(|schedule| schedule.overrides_removed).sum();
        if removed > 0 && !session.out.can_prompt() {
            let message = format!("cannot remove {} without confirmation", count_of(removed, "override"));
            return Err(CliError::usage(message, "check the plan, then add --yes").into());
        }
        confirm(session)?;
    }
    let done = client.submit(request).await?;
    // Shifts may have changed while the prompt was open.
    let text = if done.schedules == plan.schedules {
        summary(&done)
    } else {
        format!("{}\n\n{}", describe(&rota, &done), summary(&done))
    };
    session.out.object("shift_import", &done, |_| text, now)?;
    Ok(Exit::Ok)
}

/// Also returns the name of the `chosen` schedule, which may be given by its ID.
async fn read_account(
    client: &Client,
    default_zone: Zone,
    chosen: Option<String>,
) -> anyhow::Result<(Account, Option<String>)> {
    let users = client.all(&endpoints::LIST_USERS.call()).await?;
    let schedules = client.all(&endpoints::LIST_SCHEDULES.call()).await?;
    let by_id = schedules.iter().find(|schedule| Some(&schedule.head.id) == chosen.as_ref());
    let account = Account {
        users: users
            .iter()
            .map(|user| KnownUser {
                id: user.head.id.clone(),
                name: user.name.clone(),
                email: user.email.clone(),
            })
            .collect(),
        schedules: schedules
            .iter()
            .map(|schedule| (schedule.name.clone(), Zone::named_or_utc(&schedule.time_zone)))
            .collect(),
        default_zone,
    };
    Ok((account, by_id.map(|schedule| schedule.name.clone()).or(chosen)))
}

fn to_request(rota: &Rota) -> ShiftImportCreate {
    let shift = |shift: &rota::Shift| OverrideCreate {
        start: shift.start.to_iso(),
        end: shift.end.to_iso(),
        user: ReferenceInput::new(Kind::User, &shift.user.id),
    };
    let schedules = rota.schedules.iter().map(|schedule| ScheduleShifts {
        name: schedule.name.clone(),
        time_zone: schedule.zone.name().to_owned(),
        start: schedule.start.to_iso(),
        end: schedule.end.to_iso(),
        shifts: schedule.shifts.iter().map(shift).collect(),
    });
    ShiftImportCreate { schedules: schedules.collect() }
}

/// A line for each schedule, then who is on call instead of whom, and the conflicts.
fn describe(rota: &Rota, result: &ShiftImport) -> String {
    let mut lines = Vec::new();
    for (read, changed) in rota.schedules.iter().zip(&result.schedules) {
        let (sign, tone) = match (changed.created, changed.overrides_created + changed.overrides_removed) {
            (true, _) => ("+", Tone::Good),
            (false, 0) => ("=", Tone::Faint),
            (false, _) => ("~", Tone::Warning),
        };
        lines.push(format!(
            "{}: {} until {}",
            tone.paint(&format!("{sign} schedule {}", escape(&changed.name))),
            count_of(read.shifts.len(), "shift"),
            read.zone.format_with_zone(read.end),
        ));
    }
    lines.push(effect::describe(&result.effect));
    lines.join("\n")
}

fn summary(result: &ShiftImport) -> String {
    if result.effect.unchanged {
        return Tone::Good.paint("nothing to do: the schedules match the file");
    }
    let created = count_of(
        result.schedules.iter().map(|schedule| schedule.overrides_created).sum::<usize>(),
        "override",
    );
    let removed: usize = result.schedules.iter().map(|schedule| schedule.overrides_removed).sum();
    if result.effect.applied {
        Tone::Good.paint(&format!("{created} created, {removed} removed or shortened"))
    } else {
        format!("{created} to create, {removed} to remove or shorten (dry run)")
    }
}

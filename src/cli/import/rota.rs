//! `pd import rota`: imports shifts from a spreadsheet or a calendar.

use clap::builder::{PossibleValuesParser, TypedValueParser as _};
use pd_base::text::count_of;
use pd_base::zone::Zone;
use pd_client::Client;
use pd_commands::error::{CliError, Exit};
use pd_commands::on_call::effect::{self, Consent};
use pd_commands::output::{Tone, escape};
use pd_commands::session::Session;
use pd_commands::time_args::WallClock;
use pd_import::spreadsheet::rota::{self, Account, KnownUser, Rota};
use pd_import::spreadsheet::{DateOrder, EndDate, Hours, RowLength, parse_time_of_day};
use pd_wire::rest::envelope::One;
use pd_wire::rest::shift_import::ShiftImport;
use pd_wire::{endpoints, param};

use super::spreadsheet::{Source, confirm, print_notes};

/// Maximum number of characters to show from each source row in the plan.
const EXAMPLE_CHARS_MAX: usize = 120;

const EXAMPLES: &str = "\
Examples:
  Preview the shifts and their conflicts:
  $ pd import rota rota.xlsx --dry-run

  A row per week, with handoffs at 09:00:
  $ pd import rota rota.csv --schedule primary --at 09:00 --date-order dmy

  Import the column Primary into the schedule db-primary:
  $ pd import rota rota.csv --column Primary=db-primary

  A Shift column, or columns called Day and Night:
  $ pd import rota rota.csv --schedule primary --hours Day=08:00-20:00 --hours Night=20:00-08:00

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
    /// Whether a shift covers an end date that has no time [default: detected from the file]
    #[arg(long, value_name = "RULE", value_parser = PossibleValuesParser::new(["included", "excluded"]).map(end_date))]
    end_date: Option<EndDate>,
    /// Year of the first date, if dates have no year or start far from today
    #[arg(long, value_parser = clap::value_parser!(i16).range(2000..=2099))]
    year: Option<i16>,
    /// Daily hours of a named shift, or of all rows without times (repeatable)
    #[arg(long, value_name = "[SHIFT=]HOURS", value_delimiter = ',', value_parser = rota::parse_hours)]
    hours: Vec<(Option<String>, Hours)>,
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

fn end_date(name: String) -> EndDate {
    if name == "included" { EndDate::Included } else { EndDate::Excluded }
}

pub(super) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let bytes = args.source.bytes()?;
    let client = session.client().await?;
    let now = session.now();
    let clock = WallClock::new(args.zone.as_deref(), None, now)?;
    let zone = Zone::named_or_utc(clock.zone_name()?);
    let (account, schedule) = read_account(&client, zone.clone(), args.schedule).await?;
    let options = rota::Options {
        table: args.source.table_options(),
        schedule,
        zone: args.zone.map(|_| zone),
        date_order: args.date_order,
        handoff: args.at,
        row_length: args.per,
        end_date: args.end_date,
        year: args.year,
        hours: args.hours,
        title_filter: args.title_filter,
    };
    let rota =
        rota::read(&bytes, &account, &options, now).map_err(|problems| args.source.rejection(&problems))?;
    print_notes(session, &rota.notes);
    if rota.ended > 0 {
        session.out.note(&format!("note: skipped {} that already ended", count_of(rota.ended, "shift")));
    }

    let request = endpoints::IMPORT_SHIFTS.send(One(rota.to_request()));
    let plan = client.one(&request.clone().with(param::DRY_RUN, true)).await?;
    let described_plan = format!("{}\n{}", describe_examples(&rota), describe(&rota, &plan));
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
    let applied = client.submit(request).await?;
    // The result can differ from the plan, because shifts may have changed while the prompt was open.
    let text = if applied.schedules == plan.schedules {
        summary(&applied)
    } else {
        format!("{}\n\n{}", describe(&rota, &applied), summary(&applied))
    };
    session.out.object("shift_import", &applied, |_| text, now)?;
    Ok(Exit::Ok)
}

/// Fetches the account's users and schedules. Also returns the name of the `chosen` schedule, which may have been
/// specified by ID.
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

/// Shows the first few rows as written in the file, each followed by the shifts that were parsed from it.
fn describe_examples(rota: &Rota) -> String {
    let mut text = String::new();
    for example in &rota.examples {
        let written: String = example.text.chars().take(EXAMPLE_CHARS_MAX).collect();
        text += &Tone::Faint.paint(&format!("{}: {}", example.place, escape(&written)));
        text.push('\n');
        for shift in &example.shifts {
            let user = shift.user.as_ref().map_or("nobody (the layers decide)", |user| &user.name);
            let start = shift.zone.format(shift.start);
            let end = shift.zone.format_with_zone(shift.end);
            text += &format!("  {}: {} from {start} to {end}\n", escape(&shift.schedule), escape(user));
        }
        if example.more_shifts > 0 {
            text += &format!("  and {} more\n", example.more_shifts);
        }
    }
    text
}

/// Describes the import with one line per schedule, followed by the changes to who is on call and any conflicts.
fn describe(rota: &Rota, result: &ShiftImport) -> String {
    let mut lines = Vec::new();
    for (parsed, changed) in rota.schedules.iter().zip(&result.schedules) {
        let (sign, tone) = match (changed.created, changed.overrides_created + changed.overrides_removed) {
            (true, _) => ("+", Tone::Good),
            (false, 0) => ("=", Tone::Faint),
            (false, _) => ("~", Tone::Warning),
        };
        lines.push(format!(
            "{}: {} from {} to {}",
            tone.paint(&format!("{sign} schedule {}", escape(&changed.name))),
            count_of(parsed.shifts.len(), "shift"),
            parsed.zone.format(parsed.shifts.first().map_or(parsed.start, |first| first.start)),
            parsed.zone.format_with_zone(parsed.end),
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

//! `pd report`: reports on on-call load, response times per service, alert noise and SLOs.

mod holidays;
mod slo;

use std::time::Duration;

use jiff::ToSpan as _;
use jiff::civil::Date;
use pd_base::kind::Kind;
use pd_base::zone::Zone;
use pd_client::{Client, Timeouts, Typed};
use pd_wire::endpoint::Call;
use pd_wire::rest::envelope::One;
use pd_wire::rest::report::{NoiseRow, PersonRow, Rating, Report, ServiceRow, WorkingTimes};
use pd_wire::{endpoints, param};
use serde::de::DeserializeOwned;
use serde_json::Value;

use self::holidays::HolidayArgs;
use crate::arguments::YesOrNo;
use crate::error::{CliError, Exit};
use crate::lookup;
use crate::output::{Cell, Column, column, escape, shrinking};
use crate::session::{Session, find_incident};
use crate::team_scope::TeamArgs;
use crate::time_args::{self, Direction, ZoneArgs};

/// The timeouts for a report request. They are long, because the server reads every incident in the period.
const TIMEOUTS: Timeouts = Timeouts { attempt: Duration::from_secs(120), total: Duration::ZERO };

const PEOPLE_EXAMPLES: &str = "\
Examples:
  $ pd report people --month last --holidays holidays.ics -o csv
  $ pd report people --holidays-for Europe/Berlin=de.ics,America/New_York=us.ics
  $ pd report people --team payments --holiday-calendar holidays
  $ pd report people --since 2026-01-01 --schedule primary --night 20-8";

/// Report on on-call load, services, alert noise and SLOs
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    People(People),
    /// Show time to acknowledge and time to resolve for each service
    #[command(after_long_help = "Examples:\n  $ pd report services --month 2026-11")]
    Services(ReportScope),
    /// Show which alerts page most often and whether they are actionable
    ///
    /// RE-FIRED counts incidents that fired again within a day of being resolved. NO ACTION counts incidents that were
    /// resolved with no note, link, status update or additional responder. In CSV, these columns are `again` and
    /// `no step`.
    #[command(after_long_help = "Examples:\n  $ pd report noise --since 7d --service shop")]
    Noise(ReportScope),
    /// Show how well the server met its SLOs
    ///
    /// Reports the percentage of events accepted, the percentage of high-urgency first pages handed to a provider
    /// within 5 seconds of the event, total downtime, and each miss with its cause.
    #[command(visible_alias = "slo")]
    #[command(
        after_long_help = "Examples:\n  $ pd report promise\n  $ pd report promise --month last -o json"
    )]
    Promise(ReportScope),
    /// Rate whether an incident was worth being paged for
    #[command(after_long_help = "Examples:\n  $ pd report rate 12 no")]
    Rate {
        /// Incident number, ID or dedup key
        #[arg(value_name = "INCIDENT")]
        incident: String,
        /// yes or no
        #[arg(action = clap::ArgAction::Set, value_parser = YesOrNo, hide_possible_values = true)]
        worth_it: bool,
    },
}

/// Show on-call hours and pages per person and month
///
/// Each hour and page is counted once, in the person's time zone, under the first category that applies: holiday,
/// weekend, night or day.
#[derive(Debug, clap::Args)]
#[command(after_long_help = PEOPLE_EXAMPLES)]
struct People {
    #[command(flatten)]
    of: ReportScope,
    /// Only count hours in these schedules
    #[arg(long, value_name = "SCHEDULE")]
    schedule: Vec<String>,
    /// Hours that count as night
    #[arg(long, value_name = "HOURS", default_value = "22:00-06:00")]
    night: String,
    #[command(flatten)]
    holidays: HolidayArgs,
}

#[derive(Debug, clap::Args)]
struct ReportScope {
    #[command(flatten)]
    period: Period,
    /// Only count incidents for these services
    #[arg(long, value_name = "SERVICE")]
    service: Vec<String>,
    #[command(flatten)]
    teams: TeamArgs,
}

#[derive(Debug, clap::Args)]
pub(crate) struct Period {
    /// Month to report on: 2026-11, `this` or `last`
    #[arg(long, conflicts_with_all = ["since", "until"])]
    month: Option<String>,
    /// Start time: `monday`, `2026-12-01`, or a duration ago [default: 30d, or this month for people and SLO reports]
    #[arg(long, value_name = "TIME")]
    since: Option<String>,
    /// End time [default: now]
    #[arg(long, value_name = "TIME")]
    until: Option<String>,
    #[command(flatten)]
    zone: ZoneArgs,
}

const PEOPLE: [Column<PersonRow>; 11] = [
    column("MONTH", |row, _| Cell::new(&row.month)),
    shrinking("USER", |row, _| Cell::new(&row.user)),
    column("HOURS", |row, _| number_cell(row.hours)),
    column("NIGHT", |row, _| number_cell(row.night_hours)),
    column("WEEKEND", |row, _| number_cell(row.weekend_hours)),
    column("HOLIDAY", |row, _| number_cell(row.holiday_hours)),
    column("PAGES", |row, _| number_cell(row.pages)),
    column("INTERRUPTIONS", |row, _| number_cell(row.interruptions)),
    column("AT NIGHT", |row, _| number_cell(row.night_interruptions)),
    column("ON WEEKENDS", |row, _| number_cell(row.weekend_interruptions)),
    column("ON HOLIDAYS", |row, _| number_cell(row.holiday_interruptions)),
];

const SERVICES: [Column<ServiceRow>; 8] = [
    shrinking("SERVICE", |row, _| Cell::new(&row.service)),
    column("INCIDENTS", |row, _| number_cell(row.incidents)),
    column("PAGES", |row, _| number_cell(row.pages)),
    column("ACKED", |row, _| number_cell(row.acknowledged)),
    column("ACK MEDIAN", |row, _| duration_cell(row.median_seconds_to_acknowledge)),
    column("ACK P90", |row, _| duration_cell(row.p90_seconds_to_acknowledge)),
    column("RESOLVE MEDIAN", |row, _| duration_cell(row.median_seconds_to_resolve)),
    column("RESOLVE P90", |row, _| duration_cell(row.p90_seconds_to_resolve)),
];

const NOISE: [Column<NoiseRow>; 8] = [
    shrinking("ALERT", |row, _| Cell::new(&row.alert)),
    shrinking("SERVICE", |row, _| Cell::new(&row.service)),
    column("INCIDENTS", |row, _| number_cell(row.incidents)),
    column("PAGES", |row, _| number_cell(row.pages)),
    column("AGAIN", |row, _| number_cell(row.fired_again)),
    column("NO STEP", |row, _| number_cell(row.without_step)),
    column("WORTH IT", |row, _| number_cell(row.worth_it)),
    column("NOT WORTH IT", |row, _| number_cell(row.not_worth_it)),
];

/// Formats a number as JSON does, so that whole hours keep their `.0`.
pub(crate) fn number_cell(number: impl Into<Value>) -> Cell {
    Cell::new(number.into().to_string())
}

/// Formats a duration like `1:05:09`, which spreadsheets can use in calculations.
fn duration_cell(seconds: Option<u64>) -> Cell {
    Cell::optional(&seconds.map(|total| format!("{}:{:02}:{:02}", total / 3600, total / 60 % 60, total % 60)))
}

pub async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    match args.command {
        Command::Services(scope) => {
            scope.print(session, &client, endpoints::REPORT_SERVICES.call(), &SERVICES).await
        }
        Command::Promise(scope) => slo::run(session, &client, scope).await,
        Command::Noise(scope) => scope.print(session, &client, endpoints::REPORT_NOISE.call(), &NOISE).await,
        Command::People(People { mut of, schedule, night, holidays }) => {
            let night = Some(time_args::hours(&night)?);
            of.period = of.period.or_this_month();
            of.teams = of.teams.without_default_if(!schedule.is_empty());
            let shifts = of.period.add_to(session, endpoints::LIST_SHIFTS.call())?;
            let times = WorkingTimes { night, ..holidays.read(&client, &shifts).await? };
            let mut request = endpoints::REPORT_PEOPLE.send(times);
            for id in super::shifts::ids_during(&client, Kind::Schedule, &schedule, &shifts).await? {
                request = request.with(param::SCHEDULE_IDS, id);
            }
            of.print(session, &client, request, &PEOPLE).await
        }
        Command::Rate { incident, worth_it } => {
            let incident = find_incident(&client, incident).await?;
            let now = session.now();
            let rating = client
                .submit(endpoints::RATE_INCIDENT.send_to(&incident.head.id, One(Rating { worth_it })))
                .await?;
            let not = if worth_it { "" } else { "not " };
            let message = format!("#{} was {not}worth a page", incident.incident_number);
            session.out.object("rating", &rating, |_| message, now)?;
            Ok(Exit::Ok)
        }
    }
}

impl Period {
    fn or_this_month(mut self) -> Self {
        if self.since.is_none() && self.until.is_none() {
            self.month.get_or_insert_with(|| "this".to_owned());
        }
        self
    }

    fn add_to<R>(&self, session: &Session, mut request: Call<R>) -> anyhow::Result<Call<R>> {
        let clock = self.zone.clock(session.now())?;
        for (name, input) in [(param::SINCE, &self.since), (param::UNTIL, &self.until)] {
            if let Some(input) = input {
                request = request.with(name, clock.parse(input, Direction::Back)?.to_iso());
            }
        }
        if let Some(month) = &self.month {
            let zone = Zone::from(clock.zone.clone());
            let first = first_day(month, zone.civil(session.now()).date())?;
            request = request
                .with(param::SINCE, zone.instant(first.into()).to_iso())
                .with(param::UNTIL, zone.instant(first.saturating_add(1.month()).into()).to_iso());
        }
        Ok(request.with(param::TIME_ZONE, clock.zone_name()?))
    }
}

impl ReportScope {
    async fn add_filters<R>(
        &self,
        session: &mut Session,
        client: &Client,
        request: Call<R>,
    ) -> anyhow::Result<Call<R>> {
        let request = with_services(client, request, &self.service).await?;
        let scope = self.teams.without_default_if(!self.service.is_empty()).resolve(session, client).await?;
        scope.add_to(client, request).await
    }

    async fn print<Row: DeserializeOwned>(
        &self,
        session: &mut Session,
        client: &Client,
        request: Call<One<Report<Row>>>,
        columns: &[Column<Row>],
    ) -> anyhow::Result<Exit> {
        let request = self.add_filters(session, client, request).await?;
        print(session, client, request, &self.period, columns, "no data for this period").await
    }
}

pub(crate) async fn with_services<R>(
    client: &Client,
    request: Call<R>,
    names: &[String],
) -> anyhow::Result<Call<R>> {
    let ids = lookup::ids(client, Kind::Service, names).await?;
    Ok(ids.into_iter().fold(request, |request, id| request.with(param::SERVICE_IDS, id)))
}

pub(crate) async fn print<Row: DeserializeOwned>(
    session: &mut Session,
    client: &Client,
    request: Call<One<Report<Row>>>,
    period: &Period,
    columns: &[Column<Row>],
    empty_message: &str,
) -> anyhow::Result<Exit> {
    session.out.check_columns(columns)?;
    let One::<Report<Value>>(report) =
        client.with_timeouts(TIMEOUTS).call(&period.add_to(session, request)?).await?.json()?;
    let rows: Vec<Typed<Row>> = report.rows.into_iter().map(Typed::read).collect::<Result<_, _>>()?;
    session.list("row", &rows, columns, empty_message)?;
    print_notes(session, &report.notes);
    Ok(Exit::Ok)
}

fn print_notes(session: &mut Session, notes: &[String]) {
    let times = session.out.time_format(session.now());
    for note in notes {
        session.out.note(&escape(&pd_client::times::format_times(note, |at| times.date(&at.to_iso()))));
    }
}

fn first_day(month: &str, today: Date) -> Result<Date, CliError> {
    match &*month.to_lowercase() {
        "this" => Ok(today.first_of_month()),
        "last" => Ok(today.first_of_month().saturating_sub(1.month())),
        _ => Date::strptime("%Y-%m-%d", format!("{month}-01")).map_err(|_| {
            CliError::usage(
                format!("invalid month `{}`", escape(month)),
                "use a month such as 2026-11, `this` or `last`",
            )
        }),
    }
}

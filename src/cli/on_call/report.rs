//! `pd report`: what people carried, how services were answered, which alerts are noise, and the promise.

mod promise;

use std::path::Path;
use std::time::Duration;

use http::Method;
use jiff::ToSpan as _;
use jiff::civil::Date;
use pd_base::kind::Kind;
use pd_base::zone::Zone;
use pd_client::{Client, Request, Timeouts, Typed};
use pd_wire::rest::envelope::One;
use pd_wire::rest::report::{NoiseRow, PersonRow, Rating, Report, ServiceRow, WorkingTimes};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use crate::error::{CliError, Exit};
use crate::input::file_or_stdin;
use crate::lookup;
use crate::output::{Cell, Column, column, escape, shrinking};
use crate::session::{Session, find_incident};
use crate::time_args::{self, Direction, ZoneArgs};

/// The server reads every incident of that time.
const TIMEOUTS: Timeouts = Timeouts { attempt: Duration::from_secs(120), total: Duration::ZERO };

const PEOPLE_EXAMPLES: &str = "\
Examples:
  $ pd report people --month last --holidays holidays.ics -o csv
  $ pd report people --since 2026-01-01 --schedule primary --night 20-8";

/// Report on people, services, noise and the promise
#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    People(People),
    /// Show the time to acknowledge and to resolve, per service
    #[command(after_long_help = "Examples:\n  $ pd report services --month 2026-11")]
    Services(OfServices),
    /// Show which alerts page most, and whether they are worth it
    ///
    /// AGAIN: fired again within a day after it was resolved. NO STEP: resolved without a note, a link, a status update or
    /// bringing somebody in.
    #[command(after_long_help = "Examples:\n  $ pd report noise --since 7d --service shop")]
    Noise(OfServices),
    /// Show how well the server has kept its promise
    ///
    /// The share of events that it accepted, the share of urgent first pages that a provider had within 5 s of their event,
    /// the time that it was away, and each miss with its cause.
    #[command(
        after_long_help = "Examples:\n  $ pd report promise\n  $ pd report promise --month last -o json"
    )]
    Promise(Period),
    /// Say whether an incident was worth waking you
    #[command(after_long_help = "Examples:\n  $ pd report rate 12 no")]
    Rate {
        /// Incident, by number, id or dedup key
        #[arg(value_name = "INCIDENT")]
        incident: String,
        /// yes or no
        #[arg(action = clap::ArgAction::Set, value_parser = clap::builder::BoolishValueParser::new(), hide_possible_values = true)]
        worth_it: bool,
    },
}

/// Show hours on call and pages, per person and month
///
/// Each hour and page counts once, by that person's clock: as a holiday, else as a weekend, else as a night or a day.
#[derive(Debug, clap::Args)]
#[command(after_long_help = PEOPLE_EXAMPLES)]
struct People {
    #[command(flatten)]
    of: OfServices,
    /// Only the hours in these schedules
    #[arg(long, value_name = "SCHEDULE")]
    schedule: Vec<String>,
    /// Hours of the night
    #[arg(long, value_name = "HOURS", default_value = "22:00-06:00")]
    night: String,
    /// Public holidays: iCalendar files, or dates such as 2026-12-25, with commas
    #[arg(long, value_name = "FILE|DATE", value_delimiter = ',')]
    holidays: Vec<String>,
}

#[derive(Debug, clap::Args)]
struct OfServices {
    #[command(flatten)]
    period: Period,
    /// Only the incidents of these services
    #[arg(long, value_name = "SERVICE")]
    service: Vec<String>,
}

#[derive(Debug, clap::Args)]
pub(crate) struct Period {
    /// A month: 2026-11, `this` or `last`
    #[arg(long, conflicts_with_all = ["since", "until"])]
    month: Option<String>,
    /// Start: `monday`, `2026-12-01`, or how long ago [default: 30d; for people and the promise this month]
    #[arg(long, value_name = "TIME")]
    since: Option<String>,
    /// End [default: now]
    #[arg(long, value_name = "TIME")]
    until: Option<String>,
    #[command(flatten)]
    zone: ZoneArgs,
}

const PEOPLE: [Column<PersonRow>; 11] = [
    column("MONTH", |it, _| Cell::new(&it.month)),
    shrinking("USER", |it, _| Cell::new(&it.user)),
    column("HOURS", |it, _| figure(it.hours)),
    column("NIGHT", |it, _| figure(it.night_hours)),
    column("WEEKEND", |it, _| figure(it.weekend_hours)),
    column("HOLIDAY", |it, _| figure(it.holiday_hours)),
    column("PAGES", |it, _| figure(it.pages)),
    column("INTERRUPTIONS", |it, _| figure(it.interruptions)),
    column("AT NIGHT", |it, _| figure(it.night_interruptions)),
    column("ON WEEKENDS", |it, _| figure(it.weekend_interruptions)),
    column("ON HOLIDAYS", |it, _| figure(it.holiday_interruptions)),
];

const SERVICES: [Column<ServiceRow>; 8] = [
    shrinking("SERVICE", |it, _| Cell::new(&it.service)),
    column("INCIDENTS", |it, _| figure(it.incidents)),
    column("PAGES", |it, _| figure(it.pages)),
    column("ACKED", |it, _| figure(it.acknowledged)),
    column("ACK MEDIAN", |it, _| time(it.median_seconds_to_acknowledge)),
    column("ACK P90", |it, _| time(it.p90_seconds_to_acknowledge)),
    column("RESOLVE MEDIAN", |it, _| time(it.median_seconds_to_resolve)),
    column("RESOLVE P90", |it, _| time(it.p90_seconds_to_resolve)),
];

const NOISE: [Column<NoiseRow>; 8] = [
    shrinking("ALERT", |it, _| Cell::new(&it.alert)),
    shrinking("SERVICE", |it, _| Cell::new(&it.service)),
    column("INCIDENTS", |it, _| figure(it.incidents)),
    column("PAGES", |it, _| figure(it.pages)),
    column("AGAIN", |it, _| figure(it.fired_again)),
    column("NO STEP", |it, _| figure(it.without_step)),
    column("WORTH IT", |it, _| figure(it.worth_it)),
    column("NOT WORTH IT", |it, _| figure(it.not_worth_it)),
];

/// A number as JSON writes it: hours keep their `.0`.
pub(crate) fn figure(number: impl Into<Value>) -> Cell {
    Cell::new(number.into().to_string())
}

/// `1:05:09`, which spreadsheets can count with.
fn time(seconds: Option<u64>) -> Cell {
    Cell::optional(&seconds.map(|it| format!("{}:{:02}:{:02}", it / 3600, it / 60 % 60, it % 60)))
}

pub(crate) async fn run(session: &mut Session, args: Args) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    match args.command {
        Command::Services(of) => {
            of.print(session, &client, Request::get("/reports/services"), &SERVICES).await
        }
        Command::Promise(period) => promise::run(session, &client, period.or_this_month()).await,
        Command::Noise(of) => of.print(session, &client, Request::get("/reports/noise"), &NOISE).await,
        Command::People(People { mut of, schedule, night, holidays }) => {
            let read =
                |it: String| if it.parse::<Date>().is_ok() { Ok(it) } else { file_or_stdin(Path::new(&it)) };
            let holidays = holidays.into_iter().map(read).collect::<Result<_, _>>()?;
            let times = WorkingTimes { night: Some(time_args::hours(&night)?), holidays };
            let request = Request::command(Method::POST, "/reports/people", json!(times));
            of.period = of.period.or_this_month();
            let request = with_ids(&client, request, Kind::Schedule, &schedule).await?;
            of.print(session, &client, request, &PEOPLE).await
        }
        Command::Rate { incident, worth_it } => {
            let (incident, now) = (find_incident(&client, incident).await?, session.now());
            let path = format!("/incidents/{}/rating", incident.head.id);
            let rating = client.submit::<Rating>(Method::PUT, &path, json!(One(Rating { worth_it }))).await?;
            let not = if worth_it { "" } else { "not " };
            let said = format!("#{} was {not}worth a page", incident.incident_number);
            session.out.object("rating", &rating, |_| said, now)?;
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

    fn add_to(&self, session: &Session, mut request: Request) -> anyhow::Result<Request> {
        let clock = self.zone.clock(session.now())?;
        for (name, typed) in [("since", &self.since), ("until", &self.until)] {
            if let Some(typed) = typed {
                request = request.with(name, clock.parse(typed, Direction::Back)?.to_iso());
            }
        }
        if let Some(month) = &self.month {
            let zone = Zone::from(clock.zone.clone());
            let first = first_day(month, zone.civil(session.now()).date())?;
            request = request
                .with("since", zone.instant(first.into()).to_iso())
                .with("until", zone.instant(first.saturating_add(1.month()).into()).to_iso());
        }
        Ok(request.with("time_zone", clock.zone_name()?))
    }
}

impl OfServices {
    async fn print<Row: DeserializeOwned>(
        &self,
        session: &mut Session,
        client: &Client,
        request: Request,
        columns: &[Column<Row>],
    ) -> anyhow::Result<Exit> {
        let request = with_ids(client, request, Kind::Service, &self.service).await?;
        print(session, client, request, &self.period, columns).await
    }
}

pub(crate) async fn with_ids(
    client: &Client,
    request: Request,
    kind: Kind,
    names: &[String],
) -> anyhow::Result<Request> {
    let parameter = format!("{}_ids[]", kind.names().singular);
    Ok(lookup::ids(client, kind, names)
        .await?
        .into_iter()
        .fold(request, |request, id| request.with(&parameter, id)))
}

pub(crate) async fn print<Row: DeserializeOwned>(
    session: &mut Session,
    client: &Client,
    request: Request,
    period: &Period,
    columns: &[Column<Row>],
) -> anyhow::Result<Exit> {
    session.out.check_columns(columns)?;
    let One::<Report<Value>>(report) =
        client.with_timeouts(TIMEOUTS).send(&period.add_to(session, request)?).await?.json()?;
    let rows: Vec<Typed<Row>> = report.rows.into_iter().map(Typed::read).collect::<Result<_, _>>()?;
    session.list("row", &rows, columns, "nothing found in that time")?;
    report.notes.iter().for_each(|note| session.out.note(&escape(note)));
    Ok(Exit::Ok)
}

fn first_day(month: &str, today: Date) -> Result<Date, CliError> {
    match &*month.to_lowercase() {
        "this" => Ok(today.first_of_month()),
        "last" => Ok(today.first_of_month().saturating_sub(1.month())),
        _ => Date::strptime("%Y-%m-%d", format!("{month}-01")).map_err(|_| {
            CliError::usage(format!("`{}` is no month", escape(month)), "write 2026-11, `this` or `last`")
        }),
    }
}

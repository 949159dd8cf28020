//! `pd schedule create` and `pd schedule layer`: define rotations with command-line options.

use pd_base::kind::Kind;
use pd_base::time::parse_time_of_day;
use pd_base::zone::Zone;
use pd_client::Client;
use pd_wire::configuration::seconds::{DAY, HOUR, WEEK, length, restriction};
use pd_wire::configuration::{Configuration, Layer, Restriction, Schedule};

use crate::configuration::{apply, export};
use crate::confirmation::Confirmation;
use crate::dry_run::DryRun;
use crate::error::{CliError, Exit};
use crate::lookup;
use crate::output::escape;
use crate::services::maintenance;
use crate::session::Session;
use crate::team_scope::owners_of_new;
use crate::time_args::{self, Direction, WallClock, ZoneArgs};

const CREATE_EXAMPLES: &str = "\
Examples:
  $ pd schedule create primary --weekly ann,bob --at 'monday 09:00' --zone Europe/Berlin
  $ pd schedule create desk --working-days ann,bob,cleo --every 2 --days mon-fri --hours 9-17 --dry-run";

/// Create a schedule with one rotation
#[derive(Debug, clap::Args)]
#[command(after_long_help = CREATE_EXAMPLES)]
pub(super) struct Create {
    /// Name
    name: String,
    #[command(flatten)]
    rotation: Rotation,
    /// Owning team
    #[arg(long, value_name = "TEAM")]
    team: Vec<String>,
    #[command(flatten)]
    zone: ZoneArgs,
    #[command(flatten)]
    dry: DryRun,
}

#[derive(Debug, clap::Subcommand)]
pub(super) enum LayerCommand {
    /// Add a layer that takes precedence over the existing ones
    #[command(
        after_long_help = "Examples:\n  $ pd schedule layer add primary weekends --weekly cleo,dan --days sat,sun\n  \
                           $ pd schedule layer add sun asia --weekly eva,fen --hours 8-20 --zone Asia/Singapore"
    )]
    Add {
        #[command(flatten)]
        named: NamedLayer,
        #[command(flatten)]
        rotation: Rotation,
        /// Time zone for the layer's days, hours and handoffs [default: the schedule's time zone]
        #[arg(long, value_name = "ZONE")]
        zone: Option<String>,
    },
    Set(super::layer::Set),
    /// End a layer now
    #[command(after_long_help = "Examples:\n  $ pd schedule layer remove primary weekends --dry-run")]
    Remove {
        #[command(flatten)]
        named: NamedLayer,
        #[command(flatten)]
        confirmation: Confirmation,
    },
}

#[derive(Debug, clap::Args)]
pub(super) struct NamedLayer {
    /// Schedule name or ID
    #[arg(value_name = "SCHEDULE")]
    schedule: String,
    /// Name of the layer
    name: String,
    #[command(flatten)]
    dry: DryRun,
}

#[derive(Debug, clap::Args)]
#[command(group(clap::ArgGroup::new("turn").required(true)))]
pub(super) struct Rotation {
    /// Rotate these users weekly (comma-separated)
    #[arg(long, value_name = "USER", value_delimiter = ',', group = "turn")]
    weekly: Vec<String>,
    /// Rotate these users daily
    #[arg(long, value_name = "USER", value_delimiter = ',', group = "turn")]
    daily: Vec<String>,
    /// Rotate these users every weekday; Friday's shift includes the weekend
    #[arg(long, value_name = "USER", value_delimiter = ',', group = "turn")]
    working_days: Vec<String>,
    /// Rotate these users hourly
    #[arg(long, value_name = "USER", value_delimiter = ',', group = "turn")]
    hourly: Vec<String>,
    /// Shift length in weeks, days or hours
    #[arg(long, value_name = "NUMBER", default_value_t = 1, value_parser = clap::value_parser!(u64).range(1..=366))]
    every: u64,
    /// Handoff time; the first user's shift starts at its most recent occurrence [default: start of --days and --hours,
    /// or Monday 09:00]
    #[arg(long, value_name = "TIME")]
    at: Option<String>,
    /// Restrict the layer to these days, such as mon-fri or sat,sun
    #[arg(long, value_name = "DAYS")]
    days: Option<String>,
    /// Restrict the layer to these hours, such as 09:00-17:00
    #[arg(long, value_name = "HOURS")]
    hours: Option<String>,
}

pub(super) async fn create(session: &mut Session, args: Create) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let clock = args.zone.clock(session.now())?;
    lookup::check_new(&client, Kind::Schedule, &args.name).await?;
    let schedule = Schedule {
        name: args.name.clone(),
        description: None,
        time_zone: clock.zone_name()?.to_owned(),
        teams: owners_of_new(session, &client, &args.team).await?,
        layers: vec![args.rotation.layer(session, &client, &clock).await?],
    };
    let configuration = Configuration { schedules: Some(vec![schedule]), ..Configuration::default() };
    apply::create_object(session, &client, Kind::Schedule, &args.name, configuration, args.dry.is_set()).await
}

pub(super) async fn layer(session: &mut Session, command: LayerCommand) -> anyhow::Result<Exit> {
    let named = match &command {
        LayerCommand::Set(set) => return super::layer::set(session, set).await,
        LayerCommand::Add { named, .. } | LayerCommand::Remove { named, .. } => named,
    };
    let client = session.client().await?;
    let found = lookup::find(&client, Kind::Schedule, &named.schedule).await?;
    let schedule = export::current(&client)
        .await?
        .schedules
        .into_iter()
        .flatten()
        .find(|schedule| found.name.as_ref() == Some(&schedule.name));
    let mut schedule = schedule.ok_or_else(|| CliError::failed("the schedule no longer exists"))?;
    let name = escape(&named.name);
    let hint = "run `pd schedule show` to list the layers";
    match (&command, schedule.layers.iter().position(|layer| layer.name.eq_ignore_ascii_case(&named.name))) {
        (LayerCommand::Add { rotation, zone, .. }, None) => {
            let clock = WallClock::new(zone.as_deref(), Some(&schedule.time_zone), session.now())?;
            let time_zone = Some(clock.zone_name()?.to_owned()).filter(|name| *name != schedule.time_zone);
            let layer = rotation.layer(session, &client, &clock).await?;
            schedule.layers.push(Layer { name: named.name.clone(), time_zone, ..layer });
        }
        (LayerCommand::Remove { confirmation, .. }, Some(_)) => {
            if !named.dry.is_set() {
                confirmation.ask(session, &format!("remove layer {name} from {}", escape(&schedule.name)))?;
            }
            schedule.layers.retain(|layer| !layer.name.eq_ignore_ascii_case(&named.name))
        }
        (_, Some(_)) => {
            return Err(CliError::usage(format!("layer `{name}` already exists"), hint).into());
        }
        (_, None) => return Err(CliError::not_found(format!("layer `{name}` not found"), hint).into()),
    }
    let configuration = Configuration { schedules: Some(vec![schedule]), ..Configuration::default() };
    apply::apply_configuration(session, &client, configuration, named.dry.is_set()).await
}

/// Creates a rotation layer in which the first user's shift starts at the most recent occurrence of `handoff`.
pub fn new_layer(
    users: Vec<String>,
    shift_length: u64,
    handoff: &str,
    clock: &WallClock,
) -> anyhow::Result<Layer> {
    let rotation_start = Zone::from(clock.zone.clone()).to_iso(clock.parse(handoff, Direction::Back)?);
    Ok(Layer {
        name: "Rotation".to_owned(),
        users,
        rotation_start,
        turn: length(shift_length),
        ..Layer::default()
    })
}

impl Rotation {
    pub(super) fn is_given(&self) -> bool {
        [&self.weekly, &self.daily, &self.working_days, &self.hourly].iter().any(|users| !users.is_empty())
    }

    /// Builds the layer, with the first user on call at the clock's current time.
    pub(super) async fn layer(
        &self,
        session: &mut Session,
        client: &Client,
        clock: &WallClock,
    ) -> anyhow::Result<Layer> {
        let units = [(&self.daily, DAY), (&self.working_days, DAY), (&self.hourly, HOUR)];
        let (names, unit) =
            units.into_iter().find(|(names, _)| !names.is_empty()).unwrap_or((&self.weekly, WEEK));
        let restrictions = self.restrictions(session)?;
        let day = if unit == WEEK {
            restrictions.first().and_then(|restriction| restriction.day.as_deref()).unwrap_or("monday")
        } else {
            ""
        };
        let default_handoff =
            format!("{day} {}", restrictions.first().map_or("09:00", |restriction| &restriction.start));
        let users = lookup::file_names(client, Kind::User, names).await?;
        let layer =
            new_layer(users, unit * self.every, self.at.as_deref().unwrap_or(default_handoff.trim()), clock)?;
        Ok(Layer { restrictions, working_days: !self.working_days.is_empty(), ..layer })
    }

    fn restrictions(&self, session: &mut Session) -> anyhow::Result<Vec<Restriction>> {
        let [start, end] = time_args::hours(self.hours.as_deref().unwrap_or("0-24"))?
            .map(|time| u64::from(parse_time_of_day(&time).unwrap_or_default()));
        // A shift that runs from one morning into the next is usually a 12-hour time, as in `9-5`.
        if (HOUR..start).contains(&end) && start <= 12 * HOUR {
            session.out.warn(&format!(
                "--hours uses the 24-hour clock, so each shift ends the next morning; for {} p.m., write {}",
                end / HOUR,
                end / HOUR % 12 + 12
            ));
        }
        let restriction_for = |day| restriction(day, start, (end + DAY - start - 1) % DAY + 1);
        let Some(days) = &self.days else {
            return Ok(self.hours.iter().map(|_| restriction_for(None)).collect());
        };
        let day = |name: &str| {
            maintenance::parse_weekday(name.trim())
                .map(u64::from)
                .map_err(|hint| CliError::usage(format!("invalid weekday `{}`", escape(name)), hint))
        };
        let mut restrictions = Vec::new();
        for part in days.split(',') {
            let (first, last) = part.split_once(['-', '–']).unwrap_or((part, part));
            let first = day(first)?;
            let last = day(last)?;
            restrictions.extend((0..=(last + 7 - first) % 7).map(|n| restriction_for(Some(first - 1 + n))));
        }
        Ok(restrictions)
    }
}

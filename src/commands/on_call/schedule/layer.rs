//! `pd schedule layer set`: changes a layer's users or replaces its rotation.

use std::collections::BTreeSet;
use std::time::Duration;

use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use pd_client::Client;
use pd_wire::configuration::{Layer, Schedule};
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::rest::reference::ReferenceInput;
use pd_wire::rest::shifts::RotationUpdate;

use super::create::Rotation;
use crate::dry_run::DryRun;
use crate::edit::Found;
use crate::error::{CliError, Exit};
use crate::lookup;
use crate::on_call::effect::Consent;
use crate::output::escape;
use crate::session::Session;
use crate::time_args::{WallClock, ZoneChoice};

const EXAMPLES: &str = "\
Examples:
  Add Hana at the end of the rotation and remove Bob, without changing who is on call now:
  $ pd schedule layer set primary --add hana --remove bob

  Remove Bob from February on:
  $ pd schedule layer set primary --remove bob --from 'feb 1'

  Switch to a daily rotation on Monday, starting with Ann:
  $ pd schedule layer set primary --daily ann,bob,cleo --from 'monday 9:00' --dry-run";

/// Change a layer's users or rotation
///
/// Past shifts are not changed, and everyone whose shifts change is notified. A new rotation replaces the old one,
/// including its day and hour restrictions.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES, mut_group("turn", |turn| turn.required(false)))]
#[command(group(clap::ArgGroup::new("users").multiple(true).conflicts_with("turn")))]
#[command(group(clap::ArgGroup::new("rhythm").multiple(true).args(["every", "at", "days", "hours"]).requires("turn")))]
pub(crate) struct Set {
    /// Schedule name or ID
    #[arg(value_name = "SCHEDULE")]
    schedule: String,
    /// Layer name (optional if the schedule has only one layer)
    layer: Option<String>,
    /// Users to add (comma-separated)
    #[arg(long, value_name = "USER", value_delimiter = ',', group = "users")]
    add: Vec<String>,
    /// Users to remove; later users move up in the rotation
    #[arg(long, value_name = "USER", value_delimiter = ',', group = "users")]
    remove: Vec<String>,
    /// All users, in rotation order
    #[arg(long, value_name = "USER", value_delimiter = ',', group = "users")]
    order: Vec<String>,
    #[command(flatten)]
    rotation: Rotation,
    /// When the change takes effect; a new rotation starts then with its first user [default: now]
    #[arg(long, value_name = "TIME")]
    from: Option<String>,
    /// Time zone of --from, and of a new rotation's days, hours and handoffs [default: the layer's]
    #[arg(long, value_name = "ZONE")]
    zone: Option<String>,
    #[command(flatten)]
    dry: DryRun,
}

pub(super) async fn set(session: &mut Session, args: &Set) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    if args.rotation.is_given() {
        return replace(session, &client, args).await;
    }
    let changes_users = !(args.add.is_empty() && args.remove.is_empty() && args.order.is_empty());
    if args.from.is_some() && !changes_users || args.zone.is_some() && args.from.is_none() {
        let hint = "use --from with --add, --remove or --order; to change the time zone, specify a rotation such as --weekly";
        return Err(CliError::usage("--from and --zone need a change to apply to", hint).into());
    }
    let users = async |names: &[String]| -> anyhow::Result<Vec<_>> {
        let found = lookup::find_all(&client, Kind::User, names).await?;
        Ok(found.iter().map(|user| ReferenceInput::new(Kind::User, &user.head.id)).collect())
    };
    let order = users(&args.order).await?;
    let add = users(&args.add).await?;
    let remove = users(&args.remove).await?;
    let schedule = lookup::find(&client, Kind::Schedule, &args.schedule).await?;
    let mut heading = format!("rotation changes for {}", escape(schedule.display_name().unwrap_or_default()));
    let mut from = None;
    if let Some(input) = &args.from {
        let current = Found::<Schedule>::find(&client, &args.schedule).await?.new;
        let index = find_layer(&current.layers, args)?;
        let zone = current.layers[index].time_zone.as_deref().unwrap_or(&current.time_zone);
        let (start, shown) = parse_from(session, args, input, zone)?;
        heading += &format!(" from {shown}");
        from = Some(start.to_iso());
    }
    let update = One(RotationUpdate { layer: args.layer.clone(), order, add, remove, from });
    let request = endpoints::CHANGE_ROTATION.send_to(&schedule.head.id, update);
    Consent { yes: true, dry: args.dry }.submit(session, &client, request, &format!("{heading}:")).await
}

/// Returns the index of the most recent layer with the requested name. The name may be omitted if all layers have
/// the same name.
fn find_layer(layers: &[Layer], args: &Set) -> anyhow::Result<usize> {
    let is_named =
        |layer: &Layer| args.layer.as_ref().is_none_or(|name| name.trim().eq_ignore_ascii_case(&layer.name));
    let is_unambiguous =
        BTreeSet::from_iter(layers.iter().filter(|layer| is_named(layer)).map(|layer| &layer.name)).len()
            == 1;
    layers.iter().rposition(is_named).filter(|_| is_unambiguous).ok_or_else(|| {
        let names =
            Vec::from_iter(BTreeSet::from_iter(layers.iter().map(|layer| escape(&layer.name)))).join(", ");
        CliError::usage("cannot determine which layer to change", format!("specify one of: {names}")).into()
    })
}

/// Parses `--from` and returns the time along with its display form. A time in the past becomes the current time,
/// because past shifts cannot be changed.
fn parse_from(
    session: &mut Session,
    args: &Set,
    input: &str,
    layer_zone: &str,
) -> anyhow::Result<(Timestamp, String)> {
    let now = session.now();
    let mut zones = ZoneChoice::for_schedule(args.zone.as_deref(), layer_zone, now)?;
    let [from] = zones.parse(session, |clock| Ok([clock.parse_start(input)?.max(now)]))?;
    Ok((from, zones.format(from)))
}

/// Ends the current layer and starts a new one with the same name.
async fn replace(session: &mut Session, client: &Client, args: &Set) -> anyhow::Result<Exit> {
    let mut found = Found::<Schedule>::find(client, &args.schedule).await?;
    let now = session.now();
    let Schedule { layers, time_zone: schedule_zone, .. } = &mut found.new;
    let index = find_layer(layers, args)?;
    let zone = args.zone.as_deref().or(layers[index].time_zone.as_deref());
    let mut from = None;
    if let Some(input) = &args.from {
        let (start, shown) =
            parse_from(session, args, input, layers[index].time_zone.as_deref().unwrap_or(schedule_zone))?;
        if session.out.is_text() {
            session.out.note(&format!("new rotation from {shown}"));
        }
        from = Some(start);
    }
    let from = from.unwrap_or(now).max(now).whole_second();
    let clock = WallClock::new(zone, Some(schedule_zone), from.plus(Duration::from_secs(1)))?;
    let time_zone = Some(clock.zone_name()?.to_owned()).filter(|zone| zone != schedule_zone);
    let name = layers[index].name.clone();
    let start = Some(from.to_iso());
    let new = Layer { name, start, time_zone, ..args.rotation.layer(session, client, &clock).await? };
    let time = |text: &Option<String>| text.as_deref().and_then(Timestamp::parse);
    for old in layers
        .iter_mut()
        .filter(|layer| layer.name == new.name && time(&layer.end).is_none_or(|end| end > from))
    {
        old.end.clone_from(&new.start);
    }
    layers.insert(index + 1, new);
    // Drop layers that have ended by now, including any that the new layer replaces immediately. Also drop future
    // layers that would end before they start.
    layers.retain(|layer| time(&layer.end).is_none_or(|end| end > now && time(&layer.start) < Some(end)));
    found.save(session, client, args.dry).await
}

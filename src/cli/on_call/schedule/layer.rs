//! `pd schedule layer set`: other people in a rotation, or another rhythm.

use std::collections::BTreeSet;
use std::time::Duration;

use http::Method;
use pd_base::kind::Kind;
use pd_base::time::Timestamp;
use pd_client::{Client, Request};
use pd_wire::configuration::{Layer, Schedule};
use pd_wire::rest::envelope::One;
use pd_wire::rest::reference::ReferenceInput;
use pd_wire::rest::shifts::RotationUpdate;
use serde_json::json;

use super::create::Rotation;
use crate::dry_run::DryRun;
use crate::edit::Found;
use crate::error::{CliError, Exit};
use crate::lookup;
use crate::on_call::effect::Consent;
use crate::output::escape;
use crate::session::Session;
use crate::time_args::WallClock;

const EXAMPLES: &str = "\
Examples:
  Whoever is on call stays; Hana's turn comes after everybody else's next:
  $ pd schedule layer set primary --add hana --remove bob

  Days instead of weeks from Monday on, beginning with Ann:
  $ pd schedule layer set primary --daily ann,bob,cleo --from 'monday 9:00' --dry-run";

/// Change the users or the rhythm of a layer
///
/// Past shifts stay as they were served, and everybody whose shifts change is told. A new rhythm replaces the old one with its
/// days and hours.
#[derive(Debug, clap::Args)]
#[command(after_long_help = EXAMPLES, mut_group("turn", |turn| turn.required(false)))]
#[command(group(clap::ArgGroup::new("users").multiple(true).conflicts_with("turn")))]
#[command(group(clap::ArgGroup::new("rhythm").multiple(true).args(["every", "at", "days", "hours", "from", "zone"]).requires("turn")))]
pub(crate) struct Set {
    /// Schedule, by name or id
    #[arg(value_name = "SCHEDULE")]
    schedule: String,
    /// Name of the layer [default: the only one]
    layer: Option<String>,
    /// Users who join, with commas
    #[arg(long, value_name = "USER", value_delimiter = ',', group = "users")]
    add: Vec<String>,
    /// Users who leave; those after them move up
    #[arg(long, value_name = "USER", value_delimiter = ',', group = "users")]
    remove: Vec<String>,
    /// All users, in the order in which they follow each other
    #[arg(long, value_name = "USER", value_delimiter = ',', group = "users")]
    order: Vec<String>,
    #[command(flatten)]
    rotation: Rotation,
    /// When the new rhythm begins, with the turn of its first user [default: now]
    #[arg(long, value_name = "TIME")]
    from: Option<String>,
    /// Time zone of its days, hours and handoffs [default: as before]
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
    let users = async |names: &[String]| -> anyhow::Result<Vec<_>> {
        let found = lookup::find_all(&client, Kind::User, names).await?;
        Ok(found.iter().map(|user| ReferenceInput::new(Kind::User, &user.head.id)).collect())
    };
    let (order, add, remove) =
        (users(&args.order).await?, users(&args.add).await?, users(&args.remove).await?);
    let schedule = lookup::find(&client, Kind::Schedule, &args.schedule).await?;
    let update = json!(One(RotationUpdate { layer: args.layer.clone(), order, add, remove }));
    let request = Request::command(Method::PUT, format!("/schedules/{}/rotation", schedule.head.id), update);
    let what = format!("the rotation of {}:", escape(schedule.display_name().unwrap_or_default()));
    Consent { yes: true, dry: args.dry }.submit(session, &client, request, &what).await
}

/// Ends the layer, and begins one of the same name.
async fn replace(session: &mut Session, client: &Client, args: &Set) -> anyhow::Result<Exit> {
    let (mut found, now) = (Found::<Schedule>::find(client, &args.schedule).await?, session.now());
    let Schedule { layers, time_zone: own_zone, .. } = &mut found.new;
    let is_named =
        |layer: &Layer| args.layer.as_ref().is_none_or(|name| name.trim().eq_ignore_ascii_case(&layer.name));
    let is_one = BTreeSet::from_iter(layers.iter().filter(|it| is_named(it)).map(|it| &it.name)).len() == 1;
    let Some(place) = layers.iter().rposition(is_named).filter(|_| is_one) else {
        let names = Vec::from_iter(BTreeSet::from_iter(layers.iter().map(|it| escape(&it.name)))).join(", ");
        return Err(CliError::usage("which layer is meant?", format!("name one: {names}")).into());
    };
    let zone = args.zone.as_deref().or(layers[place].time_zone.as_deref());
    let from = args
        .from
        .as_ref()
        .map(|typed| WallClock::of(zone, Some(own_zone), now)?.parse_start(typed))
        .transpose()?;
    let from = from.unwrap_or(now).max(now).whole_second();
    let clock = WallClock::of(zone, Some(own_zone), from.plus(Duration::from_secs(1)))?;
    let time_zone = Some(clock.zone_name()?.to_owned()).filter(|zone| zone != own_zone);
    let (name, start) = (layers[place].name.clone(), Some(from.to_iso()));
    let new = Layer { name, start, time_zone, ..args.rotation.layer(client, &clock).await? };
    let time = |text: &Option<String>| text.as_deref().and_then(Timestamp::parse);
    for old in
        layers.iter_mut().filter(|it| it.name == new.name && time(&it.end).is_none_or(|end| end > from))
    {
        old.end.clone_from(&new.start);
    }
    layers.insert(place + 1, new);
    // What would only begin later never does.
    layers.retain(|it| it.end.is_none() || time(&it.start) < time(&it.end));
    found.save(session, client, args.dry).await
}

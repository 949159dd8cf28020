//! `pd lead`, `pd bridge` and `pd rename`: set an incident's lead, conference bridge and title.

use pd_base::kind::Kind;
use pd_client::{Client, Typed};
use pd_wire::endpoint::Call;
use pd_wire::endpoints;
use pd_wire::rest::envelope::{Many, Paged};
use pd_wire::rest::incident::{ConferenceBridge, ConferenceBridgeUpdate, Incident, IncidentUpdate};
use pd_wire::rest::reference::ReferenceInput;

use super::view;
use crate::dry_run::DryRun;
use crate::error::{CliError, Exit};
use crate::lookup;
use crate::output::escape;
use crate::session::{Session, find_incident};

const LEAD: &str = "\
Examples:
  $ pd lead 12
  $ pd lead 12 wei
  $ pd lead 12 --clear";

/// Choose who leads the response to an incident
///
/// A lead who is not yet working on the incident is paged.
#[derive(Debug, clap::Args)]
#[command(after_long_help = LEAD)]
pub struct Lead {
    /// Incident number, ID or dedup key
    #[arg(value_name = "INCIDENT")]
    incident: String,
    /// User name, email or ID
    #[arg(value_name = "USER", default_value = "me")]
    user: String,
    /// Remove the lead
    #[arg(long, conflicts_with = "user")]
    clear: bool,
    #[command(flatten)]
    dry: DryRun,
}

pub async fn lead(session: &mut Session, args: Lead) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    if client.target().is_pagerduty() {
        return Err(pd_client::Error::PdOnly { path: "pd lead".to_owned() }.into());
    }
    let before = find_incident(&client, args.incident).await?;
    let user = if args.clear { None } else { Some(lookup::find(&client, Kind::User, &args.user).await?) };
    let headline = view::headline(&before);
    let plan = match &user {
        Some(user) => format!("make {} the lead of {headline}", escape(user.head.name())),
        None => format!("remove the lead of {headline}"),
    };
    let id = user.map(|user| user.head.id.clone());
    let lead = Some(id.clone().map(|id| ReferenceInput::new(Kind::User, id)));
    let call = request(&before, IncidentUpdate { lead, ..IncidentUpdate::default() });
    if let Some(preview) = args.dry.check(&client, &call).await? {
        return preview.report(session, "incident", &before, &plan);
    }
    let after = update(&client, call).await?;
    if after.lead.as_ref().map(|lead| &lead.id) != id.as_ref() {
        return Err(
            CliError::failed("the server does not support incident leads; upgrade it to 0.4.0").into()
        );
    }
    let is_waiting = |incident: &Incident| {
        let mut responders = incident.incidents_responders.iter();
        responders.any(|responder| Some(&responder.user.id) == id.as_ref() && responder.state == "pending")
    };
    let result = match &after.lead {
        None => format!("{headline} has no lead"),
        Some(lead) if is_waiting(&after) => {
            format!(
                "{} is the lead of {headline}, but has not accepted the responder request yet",
                escape(lead.name())
            )
        }
        Some(lead) => format!("{} is the lead of {headline}", escape(lead.name())),
    };
    report(session, &after, result)
}

const BRIDGE: &str = "\
Examples:
  $ pd bridge 12 https://meet.example.org/outage
  $ pd bridge 12 '+1 415-555-1212,,1234#'

  Print the bridge, or remove it:
  $ pd bridge 12
  $ pd bridge 12 --clear";

/// Set or show an incident's conference bridge
///
/// An incident can have both a URL and a phone number. Pages and responder requests include them.
#[derive(Debug, clap::Args)]
#[command(after_long_help = BRIDGE)]
pub struct Bridge {
    /// Incident number, ID or dedup key
    #[arg(value_name = "INCIDENT")]
    incident: String,
    /// URL or phone number
    #[arg(value_name = "BRIDGE")]
    bridge: Option<String>,
    /// Remove the bridge
    #[arg(long, conflicts_with = "bridge")]
    clear: bool,
    #[command(flatten)]
    dry: DryRun,
}

pub async fn bridge(session: &mut Session, args: Bridge) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let mut incident = find_incident(&client, args.incident).await?;
    let headline = view::headline(&incident);
    if args.clear || args.bridge.is_some() {
        let bridge = args
            .bridge
            .map(|input| ConferenceBridgeUpdate::from_typed(incident.conference_bridge.as_ref(), &input));
        let bridge = bridge.transpose().map_err(|problem| {
            CliError::usage(escape(&problem), "for example: https://meet.example.org/outage")
        })?;
        let plan = match bridge.clone() {
            Some(ConferenceBridgeUpdate { conference_number, conference_url }) => {
                let new = ConferenceBridge { conference_number, conference_url };
                format!("set the bridge of {headline} to {}", escape(&new.to_string()))
            }
            None => format!("remove the bridge of {headline}"),
        };
        let call = request(
            &incident,
            IncidentUpdate { conference_bridge: Some(bridge), ..IncidentUpdate::default() },
        );
        if let Some(preview) = args.dry.check(&client, &call).await? {
            return preview.report(session, "incident", &incident, &plan);
        }
        incident = update(&client, call).await?;
    }
    let result = match &incident.conference_bridge {
        Some(bridge) => format!("bridge for {headline}: {}", escape(&bridge.to_string())),
        None => format!("{headline} has no bridge"),
    };
    report(session, &incident, result)
}

const RENAME: &str = "\
Examples:
  $ pd rename 12 'Checkout is down in the EU'";

/// Change the title of an incident
#[derive(Debug, clap::Args)]
#[command(after_long_help = RENAME)]
pub struct Rename {
    /// Incident number, ID or dedup key
    #[arg(value_name = "INCIDENT")]
    incident: String,
    /// New title
    #[arg(value_name = "TITLE", required = true)]
    title: Vec<String>,
    #[command(flatten)]
    dry: DryRun,
}

pub async fn rename(session: &mut Session, args: Rename) -> anyhow::Result<Exit> {
    let client = session.client().await?;
    let before = find_incident(&client, args.incident).await?;
    let title = args.title.join(" ");
    let plan = format!("rename {} to {}", view::headline(&before), escape(&title));
    let call = request(&before, IncidentUpdate { title: Some(title), ..IncidentUpdate::default() });
    if let Some(preview) = args.dry.check(&client, &call).await? {
        return preview.report(session, "incident", &before, &plan);
    }
    let after = update(&client, call).await?;
    let result = format!("renamed {} to {}", view::number(&after), escape(&after.title));
    report(session, &after, result)
}

fn request(incident: &Incident, change: IncidentUpdate) -> Call<Paged<Incident>> {
    endpoints::UPDATE_INCIDENTS.send(Many(vec![pd_client::incidents::update_of(&incident.head.id, change)]))
}

async fn update(client: &Client, call: Call<Paged<Incident>>) -> anyhow::Result<Typed<Incident>> {
    let changed = client.page(&call.with_key(client.fresh_key())).await?;
    changed.into_iter().next().ok_or_else(|| CliError::failed("the server's response has no incident").into())
}

fn report(session: &mut Session, incident: &Typed<Incident>, result: String) -> anyhow::Result<Exit> {
    let now = session.now();
    session.out.object("incident", incident, |_| result, now)?;
    Ok(Exit::Ok)
}

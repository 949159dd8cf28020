//! `/team_channels`

use pd_base::kind::Kind;
use pd_channels::check_team_address;
use pd_domain::command::Operation;
use pd_domain::id::ObjectId;
use pd_domain::notification::team_channel::{OnCallSync, TeamChannel};
use pd_domain::query::privacy::placeholder_id;
use pd_domain::state::subscribers::Subscriber as _;
use pd_pipeline::keyring::endpoint::EndpointChange;
use pd_wire::endpoints;
use pd_wire::rest::contact_method::ContactHealth;
use pd_wire::rest::envelope::One;
use pd_wire::rest::reference::Reference;
use pd_wire::rest::team_channel::{self as wire, TeamChannelUpdate};

use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::rest::fields::{contains, id_of, ids_of};
use crate::rest::listing::{Filter, TeamFilter};
use crate::rest::resource::{self, Editable, Resource};
use crate::routes::Routes;
use crate::view::{View, health};

pub(crate) fn routes() -> Routes {
    Routes::default()
        .add(endpoints::LIST_TEAM_CHANNELS, resource::list::<TeamChannel>)
        .add(endpoints::CREATE_TEAM_CHANNEL, resource::create::<TeamChannel>)
        .add(endpoints::GET_TEAM_CHANNEL, resource::get::<TeamChannel>)
        .add(endpoints::UPDATE_TEAM_CHANNEL, resource::update::<TeamChannel>)
        .add(endpoints::DELETE_TEAM_CHANNEL, resource::delete::<TeamChannel>)
        .add(endpoints::TEST_TEAM_CHANNEL, test)
}

impl Resource for TeamChannel {
    type Shown = wire::TeamChannel;
    const DELETE: fn(ObjectId) -> Operation = |id| Operation::Delete { kind: Kind::TeamChannel, id };

    fn show(&self, view: &View<'_>) -> Result<wire::TeamChannel, Error> {
        let address = view.keyring.open(&self.endpoint.key, &self.endpoint.address);
        let address = address.unwrap_or_else(|error| format!("({error})"));
        Ok(wire::TeamChannel {
            head: Reference { html_url: None, ..view.head(self) },
            name: self.name.to_string(),
            channel: self.channel.name().to_owned(),
            address: view.viewer.subscriber_address(self.id, address),
            escalation_policies: view
                .state
                .policies
                .referrers(self.id)
                .map(|policy| view.reference(policy.id))
                .collect(),
            handoffs: self.handoffs.iter().map(|id| view.reference(*id)).collect(),
            team: self.team.map(|team| view.reference(team)),
            on_call: self.on_call_schedules().iter().map(|id| view.reference(*id)).collect(),
            keep_topic: self.on_call.as_ref().is_some_and(|sync| sync.keep_topic),
            user_group: self.on_call.as_ref().and_then(|sync| Some(sync.user_group.as_deref()?.to_owned())),
            health: ContactHealth {
                blocked_reason: view
                    .blocked_reason(self.channel, &self.endpoint)
                    .or_else(|| view.address_rules.missing_provider(self.channel)),
                address_warning: view.address_warning(self.channel, &self.endpoint).map(str::to_owned),
                ..health(&self.health, false)
            },
        })
    }

    fn filter(cx: &RequestContext) -> Result<Filter<'_, Self>, Error> {
        let query = cx.query.get("query").unwrap_or("");
        let teams = TeamFilter::parse(&cx.query, &cx.state)?;
        Ok(Some(Box::new(move |channel| {
            contains(&channel.name, query) && teams.is_affected_by(&cx.state, Kind::TeamChannel, channel.id)
        })))
    }
}

impl Editable for TeamChannel {
    type Body = TeamChannelUpdate;

    fn edit(cx: &RequestContext, old: Option<&Self>, body: TeamChannelUpdate) -> Result<Operation, Error> {
        let invalid = |field: &str, reason: String| Error::invalid(format!("team_channel.{field}: {reason}"));
        let channel = body.channel.as_deref().or(old.map(|old| old.channel.name())).unwrap_or_default();
        let channel = Self::channel_named(channel).map_err(|reason| invalid("channel", reason))?;
        let address = match body.address.filter(|address| placeholder_id(address).is_none()) {
            None if old.is_some() => None,
            input => Some(check_team_address(channel, &input.unwrap_or_default())),
        };
        let address = address.transpose().map_err(|error| invalid("address", error.into()))?;
        let change = EndpointChange { address, secret: body.secret, ..EndpointChange::default() };
        let endpoint = cx.deps().keyring.endpoint(old.map(|old| &old.endpoint), change, &*cx.deps().ids);
        let name = body.name.as_deref().or(old.map(|old| &*old.name)).unwrap_or_default();
        let handoffs = match body.handoffs {
            Some(schedules) => ids_of("team_channel.handoffs", schedules.iter())?,
            None => old.map(|old| old.handoffs.clone()).unwrap_or_default(),
        };
        let team = match body.team {
            Some(team) => team.map(|team| id_of("team_channel.team", &team)).transpose()?,
            None => old.and_then(|old| old.team),
        };
        let schedules = match body.on_call {
            Some(schedules) => ids_of("team_channel.on_call", schedules.iter())?,
            None => old.map(|old| old.on_call_schedules().to_vec()).unwrap_or_default(),
        };
        let old_sync = old.and_then(|old| old.on_call.as_ref());
        let keep_topic = body.keep_topic.or(old_sync.map(|sync| sync.keep_topic)).unwrap_or_default();
        let user_group = body.user_group.as_deref().or(old_sync.and_then(|sync| sync.user_group.as_deref()));
        let on_call = OnCallSync::new(schedules, keep_topic, user_group);
        let object =
            Self::requested(name, channel, endpoint.map_err(Error::invalid)?, handoffs, team, on_call);
        Ok(Operation::Save { id: old.map(|old| old.id), object })
    }
}

/// Sends a test message. Responds with the channel as it was before the test, so that the client can detect when
/// the result arrives.
async fn test(mut cx: RequestContext, id: String) -> ApiResult<One<wire::TeamChannel>> {
    let old = cx.object::<TeamChannel>(&id)?;
    let endpoint = old.endpoint.clone().pinged();
    cx.submit(Operation::Save { id: Some(old.id), object: old.with_endpoint(endpoint) }, Some(&id)).await?;
    Ok(One(old.show(&cx.view()?)?))
}

//! `/users/{id}/preferences`, a `pd` extension to PagerDuty's API.

use pd_domain::command::Operation;
use pd_domain::id::ObjectId;
use pd_domain::user::subscription::{Scope, Subscription, Topic};
use pd_domain::user::{Preferences, User};
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::rest::preferences as wire;
use pd_wire::rest::reference::Reference;

use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::routes::Routes;

pub(crate) fn routes() -> Routes {
    Routes::default().add(endpoints::GET_PREFERENCES, get).add(endpoints::SET_PREFERENCES, replace)
}

async fn get(cx: RequestContext, id: String) -> ApiResult<One<wire::Preferences>> {
    let user = cx.object::<User>(&id)?;
    let view = cx.view()?;
    let subscriptions = user
        .preferences
        .subscriptions
        .iter()
        .filter(|subscription| subscription.scope.exists(&cx.state))
        .map(|subscription| {
            let (service, team) = match subscription.scope {
                Scope::All => (None, None),
                Scope::Service(id) => (Some(view.reference(id)), None),
                Scope::Team(id) => (None, Some(view.reference(id))),
            };
            let to = match subscription.topic {
                Topic::StatusUpdates => wire::Topic::StatusUpdates,
                Topic::WeeklyReport => wire::Topic::WeeklyReport,
            };
            wire::Subscription { to, service, team }
        });
    let mute_shift_notices = user.preferences.mutes_shift_notices;
    Ok(One(wire::Preferences { mute_shift_notices, subscriptions: subscriptions.collect() }))
}

async fn replace(
    mut cx: RequestContext,
    id: String,
    One(new): One<wire::Preferences>,
) -> ApiResult<One<wire::Preferences>> {
    let subscriptions = new.subscriptions.iter().map(subscription).collect::<Result<_, _>>()?;
    let preferences = Preferences { mutes_shift_notices: new.mute_shift_notices, subscriptions };
    cx.submit(Operation::SetPreferences { user: cx.object::<User>(&id)?.id, preferences }, Some(&id)).await?;
    get(cx, id).await
}

fn subscription(requested: &wire::Subscription) -> Result<Subscription, Error> {
    let id = |object: &Reference| {
        object.id.parse::<ObjectId>().map_err(|error| Error::invalid(format!("subscriptions: {error}")))
    };
    let scope = match (&requested.service, &requested.team) {
        (None, None) => Scope::All,
        (Some(service), None) => Scope::Service(id(service)?.into()),
        (None, Some(team)) => Scope::Team(id(team)?.into()),
        (Some(_), Some(_)) => {
            return Err(Error::invalid("subscriptions: specify `service` or `team`, not both"));
        }
    };
    let topic = match requested.to {
        wire::Topic::StatusUpdates => Topic::StatusUpdates,
        wire::Topic::WeeklyReport => Topic::WeeklyReport,
    };
    Ok(Subscription { topic, scope })
}

//! `/webhook_subscriptions`.

use pd_base::kind::Kind;
use pd_channels::check_address;
use pd_domain::command::Operation;
use pd_domain::command::stored_object::StoredObject;
use pd_domain::id::ObjectId;
use pd_domain::notification::endpoint::Endpoint;
use pd_domain::notification::webhook::{Scope, WebhookSubscription};
use pd_domain::query::privacy::placeholder_id;
use pd_domain::user::channel::Channel;
use pd_pipeline::keyring::endpoint::EndpointChange;
use pd_pipeline::keyring::hex;
use pd_wire::endpoints;
use pd_wire::rest::envelope::One;
use pd_wire::rest::reference::Reference;
use pd_wire::webhook::{self as wire, Subscription, SubscriptionUpdate};

use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::rest::fields::contains;
use crate::rest::listing::{Filter, Order};
use crate::rest::resource::{Editable, Resource, delete, get, list, update};
use crate::routes::Routes;
use crate::view::View;

/// The placeholder that responses show instead of a header's value. If a client sends the placeholder back, the
/// stored value is left unchanged.
const REDACTED: &str = "-- redacted --";

pub(crate) fn routes() -> Routes {
    Routes::default()
        .add(endpoints::LIST_WEBHOOKS, list::<WebhookSubscription>)
        .add(endpoints::CREATE_WEBHOOK, create)
        .add(endpoints::GET_WEBHOOK, get::<WebhookSubscription>)
        .add(endpoints::UPDATE_WEBHOOK, update::<WebhookSubscription>)
        .add(endpoints::DELETE_WEBHOOK, delete::<WebhookSubscription>)
        .add(endpoints::ENABLE_WEBHOOK, enable)
        .add(endpoints::PING_WEBHOOK, ping)
}

impl Resource for WebhookSubscription {
    type Shown = Subscription;
    const ORDER: Order = Order::Age;
    const DELETE: fn(ObjectId) -> Operation = |id| Operation::Delete { kind: Kind::Webhook, id };

    fn show(&self, view: &View<'_>) -> Result<Subscription, Error> {
        let endpoint = &self.endpoint;
        let url = view.keyring.open(&endpoint.key, &endpoint.address);
        let header = |name: &str| wire::Header { name: name.to_owned(), value: REDACTED.to_owned() };
        let (kind, id) = match self.scope {
            Scope::Account => ("account", None),
            Scope::Service(id) => ("service", Some(id.to_string())),
            Scope::Team(id) => ("team", Some(id.to_string())),
        };
        Ok(Subscription {
            head: Reference { html_url: None, ..view.head(self) },
            active: endpoint.active,
            description: self.description.to_string(),
            delivery_method: wire::DeliveryMethod {
                id: self.id.to_string(),
                kind: "http_delivery_method".to_owned(),
                url: view
                    .viewer
                    .subscriber_address(self.id, url.unwrap_or_else(|error| format!("({error})"))),
                custom_headers: endpoint.headers.iter().map(|(name, _)| header(name)).collect(),
                secret: None,
                temporarily_disabled: endpoint.is_disabled(view.now),
                blocked_reason: view.blocked_reason(Channel::Subscription, endpoint),
            },
            events: self.events.iter().map(ToString::to_string).collect(),
            filter: wire::Filter { kind: format!("{kind}_reference"), id },
        })
    }

    fn filter(cx: &RequestContext) -> Result<Filter<'_, Self>, Error> {
        let query = cx.query.get("query").unwrap_or("");
        let scope = match cx.query.get("filter_type") {
            Some(kind) => Some(scope("filter", kind, cx.query.get("filter_id"))?),
            None => None,
        };
        Ok(Some(Box::new(move |subscription| {
            scope.is_none_or(|scope| subscription.scope == scope)
                && contains(&subscription.description, query)
        })))
    }
}

impl Editable for WebhookSubscription {
    type Body = SubscriptionUpdate;

    fn edit(cx: &RequestContext, old: Option<&Self>, body: SubscriptionUpdate) -> Result<Operation, Error> {
        if body.oauth_client_id.is_some_and(|id| !id.is_empty()) {
            return Err(Error::invalid(
                "oauth_client_id: OAuth is not supported; authenticate with delivery_method.custom_headers instead",
            ));
        }
        let method = body.delivery_method.unwrap_or_default();
        let url = method.url.filter(|url| placeholder_id(url).is_none());
        let url = url.map(|url| check_address(Channel::Subscription, &url, None)).transpose();
        let url = url.map_err(|error| Error::invalid(format!("delivery_method.url: {error}")))?;
        let header = |header: wire::Header| {
            (header.name, Some(header.value).filter(|value| !value.is_empty() && value != REDACTED))
        };
        let change = EndpointChange {
            address: url.map(|url| url.address),
            headers: method.custom_headers.map(|headers| headers.into_iter().map(header).collect()),
            secret: method.secret,
            active: body.active,
        };
        let endpoint = cx.deps().keyring.endpoint(old.map(|old| &old.endpoint), change, &*cx.deps().ids);
        let endpoint = endpoint.map_err(|error| Error::invalid(format!("delivery_method.{error}")))?;
        let scope = match (body.filter, old) {
            (Some(filter), _) => scope("filter", &filter.kind, filter.id.as_deref())?,
            (None, Some(old)) => old.scope,
            (None, None) => {
                return Err(Error::invalid(
                    "filter: required; specify the account, service, or team to send events for",
                ));
            }
        };
        let events = match (body.events, old) {
            (Some(events), _) => events.into_iter().map(Into::into).collect(),
            (None, Some(old)) => old.events.clone(),
            (None, None) => Self::all_events(),
        };
        let description = body.description.map(|text| text.trim().into());
        let new = Self {
            id: old.map_or(ObjectId::FIRST, |old| old.id),
            description: description.or_else(|| Some(old?.description.clone())).unwrap_or_default(),
            events,
            scope,
            endpoint,
            created_at: cx.deps().clock.now(),
        };
        Ok(save(new, old.map(|old| old.id)))
    }
}

fn save(subscription: WebhookSubscription, id: Option<ObjectId>) -> Operation {
    Operation::Save { id, object: Box::new(StoredObject::Webhook(subscription)) }
}

/// Parses a subscription's scope. `path` identifies the field in error messages.
fn scope(path: &str, kind: &str, id: Option<&str>) -> Result<Scope, Error> {
    let id = || {
        let id = id.ok_or_else(|| Error::invalid(format!("{path}: missing field `id`")))?;
        id.parse::<ObjectId>().map_err(|error| Error::invalid(format!("{path}: {error}")))
    };
    Ok(match kind.strip_suffix("_reference").unwrap_or(kind) {
        "account" => Scope::Account,
        "service" => Scope::Service(id()?.into()),
        "team" => Scope::Team(id()?.into()),
        _ => {
            let known = "account_reference, service_reference, team_reference";
            return Err(Error::invalid(format!("{path}: `{kind}` is not one of {known}")));
        }
    })
}

/// Creates a subscription. This is the only response that includes the secret.
async fn create(
    mut cx: RequestContext,
    One(mut new): One<SubscriptionUpdate>,
) -> ApiResult<One<Subscription>> {
    let method = new.delivery_method.get_or_insert_default();
    if method.secret.is_none() {
        let mut random = [0; 32];
        cx.deps().ids.fill(&mut random);
        method.secret = Some(hex(&random));
    }
    let operation = WebhookSubscription::edit(&cx, None, new)?;
    let id = cx.submit_new(operation, None, Kind::Webhook.names().label).await?;
    let created = cx.object::<WebhookSubscription>(id.as_str())?;
    let mut shown = created.show(&cx.view()?)?;
    // Return the stored secret, so that a retried request gets the same secret as the original request.
    let secret = created.endpoint.secret.as_ref();
    shown.delivery_method.secret =
        secret.and_then(|secret| cx.deps().keyring.open(&created.endpoint.key, secret).ok());
    Ok(One(shown))
}

async fn enable(mut cx: RequestContext, id: String) -> ApiResult<One<Subscription>> {
    change(&mut cx, &id, |old| Endpoint { active: true, failures: 0, disabled_until: None, ..old }).await?;
    Ok(One(cx.object::<WebhookSubscription>(&id)?.show(&cx.view()?)?))
}

/// Sends a test message.
async fn ping(mut cx: RequestContext, id: String) -> ApiResult<()> {
    change(&mut cx, &id, Endpoint::pinged).await?;
    Ok(())
}

async fn change(
    cx: &mut RequestContext,
    id: &str,
    change: impl FnOnce(Endpoint) -> Endpoint,
) -> Result<(), Error> {
    let old = cx.object::<WebhookSubscription>(id)?;
    let endpoint = change(old.endpoint.clone());
    let new = WebhookSubscription { endpoint, ..(*old).clone() };
    cx.submit(save(new, Some(old.id)), Some(id)).await?;
    Ok(())
}

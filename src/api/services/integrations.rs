//! `/services/{id}/integrations`

use std::sync::Arc;
use std::time::Duration;

use pd_as_code::checked_setup;
use pd_base::integration::IntegrationKind;
use pd_base::integration::settings::Settings;
use pd_base::kind::EVENTS_V2;
use pd_domain::access::Access;
use pd_domain::command::{NewIntegration, Operation};
use pd_domain::event::routing_key::RoutingKey;
use pd_domain::id::IntegrationId;
use pd_domain::service::vendor::Vendor;
use pd_domain::service::{Integration, IntegrationSetup, Service};
use pd_sources::instructions::instructions;
use pd_wire::endpoint::Ids;
use pd_wire::endpoints;
use pd_wire::rest::envelope::{Many, One};
use pd_wire::rest::integration::{self as wire, IntegrationUpdate, KeyReplacement};

use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::rest::fields::{id_in_path, id_of};
use crate::routes::Routes;

pub(crate) fn routes() -> Routes {
    Routes::default()
        .add(endpoints::LIST_INTEGRATIONS, list)
        .add(endpoints::CREATE_INTEGRATION, create)
        .add(endpoints::GET_INTEGRATION, get)
        .add(endpoints::GET_INSTRUCTIONS, get_instructions)
        .add(endpoints::UPDATE_INTEGRATION, update)
        .add(endpoints::REPLACE_ROUTING_KEY, replace_key)
        .add(endpoints::DELETE_INTEGRATION, delete)
}

/// Lists a service's integrations. This is a `pd` extension to PagerDuty's API.
async fn list(cx: RequestContext, id: String) -> ApiResult<Many<wire::Integration>> {
    let service = cx.object::<Service>(&id)?;
    let view = cx.view()?;
    Ok(Many(service.integrations.iter().map(|integration| view.integration(&service, integration)).collect()))
}

async fn get(cx: RequestContext, (id, integration_id): Ids) -> ApiResult<One<wire::Integration>> {
    Ok(One(show(&cx, &id, &integration_id)?))
}

/// Returns setup instructions for an integration. This is a `pd` extension to PagerDuty's API.
async fn get_instructions(
    cx: RequestContext,
    (id, integration_id): Ids,
) -> ApiResult<One<wire::Instructions>> {
    let (_, integration) = find(&cx, &id, &integration_id)?;
    let teams = cx.state.service_teams(cx.object::<Service>(&id)?.id);
    cx.authorize(Access::Configure, &teams, "see this integration's key")?;
    let address = integration.email_address().unwrap_or_default();
    Ok(One(wire::Instructions {
        text: instructions(
            integration.source_kind(),
            &cx.links.external_url(""),
            integration.routing_key.as_str(),
            &address,
        ),
    }))
}

async fn create(
    mut cx: RequestContext,
    id: String,
    One(mut new): One<IntegrationUpdate>,
) -> ApiResult<One<wire::Integration>> {
    let service = cx.object::<Service>(&id)?;
    let vendor = new.vendor.map(|vendor| id_of("integration.vendor", &vendor)).transpose()?;
    let id_key = cx.id_key()?;
    let kind = kind(new.kind, vendor.and_then(|id| Vendor::with_id(id, id_key)))?;
    if IntegrationKind::from_type_name(&kind) == IntegrationKind::Email {
        new.settings.integration_email.get_or_insert_with(|| new_address(&cx, &service));
    }
    let key = new.key.map(|key| key.trim().replace('-', "").parse::<RoutingKey>()).transpose();
    let key = key.map_err(|_| {
        Error::invalid("integration.key: expected 32 letters and digits (hyphens are ignored)")
    })?;
    let service = service.id;
    let integration = Box::new(NewIntegration {
        name: new.name.filter(|name| !name.is_empty()).unwrap_or_else(|| kind.clone()).into(),
        kind: kind.into(),
        routing_key: key.unwrap_or_else(|| RoutingKey::from_random(cx.deps().ids.key())),
        setup: setup(&cx, new.settings, &Settings::default(), new.secret)?,
        vendor,
    });
    let created = cx
        .submit_new(Operation::CreateIntegration { service, integration }, Some(&id), "integration")
        .await?;
    Ok(One(show(&cx, &id, created.as_str())?))
}

async fn update(
    mut cx: RequestContext,
    (id, integration_id): Ids,
    One(update): One<IntegrationUpdate>,
) -> ApiResult<One<wire::Integration>> {
    let (service, integration) = find(&cx, &id, &integration_id)?;
    let operation = Operation::UpdateIntegration {
        service: service.id,
        id: integration.id,
        name: update.name.map(Into::into),
        setup: setup(&cx, update.settings, &integration.settings, update.secret)?,
    };
    cx.submit(operation, Some(&integration_id)).await?;
    Ok(One(show(&cx, &id, &integration_id)?))
}

/// Replaces an integration's routing key. This is a `pd` extension to PagerDuty's API.
async fn replace_key(
    mut cx: RequestContext,
    (id, integration_id): Ids,
    One(replacement): One<KeyReplacement>,
) -> ApiResult<One<wire::Integration>> {
    let (service, integration) = find(&cx, &id, &integration_id)?;
    let operation = Operation::ReplaceRoutingKey {
        service: service.id,
        id: integration.id,
        routing_key: RoutingKey::from_random(cx.deps().ids.key()),
        overlap: Duration::from_secs(replacement.overlap_seconds),
    };
    cx.submit(operation, Some(&integration_id)).await?;
    Ok(One(show(&cx, &id, &integration_id)?))
}

async fn delete(mut cx: RequestContext, (id, integration_id): Ids) -> ApiResult<()> {
    let (service, integration) = find(&cx, &id, &integration_id)?;
    let operation = Operation::DeleteIntegration { service: service.id, id: integration.id };
    cx.submit(operation, Some(&integration_id)).await?;
    Ok(())
}

fn setup(
    cx: &RequestContext,
    requested: Settings,
    old: &Settings,
    secret: Option<String>,
) -> Result<IntegrationSetup, Error> {
    let settings = Some(requested.or(old.clone())).filter(|new| new != old);
    checked_setup(&cx.state, &cx.deps().keyring, &*cx.deps().ids, settings, secret.as_deref())
        .map_err(|error| Error::invalid(format!("integration.{error}")))
}

/// Generates an email address for an integration. The address includes a random part, because anyone who knows it
/// can trigger a page.
fn new_address(cx: &RequestContext, service: &Service) -> String {
    let name: String = service.name.chars().filter(char::is_ascii_alphanumeric).take(30).collect();
    let domain =
        cx.deps().settings.public_url.as_ref().and_then(|url| url.domain()).unwrap_or("pd.localhost");
    let name = if name.is_empty() { "service".to_owned() } else { name.to_lowercase() };
    format!("{name}-{}@{domain}", &RoutingKey::from_random(cx.deps().ids.key()).as_str()[..10])
}

fn find(cx: &RequestContext, service_id: &str, id: &str) -> Result<(Arc<Service>, Integration), Error> {
    let service = cx.object::<Service>(service_id)?;
    let key: IntegrationId = id_in_path("integration", id)?;
    let integration = service.integration(key).cloned();
    Ok((service, integration.ok_or_else(|| Error::unknown_id("integration", id))?))
}

fn show(cx: &RequestContext, service_id: &str, id: &str) -> Result<wire::Integration, Error> {
    let (service, integration) = find(cx, service_id, id)?;
    Ok(cx.view()?.integration(&service, &integration))
}

/// Determines the integration type. If there is no known vendor, the type defaults to Events API v2. That type also
/// recognizes every vendor's webhooks.
fn kind(kind: Option<String>, vendor: Option<Vendor>) -> Result<String, Error> {
    let default = vendor.map_or(EVENTS_V2, |vendor| vendor.kind.type_name());
    // Terraform sends the placeholder type `service_integration` whenever it specifies a vendor.
    let kind = kind.filter(|kind| kind != "service_integration").unwrap_or_else(|| default.to_owned());
    let kind = kind.strip_suffix("_reference").unwrap_or(&kind).to_owned();
    match kind.as_str() {
        other if other.ends_with("_inbound_integration") && other.len() <= 100 => Ok(kind),
        other => Err(Error::invalid(format!(
            "integration.type: unknown integration type `{other}`; expected a type such as {EVENTS_V2}"
        ))),
    }
}

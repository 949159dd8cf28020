//! `/alert_grouping_settings` (read-only). Each service that groups alerts has one setting, whose ID is the
//! service's ID.

use pd_domain::id::ServiceId;
use pd_domain::service::{Grouping, Service};
use pd_wire::endpoints;
use serde_json::{Value, json};

use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::rest::query::PageRequest;
use crate::routes::Routes;
use crate::view::View;
use crate::view::grouping;

pub(crate) fn routes() -> Routes {
    Routes::default().add(endpoints::LIST_GROUPING_SETTINGS, list).add(endpoints::GET_GROUPING_SETTING, get)
}

/// Lists the grouping settings. Some clients paginate with the `after` cursor and others with an offset, so the
/// cursor is simply the offset.
async fn list(cx: RequestContext) -> ApiResult<Value> {
    let requested: Vec<ServiceId> = cx.query.parse_all("service_ids", "a service ID")?;
    let page_request = cx.query.page()?;
    let view = cx.view()?;
    let offset =
        cx.query.parse_all("after", "a valid cursor for this list")?.pop().unwrap_or(page_request.offset);
    let page_request = PageRequest { offset, ..page_request };
    let services = cx.state.services.by_age().filter(|id| requested.is_empty() || requested.contains(id));
    let services = services.filter_map(|id| cx.state.services.get(&id));
    let (services, page) = page_request.take_page(services.filter(|service| service.grouping.is_some()));
    let mut body = json!(page);
    body["alert_grouping_settings"] = services.iter().filter_map(|service| setting(&view, service)).collect();
    body["after"] = json!(page.more.then(|| page_request.end().to_string()));
    Ok(body)
}

async fn get(cx: RequestContext, id: String) -> ApiResult<Value> {
    let view = cx.view()?;
    let found = cx.object::<Service>(&id).ok().and_then(|service| setting(&view, &service));
    let found = found.ok_or_else(|| Error::unknown_id("alert grouping setting", &id))?;
    Ok(json!({ "alert_grouping_setting": found }))
}

fn setting(view: &View<'_>, service: &Service) -> Option<Value> {
    let parameters = grouping::to_wire(service);
    let config = match service.grouping.as_ref()? {
        // This timeout is in seconds, whereas the timeout in the service object is in minutes.
        Grouping::Time(within) => Some(json!({"timeout": within.unwrap_or_default().as_secs()})),
        Grouping::Fields { .. } => parameters.config,
    };
    let mut reference = json!(view.reference(service.id));
    reference["name"] = json!(service.name);
    Some(json!({
        "id": service.id.to_string(),
        "name": service.name,
        "description": null,
        "type": parameters.kind,
        "config": config,
        "services": [reference],
    }))
}

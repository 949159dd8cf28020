//! Small resources that PagerDuty's clients require: abilities, licenses, priorities and vendors.

use http::StatusCode;
use pd_base::integration::IntegrationKind;
use pd_domain::access::Access::Observe;
use pd_domain::id::PriorityId;
use pd_domain::service::vendor::VENDORS;
use pd_wire::endpoints;
use pd_wire::rest::compat::{Abilities, License, LicenseAllocation, TEAM_SCOPE_ABILITY, Vendor};
use pd_wire::rest::envelope::{Many, One, Paged};
use pd_wire::rest::priority::Priority;
use pd_wire::rest::reference::Reference;
use pd_wire::rest::user::Role;
use strum::VariantArray as _;

use crate::rest::context::RequestContext;
use crate::rest::error::{ApiResult, Error};
use crate::rest::fields::contains;
use crate::rest::response;
use crate::routes::Routes;

/// The features that this installation supports, by their PagerDuty ability names.
const ABILITIES: [&str; 9] = [
    "coordinated_responding",
    "event_rules",
    "manage_api_keys",
    "manage_schedules",
    "read_only_users",
    "service_support_hours",
    "teams",
    "time_based_alert_grouping",
    "urgencies",
];

/// The PagerDuty abilities that `pd` lacks. Requesting one returns 402 rather than 404.
const MISSING_ABILITIES: [&str; 6] = [
    "advanced_reports",
    "invisible_teams",
    "preview_intelligent_alert_grouping",
    "response_operations",
    "sso",
    "team_responders",
];

/// Resources that `pd` lacks, but that clients request in the course of other work. They are served as empty lists.
/// Each entry is a path and the list's JSON key.
const EMPTY_LISTS: [(&str, &str); 13] = [
    ("/addons", "addons"),
    ("/event_orchestrations", "orchestrations"),
    ("/extension_schemas", "extension_schemas"),
    ("/extensions", "extensions"),
    ("/incident_workflows", "incident_workflows"),
    ("/incidents/{id}/past_incidents", "past_incidents"),
    ("/incidents/{id}/related_incidents", "related_incidents"),
    ("/response_plays", "response_plays"),
    ("/rulesets", "rulesets"),
    ("/status_pages", "status_pages"),
    ("/users/{id}/sessions", "user_sessions"),
    ("/v3/schedules", "schedules"),
    ("/v3/schedules/{id}/rotations", "rotations"),
];

pub(super) fn routes() -> Routes {
    let routes = Routes::default()
        .add(endpoints::LIST_ABILITIES, abilities)
        .add(endpoints::TEST_ABILITY, ability)
        .add(endpoints::LIST_LICENSE_ALLOCATIONS, license_allocations)
        .add(endpoints::LIST_LICENSES, licenses)
        .add(endpoints::LIST_PRIORITIES, priorities)
        .add(endpoints::GET_PRIORITY, priority)
        .add(endpoints::LIST_VENDORS, vendors)
        .add(endpoints::GET_VENDOR, vendor);
    // These routes have no endpoint declarations, so that the OpenAPI document does not advertise features that pd
    // lacks.
    EMPTY_LISTS.into_iter().fold(routes, |routes, (path, name)| {
        routes.get(path, Observe, move |cx: RequestContext| async move { empty_list(&cx, name) })
    })
}

fn empty_list(cx: &RequestContext, name: &str) -> ApiResult {
    let page = cx.query.page()?.page_info(false, 0);
    let body =
        serde_json::json!({name: [], "limit": page.limit, "offset": page.offset, "more": false, "total": 0});
    Ok(response::json(StatusCode::OK, &body))
}

async fn abilities(_: RequestContext) -> ApiResult<Abilities> {
    let abilities = ABILITIES.map(str::to_owned).to_vec();
    Ok(Abilities { abilities })
}

async fn ability(_: RequestContext, name: String) -> ApiResult<()> {
    match name.as_str() {
        // This is not one of PagerDuty's abilities, so it is not listed with them.
        TEAM_SCOPE_ABILITY => Ok(()),
        name if ABILITIES.contains(&name) => Ok(()),
        name if MISSING_ABILITIES.contains(&name) => Err(Error::no_ability(name)),
        name => Err(Error::not_found(format!("ability `{name}` not found"))),
    }
}

async fn licenses(cx: RequestContext) -> ApiResult<Many<License>> {
    Ok(Many(vec![license(&cx, Some(cx.state.users.len() as u64))?]))
}

async fn license_allocations(cx: RequestContext) -> ApiResult<Paged<LicenseAllocation>> {
    let view = cx.view()?;
    let license = license(&cx, None)?;
    let (users, page) = cx.query.page()?.take_page(cx.state.users.values());
    let allocations = users.iter().map(|user| LicenseAllocation {
        user: view.reference(user.id),
        license: license.clone(),
        allocated_at: user.created_at.to_iso(),
    });
    Ok(Paged::new(allocations.collect(), page))
}

/// Returns the only license, which is free and covers every user.
pub(super) fn license(cx: &RequestContext, users: Option<u64>) -> Result<License, Error> {
    let id = cx.view()?.license_id().to_string();
    Ok(License {
        head: Reference {
            kind: "license".to_owned(),
            summary: Some("Everybody".to_owned()),
            self_url: Some(cx.links.api("licenses", &id)),
            html_url: None,
            id,
        },
        name: "Everybody".to_owned(),
        description: "All users on this server".to_owned(),
        role_group: "FullUser".to_owned(),
        valid_roles: Role::VARIANTS.to_vec(),
        current_value: users,
        allocations_available: None,
    })
}

/// Lists the priorities, most important first.
async fn priorities(cx: RequestContext) -> ApiResult<Paged<Priority>> {
    let (priorities, page) = cx.query.page()?.take_page(cx.view()?.priorities());
    Ok(Paged::new(priorities, page))
}

async fn priority(cx: RequestContext, id: String) -> ApiResult<One<Priority>> {
    let found =
        id.parse::<PriorityId>().ok().map(|key| cx.view().map(|view| view.priority(key))).transpose()?;
    Ok(One(found.flatten().ok_or_else(|| Error::unknown_id("priority", &id))?))
}

fn vendor_list(cx: &RequestContext) -> Result<Vec<Vendor>, Error> {
    let id_key = cx.id_key()?;
    let vendors = VENDORS.into_iter().map(|vendor| {
        let id = vendor.id(id_key).to_string();
        let name = vendor.name;
        Vendor {
            head: Reference {
                kind: "vendor".to_owned(),
                summary: Some(name.to_owned()),
                self_url: Some(cx.links.api("vendors", &id)),
                html_url: None,
                id,
            },
            name: name.to_owned(),
            description: None,
            generic_service_type: if vendor.kind == IntegrationKind::Email { "email" } else { "api" }
                .to_owned(),
            website_url: vendor.website.map(str::to_owned),
            logo_url: None,
            thumbnail_url: None,
            integration_guide_url: None,
        }
    });
    Ok(vendors.collect())
}

async fn vendors(cx: RequestContext) -> ApiResult<Paged<Vendor>> {
    let query = cx.query.get("query").unwrap_or("");
    let matching = vendor_list(&cx)?.into_iter().filter(|vendor| contains(&vendor.name, query));
    let (vendors, page) = cx.query.page()?.take_page(matching);
    Ok(Paged::new(vendors, page))
}

async fn vendor(cx: RequestContext, id: String) -> ApiResult<One<Vendor>> {
    let found = vendor_list(&cx)?.into_iter().find(|vendor| vendor.head.id == id);
    Ok(One(found.ok_or_else(|| Error::unknown_id("vendor", &id))?))
}

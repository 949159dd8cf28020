//! Small resources that PagerDuty's clients require: abilities, licences, priorities, vendors.

use axum::extract::Path;
use http::StatusCode;
use pd_domain::access::Access::Observe;
use pd_domain::id::PriorityId;
use pd_wire::rest::compat::{Abilities, License, LicenseAllocation, Vendor};
use pd_wire::rest::reference::Reference;
use pd_wire::rest::user::Role;
use strum::VariantArray as _;

use super::routes::Routes;
use crate::rest::context::RequestContext;
use crate::rest::error::{Error, Reply};
use crate::rest::fields::contains;
use crate::rest::reply;

/// PagerDuty's names of what this installation can do.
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

/// PagerDuty's other abilities, which are answered with 402 rather than 404.
const MISSING_ABILITIES: [&str; 6] = [
    "advanced_reports",
    "invisible_teams",
    "preview_intelligent_alert_grouping",
    "response_operations",
    "sso",
    "team_responders",
];

/// What `pd` does not have and clients ask for in passing, with the name of each list.
const EMPTY_LISTS: [(&str, &str); 19] = [
    ("/addons", "addons"),
    ("/business_services", "business_services"),
    ("/escalation_policies/{id}/tags", "tags"),
    ("/event_orchestrations", "orchestrations"),
    ("/extension_schemas", "extension_schemas"),
    ("/extensions", "extensions"),
    ("/incident_workflows", "incident_workflows"),
    ("/incidents/{id}/past_incidents", "past_incidents"),
    ("/incidents/{id}/related_incidents", "related_incidents"),
    ("/response_plays", "response_plays"),
    ("/rulesets", "rulesets"),
    ("/service_dependencies/technical_services/{id}", "relationships"),
    ("/status_pages", "status_pages"),
    ("/tags", "tags"),
    ("/teams/{id}/tags", "tags"),
    ("/users/{id}/sessions", "user_sessions"),
    ("/users/{id}/tags", "tags"),
    ("/v3/schedules", "schedules"),
    ("/v3/schedules/{id}/rotations", "rotations"),
];

pub(super) fn routes() -> Routes {
    let empty = |routes: Routes, (path, name): (&'static str, &'static str)| {
        routes.get(path, Observe, move |cx: RequestContext| async move { empty_list(&cx, name) })
    };
    EMPTY_LISTS
        .into_iter()
        .fold(Routes::default(), empty)
        .get("/abilities", Observe, abilities)
        .get("/abilities/{name}", Observe, ability)
        .get("/license_allocations", Observe, license_allocations)
        .get("/licenses", Observe, licenses)
        .get("/priorities", Observe, priorities)
        // An addition of `pd`, because `self` leads there.
        .get("/priorities/{id}", Observe, priority)
        .get("/vendors", Observe, vendors)
        .get("/vendors/{id}", Observe, vendor)
}

fn empty_list(cx: &RequestContext, name: &str) -> Reply {
    let page = cx.query.page()?.page_info(false, 0);
    let body =
        serde_json::json!({name: [], "limit": page.limit, "offset": page.offset, "more": false, "total": 0});
    Ok(reply::json(StatusCode::OK, &body))
}

async fn abilities(_: RequestContext) -> Reply {
    let abilities = ABILITIES.map(str::to_owned).to_vec();
    Ok(reply::json(StatusCode::OK, &Abilities { abilities }))
}

async fn ability(_: RequestContext, Path(name): Path<String>) -> Reply {
    match name.as_str() {
        name if ABILITIES.contains(&name) => reply::no_content(),
        name if MISSING_ABILITIES.contains(&name) => Err(Error::no_ability(name)),
        name => Err(Error::not_found(format!("no ability called `{name}`"))),
    }
}

async fn licenses(cx: RequestContext) -> Reply {
    reply::many(vec![license(&cx, Some(cx.state.users.len() as u64))?])
}

async fn license_allocations(cx: RequestContext) -> Reply {
    let (view, license) = (cx.view()?, license(&cx, None)?);
    let (users, page) = cx.query.page()?.take_page(cx.state.users.values());
    let allocations = users.iter().map(|user| LicenseAllocation {
        user: view.reference(user.id),
        license: license.clone(),
        allocated_at: user.created_at.to_iso(),
    });
    reply::paged(allocations.collect(), page)
}

/// The only licence: it is free, and for every user.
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
        description: "every user of this installation".to_owned(),
        role_group: "FullUser".to_owned(),
        valid_roles: Role::VARIANTS.to_vec(),
        current_value: users,
        allocations_available: None,
    })
}

/// Most important first.
async fn priorities(cx: RequestContext) -> Reply {
    let (priorities, page) = cx.query.page()?.take_page(cx.view()?.priorities());
    reply::paged(priorities, page)
}

async fn priority(cx: RequestContext, Path(id): Path<String>) -> Reply {
    let found =
        id.parse::<PriorityId>().ok().map(|key| cx.view().map(|view| view.priority(key))).transpose()?;
    reply::one(found.flatten().ok_or_else(|| Error::unknown_id("priority", &id))?)
}

/// Vendors whose integrations were tested with this API; an integration works without one.
const VENDORS: [(&str, &str); 4] = [
    ("Alertmanager", "https://prometheus.io/docs/alerting/latest/alertmanager/"),
    ("Grafana", "https://grafana.com/"),
    ("Sensu", "https://sensu.io/"),
    ("Zabbix", "https://www.zabbix.com/"),
];

fn vendor_list(cx: &RequestContext) -> Result<Vec<Vendor>, Error> {
    let view = cx.view()?;
    let vendors = (0u64..).zip(VENDORS).map(|(n, (name, website))| {
        let id = view.vendor_id(n).to_string();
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
            website_url: Some(website.to_owned()),
            logo_url: None,
            thumbnail_url: None,
            integration_guide_url: None,
        }
    });
    Ok(vendors.collect())
}

async fn vendors(cx: RequestContext) -> Reply {
    let query = cx.query.get("query").unwrap_or("");
    let wanted = vendor_list(&cx)?.into_iter().filter(|vendor| contains(&vendor.name, query));
    let (vendors, page) = cx.query.page()?.take_page(wanted);
    reply::paged(vendors, page)
}

async fn vendor(cx: RequestContext, Path(id): Path<String>) -> Reply {
    let found = vendor_list(&cx)?.into_iter().find(|vendor| vendor.head.id == id);
    reply::one(found.ok_or_else(|| Error::unknown_id("vendor", &id))?)
}

//! Translates business services, service dependencies and tags.

use std::collections::{BTreeMap, BTreeSet};

use pd_base::kind::Kind;
use pd_wire::configuration::{BusinessService, SupportingService, Tag};

use super::services::Catalog;
use super::translate::names;
use super::{Account, Names, read, target, verbatim};
use crate::builder::Builder;
use crate::field::{Field, id, items, text};
use crate::json;

/// Translates business services, dependencies and tags. Must be called after users, teams, policies and services
/// have been translated.
pub(super) fn translate(out: &mut Builder, account: &Account, catalog: &Catalog, teams: &Names) {
    let business_names = names(out, Kind::BusinessService, "business service", &account.business_services);
    let mut dependencies = dependencies(out, account, &catalog.services, &business_names);
    let service_ids: BTreeMap<_, _> = catalog.services.iter().map(|(id, name)| (name, id)).collect();
    for service in out.file.services.iter_mut().flatten() {
        service.depends_on = service_ids.get(&service.name).and_then(|id| dependencies.remove(*id));
    }
    for raw in &account.business_services {
        let business = read(out, "business services", raw, |_, business| {
            business.ignore(&["type", "name"]);
            BusinessService {
                name: business_names.get(&id(business)).cloned().unwrap_or_default(),
                description: verbatim(&business["description"]),
                point_of_contact: verbatim(&business["point_of_contact"]),
                team: teams.get(&target(&business["team"])).cloned(),
                depends_on: dependencies.remove(&id(business)),
            }
        });
        out.file.business_services.get_or_insert_default().push(business);
    }
    for raw in &account.tags {
        let tag = read(out, "tags", raw, |out, field| tag(out, field, teams, &catalog.policies));
        out.file.tags.get_or_insert_default().push(tag);
    }
}

/// Returns the dependencies of each service or business service, keyed by its ID in the source.
fn dependencies(
    out: &mut Builder,
    account: &Account,
    services: &Names,
    business_services: &Names,
) -> BTreeMap<String, Vec<SupportingService>> {
    let edges = account.relationships.iter().map(|relationship| {
        (json::id(&relationship["dependent_service"]), json::id(&relationship["supporting_service"]))
    });
    let mut found: BTreeMap<String, Vec<SupportingService>> = BTreeMap::new();
    for (dependent, supporting) in edges.collect::<BTreeSet<_>>() {
        let Some(name) = services.get(&dependent).or_else(|| business_services.get(&dependent)) else {
            continue;
        };
        let dependency = SupportingService {
            service: services.get(&supporting).cloned(),
            business_service: business_services.get(&supporting).cloned(),
        };
        if dependency == SupportingService::default() {
            out.skip(name, "dependencies on services that were not imported");
        } else {
            found.entry(dependent).or_default().push(dependency);
        }
    }
    found
}

fn tag(out: &mut Builder, tag: &Field, teams: &Names, policies: &Names) -> Tag {
    tag.ignore(&["type"]);
    let tagged = |kind: &str, names: &Names| {
        items(&tag[kind]).filter_map(|reference| names.get(&target(reference)).cloned()).collect()
    };
    Tag {
        label: out.free_name(Kind::Tag, text(&tag["label"])),
        users: tagged("users", &out.emails),
        teams: tagged("teams", teams),
        escalation_policies: tagged("escalation_policies", policies),
    }
}

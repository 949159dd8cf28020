//! Assigns integrations and heartbeats to their teams' services, and translates maintenance windows.

use std::collections::BTreeMap;

use pd_base::kind::Kind;
use pd_wire::configuration::seconds::{DAY, length};
use pd_wire::configuration::{Heartbeat, Rule, Service, Window};

use super::conditions::{DEFAULT_PRIORITY, Part, Test};
use super::escalations::Escalations;
use super::integrations::{Source, source};
use super::rewrites::{self, Alert, Change, Rewrite};
use super::teams::{Flow, one_team};
use super::{Keys, description, in_seconds};
use crate::builder::Builder;
use crate::field::{Field, id, items, non_blank, text, time};

/// The service name and integration name of each integration, keyed by its Opsgenie ID.
pub(super) type IntegrationNames = BTreeMap<String, (String, String)>;

/// The services created so far, keyed by the ID of the team or other responder that they page.
struct Owners<'a> {
    escalations: Escalations<'a>,
    sources: &'a [Source<'a>],
    global_policies: Vec<Rewrite>,
    flows: BTreeMap<String, (usize, Flow)>,
}

pub(super) fn services(out: &mut Builder, account: &Field, keys: &Keys) -> IntegrationNames {
    let escalations = Escalations::new(out, account);
    let mut unused = keys.0.clone();
    let sources: Vec<_> = items(&account["integrations"])
        .filter_map(|integration| source(out, account, integration, &mut unused))
        .collect();
    unused.keys().for_each(|name| out.skip(name, "keys that do not match any integration name"));
    let global_policies = rewrites::policies(out, account, &account["alertPolicies"]);
    let mut owners = Owners { escalations, sources: &sources, global_policies, flows: BTreeMap::new() };
    for team in items(&account["teams"]) {
        let flow = Flow::for_team(out, account, &mut owners.escalations, team);
        let index = owners.add(out, id(team), flow, true);
        out.service_at(index).description = description(team);
    }
    let mut places = IntegrationNames::new();
    for source in &sources {
        let name = &source.integration.name;
        let index = owners.service(out, name, &source.owner, source.responder);
        let service = out.service_at(index);
        service.integrations.get_or_insert_default().push(source.integration.clone());
        places.insert(source.id.clone(), (service.name.clone(), name.clone()));
    }
    items(&account["heartbeats"]).for_each(|entry| heartbeat(out, &mut owners, entry));
    sources.iter().rev().for_each(|source| silence(out, source));
    items(&account["maintenance"]).for_each(|maintenance| window(out, maintenance, &places));
    places
}

impl Owners<'_> {
    fn add(&mut self, out: &mut Builder, owner: String, flow: Flow, is_team: bool) -> usize {
        let mut alert = Alert::default();
        let sources =
            self.sources.iter().filter(|source| source.owner == owner || (is_team && source.is_open));
        sources.clone().for_each(|source| alert.merge(&source.alert));
        alert.apply(&Test::ALWAYS, &self.global_policies);
        let scope = if sources.clone().any(|source| source.is_open) { one_team() } else { Test::ALWAYS };
        let index = flow.services(out, alert, &scope);
        self.flows.insert(owner, (index, flow));
        index
    }

    /// Returns the index of the service for a team or responder, creating the service if necessary.
    fn service(&mut self, out: &mut Builder, name: &str, owner: &str, responder: Option<&Field>) -> usize {
        if owner.is_empty() {
            out.skip(
                name,
                "integrations and heartbeats without a team (alerts without a responder page an admin)",
            );
        }
        if let Some((index, _)) = self.flows.get(owner) {
            return *index;
        }
        let paging = responder.and_then(|responder| self.escalations.paging(out, responder));
        if responder.is_none() && !owner.is_empty() {
            out.skip(
                name,
                "integrations and heartbeats whose team the API did not return (they page an admin)",
            );
        }
        let flow = Flow::for_responder(paging.unwrap_or_else(|| out.fallback_service()));
        self.add(out, owner.to_owned(), flow, false)
    }
}

/// Suppresses the alerts that an integration silences. The rule is inserted before all routes, so that it applies
/// wherever an alert would be routed.
fn silence(out: &mut Builder, source: &Source<'_>) {
    let (name, Some(when)) = (&source.integration.name, source.silenced.text()) else { return };
    match out.checked_global(when) {
        Ok(when) => {
            let name = out.unique_name(Kind::EventRule, name);
            let rule = Rule { name, when: Some(when), suppress: true, stop: true, ..Rule::default() };
            out.file.event_rules.get_or_insert_default().insert(0, rule);
        }
        Err(reason) => out.skip(
            name,
            &format!("suppress or ignore settings on integrations with {reason} (pd pages for these alerts)"),
        ),
    }
}

/// Adds a heartbeat to the service that its alert would be routed to.
fn heartbeat(out: &mut Builder, owners: &mut Owners<'_>, heartbeat: &Field) {
    let name = text(&heartbeat["name"]).to_owned();
    let owner = id(&heartbeat["ownerTeam"]);
    let index = owners.service(out, &name, &owner, None);
    let message = non_blank(&heartbeat["alertMessage"]);
    let default_message = format!("{name} is expired");
    let priority = non_blank(&heartbeat["alertPriority"]).unwrap_or_else(|| DEFAULT_PRIORITY.to_owned());
    let tags: Vec<_> = items(&heartbeat["alertTags"]).map(|tag| text(tag).to_lowercase()).collect();
    if message.as_ref().is_some_and(|message| *message != default_message)
        || priority != DEFAULT_PRIORITY
        || !tags.is_empty()
    {
        out.skip(&name, "heartbeat messages, tags and priorities (used only to choose the service)");
    }
    heartbeat.ignore(&["description", "expired", "lastPingTime"]);
    let sets =
        [(Part::Priority, Some(priority)), (Part::Text("summary"), message.or(Some(default_message)))].into();
    let mut alert = Alert::only(Change { sets, tags, clears_tags: true, ..Change::default() });
    alert.apply(&Test::ALWAYS, &owners.global_policies);
    let (to, is_exact) =
        owners.flows.get(&owner).map_or((None, true), |(_, flow)| flow.route_heartbeat(alert));
    if !is_exact {
        out.skip(
            &name,
            "heartbeats that may be affected by a policy, a route with no recipient or a skipped route (pd pages for them)",
        );
    }
    let to = to.unwrap_or_else(|| out.fallback_service());
    let own = out.service_at(index).clone();
    let is_equivalent = own.escalation_policy == to.escalation_policy
        && own.auto_resolve_timeout.is_none()
        && own.auto_pause.as_ref().is_none_or(|_| own.auto_pause == to.auto_pause);
    let mut service = own.name;
    if !is_equivalent {
        service = out.unique_name(Kind::Service, &format!("{service} / {name}"));
        out.file.services.get_or_insert_default().push(Service { name: service.clone(), ..to });
    }
    let period =
        Some(length(in_seconds(&heartbeat["interval"], &heartbeat["intervalUnit"]).clamp(60, 366 * DAY)));
    let new = Heartbeat {
        name,
        service,
        period,
        paused: Some(heartbeat["enabled"] == false),
        ..Heartbeat::default()
    };
    out.file.heartbeats.get_or_insert_default().push(new);
}

/// Adds a maintenance window. It covers only alerts from the integrations that the window lists, whichever service
/// those alerts are routed to.
fn window(out: &mut Builder, maintenance: &Field, places: &IntegrationNames) {
    let description = non_blank(&maintenance["description"]).unwrap_or_else(|| id(maintenance));
    let start = time(&maintenance["time"]["startDate"]);
    let end = time(&maintenance["time"]["endDate"]);
    if maintenance["status"] == "cancelled" || end.is_some_and(|end| end <= out.now) {
        return maintenance.mark_all_read();
    }
    let disabling = items(&maintenance["rules"]).filter(|rule| rule["state"] != "enabled");
    let tests: Vec<_> =
        disabling.filter_map(|rule| Some(Test::integration(&places.get(&id(&rule["entity"]))?.1))).collect();
    if end.is_none() || tests.len() < items(&maintenance["rules"]).count() {
        out.skip(&description, "maintenance windows that apply to policies or have no end date");
    }
    maintenance.ignore(&["status", "time.type", "rules.state", "rules.entity"]);
    let when = tests.iter().fold(Test::NEVER, |all, test| all.or(test)).text();
    let (Some(end), Some(when)) = (end, when) else { return };
    let Some(when) = crate::routes::checked(when).ok().filter(|_| maintenance.is_understood()) else {
        return out
            .skip(&description, "maintenance windows with too many integrations or unsupported fields");
    };
    let start = start.filter(|start| *start > out.now).map(|start| start.to_iso());
    let window =
        Window { description, when: Some(when), start, end: Some(end.to_iso()), ..Window::default() };
    out.file.maintenance_windows.get_or_insert_default().push(window);
}

//! Translates services and maintenance windows.

use std::collections::BTreeMap;

use pd_base::integration::IntegrationKind;
use pd_base::integration::settings::Settings;
use pd_base::kind::EVENTS_V2;
use pd_domain::event::routing_key::RoutingKey;
use pd_domain::service::vendor::Vendor;
use pd_wire::configuration::{DurationValue, Grouping, Integration, Service, SupportHours, Weekly, Window};
use serde_json::Value;

use super::{Account, Names, day_name, minutes, read, seconds, target, team_names, verbatim};
use crate::builder::Builder;
use crate::field::{Field, id, items, number, text};
use crate::json;

/// The shortest window that PagerDuty offers for content-based grouping, in seconds.
const WINDOW_MIN: u64 = 300;
/// Integration settings that only `pd` has.
const PD_ONLY_SETTINGS: [&str; 3] = ["templates", "responders", "scope"];

/// Maps IDs in the source to names in `pd`. Objects that were not imported are omitted.
pub(super) struct Catalog {
    pub(super) services: Names,
    pub(super) policies: Names,
    /// The service name and integration name for each integration whose past alerts can be replayed as events.
    /// Integrations without a key are included, so that the replay shows that their alerts reach no one.
    pub(super) integrations: BTreeMap<String, (String, String)>,
}

impl Catalog {
    pub(super) fn new(services: Names, policies: Names) -> Self {
        Self { services, policies, integrations: BTreeMap::new() }
    }
}

pub(super) fn services(out: &mut Builder, account: &Account, catalog: &mut Catalog) {
    let mut settings = BTreeMap::new();
    for setting in &account.grouping {
        settings.extend(read(out, "alert grouping settings", setting, grouping_setting));
    }
    let mut services = Vec::new();
    for raw in &account.services {
        let found = read(out, "services", raw, |out, field| {
            // PagerDuty's auto-pause applies only to transient alerts and cannot be imported, so report it as
            // skipped. If the source is `pd`, auto-pause applies to every alert and is imported from the source's
            // export.
            let pause = &field["auto_pause_notifications_parameters"];
            if pause["enabled"] == true && account.export.is_none() {
                let reason = "auto-pause for transient alerts (pd pages immediately for all alerts)";
                out.skip(text(&field["name"]), reason);
            }
            pause.ignore(&["timeout", "recommended_timeout"]);
            service(out, field, catalog, &settings)
        });
        let Some(service) = found else { continue };
        let integration = |raw_integration| integration(out, &service.name, raw_integration, catalog);
        let integrations = Some(json::items(&raw["integrations"]).filter_map(integration).collect());
        services.push(Service { integrations, ..service });
    }
    out.file.services = Some(services);
}

/// Translates a service, without its integrations and rules. `settings` holds the alert grouping settings, keyed by
/// service ID.
fn service(
    out: &mut Builder,
    service: &Field,
    catalog: &mut Catalog,
    settings: &BTreeMap<String, Option<Grouping>>,
) -> Option<Service> {
    service.ignore(&["type", "name", "last_incident_timestamp", "alert_creation"]);
    // These fields are translated separately.
    service.ignore(&["integrations", "orchestration", "active", "rules"]);
    let name = catalog.services.get(&id(service)).cloned().unwrap_or_default();
    let what = format!("service `{name}`");
    let Some(policy) = catalog.policies.get(&target(&service["escalation_policy"])).cloned() else {
        service.mark_all_read();
        out.note(&what, "its escalation policy was not imported");
        catalog.services.remove(&id(service));
        return None;
    };
    let teams = team_names(out, &service["teams"], &what);
    let owners = out.file.escalation_policies.iter().flatten().find(|imported| imported.name == policy);
    if !teams.iter().all(|team| {
        owners.is_some_and(|owner| owner.teams.iter().flatten().any(|owner_team| owner_team == team))
    }) {
        out.skip(
            &name,
            "teams assigned to services (in pd, a service belongs to its escalation policy's teams)",
        );
    }
    let rule = &service["incident_urgency_rule"];
    let by_hours = rule["type"].one_of(&[("use_support_hours", true), ("constant", false)]) == Some(true);
    let constant = verbatim(&rule["urgency"]).unwrap_or_else(|| "high".to_owned());
    rule.ignore(&["during_support_hours.type", "outside_support_hours.type"]);
    let part = |name: &str| verbatim(&rule[name]["urgency"]).filter(|_| by_hours);
    let parameters = &service["alert_grouping_parameters"];
    let setting = settings.get(&id(service));
    if setting.is_some() || !parameters.is_default() {
        // These are legacy forms of the same settings.
        service.ignore(&["alert_grouping", "alert_grouping_timeout"]);
    }
    let grouping = match setting {
        Some(setting) => {
            parameters.mark_all_read();
            setting.clone()
        }
        None => grouping(out, &what, parameters, |timeout| seconds(timeout).map(|_| minutes(timeout))),
    };
    let statuses = ["disabled", "active", "warning", "critical", "maintenance"]
        .map(|status| (status, status == "disabled"));
    Some(Service {
        description: verbatim(&service["description"]),
        disabled: service["status"].one_of(&statuses).unwrap_or_default(),
        escalation_policy: policy,
        urgency: Some(if by_hours { "support_hours".to_owned() } else { constant }),
        during_support_hours: part("during_support_hours"),
        outside_support_hours: part("outside_support_hours"),
        acknowledgement_timeout: seconds(&service["acknowledgement_timeout"]),
        auto_resolve_timeout: seconds(&service["auto_resolve_timeout"]),
        reminder_interval: seconds(&service["reminder_interval"]),
        hand_over_acknowledged: service["hand_over_acknowledged"] == true,
        reopen_within: seconds(&service["reopen_within"]),
        support_hours: hours(&service["support_hours"]),
        urgency_at_start: scheduled_urgency(service, "support_hours_start"),
        urgency_at_end: scheduled_urgency(service, "support_hours_end"),
        grouping,
        name,
        ..Service::default()
    })
}

fn hours(hours: &Field) -> Option<SupportHours> {
    let days = days(&hours["days_of_week"]);
    (!days.is_empty() && (hours["type"].is_default() || hours["type"] == "fixed_time_per_day")).then(|| {
        SupportHours {
            time_zone: text(&hours["time_zone"]).to_owned(),
            days,
            start: text(&hours["start_time"]).to_owned(),
            end: text(&hours["end_time"]).to_owned(),
        }
    })
}

fn days(numbers: &Field) -> Vec<String> {
    items(numbers).filter_map(day_name).collect()
}

fn scheduled_urgency(service: &Field, edge: &str) -> Option<String> {
    let is_match = |action: &&Field| action["type"] == "urgency_change" && action["at"]["name"] == edge;
    let action = items(&service["scheduled_actions"]).find(is_match)?;
    action.ignore(&["at.type"]);
    verbatim(&action["to_urgency"])
}

/// Translates alert grouping. An alert that joins an existing incident pages no one, so `pd` must never group
/// alerts that PagerDuty might have kept apart.
///
/// `parameters` is either a service's grouping parameters or a standalone grouping setting. The two differ only in
/// the unit of the timeout for time-based grouping, so the caller passes `timeout` to parse it.
fn grouping(
    out: &mut Builder,
    what: &str,
    parameters: &Field,
    timeout: fn(&Field) -> Option<DurationValue>,
) -> Option<Grouping> {
    let config = &parameters["config"];
    let window = seconds(&config["time_window"]);
    let recommended = seconds(&config["recommended_time_window"]);
    let any = config["aggregate"].one_of(&[("any", true), ("all", false)]).unwrap_or_default();
    let fields = items(&config["fields"]).filter_map(verbatim).collect();
    let timeout = timeout(&config["timeout"]);
    let grouping = match parameters["type"].as_str()? {
        "time" => Grouping { fields: None, any: false, within: timeout },
        "content_based" => {
            let within = window.or(recommended).unwrap_or_else(|| {
                out.note(what, "its grouping window, which the API did not return (set to 5 minutes)");
                DurationValue::Seconds(WINDOW_MIN)
            });
            Grouping { fields: Some(fields), any, within: Some(within) }
        }
        other => {
            parameters.mark_all_read();
            out.note(what, &format!("{other} alert grouping (pd pages for each alert)"));
            return None;
        }
    };
    if !config.is_understood() {
        out.note(what, "unsupported alert grouping settings (pd pages for each alert)");
        return None;
    }
    Some(grouping)
}

/// Returns a setting's grouping for each of its services, by service ID. One setting can group alerts from several
/// services.
fn grouping_setting(out: &mut Builder, setting: &Field) -> Vec<(String, Option<Grouping>)> {
    setting.ignore(&["description"]);
    let what = format!("alert grouping setting `{}`", text(&setting["name"]));
    let services = items(&setting["services"]);
    if services.len() > 1 {
        out.note(
            &what,
            &format!("grouping across {} services (pd groups alerts per service)", services.len()),
        );
    }
    let grouping = grouping(out, &what, setting, seconds);
    services.map(|service| (target(service), grouping.clone())).collect()
}

fn integration(out: &mut Builder, service: &str, raw: &Value, catalog: &mut Catalog) -> Option<Integration> {
    let what = format!("service `{service}`");
    let name = raw["name"].as_str().or(raw["summary"].as_str()).unwrap_or("Events").to_owned();
    // If the source is `pd`, some vendors have different IDs than in PagerDuty, so also look them up by name.
    let vendor = ["id", "summary"].iter().find_map(|field| Vendor::named(raw["vendor"][field].as_str()?));
    if let Some(unknown) =
        raw["vendor"]["summary"].as_str().or(raw["vendor"]["id"].as_str()).filter(|_| vendor.is_none())
    {
        out.note(&what, &format!("the vendor `{unknown}` of integration `{name}`, which pd does not know; test the alert source"));
    }
    let vendor_type = vendor.map_or(EVENTS_V2, |vendor| vendor.kind.type_name());
    let vendor = vendor.map(|vendor| vendor.name.to_owned());
    let is_email = raw["integration_email"].is_string();
    let is_setting = |field: &str| field.contains("email") || PD_ONLY_SETTINGS.contains(&field);
    let (kind, key) = read(out, "integrations", raw, |out, object| {
        object.ignore(&["type", "name", "service", "vendor"]);
        object
            .entries()
            .filter(|(field, _)| is_setting(field))
            .for_each(|(_, setting)| setting.mark_all_read());
        if object["signed"] == true {
            out.note(
                &what,
                &format!(
                    "the signing secret for `{name}` (unsigned requests are accepted until you set it again)"
                ),
            );
        }
        let kind = text(&object["type"]);
        (kind.strip_suffix("_reference").unwrap_or(kind).to_owned(), key(&object["integration_key"]))
    });
    let fields = raw.as_object().into_iter().flatten();
    let fields =
        fields.filter(
            |(field, _)| {
                if is_email { is_setting(field) } else { PD_ONLY_SETTINGS.contains(&field.as_str()) }
            },
        );
    let settings =
        serde_json::from_value::<Settings>(fields.map(|(name, value)| (name, value.clone())).collect());
    let settings = match settings {
        Ok(settings) => Some(settings).filter(|settings| !settings.is_empty()),
        Err(error) => {
            out.note(&what, &format!("integration `{name}`: {error}"));
            return None;
        }
    };
    if is_email {
        out.note(
            &what,
            &format!("email delivery to `{name}` (point its alert sources at this installation)"),
        );
        let kind = Some(IntegrationKind::Email.type_name().to_owned());
        return Some(Integration { name, vendor, kind, settings, ..Integration::default() });
    }
    let integration_kind = IntegrationKind::from_type_name(&kind);
    if !kind.is_empty() && integration_kind.type_name() != kind {
        let reason = format!(
            "the payload format of `{name}` ({kind}); test the alert source, which may need a webhook \
             integration with templates"
        );
        out.note(&what, &reason);
    } else if settings.is_none() && integration_kind != IntegrationKind::Opsgenie {
        catalog.integrations.insert(json::id(raw), (service.to_owned(), name.clone()));
    }
    if key.is_none() {
        out.note(
            &what,
            &format!("the key for integration `{name}`, which is missing or not 32 characters long"),
        );
    }
    let is_default = kind.is_empty() || (kind == EVENTS_V2 && vendor_type == EVENTS_V2);
    let kind = (!is_default).then_some(kind);
    Some(Integration { name, vendor, kind, key: Some(key?), settings, secret: None })
}

/// Returns the routing key, or `None` if it is hidden or is not a valid `pd` routing key.
pub(super) fn key(field: &Field) -> Option<String> {
    verbatim(field).filter(|key| key.parse::<RoutingKey>().is_ok())
}

pub(super) fn window(out: &mut Builder, window: &Field, catalog: &Catalog) -> Option<Window> {
    window.ignore(&["type", "sequence_number", "created_by", "teams", "status", "recurrence.type"]);
    let description = text(&window["description"]).to_owned();
    let what = format!("maintenance window `{description}`");
    let mut services = Vec::new();
    for service in items(&window["services"]) {
        match catalog.services.get(&target(service)) {
            Some(name) => services.push(name.clone()),
            None => out.note(&what, "one of its services was not imported"),
        }
    }
    // Only a `pd` source has conditions and recurring windows. A window with a condition and no services covers
    // every service.
    let when = verbatim(&window["condition"]);
    if services.is_empty() && (when.is_none() || items(&window["services"]).len() > 0) {
        window.mark_all_read();
        out.note(&what, "the window has no services");
        return None;
    }
    let recurrence = &window["recurrence"];
    let weekly = recurrence.is_object().then(|| Weekly {
        time_zone: text(&recurrence["time_zone"]).to_owned(),
        days: days(&recurrence["days_of_week"]),
        start: text(&recurrence["start_time_of_day"]).to_owned(),
        duration: DurationValue::Seconds(number(&recurrence["duration_seconds"])),
        until: verbatim(&recurrence["until"]),
    });
    let [start, end] =
        ["start_time", "end_time"].map(|name| verbatim(&window[name]).filter(|_| weekly.is_none()));
    window.ignore(&super::METADATA_FIELDS);
    if !window.is_understood() {
        out.note(
            &what,
            "the maintenance window uses unsupported fields, so it will not stop alerts from paging",
        );
        return None;
    }
    Some(Window { start, end, description, services, when, weekly, ..Window::default() })
}

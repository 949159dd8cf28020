//! Translates services and maintenance windows.

use std::collections::BTreeMap;

use pd_base::integration::IntegrationKind;
use pd_base::kind::EVENTS_V2;
use pd_wire::configuration::{DurationValue, Grouping, Integration, Service, SupportHours, Weekly, Window};
use serde_json::Value;

use super::{Names, day_name};
use crate::builder::Builder;
use crate::json::{id, items, number, positive, text, verbatim};

/// The shortest pause that PagerDuty offers, in seconds.
const PAUSE_MIN: u64 = 120;

/// One that is not carried over is removed from `names`. `settings` are those for grouping, by the id of the service.
pub(super) fn service(
    out: &mut Builder,
    service: &Value,
    names: &mut Names,
    policies: &Names,
    settings: &BTreeMap<String, &Value>,
) -> Option<Service> {
    let name = names.get(&id(service)).cloned().unwrap_or_default();
    let what = format!("service `{name}`");
    let Some(policy) = policies.get(&id(&service["escalation_policy"])).cloned() else {
        out.note(&what, "its escalation policy is not carried over");
        names.remove(&id(service));
        return None;
    };
    let length = |name: &str| positive(&service[name]).map(DurationValue::Seconds);
    let rule = &service["incident_urgency_rule"];
    let constant = rule["urgency"].as_str().unwrap_or("high").to_owned();
    let by_hours = text(&rule["type"]) == "use_support_hours";
    let part = |name: &str| rule[name]["urgency"].as_str().filter(|_| by_hours).map(str::to_owned);
    let pause = auto_pause(out, &what, &service["auto_pause_notifications_parameters"]);
    let grouping = match settings.get(&id(service)) {
        // Settings count seconds.
        Some(setting) => grouping(out, &what, setting, 1),
        None => grouping(out, &what, &service["alert_grouping_parameters"], 60),
    };
    Some(Service {
        description: verbatim(&service["description"]),
        disabled: text(&service["status"]) == "disabled",
        escalation_policy: policy,
        urgency: Some(if by_hours { "support_hours".to_owned() } else { constant }),
        during_support_hours: part("during_support_hours"),
        outside_support_hours: part("outside_support_hours"),
        acknowledgement_timeout: length("acknowledgement_timeout"),
        auto_resolve_timeout: length("auto_resolve_timeout"),
        reminder_interval: length("reminder_interval"),
        hand_over_acknowledged: service["hand_over_acknowledged"].as_bool().unwrap_or_default(),
        reopen_within: length("reopen_within"),
        auto_pause: pause,
        support_hours: hours(&service["support_hours"]),
        urgency_at_start: scheduled_urgency(service, "support_hours_start"),
        urgency_at_end: scheduled_urgency(service, "support_hours_end"),
        grouping,
        integrations: Some(integrations(out, &what, service)),
        event_rules: None,
        name,
    })
}

fn hours(hours: &Value) -> Option<SupportHours> {
    let days = days(&hours["days_of_week"]);
    (!days.is_empty()).then(|| SupportHours {
        time_zone: text(&hours["time_zone"]).to_owned(),
        days,
        start: text(&hours["start_time"]).to_owned(),
        end: text(&hours["end_time"]).to_owned(),
    })
}

fn days(numbers: &Value) -> Vec<String> {
    items(numbers).filter_map(day_name).collect()
}

fn scheduled_urgency(service: &Value, edge: &str) -> Option<String> {
    let action = items(&service["scheduled_actions"]).find(|action| text(&action["at"]["name"]) == edge);
    action.and_then(|action| action["to_urgency"].as_str()).map(str::to_owned)
}

/// How long alerts are paused before they page. 0 means the pause that PagerDuty recommends.
fn auto_pause(out: &mut Builder, what: &str, given: &Value) -> Option<DurationValue> {
    if given["enabled"] != true {
        return None;
    }
    let some = |name: &str| positive(&given[name]);
    let seconds = some("timeout").or_else(|| some("recommended_timeout")).unwrap_or_else(|| {
        let why = "the recommended pause before notifications, which PagerDuty did not name";
        out.note(what, &format!("{why}: it is {} minutes here", PAUSE_MIN / 60));
        PAUSE_MIN
    });
    Some(DurationValue::Seconds(seconds))
}

/// Services and settings differ only in the `unit`, in seconds, of the timeout of a grouping by time alone.
fn grouping(out: &mut Builder, what: &str, given: &Value, unit: u64) -> Option<Grouping> {
    let config = &given["config"];
    let some = |name: &str| positive(&config[name]);
    match given["type"].as_str()? {
        "time" => {
            let within = some("timeout").map(|time| DurationValue::Seconds(time.saturating_mul(unit)));
            Some(Grouping { fields: None, any: false, within })
        }
        kind @ ("content_based" | "content_based_intelligent") => {
            if kind == "content_based_intelligent" {
                out.note(what, "the intelligent part of its grouping of alerts: it goes by the fields alone");
            }
            Some(Grouping {
                fields: Some(items(&config["fields"]).filter_map(Value::as_str).map(str::to_owned).collect()),
                any: text(&config["aggregate"]) == "any",
                within: some("time_window")
                    .or_else(|| some("recommended_time_window"))
                    .map(DurationValue::Seconds),
            })
        }
        other => {
            out.note(what, &format!("{other} grouping of alerts: nobody could say why alerts were joined"));
            None
        }
    }
}

/// Settings by the id of the service. One setting may join alerts of several services.
pub(super) fn grouping_settings<'a>(out: &mut Builder, settings: &'a [Value]) -> BTreeMap<String, &'a Value> {
    let mut found = BTreeMap::new();
    for setting in settings {
        let services: Vec<&Value> = items(&setting["services"]).collect();
        if services.len() > 1 {
            let why =
                format!("it joins alerts of {} services; here each service groups its own", services.len());
            out.note(&format!("alert grouping setting `{}`", text(&setting["name"])), &why);
        }
        found.extend(services.into_iter().map(|service| (id(service), setting)));
    }
    found
}

fn integrations(out: &mut Builder, what: &str, service: &Value) -> Vec<Integration> {
    let mut found = Vec::new();
    for integration in items(&service["integrations"]) {
        let name =
            integration["name"].as_str().or(integration["summary"].as_str()).unwrap_or("Events").to_owned();
        if integration["integration_email"].is_string() {
            match mail_integration(&name, integration) {
                Ok(integration) => {
                    out.note(
                        what,
                        &format!(
                            "the delivery of mail to `{name}`: its senders must reach this installation"
                        ),
                    );
                    found.push(integration);
                }
                Err(error) => out.note(what, &format!("the integration `{name}`: {error}")),
            }
            continue;
        }
        let Some(key) = integration["integration_key"].as_str().filter(|key| key.len() == 32) else {
            out.note(what, &format!("the integration `{name}`, which has no key of 32 characters"));
            continue;
        };
        let kind = text(&integration["type"]);
        let kind = kind.strip_suffix("_reference").unwrap_or(kind);
        found.push(Integration {
            name,
            kind: (!kind.is_empty() && kind != EVENTS_V2).then(|| kind.to_owned()),
            key: Some(key.to_owned()),
            ..Integration::default()
        });
    }
    found
}

pub(super) fn window(out: &mut Builder, window: &Value, service_names: &Names) -> Option<Window> {
    let description = text(&window["description"]).to_owned();
    let what = format!("maintenance window `{description}`");
    let mut services = Vec::new();
    for service in items(&window["services"]) {
        match service_names.get(&id(service)) {
            Some(name) => services.push(name.clone()),
            None => out.note(&what, "a service that is not carried over"),
        }
    }
    let when = window["condition"].as_str().map(str::to_owned);
    if services.is_empty() && when.is_none() {
        out.note(&what, "it is for no service");
        return None;
    }
    // Only `pd` has recurring windows.
    let recurrence = &window["recurrence"];
    let weekly = recurrence.is_object().then(|| Weekly {
        time_zone: text(&recurrence["time_zone"]).to_owned(),
        days: days(&recurrence["days_of_week"]),
        start: text(&recurrence["start_time_of_day"]).to_owned(),
        duration: DurationValue::Seconds(number(&recurrence["duration_seconds"])),
        until: recurrence["until"].as_str().map(str::to_owned),
    });
    let once = |name: &str| window[name].as_str().filter(|_| weekly.is_none()).map(str::to_owned);
    Some(Window { start: once("start_time"), end: once("end_time"), description, services, when, weekly })
}

fn mail_integration(name: &str, given: &Value) -> serde_json::Result<Integration> {
    let fields = given.as_object().into_iter().flatten().filter(|(name, _)| name.contains("email"));
    let settings = serde_json::from_value(fields.map(|(name, value)| (name, value.clone())).collect())?;
    let kind = Some(IntegrationKind::Email.type_name().to_owned());
    Ok(Integration { name: name.to_owned(), kind, settings: Some(settings), ..Integration::default() })
}

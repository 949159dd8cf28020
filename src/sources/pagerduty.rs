//! Translates PagerDuty's other formats: Events API v1, the form that its Nagios plugin posts, and change events.

use pd_base::details::one_line;
use pd_base::encoding::truncate_middle;
use pd_base::time::Timestamp;
use pd_domain::event::change_event::ChangeReport;
use pd_domain::event::{EventAction, NAME_CHARS_MAX, SUMMARY_CHARS_MAX, Severity, ellipsis};
use serde_json::{Value, json};

use super::NewEvent;
use super::json::{first_text, is_url, items, pick, text};
use crate::events_v2::lenient;

/// Maximum size of a change event's details. The limit is low because change events are kept in the state.
const CHANGE_DETAILS_MAX: usize = 2_000;
const CHANGE_LINKS_MAX: usize = 3;
const URL_BYTES_MAX: usize = 1_000;

/// Converts an Events API v1 event to v2. Fields that v1 lacks get their defaults here. Otherwise the v2 parser
/// would report each of them as an assumed value.
pub fn from_v1(old: &Value) -> Value {
    let details = &old["details"];
    let contexts = |kind: &str| {
        let found: Vec<_> =
            items(&old["contexts"]).iter().filter(|context| context["type"] == kind).collect();
        (!found.is_empty()).then_some(found)
    };
    let severity = first_text([&details["severity"], &details["SERVICESTATE"]]);
    let mut new = json!({
        "routing_key": old["service_key"], "event_action": old["event_type"], "dedup_key": old["incident_key"],
        "client": old["client"], "client_url": old["client_url"], "links": contexts("link"), "images": contexts("image"),
        "payload": {
            "summary": old["description"],
            "source": first_text([&details["HOSTNAME"], &details["host"], &old["client"], &"unknown".into()]),
            "severity": lenient::severity(&severity).unwrap_or(Severity::Error),
            "custom_details": details,
        },
    });
    if let Some(fields) = new.as_object_mut() {
        fields.retain(|_, value| !value.is_null());
    }
    new
}

/// Translates a Nagios or Icinga notification from its macros.
///
/// # Errors
/// Returns the reason if the notification is ignored.
pub fn nagios(form: &Value) -> Result<NewEvent, String> {
    let field = |name: &str| text(&form[name]);
    let host = field("HOSTNAME");
    let service = field("SERVICEDESC");
    let (prefix, subject, key) = if field("pd_nagios_object") == "host" || service.is_empty() {
        ("HOST", host.clone(), format!("event_source=host;host_name={host}"))
    } else {
        (
            "SERVICE",
            format!("{service} on {host}"),
            format!("event_source=service;host_name={host};service_desc={service}"),
        )
    };
    let [state, output] = ["STATE", "OUTPUT"].map(|name| field(&format!("{prefix}{name}")));
    let kind = field("NOTIFICATIONTYPE").to_uppercase();
    let status = format!("{subject} is {state}");
    // Without a notification type, the state alone determines the outcome.
    let action = if kind.is_empty() { Some(EventAction::Trigger) } else { lenient::action(&kind) };
    if kind.starts_with("FLAPPING") || kind.starts_with("DOWNTIME") {
        return Err(format!("{status}; not a problem or recovery notification"));
    }
    if matches!(&*state, "OK" | "UP") && matches!(action, None | Some(EventAction::Trigger)) {
        return Err(format!("{status}, which is not a problem state"));
    }
    let (summary, key) = match action {
        Some(_) => (format!("{status}: {output}"), key),
        // A notice, such as a custom notification, gets no dedup key. If it shared the problem's key, acknowledging
        // the notice would suppress the next page for the problem.
        None => (
            format!(
                "Notice ({kind}): {status}: {}",
                first_text([&form["NOTIFICATIONCOMMENT"], &output.into()])
            ),
            String::new(),
        ),
    };
    // The plugin sends its whole environment, which can contain passwords, so keep only these fields.
    let kept = [
        "HOSTADDRESS",
        "NOTIFICATIONAUTHOR",
        &format!("LONG{prefix}OUTPUT"),
        &format!("{prefix}PERFDATA"),
        &format!("{prefix}NOTESURL"),
    ];
    Ok(NewEvent {
        summary,
        source: host,
        component: service,
        severity: (state == "DOWN").then_some(Severity::Critical).or_else(|| lenient::severity(&state)),
        details: pick(form, &kept),
        ..NewEvent::new("Nagios", action.unwrap_or(EventAction::Trigger), key)
    })
}

/// Parses a change event. Returns `None` if it has no summary.
pub fn change(event: &Value) -> Option<ChangeReport> {
    let payload = &event["payload"];
    let line = |value: &Value, max| {
        Some(ellipsis(&one_line(&text(value)), max)).filter(|shortened| !shortened.is_empty())
    };
    let link = |entry: &Value| {
        (
            line(&entry["text"], NAME_CHARS_MAX).unwrap_or_default().to_string(),
            one_line(&text(&entry["href"])),
        )
    };
    let links =
        items(&event["links"]).iter().map(link).filter(|(_, url)| is_url(url) && url.len() <= URL_BYTES_MAX);
    let details = payload.get("custom_details").filter(|value| !value.is_null()).map(|details| match details
        .to_string()
    {
        whole if whole.len() <= CHANGE_DETAILS_MAX => whole,
        whole => json!({"shortened": truncate_middle(&whole, CHANGE_DETAILS_MAX)}).to_string(),
    });
    Some(ChangeReport {
        summary: line(&payload["summary"], SUMMARY_CHARS_MAX)?,
        source: line(&payload["source"], NAME_CHARS_MAX),
        made_at: Timestamp::parse(&text(&payload["timestamp"])),
        links: links.take(CHANGE_LINKS_MAX).collect(),
        details: details.map(Into::into),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nagios_notice_does_not_reuse_dedup_key_of_problem_alert() {
        let result = |object: &str, kind: &str, state: &str| {
            let form = json!({
                "pd_nagios_object": object, "NOTIFICATIONTYPE": kind, "NOTIFICATIONCOMMENT": "a test", "HOSTNAME": "db",
                "SERVICEDESC": "load", "HOSTSTATE": state, "SERVICESTATE": state, "HOSTOUTPUT": "12", "SERVICEOUTPUT": "12",
            });
            nagios(&form).ok().map(|event| (event.action, !event.key.is_empty(), event.summary))
        };
        for (object, subject, ok_state, problems) in [
            ("service", "load on db", "OK", &["WARNING", "CRITICAL", "UNKNOWN"][..]),
            ("host", "db", "UP", &["DOWN", "UNREACHABLE"]),
        ] {
            let keyed = |action, state| Some((action, true, format!("{subject} is {state}: 12")));
            assert_eq!(result(object, "RECOVERY", ok_state), keyed(EventAction::Resolve, ok_state));
            for kind in ["PROBLEM", "CUSTOM", "UNKNOWN_NOTIFICATION", ""] {
                assert_eq!(result(object, kind, ok_state), None, "{kind}");
            }
            for &state in problems {
                assert_eq!(result(object, "PROBLEM", state), keyed(EventAction::Trigger, state));
                assert_eq!(result(object, "", state), keyed(EventAction::Trigger, state));
                assert_eq!(result(object, "ACKNOWLEDGEMENT", state), keyed(EventAction::Acknowledge, state));
                for kind in ["CUSTOM", "UNKNOWN_NOTIFICATION"] {
                    let title = format!("Notice ({kind}): {subject} is {state}: a test");
                    assert_eq!(result(object, kind, state), Some((EventAction::Trigger, false, title)));
                }
                let others = "FLAPPINGSTART FLAPPINGSTOP FLAPPINGEND FLAPPINGDISABLED DOWNTIMESTART DOWNTIMEEND DOWNTIMECANCELLED";
                for kind in others.split(' ') {
                    assert_eq!(result(object, kind, state), None, "{kind}");
                }
            }
        }
    }
}

//! Translates requests from a Zabbix webhook media type, whose script posts its parameters as JSON.

use pd_domain::event::source_order::SourceOrder;
use pd_domain::event::{EventAction, Severity};
use serde_json::Value;

use super::json::{links, pick, text};
use super::{NewEvent, Translation};

const CLIENT: &str = "Zabbix";

/// The parameters to enter in Zabbix, in addition to `url`.
pub(super) const PARAMETERS: &str = "\
event_id        {EVENT.ID}
event_value     {EVENT.VALUE}
event_name      {EVENT.NAME}
nseverity       {EVENT.NSEVERITY}
update_status   {EVENT.UPDATE.STATUS}
ack_status      {EVENT.ACK.STATUS}
host            {HOST.NAME}
values          {EVENT.OPDATA}
tags            {EVENT.TAGS}
description     {TRIGGER.DESCRIPTION}
trigger_id      {TRIGGER.ID}
trigger_url     {TRIGGER.URL}
zabbix_url      {$ZABBIX.URL}";

pub(super) const SCRIPT: &str = "\
var event = JSON.parse(value), url = event.url, request = new HttpRequest();
delete event.url;
request.addHeader('Content-Type: application/json');
var answer = request.post(url, JSON.stringify(event));
if (request.getStatus() !== 202) throw 'pd returned ' + request.getStatus() + ': ' + answer;
return 'OK';";

pub(super) fn translate(body: &Value) -> Option<Translation> {
    body.get("event_value").and(body.get("event_id"))?;
    let field = |name: &str| text(&body[name]);
    let id = field("event_id");
    // Zabbix does not expand macros when it tests a media type.
    if id == "{EVENT.ID}" {
        let test = NewEvent::new(CLIENT, EventAction::Trigger, String::new());
        return Some(Translation::of([NewEvent { summary: format!("Test from {CLIENT}"), ..test }]));
    }
    let action = match (&*field("event_value"), &*field("update_status"), &*field("ack_status")) {
        ("0", ..) => EventAction::Resolve,
        (_, "1", "Yes") => EventAction::Acknowledge,
        // A comment in Zabbix must not reopen an alert that someone has resolved in `pd`.
        (_, "1", _) => {
            return Some(
                Translation::ignored("the update is not an acknowledgment").about(field("event_name")),
            );
        }
        _ => EventAction::Trigger,
    };
    let page = format!(
        "{}/tr_events.php?triggerid={}&eventid={id}",
        field("zabbix_url").trim_end_matches('/'),
        field("trigger_id")
    );
    Some(Translation::of([NewEvent {
        summary: field("event_name"),
        source: field("host"),
        // Match on the number, because users can rename severities.
        severity: match field("nseverity").as_str() {
            "5" => Some(Severity::Critical),
            "2" => Some(Severity::Warning),
            "1" => Some(Severity::Info),
            _ => None,
        },
        details: pick(body, &["values", "tags", "description"]),
        links: links([("Runbook", &body["trigger_url"]), ("Event", &page.into())]),
        ..NewEvent::new(CLIENT, action, id)
    }
    // Zabbix never reuses a problem ID, so a recovery can always be ordered after the other events with the same
    // ID.
    .ordered(Some(SourceOrder::Numbered(u64::from(action == EventAction::Resolve), 1)))]))
}

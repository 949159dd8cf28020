//! Previews how a payload would be translated, for `pd integration test`.

use pd_base::integration::IntegrationKind;
use serde_json::{Value, json};

use super::email::{Collector, Email};
use super::json::parse_any;
use super::{Translation, Translator, opsgenie, pagerduty};

impl Translator {
    /// Translates a payload and returns the result as a JSON object. `events` holds the events in Events API v2
    /// format, `change` holds any change event, and `ignored` holds the reason if the payload is ignored.
    pub fn preview(&self, kind: IntegrationKind, raw: &[u8]) -> Value {
        let mut translation = if kind == IntegrationKind::Email {
            let mut collector = Collector::default();
            collector.push(raw);
            let email = Email::parse(&collector.finish(), None);
            let event = email.in_loop(None).map_or_else(|| self.email(&email), Err);
            event.map_or_else(Translation::ignored, |(event, _)| Translation::of([event]))
        } else if let Some(long) = self.long_webhook(kind, raw, None) {
            long
        } else {
            let body = parse_any(raw, None);
            let is_plain = self.templates.is_none();
            match kind {
                IntegrationKind::Opsgenie => Translation::of([opsgenie::alert(&body)]),
                _ if is_plain && body["service_key"].is_string() => {
                    return json!({"events": [pagerduty::from_v1(&body)]});
                }
                _ if is_plain && body["event_action"].is_string() => return json!({"events": [body]}),
                IntegrationKind::Nagios => pagerduty::nagios(&body)
                    .map_or_else(Translation::ignored, |event| Translation::of([event])),
                _ => self.webhook(kind, &body),
            }
        };
        let bodies = translation.encode();
        let sent = bodies
            .iter()
            .zip(&translation.events)
            .filter(|(_, translated)| !translated.event_options.is_implied);
        let events: Vec<Value> = sent.flat_map(|(body, _)| serde_json::from_slice(body)).collect();
        json!({"events": events, "change": translation.change, "ignored": translation.ignored})
    }
}

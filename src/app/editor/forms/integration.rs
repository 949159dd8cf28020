//! The form for integrations.

use serde_json::json;

use super::{Form, NAME, PLAIN};
use crate::editor::field::Control::{Choice, Code, Secret, Text};
use crate::editor::field::{Field, field};
use crate::editor::problem::Problem;

const TYPES: &[(&str, &str)] = &[
    ("events", "Events API v2 (any tool that supports PagerDuty)"),
    ("alertmanager", "Prometheus Alertmanager"),
    ("grafana", "Grafana"),
    ("cloudwatch", "Amazon CloudWatch"),
    ("datadog", "Datadog"),
    ("zabbix", "Zabbix"),
    ("nagios", "Nagios or Icinga"),
    ("uptime-kuma", "Uptime Kuma"),
    ("sentry", "Sentry"),
    ("github", "GitHub"),
    ("email", "Email"),
    ("webhook", "Generic webhook"),
    ("opsgenie", "Opsgenie API"),
    ("call", "Phone call"),
    ("events-v1", "Events API v1"),
];

const fn for_webhooks(key: &'static str, label: &'static str, help: &'static str) -> Field {
    field(key, label, Code).help(help).when("type", &["webhook"])
}

pub(in crate::editor) const INTEGRATION: Form = Form {
    noun: "integration",
    intro: "An integration gives a monitoring tool its own key for sending alerts to this service.",
    fields: &[
        NAME,
        field("type", "Alert source", Choice(TYPES)).help("It cannot be changed later."),
        field("settings.integration_email", "Email address", Text)
            .when("type", &["email"])
            .help("The address that alerts are sent to."),
        field("secret", "Signing secret", Secret)
            .when("type", &["grafana", "sentry", "github"])
            .help("With a secret, unsigned alerts are rejected. Leave empty for no change."),
        for_webhooks("settings.templates.summary", "Title template", "Such as `{{ event.job }} failed`."),
        for_webhooks("settings.templates.dedup_key", "Dedup key template", "Such as `{{ event.job }}`."),
        for_webhooks("settings.templates.resolve_if", "Resolve if", "Such as `event.status == 'ok'`."),
    ],
    to_file: |_, integration, before| {
        if !before["type"].is_null() && integration["type"] != before["type"] {
            return Err(Problem::new("type", "it cannot be changed; add another integration instead"));
        }
        // In a file, omitting the settings leaves them unchanged.
        if integration["settings"].is_null() && !before["settings"].is_null() {
            integration["settings"] = json!({});
        }
        Ok(())
    },
    ..PLAIN
};

#[cfg(test)]
mod tests {
    use pd_base::integration::IntegrationKind;
    use strum::VariantArray as _;

    use super::*;

    #[test]
    fn form_offers_every_type_of_integration() {
        for kind in IntegrationKind::VARIANTS {
            assert!(TYPES.iter().any(|(name, _)| *name == kind.name()), "{kind:?}");
        }
    }
}

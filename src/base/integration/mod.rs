//! Integration kinds and their settings. The state, the API and configuration files all use these types.

pub mod settings;

use std::str::FromStr;

use strum::{IntoStaticStr, VariantArray};

use crate::kind::EVENTS_V2;

/// The type of alert source that an integration receives events from.
#[derive(Clone, Copy, PartialEq, Eq, Debug, VariantArray, IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum IntegrationKind {
    Events,
    EventsV1,
    Nagios,
    Email,
    Alertmanager,
    Grafana,
    Cloudwatch,
    Datadog,
    Zabbix,
    UptimeKuma,
    Sentry,
    Github,
    Webhook,
    Opsgenie,
    Call,
}

impl IntegrationKind {
    /// Returns the name used on the command line.
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// Returns the `type` used in the API and in stored data. It matches PagerDuty's name where one exists.
    pub fn type_name(self) -> &'static str {
        match self {
            Self::Events => EVENTS_V2,
            Self::EventsV1 => "generic_events_api_inbound_integration",
            Self::Nagios => "nagios_inbound_integration",
            Self::Email => "generic_email_inbound_integration",
            Self::Alertmanager => "alertmanager_inbound_integration",
            Self::Grafana => "grafana_inbound_integration",
            Self::Cloudwatch => "aws_cloudwatch_inbound_integration",
            Self::Datadog => "datadog_inbound_integration",
            Self::Zabbix => "zabbix_inbound_integration",
            Self::UptimeKuma => "uptime_kuma_inbound_integration",
            Self::Sentry => "sentry_inbound_integration",
            Self::Github => "github_inbound_integration",
            Self::Webhook => "webhook_inbound_integration",
            Self::Opsgenie => "opsgenie_inbound_integration",
            Self::Call => "call_inbound_integration",
        }
    }

    /// Looks up a kind by its API `type`. All other PagerDuty types are treated as Events API integrations.
    pub fn from_type_name(name: &str) -> Self {
        Self::VARIANTS.iter().copied().find(|kind| kind.type_name() == name).unwrap_or(Self::Events)
    }

    /// Whether this kind of alert source can sign requests with a shared secret.
    pub fn can_sign(self) -> bool {
        matches!(self, Self::Grafana | Self::Sentry | Self::Github)
    }
}

impl FromStr for IntegrationKind {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let fold = |text: &str| text.to_lowercase().replace(['-', '_', ' '], "");
        let input = fold(text);
        let canonical = match input.as_str() {
            "eventsv2" | "pagerduty" => "events",
            "icinga" => "nagios",
            "mail" | "smtp" => "email",
            "prometheus" => "alertmanager",
            "sns" | "aws" => "cloudwatch",
            "generic" => "webhook",
            "phone" | "twilio" => "call",
            other => other,
        };
        Self::VARIANTS.iter().copied().find(|kind| fold(kind.name()) == canonical).ok_or_else(|| {
            let names: Vec<_> = Self::VARIANTS.iter().map(|kind| kind.name()).collect();
            format!("expected one of {}", names.join(", "))
        })
    }
}

/// Converts a Grafana OnCall key, which has 25 characters, to a 32-character routing key.
pub fn key_from_grafana_oncall(key: &str) -> String {
    if key.len() == 25 { format!("{key}0oncall") } else { key.to_owned() }
}

//! Parses payloads from alert sources. [`events_v2`] is the native format. Every other source has a pure translator
//! that turns its payload into a [`Translation`]. The HTTP endpoints are in `pd_api::inbound`.
//!
//! An alert is never rejected over a minor detail. If a payload is not in the format that its integration expects,
//! it is parsed as a generic webhook. Only explicit information from the source merges, resolves or drops an alert.
//!
//! This crate does not depend on the store or the REST API, and does not decide what happens to an event.

mod alertmanager;
pub mod cloudwatch;
mod datadog;
pub mod email;
mod event;
pub mod events_v2;
mod generic;
mod github;
mod grafana;
mod grafana_oncall;
pub mod instructions;
pub mod json;
mod long_list;
#[cfg(test)]
mod message_type_tests;
pub mod opsgenie;
pub mod pagerduty;
mod preview;
mod sentry;
pub mod signature;
#[cfg(test)]
mod size_tests;
mod templates;
#[cfg(test)]
pub(crate) mod tests;
mod translation;
mod uptime_kuma;
mod zabbix;

use pd_base::integration::IntegrationKind;
use pd_base::integration::settings::Settings;
use serde_json::Value;

use self::events_v2::lenient;
use self::long_list::LongList;
use self::templates::{Budget, Templates};

pub use self::event::{NewEvent, encode_all};
pub use self::grafana_oncall::as_grafana_oncall;
pub use self::translation::Translation;

/// An integration's settings, validated and compiled.
#[derive(Debug, Default)]
pub struct Translator {
    pub templates: Option<Templates>,
    email: email::Rules,
}

impl Translator {
    /// # Errors
    /// Returns an error that names the first invalid setting and explains what is expected.
    pub fn new(settings: &Settings) -> Result<Self, String> {
        Ok(Self {
            templates: settings.templates.as_ref().map(Templates::new).transpose()?,
            email: email::Rules::new(settings)?,
        })
    }

    /// Describes a likely mistake in settings that are valid, such as filters that discard every email.
    pub fn warning_for(settings: &Settings) -> Option<&'static str> {
        email::Rules::new(settings).ok()?.warning()
    }

    /// Translates a webhook payload. `body` must come from `json::parse_any`.
    pub fn webhook(&self, kind: IntegrationKind, body: &Value) -> Translation {
        self.webhook_within(kind, body, &mut Budget::default())
    }

    /// Translates a payload whose list of alerts is too long for `json::parse_any` to parse as JSON. Returns `None`
    /// for any other payload.
    pub fn long_webhook(
        &self,
        kind: IntegrationKind,
        body: &[u8],
        charset: Option<&str>,
    ) -> Option<Translation> {
        let text =
            lenient::has_too_many_values(body).then(|| pd_base::encoding::decode(body, charset).text)?;
        let path = self.templates.as_ref().map_or(vec!["alerts"], Templates::path);
        let list = LongList::find(&text, &path).or_else(|| LongList::find(&text, &[]))?;
        let mut translation = Translation::default();
        let mut budget = Budget::default();
        for (n, mut body) in list.parts().enumerate() {
            if n > 0 {
                alertmanager::remove_truncated_count(&mut body);
            }
            translation.append(
                self.webhook_within(kind, &body, &mut budget),
                event::REQUEST_BYTES_MAX / list.items_total(),
            );
        }
        Some(translation.or_ignored())
    }

    fn webhook_within(&self, kind: IntegrationKind, body: &Value, budget: &mut Budget) -> Translation {
        if let Some(templates) = &self.templates {
            return templates.translate(body, budget);
        }
        let known = match kind {
            IntegrationKind::Alertmanager => alertmanager::translate(body),
            IntegrationKind::Grafana => grafana::translate(body).or_else(|| alertmanager::translate(body)),
            IntegrationKind::Cloudwatch => cloudwatch::translate(body),
            IntegrationKind::Datadog => datadog::translate(body),
            IntegrationKind::Zabbix => zabbix::translate(body),
            IntegrationKind::UptimeKuma => uptime_kuma::translate(body),
            IntegrationKind::Sentry => sentry::translate(body),
            IntegrationKind::Github => github::translate(body),
            // Imported integrations do not record which source sends to them, so try each format that can be
            // recognized unambiguously.
            IntegrationKind::Webhook
            | IntegrationKind::Events
            | IntegrationKind::EventsV1
            | IntegrationKind::Nagios
            | IntegrationKind::Email
            | IntegrationKind::Opsgenie
            | IntegrationKind::Call => {
                let translators = [
                    grafana::translate,
                    alertmanager::translate,
                    cloudwatch::translate,
                    datadog::translate,
                    zabbix::translate,
                    uptime_kuma::translate,
                    sentry::translate,
                    github::translate,
                    grafana_oncall::translate,
                ];
                translators.iter().find_map(|translate| translate(body))
            }
        };
        known.unwrap_or_else(|| generic::translate(body))
    }

    /// Translates an email. Returns the event, and whether the event should join an open incident if there is one.
    ///
    /// # Errors
    /// Returns the reason if the email is discarded.
    pub fn email(&self, email: &email::Email) -> Result<(NewEvent, bool), &'static str> {
        self.email.translate(email)
    }
}

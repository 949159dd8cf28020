//! Parses what alert sources send: [`events_v2`] is the native format, and each other source has a pure translator from
//! its body to a [`Translation`]. Their endpoints are in `pd_api::inbound`.
//!
//! An alarm is never refused over a detail, so a body that is not what its integration expects is read like that of any
//! webhook. Only what a sender says for certain merges, resolves or drops an alarm.
//!
//! It knows no store and no REST, and does not decide what becomes of an event.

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

/// The settings of an integration, checked and compiled.
#[derive(Debug, Default)]
pub struct Translator {
    pub templates: Option<Templates>,
    email: email::Rules,
}

impl Translator {
    /// # Errors
    /// The first setting that is invalid, and what would be right.
    pub fn new(settings: &Settings) -> Result<Self, String> {
        Ok(Self {
            templates: settings.templates.as_ref().map(Templates::new).transpose()?,
            email: email::Rules::new(settings)?,
        })
    }

    /// `body` is from `json::parse_any`.
    pub fn webhook(&self, kind: IntegrationKind, body: &Value) -> Translation {
        self.webhook_within(kind, body, &mut Budget::default())
    }

    /// For a list of alerts that `json::parse_any` would turn into a text; `None` for any other body.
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
        let (mut all, mut budget) = (Translation::default(), Budget::default());
        for (n, mut body) in list.parts().enumerate() {
            if n > 0 {
                alertmanager::remove_truncated_count(&mut body);
            }
            all.append(
                self.webhook_within(kind, &body, &mut budget),
                event::REQUEST_BYTES_MAX / list.items_total(),
            );
        }
        Some(all.or_ignored())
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
            // Integrations that were imported do not say what sends to them. Only shapes that cannot be mistaken are tried.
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

    /// The event of a mail, and whether it joins any open incident.
    ///
    /// # Errors
    /// Why the mail is discarded.
    pub fn email(&self, email: &email::Email) -> Result<(NewEvent, bool), &'static str> {
        self.email.translate(email)
    }
}

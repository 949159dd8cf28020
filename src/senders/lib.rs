//! Translates what senders send into events: a pure file for each sender, from its body to a `Translation`. [`inbound`]
//! has their endpoints.
//!
//! An alarm is never refused over a detail, so a body that is not what its integration expects is read like that of any
//! webhook.
//!
//! It knows no store and no REST, and does not decide what becomes of an event.

mod alertmanager;
mod cloudwatch;
mod datadog;
mod event;
mod generic;
mod github;
mod grafana;
mod grafana_oncall;
pub mod inbound;
pub mod instructions;
mod json;
pub mod mail;
mod opsgenie;
mod pagerduty;
mod preview;
mod sentry;
mod signature;
#[cfg(test)]
pub(crate) mod tests;
mod uptime_kuma;
mod zabbix;

use serde_json::Value;

pub use self::event::{NewEvent, encode_all};
pub use self::grafana_oncall::as_grafana_oncall;
use pd_base::integration::IntegrationKind;
use pd_base::integration::settings::Settings;
use pd_domain::change_event::ChangeReport;

/// What a request means.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Translation {
    pub events: Vec<NewEvent>,
    pub change: Option<ChangeReport>,
    /// Why it means nothing.
    pub ignored: Option<String>,
}

impl Translation {
    fn of(events: impl IntoIterator<Item = NewEvent>) -> Self {
        let events: Vec<_> = events.into_iter().collect();
        Self {
            ignored: events.is_empty().then(|| "it has no alert that counts".to_owned()),
            events,
            change: None,
        }
    }

    fn ignored(why: impl Into<String>) -> Self {
        Self { ignored: Some(why.into()), ..Self::default() }
    }
}

/// The settings of an integration, checked and compiled.
#[derive(Debug, Default)]
pub struct Translator {
    templates: Option<generic::Templates>,
    mail: mail::Rules,
}

impl Translator {
    /// # Errors
    /// The first setting that is invalid, and what would be right.
    pub fn new(settings: &Settings) -> Result<Self, String> {
        Ok(Self {
            templates: settings.templates.as_ref().map(generic::Templates::new).transpose()?,
            mail: mail::Rules::new(settings)?,
        })
    }

    /// `body` is from `json::parse_any`.
    pub fn webhook(&self, kind: IntegrationKind, body: &Value) -> Translation {
        if let Some(templates) = &self.templates {
            return templates.translate(body);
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
                let senders = [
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
                senders.iter().find_map(|translate| translate(body))
            }
        };
        known.unwrap_or_else(|| generic::translate(body))
    }

    /// The event of a mail, and whether it joins any open incident.
    ///
    /// # Errors
    /// Why the mail is discarded.
    pub fn mail(&self, mail: &mail::Mail) -> Result<(NewEvent, bool), &'static str> {
        self.mail.translate(mail)
    }
}

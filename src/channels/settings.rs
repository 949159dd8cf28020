//! `[deliver]`: the settings that channels share with each other or with the server, and each channel's own section.

use std::collections::BTreeMap;

use pd_base::config::Section;
use pd_domain::user::channel::Channel;
use url::Url;

use crate::driver::{Configured, Setup};
use crate::{DRIVERS, Proxy, email, gateway, message_template, receivers, twilio};

#[derive(Clone, Debug)]
pub struct Settings {
    /// Of all HTTP requests of the server, also those that are no messages.
    pub proxy: Proxy,
    /// Without them, no e-mail is sent.
    pub email: Option<email::Settings>,
    /// Of webhooks, subscriptions and forwards.
    pub webhook: receivers::Settings,
    pub twilio: Option<twilio::Settings>,
    /// In order of name.
    pub(crate) gateways: Vec<gateway::Settings>,
    /// The channels with settings of their own.
    pub(crate) configured: BTreeMap<Channel, Configured>,
    /// The files with what messages say instead of the built-in text.
    pub(crate) templates: message_template::Files,
}

impl Settings {
    /// `public_url` is where others reach this installation.
    pub fn read(deliver: &mut Section<'_, '_>, public_url: Option<&Url>) -> Self {
        let mut templates = BTreeMap::new();
        let mut settings = Self {
            proxy: Proxy::read(deliver, |name| std::env::var(name).ok()),
            twilio: twilio::Settings::read(&mut deliver.section(twilio::NAME), public_url),
            gateways: gateway::read_all(deliver),
            webhook: receivers::Settings::read(&mut deliver.section(Channel::Webhook.name())),
            email: email::Settings::read(&mut message_template::section(
                deliver,
                Channel::Email,
                &mut templates,
            )),
            configured: BTreeMap::new(),
            templates,
        };
        for driver in &DRIVERS {
            let Setup::Section(read) = driver.setup else { continue };
            let mut section = message_template::section(deliver, driver.channel, &mut settings.templates);
            if let Some(configured) = read(&mut section, &settings) {
                settings.configured.insert(driver.channel, configured);
            }
        }
        deliver.finish();
        settings
    }
}

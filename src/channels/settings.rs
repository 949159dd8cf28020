//! The `[deliver]` configuration section. It contains a subsection for each channel, and the settings that channels
//! share with each other or with the server.

use std::collections::BTreeMap;

use pd_base::config::Section;
use pd_domain::user::channel::Channel;
use url::Url;

use crate::driver::{Configured, Setup};
use crate::{DRIVERS, Proxy, email, gateway, mattermost, message_template, receivers, twilio};

#[derive(Clone, Debug)]
pub struct Settings {
    /// The proxy for all of the server's HTTP requests, not just notifications.
    pub proxy: Proxy,
    /// Email settings, or `None` if email is disabled.
    pub email: Option<email::Settings>,
    /// Settings for webhooks, subscriptions and forwards.
    pub webhook: receivers::Settings,
    pub twilio: Option<twilio::Settings>,
    /// The gateways, sorted by name.
    pub(crate) gateways: Vec<gateway::Settings>,
    pub(crate) mattermost: Option<mattermost::Settings>,
    /// The channels that have their own configuration section.
    pub(crate) configured: BTreeMap<Channel, Configured>,
    /// Template files that replace the built-in message text.
    pub(crate) templates: message_template::Files,
}

impl Settings {
    /// Reads the `[deliver]` section. `public_url` is this installation's externally reachable URL.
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
            mattermost: mattermost::Settings::read(&mut deliver.section("mattermost")),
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

//! The phone channels. SMS and calls are sent through Twilio and gateways, in the order given by `providers` in
//! `[deliver.sms]` and `[deliver.phone]`.

use pd_base::address;
use pd_base::config::Section;
use pd_domain::user::channel::Channel;

use crate::driver::{Addresses, Configured, Connection, Driver, Setup};
use crate::preview::Preview;
use crate::providers::Provider;
use crate::{Settings, gateway, twilio};

pub(crate) const SMS: Driver = Driver {
    channel: Channel::Sms,
    addresses: Addresses::Phone,
    preview: |message| Preview::text(twilio::text_message(message)),
    setup: Setup::Section(|section, shared| Some(read(Channel::Sms, section, shared))),
};

pub(crate) const PHONE: Driver = Driver {
    channel: Channel::Phone,
    addresses: Addresses::Phone,
    preview: |message| Preview::text(twilio::spoken_text(message)),
    setup: Setup::Section(|section, shared| Some(read(Channel::Phone, section, shared))),
};

/// The driver for push notifications to PagerDuty's app. Devices are stored, but nothing is sent to them.
pub(crate) const PUSH: Driver = Driver {
    channel: Channel::Push,
    addresses: Addresses::Text(address::device),
    preview: gateway::DRIVER.preview,
    setup: Setup::Shared(|_| Ok(Connection::providers(Vec::new()))),
};

/// Reads the channel's list of provider names. The list defaults to all providers that are configured for the
/// channel.
fn read(channel: Channel, section: &mut Section<'_, '_>, shared: &Settings) -> Configured {
    let twilio = shared.twilio.iter().filter(|twilio| twilio.serves(channel)).map(|_| twilio::NAME);
    let gateways = shared.gateways.iter().filter(|gateway| gateway.serves(channel));
    let configured: Vec<&str> = gateways.map(|gateway| gateway.name.as_str()).collect();
    let configured = [twilio.collect(), configured].concat();
    let named = section.texts("providers", |name| {
        if configured.contains(&name) {
            Ok(name.to_owned())
        } else if configured.is_empty() {
            Err("no provider is configured for this channel: add a provider section, such as [deliver.twilio]".to_owned())
        } else {
            Err(format!("expected one of the providers configured for this channel: {}", configured.join(", ")))
        }
    });
    section.finish();
    let names = named.unwrap_or_else(|| configured.iter().copied().map(str::to_owned).collect());
    Configured::new((channel, names), |(channel, names), deps| {
        let rank = |provider: &Provider| names.iter().position(|name| *name == provider.name);
        let mut providers = deps.providers_of(*channel);
        providers.retain(|provider| rank(provider).is_some());
        providers.sort_by_key(rank);
        Ok(Connection::providers(providers))
    })
}

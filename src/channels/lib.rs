//! Notification channels and event forwarding. Each channel has its own module and an entry in `DRIVERS`.
//!
//! A channel implements [`Transport`](pd_pipeline::notify::transport::Transport), which makes one delivery attempt
//! and returns an outcome in bounded time. The outcome is `Unknown` only if the provider may have accepted the
//! message without confirming it. If the provider definitely did not accept it, the outcome is `Retry` or
//! `Permanent`.
//!
//! A channel knows nothing about stores or the REST API, and does not decide who receives a message or when it is
//! retried.

mod address_rules;
mod buttons;
pub mod chat;
mod console;
mod contact_address;
mod content;
mod driver;
pub mod email;
mod event_details;
pub mod forward_client;
pub mod forwarding;
mod gateway;
pub mod http_client;
#[cfg(test)]
mod loudness_tests;
mod mattermost;
mod message_template;
pub mod ntfy;
mod phone;
mod poll_backoff;
pub mod preview;
mod provider_client;
mod providers;
mod proxy;
mod pushover;
pub mod receivers;
pub mod replies;
mod settings;
mod shared_room;
mod slack;
mod summary;
mod teams;
mod telegram;
mod text;
mod transports;
pub mod twilio;
pub mod web_push;
pub mod webhook;

use pd_domain::user::channel::Channel;

use self::driver::Driver;

pub use self::address_rules::{AddressRules, check_supported_by_all_servers};
pub use self::contact_address::{ContactAddress, check_address, check_team_address};
pub use self::provider_client::read_secret;
pub use self::providers::Providers;
pub use self::proxy::Proxy;
pub use self::settings::Settings;
pub use self::slack::manifest as slack_manifest;
pub use self::transports::{Error, Transports};

/// All channels, in the order in which their configuration sections are read.
static DRIVERS: [Driver; Channel::ALL.len()] = [
    email::DRIVER,
    webhook::DRIVER,
    webhook::SUBSCRIPTION,
    console::DRIVER,
    gateway::DRIVER,
    ntfy::DRIVER,
    phone::SMS,
    phone::PHONE,
    phone::PUSH,
    pushover::DRIVER,
    telegram::DRIVER,
    slack::DRIVER,
    teams::DRIVER,
    web_push::DRIVER,
];

fn driver_of(channel: Channel) -> &'static Driver {
    DRIVERS.iter().find(|driver| driver.channel == channel).expect("each channel has a driver")
}

#[cfg(test)]
mod tests {
    use pd_pipeline::notify::fixture;

    use super::*;

    #[test]
    fn every_channel_preview_includes_incident_title() {
        for channel in Channel::ALL {
            let preview = Transports::default().preview(*channel, &fixture::message());
            let shown = preview.subject.unwrap_or_default() + &preview.text;
            assert!(shown.contains("disk full on"), "{channel:?}: {shown}");
        }
    }
}

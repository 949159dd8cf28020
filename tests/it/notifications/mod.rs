//! Tests notification channels, replies and webhooks against mock providers.

mod addresses;
mod contact_method_edits;
mod contact_methods;
mod flood;
mod forwards;
mod gateway;
mod message_preview;
mod no_email_relay;
mod notices;
mod ntfy;
mod outages;
mod paging;
mod proxy;
mod pushover;
mod reply_links;
mod slack;
mod teams;
mod telegram;
mod twilio;
mod web_push;
mod webhook_subscriptions;

use std::sync::Arc;

use pd_base::clock::{SharedClock, SystemClock};

fn clock() -> SharedClock {
    Arc::new(SystemClock::new())
}

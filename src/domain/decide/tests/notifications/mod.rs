//! Tests of the rules for notifications and replies.

mod contact_methods;
mod conversations;
mod notices;
mod replies;
mod reply_scenario;
pub(super) mod webhook_events;

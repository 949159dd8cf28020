//! Tests of the rules for notifications and replies.

mod contact_methods;
mod conversations;
mod notices;
mod on_call_sync;
mod replies;
mod reply_scenario;
pub(super) mod webhook_events;

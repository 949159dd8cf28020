//! Tests of the rules for notifications and replies.

mod answers;
mod contact_methods;
mod conversations;
mod notices;
mod webhook_events;

//! Answers to messages. Whatever way they come, each is stored as a command, and `domain` decides what it means.
//!
//! - `intake`: stores answers and reports; `sent`: the messages that they are about.
//! - `callbacks`: requests of providers; `polling`: providers that are asked; `email`: replies to mails.
//! - `confirmation`: a result, in the words for whoever answers; `incident_status`: how an incident stands.
//! - `ringing`: messages that ring until somebody answers.
//! - `page`: the page behind the link in a message; `page_content`: what it shows.

pub(super) mod callbacks;
mod confirmation;
pub(super) mod cover_page;
mod email;
pub mod incident_status;
mod intake;
mod outage;
pub mod page;
pub(super) mod page_content;
mod polling;
mod ringing;

pub use intake::{Handled, ReplyIntake};
pub use polling::{ConfirmationWriter, Peers, Polling};
pub use ringing::follow as follow_ringing;

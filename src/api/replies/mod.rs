//! Replies to notifications. Regardless of how a reply arrives, it is stored as a command, and `domain` interprets
//! it.
//!
//! - `intake` stores replies and delivery reports.
//! - `callbacks` handles provider requests, `polling` polls providers, and `email` handles email replies.
//! - `confirmation` formats the confirmation of a reply, and `incident_status` describes an incident's current
//!   status.
//! - `ringing` tracks messages that ring until someone responds.
//! - `page` serves the page that a notification links to, and `page_content` renders it.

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

//! Answers to messages. Whatever way they come, each is one command of the user who got the message, for the incidents
//! that the message was about; and whoever answers learns how things stand now.
//!
//! - `answerer`: who answers, and about what.
//! - `choose`: how an answer becomes a command.
//! - `standing`: how an incident stands, in the words for whoever answers.
//! - `callbacks`: requests of providers, and providers that are polled.
//! - `mail`: replies to mails.
//! - `ringing`: messages that ring until somebody answers.
//! - `page`: the page behind the link in a message; `page_content`: what it shows.

pub(super) mod answerer;
pub(super) mod callbacks;
mod choose;
mod mail;
pub(super) mod page;
mod page_content;
mod ringing;
mod standing;

pub use callbacks::poll;

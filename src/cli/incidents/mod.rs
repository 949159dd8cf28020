//! The commands that `pd --help` lists under "Incidents", and what only they share.

pub(crate) mod ack;
pub(crate) mod bulk;
pub(crate) mod change;
pub(crate) mod change_status;
pub(crate) mod explain;
pub(crate) mod follow;
pub(crate) mod link;
pub(crate) mod list;
pub(crate) mod log;
pub(crate) mod merge;
pub(crate) mod message;
pub(crate) mod note;
pub(crate) mod open;
pub(crate) mod pick;
pub(crate) mod resolve;
pub(crate) mod responder;
pub(crate) mod show;
pub(crate) mod snooze;
mod subscriptions;
pub(crate) mod trigger;
pub(crate) mod tui;
pub(crate) mod unack;
pub(crate) mod undo;
pub(crate) mod update;
pub(crate) mod view;
pub(crate) mod wait;
pub(crate) mod watch;

//! The commands that configure the client itself: contexts, sign-in, the spool and raw API requests.

pub mod api;
pub mod context;
pub mod login;
pub mod spool;

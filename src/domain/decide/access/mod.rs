//! Tokens, sessions and sign-in.

pub(crate) mod administrators;
pub(crate) mod credentials;
pub(crate) mod permissions;
pub(crate) mod secrets;
pub(crate) mod sign_in;
pub(crate) mod team_sync;
pub(crate) mod token;

//! The commands that `pd --help` lists under "Client", and the help itself.

pub(crate) mod api;
pub(crate) mod complete;
pub(crate) mod completions;
pub(crate) mod context;
pub(crate) mod help;
pub(crate) mod help_layout;
pub(crate) mod login;
pub(crate) mod man;
pub(crate) mod overview;
pub(crate) mod spool;

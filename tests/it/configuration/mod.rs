//! Creating and changing the configuration, with commands and with files.

mod as_code;
pub(crate) mod changes;
mod dry_run;
pub(crate) mod resources;
mod setup;

//! Creating and changing the configuration, with commands and with files.

mod as_code;
mod changes;
mod dry_run;
mod resources;
mod setup;

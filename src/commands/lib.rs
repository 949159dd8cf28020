//! The client commands, one file per command, grouped as in `pd --help`.
//!
//! The commands reach a server only through its REST API, so this crate does not depend on the server. A command
//! receives a [`session::Session`], writes only through [`output`], and returns errors that [`error`] maps to a
//! message, a hint and an exit code. `pd-cli` parses the command line and calls the commands.

pub mod arguments;
pub mod child;
pub mod client;
pub mod configuration;
pub mod confirmation;
pub mod dry_run;
pub mod edit;
pub mod error;
pub mod global;
pub mod incidents;
pub mod input;
pub mod lookup;
pub mod object;
pub mod on_call;
pub mod output;
mod references;
pub mod server;
pub mod services;
pub mod session;
mod team_scope;
pub mod time_args;

//! CLI tests that run the real binary, with a separate home directory, against a mock server.

mod actions;
mod background_sender;
mod commands;
mod complete;
mod contexts;
mod conventions;
mod deleting;
mod demo;
mod errors;
mod follow;
mod formats;
mod generated;
mod grammar;
mod import;
pub(crate) mod machine;
mod mock_pagerduty;
mod mock_pagerduty_account;
mod mock_server;
mod names;
mod output;
mod pager;
mod pagerduty;
mod pick;
mod results;
mod spool;
mod streaming;
mod times;

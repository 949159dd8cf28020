//! CLI tests that run the real binary, with a separate home directory, against a mock server.

mod actions;
mod background_sender;
mod commands;
mod complete;
mod config_check;
mod contexts;
mod conventions;
mod deleting;
mod errors;
mod follow;
mod formats;
mod generated;
mod grammar;
mod import;
mod machine;
mod mock_pagerduty;
mod mock_pagerduty_account;
mod mock_server;
mod output;
mod pager;
mod pagerduty;
mod pick;
mod results;
mod spool;

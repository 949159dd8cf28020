//! `pd`: a self-hosted on-call alerting appliance.
//!
//! The modules, in reading order:
//!
//! - [`domain`]: data types, facts and rules; pure.
//! - [`clock`], [`ids`], [`keyring`]: traits for time and randomness, and the installation's keys.
//! - [`backoff`]: pauses between attempts.
//! - [`encoding`]: decodes text of any encoding; [`address`]: validates addresses, telephone numbers and time zones.
//! - [`journal`], [`archive`]: storage, and what each store guarantees.
//! - [`overload`]: overload protection; pure.
//! - [`stage`]: the loop that both stages run in.
//! - [`door`], [`ingest`]: intake, which stores events and commands and then answers.
//! - [`integration`], [`senders`], [`inbound`]: kinds of senders; what they send, as events; their endpoints.
//! - [`incidents`]: the stage that turns events and commands into incidents.
//! - [`notify`]: the stage that turns pages into notifications, and sends them.
//! - [`deliver`]: the channels that deliver messages.
//! - [`self_monitor`]: reports `pd`'s own failures.
//! - [`drill`]: injected failures and reports of their effects.
//! - [`wire`]: data types of the HTTP API; [`api`]: REST.
//! - [`config`]: the server's configuration file.
//! - [`as_code`]: users, schedules, services and other objects as configuration files.
//! - [`daemon`]: the server; [`offline`]: backup, restore and store maintenance without one.
//! - [`mutants`]: deliberate bugs that the tests must find.
//! - [`client`], [`cli`], [`tui`]: the API client, the command line and the terminal UI.

pub mod address;
pub mod api;
pub mod archive;
pub mod as_code;
pub mod backoff;
pub mod cassandra;
pub mod cli;
pub mod client;
pub mod clock;
pub mod config;
pub mod daemon;
pub mod deliver;
mod disk;
pub mod domain;
pub mod door;
pub mod drill;
pub mod encoding;
mod fields;
pub mod forwarding;
pub mod ids;
pub mod inbound;
pub mod incidents;
pub mod ingest;
pub mod integration;
pub mod journal;
pub mod keyring;
pub mod kind;
pub mod latency_window;
pub mod lockfile;
pub mod mutants;
pub mod mutex;
pub mod notify;
pub mod offline;
pub mod overload;
pub mod pacer;
pub mod purge;
pub mod self_monitor;
pub mod senders;
pub mod sqlite;
pub mod stage;
pub mod tui;
pub mod wire;

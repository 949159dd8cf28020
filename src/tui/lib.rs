//! The terminal UI, which shows open incidents live and lets the user act on them. It talks to the server only
//! through `client` and does not depend on the command-line parser.
//!
//! - `model` holds all the state that is displayed. `message` defines the model's input and the commands it
//!   returns.
//! - `update` computes the next model, and `view` draws it. Both are pure.
//! - `keys` has the key bindings, and `theme` has the styles by role.
//! - `run` is the event loop, and the only part that waits on I/O. It uses `change_stream`, `requests`, `terminal`
//!   and `story` (the narration for `pd demo`).

pub mod ansi;
mod change_stream;
pub mod config;
mod editor;
pub mod gantt;
pub mod keys;
pub mod message;
pub mod model;
mod requests;
mod run;
mod screen_keys;
mod story;
mod terminal;
#[cfg(any(test, feature = "testing"))]
pub mod testing;
#[cfg(test)]
pub(crate) mod tests;
pub mod text;
pub mod theme;
pub mod update;
pub mod view;

pub use run::{Error, ExitReason, run};

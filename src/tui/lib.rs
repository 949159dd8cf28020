//! The terminal UI: shows open incidents live, and acts on them. It knows the server only through `client`, and no
//! command line.
//!
//! - `model`: everything that is shown. `message`: its input, and the commands that it returns.
//! - `update`: computes the next model; pure. `view`: draws the model; pure.
//! - `keys`, `theme`: the table of keys, and styles by role.
//! - `run`: the only part that waits, with `change_stream`, `requests`, `terminal` and `story` (that of `pd demo`).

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

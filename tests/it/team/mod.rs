//! A team that runs itself, by the real program: joining, signing in, the app, holidays, cover, changes and leaving.
#![allow(clippy::unwrap_used, reason = "tests")]

mod app;
mod calendars;
mod changes;
mod month;
mod oidc;
mod push;
mod sign_in;

use pd_kit::office::{LIMIT, Office, has, link};

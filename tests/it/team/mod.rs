//! Team self-service with the real binary: joining, signing in, the web app, time off, shift cover, changes and
//! offboarding.
#![allow(clippy::unwrap_used, reason = "tests")]

mod agenda;
mod app;
mod app_incidents;
mod archived;
mod calendars;
mod changes;
mod contact_methods;
mod credentials;
mod html_urls;
mod major_incident;
mod messages;
mod month;
mod oidc;
mod private_data;
mod proxy;
mod push;
mod safe_edits;
mod sign_in;
mod spreadsheets;

use pd_kit::office::{LIMIT, Office, assert_contains_all, link};

//! The web app, without a browser. `tests/browser` has the tests that need one.

mod app;
mod app_incidents;
mod html_urls;

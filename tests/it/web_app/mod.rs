//! Tests of the web app that do not need a browser. The browser tests are in `tests/browser`.

mod app;
mod app_incidents;
mod html_urls;

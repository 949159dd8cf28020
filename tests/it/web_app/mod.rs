//! Tests of the web app that do not need a browser. The browser tests are in `tests/browser`.

mod app;
mod app_incidents;
mod daily_work;
mod escaping;
mod html_urls;
mod people;
mod setup;

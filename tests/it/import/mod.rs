//! Tests migration from PagerDuty, Opsgenie, Grafana OnCall and spreadsheets.

mod accounts;
mod other_pd;
mod pagerduty_clients;
mod spreadsheets;

//! The endpoints that determine who is paged (users, teams, schedules and escalation policies), along with checks
//! and reports.

pub(crate) mod absences;
pub(crate) mod addresses;
pub mod agenda;
pub(crate) mod analytics;
pub(crate) mod check;
mod check_scope;
pub(crate) mod contact_card;
pub(crate) mod contact_checks;
pub mod contact_methods;
pub(crate) mod cover;
pub(crate) mod effect;
pub(crate) mod handoff;
mod holidays;
pub(crate) mod last_resort;
pub(crate) mod notification_rules;
pub(crate) mod offboarding;
pub(crate) mod oncalls;
pub(crate) mod overrides;
pub(crate) mod overview;
pub(crate) mod policies;
pub(crate) mod preferences;
pub(crate) mod reports;
pub(crate) mod rotation;
pub(crate) mod schedules;
mod shift_import_warnings;
pub(crate) mod shift_imports;
pub(crate) mod team_channels;
pub(crate) mod teams;
pub(crate) mod users;
mod warnings;
pub(crate) mod weekly_report;

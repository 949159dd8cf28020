//! Who is paged: users, teams, schedules and escalation policies, with checks and reports.

pub(crate) mod absences;
pub(crate) mod addresses;
pub(crate) mod analysis_text;
pub(crate) mod check;
pub(crate) mod contact_card;
pub(crate) mod contact_checks;
pub(crate) mod contact_methods;
pub(crate) mod cover;
pub(crate) mod effect;
pub(crate) mod handoff;
pub(crate) mod last_resort;
pub(crate) mod notification_rules;
pub(crate) mod offboarding;
pub(crate) mod oncalls;
pub(crate) mod overrides;
pub(crate) mod policies;
pub(crate) mod preferences;
pub(crate) mod reports;
pub(crate) mod rotation;
pub(crate) mod schedules;
pub(crate) mod team_channels;
pub(crate) mod teams;
pub(crate) mod users;
pub(crate) mod weekly_report;

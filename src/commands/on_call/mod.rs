//! The commands that `pd --help` lists under "On-call".

pub mod calendar;
pub mod check;
pub mod cover;
pub mod effect;
pub mod email_relays;
pub mod feed;
pub mod gantt;
pub mod handoff;
pub mod oncall;
pub mod overrides;
pub mod policy;
pub mod report;
pub mod schedule;
pub mod shifts;
pub mod team;
pub mod team_channel;
pub mod time_off;
pub mod user;

//! The commands that `pd --help` lists under "On-call".

pub(crate) mod away;
pub(crate) mod calendar;
pub(crate) mod check;
pub(crate) mod cover;
pub(crate) mod effect;
pub(crate) mod feed;
pub(crate) mod gantt;
pub(crate) mod handoff;
pub(crate) mod mail_relays;
pub(crate) mod oncall;
pub(crate) mod overrides;
pub(crate) mod policy;
pub(crate) mod report;
pub(crate) mod schedule;
pub(crate) mod shifts;
pub(crate) mod team;
pub(crate) mod team_channel;
pub(crate) mod user;

//! Users, their contact methods and preferences, and teams.

pub(crate) mod contact_method;
pub(crate) mod device;
pub(crate) mod notification_rule;
pub(crate) mod offboarding;
pub(crate) mod preferences;
pub(crate) mod team;
pub(crate) mod user;

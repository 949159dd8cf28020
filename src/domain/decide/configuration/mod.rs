//! Configuration as code, generic objects, and the audit log.

pub(crate) mod audit;
pub(crate) mod configure;
pub(crate) mod object;
pub(super) mod source;
pub(crate) mod tag;
pub(crate) mod team_notices;

//! The stateless conventions of PagerDuty's API: errors, fields, query strings, links and JSON responses.

pub mod error;
pub(crate) mod fields;
pub mod links;
pub mod query;
pub mod response;

//! What all resources share: the caller, the query, the body, errors and answers.

pub(crate) mod auth;
pub(crate) mod body;
pub(crate) mod computing;
pub(crate) mod context;
pub(crate) mod error;
pub(crate) mod fields;
pub(crate) mod foreign_text;
pub(crate) mod links;
pub(crate) mod listing;
pub(crate) mod paths;
pub(crate) mod query;
pub(crate) mod redaction;
pub(crate) mod reply;
pub(crate) mod resource;
pub(crate) mod token_uses;

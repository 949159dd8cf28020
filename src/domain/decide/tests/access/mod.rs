//! Tests of the rules for credentials and access.

mod administrators;
mod credentials;
mod offboarding;
mod quotas;
mod sign_in;

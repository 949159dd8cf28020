//! Tests of the rules for credentials and access.

mod administrators;
mod credentials;
mod offboarding;
mod protected_teams;
mod quotas;
mod sign_in;

//! Tests sign-in, credentials, and access to private data.

mod admin;
mod credentials;
mod default_role;
mod oidc;
mod privacy;
mod private_data;
mod proxy;
mod roles;
mod secrets;
mod sign_in;
mod teams;

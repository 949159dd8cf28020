//! Sign-in, credentials, and who may see private data.

mod admin;
mod credentials;
mod oidc;
mod privacy;
mod private_data;
mod proxy;
mod secrets;
mod sign_in;

//! Sessions, sign-in codes and revocation. The pages that sign a user in are in `pd-app`.

pub(crate) mod revocation;
pub mod sessions;

//! Read-only queries on the [`State`](crate::state::State), such as who is on call or who may see a key. Both the
//! rules and the API use them.

pub mod access;
mod dependencies;
pub(crate) mod forwarding;
pub(crate) mod global_scope;
pub mod incidents;
pub mod offboarding;
pub mod on_call;
pub mod ownership;
pub mod privacy;
pub mod reachability;
pub mod replies;
mod subscriptions;
mod team_sync;

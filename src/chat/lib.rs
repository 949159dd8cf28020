//! Lets people work on incidents from chat. This crate knows no particular platform; it uses only the interface in
//! [`pd_channels::chat`].
//!
//! - `service` takes requests from an app's inbox, and `caller` links each member to a user.
//! - `commands` has the slash commands, which `arguments` and `names` parse. `buttons` and `saved_message` handle the
//!   other requests. Like the web app, they act through the REST API with the user's permissions.
//! - `sync` keeps incident channels, topics and user groups up to date. It runs apart from the notify stage, so it
//!   cannot delay a page.

mod arguments;
mod buttons;
mod caller;
mod commands;
mod names;
mod saved_message;
mod service;
mod sync;

use std::sync::Arc;

use futures_util::future::join_all;
use pd_api::deps::Deps;
use pd_api::replies::Polling;
use pd_api::stream::Subscriptions;

pub use self::commands::permissions;
use self::service::Service;

/// Serves every configured chat app until the future is dropped. `base_url` is the prefix of links to the web app.
/// `polling` chooses the one server that runs `sync`.
pub async fn run(deps: Deps, subscriptions: Subscriptions, base_url: String, polling: Polling) {
    if deps.chats.is_empty() {
        return;
    }
    let (api, routes) = pd_api::authenticated_routes(deps.clone(), subscriptions);
    let rest = routes.with_state(api);
    let serve = |app| {
        let service = Service::new(deps.clone(), Arc::clone(app), rest.clone(), &base_url);
        let polling = &polling;
        async move {
            tokio::join!(service.run(), sync::run(&service, polling));
        }
    };
    join_all(deps.chats.iter().map(serve)).await;
}

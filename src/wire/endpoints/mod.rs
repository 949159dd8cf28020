//! Every endpoint of the API, each declared once.
//!
//! The endpoints are statics. As constants, their schema functions would be compiled again in every crate that uses
//! them.

mod catalog;
mod events;
mod incidents;
mod notification_rules;
mod on_call;
mod reports;
mod server;
mod services;
mod team_setup;
mod teams;
mod users;

use pd_base::kind::Kind;
use serde_json::Value;

pub use self::catalog::*;
pub use self::events::*;
pub use self::incidents::*;
pub use self::notification_rules::*;
pub use self::on_call::*;
pub use self::reports::*;
pub use self::server::*;
pub use self::services::*;
pub use self::team_setup::*;
pub use self::teams::*;
pub use self::users::*;
use crate::endpoint::{Call, Route, SelfService};

const OWN_ACCOUNT: SelfService = SelfService::OwnPath("the caller's own account");

/// Builds a request to list objects of a kind that is known only at run time. The response is keyed by the kind's
/// plural name.
pub fn list(kind: Kind) -> Call<Value> {
    Call::new(routes_of(kind).0, &[], None)
}

/// Builds a request to get one object, or returns `None` if the kind has no such endpoint. The response is keyed by
/// the kind's singular name.
pub fn get(kind: Kind, id: &str) -> Option<Call<Value>> {
    Some(Call::new(routes_of(kind).1?, &[id], None))
}

/// Builds a request to delete one object, or returns `None` if the kind has no such endpoint.
pub fn delete(kind: Kind, id: &str) -> Option<Call<()>> {
    Some(Call::new(routes_of(kind).2?, &[id], None))
}

/// The endpoints that list, get and delete objects of a kind.
fn routes_of(kind: Kind) -> (Route, Option<Route>, Option<Route>) {
    match kind {
        Kind::User => (LIST_USERS.route, Some(GET_USER.route), Some(DELETE_USER.route)),
        Kind::Team => (LIST_TEAMS.route, Some(GET_TEAM.route), Some(DELETE_TEAM.route)),
        Kind::TeamChannel => {
            (LIST_TEAM_CHANNELS.route, Some(GET_TEAM_CHANNEL.route), Some(DELETE_TEAM_CHANNEL.route))
        }
        Kind::Schedule => (LIST_SCHEDULES.route, Some(GET_SCHEDULE.route), Some(DELETE_SCHEDULE.route)),
        Kind::Policy => (LIST_POLICIES.route, Some(GET_POLICY.route), Some(DELETE_POLICY.route)),
        Kind::Service => (LIST_SERVICES.route, Some(GET_SERVICE.route), Some(DELETE_SERVICE.route)),
        Kind::Heartbeat => (LIST_HEARTBEATS.route, Some(GET_HEARTBEAT.route), Some(DELETE_HEARTBEAT.route)),
        Kind::Window => (LIST_WINDOWS.route, Some(GET_WINDOW.route), Some(DELETE_WINDOW.route)),
        Kind::Webhook => (LIST_WEBHOOKS.route, Some(GET_WEBHOOK.route), Some(DELETE_WEBHOOK.route)),
        Kind::Forward => (LIST_FORWARDS.route, Some(GET_FORWARD.route), Some(DELETE_FORWARD.route)),
        Kind::BusinessService => (
            LIST_BUSINESS_SERVICES.route,
            Some(GET_BUSINESS_SERVICE.route),
            Some(DELETE_BUSINESS_SERVICE.route),
        ),
        Kind::Tag => (LIST_TAGS.route, Some(GET_TAG.route), Some(DELETE_TAG.route)),
        Kind::Calendar => (LIST_CALENDARS.route, Some(GET_CALENDAR.route), Some(DELETE_CALENDAR.route)),
        Kind::Feed => (LIST_FEEDS.route, Some(GET_FEED.route), Some(DELETE_FEED.route)),
        Kind::Token => (LIST_TOKENS.route, Some(GET_TOKEN.route), Some(DELETE_TOKEN.route)),
        Kind::Priority => (LIST_PRIORITIES.route, Some(GET_PRIORITY.route), None),
        Kind::EventRule => (LIST_GLOBAL_RULES.route, None, None),
    }
}

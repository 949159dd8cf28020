//! The form for each kind of object.

mod event_rule;
mod heartbeat;
mod integration;
mod policy;
pub(super) mod preset;
mod schedule;
mod service;
mod team;
mod user;
mod window;

use pd_base::kind::Kind;
use serde_json::{Value, json};

pub(super) use self::event_rule::EVENT_RULE;
pub(super) use self::integration::INTEGRATION;
use super::field::Control::{Paragraph, Pick, Text};
use super::field::{Field, field, list};
use super::problem::Problem;
use crate::context::AppContext;
use crate::picker::TEAMS;

pub(super) struct Form {
    pub(super) noun: &'static str,
    /// A sentence that explains this kind of object to a new user.
    pub(super) intro: &'static str,
    /// The first field is the object's name.
    pub(super) fields: &'static [Field],
    /// Returns the starting point for a new object.
    pub(super) blank: fn(&AppContext) -> Value,
    /// Converts an object from its shape in a file to its shape in the form.
    pub(super) from_file: fn(&AppContext, &mut Value),
    /// Converts it back. The last argument is the object in the form's shape before the edit.
    pub(super) to_file: fn(&AppContext, &mut Value, &Value) -> Result<(), Problem>,
}

/// The defaults for a form that has the same shape as the file.
const PLAIN: Form = Form {
    noun: "",
    intro: "",
    fields: &[],
    blank: |_| json!({}),
    from_file: |_, _| {},
    to_file: |_, _, _| Ok(()),
};

const NAME: Field = field("name", "Name", Text).required();
const DESCRIPTION: Field = field("description", "Description", Paragraph).advanced();
const OWNERS: Field = field("teams", "Teams", list("team", &[field("", "Team", Pick(TEAMS))]));
const WORKDAYS: &str = "monday,tuesday,wednesday,thursday,friday";

pub(super) fn of(kind: Kind) -> Option<&'static Form> {
    Some(match kind {
        Kind::User => &user::USER,
        Kind::Team => &team::TEAM,
        Kind::TeamChannel => &team::CHANNEL,
        Kind::Schedule => &schedule::SCHEDULE,
        Kind::Policy => &policy::POLICY,
        Kind::Service => &service::SERVICE,
        Kind::Heartbeat => &heartbeat::HEARTBEAT,
        Kind::Window => &window::WINDOW,
        _ => return None,
    })
}

fn own_zone(cx: &AppContext) -> String {
    cx.reader.zone.name().to_owned()
}

fn selected_team(cx: &AppContext) -> Option<&str> {
    cx.team().map(|team| &*team.name)
}

/// Returns the name of the service whose page the user came from.
fn selected_service(cx: &AppContext) -> Option<String> {
    let service = cx.cx.object::<pd_domain::service::Service>(cx.cx.query.get("service")?).ok()?;
    Some(service.name.to_string())
}

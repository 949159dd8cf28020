//! The form for users. It only edits, because users are created by an invitation or an import.

use serde_json::{Value, json};

use super::{Form, NAME, PLAIN};
use crate::context::AppContext;
use crate::editor::field::Control::{Choice, Text, Zone};
use crate::editor::field::{field, take};
use crate::editor::problem::Problem;

const ROLES: &[(&str, &str)] = &[
    ("limited_user", "Responder"),
    ("observer", "Observer"),
    ("user", "Manager"),
    ("admin", "Admin"),
    ("owner", "Owner"),
];

pub(super) const USER: Form = Form {
    noun: "user",
    intro: "Users manage their own contact methods and notification rules, under Me.",
    fields: &[
        NAME,
        field("role", "Role", Choice(ROLES))
            .help("If roles come from SSO groups, the user's next sign-in sets this again."),
        field("time_zone", "Time zone", Zone).required(),
        field("job_title", "Job title", Text),
    ],
    to_file,
    ..PLAIN
};

/// In a file, whatever a user's entry omits stays unchanged.
fn to_file(_: &AppContext, user: &mut Value, before: &Value) -> Result<(), Problem> {
    take(user, "contact_methods");
    take(user, "notification_rules");
    if user["job_title"].is_null() && !before["job_title"].is_null() {
        user["job_title"] = json!("");
    }
    Ok(())
}

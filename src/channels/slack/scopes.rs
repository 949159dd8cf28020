//! The OAuth scopes that the Slack app needs, and the manifest that requests them.

use pd_wire::rest::chat::MissingScope;
use serde_json::{Value, json};

/// The callback ID of the message shortcut.
pub(super) const SHORTCUT: &str = "add_to_timeline";

/// The scopes without which no page is delivered.
const REQUIRED: [&str; 2] = ["chat:write", "im:write"];
const LINKING: &str = "commands and buttons in channels";

/// Each scope, with the feature that needs it.
const SCOPES: [(&str, &str); 14] = [
    ("chat:write", "pages and posts"),
    ("im:write", "pages and posts"),
    ("commands", LINKING),
    ("users:read", LINKING),
    ("users:read.email", LINKING),
    ("channels:manage", "incident channels and topics"),
    ("channels:read", "incident channels and topics"),
    ("channels:history", "incident channels and topics"),
    ("pins:write", "incident channels and topics"),
    ("groups:history", "private team channels"),
    ("groups:read", "private team channels"),
    ("groups:write.topic", "private team channels"),
    ("usergroups:read", "user groups"),
    ("usergroups:write", "user groups"),
];

pub(super) fn missing(has_scope: impl Fn(&str) -> bool) -> Vec<MissingScope> {
    let absent = SCOPES.iter().filter(|(scope, _)| !has_scope(scope));
    let describe = |(scope, feature): &(&str, &str)| MissingScope {
        scope: (*scope).to_owned(),
        needed_for: (*feature).to_owned(),
        required: REQUIRED.contains(scope),
    };
    absent.map(describe).collect()
}

/// Returns the manifest of a Slack app for `pd`. Without a public URL, the app uses Socket Mode.
pub fn manifest(public_url: Option<&str>) -> Value {
    let mut command = json!({
        "command": "/pd",
        "description": "Work on incidents and see who is on call",
        "usage_hint": "oncall | list | ack | resolve | page | help",
        // Mentions then arrive with the member's ID.
        "should_escape": true,
    });
    let mut interactivity = json!({"is_enabled": true});
    if let Some(base) = public_url {
        let endpoint = format!("{}/answers/slack", base.trim_end_matches('/'));
        command["url"] = json!(endpoint);
        interactivity["request_url"] = json!(endpoint);
    }
    let shortcut = json!({
        "name": "Add to timeline",
        "type": "message",
        "callback_id": SHORTCUT,
        "description": "Saves this message as a note on the incident",
    });
    json!({
        "display_information": {"name": "pd", "description": "Pages whoever is on call"},
        "features": {
            "app_home": {"messages_tab_enabled": true, "messages_tab_read_only_enabled": false},
            "bot_user": {"display_name": "pd", "always_online": true},
            "slash_commands": [command],
            "shortcuts": [shortcut],
        },
        "oauth_config": {"scopes": {"bot": SCOPES.map(|(scope, _)| scope)}},
        "settings": {
            "interactivity": interactivity,
            "org_deploy_enabled": false,
            "socket_mode_enabled": public_url.is_none(),
            "token_rotation_enabled": false,
        },
    })
}

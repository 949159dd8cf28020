//! The forms for teams and team channels.

use serde_json::json;

use super::{DESCRIPTION, Form, NAME, PLAIN, selected_team};
use crate::editor::field::Control::{Checkbox, Choice, Duration, Pick, Secret, Text};
use crate::editor::field::{Field, field, list};
use crate::picker::{PEOPLE, SCHEDULES, TEAMS};

const ROLES: &[(&str, &str)] =
    &[("responder", "Responder"), ("manager", "Manager"), ("observer", "Observer")];
const DEFAULT_ROLES: &[(&str, &str)] = &[
    ("manager", "Change anything (not protected)"),
    ("responder", "Only respond to incidents"),
    ("observer", "Only view, and page the team"),
];
const MEMBER: &[Field] = &[field("user", "Person", Pick(PEOPLE)), field("role", "Role", Choice(ROLES))];

pub(super) const TEAM: Form = Form {
    noun: "team",
    intro: "A team owns schedules, escalation policies and their services.",
    fields: &[
        NAME,
        field("members", "Members", list("member", MEMBER))
            .help("Invite or import people before you add them."),
        field("default_role", "Non-members can", Choice(DEFAULT_ROLES))
            .help("Only an admin can change this."),
        DESCRIPTION,
        field("parent", "Parent team", Pick(TEAMS)).advanced(),
        field("test_before_shift", "Test page before each shift", Duration)
            .help("How long before, such as `2h`.")
            .advanced(),
    ],
    ..PLAIN
};

const CHANNEL_TYPES: &[(&str, &str)] = &[
    ("slack", "Slack"),
    ("teams", "Microsoft Teams"),
    ("email", "Email"),
    ("telegram", "Telegram"),
    ("ntfy", "ntfy"),
    ("pushover", "Pushover"),
    ("gateway", "Gateway"),
];

pub(super) const CHANNEL: Form = Form {
    noun: "team channel",
    intro: "A shared destination. To post incidents to it, add it to a level of an escalation policy.",
    fields: &[
        NAME,
        field("team", "Team", Pick(TEAMS)),
        field("type", "Type", Choice(CHANNEL_TYPES)),
        field("address", "Address", Text).required().help("A channel ID, email address or URL."),
        field("secret", "Access token", Secret)
            .when("type", &["ntfy"])
            .help("Leave empty to keep the current one."),
        field(
            "handoffs",
            "Announce the handoffs of",
            list("schedule", &[field("", "Schedule", Pick(SCHEDULES))]),
        ),
        field(
            "on_call",
            "Show who is on call for",
            list("schedule", &[field("", "Schedule", Pick(SCHEDULES))]),
        )
        .when("type", &["slack"])
        .help("Their names are kept at the start of the channel's topic."),
        field("user_group", "User group", Text)
            .when("type", &["slack"])
            .help("A handle such as `ops-oncall`. Its members are whoever is on call for those schedules."),
        field("keep_topic", "Leave the topic alone", Checkbox).when("type", &["slack"]),
    ],
    blank: |cx| json!({"team": selected_team(cx)}),
    to_file: |_, channel, _| {
        // In a file, omitting the team leaves it unchanged.
        channel["team"] = json!(channel["team"].as_str().unwrap_or_default());
        Ok(())
    },
    ..PLAIN
};

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use pd_domain::user::Channel;

    use super::*;

    #[test]
    fn form_offers_every_type_of_team_channel() {
        let all = Channel::for_users().filter(|channel| channel.spec().for_teams).map(Channel::name);
        assert_eq!(BTreeSet::from_iter(CHANNEL_TYPES.iter().map(|(name, _)| *name)), all.collect());
    }
}

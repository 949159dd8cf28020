//! What each command calls the fields that the server names in its rejections.

/// The vocabulary of a command and its subcommands.
#[derive(Debug)]
pub(super) struct Terms {
    command: &'static str,
    /// Pairs of a field and its option or description. A field matches the end of a path, ignoring indexes. An empty
    /// description omits the field from the message.
    fields: &'static [(&'static str, &'static str)],
    /// Replacements for API vocabulary in the rest of the message.
    phrases: &'static [(&'static str, &'static str)],
}

/// Fields that have the same name in every command.
const COMMON_FIELDS: [(&str, &str); 2] = [("time_zone", "--zone"), ("teams", "--team")];

/// Prefixes that only repeat the rest of the message. The first is there for PagerDuty's clients.
const COMMON_PHRASES: [(&str, &str); 3] =
    [("Name has already been taken: ", ""), ("name: name ", "name "), ("until: the range", "the time range")];

/// The Events API rejects a malformed key in PagerDuty's words.
const ROUTING_KEY_LENGTH: (&str, &str) = (
    "Length of 'routing_key' is incorrect (should be 32 characters): got",
    "the routing key must have 32 characters, but has",
);

const COMMANDS: &[Terms] = &[
    Terms {
        command: "audit",
        fields: &[("root_resource_types", "--kind"), ("actions", "--action")],
        phrases: &[],
    },
    Terms { command: "away", fields: &[], phrases: &[] },
    Terms {
        command: "bridge",
        fields: &[("conference_url", "the URL"), ("conference_number", "the phone number")],
        phrases: &[],
    },
    Terms {
        command: "calendar",
        fields: &[("users", "--user"), ("calendar.ical", ""), ("url", "URL")],
        phrases: &[],
    },
    Terms {
        command: "channel",
        fields: &[("handoffs", "--handoffs"), ("team_channel.channel", "type")],
        phrases: &[],
    },
    Terms { command: "cover", fields: &[], phrases: &[] },
    Terms {
        command: "drill",
        fields: &[
            ("seconds", "--for"),
            ("by_ms", "--by"),
            ("datacenter", "--datacenter"),
            ("channel", "--channel"),
        ],
        phrases: &[("--datacenter: the store", "the store")],
    },
    Terms {
        command: "escalate",
        fields: &[("escalation_level", "--level"), ("content", "the note")],
        phrases: &[],
    },
    Terms {
        command: "forward",
        fields: &[("url", "URL"), ("secret", "the key in --key-file")],
        phrases: &[],
    },
    Terms {
        command: "heartbeat",
        fields: &[
            ("period", "--period"),
            ("grace", "--grace"),
            ("max_runtime", "--max-runtime"),
            ("cron", "--cron"),
        ],
        phrases: &[("`period`", "--period"), ("`cron`", "--cron")],
    },
    Terms {
        command: "integration",
        fields: &[
            ("integration_email", "--address"),
            ("integration_key", "the key"),
            ("integration.key", "--key"),
            ("overlap", "--overlap"),
        ],
        phrases: &[],
    },
    Terms { command: "key", fields: &[("expires_at", "--expires"), ("role", "--role")], phrases: &[] },
    Terms { command: "link", fields: &[("href", "the URL")], phrases: &[] },
    Terms {
        command: "maintenance",
        fields: &[
            ("start_time", "the start time"),
            ("end_time", "the end time"),
            ("recurrence.duration_seconds", "--for"),
            ("recurrence.start_time_of_day", "--at"),
            ("condition", "--if"),
            ("services", "--service"),
        ],
        phrases: &[],
    },
    Terms { command: "note", fields: &[("content", "the note")], phrases: &[] },
    Terms { command: "oncall", fields: &[], phrases: &[] },
    Terms {
        command: "override",
        fields: &[("override.start", "the start time"), ("override.end", "the end time")],
        phrases: &[],
    },
    Terms { command: "page", fields: &[("title", "the message")], phrases: &[] },
    Terms {
        command: "policy",
        fields: &[("num_loops", "--repeat")],
        phrases: &[("the delay for level", "--wait for level"), ("escalation rules", "levels")],
    },
    Terms { command: "report", fields: &[], phrases: &[] },
    Terms { command: "resolve", fields: &[("resolution", "the note")], phrases: &[ROUTING_KEY_LENGTH] },
    Terms {
        command: "rule",
        fields: &[
            ("condition", "--if"),
            ("actions", ""),
            ("actions.note", "--note"),
            ("actions.pause", "--pause"),
            ("actions.route", "--route"),
            ("actions.set", "--set"),
        ],
        phrases: &[
            (
                "add an action or `stop`",
                "add --drop, --suppress, --pause, --route, --severity, --priority, --set, --note or --stop",
            ),
            ("`drop` cannot", "--drop cannot"),
            ("the `severity` action", "--severity"),
            ("name: duplicate", "duplicate"),
        ],
    },
    Terms {
        command: "schedule",
        fields: &[
            ("turn", "the shift length (--every)"),
            ("rotation_start", "--at"),
            ("users", "the list of users"),
        ],
        phrases: &[],
    },
    Terms {
        command: "service",
        fields: &[
            ("acknowledgement_timeout", "--unack-after"),
            ("auto_resolve_timeout", "--resolve-after"),
            ("reopen_within", "--reopen-within"),
            ("config.fields", "--group-by"),
            ("config.timeout", "--group-within"),
            ("config.time_window", "--group-within"),
        ],
        phrases: &[],
    },
    Terms { command: "shifts", fields: &[], phrases: &[] },
    Terms { command: "team", fields: &[("test_before_shift", "--test-before-shift")], phrases: &[] },
    Terms { command: "trigger", fields: &[], phrases: &[ROUTING_KEY_LENGTH] },
    Terms {
        command: "user",
        fields: &[
            ("start_delay", "--after"),
            ("job_title", "--title"),
            ("role", "--role"),
            ("label", "--label"),
        ],
        phrases: &[
            ("admin, user, limited_user", "admin, manager, responder"),
            ("User Contact method must be unique", "the user already has this contact method"),
            ("Email has already been taken", "another user has this email address"),
        ],
    },
    Terms {
        command: "webhook",
        fields: &[("url", "URL"), ("events", "--event"), ("custom_headers", "--header")],
        phrases: &[],
    },
];

/// Returns the vocabulary of a command, or `None` if its errors are shown as the server sent them.
pub(super) fn of_command(path: &[String]) -> Option<&'static Terms> {
    let path: Vec<&str> = path.iter().map(String::as_str).collect();
    let command = match path.as_slice() {
        // The user wrote a file, so the file's keys are the right terms.
        [] | [_, "edit"] | ["rule", "set"] => return None,
        // These commands add a note with `-m`.
        ["ack" | "unack" | "snooze" | "assign"] => "note",
        [command, ..] => command,
    };
    COMMANDS.iter().find(|terms| terms.command == command)
}

impl Terms {
    pub(super) fn phrases(&self) -> impl Iterator<Item = (&'static str, &'static str)> {
        self.phrases.iter().copied().chain(COMMON_PHRASES)
    }

    /// Returns the option or description for a field path.
    pub(super) fn field(&self, path: &[&str]) -> Option<&'static str> {
        let is_match = |field: &str| path.ends_with(&field.split('.').collect::<Vec<_>>());
        self.fields.iter().chain(&COMMON_FIELDS).find(|(field, _)| is_match(field)).map(|(_, term)| *term)
    }
}

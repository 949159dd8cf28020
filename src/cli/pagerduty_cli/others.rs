//! Translation rules for all commands other than the incident commands.

use super::rules::OptionMeaning::{self, Keep, Option as Opt, Positional, Reject};
use super::rules::{
    DELIMITER, Flag, KEYS, LIMIT, LIST, NAME, NO_OPEN, ONE_ID, PIPE_OUT, Rule, many, on, one, rule, special,
};
use super::special;

pub(super) const RULES: &[Rule] = &[
    rule("service list", "service list", LIST),
    Rule {
        shown: "service create NAME --policy POLICY",
        ..rule(
            "service create",
            "service create",
            &[
                NAME,
                one('d', "description", Opt("--description")),
                one('e', "escalation_policy_id", Opt("--policy")),
                one('E', "escalation_policy_name", Opt("--policy")),
                on(' ', "create_alerts", OptionMeaning::Nothing),
                PIPE_OUT,
                one('u', "urgency", Opt("--urgency")),
                on('o', "open", NO_OPEN),
            ],
        )
    },
    rule("service disable", "service disable", &[many('i', "ids", Positional(1)), NAME, PIPE_IN_REJECTED]),
    rule("service enable", "service enable", &[many('i', "ids", Positional(1)), NAME, PIPE_IN_REJECTED]),
    rule(
        "user list",
        "user list",
        &[
            NAME,
            one('e', "email", Positional(1)),
            one('E', "exact_email", Positional(1)),
            PIPE_OUT,
            KEYS,
            DELIMITER,
            LIMIT,
        ],
    ),
    Rule {
        shown: "oncall --user USER",
        ..rule(
            "user oncall",
            "oncall",
            &[
                one('i', "id", Opt("--user")),
                one('e', "email", Opt("--user")),
                on('m', "me", Reject("use `pd oncall --user` with your name or email address")),
                on('a', "always", OptionMeaning::Nothing),
                one(' ', "since", Opt("--at")),
                one(' ', "until", Opt("--until")),
                KEYS,
                DELIMITER,
            ],
        )
    },
    Rule {
        shown: "user show USER",
        ..rule(
            "user contact list",
            "user show",
            &[ONE_ID, one('e', "email", Positional(1)), PIPE_OUT, KEYS, DELIMITER],
        )
    },
    rule("schedule list", "schedule list", LIST),
    Rule {
        shown: "schedule show SCHEDULE",
        ..rule(
            "schedule show",
            "schedule show",
            &[
                ONE_ID,
                NAME,
                one(' ', "since", Opt("--since")),
                one(' ', "until", Reject("use --days instead")),
            ],
        )
    },
    Rule {
        shown: "schedule show SCHEDULE",
        ..rule(
            "schedule render",
            "schedule show",
            &[
                ONE_ID,
                NAME,
                one(' ', "since", Opt("--since")),
                one(' ', "until", Reject("use --days instead")),
                KEYS,
                DELIMITER,
            ],
        )
    },
    Rule {
        shown: "oncall --schedule SCHEDULE",
        ..rule(
            "schedule oncall",
            "oncall",
            &[
                one('i', "id", Opt("--schedule")),
                one('n', "name", Opt("--schedule")),
                one(' ', "since", Opt("--at")),
                one(' ', "until", Opt("--until")),
                KEYS,
                DELIMITER,
            ],
        )
    },
    Rule {
        shown: "override list SCHEDULE",
        ..rule(
            "schedule override list",
            "override list",
            &[
                ONE_ID,
                NAME,
                one(' ', "since", Opt("--since")),
                one(' ', "until", Opt("--until")),
                PIPE_OUT,
                KEYS,
                DELIMITER,
            ],
        )
    },
    Rule {
        shown: "override create SCHEDULE --user USER --start TIME --end TIME",
        ..rule(
            "schedule override add",
            "override create",
            &[
                ONE_ID,
                NAME,
                one('u', "user_id", Opt("--user")),
                one('U', "user_email", Opt("--user")),
                on('m', "me", Reject("use --user_email with your email address")),
                one(' ', "start", Opt("--start")),
                one(' ', "end", Opt("--end")),
            ],
        )
    },
    rule("ep list", "policy list", LIST),
    Rule {
        shown: "oncall --policy POLICY",
        ..rule(
            "ep oncall",
            "oncall",
            &[
                one('i', "id", Opt("--policy")),
                one('n', "name", Opt("--policy")),
                one(' ', "since", Opt("--at")),
                one(' ', "until", Opt("--until")),
                KEYS,
                DELIMITER,
            ],
        )
    },
    rule("team list", "team list", LIST),
    Rule {
        shown: "team show TEAM",
        ..rule(
            "team user list",
            "team show",
            &[many('i', "ids", Positional(1)), NAME, PIPE_OUT, KEYS, DELIMITER],
        )
    },
    Rule {
        shown: "trigger SUMMARY, or resolve --event KEY",
        ..special(
            "event alert",
            "trigger",
            &[
                one('r', "routing_key", Keep),
                one('d', "dedup_key", Keep),
                one('a', "action", Keep),
                one(' ', "summary", Keep),
                one(' ', "source", Keep),
                one(' ', "severity", Keep),
                one(' ', "component", Keep),
                one(' ', "group", Keep),
                one(' ', "class", Keep),
                many('k', "keys", Keep),
                many('v', "values", Keep),
                on(' ', "jsonvalues", Keep),
                many('L', "link_hrefs", Keep),
                many('T', "link_texts", Keep),
                many('I', "image_srcs", Keep),
                many('H', "image_hrefs", Reject("images only support a URL (-I) and alt text (-A)")),
                many('A', "image_alts", Keep),
                one('e', "endpoint", Keep),
                on('p', "pipe", Keep),
                one(' ', "timestamp", Reject("events are timestamped when they are sent")),
                one('c', "client", Reject("the client is always `pd`")),
                one('u', "client_url", Reject("add a link with -L")),
            ],
            special::event,
        )
    },
    Rule {
        shown: "api GET PATH -f KEY=VALUE",
        ..special("rest get", "api GET", REST, |parsed| special::rest(parsed, "GET"))
    },
    Rule {
        shown: "api DELETE PATH",
        ..special("rest delete", "api DELETE", REST, |parsed| special::rest(parsed, "DELETE"))
    },
    Rule {
        shown: "api POST PATH --input FILE, or -F KEY=JSON",
        ..special("rest post", "api POST", REST, |parsed| special::rest(parsed, "POST"))
    },
    Rule {
        shown: "api PUT PATH --input FILE, or -F KEY=JSON",
        ..special("rest put", "api PUT", REST, |parsed| special::rest(parsed, "PUT"))
    },
    Rule {
        shown: "api GET PATH --paginate",
        ..special("rest fetch", "api GET", REST, |parsed| special::rest(parsed, "FETCH"))
    },
    Rule {
        shown: "api GET /log_entries --paginate",
        ..special(
            "log",
            "api GET",
            &[one(' ', "since", Keep), one(' ', "until", Keep), on('O', "overview", Keep), KEYS, DELIMITER],
            special::log,
        )
    },
    rule("auth list", "context list", &[]),
    Rule {
        shown: "context use NAME",
        ..rule("auth use", "context use", &[one('a', "alias", Positional(1))])
    },
];

const PIPE_IN_REJECTED: Flag =
    on('p', "pipe", Reject("pass the services as arguments, or use `xargs pd service disable`"));

const REST: &[Flag] = &[
    one('e', "endpoint", Keep),
    many('P', "params", Keep),
    one('d', "data", Keep),
    many('H', "headers", Reject("`pd api` sets the required headers automatically")),
    on('t', "table", Reject("use --jq to build columns: --jq '.[] | [.id, .name] | @tsv'")),
    one(' ', "limit", Keep),
    on('p', "pipe", Keep),
    KEYS,
];

//! Holds that `docs/limits.md` matches the constants; `PD_UPDATE_LIMITS=1` writes its table.
#![allow(clippy::unwrap_used, reason = "tests")]

use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};

const REFUSED: &str = "refused; the error names the limit";

/// What is limited, the constant's file and name, and what happens beyond the limit.
type Row = (&'static str, &'static str, &'static str, &'static str);

const ROWS: &[(&str, &[Row])] = &[
    (
        "Events",
        &[
            (
                "an event",
                "pipeline/door/record",
                "EVENT_BYTES_MAX",
                "long texts lose their middle, and say so",
            ),
            ("the body of an event", "pipeline/door/record", "EVENT_BYTES_READ", "refused with 413"),
            ("nesting depth of an event", "pipeline/door/flat", "NESTED_MAX", "deeper values become text"),
            (
                "characters of a dedup key",
                "pipeline/door/event",
                "DEDUP_KEY_CHARS_MAX",
                "shortened; different keys stay different",
            ),
            (
                "characters of a summary in lists and messages",
                "domain/event",
                "SUMMARY_CHARS_MAX",
                "truncated; the alert has the complete text",
            ),
            ("characters of a ping's text", "domain/heartbeat", "DETAIL_CHARS_MAX", "the middle is removed"),
            (
                "alerts of an incident",
                "domain/incidents/decide/group",
                "ALERTS_MAX",
                "the next alert opens another incident",
            ),
            ("events in a machine's spool", "client/spool/mod", "EVENTS_MAX", "`pd trigger` fails"),
        ],
    ),
    (
        "Senders",
        &[
            (
                "the alerts of one webhook",
                "senders/event",
                "REQUEST_BYTES_MAX",
                "they lose details; then one alert counts the rest",
            ),
            (
                "values of a body that are parsed at once",
                "pipeline/door/lenient",
                "VALUES_MAX",
                "a list of up to so many alerts is read in parts; anything else is shortened",
            ),
            (
                "what the templates of a webhook read for one request",
                "senders/templates",
                "READ_BYTES_MAX",
                "one alert counts the rest",
            ),
            (
                "the wait of a long webhook for those before it",
                "senders/inbound/computing",
                "TURN_TIMEOUT",
                "503: the sender sends it again",
            ),
            (
                "dedup keys whose latest event is remembered",
                "domain/sender_order",
                "MARKS_MAX",
                "for the oldest, the order of arrival counts",
            ),
            ("how long it is remembered", "domain/sender_order", "MARKS_KEPT_FOR", "the same"),
            (
                "events without an effect, for each integration and reason",
                "domain/unapplied",
                "UNAPPLIED_MAX",
                "the oldest is removed; of more at once, the last counts the rest",
            ),
            ("their age", "domain/unapplied", "UNAPPLIED_KEPT_FOR", "removed when the next one comes"),
            (
                "what `pd integration watch --since` lists",
                "pipeline/ingest/arrivals",
                "LISTED_MAX",
                "the newest",
            ),
            ("characters of a mail's text", "senders/mail/rules", "BODY_CHARS_MAX", "the middle is removed"),
            (
                "what is read of one text in a mail",
                "senders/mail/collector",
                "TEXT_BYTES_MAX",
                "the rest is skipped",
            ),
            ("what is read of a mail", "senders/mail/collector", "KEPT_BYTES_MAX", "the rest is skipped"),
            (
                "depth of mails attached to a mail",
                "senders/mail/parse",
                "ATTACHED_DEPTH_MAX",
                "deeper ones are not read",
            ),
            ("parts of a mail", "senders/mail/collector", "PARTS_MAX", "the rest is skipped"),
            (
                "recipients of a mail",
                "senders/inbound/mail",
                "RECIPIENTS_MAX",
                "452: the sender sends it again for the others",
            ),
            (
                "conditions and values of an integration for mail",
                "senders/mail/rules",
                "PATTERNS_MAX",
                REFUSED,
            ),
            (
                "change events of a service",
                "domain/change_event",
                "CHANGE_EVENTS_MAX",
                "the oldest is removed",
            ),
            (
                "results of requests to Opsgenie's API",
                "domain/incidents/evolve/intake",
                "REQUEST_RESULTS_MAX",
                "the oldest is removed",
            ),
            (
                "arrivals that a process lists",
                "pipeline/ingest/arrivals",
                "ARRIVALS_MAX",
                "the oldest is removed",
            ),
        ],
    ),
    (
        "Event rules",
        &[
            ("event rules of a service, or global ones", "domain/rule", "RULES_MAX", REFUSED),
            ("characters of a condition or a template", "domain/expression/mod", "CHARS_MAX", REFUSED),
            (
                "steps of one evaluation",
                "domain/expression/mod",
                "FUEL",
                "the rule is skipped, and counted as failed",
            ),
            (
                "text that the rules of one event read",
                "domain/expression/work",
                "WORK_MAX",
                "the rule is skipped, and counted as failed",
            ),
            ("characters of a template's result", "domain/expression/mod", "RENDERED_CHARS_MAX", "truncated"),
        ],
    ),
    (
        "Incidents",
        &[
            ("characters of a title", "domain/incidents/decide/command/incident", "TITLE_MAX", REFUSED),
            ("characters of a note", "domain/incidents/decide/command/notes", "NOTE_MAX", REFUSED),
            ("notes", "domain/incidents/decide/command/notes", "NOTES_MAX", REFUSED),
            ("links", "domain/incidents/decide/command/notes", "LINKS_MAX", REFUSED),
            ("status updates", "domain/incidents/decide/command/responders", "UPDATES_MAX", REFUSED),
            (
                "characters of a status update",
                "domain/incidents/decide/command/responders",
                "MESSAGE_MAX",
                REFUSED,
            ),
            ("subscribers", "domain/incidents/decide/command/responders", "SUBSCRIBERS_MAX", REFUSED),
            ("requested responders", "domain/incidents/decide/command/responders", "RESPONDERS_MAX", REFUSED),
            ("incidents merged at once", "domain/incidents/decide/command/merge", "SOURCES_MAX", REFUSED),
            (
                "entries of a timeline",
                "domain/incidents/evolve/timeline",
                "TIMELINE_MAX",
                "entries in its middle are removed, and it says how many",
            ),
            ("time to undo an action", "domain/action", "UNDO_WITHIN", REFUSED),
            ("duration of a snooze", "domain/incidents/decide/command/snooze", "DURATION_MAX", REFUSED),
            (
                "event details of an archived incident",
                "pipeline/purge/archiving",
                "EVENTS_BYTES_MAX",
                "long texts of later events lose their middle",
            ),
        ],
    ),
    (
        "On-call",
        &[
            ("schedules", "domain/incidents/decide/command/schedule", "SCHEDULES_MAX", REFUSED),
            ("layers of a schedule", "domain/incidents/decide/command/schedule", "LAYERS_MAX", REFUSED),
            ("users of a layer", "domain/incidents/decide/command/schedule", "USERS_MAX", REFUSED),
            ("shortest turn of a layer", "domain/incidents/decide/command/schedule", "TURN_MIN", REFUSED),
            (
                "overrides of a schedule",
                "domain/incidents/decide/command/overrides",
                "OVERRIDES_MAX",
                REFUSED,
            ),
            (
                "range of a request for shifts",
                "api/on_call/schedules",
                "RANGE_MAX",
                "refused; less if turns are very short",
            ),
            (
                "levels of an escalation policy",
                "domain/incidents/decide/command/policy",
                "RULES_MAX",
                REFUSED,
            ),
            ("targets of a level", "domain/incidents/decide/command/policy", "TARGETS_MAX", REFUSED),
            ("repeats of a policy", "domain/incidents/decide/command/policy", "LOOPS_MAX", REFUSED),
            ("calendars", "domain/incidents/decide/command/calendar", "CALENDARS_MAX", REFUSED),
            (
                "events of a calendar",
                "domain/schedule/changes",
                "ABSENCES_MAX",
                "the soonest are kept, and the import says from when on others are skipped",
            ),
        ],
    ),
    (
        "Teams",
        &[
            (
                "users who are told of one change",
                "domain/incidents/decide/page",
                "NOTICES_MAX",
                "those whose shifts change first are told",
            ),
            (
                "how far ahead changed shifts are told",
                "domain/incidents/moved_shifts",
                "AHEAD_MAX",
                "nobody is told",
            ),
            ("requests for cover", "domain/incidents/decide/command/cover", "REQUESTS_MAX", REFUSED),
            (
                "the time that one of them offers",
                "domain/incidents/decide/command/cover",
                "LENGTH_MAX",
                REFUSED,
            ),
            ("users whom it asks", "domain/incidents/decide/command/cover", "ASKED_MAX", REFUSED),
            (
                "characters of a note for the handoff",
                "domain/incidents/decide/command/schedule",
                "NOTE_MAX",
                REFUSED,
            ),
            (
                "duties of a user who leaves",
                "domain/incidents/decide/command/offboarding",
                "DUTIES_MAX",
                REFUSED,
            ),
            (
                "subscriptions of a user",
                "domain/incidents/decide/command/preferences",
                "SUBSCRIPTIONS_MAX",
                REFUSED,
            ),
            (
                "users who subscribe to status updates",
                "domain/incidents/decide/command/preferences",
                "WATCHERS_MAX",
                REFUSED,
            ),
            ("a calendar at a URL", "api/calendars/by_url", "BYTES_MAX", "it keeps its earlier absences"),
        ],
    ),
    (
        "Signing in",
        &[
            (
                "attempts of one client in a minute",
                "api/sign_in/mod",
                "ATTEMPTS_PER_MINUTE",
                "429; links that are valid still work",
            ),
            ("codes that work and were sent one way", "domain/sign_in", "SENT_MAX", "no further one is sent"),
            (
                "unused codes to a telephone in a day",
                "domain/incidents/decide/command/sign_in",
                "TO_TELEPHONE_MAX",
                "they go by mail",
            ),
            (
                "sessions of a user",
                "domain/incidents/decide/command/sign_in",
                "SESSIONS_MAX",
                "the one that was unused for longest ends",
            ),
            (
                "requests to sign in at once",
                "server/listen/request_limits",
                "SIGN_INS_MAX",
                "503; other requests are not affected",
            ),
        ],
    ),
    (
        "The app",
        &[
            (
                "live pages that wait to be renewed",
                "server/listen/request_limits",
                "REFRESHES_MAX",
                "503; they say that they are stale",
            ),
            ("choices of one kind in a form", "api/app/row", "CHOICES_MAX", "commands take the others"),
            (
                "resolved incidents in a search",
                "api/app/incidents",
                "RESOLVED_MAX",
                "`pd list --all` has the others",
            ),
            ("incidents on a board", "api/app/board", "ROWS_MAX", "the others are counted"),
        ],
    ),
    (
        "Configuration",
        &[
            ("contact methods of a user", "domain/incidents/decide/command/user", "METHODS_MAX", REFUSED),
            (
                "past alerts whose routing an import compares",
                "import/routing",
                "ALERTS_MAX",
                "the latest count",
            ),
            ("teams", "domain/incidents/decide/command/team", "TEAMS_MAX", REFUSED),
            (
                "integrations of a service",
                "domain/incidents/decide/command/integration",
                "INTEGRATIONS_MAX",
                REFUSED,
            ),
            ("heartbeats", "domain/incidents/decide/command/heartbeat", "HEARTBEATS_MAX", REFUSED),
            ("API tokens", "domain/incidents/decide/command/token", "TOKENS_MAX", REFUSED),
            ("feeds", "domain/incidents/decide/command/feed", "FEEDS_MAX", REFUSED),
            ("changes in the audit record", "domain/audit", "CHANGES_MAX", "the oldest are forgotten"),
            ("files of `pd apply` in total", "cli/configuration/apply/files", "BYTES_MAX", REFUSED),
        ],
    ),
    (
        "Messages",
        &[
            ("incidents in one mail", "domain/notify/limits", "BUNDLE_MAX", "a further mail follows"),
            (
                "incidents in a mail with all facts",
                "channels/email/mail_content",
                "SECTIONS_MAX",
                "the others have a line each",
            ),
            (
                "text about these incidents",
                "channels/email/mail_content",
                "LISTED_BYTES_MAX",
                "the others have a line each",
            ),
            (
                "lines of the others",
                "channels/email/mail_content",
                "OTHERS_BYTES_MAX",
                "they end with the number of others",
            ),
            (
                "event details in a mail",
                "channels/email/mail_content",
                "DETAILS_BYTES_MAX",
                "they end with the number of further lines",
            ),
            ("a webhook's body", "wire/webhook", "BODY_BYTES_MAX", "event details are removed"),
            (
                "time for which the link in a message answers it",
                "domain/answer/grant",
                "ANSWER_LIFETIME",
                "it stops working; `pd ack` still works",
            ),
            (
                "messages to a user that a text can answer",
                "domain/answer/conversation",
                "KEPT_MAX",
                "older ones can be answered by their links",
            ),
            (
                "incidents that `ack all` changes",
                "domain/answer/plan",
                "ALL_MAX",
                "the reply names the others",
            ),
            (
                "lifetime of a link that shows an incident",
                "pipeline/keyring/links",
                "LINK_LIFETIME",
                "it stops working; `pd show` still works",
            ),
            (
                "tests of a user's contact methods in 10 minutes",
                "api/on_call/contact_checks",
                "TESTS_MAX",
                "refused with 429",
            ),
            (
                "codes that are tried for a user in an hour",
                "api/on_call/contact_checks",
                "CODES_MAX",
                "refused with 429",
            ),
            (
                "retries of a mail",
                "domain/notify/limits",
                "MAIL_RETRY_AGE_MAX",
                "it has failed; the next contact method was used long before",
            ),
            (
                "retries of an event for a webhook subscription",
                "domain/notify/limits",
                "MAIL_RETRY_AGE_MAX",
                "it is given up",
            ),
            (
                "events that wait for a webhook subscription",
                "domain/notify/limits",
                "EVENTS_WAITING_MAX",
                "further ones are given up",
            ),
            ("attempts of other messages", "domain/notify/limits", "ATTEMPTS_MAX", "it has failed"),
            (
                "retries of other messages",
                "domain/notify/limits",
                "RETRY_AGE_MAX",
                "it has failed; the next contact method was used long before",
            ),
        ],
    ),
    (
        "Requests",
        &[
            ("the head of a request", "listener/lib", "HEAD_BYTES", "refused with 431"),
            (
                "time between two requests on a connection",
                "listener/connections",
                "IDLE_MAX",
                "the connection is closed",
            ),
            (
                "time in which a client reads nothing of a response",
                "listener/connections",
                "SEND_TIMEOUT",
                "the connection is closed",
            ),
            ("the body of a REST request", "api/rest/body", "BODY_BYTES_MAX", "refused with 413"),
            ("the body of a configuration", "api/rest/body", "CONFIGURATION_BYTES_MAX", "refused with 413"),
            ("concurrent requests with longer bodies", "api/rest/body", "LARGE_BODIES_MAX", "others wait"),
            (
                "requests that compute at the same time",
                "api/rest/computing",
                "THREADS_MAX",
                "they take turns",
            ),
            (
                "time that a report, a calendar or another long read computes",
                "api/rest/computing",
                "BUDGET",
                REFUSED,
            ),
            (
                "minimum speed of a body in bytes per second",
                "listener/http_bodies",
                "BYTES_PER_SECOND_MIN",
                "refused with 408",
            ),
            ("items of a page", "api/rest/query", "LIMIT_MAX", "the page has the maximum"),
            (
                "offset plus limit in a list",
                "api/rest/query",
                "DEPTH_MAX",
                "refused: narrow the list by a filter",
            ),
            (
                "event details in one response",
                "api/incidents/read",
                "EVENTS_BYTES_MAX",
                "long texts of later events lose their middle; requested alone, each is complete",
            ),
        ],
    ),
    (
        "The server",
        &[
            (
                "the overlap of a replaced routing key",
                "domain/incidents/decide/command/integration",
                "OVERLAP_MAX",
                REFUSED,
            ),
            (
                "former keys of an integration",
                "domain/incidents/decide/command/integration",
                "FORMER_KEYS_MAX",
                "the oldest is forgotten; refused if it works, or has ended within the last hour",
            ),
            (
                "recorded times away and of refusals",
                "domain/activity",
                "LAPSES_MAX",
                "the oldest are forgotten, and the report says since when it knows",
            ),
            ("hours with a count of accepted events", "domain/activity", "HOURS_MAX", "the same"),
            ("late pages in a report", "api/server/promise", "LISTED_MAX", "the others are only counted"),
        ],
    ),
    (
        "The command line",
        &[
            ("characters of `--jq`", "cli/output/jq", "CHARS_MAX", REFUSED),
            (
                "memory of `--jq` and `--template`",
                "cli/output/sandbox",
                "MEMORY_MAX",
                "the command fails with an error",
            ),
            (
                "time of `--jq` and `--template`",
                "cli/output/sandbox",
                "TIMEOUT",
                "the command fails with an error",
            ),
            (
                "output of `--jq` and `--template`",
                "cli/output/jq",
                "OUTPUT_MAX",
                "the command fails with an error",
            ),
        ],
    ),
];

#[test]
fn the_page_about_limits_has_what_the_constants_say() {
    let page = root().join("docs/limits.md");
    let before = fs::read_to_string(&page).unwrap();
    let (head, _) = before.split_once("\n| what").expect("the page has the table");
    let mut text = format!("{head}\n| what | limit | beyond it |\n|---|---|---|\n");
    for (title, rows) in ROWS {
        writeln!(text, "| **{title}** | | |").unwrap();
        for (what, file, name, past) in *rows {
            writeln!(text, "| {what} | {} | {past} |", display_value(file, name)).unwrap();
        }
    }
    if std::env::var_os("PD_UPDATE_LIMITS").is_some() {
        fs::write(&page, &text).unwrap();
        return;
    }
    assert!(before == text, "a limit has changed: PD_UPDATE_LIMITS=1 writes docs/limits.md");
}

#[test]
fn values_are_read_as_the_compiler_does() {
    for (expression, expected) in [
        ("524_288", 524_288),
        ("8 << 20", 8 << 20),
        ("4 * (2 + 3) * 1024", 20_480),
        ("Duration::from_secs(7 * 24 * 60 * 60)", 604_800_000),
        ("Duration::from_millis(1_500)", 1_500),
    ] {
        assert_eq!(Evaluator { text: expression, source: "" }.sum(), expected, "{expression}");
    }
    let source =
        "const DAY: Duration = Duration::from_secs(86_400);\npub const YEAR: u64 = 366 * DAY.as_secs();\n";
    assert_eq!(read_constant(source, "YEAR").unwrap().0, 366 * 86_400);
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).to_owned()
}

/// The value of a constant, formatted for people.
fn display_value(file: &str, name: &str) -> String {
    let source = fs::read_to_string(root().join(format!("src/{file}.rs"))).unwrap_or_default();
    let (value, kind) =
        read_constant(&source, name).unwrap_or_else(|| panic!("src/{file}.rs has no constant {name}"));
    if kind == "Duration" {
        let units = [
            (86_400_000, "day"),
            (3_600_000, "hour"),
            (60_000, "minute"),
            (1_000, "second"),
            (1, "millisecond"),
        ];
        let (length, unit) = units.into_iter().find(|(length, _)| value % length == 0).unwrap();
        let count = value / length;
        return format!("{} {unit}{}", grouped(count), if count == 1 { "" } else { "s" });
    }
    let bytes = name.contains("BYTES") || ["MEMORY_MAX", "OUTPUT_MAX", "WORK_MAX"].contains(&name);
    match value {
        _ if !bytes => grouped(value),
        _ if value % (1 << 30) == 0 => format!("{} GiB", value >> 30),
        _ if value % (1 << 20) == 0 => format!("{} MiB", value >> 20),
        _ if value % (1 << 10) == 0 => format!("{} KiB", value >> 10),
        _ => format!("{} bytes", grouped(value)),
    }
}

fn grouped(number: u64) -> String {
    let digits = number.to_string();
    let mut text = String::new();
    for (n, digit) in digits.chars().enumerate() {
        if n > 0 && (digits.len() - n).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// The value of a constant in this source, and its type; durations are in milliseconds.
fn read_constant(source: &str, name: &str) -> Option<(u64, String)> {
    let (_, rest) = source.split_once(&format!("const {name}: "))?;
    let (kind, rest) = rest.split_once('=')?;
    let (text, _) = rest.split_once(';')?;
    Some((Evaluator { text, source }.sum(), kind.trim().to_owned()))
}

/// Evaluates the arithmetic that constants use.
struct Evaluator<'a> {
    text: &'a str,
    source: &'a str,
}

impl Evaluator<'_> {
    fn accept(&mut self, sign: &str) -> bool {
        self.text = self.text.trim_start();
        let rest = self.text.strip_prefix(sign);
        self.text = rest.unwrap_or(self.text);
        rest.is_some()
    }

    /// Shifts and sums, from left to right: no constant mixes them.
    fn sum(&mut self) -> u64 {
        let mut value = self.product();
        loop {
            if self.accept("<<") {
                value <<= self.product();
            } else if self.accept("+") {
                value += self.product();
            } else {
                return value;
            }
        }
    }

    fn product(&mut self) -> u64 {
        let mut value = self.factor();
        while self.accept("*") {
            value *= self.factor();
        }
        value
    }

    fn factor(&mut self) -> u64 {
        for (call, times) in [
            ("Duration::from_hours(", 3_600_000),
            ("Duration::from_secs(", 1_000),
            ("Duration::from_millis(", 1),
            ("(", 1),
        ] {
            if self.accept(call) {
                let value = self.sum() * times;
                assert!(self.accept(")"), "not understood: {}", self.text);
                return value;
            }
        }
        let end = self.text.find(|c: char| !c.is_ascii_alphanumeric() && c != '_').unwrap_or(self.text.len());
        let (word, rest) = self.text.split_at(end);
        self.text = rest;
        if word.starts_with(|c: char| c.is_ascii_digit()) {
            return word.replace('_', "").parse().unwrap();
        }
        let (value, _) =
            read_constant(self.source, word).unwrap_or_else(|| panic!("not understood: {word}{rest}"));
        if self.accept(".as_secs()") { value / 1_000 } else { value }
    }
}

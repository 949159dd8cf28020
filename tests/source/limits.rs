//! Checks that `docs/reference/limits.md` matches the constants in the code. Set `PD_UPDATE_LIMITS=1` to regenerate
//! its table.

use std::fmt::Write as _;
use std::fs;

use crate::repository;

const REJECTED: &str = "rejected";

/// A row of the limits table: a description of the limit, the constant's file and name, and the behavior when the
/// limit is exceeded.
type Row = (&'static str, &'static str, &'static str, &'static str);

const ROWS: &[(&str, &[Row])] = &[
    (
        "Events",
        &[
            (
                "event size",
                "sources/events_v2/mod",
                "EVENT_BYTES_MAX",
                "long text is truncated in the middle and marked",
            ),
            ("event request body", "sources/events_v2/mod", "EVENT_BYTES_READ", "rejected with 413"),
            (
                "event nesting depth",
                "sources/events_v2/nesting",
                "NESTED_MAX",
                "deeper values are converted to text",
            ),
            (
                "dedup key length",
                "sources/events_v2/event",
                "DEDUP_KEY_CHARS_MAX",
                "shortened; distinct keys stay distinct",
            ),
            (
                "summary length in lists and notifications",
                "domain/event/mod",
                "SUMMARY_CHARS_MAX",
                "truncated; the alert keeps the full text",
            ),
            (
                "heartbeat ping text length",
                "domain/service/heartbeat",
                "DETAIL_CHARS_MAX",
                "truncated in the middle",
            ),
            (
                "alerts per incident",
                "domain/decide/events/group",
                "ALERTS_MAX",
                "the next alert opens a new incident",
            ),
            ("spooled events per machine", "client/spool/mod", "EVENTS_MAX", "`pd trigger` fails"),
        ],
    ),
    (
        "Integrations",
        &[
            (
                "total alert size per webhook",
                "sources/event",
                "REQUEST_BYTES_MAX",
                "details are dropped, then one alert counts the remainder",
            ),
            (
                "values parsed at once from a payload",
                "sources/events_v2/lenient",
                "VALUES_MAX",
                "alert lists up to this length are parsed in chunks; anything else is truncated",
            ),
            (
                "data read by webhook templates per request",
                "sources/templates",
                "READ_BYTES_MAX",
                "one alert counts the remainder",
            ),
            (
                "queue time for a large webhook",
                "api/inbound/translation_limits",
                "PERMIT_TIMEOUT",
                "503; the client must retry",
            ),
            (
                "dedup keys tracked for event ordering",
                "domain/event/source_order",
                "MARKS_MAX",
                "the oldest fall back to arrival order",
            ),
            (
                "retention of event ordering data",
                "domain/event/source_order",
                "MARKS_KEPT_FOR",
                "arrival order applies",
            ),
            (
                "ignored events kept per integration and reason",
                "domain/event/unapplied",
                "UNAPPLIED_MAX",
                "the oldest is dropped; in a larger batch, the last counts the remainder",
            ),
            (
                "retention of ignored events",
                "domain/event/unapplied",
                "UNAPPLIED_KEPT_FOR",
                "dropped when the next one arrives",
            ),
            (
                "events listed by `pd integration watch --since`",
                "pipeline/ingest/ingest_records",
                "LISTED_MAX",
                "the newest are listed",
            ),
            ("email body length", "sources/email/rules", "BODY_CHARS_MAX", "truncated in the middle"),
            (
                "data read per email text part",
                "sources/email/collector",
                "TEXT_BYTES_MAX",
                "the rest is skipped",
            ),
            ("data read per email", "sources/email/collector", "KEPT_BYTES_MAX", "the rest is skipped"),
            (
                "nesting depth of attached emails",
                "sources/email/parse",
                "ATTACHED_DEPTH_MAX",
                "deeper emails are skipped",
            ),
            ("MIME parts per email", "sources/email/collector", "PARTS_MAX", "the rest are skipped"),
            (
                "recipients per email",
                "api/inbound/email",
                "RECIPIENTS_MAX",
                "452; the client resends to the others",
            ),
            ("conditions and values per email integration", "sources/email/rules", "PATTERNS_MAX", REJECTED),
            (
                "change events per service",
                "domain/event/change_event",
                "CHANGE_EVENTS_MAX",
                "the oldest is dropped",
            ),
            (
                "stored Opsgenie API request results",
                "domain/evolve/recent",
                "REQUEST_RESULTS_MAX",
                "the oldest is dropped",
            ),
            (
                "recent events listed per server",
                "pipeline/ingest/ingest_records",
                "INGEST_RECORDS_MAX",
                "the oldest is dropped",
            ),
        ],
    ),
    (
        "Event rules",
        &[
            ("event rules, per service or global", "domain/event/rule", "RULES_MAX", REJECTED),
            ("condition or template length", "domain/event/expression/mod", "CHARS_MAX", REJECTED),
            (
                "text scanned by rules per event",
                "domain/event/expression/work",
                "WORK_MAX",
                "the rule is skipped and counted as failed",
            ),
            ("rendered template length", "domain/event/expression/mod", "RENDERED_CHARS_MAX", "truncated"),
        ],
    ),
    (
        "Incidents",
        &[
            ("title length", "domain/decide/incidents/incident", "TITLE_MAX", REJECTED),
            ("note length", "domain/decide/incidents/notes", "NOTE_MAX", REJECTED),
            ("notes per incident", "domain/decide/incidents/notes", "NOTES_MAX", REJECTED),
            ("links per incident", "domain/decide/incidents/notes", "LINKS_MAX", REJECTED),
            ("status updates per incident", "domain/decide/incidents/status_update", "UPDATES_MAX", REJECTED),
            ("status update length", "domain/decide/incidents/status_update", "MESSAGE_MAX", REJECTED),
            (
                "subscribers per incident",
                "domain/decide/incidents/status_update",
                "SUBSCRIBERS_MAX",
                REJECTED,
            ),
            (
                "requested responders per incident",
                "domain/decide/incidents/responders",
                "RESPONDERS_MAX",
                REJECTED,
            ),
            ("incidents merged into one", "domain/decide/incidents/merge", "MERGED_MAX", REJECTED),
            ("incidents per merge", "domain/decide/incidents/merge", "SOURCES_MAX", REJECTED),
            (
                "timeline entries",
                "domain/evolve/timeline",
                "TIMELINE_MAX",
                "middle entries are dropped and counted",
            ),
            ("undo window", "domain/incident/action", "UNDO_WITHIN", REJECTED),
            ("snooze duration", "domain/decide/incidents/snooze", "DURATION_MAX", REJECTED),
            (
                "event details per archived incident",
                "pipeline/purge/archiving",
                "EVENTS_BYTES_MAX",
                "long text in later events is truncated",
            ),
        ],
    ),
    (
        "On-call",
        &[
            ("schedules", "domain/decide/on_call/schedule", "SCHEDULES_MAX", REJECTED),
            ("layers per schedule", "domain/decide/on_call/schedule", "LAYERS_MAX", REJECTED),
            ("users per layer", "domain/decide/on_call/schedule", "USERS_MAX", REJECTED),
            ("minimum shift length", "domain/decide/on_call/schedule", "TURN_MIN", REJECTED),
            ("overrides per schedule", "domain/decide/on_call/overrides", "OVERRIDES_MAX", REJECTED),
            (
                "time range of a shift query",
                "api/rest/ranges",
                "RANGE_MAX",
                "rejected; the limit is lower for very short shifts",
            ),
            ("levels per escalation policy", "domain/decide/on_call/policy", "RULES_MAX", REJECTED),
            ("targets per level", "domain/decide/on_call/policy", "TARGETS_MAX", REJECTED),
            ("people paged by one level", "domain/decide/on_call/policy", "LEVEL_USERS_MAX", REJECTED),
            (
                "retention of on-call history",
                "domain/on_call/history/mod",
                "HISTORY_KEPT_FOR",
                "dropped at the next edit",
            ),
            (
                "earlier versions per schedule or policy",
                "domain/on_call/history/versions",
                "VERSIONS_MAX",
                "the oldest is dropped",
            ),
            (
                "team channels announcing one schedule",
                "domain/notification/team_channel",
                "ANNOUNCERS_MAX",
                REJECTED,
            ),
            ("size of an imported spreadsheet", "import/spreadsheet/mod", "FILE_BYTES_MAX", REJECTED),
            ("size of an unpacked workbook", "import/spreadsheet/workbook", "UNPACKED_BYTES_MAX", REJECTED),
            ("rows per spreadsheet", "import/spreadsheet/table", "ROWS_MAX", REJECTED),
            ("columns per spreadsheet", "import/spreadsheet/table", "COLUMNS_MAX", REJECTED),
            ("people per import", "import/spreadsheet/people", "PEOPLE_MAX", REJECTED),
            ("upcoming shifts per import", "wire/rest/shift_import", "SHIFTS_MAX", REJECTED),
            ("schedules per import", "wire/rest/shift_import", "SCHEDULES_MAX", REJECTED),
            (
                "events for individual users per calendar",
                "domain/on_call/schedule/calendar_absences",
                "USER_ABSENCES_MAX",
                REJECTED,
            ),
            ("terms per calendar filter", "domain/on_call/calendar_filter/mod", "TERMS_MAX", REJECTED),
            ("aliases per calendar", "domain/on_call/calendar_filter/mod", "ALIASES_MAX", REJECTED),
            ("escalation policy repeats", "domain/decide/on_call/policy", "LOOPS_MAX", REJECTED),
            ("shared calendars", "domain/decide/on_call/calendar", "CALENDARS_MAX", REJECTED),
            ("calendars per user", "domain/decide/on_call/calendar", "CALENDARS_PER_USER_MAX", REJECTED),
            ("lines per calendar event", "ical/lines", "LINES_MAX", "the event is skipped and reported"),
            (
                "events per calendar",
                "domain/on_call/schedule/changes",
                "ABSENCES_MAX",
                "the earliest are kept, and the import reports the cutoff date",
            ),
        ],
    ),
    (
        "Teams",
        &[
            (
                "users notified per change",
                "domain/decide/paging/page",
                "NOTICES_MAX",
                "users whose shifts change soonest are notified",
            ),
            (
                "look-ahead for shift change notifications",
                "domain/query/on_call/moved_shifts",
                "AHEAD_MAX",
                "nobody is notified",
            ),
            (
                "open cover requests per user",
                "domain/decide/on_call/cover",
                "REQUESTS_PER_USER_MAX",
                REJECTED,
            ),
            ("cover request duration", "domain/decide/on_call/cover", "LENGTH_MAX", REJECTED),
            ("recipients per cover request", "domain/decide/on_call/cover", "RECIPIENTS_MAX", REJECTED),
            ("handoff note length", "domain/decide/on_call/schedule", "NOTE_MAX", REJECTED),
            ("duties per offboarded user", "domain/decide/users/offboarding", "DUTIES_MAX", REJECTED),
            ("subscriptions per user", "domain/decide/users/preferences", "SUBSCRIPTIONS_MAX", REJECTED),
            (
                "users subscribed to status updates",
                "domain/decide/users/preferences",
                "WATCHERS_MAX",
                REJECTED,
            ),
            (
                "size of a calendar fetched by URL",
                "api/calendars/by_url",
                "BYTES_MAX",
                "previously imported time off is kept",
            ),
        ],
    ),
    (
        "Sign-in",
        &[
            (
                "code requests and failed sign-ins per client per minute",
                "app/sign_in/mod",
                "ATTEMPTS_PER_MINUTE",
                "429; valid links still work",
            ),
            (
                "valid sign-in codes per user and delivery method",
                "domain/access/sign_in",
                "SENT_MAX",
                "no more are sent",
            ),
            (
                "unused codes sent to a phone per day",
                "domain/decide/access/sign_in",
                "PHONE_CODES_PER_DAY_MAX",
                "codes are sent by email",
            ),
            (
                "sessions per user",
                "domain/decide/access/sign_in",
                "SESSIONS_MAX",
                "the least recently used is revoked",
            ),
            (
                "concurrent sign-in requests",
                "server/listen/request_limits",
                "SIGN_INS_MAX",
                "503; other requests are unaffected",
            ),
        ],
    ),
    (
        "Web app",
        &[
            (
                "queued live refreshes",
                "server/listen/request_limits",
                "REFRESHES_MAX",
                "503; the page is marked as stale",
            ),
            ("options per form list", "app/row", "CHOICES_MAX", "use the CLI for the rest"),
            ("suggestions per picker and kind", "app/picker", "SUGGESTIONS_MAX", "type the full name"),
            ("inputs per setup form", "app/editor/input", "INPUTS_MAX", "413; use `pd apply`"),
            (
                "resolved incidents per search",
                "app/incidents",
                "RESOLVED_MAX",
                "use `pd list --all` for the rest",
            ),
            ("shifts per agenda", "app/agenda", "ENTRIES_MAX", "use `pd shifts` for the rest"),
            ("incidents per board", "app/board", "ROWS_MAX", "the rest are shown as a count"),
        ],
    ),
    (
        "Configuration",
        &[
            ("entries per `pd shifts`", "api/on_call/agenda", "ENTRIES_MAX", REJECTED),
            ("contact methods per user", "domain/decide/users/user", "METHODS_MAX", REJECTED),
            (
                "past alerts used to verify imported routing",
                "import/routing",
                "ALERTS_MAX",
                "the newest are used",
            ),
            ("teams", "domain/decide/users/team", "TEAMS_MAX", REJECTED),
            ("business services", "domain/service/business_service", "COUNT_MAX", REJECTED),
            (
                "dependencies or dependents per service",
                "domain/service/dependency",
                "DEPENDENCIES_MAX",
                REJECTED,
            ),
            ("rules per orchestration", "domain/event/orchestration", "RULES_MAX", REJECTED),
            ("orchestration size", "domain/event/orchestration", "BYTES_MAX", REJECTED),
            ("tags", "domain/object/tag", "COUNT_MAX", REJECTED),
            ("objects per tag", "domain/object/tag", "ENTITIES_MAX", REJECTED),
            ("tags per object", "domain/object/tag", "TAGS_PER_ENTITY_MAX", REJECTED),
            ("integrations per service", "domain/decide/services/integration", "INTEGRATIONS_MAX", REJECTED),
            ("heartbeats", "domain/decide/services/heartbeat", "HEARTBEATS_MAX", REJECTED),
            ("users, services or escalation policies", "domain/decide/check", "OBJECTS_MAX", REJECTED),
            ("address or URL size", "base/address/mod", "BYTES_MAX", REJECTED),
            ("account and admin API tokens", "domain/decide/access/token", "TOKENS_MAX", REJECTED),
            ("API tokens per non-admin user", "domain/decide/access/token", "TOKENS_PER_USER_MAX", REJECTED),
            ("boards and schedule feeds", "domain/decide/on_call/feed", "FEEDS_MAX", REJECTED),
            ("personal feeds per user", "domain/decide/on_call/feed", "FEEDS_PER_USER_MAX", REJECTED),
            (
                "audit log entries of a manager, admin or account token",
                "domain/system/audit",
                "CHANGES_MAX",
                "their oldest are dropped",
            ),
            (
                "audit log entries of another user",
                "domain/system/audit",
                "RESPONDER_CHANGES_MAX",
                "their oldest are dropped",
            ),
            ("total size of `pd apply` files", "commands/configuration/apply/files", "BYTES_MAX", REJECTED),
        ],
    ),
    (
        "Notifications",
        &[
            ("incidents per email", "domain/notification/limits", "BUNDLE_MAX", "another email is sent"),
            (
                "incidents shown in full per email",
                "channels/email/content",
                "SECTIONS_MAX",
                "the rest get one line each",
            ),
            (
                "size of those full descriptions",
                "channels/email/content",
                "LISTED_BYTES_MAX",
                "the rest get one line each",
            ),
            (
                "size of the one-line summaries",
                "channels/email/content",
                "OTHERS_BYTES_MAX",
                "the rest are shown as a count",
            ),
            (
                "event details per email",
                "channels/email/content",
                "DETAILS_BYTES_MAX",
                "the remaining lines are shown as a count",
            ),
            ("webhook body", "wire/webhook", "BODY_BYTES_MAX", "event details are dropped"),
            (
                "reply link lifetime",
                "domain/notification/reply/grant",
                "REPLY_LIFETIME",
                "the link expires; `pd ack` still works",
            ),
            (
                "notifications per user that accept text replies",
                "domain/notification/reply/conversation",
                "KEPT_MAX",
                "use the reply link for older ones",
            ),
            (
                "incidents changed by `ack all`",
                "domain/query/replies/plan",
                "ALL_MAX",
                "the response lists the rest",
            ),
            (
                "read-only incident link lifetime",
                "pipeline/keyring/links",
                "LINK_LIFETIME",
                "the link then requires sign-in",
            ),
            (
                "contact method tests per user per 10 minutes",
                "api/on_call/contact_checks",
                "TESTS_MAX",
                "rejected with 429",
            ),
            (
                "verification attempts per user per hour",
                "api/on_call/contact_checks",
                "CODES_MAX",
                "rejected with 429",
            ),
            (
                "email retry period",
                "domain/notification/limits",
                "EMAIL_RETRY_AGE_MAX",
                "delivery fails; the next contact method was tried much earlier",
            ),
            (
                "webhook subscription retry period",
                "domain/notification/limits",
                "EMAIL_RETRY_AGE_MAX",
                "the event is dropped",
            ),
            (
                "queued events per webhook subscription",
                "domain/notification/limits",
                "EVENTS_WAITING_MAX",
                "new events are dropped",
            ),
            (
                "delivery attempts for high-urgency pages, except by email",
                "domain/notification/limits",
                "URGENT_ATTEMPTS_MAX",
                "delivery fails",
            ),
            (
                "delivery attempts for other notifications",
                "domain/notification/limits",
                "ATTEMPTS_MAX",
                "delivery fails",
            ),
            (
                "retry period for other notifications",
                "domain/notification/limits",
                "RETRY_AGE_MAX",
                "delivery fails; the next contact method was tried much earlier",
            ),
        ],
    ),
    (
        "HTTP requests",
        &[
            ("request line and headers", "listener/lib", "HEADER_BYTES_MAX", "rejected with 431"),
            ("connection idle time", "listener/connections", "IDLE_MAX", "the connection is closed"),
            (
                "time a client may stall reading a response",
                "listener/connections",
                "SEND_TIMEOUT",
                "the connection is closed",
            ),
            ("sign-in form body", "wire/endpoint", "SIGN_IN_BYTES_MAX", "rejected with 413"),
            ("default REST request or form body", "wire/endpoint", "SMALL_BYTES_MAX", "rejected with 413"),
            (
                "body for incidents, schedules, policies, services and other large objects",
                "wire/endpoint",
                "DOCUMENT_BYTES_MAX",
                "rejected with 413",
            ),
            ("configuration, calendar or email body", "wire/endpoint", "FILE_BYTES_MAX", "rejected with 413"),
            (
                "concurrent large uploads from managers",
                "api/rest/body_limit",
                "LARGE_BODIES_MAX",
                "others are queued",
            ),
            ("concurrent expensive reads", "api/rest/compute_pool", "THREADS_MAX", "others are queued"),
            (
                "compute time per expensive read, such as a report",
                "wire/endpoint",
                "COMPUTE_BUDGET",
                REJECTED,
            ),
            (
                "minimum upload speed, per second",
                "listener/http_bodies",
                "BYTES_PER_SECOND_MIN",
                "rejected with 408",
            ),
            ("items per page", "api/protocol/query", "LIMIT_MAX", "capped at the maximum"),
            (
                "pagination offset plus limit",
                "api/protocol/query",
                "DEPTH_MAX",
                "rejected; narrow the list with a filter",
            ),
            (
                "event details per response",
                "api/incidents/read",
                "EVENTS_BYTES_MAX",
                "long text in later events is truncated; fetch them individually",
            ),
        ],
    ),
    (
        "Server",
        &[
            ("routing key rotation overlap", "domain/decide/services/integration", "OVERLAP_MAX", REJECTED),
            (
                "previous keys per integration",
                "domain/decide/services/integration",
                "FORMER_KEYS_MAX",
                "the oldest is dropped; rotation is rejected if that key was valid within the last hour",
            ),
            (
                "recorded downtime and throttling periods",
                "domain/system/activity",
                "DISRUPTIONS_MAX",
                "the oldest are dropped, and the report shows where its data begins",
            ),
            (
                "hourly counts of accepted events",
                "domain/system/activity",
                "HOURS_MAX",
                "the oldest are dropped, and the report shows where its data begins",
            ),
            ("late pages listed per report", "api/server/slo", "LISTED_MAX", "the rest are only counted"),
        ],
    ),
    (
        "CLI",
        &[
            ("`--jq` expression length", "commands/output/jq", "CHARS_MAX", REJECTED),
            ("`--jq` and `--template` memory", "commands/output/sandbox", "MEMORY_MAX", "the command fails"),
            ("`--jq` and `--template` run time", "commands/output/sandbox", "TIMEOUT", "the command fails"),
            ("`--jq` and `--template` output", "commands/output/jq", "OUTPUT_MAX", "the command fails"),
        ],
    ),
];

#[test]
fn documented_limits_match_source_constants() {
    let page = repository().join("docs/reference/limits.md");
    let before = fs::read_to_string(&page).unwrap();
    let (head, _) = before.split_once("\n| what").expect("the page has the table");
    let mut text = format!("{head}\n| what | limit | beyond it |\n|---|---|---|\n");
    for (title, rows) in ROWS {
        writeln!(text, "| **{title}** | | |").unwrap();
        for (what, file, name, when_exceeded) in *rows {
            writeln!(text, "| {what} | {} | {when_exceeded} |", display_value(file, name)).unwrap();
        }
    }
    if std::env::var_os("PD_UPDATE_LIMITS").is_some() {
        fs::write(&page, &text).unwrap();
        return;
    }
    assert!(
        before == text,
        "a limit has changed: rerun with PD_UPDATE_LIMITS=1 to regenerate docs/reference/limits.md"
    );
}

#[test]
fn evaluator_matches_rust_constant_arithmetic() {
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

/// Returns the value of a constant in human-readable form.
fn display_value(file: &str, name: &str) -> String {
    let source = fs::read_to_string(repository().join(format!("src/{file}.rs"))).unwrap_or_default();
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
        return format!("{} {unit}{}", with_thousands_separators(count), if count == 1 { "" } else { "s" });
    }
    let bytes = name.contains("BYTES") || ["MEMORY_MAX", "OUTPUT_MAX", "WORK_MAX"].contains(&name);
    match value {
        _ if !bytes => with_thousands_separators(value),
        _ if value % (1 << 30) == 0 => format!("{} GiB", value >> 30),
        _ if value % (1 << 20) == 0 => format!("{} MiB", value >> 20),
        _ if value % (1 << 10) == 0 => format!("{} KiB", value >> 10),
        _ => format!("{} bytes", with_thousands_separators(value)),
    }
}

fn with_thousands_separators(number: u64) -> String {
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

/// Returns the value and the type of a constant defined in `source`. Durations are in milliseconds.
fn read_constant(source: &str, name: &str) -> Option<(u64, String)> {
    let (_, rest) = source.split_once(&format!("const {name}: "))?;
    let (kind, rest) = rest.split_once('=')?;
    let (text, _) = rest.split_once(';')?;
    Some((Evaluator { text, source }.sum(), kind.trim().to_owned()))
}

/// An evaluator for the arithmetic expressions that appear in constant definitions.
struct Evaluator<'a> {
    text: &'a str,
    source: &'a str,
}

impl Evaluator<'_> {
    fn accept(&mut self, token: &str) -> bool {
        self.text = self.text.trim_start();
        let rest = self.text.strip_prefix(token);
        self.text = rest.unwrap_or(self.text);
        rest.is_some()
    }

    /// Evaluates shifts and additions from left to right. Precedence does not matter, because no constant mixes the
    /// two.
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
        for (call, multiplier) in [
            ("Duration::from_hours(", 3_600_000),
            ("Duration::from_secs(", 1_000),
            ("Duration::from_millis(", 1),
            ("(", 1),
        ] {
            if self.accept(call) {
                let value = self.sum() * multiplier;
                assert!(
                    self.accept(")"),
                    "cannot parse the expression, expected a closing parenthesis: {}",
                    self.text
                );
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

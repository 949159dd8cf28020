//! Alternative names that alert sources use for the fields, actions and severities of Events API v2.

/// The accepted names for the routing key. Here and in the lists below, the canonical name comes first. Events API
/// v1 uses different names than v2.
pub(super) const ROUTING_KEY: &[&str] = &["routing_key", "service_key", "integration_key"];
pub(super) const EVENT_ACTION: &[&str] = &["event_action", "event_type", "action", "status", "state"];
pub(super) const DEDUP_KEY: &[&str] = &["dedup_key", "incident_key", "deduplication_key"];
pub(super) const SUMMARY: &[&str] =
    &["summary", "description", "title", "subject", "message", "text", "msg", "alertname", "name"];
/// The accepted names for a title. A webhook's summary is taken from its title if possible, because a title
/// identifies the problem, whereas a description changes as the problem develops.
pub(super) const TITLE: &[&str] = &["summary", "title", "subject"];
pub(super) const SOURCE: &[&str] =
    &["source", "host", "hostname", "instance", "node", "server", "device", "machine", "computername"];
pub(super) const SEVERITY: &[&str] = &["severity", "level", "priority"];

/// The severity to use when an event's severity is missing or unrecognized. It is high enough to page.
pub(super) const SEVERITY_UNKNOWN: &str = "error";

/// The synonyms of each action, in normalized form: only lowercase letters and digits.
const ACTIONS: &[(&str, &str)] = &[
    (
        "trigger",
        "trigger triggered triggering fire fired firing alert alerting alarm problem open opened create created down",
    ),
    ("acknowledge", "acknowledge acknowledged acknowledgement acknowledgment ack acked"),
    ("resolve", "resolve resolved resolving recover recovered recovery ok clear cleared close closed up"),
];

const SEVERITIES: &[(&str, &str)] = &[
    (
        "critical",
        "critical crit fatal emergency emerg alert panic disaster severe highest urgent blocker p1 sev1",
    ),
    ("error", "error err errors high major average failure failed unknown p2 sev2"),
    ("warning", "warning warn warnings minor medium moderate degraded p3 sev3"),
    ("info", "info information informational notice debug low lowest ok notclassified p4 p5 sev4 sev5"),
];

/// Normalizes text for comparison: converts it to lowercase, drops spaces and punctuation, and maps full-width
/// characters to ASCII.
pub(super) fn folded(text: &str) -> String {
    let narrow = |c: char| match c {
        '\u{ff01}'..='\u{ff5e}' => char::from_u32(u32::from(c) - 0xfee0).unwrap_or(c),
        c => c,
    };
    text.chars().map(narrow).filter(|c| c.is_alphanumeric()).flat_map(char::to_lowercase).collect()
}

pub(super) fn action(input: &str) -> Option<&'static str> {
    canonical_name(ACTIONS, input)
}

pub(super) fn severity(input: &str) -> Option<&'static str> {
    canonical_name(SEVERITIES, input)
}

fn canonical_name(table: &[(&'static str, &str)], input: &str) -> Option<&'static str> {
    let input = folded(input);
    let is_match = |(_, words): &&(&str, &str)| words.split(' ').any(|word| word == input);
    table.iter().find(is_match).map(|(name, _)| *name)
}

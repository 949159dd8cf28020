//! Names that senders use for fields, actions and severities instead of those of Events v2.

/// Names of a field, the correct one first. Events v1 have other names than v2.
pub(super) const ROUTING_KEY: &[&str] = &["routing_key", "service_key", "integration_key"];
pub(super) const EVENT_ACTION: &[&str] = &["event_action", "event_type", "action", "status", "state"];
pub(super) const DEDUP_KEY: &[&str] = &["dedup_key", "incident_key", "deduplication_key"];
pub(super) const SUMMARY: &[&str] =
    &["summary", "description", "title", "subject", "message", "text", "msg", "alertname", "name"];
/// In a webhook, a title names the problem, and a description changes with it.
pub(super) const TITLE: &[&str] = &["summary", "title", "subject"];
pub(super) const SOURCE: &[&str] =
    &["source", "host", "hostname", "instance", "node", "server", "device", "machine", "computername"];
pub(super) const SEVERITY: &[&str] = &["severity", "level", "priority"];

/// Severity of an event without a known one: it pages.
pub(super) const SEVERITY_UNKNOWN: &str = "error";

/// Words for each action, normalized: letters and digits only, in lower case.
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

/// Removes what users and programs write in many ways: letter case, spaces and punctuation, and full-width letters.
pub(super) fn folded(text: &str) -> String {
    let narrow = |c: char| match c {
        '\u{ff01}'..='\u{ff5e}' => char::from_u32(u32::from(c) - 0xfee0).unwrap_or(c),
        c => c,
    };
    text.chars().map(narrow).filter(|c| c.is_alphanumeric()).flat_map(char::to_lowercase).collect()
}

pub(super) fn action(said: &str) -> Option<&'static str> {
    canonical_name(ACTIONS, said)
}

pub(super) fn severity(said: &str) -> Option<&'static str> {
    canonical_name(SEVERITIES, said)
}

fn canonical_name(table: &[(&'static str, &str)], said: &str) -> Option<&'static str> {
    let said = folded(said);
    let is_it = |(_, words): &&(&str, &str)| words.split(' ').any(|word| word == said);
    table.iter().find(is_it).map(|(meant, _)| *meant)
}

//! Paths of the API that only `pd` has, and PagerDuty does not know.

/// Patterns of paths: `*` is any one part, and longer paths match, too.
const PATHS: [&str; 30] = [
    "/forwards",
    "/reports",
    "/incidents/*/rating",
    "/schedules/*/swaps",
    "/calendars",
    "/check",
    "/configuration",
    "/contact_card",
    "/drills",
    "/event_rules",
    "/feeds",
    "/heartbeats",
    "/incidents/*/events",
    "/incidents/*/explanation",
    "/incidents/*/links",
    "/incidents/*/message_preview",
    "/incidents/*/responder_requests/reply",
    "/incidents/snooze",
    "/mail_relays",
    "/maintenance_windows/*/end",
    "/page_links",
    "/services/*/event_rules",
    "/services/*/events",
    "/simulate",
    "/status",
    "/stream",
    "/tokens",
    "/undo",
    "/users/*/test_messages",
    "/users/*/verifications",
];

pub(super) fn is_pd_only(path: &str) -> bool {
    let path = path.split('?').next().unwrap_or_default();
    let parts: Vec<&str> = path.split('/').filter(|part| !part.is_empty()).collect();
    PATHS.iter().any(|pattern| {
        let wanted: Vec<&str> = pattern.split('/').filter(|part| !part.is_empty()).collect();
        parts.len() >= wanted.len()
            && wanted.iter().zip(&parts).all(|(wanted, part)| *wanted == "*" || wanted == part)
    })
}

#[cfg(test)]
mod tests {
    use super::is_pd_only;

    #[test]
    fn tells_what_is_ours() {
        for (path, expected) in [
            ("/undo", true),
            ("/feeds/P1A2B3C", true),
            ("/incidents/Q1A2B3C4D5E6F7/explanation", true),
            ("/incidents/snooze?x=1", true),
            ("/incidents/Q1A2B3C4D5E6F7/snooze", false),
            ("/incidents", false),
            ("/incidents/Q1A2B3C4D5E6F7/responder_requests", false),
            ("/services/P1A2B3C", false),
            ("/services/P1A2B3C/event_rules", true),
        ] {
            assert_eq!(is_pd_only(path), expected, "{path}");
        }
    }
}

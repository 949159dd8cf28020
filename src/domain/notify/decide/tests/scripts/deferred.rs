//! Tests for notifications that a provider defers. These notifications are still retried, but their page does not
//! wait for them.

use super::*;

/// Returns an outcome in which the provider defers the message for a minute.
fn deferred(ids: &'static str) -> In {
    let after = Some(Duration::from_secs(60));
    In::Outcome(ids, US, AttemptOutcome::Retry { after, reason: Arc::from("greylisted") })
}

#[test]
fn deferred_notification_does_not_delay_next_contact_method() {
    check(
        "a deferred email is still retried while its page falls back to SMS and ends as unreached",
        true,
        vec![
            (
                0.0,
                vec![Page(1, &[(0, EMAIL), (600, SMS), (900, EMAIL)], &[HOOK]), Offer(US, ROOM)],
                "page 1; us claims 1-0",
            ),
            (1.0, vec![deferred("1-0"), Offer(US, ROOM)], "postpone 1-0 60700ms; advance 1-1; us claims 1-1"),
            (2.0, vec![permanent("1-1")], "failed 1-1; unreached 1"),
            (61.7, vec![Offer(US, ROOM)], "us claims 1-0"),
            (62.0, vec![deferred("1-0")], "postpone 1-0 60700ms"),
            (40_000.0, vec![Offer(US, ROOM)], "us claims 1-0"),
            (40_001.0, vec![sent("1-0")], "sent 1-0; reached 1"),
            (40_030.0, vec![Offer(US, ROOM)], "us claims 1-2"),
            (40_031.0, vec![sent("1-2")], "sent 1-2"),
        ],
    );
    check(
        "a deferred email is canceled when the incident is acknowledged",
        true,
        vec![
            (0.0, vec![Page(1, &[(0, EMAIL)], &[]), Offer(US, ROOM)], "page 1; us claims 1-0"),
            (1.0, vec![deferred("1-0")], "postpone 1-0 60700ms; unreached 1"),
            (9.0, vec![In::Incidents(acknowledged(1, at(9.0)))], "cancel 1-0 Acknowledged"),
        ],
    );
    check(
        "an email that is still being deferred after 12 hours fails",
        true,
        vec![
            (0.0, vec![Page(1, &[(0, EMAIL)], &[]), Offer(US, ROOM)], "page 1; us claims 1-0"),
            (1.0, vec![deferred("1-0")], "postpone 1-0 60700ms; unreached 1"),
            (43_199.0, vec![Offer(US, ROOM)], "us claims 1-0"),
            (43_200.0, vec![deferred("1-0")], "failed 1-0"),
        ],
    );
    check(
        "a deferred email causes no fallback while another message is in flight or about to be retried",
        false,
        vec![
            (
                0.0,
                vec![Page(1, &[(0, EMAIL), (0, HOOK), (60, SMS)], &[]), Offer(US, ROOM)],
                "page 1; us claims 1-0; us claims 1-1",
            ),
            (1.0, vec![deferred("1-0")], "postpone 1-0 60700ms"),
            (2.0, vec![retry("1-1")], "postpone 1-1 700ms"),
            (3.0, vec![Offer(US, ROOM)], "us claims 1-1"),
            (4.0, vec![permanent("1-1")], "failed 1-1; advance 1-2"),
        ],
    );
}
